#include "cli/verify/verify_partition.h"

#include <fmt/format.h>

#include <map>
#include <set>

#include "broker/log/format/checkpoints.h"
#include "broker/log/format/epoch_check.h"
#include "broker/log/format/file_names.h"
#include "broker/log/format/leader_epochs.h"
#include "broker/log/format/missing_segments.h"
#include "broker/log/format/producer_state.h"
#include "broker/log/format/tier_mark.h"
#include "cli/verify/verify_indexes.h"
#include "cli/verify/verify_segment.h"

namespace millrace::cli {
namespace {

namespace log = broker::log;

// A segment is given up after so many damaged stretches.
constexpr int kStretchesMax = 20;
constexpr std::size_t kInspectedBatchBytesMax = 16 << 20;

constexpr std::string_view kReplaceReplica =
    "If another broker has this partition in sync, move this partition's directory out of log.dirs "
    "and start the broker: it copies the partition again. Otherwise restore the directory from a "
    "backup, and keep the damaged one. Without a backup, 'millrace recover --give-up' gives up the lost "
    "records of a segment; see docs/operations/damage.md.";
constexpr std::string_view kRebuildIndexes =
    "No record is lost. Delete the .index, .timeindex and .txnindex files of this segment; the "
    "broker rebuilds them.";

bool is_segment(const std::optional<log::SegmentFileName>& name) {
    return name && name->suffix == log::kLogSuffix && name->state.empty();
}

std::string describe(const ProbedBatch& batch) {
    return batch.state == BatchState::no_header   ? "no batch begins here"
           : batch.state == BatchState::cut_short ? "the batch reaches beyond the end of the file"
                                                  : "the batch does not match its checksum";
}

// The walk over one segment.
struct SegmentWalk {
    std::string path;
    std::int64_t base_offset = 0;
    std::int64_t offset_limit = 0;  // the offsets of the segment are below it
    bool is_last = false;
    std::uint64_t position = 0;
    std::optional<std::uint64_t> last_batch = std::nullopt;  // position of the last intact one
    std::optional<log::BatchHeader> last_header = std::nullopt;
    int damaged_stretches = 0;
};

class PartitionCheck {
 public:
    PartitionCheck(runtime::FileSystem& files, PartitionFacts facts, VerifyReport& report)
        : x_files(files), x_facts(std::move(facts)), x_report(report) {}

    Result<LocalPart> run();

 private:
    std::string segment_path(std::int64_t base_offset) const {
        return runtime::join_path(x_facts.path,
                                  log::segment_file_name(base_offset, log::kLogSuffix));
    }
    // After a crash the broker rebuilds what belongs to offsets from its recovery point on.
    bool is_recovered_at_start(std::int64_t offset) const {
        return !x_facts.was_shut_down && offset >= x_facts.recovery_point;
    }
    // Above the recovery point a segment may have holes that the journal fills.
    bool is_left_to_replay() const {
        return x_facts.awaits_replay && x_next_offset >= x_facts.recovery_point;
    }
    // Whether all offsets below `end` are deleted. They must also be synced, because recovery ends
    // the log at damage above the recovery point.
    bool is_deleted_up_to(std::int64_t end) const {
        return x_facts.log_start > 0 && end <= x_facts.log_start && !is_recovered_at_start(end - 1);
    }
    void report_loss(std::int64_t end, std::string_view what, std::string_view advice);
    void take_entry(const runtime::DirectoryEntry& entry);
    Status check_small_file(const std::string& name);
    Status read_mark();
    void follow_mark();
    Status check_segment(SegmentWalk& walk);
    Status take_batch(FileWindow& file, SegmentWalk& walk, const log::BatchHeader& header,
                      IndexCheck& indexes);
    Status check_epoch(FileWindow& file, SegmentWalk& walk, const log::BatchHeader& header);
    Status skip_fault(FileWindow& file, SegmentWalk& walk, const ProbedBatch& batch);
    Status report_indexes(const SegmentWalk& walk, IndexCheck& indexes);
    void check_gap(const FileWindow& file, const SegmentWalk& walk);
    Status check_missing(const std::vector<runtime::DirectoryEntry>& entries);
    void check_end();

