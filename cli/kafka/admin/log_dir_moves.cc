#include "cli/kafka/admin/log_dir_moves.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/kafka/admin/admin_tool.h"

namespace millrace::cli {
namespace {

using kafka::ErrorCode;

constexpr Duration kAgain = 100ms;

// The replicas of each broker.
std::map<std::int32_t, ReplicaDirectories> by_broker(const ReplicaDirectories& wanted) {
    std::map<std::int32_t, ReplicaDirectories> brokers;
    for (const auto& [replica, directory] : wanted) {
        brokers[replica.broker].emplace(replica, directory);
    }
    return brokers;
}

kafka::AlterReplicaLogDirsRequest request_for(const ReplicaDirectories& wanted) {
    std::map<std::string, std::map<std::string, std::vector<std::int32_t>>> directories;
    for (const auto& [replica, directory] : wanted) {
        directories[directory][replica.partition.topic].push_back(
            replica.partition.partition.value());
    }
    kafka::AlterReplicaLogDirsRequest request;
    for (const auto& [path, topics] : directories) {
        request.dirs.push_back({.path = path});
        for (const auto& [topic, partitions] : topics) {
            request.dirs.back().topics.push_back({topic, partitions});
        }
    }
    return request;
}

// Takes out of wanted what has begun. A broker that does not have the replica yet may get it soon.
Status ask_once(AdminSession& session, ReplicaDirectories& wanted) {
    for (const auto& [broker, replicas] : by_broker(wanted)) {
        const auto response = TRY(session.ask(kafka::BrokerId(broker), request_for(replicas)));
        for (const auto& topic : response.results) {
            for (const auto& row : topic.partitions) {
                const ReplicaPlace replica{
                    broker, {topic.topic_name, kafka::PartitionId(row.partition_index)}};
                const ErrorCode code = kafka::error_from_wire(row.error_code);
                if (code == ErrorCode::replica_not_available || !wanted.contains(replica)) {
                    continue;
                }
                if (code != ErrorCode::none) {
                    return invalid("Failed to alter dir for {}: {}", replica.to_string(),
                                   kafka::message_of(code));
                }
                fmt::print(
                    "Successfully started moving log directory to {} for replica {} with broker {} "
                    "\n",
                    wanted.at(replica), replica.partition.to_string(), broker);
                wanted.erase(replica);
            }
        }
    }
    return {};
}

}  // namespace

Status start_moves(AdminSession& session, ReplicaDirectories wanted, Duration timeout) {
    runtime::Loop& loop = session.runner().loop();
    const Instant until = loop.now() + timeout;
    while (true) {
        TRY(ask_once(session, wanted));
        if (wanted.empty()) {
            return {};
        }
        if (loop.now() >= until) {
            std::vector<std::string> names;
            for (const auto& [replica, directory] : wanted) {
                names.push_back(replica.to_string());
            }
            return fail(
                Errc::timed_out,
                fmt::format("Timed out before log directory move{} could be started for: {}",
                            names.size() == 1 ? "" : "s", fmt::join(names, ",")));
        }
        session.runner().run_until([] { return false; }, kAgain);
    }
}

Result<std::map<ReplicaPlace, ReplicaDirectory>> find_directories(
    AdminSession& session, const ReplicaDirectories& wanted) {
    std::map<ReplicaPlace, ReplicaDirectory> found;
    for (const auto& [broker, replicas] : by_broker(wanted)) {
        kafka::DescribeLogDirsRequest request;
        auto& topics = request.topics.emplace();
        for (const auto& [replica, directory] : replicas) {
            topics.push_back({replica.partition.topic, {replica.partition.partition.value()}});
            found[replica];
        }
        const auto response = TRY(session.ask(kafka::BrokerId(broker), std::move(request)));
        for (const auto& directory : response.results) {
            for (const auto& topic : directory.topics) {
                for (const auto& row : topic.partitions) {
                    const auto at =
                        found.find({broker, {topic.name, kafka::PartitionId(row.partition_index)}});
                    if (at != found.end()) {
                        (row.is_future_key ? at->second.future : at->second.current) =
                            directory.log_dir;
                    }
                }
            }
        }
    }
    return found;
}

std::string move_lines(const ReplicaDirectories& wanted,
                       const std::map<ReplicaPlace, ReplicaDirectory>& found) {
    std::vector<std::string> lines;
    for (const auto& [replica, target] : wanted) {
        const ReplicaDirectory& now = found.at(replica);
        const std::string partition = replica.partition.to_string();
        if (now.current.empty()) {
            lines.push_back(
                fmt::format("Partition {} is not found in any live log dir on broker {}. There is "
                            "likely an offline log directory on the broker.",
                            partition, replica.broker));
        } else if (now.future == target) {
            lines.push_back(fmt::format("Reassignment of replica {} is still in progress.",
                                        replica.to_string()));
        } else if (!now.future.empty()) {
            lines.push_back(
                fmt::format("Partition {} on broker {} is being moved to log dir {} instead of {}.",
                            partition, replica.broker, now.future, target));
        } else if (now.current == target) {
            lines.push_back(fmt::format("Reassignment of replica {} completed successfully.",
                                        replica.to_string()));
        } else {
            lines.push_back(
                fmt::format("Partition {} on broker {} is not being moved from log dir {} to {}.",
                            partition, replica.broker, now.current, target));
        }
    }
    return fmt::format("{}", fmt::join(lines, "\n"));
}

bool is_moving(const ReplicaDirectories& wanted,
               const std::map<ReplicaPlace, ReplicaDirectory>& found) {
    return std::ranges::any_of(wanted, [&](const auto& entry) {
        const ReplicaDirectory& now = found.at(entry.first);
        return now.current.empty() || !now.future.empty();
    });
}

}  // namespace millrace::cli
