#include "broker/log/directory/directory_logs.h"

#include "broker/events/event.h"
#include "broker/log/format/file_names.h"
#include "broker/log/partition/log_parts.h"
#include "lib/base/collections.h"

namespace millrace::broker::log {

namespace {

constexpr events::Kind kReplicaDeleted{"replica_deleted", "log", LogLevel::info,
                                       events::Weight::audit};
constexpr events::Kind kReplicaSetAside{"replica_set_aside", "log", LogLevel::warning,
                                        events::Weight::loss};

// A directory of that name that was not loaded has been put here since the start. Its records are
// kept under the stray name, and `was_taken` is set. A full disk repeats the call.
Status make_log_folder(runtime::FileSystem& files, const std::string& folder,
                       const std::string& stray, bool& was_taken) {
    if (TRY(files.is_present(folder)) && !TRY(files.list(folder)).empty()) {
        TRY(files.rename(folder, stray));
        was_taken = true;
    }
    return files.make_directories(folder);
}

}  // namespace

PartitionLog* DirectoryLogs::find(Kind kind, const TopicPartition& partition) const {
    const auto found = of(kind).find(partition);
    return found == of(kind).end() ? nullptr : found->second.get();
}

std::vector<PartitionLog*> DirectoryLogs::list(Kind kind) const {
    return to_vector<PartitionLog*>(of(kind), [](const auto& log) { return log.second.get(); });
}

std::vector<PartitionLog*> DirectoryLogs::all() const {
    std::vector<PartitionLog*> logs = list(Kind::current);
    std::ranges::copy(list(Kind::future), std::back_inserter(logs));
    return logs;
}

bool DirectoryLogs::is_uncreated(const TopicPartition& partition) const {
    const PartitionLog* log = find(Kind::current, partition);
    return x_home.is_offline() && x_uncreated.contains(partition) && log != nullptr &&
           log->log_end_offset() == 0;
}

void DirectoryLogs::add(Kind kind, std::unique_ptr<PartitionLog> log) {
    const TopicPartition partition = log->partition();
    map_of(kind)[partition] = std::move(log);
}

std::unique_ptr<PartitionLog> DirectoryLogs::take(Kind kind, const TopicPartition& partition) {
    const auto entry = map_of(kind).extract(partition);
    return entry ? std::move(entry.mapped()) : nullptr;
}

void DirectoryLogs::track(PartitionLog& log, Done then) {
    log.parts().queue()->after(x_home.while_alive([this, ticket = x_changes.begin(log.partition()),
                                                   then = std::move(then)](const Status& status) {
        then(x_home.offline_on_error(status));
        x_changes.end(ticket);
    }));
}

Result<PartitionLog*> DirectoryLogs::create(Kind kind, const TopicPartition& partition,
                                            std::optional<kafka::Uuid> topic_id) {
    Random& random = x_home.runtime().loop.random();
    const std::string folder = x_home.path_of(
        kind == Kind::future ? future_folder_name(partition, kafka::Uuid::make(random))
                             : partition.to_string());
    const std::string stray =
        x_home.path_of(stray_folder_name(partition, kafka::Uuid::make(random)));
    if (kind == Kind::current) {
        x_uncreated.insert(partition);
    }
    const auto was_taken = std::make_shared<bool>(false);
    const auto make_folder = [&](FileQueue& queue) {
        if (x_changes.contains(partition)) {  // an earlier log may still have the name
            x_changes.after(partition, [this, release = queue.hold()]() mutable {
                release(x_home.check_online());
            });
        }
        return queue.run([folder, stray, was_taken](runtime::FileSystem& files) {
            return make_log_folder(files, folder, stray, *was_taken);
        });
    };
    LogContext context = x_home.log_context();
    context.has_stale_checkpoints = x_home.checkpoints().may_describe_earlier_log(partition);
    auto log = TRY(PartitionLog::create(std::move(context), partition, folder,
                                        x_home.options().config_of(partition.topic), make_folder));
    if (topic_id) {
        TRY(log->set_topic_id(*topic_id));
    }
    if (kind == Kind::future) {  // a move is found again after a crash by this directory alone
        TRY(log->parts().sync_directory_name());
    }
    track(*log, [this, partition, folder, stray, was_taken](const Status& status) {
        if (!status) {
            return;
        }
        x_uncreated.erase(partition);
        if (*was_taken) {
            x_home.options().events.emit(
                {kReplicaSetAside, events::of_partition(partition),
                 fmt::format("{} was put there while the broker ran, and is set aside as {}; "
                             "copy logs only into a broker that is stopped",
                             folder, stray)});
            x_home.space().add_stray(stray);
        }
    });
    x_home.checkpoints().log_created(partition);
    return (map_of(kind)[partition] = std::move(log)).get();
}

Status DirectoryLogs::remove(Kind kind, const TopicPartition& partition,
                             std::optional<std::string> stray_reason) {
    const std::unique_ptr<PartitionLog> log = take(kind, partition);
    if (!log) {
        return fail(Errc::not_found, partition.to_string() + " is not here");
    }
    const kafka::Uuid id = kafka::Uuid::make(x_home.runtime().loop.random());
    const std::string path = x_home.path_of(stray_reason ? stray_folder_name(partition, id)
                                                         : deleted_folder_name(partition, id));
    x_home.checkpoints().log_leaving(*log);
    log->parts().life().discard();
    TRY(log->parts().rename_directory(path));
    if (stray_reason) {
        x_home.options().events.emit(
            {kReplicaSetAside, events::of_partition(partition),
             "the replica is taken out of service",
             fmt::format("its log (offsets {} to {}) is set aside as {}. Remove that "
                         "directory when its records are not needed",
                         log->log_start_offset(), log->log_end_offset(), path),
             *stray_reason});
    } else if (kind == Kind::current && log->log_end_offset() > log->log_start_offset()) {
        x_home.options().events.emit(
            {kReplicaDeleted, events::of_partition(partition),
             "the replica on this broker is deleted",
             fmt::format("offsets {} to {}", log->log_start_offset(), log->log_end_offset() - 1),
             "the controller has deleted the topic or moved the replica"});
    }
    if (kind == Kind::future) {  // one that outlived its current log in a crash would be promoted
        x_leaving_futures.insert(partition);
        TRY(log->parts().sync_directory_name());
    }
    track(*log, [this, partition, path, kind, is_stray = stray_reason.has_value(),
                 delay_ms = log->config().file_delete_delay_ms](const Status& status) {
        x_home.checkpoints().log_removed(partition, x_current.size());
        if (x_current.contains(partition)) {
            x_home.checkpoints().log_created(partition);
        }
        if (status && kind == Kind::future) {
            x_leaving_futures.erase(x_leaving_futures.find(partition));
        }
        if (status && is_stray) {
            x_home.space().add_stray(path);
        } else if (status) {
            x_home.remove_later(path, delay_ms);
        }
    });
    return {};
}

void DirectoryLogs::rename_durably(PartitionLog& log, const std::string& path, Done then) {
    // Both calls only queue, and a failure of the queue reaches the callback.
    (void)log.parts().rename_directory(path);
    (void)log.parts().sync_directory_name();
    track(log, std::move(then));
}

}  // namespace millrace::broker::log
