#include "broker/log/partition/durability.h"

#include <algorithm>

#include "broker/log/files/file_queue.h"
#include "broker/log/files/file_writer.h"
#include "broker/log/files/read_queue.h"
#include "broker/log/format/checkpoints.h"
#include "broker/log/format/file_names.h"
#include "broker/log/format/tier_mark.h"
#include "lib/base/limited_log.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::log {

namespace {

constexpr std::int64_t kDescriptorPauseMinMs = 10;
constexpr std::int64_t kDescriptorPauseMaxMs = 100;
// Followers get this many unwritten bytes from memory. For more they wait for the write, so that
// sendfile saves the copy.
constexpr std::size_t kReadableUnwrittenBytesMax = 48 << 10;
constexpr Duration kUnreadTime = 600s;
// A sync waits for further batches for at most this many times the duration of the last one.
constexpr int kBatchesWaitSyncs = 3;
constexpr Duration kBatchesWaitMax = 50ms;
constexpr std::uint64_t kWriteBackBytes = 8 << 20;
// The writes of a journal wait behind each burst.
constexpr std::uint64_t kJournaledWriteBackBytes = 512 << 10;

// An outdated file must not stay, and a start builds a missing one from the batches. That is not
// possible for the batches in a bucket.
bool postpones_epochs(LogHome& home, const Status& written) {
    return !written && home.queue()->postpones(written) &&
           !home.context().files.is_present(home.path_of(kTierMarkFile)).value_or(true) &&
           home.queue()->remove(std::string(kLeaderEpochFile));
}

}  // namespace

// What one sync covers.
struct Durability::Job {
    std::vector<std::shared_ptr<Segment>> closed = {};
    std::set<std::int64_t> snapshots;
    std::int64_t end_offset = 0;
    std::uint64_t generation = 0;
};

Durability::Durability(LogHome& home, LogLife& life, const SegmentSet& segments,
                       const LeaderEpochs& epochs)
    : x_home(home),
      x_life(life),
      x_segments(segments),
      x_epochs(epochs),
      x_journal(
          home, segments, [this] { sync_soon(); }, [this] { x_life.tell_progress(); }),
      x_unsynced_since(home.loop().now()) {}

std::int64_t Durability::replaceable_end() const {
    return std::min(x_synced_end, x_journal.first_replayed_segment());
}

std::int64_t Durability::checkpoint_limit() const {
    return x_queued_restarts > 0 && !x_life.is_closed() ? x_end_before_restarts : kNoLimit;
}

Durability::Job Durability::make_job() const {
    Job job{.snapshots = x_snapshots,
            .end_offset = x_segments.end_offset(),
            .generation = x_segments.generation()};
    auto first = x_segments.floor(x_synced_end);
    // A segment that was truncated at its very end lies below the synced end. The truncation must
    // be durable before records follow it.
    if (first != x_segments.begin() && !std::prev(first)->second->synced()) {
        --first;
    }
    for (auto at = first; std::next(at) != x_segments.end(); ++at) {
        if (!at->second->synced()) {
            job.closed.push_back(at->second);
        }
    }
    return job;
}

// The records of a follower that nobody reads would push those of the leaders out of the page
// cache. Compaction reads a log again, and so does a coordinator when it becomes the leader.
bool Durability::is_unread() const {
    return x_is_following && !x_home.config().cleanup_compact &&
           (!x_fetched_at || x_home.loop().now() - *x_fetched_at >= kUnreadTime);
}

// Without a job only the leader epochs are written.
SyncWork Durability::make_work(const Job* job) const {
    SyncWork work;
    work.queue = x_home.queue();
    work.last_operation = work.queue->progress().queued;
    if (x_unsynced.epochs) {
        work.replacement = {std::string(kLeaderEpochFile), encode_leader_epochs(x_epochs)};
    }
    if (job == nullptr) {
        return work;
    }
    for (const auto& segment : job->closed) {
        std::ranges::move(segment->files_to_sync(true), std::back_inserter(work.files));
    }
    const Segment& active = x_segments.active();
    if (x_unsynced.parent && active.size() == 0 && !x_life.is_closed()) {
        // A new log keeps no descriptor until it gets records.
        work.small_files.push_back(segment_file_name(active.base_offset(), kLogSuffix));
    } else {
        std::ranges::move(active.files_to_sync(x_life.is_closed()), std::back_inserter(work.files));
    }
    for (const std::int64_t offset : job->snapshots) {
        work.small_files.push_back(segment_file_name(offset, kSnapshotSuffix));
    }
    if (x_unsynced.topic_id) {
        work.small_files.emplace_back(kPartitionMetadataFile);
    }
    work.releases_pages = is_unread();
    work.syncs_folder = x_unsynced.directory;
    work.syncs_parent = x_unsynced.parent;
    return work;
}

