// kafka-producer-perf-test.sh: throughput and latency of a producer (Kafka's ProducerPerformance).
#include <fmt/format.h>

#include <array>
#include <cmath>
#include <filesystem>

#include "cli/kafka/records/load_tools.h"
#include "cli/kafka/records/perf_report.h"
#include "cli/kafka/records/producer_run.h"
#include "lib/base/java_values.h"
#include "lib/base/random.h"
#include "lib/java/java_pattern.h"
#include "lib/runtime/posix/posix_file_system.h"

namespace millrace::cli {
namespace {

constexpr std::array kProducerPerfOptions{
    Option{"bootstrap-server", "host:port,...",
           "The brokers to connect to; overrides bootstrap.servers."},
    Option{"topic", "name", "The topic to write to."},
    Option{"num-records", "number", "The number of messages to send."},
    Option{"throughput", "number", "The maximum number of messages per second; -1: no limit."},
    Option{"record-size", "bytes",
           "The size of each message, which is filled with random capital letters."},
    Option{"payload-file", "file",
           "A UTF-8 file of payloads, from which each message is chosen at random."},
    Option{"payload-delimiter", "regex",
           "The delimiter of the payloads in --payload-file; default \\n."},
    Option{"payload-monotonic", "", "The messages are 0, 1, 2 and so on."},
    Option{"producer-props", "key=value ...",
           "Producer properties, such as bootstrap.servers. They override --producer.config.",
           true},
    other_spelling("command-property", "producer-props"),
    Option{"producer.config", "file", "A file of producer properties."},
    other_spelling("command-config", "producer.config"),
    Option{"warmup-records", "number",
           "Also print a summary that leaves out this number of first messages."},
    Option{"reporting-interval", "ms", "The time between two lines of progress; default 5000."},
    Option{"print-metrics", "", "Print the counts of sent and failed messages at the end."},
    Option{"transaction-duration-ms", "ms",
           "Send in transactions and commit each after this time; default 0: no transactions."},
    Option{"transactional-id", "id",
           "The transactional id; default performance-producer-default-transactional-id."},
};
constexpr Usage kProducerPerfUsage{
    .program = "kafka-producer-perf-test.sh",
    .summary = "Sends messages and prints their rate and latency.",
    .options = kProducerPerfOptions,
    .operands = "[further key=value of --producer-props]",
    .examples =
        "  kafka-producer-perf-test.sh --topic test --num-records 1000000 --record-size 1024 \\\n"
        "    --throughput -1 --producer-props bootstrap.servers=localhost:9092 acks=all\n",
    .misuse = exit_failed,
};
constexpr std::int64_t kPayloadBytesMax = 1 << 30;  // of a message, and of the file
// Random letters repeat after so many bytes: more than a batch, so that compression gains nothing by it.
constexpr std::size_t kLetterBytes = 4 << 20;

// The values of the messages.
class Payloads {
 public:
    Status load(const Options& options) {
        constexpr std::array kKinds{"record-size", "payload-file", "payload-monotonic"};
        if (std::ranges::count_if(kKinds, [&](const char* name) { return options.has(name); }) !=
            1) {
            return fail(
                Errc::invalid_argument,
                "exactly one of the arguments --record-size --payload-file --payload-monotonic is required");
        }
        if (const auto size = TRY(options.number("record-size", 0, kPayloadBytesMax))) {
            x_size = static_cast<std::size_t>(*size);
        } else if (const auto file = options.text("payload-file")) {
            print_now(fmt::format("Reading payloads from: {}\n",
                                  std::filesystem::absolute(*file).string()));
            x_text =
                to_text(TRY(runtime::make_posix_file_system()->read_file(*file, kPayloadBytesMax)));
            x_pieces = TRY(kafka::java_split(x_text, options.text_or("payload-delimiter", "\\n")));
            if (x_pieces.empty()) {
                return fail(Errc::invalid_argument, fmt::format("{} holds no payload", *file));
            }
            print_now(fmt::format("Number of messages read: {}\n", x_pieces.size()));
        }
        return {};
    }

    // Valid until the next call.
    std::string_view of(std::int64_t number) {
        if (!x_pieces.empty()) {
            return x_pieces[x_random.below(x_pieces.size())];
        }
        if (!x_size) {
            x_text = std::to_string(number);
            return x_text;
        }
        const std::size_t from = static_cast<std::size_t>(number) * *x_size % kLetterBytes;
        while (x_text.size() < from + *x_size) {
            x_text += static_cast<char>('A' + x_random.below(26));
        }
        return std::string_view(x_text).substr(from, *x_size);
    }

