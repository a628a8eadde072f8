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
    TRY(state.create(state.futures, partition, name, current.topic_id()))->sync_soon();
    return {};
}

Status LogDirectory::remove_future(const TopicPartition& partition,
                                   std::optional<std::string> stray_reason) {
    State& state = *x_state;
    if (!state.futures.contains(partition) && !state.leaving_futures.contains(partition)) {
        return {};
    }
    TRY(state.check_online());
    if (state.futures.contains(partition)) {
        TRY(state.remove(state.futures, partition, std::move(stray_reason)));
    }
    return fail(Errc::busy, fmt::format("its copy in {} is being deleted", path()));
}

// The log's queue puts its appends behind the rename.
void LogDirectory::promote_future(const TopicPartition& partition) {
    State& state = *x_state;
    PartitionLog& log = *state.futures.at(partition);
    state.rename_durably(log, state.path_of(partition.to_string()), [](State&, const Status&) {});
    state.logs.insert(state.futures.extract(partition));
}

void LogDirectory::State::rename_durably(PartitionLog& log, const std::string& folder,
                                         std::function<void(State&, const Status&)> then) {
    // Both calls only queue, and a failure of the queue reaches the callback.
    (void)log.rename_folder(folder);
    (void)log.sync_folder_name();
    track(log, std::move(then));
}

// The old folder loses its name before the new one gets it. A crash in between leaves a complete
// future log alone, which the next start promotes; in Kafka's order it leaves two current logs.
struct LogDirectory::State::Replacement : std::enable_shared_from_this<Replacement> {
    TopicPartition partition;
    std::string future_folder;
    std::weak_ptr<State> source;
    std::weak_ptr<State> destination;
    // They keep both directories from closing.
    FolderChanges::Ticket source_ticket;
    FolderChanges::Ticket destination_ticket;
    std::function<void(const Status&)> then;

    using Step = void (Replacement::*)(State& old, State& state, const Status&);

    void rename(State& in, PartitionLog& log, const std::string& folder, Step next) {
        in.rename_durably(log, folder,
                          [self = shared_from_this(), next](State&, const Status& done) {
                              const auto old = self->source.lock();
                              const auto state = self->destination.lock();
                              if (old && state) {
                                  ((*self).*next)(*old, *state, done);
                              }
                          });
    }

    void promote(State& old, State& state, const Status& renamed) {
        if (!renamed) {
            end(old, state, renamed);
        } else if (const Status online = state.check_online(); !online) {
            restore(old, state, online);
        } else {
            rename(state, *state.futures.at(partition), state.path_of(partition.to_string()),
                   &Replacement::swap_logs);
        }
    }

    void swap_logs(State& old, State& state, const Status& promoted) {
        if (!promoted) {
            restore(old, state, promoted);
            return;
        }
        if (state.offline) {  // something else has failed there meanwhile
            rename(state, *state.futures.at(partition), future_folder, &Replacement::restore);
            return;
        }
        PartitionLog& current = *old.logs.at(partition);
        const std::string gone = current.directory();
        const std::unique_ptr<PartitionLog> copy =
            std::move(state.futures.extract(partition).mapped());
        // The offsets and epochs may have moved meanwhile. The topic ids were compared before.
        (void)copy->complete_copy_of(current);
        copy->set_config(current.config());
        current.swap_files(*copy);
        copy->discard();
        state.logs.insert(old.logs.extract(partition));
        old.remove_folder_later(gone, current.config().file_delete_delay_ms);
        old.checkpoints.log_removed(partition, 0);
        state.checkpoints.save_all_soon();
        end(old, state, {});
    }

    // The old log serves on. If the new name has stayed on the failed disk, check_distinct refuses
    // the next start with it.
    void restore(State& old, State& /*state*/, const Status& /*cause*/) {
        rename(old, *old.logs.at(partition), old.path_of(partition.to_string()),
               &Replacement::give_up);
    }

    void give_up(State& old, State& state, const Status& /*renamed*/) {
        end(old, state, state.check_online());
    }

    void end(State& old, State& state, const Status& status) {
        then(status);
        old.changes.end(source_ticket);
        state.changes.end(destination_ticket);
    }
};

void LogDirectory::replace_with_future(const TopicPartition& partition, LogDirectory& source,
                                       std::function<void(const Status&)> then) {
    State& old = *source.x_state;
    const auto replacement = std::make_shared<State::Replacement>();
    replacement->partition = partition;
    replacement->future_folder = x_state->futures.at(partition)->directory();
    replacement->source = old.self;
    replacement->destination = x_state;
    replacement->source_ticket = old.changes.begin(partition);
    replacement->destination_ticket = x_state->changes.begin(partition);
    replacement->then = std::move(then);
    replacement->rename(old, *old.logs.at(partition), old.deleted_path_of(partition),
                        &State::Replacement::promote);
}

}  // namespace millrace::broker::log
