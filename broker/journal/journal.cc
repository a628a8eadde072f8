#include "broker/journal/journal.h"

#include <algorithm>

#include "lib/base/check.h"
#include "lib/base/collections.h"

namespace millrace::broker::journal {

namespace {

constexpr Duration kRoomPause = 50ms;
// A log with this much in one round syncs its own file: writing it twice would cost more.
constexpr std::uint64_t kBypassBytes = 64 << 10;
// A batch counts as full from this part of that limit on.
constexpr std::size_t kFullBatchParts = 8;
// A sync of this much writes at most 1.4 bytes for each byte. Three batches of 16 KiB reach it.
constexpr std::uint64_t kCheapSyncBytes = 40 << 10;
constexpr Duration kTick = 100ms;
// A journal that lasts this long between two syncs of a log is large enough.
constexpr Duration kCheckpointInterval = 30s;
constexpr std::size_t kIdleSyncsMax = 8;

}  // namespace

// A frame from its assembly until it is durable. The entries point into the other members.
struct Journal::Frame {
    std::uint64_t room = 0;
    std::uint64_t bytes = kFrameHeaderBytes;
    std::vector<Entry> entries;
    std::vector<Forget> forgets;
    std::vector<std::pair<LogPtr, std::vector<SharedBytes>>> appends;
    Space::Placement place;
    Instant begun{};

