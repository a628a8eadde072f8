// kafka-verifiable-producer.sh and kafka-verifiable-consumer.sh: clients that print one line of JSON for each event, from which a
// test can tell what was acknowledged and what was read (Kafka's VerifiableProducer and VerifiableConsumer).
#include <fmt/format.h>

#include <array>
#include <nlohmann/json.hpp>

#include "cli/frame/input_file.h"
#include "cli/frame/java_exception.h"
#include "cli/kafka/records/consumer_run.h"
#include "cli/kafka/records/load_tools.h"
#include "cli/kafka/records/perf_report.h"
#include "cli/kafka/records/producer_run.h"
#include "lib/base/collections.h"
#include "lib/base/java_values.h"
#include "lib/base/properties.h"

namespace millrace::cli {
namespace {

constexpr std::array kProducerOptions{
    Option{"topic", "name", "The topic to write to."},
    Option{"bootstrap-server", "host:port,...", "The brokers to connect to."},
    Option{"broker-list", "host:port,...", "A deprecated name of --bootstrap-server."},
    Option{"max-messages", "number",
           "Exit after this number of messages; default -1: run until interrupted."},
    Option{"throughput", "number",
           "The maximum number of messages per second; default -1: no limit."},
    Option{"acks", "0|1|-1", "The acks setting of the producer; default -1: all in-sync replicas."},
    Option{"producer.config", "file",
           "A file of producer properties. They override the options and the default retries=0."},
    other_spelling("command-config", "producer.config"),
    Option{"message-create-time", "ms", "The timestamp at the start, in ms since 1970."},
    Option{"value-prefix", "number", "Values are <prefix>.0, <prefix>.1 and so on."},
    Option{"repeating-keys", "number",
           "Use keys that count from 0 up to this number, exclusive, and then repeat."},
};
constexpr Usage kProducerUsage{
    .program = "kafka-verifiable-producer.sh",
    .summary = "Sends increasing integers and prints for each whether it was acknowledged.",
    .options = kProducerOptions,
    .examples =
        "  kafka-verifiable-producer.sh --bootstrap-server localhost:9092 --topic test --max-messages 10\n",
    .misuse = exit_failed,
};
constexpr std::array kConsumerOptions{
    Option{"topic", "name", "The topic to read."},
    Option{"group-id", "name", "The consumer group."},
    Option{"bootstrap-server", "host:port,...", "The brokers to connect to."},
    Option{"broker-list", "host:port,...", "A deprecated name of --bootstrap-server."},
    Option{"group-instance-id", "name", "Join as a static member."},
    Option{"max-messages", "number",
           "Exit after this number of messages; default -1: run until interrupted."},
    Option{"session-timeout", "ms",
           "The session timeout with the classic protocol; default 30000."},
    Option{"verbose", "", "Print each record."},
    Option{"enable-autocommit", "",
           "Commit at intervals, without events, instead of after each fetch."},
    Option{"reset-policy", "earliest|latest|none",
           "Where to start without a committed offset; default earliest."},
    Option{"assignment-strategy", "class",
           "With the classic protocol: one of Kafka's four assignors; default range."},
    Option{"group-protocol", "name", "classic (default) or consumer."},
    Option{"group-remote-assignor", "name", "With the consumer protocol: uniform or range."},
    Option{"consumer.config", "file", "A file of consumer properties. The options override them."},
    other_spelling("command-config", "consumer.config"),
};
constexpr Usage kConsumerUsage{
    .program = "kafka-verifiable-consumer.sh",
    .summary = "Reads a topic in a group and prints assignments, records and commits.",
    .options = kConsumerOptions,
    .examples =
        "  kafka-verifiable-consumer.sh --bootstrap-server localhost:9092 --topic test --group-id g\n",
    .misuse = exit_failed,
};

// A JSON string, or null. What is not UTF-8 becomes U+FFFD.
std::string json_text(std::optional<std::string_view> text) {
    return text ? nlohmann::json(std::string(*text))
                      .dump(-1, ' ', false, nlohmann::json::error_handler_t::replace)
                : "null";
}

// fields: further members of the object.
std::string event_line(const runtime::Loop& loop, std::string_view name,
                       std::string_view fields = "") {
    return fmt::format("{{\"timestamp\":{},\"name\":\"{}\"{}{}}}\n", loop.wall_now().millis, name,
                       fields.empty() ? "" : ",", fields);
}

std::string partition_fields(const kafka::TopicPartition& partition) {
    return fmt::format(R"("topic":{},"partition":{})", json_text(partition.topic),
                       partition.partition.value());
}

// Appends an object to the elements of an array.
void append_object(std::string& elements, std::string_view fields) {
    elements += fmt::format("{}{{{}}}", elements.empty() ? "" : ",", fields);
}

struct SendPlan {
    ProducerPlan sending;
    Pace pace;
    std::string value_prefix;
    std::optional<std::int64_t> keys;  // how many different ones; 0 or less: no key repeats
    std::int64_t create_time = -1;     // ms since 1970; -1: the clock's

