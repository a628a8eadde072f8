#include "cli/kafka/admin/reassignment_plan.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "cli/kafka/admin/admin_tool.h"
#include "cli/kafka/admin/partition_json.h"
#include "lib/base/json_writer.h"

namespace millrace::cli {
namespace {

constexpr std::string_view kAnyDirectory = "any";

// The list in a field of the file's object; empty if there is no such field.
Result<Json> list_in_file(std::string_view bytes, const char* field) {
    Json object = TRY(read_json_object(bytes));
    TRY(check_json_version(object));
    const auto found = object.find(field);
    if (found == object.end()) {
        return Json::array();
    }
    if (!found->is_array()) {
        return invalid("\"{}\" is not a list", field);
    }
    return std::move(*found);
}

template <class T>
std::set<T> repeated(const std::vector<T>& all) {
    std::set<T> seen;
    std::set<T> twice;
    for (const T& one : all) {
        if (!seen.insert(one).second) {
            twice.insert(one);
        }
    }
    return twice;
}

template <class Predicate>
bool are_all(const Json& list, Predicate predicate) {
    return list.is_array() && std::ranges::all_of(list, predicate);
}

}  // namespace

Result<ReassignmentFile> parse_reassignment(const std::string& text) {
    ReassignmentFile file;
    const auto is_id = [](const Json& value) { return int32_of(value).has_value(); };
    for (const Json& row : TRY(list_in_file(text, "partitions"))) {
        const std::optional<kafka::TopicPartition> named = partition_of(row);
        if (!named || !row.contains("replicas") || !are_all(row["replicas"], is_id) ||
            (row.contains("log_dirs") && !are_all(row["log_dirs"], &Json::is_string))) {
            return invalid("{} lacks a usable topic, partition or list of replicas",
                           json_excerpt(row));
        }
        const kafka::TopicPartition& partition = *named;
        const auto replicas = row["replicas"].get<ReplicaIds>();
        if (row.contains("log_dirs")) {
            const auto directories = row["log_dirs"].get<std::vector<std::string>>();
            if (directories.size() != replicas.size()) {
                return invalid(
                    "Size of replicas list [{}] is different from size of log dirs list [{}] for "
                    "partition {}",
                    fmt::join(replicas, ", "), fmt::join(directories, ", "), partition.to_string());
            }
            for (std::size_t i = 0; i < replicas.size(); ++i) {
                if (directories[i] != kAnyDirectory) {
                    file.directories[{replicas[i], partition}] = directories[i];
                }
            }
        }
        file.partitions.emplace_back(partition, replicas);
    }
    return file;
}

Result<Assignments> assignments_of(const ReassignmentFile& file) {
    if (file.partitions.empty()) {
        return invalid("Partition reassignment list cannot be empty");
    }
    std::vector<std::string> names;
    std::vector<std::string> doubtful;
    for (const auto& [partition, replicas] : file.partitions) {
        if (replicas.empty()) {
            return invalid("Partition replica list cannot be empty");
        }
        names.push_back(partition.to_string());
        if (const auto twice = repeated(replicas); !twice.empty()) {
            doubtful.push_back(fmt::format("{} contains multiple entries for {}",
                                           partition.to_string(), fmt::join(twice, ",")));
        }
    }
    if (const auto twice = repeated(names); !twice.empty()) {
        return invalid("Partition reassignment contains duplicate topic partitions: {}",
                       fmt::join(twice, ","));
    }
    if (!doubtful.empty()) {
        return invalid("Partition replica lists may not contain duplicate entries: {}",
                       fmt::join(doubtful, ". "));
    }
    return Assignments(file.partitions.begin(), file.partitions.end());
}

Result<std::vector<std::string>> parse_topics(const std::string& text) {
    std::vector<std::string> topics;
    for (const Json& row : TRY(list_in_file(text, "topics"))) {
        if (!row.is_object() || !row.contains("topic") || !row["topic"].is_string()) {
            return invalid("{} lacks a topic", json_excerpt(row));
        }
        topics.push_back(row["topic"].get<std::string>());
    }
    if (const auto twice = repeated(topics); !twice.empty()) {
        return invalid("List of topics to reassign contains duplicate entries: [{}]",
                       fmt::join(twice, ", "));
    }
    return topics;
}

std::string to_json(const Assignments& assignments) {
    std::vector<std::string> rows;
    for (const auto& [partition, replicas] : assignments) {
        const std::vector<std::string> directories(replicas.size(), json_string(kAnyDirectory));
        rows.push_back(
            fmt::format(R"({{"topic":{},"partition":{},"replicas":[{}],"log_dirs":[{}]}})",
                        json_string(partition.topic), partition.partition.value(),
                        fmt::join(replicas, ","), fmt::join(directories, ",")));
    }
    return fmt::format(R"({{"version":1,"partitions":[{}]}})", fmt::join(rows, ","));
}

Assignments propose(const Assignments& present, const kafka::BrokerRacks& brokers, Random& random) {
    Assignments proposed;
    for (auto at = present.begin(); at != present.end();) {
        const std::string& topic = at->first.topic;
        const auto factor = static_cast<std::int16_t>(at->second.size());
        const auto end = std::find_if(
            at, present.end(), [&](const auto& entry) { return entry.first.topic != topic; });
        const auto placed =
            kafka::place_replicas(brokers, static_cast<std::int32_t>(std::distance(at, end)),
                                  {.replication_factor = factor,
                                   .start = static_cast<std::int32_t>(random.below(brokers.size())),
                                   .shift = static_cast<std::int32_t>(random.below(brokers.size())),
                                   .first_partition = 0});
        std::int32_t number = 0;
        for (const ReplicaIds& replicas : placed) {
            proposed[{topic, kafka::PartitionId(number++)}] = replicas;
        }
        at = end;
    }
    return proposed;
}

Moves moves_of(Moves under_way, const Assignments& proposed, const Assignments& present) {
    for (const auto& [partition, replicas] : proposed) {
        PartitionMove& move = under_way[partition];
        const auto now = present.find(partition);
        if (move.sources.empty() && now != present.end()) {
            move.sources.insert(now->second.begin(), now->second.end());
        }
        move.destinations.clear();
        std::ranges::copy_if(replicas, std::inserter(move.destinations, move.destinations.end()),
                             [&](std::int32_t id) { return !move.sources.contains(id); });
    }
    return under_way;
}

ThrottledReplicas throttled_replicas(const Moves& moves) {
    ThrottledReplicas throttled;
    // Sorted as texts, which is how the Java tool has them.
    std::map<std::string, std::set<std::string>> leaders;
    std::map<std::string, std::set<std::string>> followers;
    for (const auto& [partition, move] : moves) {
        const auto name = [&](std::int32_t id) {
            throttled.brokers.insert(id);
            return fmt::format("{}:{}", partition.partition.value(), id);
        };
        std::set<std::string>& of_leaders = leaders[partition.topic];
        std::set<std::string>& of_followers = followers[partition.topic];
        for (const std::int32_t id : move.sources) {
            of_leaders.insert(name(id));
        }
        for (const std::int32_t id : move.destinations) {
            of_followers.insert(name(id));
        }
    }
    for (const auto& [topic, replicas] : leaders) {
        throttled.leaders[topic] = fmt::to_string(fmt::join(replicas, ","));
        throttled.followers[topic] = fmt::to_string(fmt::join(followers[topic], ","));
    }
    return throttled;
}

}  // namespace millrace::cli