// Moves the written end and the readable end. Returns whether one of them has moved.
bool Durability::note_written() {
    const FileQueue::Progress progress = x_home.queue()->progress();
    const std::pair before{x_written_end, x_readable_end};
    const std::int64_t end = x_segments.end_offset();
    if (end > (x_marks.empty() ? x_written_end : x_marks.back().end_offset)) {
        x_marks.push_back({progress.queued, end});
    }
    const auto waiting = std::ranges::upper_bound(x_marks, progress.done, {}, &Mark::operation);
    if (waiting != x_marks.begin()) {
        x_written_end = std::prev(waiting)->end_offset;
        x_marks.erase(x_marks.begin(), waiting);
    }
    // Followers get the batches that one sync collects together, and need only one sync too.
    x_readable_end =
        progress.unwritten_bytes <= kReadableUnwrittenBytesMax && !x_journal.expects_more()
            ? end
            : std::max(x_readable_end, x_written_end);
    return before != std::pair{x_written_end, x_readable_end};
}

void Durability::note_synced(const Job& job) {
    for (const std::int64_t offset : job.snapshots) {
        x_snapshots.erase(offset);
    }
    if (job.generation != x_segments.generation()) {
        return;  // what was appended since the truncation is not covered
    }
    for (const auto& segment : job.closed) {
        segment->set_synced(true);
    }
    if (job.end_offset > x_synced_end) {
        x_synced_end = job.end_offset;
        x_unsynced_since = x_home.loop().now();
    }
}

bool Durability::can_submit() const {
    return !x_is_sync_running && x_life.is_working() && !x_life.is_loading() &&
           !x_home.queue()->is_held();
}

// The log's own last sync bounds the wait, however slow those of other logs are. A follower would
// wait in vain, because its fetcher waits for the sync.
bool Durability::awaits_batches() {
    if (x_is_following || !x_journal.expects_more()) {
        x_home.loop().cancel(std::exchange(x_batches_timer, runtime::TimerId::none));
    } else if (x_batches_timer == runtime::TimerId::none) {
        const Duration wait = std::min(x_last_sync_time * kBatchesWaitSyncs, kBatchesWaitMax);
        x_batches_timer = x_home.loop().run_after(wait, x_home.while_alive([this] {
            x_batches_timer = runtime::TimerId::none;
            start_next(false);
        }));
    }
    return x_batches_timer != runtime::TimerId::none;
}

// A sync takes the leader epochs along.
void Durability::start_next(bool may_wait) {
    if (x_is_sync_wanted && can_submit() && !(may_wait && awaits_batches())) {
        x_is_sync_wanted = false;
        submit(std::make_shared<const Job>(make_job()));
    } else if (!x_is_sync_wanted && x_unsynced.epochs) {
        save_epochs();
    }
}

void Durability::submit(const std::shared_ptr<const Job>& job) {
    x_unsynced.epochs |= job && !job->closed.empty() && x_unsaved_epoch != kNoLimit;
    if (x_unsynced.epochs) {
        x_saving_epoch = std::min(x_saving_epoch, std::exchange(x_unsaved_epoch, kNoLimit));
        x_has_saved_empty_epoch = x_epochs.start_after(x_segments.end_offset() - 1).has_value();
    }
    SyncWork work = make_work(job.get());
    const UnsyncedFiles taken =
        job ? std::exchange(x_unsynced, {})
            : UnsyncedFiles{.epochs = std::exchange(x_unsynced.epochs, false)};
    if (job) {
        x_journal.note_sync_begin();
    }
    x_is_sync_running = true;
    SyncQueue::Request request{
        std::move(work), x_home.weak_from_this(),
        [this, taken, job, begun = x_home.loop().now()](const Status& status) {
            x_last_sync_time = x_home.loop().now() - begun;
            finish_sync(job.get(), taken, status);
            x_home.queue()->collect();
        }};
    if (x_has_followers && x_readable_end < x_segments.end_offset()) {
        request.on_written = [queue = x_home.queue()] { queue->collect(); };
    }
    x_home.context().syncs.submit(std::move(request));
}

void Durability::finish_sync(const Job* job, const UnsyncedFiles& taken, const Status& status) {
    x_is_sync_running = false;
    if (!status &&
        (status.error().code == Errc::busy || (status.error().code == Errc::disk_full &&
                                               x_home.context().writer.space()->note_stall()))) {
        x_is_sync_wanted |= job != nullptr;
        note_unsynced(taken);
        wait_for_descriptors(status.error());
        return;
    }
    if (!status) {
        (void)x_life.take_offline(status.error());
        return;
    }
    bool is_checkpoint_due = std::exchange(x_saving_epoch, kNoLimit) < x_synced_end;
    if (job != nullptr) {
        note_synced(*job);
        x_journal.note_sync_end();
        is_checkpoint_due |= !job->closed.empty();
    }
    if (is_checkpoint_due && x_home.context().save_recovery_points) {
        // Recovery can tell damage from a torn write only below the checkpoint.
        x_home.context().save_recovery_points(nullptr);
    }
    if (note_written() || job != nullptr) {
        x_life.tell_progress();
    }
    start_next();
}

