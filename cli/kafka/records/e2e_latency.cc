// kafka-e2e-latency.sh: the time until a message is acknowledged and consumed, one message at a time (Kafka's EndToEndLatency).
#include <fmt/format.h>

#include <array>

#include "cli/kafka/connection/kafka_connection.h"
#include "cli/kafka/records/consumer_run.h"
#include "cli/kafka/records/load_tools.h"
#include "cli/kafka/records/perf_report.h"
#include "cli/kafka/records/producer_run.h"
#include "lib/base/java_values.h"

namespace millrace::cli {
namespace {

// The first six are in the order of the operands, which Kafka 4.2 has replaced with them.
constexpr std::array kLatencyOptions{
    Option{"bootstrap-server", "host:port,...", "The brokers to connect to."},
    Option{"topic", "name", "The topic to use."},
    Option{"num-records", "number", "The number of messages to send."},
    Option{"producer-acks", "1|all", "The acks setting of the producer."},
    Option{"record-size", "bytes", "The size of each value."},
    Option{"command-config", "file", "Client properties."},
    Option{"record-key-size", "bytes", "The size of each key; default 0: no key."},
    Option{"num-headers", "number", "The number of headers of each message; default 0."},
    Option{"record-header-key-size", "bytes", "The size of the key of each header; default 0."},
    Option{"record-header-size", "bytes",
           "The size of the value of each header; default 0, and -1 for null."},
};
constexpr std::size_t kLatencyOperands = 5;  // without the file
constexpr Usage kLatencyUsage{
    .program = "kafka-e2e-latency.sh",
    .summary = "Sends messages one at a time and prints their end-to-end latency.",
    .options = kLatencyOptions,
    .operands = "broker_list topic num_messages producer_acks message_size_bytes [properties_file]",
    .examples =
        "  kafka-e2e-latency.sh localhost:9092 test 10000 all 1024\n"
        "  kafka-e2e-latency.sh --bootstrap-server localhost:9092 --topic test --num-records 10000 \\\n"
        "    --producer-acks all --record-size 1024\n",
    .misuse = exit_failed,
};
constexpr Duration kPollTime = 60s;
constexpr std::int32_t kMessagesPerLine = 1000;

struct LatencyPlan {
    ProducerPlan sending;
    ConsumerPlan reading;
    std::int32_t messages = 0;
    std::size_t bytes = 0;
    std::string key;  // empty: none
    std::size_t headers = 0;
    std::string header_key;
    std::optional<std::string> header_value;
};

// Returns the operands, or the options that stand for them.
Result<std::vector<std::string>> latency_arguments(const Options& options) {
    std::vector<std::string> words = options.operands();
    const bool has_operands = !words.empty();
    for (const Option& option : std::span(kLatencyOptions).first(kLatencyOperands + 1)) {
        if (has_operands && options.has(option.name)) {
            return fail(Errc::invalid_argument,
                        fmt::format("--{} cannot be used together with operands", option.name));
        }
        if (!has_operands && options.has("bootstrap-server")) {
            if (words.size() < kLatencyOperands) {
                TRY(require_options(options, {option.name}));
            }
            words.push_back(options.text_or(option.name, ""));
        }
    }
    return words;
}

Status plan_key_and_headers(LatencyPlan& plan, const Options& options) {
    constexpr std::int64_t kBytesMax = 1 << 20;
    constexpr std::int64_t kHeadersMax = 1 << 16;
    const auto size = [&options](std::string_view name, std::int64_t most) -> Result<std::size_t> {
        return static_cast<std::size_t>(TRY(options.number(name, 0, most)).value_or(0));
    };
    plan.key.assign(TRY(size("record-key-size", kBytesMax)), 'K');
    plan.headers = TRY(size("num-headers", kHeadersMax));
    plan.header_key.assign(TRY(size("record-header-key-size", kBytesMax)), 'H');
    if (options.text("record-header-size") != "-1") {
        plan.header_value.emplace(TRY(size("record-header-size", kBytesMax)), 'V');
    }
    return {};
}

Result<LatencyPlan> plan_latency(const Options& options) {
    const std::vector<std::string> words = TRY(latency_arguments(options));
    if (words.size() != 5 && words.size() != 6) {
        return fail(Errc::invalid_argument,
                    fmt::format("USAGE: {} {}", kLatencyUsage.program, kLatencyUsage.operands));
    }
    const std::int32_t messages = java::parse_int32(words[2]).value_or(0);
    const std::int32_t bytes = java::parse_int32(words[4]).value_or(-1);
    if (messages < 1 || bytes < 0) {
        return fail(
            Errc::invalid_argument,
            fmt::format(
                "num_messages is '{}' and message_size_bytes '{}'; they must be at least 1 and at least 0",
                words[2], words[4]));
    }
    if (words[3] != "1" && words[3] != "all") {
        return fail(Errc::invalid_argument,
                    "Latency testing requires synchronous acknowledgement. Please use 1 or all");
    }
    const std::string file = words.size() == 6 ? words[5] : "";
    const PropertySources sources{.file = file, .pairs = {"acks=" + words[3], "linger.ms=0"}};
    const Config producer = TRY(client_properties(ClientKind::producer, sources));
    const Config consumer = TRY(client_properties(ClientKind::consumer, {.file = file}));
    LatencyPlan plan{.messages = messages, .bytes = static_cast<std::size_t>(bytes)};
    TRY(plan_key_and_headers(plan, options));
    plan.sending = TRY(producer_plan(words[0], words[1], producer, "e2e-latency"));
    plan.reading = TRY(consumer_plan(words[0], consumer, "e2e-latency"));
    // The broker answers a fetch with the first message.
    plan.reading.fetch.min_bytes = 1;
    return plan;
}

// A producer and a consumer with connections of their own, so that no message waits behind a fetch.
class RoundTrips {
 public:
    explicit RoundTrips(const LatencyPlan& plan)
        : x_plan(plan),
          x_topic(plan.sending.producer.topic),
          x_sender(x_runner, plan.sending,
                   {.on_loss =
                        [this](const std::string& why) { x_status = fail(Errc::io_error, why); }}),
          x_cluster(x_runner.loop(), x_runner.network(), plan.reading.bootstrap,
                    plan.reading.cluster),
          x_fetcher(x_runner.loop(), x_cluster, plan.reading.fetch,
                    {.on_record = [this](const auto&, auto,
                                         const kafka::Record& record) { return take(record); },
                     .on_failure = [this](const Error& error) { x_status = fail(error); }}) {}