    runtime::FileSystem& x_files;
    PartitionFacts x_facts;
    VerifyReport& x_report;
    std::optional<log::TierMark> x_mark;  // of zeros if its file is damaged
    std::optional<kafka::Uuid> x_topic_id;
    std::map<std::int64_t, std::uint64_t> x_segments;  // sizes by base offset
    log::SegmentSizes x_missing;
    log::SegmentSizes x_listed;
    // The highest base offset of the files that an interrupted compaction or deletion has left.
    std::int64_t x_last_leftover = -1;
    std::int64_t x_next_offset = 0;
    log::LeaderEpochs x_epochs;
    std::int32_t x_leader_epoch = -1;  // of the last batch that had one
    bool x_has_epoch_note = false;
    bool x_is_end_known = true;  // false from a reported fault to the next intact batch
    std::set<std::int64_t> x_open_transactions;  // producer ids
};

Result<LocalPart> PartitionCheck::run() {
    const auto entries = TRY(x_files.list(x_facts.path));
    for (const runtime::DirectoryEntry& entry : entries) {
        take_entry(entry);
    }
    follow_mark();
    TRY(check_missing(entries));
    for (auto at = x_segments.begin(); at != x_segments.end(); ++at) {
        const auto [base, size] = *at;
        const auto next = std::next(at);
        const bool is_last = next == x_segments.end();
        SegmentWalk walk{.path = segment_path(base),
                         .base_offset = base,
                         .offset_limit = is_last ? INT64_MAX : next->first,
                         .is_last = is_last};
        if (const Status checked = check_segment(walk); !checked) {
            x_report.add_unreadable(checked.error());
            x_is_end_known = false;
            x_open_transactions.clear();
        }
        x_report.advance(size - std::min(size, walk.position));
        x_report.finish_file();
    }
    check_end();
    return LocalPart{.path = x_facts.path,
                     .was_shut_down = x_facts.was_shut_down,
                     .is_marked = x_mark.has_value(),
                     .topic_id = x_topic_id,
                     .log_start = x_facts.log_start,
                     .local_start = x_segments.empty() ? 0 : x_segments.begin()->first,
                     .end = x_next_offset,
                     .epochs = x_epochs};
}

// Reports damage that affects only offsets below `end`.
void PartitionCheck::report_loss(std::int64_t end, std::string_view what, std::string_view advice) {
    if (!is_deleted_up_to(end)) {
        x_report.add(Severity::damage, what, advice);
        return;
    }
    x_report.add(Severity::note, what,
                 fmt::format("This is harmless: the records below the log start offset {} are "
                             "deleted, and no client can read them.",
                             x_facts.log_start));
}

void PartitionCheck::take_entry(const runtime::DirectoryEntry& entry) {
    const auto name = log::parse_segment_file_name(entry.name);
    if (is_segment(name)) {
        x_segments[name->base_offset] = entry.size;
    } else if (log::is_replaced_file(entry.name)) {
        x_report.add(
            Severity::note,
            runtime::join_path(x_facts.path, entry.name) + ": a repair has replaced this segment",
            "The broker does not read or delete it. Delete it when you are sure that you do not need it.");
    } else if (name && !name->state.empty()) {
        x_last_leftover = std::max(x_last_leftover, name->base_offset);
    } else if (name && name->suffix != log::kSnapshotSuffix) {
        return;  // an index is checked with its segment
    } else if (const Status checked = check_small_file(entry.name); !checked) {
        x_report.add_unreadable(checked.error());
    }
}

Status PartitionCheck::check_small_file(const std::string& name) {
    if (name == log::kTierMarkFile) {
        return read_mark();
    }
    const auto snapshot = log::parse_segment_file_name(name);
    if (!snapshot && name != log::kLeaderEpochFile && name != log::kPartitionMetadataFile) {
        return {};
    }
    const std::string path = runtime::join_path(x_facts.path, name);
    const Bytes bytes = TRY(x_files.read_file(path, log::kCheckpointBytesMax));
    const Status decoded = [&]() -> Status {
        if (snapshot) {
            TRY(log::decode_producer_snapshot(bytes));
        } else if (name == log::kLeaderEpochFile) {
            x_epochs = TRY(log::decode_leader_epochs(as_text(bytes)));
        } else {
            x_topic_id = TRY(log::decode_partition_metadata(as_text(bytes)));
        }
        return {};
    }();
    if (!decoded) {
        const bool is_unfinished = snapshot ? is_recovered_at_start(snapshot->base_offset - 1)
                                            : !x_facts.was_shut_down && bytes.empty();
        x_report.add(is_unfinished ? Severity::note : Severity::damage,
                     fmt::format("{}: {}", path, decoded.error().message),
                     "No record is lost. Delete this file; the broker writes it again.");
    }
    return {};
}

Status PartitionCheck::read_mark() {
    const std::string path = runtime::join_path(x_facts.path, log::kTierMarkFile);
    x_mark.emplace();
    const Bytes bytes = TRY(x_files.read_file(path, log::kCheckpointBytesMax));
    const auto mark = log::decode_tier_mark(as_text(bytes));
    x_mark = mark.value_or(log::TierMark());
    if (!mark) {
        x_report.add(
            Severity::damage, fmt::format("{}: {}", path, mark.error().message),
            "No record is lost. Do not delete this file: the log would then begin at its first "
            "segment, and lose its records in the bucket. The broker learns the start from the "
            "bucket, and writes the file again when it next drops a segment.");
    }
    return {};
}

// The broker removes what lies below the first segment of the mark when it starts.
void PartitionCheck::follow_mark() {
    if (!x_mark) {
        return;
    }
    x_facts.log_start = std::max(x_facts.log_start, x_mark->start);
    if (x_segments.contains(x_mark->first_segment)) {
        x_segments.erase(x_segments.begin(), x_segments.find(x_mark->first_segment));
    }
}

Status PartitionCheck::check_segment(SegmentWalk& walk) {
    FileWindow file = TRY(FileWindow::open(x_files, walk.path));
    IndexCheck indexes = TRY(IndexCheck::open(x_files, x_facts.path, walk.base_offset));
    x_next_offset = walk.base_offset;
    x_is_end_known = true;
    while (walk.position < file.size()) {
        const std::uint64_t from = walk.position;
        const ProbedBatch batch = TRY(probe_batch(file, from));
        if (batch.state != BatchState::intact && is_left_to_replay()) {
            x_is_end_known = false;
            return {};
        }
        TRY(batch.state == BatchState::intact ? take_batch(file, walk, batch.header, indexes)
                                              : skip_fault(file, walk, batch));
        if (walk.damaged_stretches >= kStretchesMax && walk.position < file.size()) {
            report_loss(walk.offset_limit,
                        fmt::format("{} at position {}: the rest of the file was not checked",
                                    walk.path, walk.position),
                        "A file with so much damage points to a failing disk.");
            x_is_end_known = false;
            walk.position = file.size();
        }
        x_report.advance(walk.position - from);
    }
    // Indexes cannot be compared with batches that are not there.
    if (walk.damaged_stretches == 0) {
        TRY(report_indexes(walk, indexes));
    }
    check_gap(file, walk);
    return {};
}

Status PartitionCheck::take_batch(FileWindow& file, SegmentWalk& walk,
                                  const log::BatchHeader& header, IndexCheck& indexes) {
    // No checksum covers the offset of a batch. An index holds 31 bits above the base offset.
    const bool is_outside = header.base_offset < walk.base_offset ||
                            header.last_offset() >= walk.offset_limit ||
                            header.last_offset() - walk.base_offset > INT32_MAX;
    // The last batch has none behind it, but without the gap it would end at the recovery point.
    const bool has_risen = walk.is_last && walk.position + header.size == file.size() &&
                           header.magic >= 2 && header.base_offset > x_next_offset &&
                           !x_facts.was_compacted && x_is_end_known &&
                           x_next_offset + header.last_offset_delta + 1 == x_facts.recovery_point;
    if (is_outside || has_risen || header.base_offset < x_next_offset) {
        const std::string why = is_outside
                                    ? "does not belong into this segment"
                                    : fmt::format("follows offset {} of the batch at position {}",
                                                  x_next_offset - 1, walk.last_batch.value_or(0));
        report_loss(walk.offset_limit,
                    fmt::format("{} at position {}: the batch of offset {} {}", walk.path,
                                walk.position, header.base_offset, why),
                    kReplaceReplica);
        ++walk.damaged_stretches;
    }
    TRY(check_epoch(file, walk, header));
    bool aborts_records = false;
    if (header.control() && header.size <= kInspectedBatchBytesMax) {
        const auto marker = log::parse_marker(TRY(file.read(walk.position, header.size)));
        aborts_records =
            x_open_transactions.erase(header.producer_id) > 0 && marker && !marker->commit;
    } else if (header.transactional() && header.record_count > 0) {
        x_open_transactions.insert(header.producer_id);
    }
    TRY(indexes.add(header, walk.position, aborts_records));
    x_is_end_known = !is_outside;
    if (!is_outside) {
        x_next_offset = header.next_offset();
        walk.last_batch = walk.position;
    }
    walk.position += header.size;
    return {};
}

// No checksum covers the leader epoch either. It is judged as the broker does. A restore of the
// coordinators may have lowered it, so a fall alone is only a note, and one for each partition.
Status PartitionCheck::check_epoch(FileWindow& file, SegmentWalk& walk,
                                   const log::BatchHeader& header) {
    const std::int32_t epoch = header.leader_epoch;
    log::BatchNeighbors neighbors{.before = std::exchange(walk.last_header, header)};
    if (log::contradicts_epochs(x_epochs, header)) {
        neighbors.after = log::parse_batch_header(
            TRY(file.read(walk.position + header.size, log::kBatchHeaderBytes)));
    }
    // After a crash the file of the epochs may be older than the batches.
    if ((!is_recovered_at_start(header.base_offset) || log::is_epoch_outlier(header, neighbors)) &&
        log::has_damaged_epoch(x_epochs, header, neighbors, false)) {
        report_loss(
            header.next_offset(),
            fmt::format("{} at position {}: the batch of offset {} has the leader epoch {}, "
                        "but {} says {}",
                        walk.path, walk.position, header.base_offset, epoch, log::kLeaderEpochFile,
                        x_epochs.epoch_at(header.base_offset)),
            kReplaceReplica);
        return {};
    }
    if (epoch == -1) {
        return {};
    }
    const std::int32_t before = std::exchange(x_leader_epoch, epoch);
    if (epoch < before && !std::exchange(x_has_epoch_note, true)) {
        x_report.add(Severity::note,
                     fmt::format("{} at position {}: the leader epoch falls from {} to {}",
                                 walk.path, walk.position, before, epoch),
                     "The records are intact. Unless the coordinators were restored from a backup, "
                     "the disk has changed this batch or the one before it: check the disk.");
    }
    return {};
}

// Reports the bytes up to the next intact batch, and moves the walk there.
Status PartitionCheck::skip_fault(FileWindow& file, SegmentWalk& walk, const ProbedBatch& batch) {
    const std::uint64_t from = walk.position;
    const std::optional<std::uint64_t> next =
        TRY(find_intact_batch(file, from, x_next_offset, walk.offset_limit));
    walk.position = next.value_or(file.size());
    const bool is_torn =
        !next && walk.is_last &&
        x_next_offset >= std::max(x_facts.recovery_point, x_facts.high_watermark) &&
        TRY(looks_unfinished(file, from, batch));
    if (is_torn) {
        x_report.add(Severity::note,
                     fmt::format("{} at position {}: the log ends in a torn write of {} bytes",
                                 walk.path, from, file.size() - from),
                     "A crash leaves this behind. The broker cuts it off when it starts.");
        return {};
    }
    const std::int64_t end =
        next ? TRY(probe_batch(file, *next)).header.base_offset : walk.offset_limit;
    const std::string lost =
        !next && walk.is_last ? fmt::format("offsets from {} on", x_next_offset)
        : end > x_next_offset ? fmt::format("offsets {} to {}", x_next_offset, end - 1)
                              : "no offsets";
    const std::string what =
        fmt::format("{} at position {}: {}; {} bytes with {} cannot be read", walk.path, from,
                    describe(batch), walk.position - from, lost);
    const bool is_before_log_start = is_deleted_up_to(end) && x_facts.log_start < walk.offset_limit;
    if (is_before_log_start && TRY(search_start_of(x_files, x_facts.path, walk.base_offset,
                                                   x_facts.log_start)) < walk.position) {
        x_report.add(Severity::damage, what,
                     fmt::format("These records are deleted, but a read from the log start offset "
                                 "{} has to pass them and may fail. {}",
                                 x_facts.log_start, kReplaceReplica));
    } else {
        report_loss(end, what, kReplaceReplica);
    }
    ++walk.damaged_stretches;
    x_is_end_known = false;
    x_open_transactions.clear();
    return {};
}

Status PartitionCheck::report_indexes(const SegmentWalk& walk, IndexCheck& indexes) {
    if (indexes.is_incomplete()) {
        if (walk.last_batch) {
            x_report.add(Severity::note, walk.path + ": an index of this segment is missing",
                         "Nothing has to be done: the broker rebuilds the indexes.");
        }
        return {};
    }
    const bool is_rebuilt = is_recovered_at_start(walk.offset_limit - 1);
    for (const std::string& fault : TRY(indexes.finish())) {
        x_report.add(is_rebuilt ? Severity::note : Severity::damage, fault,
                     is_rebuilt ? "The broker was not shut down cleanly, and rebuilds this index "
                                  "when it starts."
                                : kRebuildIndexes);
    }
    return {};
}

// Compaction leaves gaps between segments, and the files do not say whether a topic is compacted.
void PartitionCheck::check_gap(const FileWindow& file, const SegmentWalk& walk) {
    if (walk.is_last || !x_is_end_known || x_next_offset >= walk.offset_limit) {
        return;
    }
    x_open_transactions.clear();
    if (x_last_leftover >= walk.base_offset || is_left_to_replay() ||
        x_missing.lower_bound(x_next_offset) != x_missing.lower_bound(walk.offset_limit)) {
        return;
    }
    const std::string what =
        fmt::format("{} at position {}: offsets {} to {} are missing before the next segment",
                    walk.path, file.size(), x_next_offset, walk.offset_limit - 1);
    if (!x_facts.was_compacted && x_listed[walk.base_offset] > file.size()) {
        report_loss(walk.offset_limit, what, kReplaceReplica);
    } else if (!x_facts.was_compacted && !is_deleted_up_to(walk.offset_limit)) {
        x_report.add(Severity::note, what,
                     "This is normal for a compacted topic. For any other topic a segment is lost: "
                     "copy the partition from another replica.");
    }
}

Status PartitionCheck::check_missing(const std::vector<runtime::DirectoryEntry>& entries) {
    log::SegmentCensus census = TRY(log::take_census(
        x_files, x_facts.path, entries,
        {.was_closed = x_facts.was_shut_down,
         .is_compacted = x_facts.was_compacted,
         .log_start = x_facts.log_start,
         .cleaned_to = x_facts.cleaned_to,
         .synced_end = x_facts.awaits_replay ? x_facts.recovery_point : INT64_MAX}));
    x_missing = census.missing;
    x_listed = census.list.value_or(log::SegmentList()).sizes;
    census.present.merge(census.missing);
    for (const auto& [base_offset, size] : x_missing) {
        x_report.add(Severity::damage,
                     fmt::format("{}: the segment is missing, so offsets {} to {} are missing",
                                 segment_path(base_offset), base_offset,
                                 census.present.upper_bound(base_offset)->first - 1),
                     "Start the broker: it fetches the segment from another replica. If none has "
                     "it, restore the file, or name it to 'millrace recover --give-up'.");
    }
    if (census.missing_tail) {
        x_report.add(Severity::note,
                     segment_path(*census.missing_tail) + ": the segment is missing",
                     "Unless the log was truncated, it has lost its newest records.");
    }
    return {};
}

void PartitionCheck::check_end() {
    const std::int64_t promised = std::max(x_facts.recovery_point, x_facts.high_watermark);
    if (x_is_end_known && x_next_offset < promised && !is_left_to_replay() &&
        !(x_segments.empty() && x_last_leftover >= 0)) {
        const std::string last = x_segments.empty()
                                     ? x_facts.path + ": there is no segment"
                                     : fmt::format("{} at position {}: the log ends at offset {}",
                                                   segment_path(x_segments.rbegin()->first),
                                                   x_segments.rbegin()->second, x_next_offset);
        x_report.add(
            Severity::damage,
            fmt::format("{}, but the checkpoints say that it reached offset {}", last, promised),
            kReplaceReplica);
    }
}

}  // namespace

void expect_partition(runtime::FileSystem& files, const std::string& path, VerifyReport& report) {
    // A directory that cannot be listed is reported when it is checked.
    for (const runtime::DirectoryEntry& entry :
         files.list(path).value_or(std::vector<runtime::DirectoryEntry>())) {
        if (is_segment(log::parse_segment_file_name(entry.name))) {
            report.expect_file(entry.size);
        }
    }
}

std::optional<LocalPart> verify_partition(runtime::FileSystem& files, PartitionFacts facts,
                                          VerifyReport& report) {
    Result<LocalPart> part = PartitionCheck(files, std::move(facts), report).run();
    if (!part) {
        report.add_unreadable(part.error());
        return std::nullopt;
    }
    return *std::move(part);
}

}  // namespace millrace::cli