 private:
    Random x_random{0};
    std::optional<std::size_t> x_size;
    std::string x_text;
    std::vector<std::string_view> x_pieces;  // of x_text
};

struct ProducerPerfPlan {
    ProducerPlan sending;
    Pace pace;
    Duration window{};
    std::int64_t warmup_records = 0;
    bool print_metrics = false;
};

Result<ProducerPerfPlan> plan_producer_perf(const Options& options) {
    TRY(require_options(options, {"topic", "num-records", "throughput"}));
    if (!options.has("producer-props") && !options.has("producer.config") &&
        !options.has("bootstrap-server")) {
        return fail(
            Errc::invalid_argument,
            "Either --producer-props or --producer.config must be specified, or --bootstrap-server.");
    }
    ProducerPerfPlan plan;
    plan.pace.messages = *TRY(options.number("num-records", 1, INT64_MAX));
    plan.warmup_records =
        TRY(options.number("warmup-records", 0, plan.pace.messages - 1)).value_or(0);
    plan.window = std::chrono::milliseconds(
        TRY(options.number("reporting-interval", 1, INT32_MAX)).value_or(5000));
    const auto rate = java::parse_double(*options.text("throughput"));
    if (!rate || std::isnan(*rate)) {
        return fail(Errc::invalid_argument,
                    fmt::format("Cannot parse argument '{}' of option throughput",
                                *options.text("throughput")));
    }
    plan.pace.per_second = *rate;
    PropertySources sources{.file = options.text_or("producer.config", ""),
                            .pairs = options.all("producer-props"),
                            .pairs_option = options.spelling("producer-props")};
    sources.pairs.insert(sources.pairs.end(), options.operands().begin(), options.operands().end());
    if (const auto bootstrap = options.text("bootstrap-server")) {
        sources.pairs.push_back("bootstrap.servers=" + *bootstrap);
    }
    const Config properties = TRY(client_properties(ClientKind::producer, sources));
    plan.sending = TRY(producer_plan(
        properties.has("bootstrap.servers") ? properties.text("bootstrap.servers") : "",
        *options.text("topic"), properties, "perf-producer-client"));
    const auto age = TRY(options.number("transaction-duration-ms", INT32_MIN, INT32_MAX));
    if (age.value_or(0) > 0) {
        if (!plan.sending.producer.idempotent) {
            return fail(Errc::invalid_argument,
                        "Transactions need acks=all, retries and enable.idempotence.");
        }
        plan.sending.producer.transactional_id =
            options.text_or("transactional-id", "performance-producer-default-transactional-id");
        plan.sending.transaction_age = std::chrono::milliseconds(*age);
    }
    plan.print_metrics = options.has("print-metrics");
    return plan;
}

// Counts acknowledged messages and prints a line for each window. Their tags are the milliseconds at which they were sent.
struct ProducerPerfMeter {
    const ProducerPerfPlan& plan;
    Instant window_began;
    Produced window;
    Produced total;
    // The steady state leaves out the records that are acknowledged first.
    Instant steady_began;
    Produced steady;

    void count(const kafka::BatchOutcome& outcome, Instant now) {
        if (outcome.error) {
            return;
        }
        const auto add = [&](Produced& span, std::span<const std::int64_t> tags) {
            span.bytes +=
                outcome.value_bytes * tags.size() / std::max<std::size_t>(outcome.tags.size(), 1);
            for (const std::int64_t sent : tags) {
                span.latencies.add(std::chrono::milliseconds(to_millis(now.since_start) - sent));
            }
        };
        if (plan.warmup_records > 0) {
            const std::int64_t warming = std::clamp<std::int64_t>(
                plan.warmup_records - total.latencies.count(), 0, std::ssize(outcome.tags));
            add(steady, outcome.tags.subspan(static_cast<std::size_t>(warming)));
        }
        add(window, outcome.tags);
        add(total, outcome.tags);
        if (now - window_began >= plan.window) {
            print_now(produced_window_line(std::exchange(window, {}), now - window_began));
            window_began = now;
        }
    }
};

Status measure(EventRunner& runner, const ProducerPerfPlan& plan, Payloads& payloads) {
    const runtime::Loop& loop = runner.loop();
    const Instant began = loop.now();
    ProducerPerfMeter meter{.plan = plan, .window_began = began};
    if (plan.warmup_records > 0) {
        print_now(fmt::format(
            "Warmup first {} records. Steady state results will print after the complete test summary.\n",
            plan.warmup_records));
    }
    const auto complain = [](const std::string& why) { fmt::print(stderr, "{}\n", why); };
    ProducerRun run(runner, plan.sending,
                    {.on_loss = complain, .on_outcome = [&](const kafka::BatchOutcome& outcome) {
                         meter.count(outcome, loop.now());
                     }});
    TRY(run.start());
    const std::int64_t sent = run.send(plan.pace, [&](std::int64_t number) {
        if (number == plan.warmup_records) {
            meter.steady_began = loop.now();
        }
        const Status added = run.producer().add(
            {.value = as_bytes(payloads.of(number)), .tag = to_millis(loop.now().since_start)});
        if (!added) {
            complain(added.error().message);
        }
    });
    const Duration elapsed = loop.now() - began;
    print_now(produced_total_line(meter.total, elapsed));
    if (meter.steady.latencies.count() > 0) {
        print_now(produced_total_line(meter.steady, loop.now() - meter.steady_began, true));
    }
    const std::uint64_t lost = run.producer().lost();
    if (plan.print_metrics) {
        print_now(
            metrics_table("producer-metrics", plan.sending.cluster.connection.client_id,
                          {{"record-error-total", static_cast<double>(lost)},
                           {"record-send-rate", per_second(static_cast<double>(sent), elapsed)},
                           {"record-send-total", static_cast<double>(sent)}}));
    }
    if (lost > 0) {
        return fail(Errc::io_error,
                    fmt::format("{} of {} messages were not acknowledged", lost, sent));
    }
    return with_context("The last transaction was not committed", run.transaction_status());
}

}  // namespace

int producer_perf(const Invocation& invocation) {
    return run_tool(kProducerPerfUsage, invocation, [&](const Options& options) -> Result<int> {
        const ProducerPerfPlan plan = TRY(plan_producer_perf(options));
        Payloads payloads;
        TRY(payloads.load(options));
        EventRunner runner;
        runner.take_signals();
        const Status end = measure(runner, plan, payloads);
        return exit_code_of(invocation, end, runner.interrupted());
    });
}

}  // namespace millrace::cli
