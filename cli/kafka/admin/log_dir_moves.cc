#include "cli/kafka/admin/log_dir_moves.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/kafka/admin/admin_tool.h"
#include "lib/base/collections.h"

namespace millrace::cli {
namespace {

using kafka::ErrorCode;

constexpr Duration kAgain = 100ms;

// The directory of each partition, by broker.
auto by_broker(const ReplicaDirectories& wanted) {
    std::map<std::int32_t, std::map<kafka::TopicPartition, std::string>> brokers;
    for (const auto& [replica, directory] : wanted) {
        brokers[replica.broker].emplace(replica.partition, directory);
    }
    return brokers;
}

// Takes out of wanted what has begun. A broker that does not have the replica yet may get it soon.
Status ask_once(AdminSession& session, ReplicaDirectories& wanted) {
    for (const auto& [broker, replicas] : by_broker(wanted)) {
        for (const auto& [at, begun] :
             TRY(session.ask(admin::move_logs(kafka::BrokerId(broker), replicas)))) {
            const ReplicaPlace replica{broker, at};
            const ErrorCode code = admin::refusal_of(begun);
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
        for (const auto& [at, directory] : replicas) {
            found[{broker, at}];
        }
        auto call = admin::describe_log_dirs(kafka::BrokerId(broker), key_vector(replicas));
        for (const auto& [path, directory] : TRY(session.ask(std::move(call)))) {
            if (!directory) {
                continue;  // move_lines reports the replicas of an offline directory
            }
            for (const auto& [at, log] : directory->logs) {
                if (ReplicaDirectory* const place = find_value(found, {broker, at})) {
                    (log.is_future_key ? place->future : place->current) = path;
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
