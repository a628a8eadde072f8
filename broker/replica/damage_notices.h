// Tells the other replicas of damaged partitions that their records are needed. A replica that a
// reassignment removes meanwhile is set aside instead of being deleted.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <span>

#include "broker/replica/partition.h"
#include "lib/kafka/client/client.h"

namespace millrace::broker::replica {

// A notice is an OffsetForLeaderEpoch for this epoch, which other brokers answer without effect.
inline constexpr std::int32_t kDamageNoticeEpoch = -2;
inline constexpr Duration kDamageNoticeValidity = 10s;

class DamageNotices {
 public:
    // Returns null if the broker is not live.
    using Connect = std::function<std::unique_ptr<kafka::Client>(std::int32_t broker_id)>;

    // To be called about once a second, with the partitions whose logs are damaged here.
    void send(std::span<const Partition* const> partitions, std::int32_t own_id,
              const Connect& connect);

 private:
    struct Peer {
        std::unique_ptr<kafka::Client> client;
        bool is_busy = false;
        bool has_failed = false;
    };
    std::map<std::int32_t, Peer> x_peers;
};

}  // namespace millrace::broker::replica
