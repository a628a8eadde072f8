#include <algorithm>
#include <list>
#include <map>
#include <set>

#include "broker/api/call/access.h"
#include "broker/api/call/distinct.h"
#include "broker/api/call/handlers.h"
#include "broker/events/event.h"
#include "broker/log/format/file_names.h"
#include "broker/log/partition/remote_part.h"
#include "broker/settings/cordon.h"
#include "lib/runtime/processors.h"

namespace millrace::broker::api {
namespace {

using kafka::DescribeLogDirsRequest;
using kafka::DescribeLogDirsResponse;

constexpr events::Kind kMoveRequested{"move_requested", "log"};

constexpr Duration kMoveStoredWaitMax = 5s;

// Which partitions a request names; nothing stands for all.
using Asked = std::optional<std::set<kafka::TopicPartition>>;

Asked read_asked(const DescribeLogDirsRequest& request) {
    if (!request.topics) {
        return std::nullopt;
    }
    Asked asked(std::in_place);
    for (const auto& topic : *request.topics) {
        for (const std::int32_t partition : topic.partitions) {
            asked->insert({topic.topic, kafka::PartitionId(partition)});
        }
    }
    return asked;
}

// How many offsets a future log is behind the current log; -1 when that is offline.
std::int64_t lag_of(replica::ReplicaSet& replicas, const log::PartitionLog& future) {
    const replica::Partition* current = replicas.find(future.partition());
    return current == nullptr || current->log().failed()
               ? -1
               : std::max<std::int64_t>(current->log().log_end_offset() - future.log_end_offset(),
                                        0);
}

// A store that is down gives every partition a long problem, so only some get theirs.
void describe_remote_parts(log::LogDirectory& directory, DescribeLogDirsResponse::LogDir& answer) {
    constexpr std::size_t kProblemsMax = 100;
    constexpr std::size_t kProblemBytesMax = 2000;
    std::size_t problems = 0;
    for (auto& topic : answer.topics) {
        for (auto& partition : topic.partitions) {
            const log::PartitionLog* log =
                directory.find({topic.name, kafka::PartitionId(partition.partition_index)});
            if (log == nullptr || partition.is_future_key) {
                continue;
            }
            const auto remote = log->remote();
            partition.uses_bucket = remote != nullptr || log->has_remote_part();
            if (remote == nullptr) {
                continue;
            }
            if (const auto figures = remote->figures()) {
                partition.remote_size = static_cast<std::int64_t>(figures->bytes);
            }
            partition.bucket_problem = remote->problem().substr(0, kProblemBytesMax);
            if (!partition.bucket_problem.empty() && ++problems > kProblemsMax) {
                partition.bucket_problem = "see the broker's log";
            }
        }
    }
}

DescribeLogDirsResponse::LogDir describe_log_dir(replica::ReplicaSet& replicas,
                                                 log::LogDirectory& directory, const Asked& asked) {
    DescribeLogDirsResponse::LogDir answer;
    answer.log_dir = directory.path();
    if (!directory.online()) {
        answer.error_code = wire_code(ErrorCode::kafka_storage_error);
        return answer;
    }
    if (const auto usable = directory.space().usable_bytes) {
        answer.usable_bytes = static_cast<std::int64_t>(*usable);
    }
    if (const auto total = directory.space().total_bytes) {
        answer.total_bytes = static_cast<std::int64_t>(*total);
    }
    std::vector<log::PartitionLog*> logs;
    std::ranges::merge(directory.all(), directory.futures(), std::back_inserter(logs), {},
                       &log::PartitionLog::partition, &log::PartitionLog::partition);
    for (const log::PartitionLog* log : logs) {
        const kafka::TopicPartition& id = log->partition();
        if (asked && !asked->contains(id)) {
            continue;
        }
        if (answer.topics.empty() || answer.topics.back().name != id.topic) {
            answer.topics.emplace_back().name = id.topic;
        }
        const bool is_future = directory.find_future(id) == log;
        answer.topics.back().partitions.push_back(
            {.partition_index = id.partition.value(),
             .partition_size = static_cast<std::int64_t>(log->size_bytes()),
             .offset_lag = is_future ? lag_of(replicas, *log) : 0,
             .is_future_key = is_future});
    }
    return answer;
}

log::LogDirectory* find_directory(const Services& services, const std::string& path) {
    for (log::LogDirectory* directory : services.replicas.directories()) {
        // With or without a slash at the end.
        if (runtime::join_path(directory->path(), "") == runtime::join_path(path, "")) {
            return directory;
        }
    }
    return nullptr;
}

// Kafka's ReplicaManager.alterReplicaLogDirs.
ErrorCode move_replica(Services& services, const kafka::TopicPartition& id,
                       log::LogDirectory* destination, const events::Asker& by) {
    if (destination == nullptr) {
        return ErrorCode::log_dir_not_found;
    }
    const Status status = services.replicas.move(id, *destination);
    if (status) {
        services.events.emit({kMoveRequested, events::of_partition(id),
                              "the replica is to be in " + destination->path(), "", "", by});
        return ErrorCode::none;
    }
    // The tools repeat the request after replica_not_available.
    if (status.error().code != Errc::not_found && status.error().code != Errc::busy) {
        return ErrorCode::kafka_storage_error;
    }
    return services.metadata.partition(id.topic, id.partition.value()) == nullptr
               ? ErrorCode::unknown_topic_or_partition
               : ErrorCode::replica_not_available;
}

// A move that was acknowledged must resume after a crash, so the answer waits until the directory
// of each future log is on the disk. The client is told to ask again for those that take too long.
class MoveAnswer : public std::enable_shared_from_this<MoveAnswer> {
 public:
    MoveAnswer(runtime::Loop& loop, Call<kafka::AlterReplicaLogDirsRequest> call,
               kafka::AlterReplicaLogDirsResponse response)
        : x_loop(loop), x_call(std::move(call)), x_response(std::move(response)) {}