    Status run() {
        const kafka::PartitionFetcher::Starts ends = TRY(find_or_create_topic());
        TRY(x_sender.start());
        x_fetcher.assign(ends);
        TRY(wait_for([&] { return x_fetcher.positions().size() == ends.size(); }));
        Latencies latencies;
        kafka::Message message;
        if (!x_plan.key.empty()) {
            message.key = as_bytes(x_plan.key);
        }
        message.headers.assign(x_plan.headers,
                               {x_plan.header_key, x_plan.header_value.transform(as_bytes)});
        for (std::int32_t i = 0; i < x_plan.messages; ++i) {
            x_awaited.emplace(x_plan.bytes, static_cast<char>('A' + i % 26));
            const Instant began = x_runner.loop().now();
            message.value = as_bytes(*x_awaited);
            TRY(x_sender.producer().add(message));
            TRY(wait_for([this] { return !x_awaited && x_sender.producer().idle(); }));
            const Duration took = x_runner.loop().now() - began;
            latencies.add(took);
            if (i % kMessagesPerLine == 0) {
                print_now(fmt::format(
                    "{}\t{}\n", i,
                    java::to_text(std::chrono::duration<double, std::milli>(took).count())));
            }
        }
        print_now(
            fmt::format("Avg latency: {:.4f} ms\nPercentiles: 50th = {}, 99th = {}, 99.9th = {}\n",
                        latencies.mean_millis(), latencies.percentile(0.5),
                        latencies.percentile(0.99), latencies.percentile(0.999)));
        return {};
    }

 private:
    // Its partitions, each to be read from the end.
    Result<kafka::PartitionFetcher::Starts> find_or_create_topic() {
        kafka::PartitionFetcher::Starts ends;
        const kafka::MetadataResponse metadata =
            TRY(fetch_metadata(x_runner, x_cluster, {x_topic}));
        for (const auto& topic : metadata.topics) {
            for (const auto& partition : topic.partitions) {
                ends[{x_topic, kafka::PartitionId(partition.partition_index)}] = kLatestTimestamp;
            }
        }
        if (ends.empty()) {
            TRY(create_topic());
            ends[{x_topic, kafka::PartitionId(0)}] = kLatestTimestamp;
        }
        return ends;
    }

    Status create_topic() {
        print_now(fmt::format(
            "Topic \"{}\" does not exist. Will create topic with 1 partition(s) and replication factor = 1\n",
            x_topic));
        auto call =
            admin::create_topics({{.name = x_topic, .num_partitions = 1, .replication_factor = 1}},
                                 x_plan.sending.producer.timeout_ms);
        const auto created = TRY(await_call(x_runner, x_cluster, std::move(call)));
        return with_context(fmt::format("Creation of topic {} failed", x_topic),
                            admin::check_all(created));
    }

    bool take(const kafka::Record& record) {
        if (!x_awaited || !record.value || as_text(*record.value) != *x_awaited) {
            x_status = fail(
                Errc::conflict,
                fmt::format(
                    "The message read at offset {} did not match the message sent; use a topic that nobody else writes to",
                    record.offset));
        }
        x_awaited.reset();
        return x_status.has_value();
    }

    Status wait_for(const std::function<bool()>& done) {
        if (!x_runner.run_until([&] { return !x_status || done(); }, kPollTime)) {
            return fail(Errc::timed_out, fmt::format("Topic {}: no result within {} ms", x_topic,
                                                     to_millis(kPollTime)));
        }
        return x_status;
    }

    const LatencyPlan& x_plan;
    std::string x_topic;
    EventRunner x_runner;
    ProducerRun x_sender;
    kafka::ClusterClient x_cluster;
    kafka::PartitionFetcher x_fetcher;
    std::optional<std::string> x_awaited;  // sent and not read yet
    Status x_status;
};

}  // namespace

int e2e_latency(const Invocation& invocation) {
    return run_tool(kLatencyUsage, invocation, [&](const Options& options) -> Result<int> {
        const LatencyPlan plan = TRY(plan_latency(options));
        return exit_code_of(invocation, RoundTrips(plan).run(), 0);
    });
}

}  // namespace millrace::cli
