#include "lib/rebalance/admin.h"

#include <fmt/format.h>

#include "lib/base/collections.h"
#include "lib/kafka/admin/cluster.h"
#include "lib/kafka/admin/groups.h"
#include "lib/kafka/admin/make_call.h"
#include "lib/kafka/admin/sequence.h"
#include "lib/rebalance/traffic.h"

namespace millrace::rebalance {
namespace {

namespace admin = kafka::admin;
using admin::Sequence;
using kafka::ErrorCode;
using kafka::PartitionId;

constexpr std::int32_t kTimeoutMillis = 8000;
constexpr std::int64_t kSizeMax = std::int64_t{1}
                                  << 46;  // 70 TB: sums of reported sizes must not overflow
constexpr std::size_t kTopicsPerRequest = 200;
constexpr std::size_t kGroupsMax = 2000;  // whose offsets are read; the others count as idle

// A topic that was deleted meanwhile, and what is as wanted already, are no failures.
Status check(std::string_view what, const Status& item) {
    const ErrorCode code = admin::refusal_of(item);
    if (code == ErrorCode::unknown_topic_or_partition ||
        code == ErrorCode::no_reassignment_in_progress || code == ErrorCode::election_not_needed) {
        return {};
    }
    return with_context(what, item, Errc::conflict);
}

// `what` names the request in an error, and `of_one` is the format that names a partition's part.
auto check_partitions(std::string_view what, std::string_view of_one) {
    return [what, of_one](const Result<admin::Each<kafka::TopicPartition>>& results) -> Status {
        for (const auto& [at, result] : TRY(with_context(what, results, Errc::conflict))) {
            TRY(check(fmt::format(fmt::runtime(of_one), at.to_string()), result));
        }
        return {};
    };
}

Status take_metadata(const kafka::MetadataResponse& response, Snapshot& snapshot) {
    for (const auto& broker : response.brokers) {
        snapshot.brokers[broker.node_id].rack = broker.rack.value_or("");
    }
    if (!snapshot.brokers.contains(response.controller_id)) {
        return fail(Errc::conflict, "the cluster has no controller");
    }
    for (const auto& topic : response.topics) {
        const std::string name = topic.name.value_or("");
        TRY(check("metadata of " + name, admin::check_code(topic.error_code)));
        for (const auto& row : topic.partitions) {
            Partition& partition = snapshot.partitions[{name, PartitionId(row.partition_index)}];
            partition.leader = row.leader_id;
            partition.isr = row.isr_nodes;
            partition.offline = row.offline_replicas;
            std::erase_if(partition.offline, [&](auto id) { return contains(partition.isr, id); });
            if (!partition.is_reassigning) {
                partition.replicas = row.replica_nodes;
            }
        }
    }
    return {};
}

std::optional<Space> space_of(const admin::LogDirectory& directory) {
    if (directory.usable_bytes < 0) {
        return std::nullopt;
    }
    Space space{.free_bytes = std::min(directory.usable_bytes, kSizeMax),
                .total_bytes = directory.total_bytes,
                .reserve_bytes = directory.reserve_bytes};
    space.log_count = directory.logs.size();
    for (const auto& [at, log] : directory.logs) {
        space.log_bytes +=
            std::clamp<std::int64_t>(log.partition_size, 0, kSizeMax - space.log_bytes);
    }
    return space;
}

Status take_sizes(std::int32_t id, const Result<admin::LogDirectories>& described,
                  Snapshot& snapshot) {
    const std::string what = fmt::format("log directories of broker {}", id);
    bool has_open = false;
    for (const auto& [path, directory] : TRY(with_context(what, described, Errc::conflict))) {
        if (!directory) {
            continue;
        }
        has_open |= !directory->is_cordoned;
        snapshot.brokers[id].is_cordoned = !has_open;
        if (const std::optional<Space> space = space_of(*directory)) {
            snapshot.brokers[id].spaces.push_back(*space);
        }
        for (const auto& [at, log] : directory->logs) {
            Partition* const partition = find_value(snapshot.partitions, at);
            if (partition != nullptr && !log.is_future_key && contains(partition->replicas, id)) {
                partition->log_bytes[id] =
                    std::clamp<std::int64_t>(log.partition_size, 0, kSizeMax);
                partition->bytes = std::max(partition->bytes, partition->log_bytes[id]);
            }
        }
    }
    return {};
}

Status take_directories(const Result<admin::LogDirectories>& described, Directories& directories) {
    for (const auto& [path, listed] :
         TRY(with_context("listing log directories", described, Errc::conflict))) {
        Directory& directory = directories[path];
        directory.is_offline = !listed;
        if (!listed) {
            continue;
        }
        directory.space = space_of(*listed);
        for (const auto& [at, log] : listed->logs) {
            if (log.is_future_key) {
                directory.arriving.insert(at);
            } else {
                directory.logs[at] = std::clamp<std::int64_t>(log.partition_size, 0, kSizeMax);
            }
        }
    }
    return {};
}

Status check_throttle(const Result<admin::Each<admin::ConfigOwner>>& results) {
    for (const auto& [owner, changed] : TRY(results)) {
        TRY(check("changing the throttle of " + owner.name, changed));
    }
    return {};
}

void add_throttle(const Throttle& throttle, Sequence& sequence) {
    const auto unless_lifted = [&](const std::string& value) {
        return throttle.rate > 0 ? std::optional(value) : std::nullopt;
    };
    std::map<admin::ConfigOwner, admin::ConfigEdits> batch;
    for (const auto& [topic, replicas] : throttle.topics) {
        batch[{.name = topic}] = {
            {"leader.replication.throttled.replicas", unless_lifted(replicas.leaders)},
            {"follower.replication.throttled.replicas", unless_lifted(replicas.followers)}};
        if (batch.size() == kTopicsPerRequest || topic == throttle.topics.rbegin()->first) {
            sequence.add(admin::alter_configs(batch).to(kafka::TheController{}), check_throttle);
            batch.clear();
        }
    }
    const auto rate = unless_lifted(std::to_string(throttle.rate));
    const auto edits =
        throttle.is_for_directories
            ? admin::ConfigEdits{{"replica.alter.log.dirs.io.max.bytes.per.second", rate}}
            : admin::ConfigEdits{{"leader.replication.throttled.rate", rate},
                                 {"follower.replication.throttled.rate", rate}};
    for (const std::int32_t id : throttle.brokers) {
        const admin::ConfigOwner broker{admin::ConfigType::broker, std::to_string(id)};
        sequence.add(admin::alter_configs({{broker, edits}}), check_throttle);
    }
}

// A measurement of traffic. It outlives the requests of its sequence.
struct Survey {
    Snapshot snapshot;
    std::map<kafka::TopicPartition, Offsets> offsets;
    std::size_t groups = 0;
};

// Asks each leader for one offset of its partitions. Those that it refuses stay unknown.
void add_offsets(Survey& survey, std::int64_t timestamp, std::int64_t Offsets::* field,
                 Sequence& sequence) {
    std::map<std::int32_t, admin::Partitions> by_leader;
    for (const auto& [at, partition] : survey.snapshot.partitions) {
        if (partition.bytes != 0 && survey.snapshot.brokers.contains(partition.leader)) {
            by_leader[partition.leader].push_back(at);
        }
    }
    const auto take = [&survey, field](const Result<admin::FoundOffsets>& offsets) -> Status {
        for (const auto& [at, found] : TRY(offsets)) {
            if (found && survey.snapshot.partitions.contains(at)) {
                survey.offsets[at].*field = found->offset;
            }
        }
        return {};
    };
    for (const auto& [id, led] : by_leader) {
        sequence.add(admin::list_offsets(kafka::BrokerId(id), led, {.timestamp = timestamp}), take);
    }
}

// A group whose offsets are refused counts as idle.
void add_commits(Survey& survey, const std::string& group, Sequence& sequence) {
    sequence.add(admin::fetch_offsets(group), [&survey](const auto& fetched) {
        for (const auto& [at, committed] : fetched.value_or(admin::GroupOffsets())) {
            Offsets* const offsets = find_value(survey.offsets, at);
            if (committed && offsets != nullptr && offsets->committed.size() < kGroupsMax) {
                offsets->committed.push_back(committed->offset);
            }
        }
        return Status();
    });
}

void observe_offsets(kafka::ClusterClient& client, Snapshot snapshot, WallTime now,
                     std::function<void(Snapshot)> then) {
    constexpr std::int64_t kMillisPerSecond = 1000;
    const auto survey = std::make_shared<Survey>(std::move(snapshot));
    const auto sequence =
        std::make_shared<Sequence>(client, [survey, then = std::move(then)](const Status& read) {
            survey->snapshot.has_traffic = read.has_value();
            for (const auto& [at, offsets] : survey->offsets) {
                estimate_traffic(read ? offsets : Offsets(), survey->snapshot.partitions.at(at));
            }
            then(std::move(survey->snapshot));
        });
    add_offsets(*survey, admin::kEarliestTimestamp, &Offsets::start, *sequence);
    add_offsets(*survey, now.millis - kTrafficSeconds * kMillisPerSecond, &Offsets::recent,
                *sequence);
    add_offsets(*survey, admin::kLatestTimestamp, &Offsets::end, *sequence);
    for (const auto& [id, broker] : survey->snapshot.brokers) {
        sequence->add(admin::list_groups(kafka::BrokerId(id)),
                      [survey, rest = sequence.get()](const auto& groups) -> Status {
                          for (const auto& group : TRY(groups)) {
                              if (survey->groups++ < kGroupsMax) {
                                  add_commits(*survey, group.group_id, *rest);
                              }
                          }
                          return Status();
                      });
    }
    sequence->next();
}

}  // namespace

void observe_load(kafka::ClusterClient& client, Snapshot snapshot,
                  std::function<void(Snapshot)> then) {
    const auto held = std::make_shared<Snapshot>(std::move(snapshot));
    const auto loads = std::make_shared<std::map<std::int32_t, kafka::BrokerLoad>>();
    const auto sequence = std::make_shared<Sequence>(
        client, [held, loads, then = std::move(then)](const Status& read) {
            if (read) {
                add_measured_load(*loads, *held);
            } else {
                held->load_problem = "cannot read the load: " + read.error().message;
            }
            then(std::move(*held));
        });
    for (const auto& [id, broker] : held->brokers) {
        sequence->add(admin::describe_load(kafka::BrokerId(id)),
                      [loads, id](const auto& load) -> Status {
                          (*loads)[id] = TRY(with_context(fmt::format("broker {}", id), load));
                          return {};
                      });
    }
    sequence->next();
}

void observe_traffic(kafka::ClusterClient& client, Snapshot snapshot, WallTime now,
                     std::function<void(Snapshot)> then) {
    if (snapshot.is_measured) {
        then(std::move(snapshot));
        return;
    }
    observe_load(client, std::move(snapshot), [&client, now, then = std::move(then)](Snapshot got) {
        got.is_measured ? then(std::move(got)) : observe_offsets(client, std::move(got), now, then);
    });
}

void observe(kafka::ClusterClient& client, std::function<void(Result<Snapshot>)> then,
             bool with_directories) {
    const auto snapshot = std::make_shared<Snapshot>();
    const auto sequence =
        std::make_shared<Sequence>(client, [snapshot, then = std::move(then)](const Status& read) {
            read ? then(std::move(*snapshot)) : then(fail(read.error()));
        });
    // This comes first because only the active controller answers it: the metadata is then that broker's.
    sequence->add(admin::list_reassignments(), [snapshot](const auto& moves) -> Status {
        for (const auto& [at, move] :
             TRY(with_context("listing reassignments", moves, Errc::conflict))) {
            snapshot->partitions[at] = {.replicas = move.replicas, .is_reassigning = true};
        }
        return {};
    });
    sequence->add(
        admin::make_call<kafka::MetadataResponse>(kafka::TheController{},
                                                  kafka::MetadataRequest{.topics = std::nullopt},
                                                  std::identity()),
        [snapshot, with_directories, rest = sequence.get()](const auto& metadata) -> Status {
            const kafka::MetadataResponse response = TRY(metadata);
            for (const auto& broker : response.brokers) {
                rest->add(
                    admin::describe_log_dirs(kafka::BrokerId(broker.node_id), {}, true),
                    [snapshot, with_directories, id = broker.node_id](const auto& sizes) -> Status {
                        if (with_directories) {
                            TRY(take_directories(sizes, snapshot->brokers[id].directories));
                        }
                        return take_sizes(id, sizes, *snapshot);
                    });
            }
            return take_metadata(response, *snapshot);
        });
    sequence->next();
}

void apply(kafka::ClusterClient& client, const Changes& changes, std::function<void(Status)> then) {
    const auto sequence = std::make_shared<Sequence>(client, std::move(then));
    if (!changes.reassign.empty()) {
        sequence->add(admin::reassign(changes.reassign, kTimeoutMillis),
                      check_partitions("reassigning partitions", "reassigning {}"));
    }
    if (!changes.elect.empty()) {
        sequence->add(admin::elect_leaders(changes.elect, kTimeoutMillis),
                      check_partitions("electing leaders", "electing the leader of {}"));
    }
    for (const auto& [broker, moves] : changes.log_moves) {
        for (const auto& [at, path] : moves) {
            sequence->add(admin::move_logs(kafka::BrokerId(broker), {{at, path}}),
                          check_partitions("moving logs", "moving {} to another log directory"));
        }
    }
    if (changes.throttle) {
        add_throttle(*changes.throttle, *sequence);
    }
    sequence->next();
}

void observe_directories(kafka::ClusterClient& client, std::int32_t broker,
                         std::function<void(Result<Directories>)> then) {
    const auto found = std::make_shared<Directories>();
    const auto sequence =
        std::make_shared<Sequence>(client, [found, then = std::move(then)](const Status& read) {
            read ? then(std::move(*found)) : then(fail(read.error()));
        });
    sequence->add(admin::describe_log_dirs(kafka::BrokerId(broker), {}, true),
                  [found](const auto& response) { return take_directories(response, *found); });
    sequence->next();
}

}  // namespace millrace::rebalance
