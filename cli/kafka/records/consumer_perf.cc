// kafka-consumer-perf-test.sh: throughput of a member of a group (Kafka's ConsumerPerformance).
#include <fmt/format.h>

#include <array>

#include "cli/kafka/records/consumer_run.h"
#include "cli/kafka/records/load_tools.h"
#include "cli/kafka/records/perf_report.h"

namespace millrace::cli {
namespace {

constexpr std::array kConsumerPerfOptions{
    Option{"bootstrap-server", "host:port,...", "The brokers to connect to."},
    Option{"broker-list", "host:port,...", "A deprecated name of --bootstrap-server."},
    Option{"topic", "name", "The topic to read."},
    Option{"include", "regex", "A regular expression for the topics to read."},
    Option{"messages", "number", "Exit after this number of messages."},
    other_spelling("num-records", "messages"),
    Option{"group", "name", "The consumer group; default perf-consumer-<random number>."},
    Option{"from-latest", "", "Start at the end where no offset is committed."},
    Option{"fetch-size", "bytes",
           "The bytes to fetch per partition in one request; default 1048576."},
    Option{.name = "timeout",
           .value = "ms",
           .doc = "Exit if no message arrives for this time; default 10000.",
           .implied = "10000"},
    Option{"consumer.config", "file", "A file of consumer properties."},
    other_spelling("command-config", "consumer.config"),
    Option{"command-property", "key=value", "A consumer property.", true},
    Option{"show-detailed-stats", "",
           "Print statistics for each interval instead of once at the end."},
    Option{"reporting-interval", "ms", "The interval of --show-detailed-stats; default 5000."},
    Option{"date-format", "pattern", "The format of times; default yyyy-MM-dd HH:mm:ss:SSS."},
    Option{"hide-header", "", "Do not print the header line."},
    Option{"print-metrics", "", "Print the count of consumed messages at the end."},
    Option{"threads", "number", "No effect, as in Kafka's tool."},
    Option{"num-fetch-threads", "number", "No effect, as in Kafka's tool."},
    Option{"socket-buffer-size", "bytes", "No effect: the kernel sizes the buffers of sockets."},
};
constexpr Usage kConsumerPerfUsage{
    .program = "kafka-consumer-perf-test.sh",
    .summary = "Reads messages and prints their rate.",
    .options = kConsumerPerfOptions,
    .examples =
        "  kafka-consumer-perf-test.sh --bootstrap-server localhost:9092 --topic test --messages 1000000\n",
    .misuse = exit_failed,
};
constexpr std::uint64_t kGroupNumbers = 100'000;

struct ConsumerPerfPlan {
    ConsumerPlan reading;
    std::string date_format;           // valid
    std::optional<Duration> interval;  // between detailed lines; absent: one line at the end
};

Result<Duration> millis_option(const Options& options, std::string_view name,
                               std::int64_t otherwise) {
    const std::int64_t millis = TRY(options.number(name, 1, INT64_MAX)).value_or(otherwise);
    return std::chrono::milliseconds(std::min(millis, to_millis(EventRunner::kForever)));
}

Result<ConsumerPerfPlan> plan_consumer_perf(const Options& options, Random& random) {
    const std::string bootstrap = TRY(bootstrap_option(options));
    TRY(require_options(options, {options.has("include") ? "include" : "topic", "messages"}));
    if (options.has("include") && options.has("topic")) {
        return fail(Errc::invalid_argument, "Exactly one of --include/--topic is required.");
    }
    const std::string group =
        options.text_or("group", fmt::format("perf-consumer-{}", random.below(kGroupNumbers)));
    PropertySources sources{
        .file = options.text_or("consumer.config", ""),
        .pairs = {"group.id=" + group,
                  "max.partition.fetch.bytes=" + options.text_or("fetch-size", "1048576")},
        .pairs_option = "the command line"};
    const std::vector<std::string> typed = options.all("command-property");
    sources.pairs.insert(sources.pairs.begin(), typed.begin(), typed.end());
    const Config properties = TRY(client_properties(ClientKind::consumer, sources));
    ConsumerPerfPlan plan;
    plan.reading = TRY(consumer_plan(bootstrap, properties, "perf-consumer-client"));
    plan.reading.may_fall_back = !is_typed(properties, sources, "group.protocol");
    plan.reading.topic = options.text("topic");
    if (const auto include = options.text("include")) {
        plan.reading.include = TRY(kafka::JavaPattern::compile(*include));
    }
    plan.reading.fetch.reset =
        options.has("from-latest") ? kafka::OffsetReset::latest : kafka::OffsetReset::earliest;
    plan.reading.max_messages = TRY(options.number("messages", 0, INT64_MAX));
    plan.reading.timeout = TRY(millis_option(options, "timeout", 10'000));
    const Duration interval = TRY(millis_option(options, "reporting-interval", 5'000));
    if (options.has("show-detailed-stats")) {
        plan.interval = interval;
    }
    plan.date_format = options.text_or("date-format", "yyyy-MM-dd HH:mm:ss:SSS");
    TRY(format_java_date(plan.date_format, {}));
    return plan;
}

// Counts messages and the time spent in rebalances, and prints the lines.
class ConsumerPerfMeter final : public ConsumerListener {
 public:
    ConsumerPerfMeter(const runtime::Loop& loop, const ConsumerPerfPlan& plan)
        : x_loop(loop),
          x_plan(plan),
          x_start_date(date()),
          x_began(loop.now()),
          x_join_began(x_began) {}

    Status on_record(const kafka::TopicPartition&, kafka::TimestampType,
                     const kafka::Record& record) override {
        ++x_total.messages;
        x_total.bytes +=
            (record.key ? record.key->size() : 0) + (record.value ? record.value->size() : 0);
        return {};
    }

    Status on_records_end() override {
        x_total.elapsed = x_loop.now() - x_began;
        if (x_plan.interval && x_total.elapsed - x_reported.elapsed >= *x_plan.interval) {
            print_now(fmt::format("{}, 0, {}\n", date(), consumed_columns(x_total, x_reported)));
            x_reported = x_total;
        }
        return {};
    }

    void on_assigned(const kafka::PartitionFetcher::Starts& gained) override {
        x_total.rebalancing += x_loop.now() - x_join_began.value_or(x_loop.now());
        x_join_began.reset();
        x_partitions += gained.size();
    }
    void on_revoked(const std::set<kafka::TopicPartition>& lost) override {
        x_partitions -= lost.size();
        if (x_partitions == 0) {
            x_join_began = x_loop.now();
        }
    }

    void print_end(bool with_metrics) {
        x_total.elapsed = x_loop.now() - x_began;
        if (!x_plan.interval) {
            print_now(
                fmt::format("{}, {}, {}\n", x_start_date, date(), consumed_columns(x_total, {})));
        }
        if (with_metrics) {
            const auto messages = static_cast<double>(x_total.messages);
            print_now(metrics_table(
                "consumer-fetch-manager-metrics", x_plan.reading.cluster.connection.client_id,
                {{"records-consumed-rate", per_second(messages, x_total.elapsed)},
                 {"records-consumed-total", messages}}));
        }
    }

 private:
    std::string date() const { return *format_java_date(x_plan.date_format, x_loop.wall_now()); }

    const runtime::Loop& x_loop;
    const ConsumerPerfPlan& x_plan;
    std::string x_start_date;
    Instant x_began;
    std::optional<Instant> x_join_began;  // absent while the member reads
    std::size_t x_partitions = 0;
    Consumed x_total;
    Consumed x_reported;  // at the last detailed line
};

}  // namespace

int consumer_perf(const Invocation& invocation) {
    return run_tool(kConsumerPerfUsage, invocation, [&](const Options& options) -> Result<int> {
        EventRunner runner;
        runner.take_signals();
        const ConsumerPerfPlan plan = TRY(plan_consumer_perf(options, runner.loop().random()));
        if (options.has("threads") || options.has("num-fetch-threads")) {
            print_now(
                "WARNING: option [threads] and [num-fetch-threads] have been deprecated and will be ignored by the test\n");
        }
        if (!options.has("hide-header")) {
            print_now(fmt::format(
                "{}, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec\n",
                plan.interval ? "time, threadId" : "start.time, end.time"));
        }
        ConsumerPerfMeter meter(runner.loop(), plan);
        ConsumerRun run(runner, plan.reading, meter);
        const Status end = run.run();
        // Reads the clock, so that the work on the last records counts.
        runner.loop().run_turn(Duration{});
        if (run.timed_out()) {
            print_now(fmt::format(
                "WARNING: Exiting before consuming the expected number of messages: timeout ({} ms) exceeded. You can use the --timeout option to increase the timeout.\n",
                to_millis(*plan.reading.timeout)));
        }
        if (end) {
            meter.print_end(options.has("print-metrics"));
        }
        run.close();
        return exit_code_of(invocation, end, runner.interrupted());
    });
}

}  // namespace millrace::cli