    std::string value(std::int64_t number) const { return value_prefix + std::to_string(number); }
    std::optional<std::string> key(std::int64_t number) const {
        if (!keys) {
            return std::nullopt;
        }
        return std::to_string(*keys > 0 ? number % *keys : number);
    }
};

Result<SendPlan> send_plan(const Options& options) {
    TRY(require_options(options, {"topic"}));
    PropertySources sources{.file = options.text_or("producer.config", ""),
                            .pairs_option = "the command line"};
    const std::string bootstrap = TRY(bootstrap_option(options));
    sources.pairs = {"bootstrap.servers=" + bootstrap, "acks=" + options.text_or("acks", "-1"),
                     "retries=0"};
    // Unlike in the other tools, the file wins.
    if (!sources.file.empty()) {
        const std::string text = TRY(read_text_file(sources.file));
        for (const Property& entry : TRY(parse_properties(text))) {
            std::erase_if(sources.pairs, [&entry](const std::string& pair) {
                return split_pair(pair).first == entry.key;
            });
        }
    }
    const Config properties = TRY(client_properties(ClientKind::producer, sources));
    SendPlan plan;
    plan.sending = TRY(producer_plan(properties.text("bootstrap.servers"), *options.text("topic"),
                                     properties, "producer-1"));
    plan.pace.messages = TRY(options.number("max-messages", INT32_MIN, INT32_MAX)).value_or(-1);
    plan.pace.per_second =
        static_cast<double>(TRY(options.number("throughput", INT32_MIN, INT32_MAX)).value_or(-1));
    if (const auto prefix = TRY(options.number("value-prefix", INT32_MIN, INT32_MAX))) {
        plan.value_prefix = fmt::format("{}.", *prefix);
    }
    plan.keys = TRY(options.number("repeating-keys", INT32_MIN, INT32_MAX));
    plan.create_time = TRY(options.number("message-create-time", -1, INT64_MAX / 2)).value_or(-1);
    return plan;
}

// One event for each message. The tags are their numbers.
void print_outcome(const runtime::Loop& loop, const SendPlan& plan,
                   const kafka::BatchOutcome& outcome) {
    const std::string topic = json_text(plan.sending.producer.topic);
    std::string lines;
    std::int64_t offset = outcome.base_offset;
    for (const std::int64_t number : outcome.tags) {
        const std::string message = fmt::format(R"("key":{},"value":"{}")",
                                                json_text(plan.key(number)), plan.value(number));
        if (outcome.error) {
            lines += event_line(loop, "producer_send_error",
                                fmt::format(R"("topic":{},{},"exception":"class {}","message":{})",
                                            topic, message, java_exception(outcome.error->code),
                                            json_text(outcome.error->message)));
        } else {
            lines += event_line(loop, "producer_send_success",
                                fmt::format(R"({},"offset":{},"topic":{},"partition":{})", message,
                                            offset, topic, outcome.partition));
        }
        offset += offset < 0 ? 0 : 1;
    }
    print_now(lines);
}

// Messages that fail are events, and no error of the run.
Status send_numbers(EventRunner& runner, const SendPlan& plan) {
    const runtime::Loop& loop = runner.loop();
    const Instant began = loop.now();
    ProducerRun run(runner, plan.sending, {.on_outcome = [&](const kafka::BatchOutcome& outcome) {
                        print_outcome(loop, plan, outcome);
                    }});
    const auto add = [&](std::int64_t number) {
        const std::optional<std::string> key = plan.key(number);
        const std::string value = plan.value(number);
        kafka::Message message{
            .key = key.transform(as_bytes), .value = as_bytes(value), .tag = number};
        if (plan.create_time >= 0) {
            message.timestamp = plan.create_time + to_millis(loop.now() - began);
        }
        if (const Status added = run.producer().add(message); !added) {
            print_outcome(loop, plan,
                          {.tags = {&number, 1},
                           .error = kafka::SendError{kafka::ErrorCode::message_too_large,
                                                     added.error().message}});
        }
    };
    print_now(event_line(loop, "startup_complete"));
    Status started = run.start();
    const std::int64_t sent = started ? run.send(plan.pace, add) : 0;
    const std::int64_t acked = sent - static_cast<std::int64_t>(run.producer().lost());
    print_now(event_line(loop, "shutdown_complete"));
    print_now(event_line(
        loop, "tool_data",
        fmt::format(R"("sent":{},"acked":{},"target_throughput":{:.0f},"avg_throughput":{})", sent,
                    acked, plan.pace.per_second,
                    java::to_text(per_second(static_cast<double>(acked), loop.now() - began)))));
    return started;
}

Result<ConsumerPlan> read_plan(const Options& options) {
    TRY(require_options(options, {"topic", "group-id"}));
    const std::string bootstrap = TRY(bootstrap_option(options));
    const std::string group = *options.text("group-id");
    const std::string protocol = options.text_or("group-protocol", "classic");
    PropertySources sources{
        .file = options.text_or("consumer.config", ""),
        .pairs = {"group.id=" + group, "enable.auto.commit=true",
                  "auto.offset.reset=" + options.text_or("reset-policy", "earliest"),
                  "group.protocol=" + protocol},
        .pairs_option = "the command line"};
    if (java::equals_ignoring_case(protocol, "classic")) {
        sources.pairs.insert(sources.pairs.end(),
                             {"session.timeout.ms=30000", "partition.assignment.strategy=range"});
    }
    set_by_options(sources, options,
                   {{"session-timeout", "session.timeout.ms"},
                    {"assignment-strategy", "partition.assignment.strategy"},
                    {"group-instance-id", "group.instance.id"},
                    {"group-remote-assignor", "group.remote.assignor"}});
    const Config properties = TRY(client_properties(ClientKind::consumer, sources));
    ConsumerPlan plan =
        TRY(consumer_plan(bootstrap, properties, fmt::format("consumer-{}-1", group)));
    if (!plan.group) {
        return fail(Errc::invalid_argument, "--group-id is empty");
    }
    if (!options.has("enable-autocommit")) {
        plan.group->commit_interval.reset();
    }
    plan.topic = options.text("topic");
    if (const auto most = TRY(options.number("max-messages", INT32_MIN, INT32_MAX)); most >= 0) {
        plan.max_messages = most;
    }
    return plan;
}

class ConsumerEvents final : public ConsumerListener {
 public:
    ConsumerEvents(const runtime::Loop& loop, const Options& options)
        : x_loop(loop),
          x_prints_records(options.has("verbose")),
          x_prints_commits(!options.has("enable-autocommit")) {}

