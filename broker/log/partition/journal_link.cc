#include "broker/log/partition/journal_link.h"

#include "broker/log/files/file_queue.h"

namespace millrace::broker::log {

bool JournalLink::is_linked() {
    const TopicPartition& partition = x_home.partition();
    if (x_home.context().journal && !x_log &&
        x_home.directory().ends_with("/" + partition.to_string())) {
        x_log = std::make_shared<journal::Journal::Log>(
            journal::Journal::LogHooks{partition.topic, partition.partition.value(),
                                       x_home.while_alive([this] { x_want_sync(); }),
                                       x_home.while_alive([this] { x_on_progress(); })});
    }
    return x_log != nullptr;
}

std::int64_t JournalLink::first_replayed_segment() const {
    return x_log ? journal().oldest_replayed_segment(*x_log).value_or(kNoLimit) : kNoLimit;
}

journal::ActiveSegment JournalLink::active_segment() const {
    return {x_home.topic_id().value_or(kafka::Uuid{}), x_segments.active().base_offset()};
}

void JournalLink::note_append(std::vector<SharedBytes> pieces, std::uint64_t position,
                              std::int64_t first_offset, std::size_t batches) {
    if (is_linked()) {
        journal().appended(x_log,
                           {active_segment(), position, first_offset, x_segments.end_offset()},
                           std::move(pieces), batches);
    }
}

void JournalLink::note_sync_begin() {
    if (is_linked()) {
        journal().sync_began(x_log, active_segment(), x_segments.end_offset());
    }
}

void JournalLink::note_sync_end() {
    if (x_log) {
        journal().sync_ended(x_log);
    }
}

// A segment that retention has dropped must stay away, since it may lack its end.
void JournalLink::queue_sync_of_segment(std::int64_t base_offset) {
    if (!x_segments.all().contains(base_offset)) {
        (void)x_home.queue()->sync_folder();
        return;
    }
    (void)x_home.queue()->run_barrier(
        [file = x_segments.at(base_offset).log_file()](runtime::FileSystem&) {
            return as_failed_sync(file->sync_written());
        });
}

void JournalLink::leave(std::int64_t end_offset) {
    if (!x_log) {
        return;
    }
    journal().cut(x_log, end_offset);
    if (!journal().oldest_replayed_segment(*x_log)) {
        return;
    }
    if (const auto unsynced = x_log->member().unsynced_segment()) {
        queue_sync_of_segment(*unsynced);
    }
    const auto resume = std::make_shared<FileQueue::Callback>();
    x_home.queue()->after(
        [journal = x_home.context().journal, log = x_log, resume](const Status& synced) {
            if (synced) {
                journal->forget(log, std::move(*resume));
            } else {
                (*resume)(synced);
            }
        });
    *resume = x_home.queue()->hold();
}

}  // namespace millrace::broker::log