    void send_when_stored(std::span<log::LogDirectory* const> directories) {
        for (auto& topic : x_response.results) {
            for (auto& partition : topic.partitions) {
                if (partition.error_code == wire_code(ErrorCode::none)) {
                    wait_for(directories,
                             {topic.topic_name, kafka::PartitionId(partition.partition_index)},
                             partition.error_code);
                }
            }
        }
        if (x_unstored.empty()) {
            send();
        } else {
            // Only the timer owns this object, so a disk that hangs collects no requests.
            x_timer =
                x_loop.run_after(kMoveStoredWaitMax, [self = shared_from_this()] { self->send(); });
        }
    }

 private:
    void wait_for(std::span<log::LogDirectory* const> directories, const kafka::TopicPartition& id,
                  std::int16_t& error_code) {
        for (log::LogDirectory* directory : directories) {
            if (directory->is_changing(id)) {
                const auto entry = x_unstored.insert(x_unstored.end(), &error_code);
                directory->after_changes(id, [weak = weak_from_this(), entry, directory] {
                    if (const auto self = weak.lock()) {
                        self->end_change(entry, directory->online());
                    }
                });
            }
        }
    }

    void end_change(std::list<std::int16_t*>::iterator entry, bool is_stored) {
        if (!is_stored) {
            **entry = wire_code(ErrorCode::kafka_storage_error);
        }
        x_unstored.erase(entry);
        if (x_unstored.empty()) {
            x_loop.cancel(x_timer);
            send();
        }
    }

    void send() {
        for (std::int16_t* error_code : x_unstored) {
            *error_code = wire_code(ErrorCode::replica_not_available);
        }
        x_call.respond(x_response);
    }