    Status on_record(const kafka::TopicPartition& partition, kafka::TimestampType,
                     const kafka::Record& record) override {
        if (x_ranges.empty() || x_ranges.back().partition != partition) {
            x_ranges.push_back({.partition = partition, .first = record.offset});
        }
        x_ranges.back().last = record.offset;
        ++x_ranges.back().count;
        if (x_prints_records) {
            fmt::print("{}", event_line(x_loop, "record_data",
                                        fmt::format(R"("key":{},"value":{},{},"offset":{})",
                                                    json_text(record.key.transform(as_text)),
                                                    json_text(record.value.transform(as_text)),
                                                    partition_fields(partition), record.offset)));
        }
        return {};
    }

    Status on_records_end() override {
        std::string ranges;
        std::int64_t count = 0;
        for (const Range& range : std::exchange(x_ranges, {})) {
            append_object(ranges, fmt::format(R"({},"count":{},"minOffset":{},"maxOffset":{})",
                                              partition_fields(range.partition), range.count,
                                              range.first, range.last));
            count += range.count;
            x_uncommitted[range.partition] = range.last + 1;
        }
        print_now(event_line(x_loop, "records_consumed",
                             fmt::format(R"("count":{},"partitions":[{}])", count, ranges)));
        return {};
    }

    void on_assigned(const kafka::PartitionFetcher::Starts& starts) override {
        print_partitions("partitions_assigned", key_set(starts));
    }

