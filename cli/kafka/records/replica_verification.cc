// kafka-replica-verification.sh: checks that all replicas of a partition have the same batches.
#include <fmt/format.h>

#include <array>
#include <cstdio>

#include "cli/kafka/connection/admin_session.h"
#include "cli/kafka/connection/kafka_connection.h"
#include "cli/kafka/records/load_tools.h"
#include "cli/kafka/records/perf_report.h"
#include "cli/kafka/records/replica_comparison.h"
#include "lib/base/collections.h"
#include "lib/java/java_pattern.h"
#include "lib/kafka/produce_fetch.h"
#include "lib/kafka/record_batch.h"

namespace millrace::cli {
namespace {

constexpr std::array kReplicaVerificationOptions{
    Option{"broker-list", "host:port,...", "The brokers to connect to. Required."},
    Option{"command-config", "file", "Client properties."},
    Option{"topics-include", "regex", "The topics to verify; default: all."},
    Option{"topic-white-list", "regex", "A deprecated name of --topics-include."},
    Option{"time", "timestamp",
           "Where to start: a time in ms, -1 the end (default), -2 the start."},
    Option{"report-interval-ms", "ms", "How often the lag is printed; default 30000."},
    Option{"fetch-size", "bytes", "Bytes of a partition in one fetch; default 1048576."},
    Option{"max-wait-ms", "ms", "How long a fetch waits for records; default 1000."},
};
constexpr Usage kReplicasUsage{
    .program = "kafka-replica-verification.sh",
    .summary = "Checks that all replicas of the topics have the same data, until it is stopped.",
    .options = kReplicaVerificationOptions,
    .examples = "  kafka-replica-verification.sh --broker-list localhost:9092 --time -2\n",
    .misuse = exit_failed,
};
constexpr std::int32_t kDebuggingConsumer = -2;
// Followers serve consumers from version 11, and version 13 has no topic names.
constexpr kafka::VersionRange kFetchVersions{11, 12};
constexpr std::int32_t kResponseBytes = 50 << 20;
// A replica that is ahead of another answers at once with the same batches again.
constexpr Duration kIdlePause = 100ms;

struct Settings {
    kafka::JavaPattern topics;
    std::int64_t start_time = 0;
    Duration report_interval{};
    std::int32_t fetch_bytes = 0;
    std::int32_t wait_ms = 0;
};

Result<Settings> settings_of(const Options& options) {
    const auto number = [&options](std::string_view name,
                                   std::int32_t otherwise) -> Result<std::int32_t> {
        return static_cast<std::int32_t>(
            TRY(options.number(name, 0, INT32_MAX)).value_or(otherwise));
    };
    Settings settings{.topics = TRY(kafka::topic_filter(options.text_or(
                          "topics-include", options.text_or("topic-white-list", ".*"))))};
    settings.start_time =
        TRY(options.number("time", kEarliestTimestamp, INT64_MAX)).value_or(kLatestTimestamp);
    settings.report_interval = std::chrono::milliseconds(TRY(number("report-interval-ms", 30'000)));
    settings.fetch_bytes = TRY(number("fetch-size", 1 << 20));
    settings.wait_ms = TRY(number("max-wait-ms", 1000));
    return settings;
}

// Fetches the same offsets from all replicas, round after round, and compares the answers.
class Verifier {
 public:
    Verifier(AdminSession& session, Settings settings)
        : x_session(session), x_settings(std::move(settings)) {}

    // Returns only after an error, or when replicas have diverged.
    Status run() {
        TRY(find_partitions());
        TRY(find_start_offsets());
        print("verification process is started");
        Instant last_report = loop().now();
        while (true) {
            fetch_round();
            const bool advanced = TRY(compare_round());
            if (loop().now() - last_report > x_settings.report_interval) {
                report_lag();
                last_report = loop().now();
            }
            if (!advanced) {
                x_session.runner().run_until([] { return false; }, kIdlePause);
            }
        }
    }

 private:
    struct Partition {
        std::int64_t offset = 0;
        std::int64_t lag = 0;
        Replicas replicas;                             // of the current round
        std::map<std::int32_t, std::string> problems;  // the last one printed, by broker
    };

    runtime::Loop& loop() { return x_session.runner().loop(); }

    void print(std::string_view line) {
        const auto date = format_java_date("yyyy-MM-dd HH:mm:ss,SSS", loop().wall_now());
        print_now(fmt::format("{}: {}\n", *date, line));
    }

    Status find_partitions() {
        for (const auto& topic : TRY(x_session.metadata()).topics) {
            const std::string name = topic.name.value_or("");
            if (!TRY(x_settings.topics.matches(name))) {
                continue;
            }
            for (const auto& partition : topic.partitions) {
                auto& state = x_partitions[{name, kafka::PartitionId(partition.partition_index)}];
                for (const std::int32_t broker : partition.replica_nodes) {
                    state.replicas[broker];
                }
            }
        }
        if (x_partitions.empty()) {
            return fail(Errc::not_found,
                        "No topics found. --topics-include, if specified, is either filtering out "
                        "all topics or there is no topic.");
        }
        x_session.runner().when_slow("");
        return {};
    }

    // A partition without a record from the start time on begins at its end.
    Status find_start_offsets() {
        auto open = key_vector(x_partitions);
        for (const std::int64_t time : {x_settings.start_time, kLatestTimestamp}) {
            for (const auto& [partition, found] :
                 x_session.offsets(std::exchange(open, {}), time)) {
                x_partitions.at(partition).offset =
                    TRY(with_context(partition.to_string(), found)).offset;
                if (found->offset < 0) {
                    open.push_back(partition);
                }
            }
        }
        return {};
    }

    void fetch_round() {
        std::map<std::int32_t, kafka::FetchRequest> requests;
        for (auto& [partition, state] : x_partitions) {
            for (auto& [broker, contents] : state.replicas) {
                contents = {};
                auto& topics = requests[broker].topics;
                if (topics.empty() || topics.back().topic != partition.topic) {
                    topics.emplace_back().topic = partition.topic;
                }
                auto& wanted = topics.back().partitions.emplace_back();
                wanted.partition = partition.partition.value();
                wanted.fetch_offset = state.offset;
                wanted.partition_max_bytes = x_settings.fetch_bytes;
            }
        }
        std::size_t answered = 0;
        for (auto& [broker, request] : requests) {
            request.replica_id = kDebuggingConsumer;
            request.max_wait_ms = x_settings.wait_ms;
            request.min_bytes = 1;
            request.max_bytes = kResponseBytes;
            AdminSession::Plan<kafka::FetchRequest> plan;
            plan.versions = kFetchVersions;
            plan.retries_most = 0;
            x_session.cluster().call<kafka::FetchRequest>(
                kafka::BrokerId(broker), std::move(request),
                [this, &answered, broker](const Result<kafka::FetchResponse>& response) {
                    take(broker, response);
                    ++answered;
                },
                plan);
        }
        x_session.runner().run_until([&] { return answered == requests.size(); });
    }

    // Prints a problem when it first appears; an empty one means that there is none.
    static void warn(std::string& last, std::string problem, std::string_view subject) {
        if (!problem.empty() && problem != last) {
            fmt::print(stderr, "WARNING: {} cannot be verified: {}\n", subject, problem);
        }
        last = std::move(problem);
    }

    void take(std::int32_t broker, const Result<kafka::FetchResponse>& response) {
        warn(x_broker_problems[broker], response ? "" : response.error().message,
             fmt::format("the replicas on broker {}", broker));
        if (!response) {
            return;
        }
        for (const auto& topic : response->topics) {
            for (const auto& answer : topic.partitions) {
                const auto found =
                    x_partitions.find({topic.topic, kafka::PartitionId(answer.partition_index)});
                if (found == x_partitions.end() || !found->second.replicas.contains(broker)) {
                    continue;
                }
                ReplicaContents& contents = found->second.replicas[broker];
                contents.high_watermark = answer.high_watermark;
                kafka::BatchReader batches(answer.records.bytes);
                while (batches.next()) {
                    const kafka::BatchView& batch = batches.batch();
                    contents.batches.push_back(
                        {batch.last_offset().value(), batch.checksum(), batch.checksum_holds()});
                }
                std::string problem = batches.status() ? "" : batches.status().error().message;
                if (answer.error_code != 0) {
                    problem = message_of(kafka::top_error(answer));
                }
                warn(found->second.problems[broker], std::move(problem),
                     fmt::format("replica {} of partition {}", broker, found->first.to_string()));
            }
        }
    }

    // Returns whether any partition has advanced.
    Result<bool> compare_round() {
        bool advanced = false;
        for (auto& [partition, state] : x_partitions) {
            const ReplicaComparison result =
                compare_replicas(partition, state.offset, state.replicas);
            for (const std::string& finding : result.findings) {
                print(finding);
            }
            if (result.has_diverged) {
                return fail(Errc::conflict, fmt::format("the replicas of {} have different batches",
                                                        partition.to_string()));
            }
            advanced = advanced || result.next_offset != state.offset;
            state.offset = result.next_offset;
            state.lag = result.lag;
        }
        return advanced;
    }

    void report_lag() {
        const auto& [partition, state] = *std::ranges::max_element(
            x_partitions, {}, [](const auto& entry) { return entry.second.lag; });
        print(fmt::format("max lag is {} for partition {} at offset {} among {} partitions",
                          state.lag, partition.to_string(), state.offset, x_partitions.size()));
    }

    AdminSession& x_session;
    Settings x_settings;
    std::map<kafka::TopicPartition, Partition> x_partitions;
    std::map<std::int32_t, std::string> x_broker_problems;
};

}  // namespace

int replica_verification(const Invocation& invocation) {
    return run_tool(kReplicasUsage, invocation, [&](const Options& options) -> Result<int> {
        TRY(require_options(options, {"broker-list"}));
        if (options.has("topics-include") && options.has("topic-white-list")) {
            return misuse_error(
                invocation,
                R"(Option "[topics-include]" can't be used with option "[topic-white-list]")");
        }
        Settings settings = TRY(settings_of(options));
        const auto session = TRY(AdminSession::open(options));
        // Every line is flushed and there is nothing to close, so a signal ends the tool at once.
        exit_at_signals();
        return failure(invocation, Verifier(*session, std::move(settings)).run().error().message);
    });
}

}  // namespace millrace::cli
