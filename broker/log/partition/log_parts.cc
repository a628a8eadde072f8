#include "broker/log/partition/log_parts.h"

#include "lib/base/check.h"

namespace millrace::broker::log {

LogEnds LogParts::ends() const {
    return {.start = x_segments.start_offset(),
            .local_start = x_segments.local_start_offset(),
            .last_stable = x_producers.last_stable_offset(),
            .high_watermark = x_segments.high_watermark(),
            .end = x_segments.end_offset(),
            .synced = x_durability.synced_end(),
            .durable = x_durability.durable_end(),
            .written = x_durability.written_end(),
            .readable = x_durability.readable_end(),
            .first_segment = x_segments.begin()->first,
            .active_segment = x_segments.active().base_offset()};
}

LogView::Source LogParts::view_source() {
    return {x_segments,      x_epochs,    x_producers.snapshots(), config(), directory(),
            context().files, now_millis()};
}

LogView LogParts::view_of_memory() {
    return {view_source(), LogView::Access::memory_only};
}

LogView LogParts::view_while_loading() {
    CHECK(x_life.is_loading());
    return {view_source(), LogView::Access::may_block};
}

void LogParts::raise_start(std::int64_t offset) {
    if (offset > x_segments.start_offset()) {
        remove_kept_files(*this);
    }
    x_segments.set_start(std::max(x_segments.start_offset(), offset));
    x_producers.forget_deleted_damage();
    if (x_epochs.truncate_start(x_segments.start_offset())) {
        x_durability.save_epochs();
    }
}

Status LogParts::rename_directory(const std::string& directory) {
    x_durability.leave_journal(x_segments.end_offset());
    return queue_rename(directory);
}

Status LogParts::sync_directory_name() {
    return queue()->run_barrier(
        [parent = runtime::parent_of(directory())](runtime::FileSystem& files) {
            return as_failed_sync(files.sync_directory(parent));
        });
}

bool LogParts::is_as_found() const {
    const std::int64_t end = x_segments.end_offset();
    const UnsyncedFiles& unsynced = x_durability.unsynced();
    return x_segments.active().synced() && x_durability.synced_end() == end &&
           !unsynced.directory && !unsynced.parent && !unsynced.epochs &&
           x_durability.saved_epochs_end() >= end && x_producers.snapshots().contains(end) &&
           x_durability.is_synced_snapshot(end);
}

Status LogParts::close(SyncBy sync_by) {
    if (const auto& failure = x_life.failure()) {
        return fail(*failure);
    }
    x_life.close();
    queue()->stop_starting();
    TRY(queue()->drain());
    if (is_as_found()) {
        return {};
    }
    TRY(x_segments.active().ensure_indexes(config().index_interval_bytes));
    TRY(x_segments.active().seal());
    TRY(x_producers.save_snapshot(x_segments.end_offset()));
    x_durability.note_unsynced({.directory = true});
    return x_durability.sync_all(sync_by);
}

}  // namespace millrace::broker::log