// Only an open or a write has failed, and no sync, so trying again is safe. The pause is random so that
// the logs do not take the descriptors from each other for ever.
void Durability::wait_for_descriptors(const Error& error) {
    runtime::Loop& loop = x_home.loop();
    if (!x_home.context().writer.space()->is_stalled()) {
        log_limited(LogLevel::warning, "log", loop.now(),
                    "{}: the sync waits for a file descriptor; raise ulimit -n: {}",
                    x_home.partition().to_string(), error.message);
    }
    x_is_sync_running = true;
    const std::chrono::milliseconds pause(
        loop.random().between(kDescriptorPauseMinMs, kDescriptorPauseMaxMs));
    loop.run_after(pause, x_home.while_alive([this] {
        x_is_sync_running = false;
        start_next();
    }));
}

// A sync that is wanted writes too, so the queue gets a job of its own only if somebody waits for
// the write alone, or if the memory behind a slow sync would hold up the other logs.
void Durability::start_write() {
    const bool is_awaited = std::exchange(x_is_write_wanted, false);
    FileQueue& queue = *x_home.queue();
    const FileQueue::Progress progress = queue.progress();
    FileWriter& writer = x_home.context().writer;
    // A follower stops fetching at its share, but many of them can still take half of the memory.
    const std::size_t counted = x_is_following
                                    ? writer.budget()->unwritten() / MemoryBudget::kShares
                                    : progress.unwritten_bytes;
    const bool is_piling_up = x_is_sync_running && writer.budget()->is_whole_share(counted);
    if ((!is_awaited && !is_piling_up && x_is_sync_wanted) || progress.is_idle()) {
        return;
    }
    if (!is_awaited && x_may_gather && writer.budget()->may_gather() && progress.may_gather()) {
        writer.write_later(queue);
        if (kafka::is_internal_topic(x_home.partition().topic) || writer.pays_to_gather()) {
            return;
        }
    }
    writer.write_soon(queue);
}

void Durability::end_turn() {
    x_is_turn_scheduled = false;
    if (!x_life.is_working()) {
        return;
    }
    start_write();
    note_written();
    x_life.tell_progress();
    start_next();
}

// Runs when a thread has drained the queue.
void Durability::on_queue_progress(const Status& status) {
    if (!x_life.is_working()) {
        return;
    }
    if (!status) {
        (void)x_life.take_offline(status.error());
        return;
    }
    if (note_written()) {
        if (!is_syncing()) {
            x_home.context().writer.write_back(
                x_segments.active().log_file(),
                is_journaled() ? kJournaledWriteBackBytes : kWriteBackBytes);
        }
        x_life.tell_progress();
    }
    start_next();  // a sync may have waited for the end of a hold
}

void Durability::start_queueing() {
    x_written_end = x_readable_end = x_segments.end_offset();
    x_has_saved_empty_epoch = x_epochs.start_after(x_written_end - 1).has_value();
    x_home.queue()->start_queueing(
        x_home.context().writer,
        x_home.while_alive([this](const Status& status) { on_queue_progress(status); }));
}

void Durability::tell_soon() {
    if (!std::exchange(x_is_turn_scheduled, true)) {
        x_home.loop().at_turn_end(x_home.while_alive([this] { end_turn(); }));
    }
}

void Durability::write_soon() {
    x_is_write_wanted = true;
    tell_soon();
}

void Durability::sync_soon() {
    x_is_sync_wanted = true;
    tell_soon();
}

void Durability::make_durable_soon() {
    x_home.context().reads.note_durable_write();
    if (x_journal.is_linked()) {
        x_may_gather = x_journal.make_durable();
        tell_soon();
    } else {
        sync_soon();
    }
}

void Durability::flush_when_due() {
    const bool is_busy = std::exchange(x_has_appended, false);
    if (std::exchange(x_has_cache, is_busy) && !is_busy) {
        x_segments.active().log_file()->drop_cache();
    }
    if (durable_end() < x_segments.end_offset() &&
        to_millis(x_home.loop().now() - x_unsynced_since) >= x_home.config().flush_ms) {
        sync_soon();
    }
}

void Durability::save_epochs() {
    x_unsynced.epochs = true;
    if (can_submit()) {
        submit(nullptr);
    }
}

bool Durability::save_epochs_if_due() {
    const bool is_due = x_unsaved_epoch < x_synced_end && !x_unsynced.epochs;
    if (is_due) {
        save_epochs();
    }
    return is_due;
}

