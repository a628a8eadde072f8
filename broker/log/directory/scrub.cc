#include "broker/log/directory/scrub.h"

#include <algorithm>

#include "broker/log/format/file_names.h"
#include "broker/log/partition/log_parts.h"
#include "lib/base/limited_log.h"
#include "lib/runtime/page_advice.h"

namespace millrace::broker::log {

namespace {

constexpr std::uint32_t kScrubReadBytes = 1 << 20;
constexpr std::uint64_t kScrubFileBytesMax = 4096;
// The delay after a start, and the time between checkpoints and between looks at the schedule.
constexpr Duration kScrubTickMax = 600s;
// A partition without producers never closes its active segment, so that is read after this time.
constexpr std::int64_t kScrubIdleMillis = 3'600'000;
// Fetches rely on recent records being cached, so their pages stay.
constexpr std::int64_t kScrubRecentMillis = 60'000;
constexpr Duration kListingPassPause = 30s;
constexpr Duration kListingPausePerSegment = 5ms;
constexpr Duration kWholeReadForgottenAfter = 60s;
// In this time damage is repaired, or the other replicas learn that they must keep their records.
constexpr Duration kWholeReadRepairWait = 5s;

struct ScrubRead {
    std::int64_t offset = 0;
    std::uint64_t bytes = 0;
};

Duration scrub_tick(const ScrubOptions& options) {
    return std::clamp<Duration>(std::chrono::milliseconds(options.interval_ms / 10), 10ms,
                                kScrubTickMax);
}

std::int64_t scrub_end(const PartitionLog& log, std::int64_t now_millis) {
    const Segment& active = log.parts().segments().active();
    return now_millis - active.modified_millis() < kScrubIdleMillis ? active.base_offset()
                                                                    : log.log_end_offset();
}

// Verifies the next range of the view's only segment. After damage it skips the rest of the
// segment, because the repair reads all of it.
Result<ScrubRead> scrub_range(std::int64_t offset, LogView& view) {
    const std::int64_t first = std::max(offset, view.segments().local_start_offset());
    const std::int64_t end = view.segments().end_offset();
    if (first >= end) {
        return ScrubRead{first};
    }
    const Segment& segment = view.segments().active();
    const auto file = segment.log_file()->open();
    const bool releases =
        file && view.source().now_millis - segment.modified_millis() > kScrubRecentMillis;
    if (releases && first == view.segments().local_start_offset()) {
        runtime::release_pages(**file, 0, segment.size());  // cached pages would hide damage
    }
    const auto range = view.read_verified({first, end, kScrubReadBytes, true});
    if (!range) {
        return segment.damage() ? Result<ScrubRead>(ScrubRead{end}) : fail(range.error());
    }
    if (releases) {  // the kernel frees a large page only if the range covers all of it
        const std::uint64_t before = range->position % runtime::kHugePageBytes;
        runtime::release_pages(**file, range->position - before, before + range->size);
    }
    return ScrubRead{range->size > 0 ? range->end_offset : end, range->size};
}

void scrub_from(PartitionLog& log, std::int64_t offset,
                std::function<void(const Result<ScrubRead>&)> then) {
    look_up_value(log.parts(), {.first_offset = offset, .last_offset = offset, .is_large = true},
                  std::bind_front(scrub_range, offset), std::move(then));
}

// A file may be between two names, so only the attempt to open it decides.
Status check_unlisted_files(LogView& view) {
    const auto entries = view.source().files.list(view.source().directory);
    for (const auto& [base_offset, segment] : view.segments()) {
        const std::string name = segment_file_name(base_offset, kLogSuffix);
        if (!entries ||
            !std::ranges::binary_search(*entries, name, {}, &runtime::DirectoryEntry::name)) {
            (void)segment->check_file();
        }
    }
    return {};
}

}  // namespace

void Scrub::start() {
    if (options().interval_ms == 0 || !x_home.is_working()) {
        return;
    }
    // Without a readable checkpoint a new pass begins.
    const auto stored = std::make_shared<ScrubProgress>();
    const auto load = [stored, &files = x_home.runtime().files, path = x_home.path_of(kScrubFile)] {
        if (const auto bytes = files.read_file(path, kScrubFileBytesMax)) {
            *stored = decode_scrub_progress(to_text(*bytes)).value_or(ScrubProgress{});
        }
    };
    x_home.runtime().disk.submit_to(x_home.threads().background, load, x_life.guard([this, stored] {
        x_progress = *stored;
        step_after(scrub_tick(options()));
    }));
    x_home.later(kListingPassPause, [this] { list_log_after({}); });
}

void Scrub::list_log_after(const TopicPartition& previous) {
    for (auto at = x_logs.upper_bound(previous); at != x_logs.end(); ++at) {
        if (const auto count = std::ssize(at->second->parts().segments().all()); count > 1) {
            const auto next = [this, listed = at->first] { list_log_after(listed); };
            at->second->look_up({.is_large = true}, check_unlisted_files,
                                x_life.guard([this, count, next](const Status&) {
                                    x_home.later(kListingPausePerSegment * count, next);
                                }));
            return;
        }
    }
    x_home.later(kListingPassPause, [this] { list_log_after({}); });
}

std::int64_t Scrub::now_millis() const {
    return x_home.runtime().loop.wall_now().millis;
}

bool Scrub::is_overdue() const {
    return x_progress && x_progress->is_overdue(options(), now_millis());
}

std::uint64_t Scrub::remaining_bytes() const {
    if (!x_progress || !x_progress->is_running()) {
        return 0;
    }
    std::uint64_t bytes = 0;
    const std::int64_t now = now_millis();
    for (auto log = x_logs.lower_bound(x_progress->partition); log != x_logs.end(); ++log) {
        const SegmentSet& segments = log->second->parts().segments();
        const std::int64_t end = scrub_end(*log->second, now);
        for (auto at = segments.floor(log->first == x_progress->partition ? x_progress->offset : 0);
             at != segments.end() && at->first < end; ++at) {
            bytes += at->second->size();
        }
    }
    return bytes;
}

void Scrub::step_after(Duration pause) {
    x_home.later(pause, [this] { step(); });
}

void Scrub::step() {
    if (!x_progress->is_running()) {
        const std::int64_t now = now_millis();
        if (!x_progress->is_due(options(), now)) {
            return step_after(scrub_tick(options()));
        }
        x_progress = {.began_millis = now, .verified_millis = x_progress->verified_millis};
        x_end_offset.reset();
        x_pass_bytes.reset();
    }
    PartitionLog* log = next_log();
    if (log == nullptr) {
        x_progress->verified_millis = x_progress->began_millis;
    }
    if (log == nullptr || x_home.runtime().loop.now() >= x_next_save) {
        return save();
    }
    read(*log);
}

// Moves on to the first log that has something left to read. Returns null at the end of the pass.
PartitionLog* Scrub::next_log() {
    for (auto at = x_logs.lower_bound(x_progress->partition); at != x_logs.end(); ++at) {
        PartitionLog& log = *at->second;
        if (at->first != x_progress->partition) {
            x_progress->partition = at->first;
            x_progress->offset = 0;
            x_end_offset.reset();
        }
        x_end_offset = std::min(x_end_offset.value_or(INT64_MAX), scrub_end(log, now_millis()));
        x_progress->offset = std::max(x_progress->offset, log.local_start_offset());
        if (x_progress->offset < *x_end_offset) {
            return &log;
        }
    }
    return nullptr;
}

void Scrub::read(PartitionLog& log) {
    if (!x_pass_bytes) {
        x_pass_bytes = remaining_bytes();
    }
    scrub_from(log, x_progress->offset, x_life.guard([this](const Result<ScrubRead>& done) {
        if (!done) {  // the log has changed, or the queue of reads is full
            return step_after(scrub_pause(options(), *x_pass_bytes, kScrubReadBytes) + 1s);
        }
        x_read_bytes += done->bytes;
        x_progress->offset = done->offset;
        step_after(scrub_pause(options(), *x_pass_bytes, done->bytes));
    }));
}

bool Scrub::has_read_whole(const TopicPartition& partition, const PartitionLog& log) {
    const Instant now = x_home.runtime().loop.now();
    const WholeRead fresh{log.local_start_offset(), log.log_end_offset(), now, now};
    WholeRead& whole = x_whole_reads.try_emplace(partition, fresh).first->second;
    if (now - std::exchange(whole.asked_at, now) > kWholeReadForgottenAfter) {
        whole = fresh;
    }
    if (whole.offset >= whole.end_offset &&
        (log.damage().empty() || now - whole.read_at > kWholeReadRepairWait)) {
        x_whole_reads.erase(partition);
        return true;
    }
    continue_whole_reads();
    return false;
}

// After a read that fails, as when the queue of reads is full, the next question continues.
void Scrub::continue_whole_reads() {
    for (auto at = x_whole_reads.begin(); at != x_whole_reads.end() && !x_is_reading_whole;) {
        auto& [partition, whole] = *at;
        if (!x_logs.contains(partition) ||
            x_home.runtime().loop.now() - whole.asked_at > kWholeReadForgottenAfter) {
            at = x_whole_reads.erase(at);
            continue;
        }
        ++at;
        PartitionLog& log = *x_logs.at(partition);
        whole.offset = std::max(whole.offset, log.local_start_offset());
        whole.end_offset = std::min(whole.end_offset, log.log_end_offset());
        if (whole.offset >= whole.end_offset) {
            continue;
        }
        x_is_reading_whole = true;
        scrub_from(log, whole.offset, x_life.guard([this, id = partition](const auto& done) {
            x_is_reading_whole = false;
            x_read_bytes += done ? done->bytes : 0;
            if (const auto found = x_whole_reads.find(id); done && found != x_whole_reads.end()) {
                found->second.offset = done->offset;
                found->second.read_at = x_home.runtime().loop.now();
                continue_whole_reads();
            }
        }));
        return;
    }
}

// A checkpoint that cannot be written only makes the next start repeat some reads.
void Scrub::save() {
    runtime::Runtime& runtime = x_home.runtime();
    const auto write = [&files = runtime.files, path = x_home.path_of(kScrubFile),
                        text = encode_scrub_progress(*x_progress), now = runtime.loop.now()] {
        if (const Status written = files.replace_file(path, as_bytes(text)); !written) {
            log_limited(LogLevel::warning, "log", now, "the progress of the scrub is not saved: {}",
                        written.error().message);
        }
    };
    runtime.disk.submit_to(x_home.threads().background, write, x_life.guard([this] {
        x_next_save = x_home.runtime().loop.now() + scrub_tick(options());
        step_after(0ms);
    }));
}

}  // namespace millrace::broker::log