    bool add(const Entry& entry) {
        const std::size_t size = encoded_bytes(entry);
        if (bytes + size > room) {
            return false;
        }
        bytes += size;
        entries.push_back(entry);
        return true;
    }
};

Journal::Journal(runtime::Runtime& runtime, std::string directory, const Options& options,
                 DiskRoom room, runtime::RecentLatency* write_times,
                 std::function<void(const Error&)> on_failure)
    : x_loop(runtime.loop),
      x_idle_time(options.idle),
      x_write_times(write_times),
      x_on_failure(std::move(on_failure)),
      x_space(options.bytes_max),
      x_files(runtime, std::move(directory), x_space, std::move(room),
              [this](const Status& status) { status ? schedule() : go_offline(status.error()); }),
      x_activation(options.activation),
      x_bypass_bytes(std::min(kBypassBytes, x_space.smallest_file_bytes() / 4)),
      x_cheap_sync_bytes(x_bypass_bytes * kCheapSyncBytes / kBypassBytes),
      x_staged_bytes_max(options.staged_bytes_max) {}

bool Journal::takes_appends() const {
    return x_files.phase() == FileSet::Phase::ready && !x_is_stopped && x_status;
}

bool Journal::has_work() const {
    return x_status && (!x_is_stopped || !x_forgets.empty() || !x_waiting.empty());
}

bool Journal::is_idle() const {
    return x_waiting.empty() && x_loop.now() - x_last_append >= x_idle_time;
}

std::uint64_t Journal::tail() const {
    return x_pins.empty() ? x_space.next_sequence() : x_pins.begin()->first.first;
}

void Journal::appended(const LogPtr& log, const Stretch& stretch, std::vector<SharedBytes> pieces,
                       std::size_t batches) {
    bool may_stage = takes_appends() && x_staged_bytes < x_staged_bytes_max;
    if (total_size(pieces) * kFullBatchParts >= batches * x_bypass_bytes) {
        x_bulk_logs += std::exchange(log->x_bulk_end, stretch.end_offset) ? 0 : 1;
        // Two larger batches are no queue, so each counts for at most a quarter of the limit.
        log->x_bulk.add(std::min<std::size_t>(total_size(pieces), batches * x_bypass_bytes / 4),
                        x_bulk_logs, x_cheap_sync_bytes);
        may_stage &= !log->x_bulk.bypasses();
    }
    log->x_member.append(stretch, std::move(pieces), may_stage ? x_bypass_bytes : 0);
    update(log);
}

bool Journal::make_durable(const LogPtr& log, std::int64_t end_offset) {
    log->x_member.want(end_offset);
    return update(log);
}

bool Journal::expects_more(const Log& log) const {
    return log.x_bulk_end && log.x_bulk.gathers() &&
           log.x_member.bytes_since_sync() < x_cheap_sync_bytes;
}

void Journal::end_bulk(Log& log, std::int64_t durable_end) {
    log.x_bulk.note_durable_write();
    if (log.x_bulk_end && *log.x_bulk_end <= durable_end) {
        log.x_bulk_end.reset();
        --x_bulk_logs;
    }
}

void Journal::sync_began(const LogPtr& log, const ActiveSegment& segment, std::int64_t end_offset) {
    const auto awaited_bytes = log->x_member.begin_sync(segment, end_offset);
    const bool is_small = awaited_bytes.value_or(0) > 0 && *awaited_bytes < x_bypass_bytes &&
                          !(log->x_bulk_end && log->x_bulk.bypasses());
    log->x_small_sync_begun = is_small ? std::optional(x_loop.now()) : std::nullopt;
    update(log);
}

void Journal::sync_ended(const LogPtr& log) {
    log->x_is_asked_to_sync = false;
    log->x_member.forgotten(x_space.durable_tail());
    if (log->x_member.end_sync() && oldest_replayed_segment(*log) && !x_is_stopped) {
        forget(log, nullptr);  // the closed segment may be compacted from then on
    }
    end_bulk(*log, log->x_member.covered_end());
    update(log);
    const Instant now = x_loop.now();
    const auto begun = std::exchange(log->x_small_sync_begun, std::nullopt);
    if (begun && x_files.phase() == FileSet::Phase::absent && !x_is_stopped && x_status &&
        x_activation.add_sync(now - *begun, now)) {
        x_files.grow();
    }
}

void Journal::cut(const LogPtr& log, std::int64_t end_offset) {
    log->x_is_asked_to_sync = false;
    log->x_member.cut(end_offset);
    end_bulk(*log, INT64_MAX);
    update(log);
}

void Journal::forget(const LogPtr& log, Callback then) {
    log->x_member.unpin();
    update_pin(log);
    x_forgets.push_back({log, std::move(then)});
    schedule();
}

std::optional<std::int64_t> Journal::oldest_replayed_segment(const Log& log) const {
    return log.x_member.oldest_replayed_segment(x_space.durable_tail());
}

// Acts on a change of the member. Returns false if the log has to sync itself.
bool Journal::update(const LogPtr& log) {
    Member& member = log->x_member;
    if (member.route() == Member::Route::journal && !log->x_is_waiting && !takes_appends()) {
        member.bypass();
    }
    const std::size_t staged = member.staged().memory_bytes();
    x_staged_bytes += staged - std::exchange(log->x_counted_bytes, staged);
    update_pin(log);
    const Member::Route route = member.route();
    if (route == Member::Route::sync) {
        log->x_hooks.sync();
    } else if (route == Member::Route::journal && !std::exchange(log->x_is_waiting, true)) {
        x_waiting.push_back(log);
        schedule();
    }
    return route != Member::Route::sync;
}

void Journal::update_pin(const LogPtr& log) {
    const auto pin = log->x_member.pin();
    const auto listed = std::exchange(log->x_listed_pin, pin);
    if (pin == listed) {
        return;
    }
    if (listed) {
        x_pins.erase({*listed, log->x_number});
        schedule();
    }
    if (pin) {
        log->x_number = ++x_log_count;
        log->x_pinned_at = x_loop.now();
        x_pins.emplace(std::pair(*pin, log->x_number), log);
    }
}

// Waiting for the end of the turn lets all appends of the turn share a frame.
void Journal::schedule() {
    if (!std::exchange(x_is_scheduled, true)) {
        x_loop.at_turn_end(x_life.guard([this] {
            x_is_scheduled = false;
            advance();
        }));
    }
}

// Runs only while there are files.
void Journal::tick() {
    x_tick = runtime::TimerId::none;
    if (has_work() && x_files.phase() == FileSet::Phase::removing && !x_files.is_busy()) {
        x_files.remove();
    }
    advance();
}

void Journal::advance() {
    const FileSet::Phase phase = x_files.phase();
    if (!x_status || phase == FileSet::Phase::absent || phase == FileSet::Phase::creating) {
        finish_forgets(x_status);
        x_last_append = x_loop.now();
    }
    if (!x_status || x_is_stopped || is_idle()) {
        x_files.hurry();
    }
    if (has_work() && phase == FileSet::Phase::creating) {
        x_files.grow();
    } else if (has_work() && phase == FileSet::Phase::ready) {
        write_frame();
        make_room();
    }
    if (has_work() && phase != FileSet::Phase::absent && x_tick == runtime::TimerId::none) {
        x_tick = x_loop.run_after(kTick, x_life.guard([this] { tick(); }));
    }
    if (x_on_stopped && !x_is_writing && !x_files.is_busy() && !has_work()) {
        std::exchange(x_on_stopped, nullptr)();
    }
}

void Journal::write_frame() {
    if (x_is_writing) {
        return;
    }
    const auto frame = std::make_shared<Frame>();
    frame->room = x_space.room();
    fill(*frame);
    // A later frame shows replay that the last one with entries was complete, and not torn.
    const bool confirms =
        !x_is_confirmed && frame->room > 0 && x_loop.now() - x_last_append >= kTick;
    if (frame->entries.empty() && !confirms && !x_space.needs_empty_frame(tail())) {
        return;
    }
    x_is_writing = true;
    x_is_confirmed = frame->entries.empty();
    frame->bytes = round_up_to_blocks(frame->bytes);
    frame->place = x_space.place(frame->bytes, tail());
    frame->begun = x_loop.now();
    submit(frame);
}

// A file system that copies on write needs room even to overwrite. All bytes of the frame are then
// written again, so nothing depends on the write that has failed.
void Journal::submit(const std::shared_ptr<Frame>& frame) {
    x_files.write(
        frame->place, frame->bytes, frame->entries, frame, [this, frame](const Status& status) {
            if (!status && x_files.waits_after(status.error())) {
                x_loop.run_after(kRoomPause, x_life.guard([this, frame] { submit(frame); }));
            } else {
                frame_written(*frame, status);
            }
        });
}

// Forget entries come first: they void only what is in earlier frames.
void Journal::fill(Frame& frame) {
    frame.entries.reserve(x_forgets.size() + x_waiting.size());
    frame.appends.reserve(x_waiting.size());
    while (!x_forgets.empty()) {
        const LogHooks& hooks = x_forgets.front().log->x_hooks;
        if (!frame.add({EntryKind::forget, hooks.topic, hooks.partition})) {
            break;
        }
        frame.forgets.push_back(std::move(x_forgets.front()));
        x_forgets.pop_front();
    }
    while (!x_waiting.empty()) {
        const LogPtr log = x_waiting.front();
        Member& member = log->x_member;
        if (member.route() == Member::Route::journal) {
            const auto& [stretch, pieces, bytes] = member.staged();
            if (x_forgets.empty() && frame.add({EntryKind::append,
                                                log->x_hooks.topic,
                                                log->x_hooks.partition,
                                                stretch.segment.topic_id,
                                                stretch.segment.base_offset,
                                                stretch.position,
                                                {},
                                                pieces})) {
                frame.appends.emplace_back(log, member.take(x_space.next_sequence()).pieces);
                x_last_append = x_loop.now();
            } else if (!frame.entries.empty() || x_space.needs_empty_frame(tail())) {
                return;  // the next frame may have room
            } else {
                // The journal is full. The producer waits for a sync, which also makes room.
                ++x_figures.full;
                x_files.hurry();
                member.bypass();
            }
        }
        x_waiting.pop_front();
        log->x_is_waiting = false;
        update(log);
    }
}

void Journal::frame_written(Frame& frame, const Status& status) {
    x_is_writing = false;
    if (!status || !x_status) {
        std::ranges::move(frame.forgets, std::back_inserter(x_forgets));
        go_offline(status ? x_status.error() : status.error());
        return;
    }
    x_space.written(frame.place);
    ++x_figures.writes;
    x_figures.appends += frame.appends.size();
    x_figures.written_bytes += frame.bytes;
    if (x_write_times != nullptr && !frame.appends.empty()) {
        x_write_times->add(x_loop.now() - frame.begun, x_loop.now());
    }
    if (!frame.appends.empty()) {
        // advance() does the work of a tick and sets a new one, so a busy journal never ticks.
        x_loop.cancel(std::exchange(x_tick, runtime::TimerId::none));
    }
    schedule();
    for (Forget& forget : frame.forgets) {
        forget.log->x_member.forgotten(frame.place.sequence);
        if (forget.then) {
            forget.then({});
        }
    }
    for (const auto& [log, pieces] : frame.appends) {
        if (log->x_member.written()) {
            end_bulk(*log, log->x_member.journaled_end());
            log->x_hooks.on_durable();
        }
    }
}

void Journal::make_room() {
    if (is_idle() && x_pins.empty()) {
        if (!x_is_writing && !x_files.is_busy() && x_forgets.empty()) {
            x_files.remove();
        }
        return;
    }
    if (!x_pins.empty() && !x_is_stopped && x_space.is_half_full(tail()) &&
        x_loop.now() - x_pins.begin()->second->x_pinned_at < kCheckpointInterval) {
        x_files.grow();
    }
    Space::Checkpoint plan = x_space.plan_checkpoint(tail(), x_files.is_busy());
    if (plan.syncs_max > 0) {
        x_files.hurry();
    }
    if (is_idle()) {
        plan = {x_space.next_sequence(), std::max(plan.syncs_max, kIdleSyncsMax)};
    }
    const std::uint64_t written = x_figures.written_bytes;
    if (plan.spread_bytes == 0 || x_pins.empty()) {
        x_next_sync_at = written;
        x_spread_logs = 0;
        sync_oldest_logs(plan);
    } else if (written >= x_next_sync_at) {
        x_spread_logs = std::max(x_spread_logs, x_pins.size());
        const std::uint64_t step = plan.spread_bytes / x_spread_logs + 1;
        plan.syncs_max = std::min(plan.syncs_max, 1 + (written - x_next_sync_at) / step);
        x_next_sync_at += step * sync_oldest_logs(plan);
    }
}

// A group begins when the one before it has ended, so that its syncs run together.
std::size_t Journal::sync_oldest_logs(const Space::Checkpoint& plan) {
    std::vector<Log*> group;
    for (const auto& [pin, log] : x_pins) {
        if (pin.first > plan.through || group.size() == plan.syncs_max) {
            break;
        }
        if (log->x_is_asked_to_sync) {
            return 0;
        }
        if (!log->x_member.is_syncing()) {
            group.push_back(log.get());
        }
    }
    for (Log* log : group) {
        log->x_is_asked_to_sync = true;
        log->x_hooks.sync();
    }
    x_figures.checkpoint_syncs += group.size();
    return group.size();
}

void Journal::finish_forgets(const Status& status) {
    for (Forget& forget : std::exchange(x_forgets, {})) {
        if (forget.then) {
            forget.then(status);
        }
    }
}

void Journal::go_offline(const Error& error) {
    const bool is_first = x_status.has_value();
    abandon(error);
    if (is_first) {
        x_on_failure(error);
    }
}

void Journal::abandon(const Error& error) {
    if (x_status) {
        x_status = fail(error);
    }
    schedule();
}

void Journal::stop(runtime::Task then) {
    x_is_stopped = true;
    x_on_stopped = std::move(then);
    advance();
}

Status Journal::remove() {
    if (x_is_writing || x_files.is_busy()) {
        return fail(Errc::busy, "the journal is still being written");
    }
    TRY(Status(x_status));
    x_status = fail(Errc::shutting_down, "the log directory is closed");
    return x_files.remove_now();
}

Figures Journal::figures() const {
    Figures figures = x_figures;
    figures.size_bytes = x_space.total_bytes();
    figures.used_bytes = x_pins.empty() ? 0 : figures.size_bytes - x_space.free_bytes(tail());
    return figures;
}

void Journal::invariants() const {
    x_space.invariants();
    CHECK(x_space.durable_tail() <= tail());
    for (const auto& [pin, log] : x_pins) {
        log->x_member.invariants();
        CHECK(log->x_member.pin() == pin.first);
    }
}

}  // namespace millrace::broker::journal