    runtime::Loop& x_loop;
    Call<kafka::AlterReplicaLogDirsRequest> x_call;
    kafka::AlterReplicaLogDirsResponse x_response;
    // For each change that is still running, the error code of its partition in the response.
    std::list<std::int16_t*> x_unstored;
    runtime::TimerId x_timer = runtime::TimerId::none;
};

}  // namespace

void handle_alter_replica_log_dirs(Services& services, kafka::AlterReplicaLogDirsRequest request,
                                   Call<kafka::AlterReplicaLogDirsRequest> call) {
    // For a partition that is named twice the last directory counts.
    std::map<std::string, std::map<std::int32_t, log::LogDirectory*>> wanted;
    for (const auto& entry : request.dirs) {
        log::LogDirectory* destination = find_directory(services, entry.path);
        for (const auto& topic : entry.topics) {
            auto& partitions = wanted[topic.name];
            for (const std::int32_t partition : topic.partitions) {
                partitions[partition] = destination;
            }
        }
    }
    kafka::AlterReplicaLogDirsResponse response;
    for (const auto& [topic, partitions] : wanted) {
        if (partitions.empty()) {
            continue;
        }
        auto& answers = response.results.emplace_back();
        answers.topic_name = topic;
        const bool may_fit = log::has_future_folder_name(
            {topic, kafka::PartitionId(0)});  // a huge name is copied once
        for (const auto& [partition, destination] : partitions) {
            const bool fits =
                may_fit && log::has_future_folder_name({topic, kafka::PartitionId(partition)});
            const ErrorCode error =
                fits ? move_replica(services, {topic, kafka::PartitionId(partition)}, destination,
                                    call.asker())
                     : ErrorCode::invalid_topic_exception;
            answers.partitions.push_back(
                {.partition_index = partition, .error_code = wire_code(error)});
        }
    }
    std::make_shared<MoveAnswer>(services.loop, std::move(call), std::move(response))
        ->send_when_stored(services.replicas.directories());
}

void handle_describe_log_dirs(Services& services, DescribeLogDirsRequest request,
                              Call<DescribeLogDirsRequest> call) {
    replica::ReplicaSet& replicas = services.replicas;
    const bool is_cordoned =
        settings::cordoned_brokers(services.config.in_force()).contains(services.broker_id);
    log::refresh_space(
        replicas.directories(), [&replicas, asked = read_asked(request), is_cordoned, call,
                                 with_bucket = request.with_bucket, with_load = request.with_load] {
            DescribeLogDirsResponse response;
            if (with_load) {
                const replica::Surroundings& around = replicas.surroundings();
                response.load = around.load->report(around.loop.now(), runtime::thread_busy_time());
            }
            for (log::LogDirectory* directory : replicas.directories()) {
                response.results.push_back(describe_log_dir(replicas, *directory, asked));
                response.results.back().is_cordoned = is_cordoned;
                if (with_bucket) {
                    response.results.back().reserve_bytes =
                        static_cast<std::int64_t>(directory->space().reserve_bytes);
                    describe_remote_parts(*directory, response.results.back());
                }
            }
            call.respond(response);
        });
}

void handle_describe_producers(Services& services, kafka::DescribeProducersRequest request,
                               Call<kafka::DescribeProducersRequest> call) {
    kafka::DescribeProducersResponse response;
    NamedPartitions named;
    for (auto& topic : request.topics) {
        auto& answers = response.topics.emplace_back();
        answers.name = topic.name;
        drop_named_before(topic.partition_indexes, named[topic.name]);
        const bool is_allowed = Access(services, call).may_on_topic(AclOperation::read, topic.name);
        for (const std::int32_t index : topic.partition_indexes) {
            auto& answer = answers.partitions.emplace_back();
            answer.partition_index = index;
            if (!is_allowed) {
                answer.error_code = wire_code(ErrorCode::topic_authorization_failed);
                continue;
            }
            const ServedPartition held = find_replica(services, topic.name, index, -1);
            answer.error_code = wire_code(held.error);
            if (held.partition == nullptr) {
                continue;
            }
            for (const auto& [id, producer] : held.partition->log().producers().producers()) {
                answer.active_producers.push_back(
                    {.producer_id = producer.producer_id,
                     .producer_epoch = producer.epoch,
                     .last_sequence = producer.last_sequence(),
                     .last_timestamp = producer.last_timestamp,
                     .coordinator_epoch = producer.coordinator_epoch,
                     .current_txn_start_offset = producer.transaction_first_offset.value_or(-1)});
            }
        }
    }
    call.respond(response);
}

}  // namespace millrace::broker::api
