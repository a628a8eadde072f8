#include "lib/rebalance/admin.h"

#include <fmt/format.h>

#include <deque>

#include "lib/kafka/client/cluster_client.h"
#include "lib/kafka/configs.h"
#include "lib/kafka/groups.h"
#include "lib/kafka/log_dirs.h"
#include "lib/kafka/produce_fetch.h"
#include "lib/kafka/topics.h"
#include "lib/rebalance/traffic.h"

namespace millrace::rebalance {
namespace {

using kafka::ErrorCode;
using kafka::PartitionId;

constexpr std::int32_t kTimeoutMillis = 8000;
constexpr std::int64_t kSizeMax = std::int64_t{1}
                                  << 46;  // 70 TB: sums of reported sizes must not overflow
constexpr std::size_t kTopicsPerRequest = 200;
constexpr std::size_t kGroupsMax = 2000;  // whose offsets are read; the others count as idle

// Requests that are sent one after the other, until one fails. Kept alive by the one under way.
class Sequence : public std::enable_shared_from_this<Sequence> {
 public:
    Sequence(kafka::ClusterClient& client, std::function<void(Status)> then)
        : x_client(client), x_then(std::move(then)) {}

    // take judges the response, and may add further requests.
    template <class Request>
    void add(const kafka::Target& target, Request request,
             std::function<Status(const kafka::ResponseOf<Request>&)> take,
             kafka::VersionRange versions = {Request::kMinVersion,
                                             kafka::kDefaultMaxVersion<Request>}) {
        x_waiting.emplace_back(
            [this, target, versions, request = std::move(request), take = std::move(take)] {
                x_client.call<Request>(
                    target, request,
                    [self = shared_from_this(),
                     take](const Result<kafka::ResponseOf<Request>>& response) {
                        self->next(response ? take(*response) : Status(fail(response.error())));
                    },
                    {.versions = versions});
            });
    }

    void next(const Status& so_far = {}) {
        if (!so_far || x_waiting.empty()) {
            x_then(so_far);
            return;
        }
        x_waiting.front()();
        x_waiting.pop_front();
    }

