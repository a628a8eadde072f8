// The part of LogDirectory that holds future logs: copies of logs of other directories that will replace them.
#include <fmt/format.h>

#include "broker/log/directory_state.h"
#include "broker/log/file_names.h"
#include "lib/base/check.h"

namespace millrace::broker::log {

PartitionLog* LogDirectory::find_future(const TopicPartition& partition) {
    const auto found = x_state->futures.find(partition);
    return found == x_state->futures.end() ? nullptr : found->second.get();
}

std::vector<PartitionLog*> LogDirectory::futures() {
    std::vector<PartitionLog*> logs;
    for (const auto& [partition, log] : x_state->futures) {
        logs.push_back(log.get());
    }
    return logs;
}

Status LogDirectory::create_future(const PartitionLog& current) {
    State& state = *x_state;
    const TopicPartition& partition = current.partition();
    TRY(state.check_online());
    CHECK(!state.logs.contains(partition) && !state.futures.contains(partition));
    const std::string name =
        future_folder_name(partition, kafka::Uuid::make(state.runtime.loop.random()));
    const Status created = state.create(state.futures, partition, name, current.topic_id());
    if (!created && created.error().code == Errc::busy) {
        state.remove_folder_later(state.path_of(name), 0);
        return created;
    }
    TRY(state.offline_on_error(created));
    // With its folder on the disk the move is found again after a crash.
    find_future(partition)->sync_soon();
    return {};
}

Status LogDirectory::remove_future(const TopicPartition& partition) {
    State& state = *x_state;
    if (!state.futures.contains(partition)) {
        return state.owes_sync && online() ? state.sync_entries_or_retry() : Status{};
    }
    TRY(state.check_online());
    TRY(state.remove(state.futures, partition));
    // A future log that outlived its current log in a crash would be promoted.
    return state.sync_entries_or_retry();
}

Status LogDirectory::State::sync_entries_or_retry() {
    const Status synced = runtime.files.sync_directory(options.path);
    const bool is_retrying = owes_sync;
    owes_sync = !synced && synced.error().code == Errc::busy;
    if (owes_sync) {
        if (!is_retrying) {
            later(100ms, [](State& state) {
                state.owes_sync = false;
                // An error other than a shortage takes the directory offline.
                (void)state.sync_entries_or_retry();
            });
        }
        return synced;
    }
    return offline_on_error(synced);
}

Status LogDirectory::promote_future(const TopicPartition& partition) {
    State& state = *x_state;
    TRY(state.offline_on_error(
        State::rename_now(*state.futures.at(partition), state.path_of(partition.to_string()))));
    TRY(state.sync_entries());
    state.logs.insert(state.futures.extract(partition));
    return {};
}

// The old folder loses its name before the new one gets it. A crash in between leaves a complete future log alone, which the next start
// promotes; in Kafka's order it leaves two current logs.
Status LogDirectory::replace_with_future(const TopicPartition& partition, LogDirectory& source) {
    State& state = *x_state;
    State& old = *source.x_state;
    PartitionLog& current = *old.logs.at(partition);
    // The renames below cannot stop half-way, so they begin only when there are descriptors.
    Status ready = current.drain();
    TRY(!ready && ready.error().code == Errc::busy ? ready : old.offline_on_error(ready));
    ready = state.runtime.files.sync_directory(state.options.path);
    ready = ready ? state.futures.at(partition)->complete_copy_of(current) : ready;
    TRY(!ready && ready.error().code == Errc::busy ? ready : state.offline_on_error(ready));
    const std::string folder = current.directory();
    const std::string gone = old.deleted_path_of(partition);
    TRY(old.offline_on_error(State::rename_now(current, gone)));
    TRY(old.sync_entries());
    if (const Status promoted = promote_future(partition); !promoted) {
        // The old log serves on. If the new name has reached the failed disk, check_distinct refuses the next start with it.
        TRY(old.offline_on_error(State::rename_now(current, folder)));
        TRY(old.sync_entries());
        return promoted;
    }
    current.swap_files(*state.logs.at(partition));
    std::swap(old.logs.at(partition), state.logs.at(partition));
    old.logs.at(partition)->discard();
    old.logs.erase(partition);
    old.remove_folder_later(gone, current.config().file_delete_delay_ms);
    old.checkpoints.save_all_soon();
    state.checkpoints.save_all_soon();
    return {};
}

}  // namespace millrace::broker::log
