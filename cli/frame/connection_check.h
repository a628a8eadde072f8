// Tells the user why a cluster does not answer: a closed port, a listener that wants TLS or a
// login, the address of ZooKeeper, or advertised addresses that cannot be reached.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "cli/frame/event_runner.h"
#include "lib/kafka/client/client.h"
#include "lib/zk/four_letter_query.h"

namespace millrace::cli {

// If the tool still runs after a second, the check asks for metadata on a connection of its own. It
// prints to standard error only if no address answers, and then cancels the runner's general
// message about slowness. The tool's own retries go on. The runner outlives the check.
class ConnectionCheck {
 public:
    ConnectionCheck(EventRunner& runner, std::vector<runtime::Endpoint> bootstrap,
                    kafka::ClientOptions options);
    ~ConnectionCheck();
    ConnectionCheck(const ConnectionCheck&) = delete;
    ConnectionCheck& operator=(const ConnectionCheck&) = delete;

 private:
    // Each step runs from a timer, outside the callbacks of the connection that it replaces.
    // A null step only closes the connection.
    void schedule(void (ConnectionCheck::*step)(), Duration delay = {});
    void ask_metadata();
    void check_advertised(std::vector<runtime::Endpoint> advertised);
    void ask_versions();
    void ask_zookeeper();
    void add_finding(std::string_view cause);
    const runtime::Endpoint& address() const { return x_addresses[x_findings.size()]; }

    EventRunner& x_runner;
    kafka::ClientOptions x_options;
    std::vector<runtime::Endpoint> x_addresses;
    bool x_are_advertised = false;        // the bootstrap address has answered
    std::vector<std::string> x_findings;  // one for each address that has failed
    Error x_error{};                      // of the last metadata request
    runtime::TimerId x_timer = runtime::TimerId::none;
    std::unique_ptr<kafka::Client> x_client;
    std::unique_ptr<zk::FourLetterQuery> x_query;
};

// Whether a Kafka listener without TLS answers at the address within a second.
bool is_kafka_broker(EventRunner& runner, const runtime::Endpoint& address);

}  // namespace millrace::cli