void Durability::note_dropped_epoch() {
    if (x_has_saved_empty_epoch) {
        save_epochs();
    }
}

Status Durability::write_epochs() {
    const std::string name(kLeaderEpochFile);
    Status written =
        x_home.queue()->write_file(name + ".tmp", to_bytes(encode_leader_epochs(x_epochs)));
    x_unsynced.directory = true;
    if (!written) {
        return postpones_epochs(x_home, written) ? Status{} : written;
    }
    return x_home.queue()->rename(name + ".tmp", name);
}

void Durability::await_checkpoints() {
    const auto& save = x_home.context().save_recovery_points;
    if (!save || std::exchange(x_awaits_checkpoints, true)) {
        return;
    }
    save(x_home.while_alive([this, generation = x_segments.generation()] {
        x_awaits_checkpoints = false;
        if (x_segments.generation() == generation) {
            x_life.wake_appends();
            x_life.tell_progress();
        } else {  // the file may have been written before the next truncation
            await_checkpoints();
        }
    }));
}

void Durability::trust() {
    const auto& save = x_home.context().save_recovery_points;
    if (x_life.end_suspicion() && save) {
        ++x_unsaved_trusts;
        save(x_home.while_alive([this] {
            --x_unsaved_trusts;
            x_life.wake_appends();
            x_life.tell_progress();
        }));
    }
}

Status Durability::sync_all(SyncBy sync_by) {
    if (x_unsaved_epoch != kNoLimit) {
        x_unsynced.epochs |= sync_by == SyncBy::log;
        TRY(x_unsynced.epochs ? Status{} : write_epochs());
    }
    const Job job = make_job();
    SyncWork work = make_work(sync_by == SyncBy::log ? &job : nullptr);
    TRY(work.write());
    Status synced = work.sync_each(x_home.context().files);
    if (work.replacement && postpones_epochs(x_home, synced)) {
        work.replacement.reset();
        synced = work.sync_each(x_home.context().files);
    }
    TRY(std::move(synced));
    x_unsynced = {};
    x_unsaved_epoch = x_saving_epoch = kNoLimit;
    note_synced(job);
    note_written();
    return {};
}

void Durability::note_unsynced(const UnsyncedFiles& files) {
    x_unsynced.directory |= files.directory;
    x_unsynced.parent |= files.parent;
    x_unsynced.epochs |= files.epochs;
    x_unsynced.topic_id |= files.topic_id;
}

void Durability::note_snapshot(std::int64_t offset, bool needs_sync) {
    if (needs_sync) {
        x_snapshots.insert(offset);
    } else {
        x_snapshots.erase(offset);
    }
}

void Durability::note_append(std::vector<SharedBytes> pieces, std::uint64_t position,
                             std::int64_t first_offset, std::size_t batches, bool is_follower) {
    x_journal.note_append(std::move(pieces), position, first_offset, batches);
    x_has_appended = true;
    x_is_following = is_follower;
    if (durable_end() >= first_offset) {
        x_unsynced_since = x_home.loop().now();
    }
    tell_soon();
    if (x_segments.end_offset() - durable_end() >= x_home.config().flush_messages) {
        make_durable_soon();
    }
}

void Durability::note_truncation(bool has_lowered_start) {
    const std::int64_t end_offset = x_segments.end_offset();
    x_marks.clear();
    x_written_end = std::min(x_written_end, end_offset);
    x_readable_end = std::min(x_readable_end, end_offset);
    // A higher start in the checkpoint would hide the records that follow after a crash, and a
    // higher recovery point would leave them unverified.
    const bool has_lowered_end = end_offset < x_synced_end;
    x_synced_end = std::min(x_synced_end, end_offset);
    if (x_life.is_loading()) {
        return;  // the load of the directory corrects the checkpoints
    }
    if (has_lowered_start || has_lowered_end) {
        await_checkpoints();
    }
    // No leader would repeat the cut of a mirror if a power failure undid it on all replicas.
    if (x_home.config().mirror != MirrorRole::none) {
        sync_soon();
    }
}

// A log that restarts has its synced end at once, but its new segment only later.
Status Durability::note_restart(bool has_lowered_start) {
    const std::int64_t before = x_synced_end;
    note_truncation(has_lowered_start);
    x_synced_end = x_segments.end_offset();
    if (x_synced_end <= before || x_life.is_loading()) {
        return {};
    }
    x_end_before_restarts =
        x_queued_restarts++ == 0 ? before : std::min(x_end_before_restarts, before);
    TRY(x_home.queue()->sync_folder());
    x_home.queue()->after(
        x_home.while_alive([this](const Status& synced) { x_queued_restarts -= synced ? 1 : 0; }));
    return {};
}

}  // namespace millrace::broker::log