    void on_revoked(const std::set<kafka::TopicPartition>& lost) override {
        if (!lost.empty()) {
            print_partitions("partitions_revoked", lost);
        }
    }

    // Names only the partitions with records since their last commit.
    void on_committed(const kafka::PartitionFetcher::Positions& positions,
                      const Status& status) override {
        std::string offsets;
        for (const auto& [partition, offset] : positions) {
            const auto read = x_uncommitted.find(partition);
            if (read == x_uncommitted.end()) {
                continue;
            }
            append_object(offsets,
                          fmt::format(R"({},"offset":{})", partition_fields(partition), offset));
            if (status && offset >= read->second) {
                x_uncommitted.erase(read);
            }
        }
        if (x_prints_commits && !offsets.empty()) {
            const std::string error =
                status ? "" : fmt::format(R"("error":{},)", json_text(status.error().message));
            print_now(event_line(x_loop, "offsets_committed",
                                 fmt::format(R"("offsets":[{}],{}"success":{})", offsets, error,
                                             status.has_value())));
        }
    }

 private:
    // The records of one partition in this turn of the loop.
    struct Range {
        kafka::TopicPartition partition;
        std::int64_t first = 0;
        std::int64_t last = 0;
        std::int64_t count = 0;
    };

    void print_partitions(std::string_view event,
                          const std::set<kafka::TopicPartition>& partitions) const {
        std::string elements;
        for (const kafka::TopicPartition& partition : partitions) {
            append_object(elements, partition_fields(partition));
        }
        print_now(event_line(x_loop, event, fmt::format(R"("partitions":[{}])", elements)));
    }

    const runtime::Loop& x_loop;
    bool x_prints_records;
    bool x_prints_commits;
    std::vector<Range> x_ranges;
    kafka::PartitionFetcher::Positions x_uncommitted;
};

}  // namespace

int verifiable_producer(const Invocation& invocation) {
    return run_tool(kProducerUsage, invocation, [&](const Options& options) -> Result<int> {
        const SendPlan plan = TRY(send_plan(options));
        EventRunner runner;
        runner.take_signals();
        const Status end = send_numbers(runner, plan);
        return exit_code_of(invocation, end, runner.interrupted());
    });
}

int verifiable_consumer(const Invocation& invocation) {
    return run_tool(kConsumerUsage, invocation, [&](const Options& options) -> Result<int> {
        ConsumerPlan plan = TRY(read_plan(options));
        EventRunner runner;
        runner.take_signals();
        ConsumerEvents events(runner.loop(), options);
        ConsumerRun run(runner, std::move(plan), events);
        print_now(event_line(runner.loop(), "startup_complete"));
        const Status end = run.run();
        run.close();
        print_now(event_line(runner.loop(), "shutdown_complete"));
        return exit_code_of(invocation, end, runner.interrupted());
    });
}

}  // namespace millrace::cli
