// How many connections a broker has, and how fast it admits new ones (KIP-402, KIP-612; Kafka's ConnectionQuotas).
#pragma once

#include <limits>
#include <map>
#include <string>

#include "broker/quota/rate.h"
#include "lib/base/result.h"

namespace millrace::broker::quota {

class ConnectionLimits {
 public:
    // Kafka's default for all of these settings.
    static constexpr std::size_t kUnlimited = std::numeric_limits<std::int32_t>::max();
    // No connection waits longer for a creation rate. Clients and the TLS handshake give up after
    // 10 s. With a longer wait, clients that retry would use up every turn and none would be served.
    static constexpr Duration kDelayMax = 5s;

    struct Limit {
        std::size_t connections = kUnlimited;
        std::size_t rate =
            kUnlimited;  // new ones a second; 0 admits one in each sample, as in Kafka
    };
    // The settings that apply to one new connection.
    struct Limits {
        Limit broker;
        Limit listener;
        std::size_t of_address = kUnlimited;
    };

    explicit ConnectionLimits(Window window) : x_window(window) {}

    // Counts a connection and returns how long it waits before it is read. Errors: busy, naming the setting; nothing is counted then.
    Result<Duration> admit(const std::string& listener, const std::string& address,
                           const Limits& limits, Instant now);
    // An admitted connection has ended.
    void release(const std::string& listener, const std::string& address);

 private:
    struct Usage {
        std::size_t connections = 0;
        TokenBucket created;
    };
    // Counts one more connection and returns its delay.
    Duration add(Usage& usage, const Limit& limit, Instant now) const;

    Window x_window;
    Usage x_broker;
    std::map<std::string, Usage> x_listeners;
    std::map<std::string, std::size_t> x_addresses;  // those that have connections
};

}  // namespace millrace::broker::quota