 private:
    kafka::ClusterClient& x_client;
    std::function<void(Status)> x_then;
    std::deque<std::function<void()>> x_waiting;
};

// A topic that was deleted meanwhile, and what is as wanted already, are no failures.
Status check(std::string_view what, std::int16_t wire_code,
             const std::optional<std::string>& message = {}) {
    const ErrorCode code = kafka::error_from_wire(wire_code);
    if (code == ErrorCode::none || code == ErrorCode::unknown_topic_or_partition ||
        code == ErrorCode::no_reassignment_in_progress || code == ErrorCode::election_not_needed) {
        return {};
    }
    return fail(
        Errc::conflict,
        fmt::format("{}: {}", what,
                    message && !message->empty() ? *message : std::string(message_of(code))));
}

Status take_reassignments(const kafka::ListPartitionReassignmentsResponse& response,
                          Snapshot& snapshot) {
    for (const auto& topic : response.topics) {
        for (const auto& row : topic.partitions) {
            snapshot.partitions[{topic.name, PartitionId(row.partition_index)}] = {
                .replicas = row.replicas, .is_reassigning = true};
        }
    }
    return check("listing reassignments", response.error_code, response.error_message);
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
        TRY(check("metadata of " + name, topic.error_code));
        for (const auto& row : topic.partitions) {
            Partition& partition = snapshot.partitions[{name, PartitionId(row.partition_index)}];
            partition.leader = row.leader_id;
            partition.isr = row.isr_nodes;
            if (!partition.is_reassigning) {
                partition.replicas = row.replica_nodes;
            }
        }
    }
    return {};
}

std::optional<Space> space_of(const auto& directory) {
    if (directory.usable_bytes < 0) {
        return std::nullopt;
    }
    Space space{.free_bytes = std::min(directory.usable_bytes, kSizeMax),
                .total_bytes = directory.total_bytes};
    for (const auto& topic : directory.topics) {
        space.log_count += topic.partitions.size();
        for (const auto& row : topic.partitions) {
            space.log_bytes +=
                std::clamp<std::int64_t>(row.partition_size, 0, kSizeMax - space.log_bytes);
        }
    }
    return space;
}

Status take_sizes(std::int32_t id, const kafka::DescribeLogDirsResponse& response,
                  Snapshot& snapshot) {
    Broker& broker = snapshot.brokers[id];
    for (const auto& directory : response.results) {
        if (const std::optional<Space> space = space_of(directory)) {
            broker.spaces.push_back(*space);
        }
        for (const auto& topic : directory.topics) {
            for (const auto& row : topic.partitions) {
                const auto found =
                    snapshot.partitions.find({topic.name, PartitionId(row.partition_index)});
                if (found != snapshot.partitions.end() && !row.is_future_key &&
                    contains(found->second.replicas, id)) {
                    const auto bytes = std::clamp<std::int64_t>(row.partition_size, 0, kSizeMax);
                    found->second.log_bytes[id] = bytes;
                    found->second.bytes = std::max(found->second.bytes, bytes);
                }
            }
        }
    }
    return check(fmt::format("log directories of broker {}", id), response.error_code);
}

Status take_directories(const kafka::DescribeLogDirsResponse& response, Directories& directories) {
    for (const auto& listed : response.results) {
        Directory& directory = directories[listed.log_dir];
        directory.is_offline = kafka::error_from_wire(listed.error_code) != ErrorCode::none;
        directory.space = space_of(listed);
        for (const auto& topic : listed.topics) {
            for (const auto& row : topic.partitions) {
                const kafka::TopicPartition at{topic.name, PartitionId(row.partition_index)};
                if (row.is_future_key) {
                    directory.arriving.insert(at);
                } else {
                    directory.logs[at] = std::clamp<std::int64_t>(row.partition_size, 0, kSizeMax);
                }
            }
        }
    }
    return check("listing log directories", response.error_code);
}

Status check_moved(const kafka::AlterReplicaLogDirsResponse& response) {
    for (const auto& topic : response.results) {
        for (const auto& row : topic.partitions) {
            TRY(check(fmt::format("moving {}-{} to another log directory", topic.topic_name,
                                  row.partition_index),
                      row.error_code));
        }
    }
    return {};
}

void add_reassignments(const Changes& changes, Sequence& sequence) {
    kafka::AlterPartitionReassignmentsRequest request;
    request.timeout_ms = kTimeoutMillis;
    for (const auto& [at, replicas] : changes.reassign) {
        if (request.topics.empty() || request.topics.back().name != at.topic) {
            request.topics.emplace_back().name = at.topic;
        }
        request.topics.back().partitions.push_back({at.partition.value(), replicas});
    }
    sequence.add(kafka::TheController{}, std::move(request), [](const auto& response) -> Status {
        for (const auto& topic : response.responses) {
            for (const auto& row : topic.partitions) {
                TRY(check(fmt::format("reassigning {}-{}", topic.name, row.partition_index),
                          row.error_code, row.error_message));
            }
        }
        return check("reassigning partitions", response.error_code, response.error_message);
    });
}

void add_elections(const Changes& changes, Sequence& sequence) {
    kafka::ElectLeadersRequest request;
    request.timeout_ms = kTimeoutMillis;
    auto& topics = request.topic_partitions.emplace();
    for (const kafka::TopicPartition& at : changes.elect) {
        if (topics.empty() || topics.back().topic != at.topic) {
            topics.emplace_back().topic = at.topic;
        }
        topics.back().partitions.push_back(at.partition.value());
    }
    sequence.add(kafka::TheController{}, std::move(request), [](const auto& response) -> Status {
        for (const auto& topic : response.replica_election_results) {
            for (const auto& row : topic.partition_result) {
                TRY(check(
                    fmt::format("electing the leader of {}-{}", topic.topic, row.partition_id),
                    row.error_code, row.error_message));
            }
        }
        return check("electing leaders", response.error_code);
    });
}

Status check_throttle(const kafka::IncrementalAlterConfigsResponse& response) {
    for (const auto& row : response.responses) {
        TRY(check("changing the throttle of " + row.resource_name, row.error_code,
                  row.error_message));
    }
    return {};
}

void add_throttle(const Throttle& throttle, Sequence& sequence) {
    constexpr std::int8_t kTopic = 2;
    constexpr std::int8_t kBroker = 4;
    constexpr std::int8_t kSet = 0;
    constexpr std::int8_t kDelete = 1;
    kafka::IncrementalAlterConfigsRequest request;
    const auto set = [&](const char* key, const std::string& value) {
        request.resources.back().configs.push_back(
            {.name = key,
             .config_operation = throttle.rate > 0 ? kSet : kDelete,
             .value = throttle.rate > 0 ? std::optional(value) : std::nullopt});
    };
    for (const auto& [topic, replicas] : throttle.topics) {
        request.resources.push_back({.resource_type = kTopic, .resource_name = topic});
        set("leader.replication.throttled.replicas", replicas.leaders);
        set("follower.replication.throttled.replicas", replicas.followers);
        if (request.resources.size() == kTopicsPerRequest ||
            topic == throttle.topics.rbegin()->first) {
            sequence.add(kafka::TheController{}, std::exchange(request, {}), check_throttle);
        }
    }
    for (const std::int32_t id : throttle.brokers) {
        request.resources.push_back(
            {.resource_type = kBroker, .resource_name = std::to_string(id)});
        const std::string rate = std::to_string(throttle.rate);
        if (throttle.is_for_directories) {
            set("replica.alter.log.dirs.io.max.bytes.per.second", rate);
        } else {
            set("leader.replication.throttled.rate", rate);
            set("follower.replication.throttled.rate", rate);
        }
        sequence.add(kafka::BrokerId(id), std::exchange(request, {}), check_throttle);
    }
}

void add_log_moves(std::int32_t broker, const DirectoryMoves& moves, Sequence& sequence) {
    for (const auto& [at, path] : moves) {
        kafka::AlterReplicaLogDirsRequest request;
        request.dirs.push_back({path, {{at.topic, {at.partition.value()}}}});
        sequence.add(kafka::BrokerId(broker), std::move(request), check_moved);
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
    std::map<std::int32_t, kafka::ListOffsetsRequest> requests;
    for (const auto& [at, partition] : survey.snapshot.partitions) {
        if (partition.bytes == 0 || !survey.snapshot.brokers.contains(partition.leader)) {
            continue;
        }
        auto& topics = requests[partition.leader].topics;
        if (topics.empty() || topics.back().name != at.topic) {
            topics.emplace_back().name = at.topic;
        }
        topics.back().partitions.push_back(
            {.partition_index = at.partition.value(), .timestamp = timestamp});
    }
    const auto take = [&survey, field](const kafka::ListOffsetsResponse& response) {
        for (const auto& topic : response.topics) {
            for (const auto& row : topic.partitions) {
                const kafka::TopicPartition at{topic.name, PartitionId(row.partition_index)};
                if (row.error_code == 0 && survey.snapshot.partitions.contains(at)) {
                    survey.offsets[at].*field = row.offset;
                }
            }
        }
        return Status();
    };
    for (auto& [leader, request] : requests) {
        request.replica_id = -1;
        sequence.add(kafka::BrokerId(leader), std::move(request), take,
                     {1, kafka::kDefaultMaxVersion<kafka::ListOffsetsRequest>});
    }
}

void add_commits(Survey& survey, const std::string& group, Sequence& sequence) {
    constexpr kafka::VersionRange kAllTopicsOfOneGroup{2, 7};
    kafka::OffsetFetchRequest request;
    request.group_id = group;
    request.topics.reset();
    const auto take = [&survey](const kafka::OffsetFetchResponse& response) {
        for (const auto& topic : response.topics) {
            for (const auto& row : topic.partitions) {
                const auto found =
                    survey.offsets.find({topic.name, PartitionId(row.partition_index)});
                if (found != survey.offsets.end() && found->second.committed.size() < kGroupsMax) {
                    found->second.committed.push_back(row.committed_offset);
                }
            }
        }
        return Status();
    };
    sequence.add(kafka::CoordinatorOf{kafka::CoordinatorType::group, group}, std::move(request),
                 take, kAllTopicsOfOneGroup);
}

}  // namespace

void observe_traffic(kafka::ClusterClient& client, Snapshot snapshot, WallTime now,
                     std::function<void(Snapshot)> then) {
    constexpr std::int64_t kEarliest = -2;
    constexpr std::int64_t kLatest = -1;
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
    add_offsets(*survey, kEarliest, &Offsets::start, *sequence);
    add_offsets(*survey, now.millis - kTrafficSeconds * kMillisPerSecond, &Offsets::recent,
                *sequence);
    add_offsets(*survey, kLatest, &Offsets::end, *sequence);
    for (const auto& [id, broker] : survey->snapshot.brokers) {
        sequence->add(kafka::BrokerId(id), kafka::ListGroupsRequest{},
                      [survey, rest = sequence.get()](const kafka::ListGroupsResponse& response) {
                          for (const auto& group : response.groups) {
                              if (survey->groups++ < kGroupsMax) {
                                  add_commits(*survey, group.group_id, *rest);
                              }
                          }
                          return Status();
                      });
    }
    sequence->next();
}

void observe(kafka::ClusterClient& client, std::function<void(Result<Snapshot>)> then,
             bool with_directories) {
    const auto snapshot = std::make_shared<Snapshot>();
    const auto sequence =
        std::make_shared<Sequence>(client, [snapshot, then = std::move(then)](const Status& read) {
            read ? then(std::move(*snapshot)) : then(fail(read.error()));
        });
    // This comes first because only the active controller answers it: the metadata is then that broker's.
    sequence->add(
        kafka::TheController{}, kafka::ListPartitionReassignmentsRequest{},
        [snapshot](const auto& response) { return take_reassignments(response, *snapshot); });
    kafka::MetadataRequest all_topics;
    all_topics.topics.reset();
    sequence->add(
        kafka::TheController{}, all_topics,
        [snapshot, with_directories,
         rest = sequence.get()](const kafka::MetadataResponse& response) {
            kafka::DescribeLogDirsRequest all_logs;
            all_logs.topics.reset();
            for (const auto& broker : response.brokers) {
                rest->add(
                    kafka::BrokerId(broker.node_id), all_logs,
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
        add_reassignments(changes, *sequence);
    }
    if (!changes.elect.empty()) {
        add_elections(changes, *sequence);
    }
    for (const auto& [broker, moves] : changes.log_moves) {
        add_log_moves(broker, moves, *sequence);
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
    kafka::DescribeLogDirsRequest all_logs;
    all_logs.topics.reset();
    sequence->add(kafka::BrokerId(broker), all_logs,
                  [found](const auto& response) { return take_directories(response, *found); });
    sequence->next();
}

}  // namespace millrace::rebalance
