// kafka-leader-election.sh: elects the preferred leaders of partitions, or any replica where there is no leader.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <array>
#include <nlohmann/json.hpp>
#include <set>

#include "cli/frame/input_file.h"
#include "cli/frame/java_exception.h"
#include "cli/kafka/admin/admin_tool.h"
#include "cli/kafka/admin/partition_json.h"
#include "lib/base/collections.h"
#include "lib/base/text.h"

namespace millrace::cli {
namespace {

using kafka::ErrorCode;

constexpr std::array kElectionOptions{
    Option{"bootstrap-server", "host:port,...", "The brokers to connect to."},
    Option{"admin.config", "file", "Client properties."},
    other_spelling("command-config", "admin.config"),
    Option{
        "election-type", "type",
        "preferred elects the first replica if it is in sync. unclean elects any live replica of a partition without a leader, which may lose messages."},
    Option{"topic", "name", "The topic of one partition."},
    Option{"partition", "number", "Its number."},
    Option{"path-to-json-file", "file",
           "{\"partitions\": [{\"topic\": \"orders\", \"partition\": 1}]}"},
    Option{"all-topic-partitions", "", "Run the election for all eligible partitions."},
};
constexpr Usage kElectionUsage{
    .program = "kafka-leader-election.sh",
    .summary = "Elects leaders of partitions.",
    .options = kElectionOptions,
    .operands = "",
    .examples =
        "  kafka-leader-election.sh --bootstrap-server localhost:9092 --election-type preferred "
        "--all-topic-partitions\n",
    .misuse = exit_failed,
};

// As the Java tool has them, unless a file of properties says otherwise.
constexpr Duration kCallTime = 30s;
constexpr std::int32_t kElectionMillis = 15'000;

using PartitionSet = std::set<kafka::TopicPartition>;

Result<PartitionSet> parse_partitions(const std::string& text) {
    if (text.empty()) {
        return invalid("Replica election data is empty");
    }
    const nlohmann::json json = TRY(read_json_object(text));
    const auto listed = json.find("partitions");
    if (listed == json.end() || !listed->is_array()) {
        return invalid("Replica election data is missing \"partitions\" field");
    }
    PartitionSet partitions;
    PartitionSet repeated;
    for (const auto& row : *listed) {
        const std::optional<kafka::TopicPartition> at = partition_of(row);
        if (!at) {
            return invalid("{} lacks a topic or a partition", json_excerpt(row));
        }
        if (!partitions.insert(*at).second) {
            repeated.insert(*at);
        }
    }
    if (!repeated.empty()) {
        const auto names = to_vector<std::string>(repeated, &kafka::TopicPartition::to_string);
        return invalid("Replica election data contains duplicate partitions: [{}]",
                       fmt::join(names, ", "));
    }
    return partitions;
}

// What is wrong with the options, in the words of the Java tool.
std::optional<std::string> election_misuse(const Options& options) {
    std::vector<std::string_view> missing;
    for (const std::string_view needed : {"bootstrap-server", "election-type"}) {
        if (!options.has(needed)) {
            missing.push_back(needed);
        }
    }
    if (!missing.empty()) {
        return fmt::format("Missing required option(s): {}", fmt::join(missing, ", "));
    }
    constexpr std::array<std::string_view, 3> kWhich{"topic", "all-topic-partitions",
                                                     "path-to-json-file"};
    if (given_options(options, kWhich).size() != 1) {
        return fmt::format("One and only one of the following options is required: {}",
                           fmt::join(kWhich, ", "));
    }
    if (options.has("topic") && !options.has("partition")) {
        return "Missing required option(s): partition";
    }
    if (options.has("partition") && !options.has("topic")) {
        return "Option partition is only allowed if topic is used";
    }
    return std::nullopt;
}

// Absent: all partitions.
Result<std::optional<PartitionSet>> asked_partitions(const Options& options) {
    if (const auto file = options.text("path-to-json-file")) {
        return TRY(parse_input_file(*file, parse_partitions));
    }
    if (const auto topic = options.text("topic")) {
        const std::int64_t number = TRY(options.number("partition", 0, INT32_MAX)).value_or(0);
        return PartitionSet{{*topic, kafka::PartitionId(static_cast<std::int32_t>(number))}};
    }
    return std::nullopt;
}

// Prints the results. It is an error if a partition did not get the leader that was asked for.
Status report(const admin::Each<kafka::TopicPartition>& results, std::string_view type) {
    std::vector<std::string> elected;
    std::vector<std::string> valid;
    std::vector<std::string> failures;
    for (const auto& [at, result] : results) {
        const std::string name = at.to_string();
        const ErrorCode code = admin::refusal_of(result);
        if (code == ErrorCode::none) {
            elected.push_back(name);
        } else if (code == ErrorCode::election_not_needed) {
            valid.push_back(name);
        } else {
            failures.push_back(
                fmt::format("Error completing leader election ({}) for partition: {}: {}: {}\n",
                            type, name, java_exception(code), result.error().message));
        }
    }
    if (!elected.empty()) {
        fmt::print("Successfully completed leader election ({}) for partitions {}\n", type,
                   fmt::join(elected, ", "));
    }
    if (!valid.empty()) {
        fmt::print("Valid replica already elected for partitions {}\n", fmt::join(valid, ", "));
    }
    fmt::print("{}", fmt::join(failures, ""));
    return failures.empty() ? Status{}
                            : invalid("{} replica(s) could not be elected", failures.size());
}

Status elect(AdminSession& session, const Options& options) {
    const std::string type = upper_case(options.text_or("election-type", ""));
    if (type != "PREFERRED" && type != "UNCLEAN") {
        return invalid("Cannot parse argument '{}' of option election-type", type);
    }
    const auto partitions = TRY(asked_partitions(options)).transform([](const PartitionSet& set) {
        return to_vector<kafka::TopicPartition>(set);
    });
    const auto results =
        session.ask(admin::elect_leaders(partitions, kElectionMillis, type == "UNCLEAN"));
    if (!results && results.error().code == Errc::timed_out) {
        fmt::print("Timeout waiting for election results\n");
    }
    if (admin::refusal_of(results) == ErrorCode::cluster_authorization_failed) {
        fmt::print("Not authorized to perform leader election\n");
        return invalid("Not authorized to perform leader election");
    }
    return report(TRY(results), type);
}

OpenedSession open_for_election(const Options& options) {
    return AdminSession::open(
        options, options.has("admin.config") ? std::nullopt : std::optional(kCallTime));
}

}  // namespace

int leader_election(const Invocation& invocation) {
    return run_admin_tool(invocation, {.usage = kElectionUsage,
                                       .misuse = election_misuse,
                                       .open = open_for_election,
                                       .run = elect});
}

}  // namespace millrace::cli
