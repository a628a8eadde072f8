// One run of a tool that produces: from client properties to a producer that knows its topic, and sending at a given rate.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/frame/connection_check.h"
#include "cli/frame/event_runner.h"
#include "cli/frame/line_input.h"
#include "cli/kafka/connection/kafka_connection.h"
#include "lib/kafka/client/producer.h"

namespace millrace::cli {

struct ProducerPlan {
    std::vector<runtime::Endpoint> bootstrap;
    kafka::ProducerOptions producer;
    kafka::ClusterClientOptions cluster;
    Duration topic_wait{};  // how long the topic may stay unknown
    Duration
        transaction_age{};  // with a transactional id: a message that finds its transaction so old is the last one
};

// client_id holds where the properties name none. Errors: invalid_argument.
Result<ProducerPlan> producer_plan(std::string_view bootstrap, std::string topic,
                                   const Config& properties, std::string_view client_id);

// How many messages are sent, and how fast (Kafka's ThroughputThrottler).
struct Pace {
    std::int64_t messages = -1;  // negative: until a signal
    double per_second = -1;      // negative: no limit; 0: only the first message is ever due
};

// The runner outlives it, and the loop turns no more after its end.
class ProducerRun {
 public:
    ProducerRun(EventRunner& runner, ProducerPlan plan, kafka::Producer::Events events);

    // Waits until the topic is known. Errors: as the brokers say; timed_out, also after a signal.
    Status start();
    // After start(). Calls add with 0, 1, 2, … whenever a message is due and the buffer has room, until the last one or a signal.
    // Then waits for all outcomes, and returns the number of calls.
    std::int64_t send(const Pace& pace, const std::function<void(std::int64_t)>& add);
    // After start(). Passes the lines of standard input and their numbers to `take` while the
    // buffer has room, until their end, a signal or an error, which is printed. Then waits for all
    // outcomes, and returns the exit code.
    int send_lines(const std::function<Status(std::string_view, std::uint64_t)>& take,
                   LineStyle style = LineStyle::java);
    // Why a transaction could not be ended. Sending stops at that, and at an abort.
    const Status& transaction_status() const { return x_transaction_status; }
    kafka::Producer& producer() { return x_producer; }

 private:
    bool interrupted() const { return x_runner.interrupted() != 0; }
    // Waits for all outcomes and ends the transaction, if there is one. Returns whether nothing has failed.
    bool drain();

    EventRunner& x_runner;
    ProducerPlan x_plan;
    kafka::ClusterClient x_cluster;
    ConnectionCheck x_check;
    kafka::Producer x_producer;
    Status x_transaction_status;
};

}  // namespace millrace::cli
