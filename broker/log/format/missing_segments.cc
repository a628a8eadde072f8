#include "broker/log/format/missing_segments.h"

#include <algorithm>

#include "broker/log/format/batch_records.h"
#include "broker/log/format/careful_read.h"
#include "broker/log/format/checkpoints.h"
#include "broker/log/format/file_names.h"
#include "broker/log/format/leader_epochs.h"
#include "broker/log/format/tier_mark.h"
#include "lib/wire/reader.h"

namespace millrace::broker::log {

namespace {

struct SegmentEnd {
    std::int64_t offset = 0;
    bool has_keyless_record = false;
};

// Reads the batches from the last entry of the offset index on.
Result<SegmentEnd> read_segment_end(runtime::FileSystem& files, const std::string& folder,
                                    std::int64_t base_offset, std::uint64_t size) {
    const auto open = [&](std::string_view suffix) {
        return files.open(runtime::join_path(folder, segment_file_name(base_offset, suffix)),
                          runtime::OpenMode::read);
    };
    Bytes last_position(sizeof(std::uint32_t));
    if (const auto index = open(kOffsetIndexSuffix)) {
        const auto bytes = std::max<std::uint64_t>(TRY((*index)->size()), last_position.size());
        TRY((*index)->read_at(bytes - last_position.size(), last_position));
    }
    const std::uint64_t position = wire::Reader(last_position).uint32();
    BatchCursor cursor(TRY(open(kLogSuffix)), position < size ? position : 0, size);
    cursor.expect_offsets(base_offset, INT64_MAX);
    cursor.verify_checksums();
    while (const auto header = TRY(cursor.next())) {
        if (cursor.at_end()) {
            const BytesView batch = TRY(cursor.batch());
            const auto has_key = [](const kafka::Record& record) { return record.key.has_value(); };
            return SegmentEnd{header->next_offset(), !TRY(visit_records(*header, batch, has_key))};
        }
    }
    return SegmentEnd{base_offset};
}

class CensusTaker {
 public:
    CensusTaker(runtime::FileSystem& files, const std::string& folder, FolderFacts facts)
        : x_files(files), x_folder(folder), x_facts(std::move(facts)) {}

    Result<SegmentCensus> take(const std::vector<runtime::DirectoryEntry>& entries) {
        for (const auto& entry : entries) {
            note(entry);
        }
        x_facts.deleted_by_kafka.merge(find_deletions_by_kafka(entries));
        if (x_census.has_list_file) {
            if (auto list = decode_segment_list(TRY(read(kSegmentListFile)))) {
                x_census.list = x_list = *std::move(list);
                x_facts.is_compacted |= x_list.cleaned_to > 0;
            }
        }
        // An empty list is stored before a log starts anew.
        if (x_has_swap || (x_census.list && x_list.sizes.empty() && !x_facts.was_closed)) {
            return x_census;
        }
        find_tail();
        const SegmentSizes& present = x_census.present;
        for (auto at = present.begin(); at != present.end(); ++at) {
            TRY(at == present.begin() ? check_front(at->first)
                                      : check_gap(std::prev(at)->first, at->first));
        }
        return x_census;
    }

 private:
    void note(const runtime::DirectoryEntry& entry) {
        x_census.has_list_file |= entry.name == kSegmentListFile;
        x_has_small_file |=
            entry.size > 0 && (entry.name == kSegmentListFile || entry.name == kLeaderEpochFile ||
                               entry.name == kPartitionMetadataFile);
        x_has_mark |= entry.name == kTierMarkFile;
        const auto file = parse_segment_file_name(entry.name);
        if (!file || file->suffix == kSnapshotSuffix) {
            return;
        }
        x_has_swap |= file->state == kSwapSuffix;
        if (file->state == kDeletedSuffix) {
            x_facts.deleted.insert(file->base_offset);
        } else if (file->state.empty() && file->suffix == kLogSuffix) {
            x_census.present[file->base_offset] = entry.size;
        } else if (file->state.empty()) {
            x_indexed.insert(file->base_offset);
        }
    }

    Result<std::string> read(std::string_view name) const {
        auto bytes =
            read_replaceable_file(x_files, runtime::join_path(x_folder, name), kCheckpointBytesMax);
        if (!bytes && bytes.error().code == Errc::busy) {
            return fail(bytes.error());
        }
        return bytes ? to_text(*bytes) : std::string();
    }

    Result<BatchCursor> walk(std::int64_t base_offset) const {
        const auto path = runtime::join_path(x_folder, segment_file_name(base_offset, kLogSuffix));
        return BatchCursor(TRY(x_files.open(path, runtime::OpenMode::read)), 0,
                           x_census.present.at(base_offset));
    }

    // Whether a segment has a record at each offset, as far as it is intact.
    Result<bool> is_dense(std::int64_t base_offset) const {
        BatchCursor cursor = TRY(walk(base_offset));
        std::int64_t next = base_offset;
        while (const auto header = TRY(cursor.next_intact())) {
            if (header->base_offset != next || header->record_count <= header->last_offset_delta) {
                return false;
            }
            next = header->next_offset();
        }
        return true;
    }

    // A job that removes old files takes the evidence with the oldest segments. A copy of the .log
    // files alone has no indexes, and Kafka keeps no epochs for the old message formats.
    Result<bool> has_lost_old_files(std::int64_t first) const {
        if (x_has_small_file || x_has_mark || x_indexed.empty()) {
            return false;
        }
        BatchCursor cursor = TRY(walk(first));
        const auto header = TRY(cursor.next_intact());
        return header ? header->magic >= 2 : !orphans_in(0, first).empty();
    }

    // Whether a broker was deleting a segment that began in [first, end).
    bool has_deleted(std::int64_t first, std::int64_t end) const {
        return x_facts.deleted.lower_bound(first) != x_facts.deleted.lower_bound(end);
    }

    // Whether another broker may have merged the listed segments below `next` into this one.
    bool may_have_merged(std::int64_t base_offset, std::int64_t next) const {
        return x_facts.cleaned_to > std::max(x_list.cleaned_to, base_offset) ||
               (x_facts.deleted.contains(base_offset) &&
                has_deleted(std::clamp(x_list.cleaned_to, base_offset + 1, next), next));
    }

    // The last segment below `next` that Kafka has merged into this one, or else this one.
    std::int64_t last_merged_by_kafka(std::int64_t base_offset, std::int64_t next) const {
        const auto& by_kafka = x_facts.deleted_by_kafka;
        const auto end = by_kafka.lower_bound(next);
        return end != by_kafka.begin() && x_facts.deleted.contains(base_offset)
                   ? std::max(base_offset, *std::prev(end))
                   : base_offset;
    }

    SegmentSizes listed_in(std::int64_t first, std::int64_t end) const {
        return {x_list.sizes.lower_bound(first), x_list.sizes.lower_bound(end)};
    }

    // Where the list has no segment between two others, an index is only a leftover.
    SegmentSizes orphans_in(std::int64_t first, std::int64_t end) const {
        SegmentSizes orphans;
        for (auto at = x_indexed.lower_bound(first); at != x_indexed.lower_bound(end); ++at) {
            if (!has_deleted(*at, end) &&
                (x_list.sizes.contains(*at) || !x_list.sizes.contains(end))) {
                orphans.emplace(*at, 0);
            }
        }
        return orphans;
    }

    // Kafka stores the start of every tiered log, and of others only after DeleteRecords.
    bool may_be_tiered_by_kafka() const {
        const std::string path = runtime::join_path(runtime::parent_of(x_folder), kLogStartFile);
        const auto starts = read_offset_checkpoint(x_files, path).value_or(std::nullopt);
        const auto partition = parse_partition_folder(x_folder.substr(x_folder.rfind('/') + 1));
        return starts && partition && starts->contains(*partition);
    }

    bool knows_compactions() const {
        return x_census.list ||
               x_files.exists(runtime::join_path(runtime::parent_of(x_folder), kCleanerFile));
    }

    void find_tail() {
        const std::int64_t last = x_census.present.empty() ? -1 : x_census.present.rbegin()->first;
        SegmentSizes begun = listed_in(last, INT64_MAX);
        begun.merge(orphans_in(last, INT64_MAX));
        if (!begun.empty() && begun.rbegin()->first > last) {
            x_census.missing_tail = begun.rbegin()->first;
        }
    }

    Status check_front(std::int64_t first) {
        x_start =
            std::max(x_facts.log_start, x_list.sizes.empty() ? 0 : x_list.sizes.begin()->first);
        if (x_start >= first) {
            return {};
        }
        const auto epochs = decode_leader_epochs(TRY(read(kLeaderEpochFile)));
        bool is_start_known = false;
        if (epochs && !epochs->entries().empty()) {
            x_start = std::max(x_start, epochs->entries().front().start_offset);
            // A crash may come between a deletion and the write of the epochs, so a list goes first.
            is_start_known = x_facts.was_closed || !x_list.sizes.contains(first);
        }
        if (x_has_mark) {
            const auto mark = decode_tier_mark(TRY(read(kTierMarkFile)));
            x_start = std::max(x_start, mark ? mark->first_segment : 0);
            is_start_known = mark.has_value();
        }
        SegmentSizes lost = x_list.sizes.contains(first) ? listed_in(0, first) : SegmentSizes();
        // Compaction leaves a .deleted file beside the new segment of the same name.
        std::erase_if(lost, [&](const auto& segment) {
            return !x_facts.is_compacted && has_deleted(segment.first, first);
        });
        lost.merge(orphans_in(0, first));
        if (x_start < (lost.empty() ? first : lost.begin()->first) && !has_deleted(0, first) &&
            (is_start_known ? x_has_mark || !may_be_tiered_by_kafka()
                            : has_lost_old_files(first).value_or(false))) {
            lost.emplace(x_start, 0);
        }
        add(lost, first);
        return {};
    }

    // The listed size 0 is unknown, and 1 is that of a segment that was missing.
    void check_size(std::int64_t base_offset, std::int64_t next) {
        const std::uint64_t size = x_census.present.at(base_offset);
        const std::uint64_t listed = x_list.sizes.at(base_offset);
        if (listed > 1 && listed < size && x_list.sizes.contains(next)) {
            x_census.grown.emplace(base_offset, listed);
        }
        if (size == 0 && listed > 0 && base_offset >= x_list.cleaned_to && next > x_start &&
            next <= x_facts.synced_end && !has_deleted(base_offset, next)) {
            x_census.emptied.insert(base_offset);
        }
    }

    Status check_gap(std::int64_t before, std::int64_t next) {
        const std::uint64_t size = x_census.present.at(before);
        SegmentSizes lost = listed_in(before + 1, next);
        const bool is_listed = x_list.sizes.contains(before);
        const bool has_listed_size = is_listed && x_list.sizes.at(before) == size;
        if (has_listed_size && lost.empty() && x_list.sizes.contains(next)) {
            x_census.complete.insert(before);
            return {};
        }
        const bool may_be_merged = may_have_merged(before, next);
        if (!has_listed_size || may_be_merged) {
            lost.clear();
        }
        const std::int64_t last_merged = last_merged_by_kafka(before, next);
        lost.erase(lost.begin(), lost.upper_bound(last_merged));
        if (is_listed && !may_be_merged && last_merged == before) {
            check_size(before, next);
        }
        const std::int64_t cleaned_to = std::max(x_facts.cleaned_to, x_list.cleaned_to);
        lost.merge(orphans_in(before + 1, next));
        const bool may_be_dense = (!x_facts.is_untouched || x_census.has_list_file) && size > 0 &&
                                  next > cleaned_to && next - before <= INT32_MAX &&
                                  !has_deleted(before, next);
        if (lost.empty() && !may_be_dense) {
            return {};
        }
        const auto end = read_segment_end(x_files, x_folder, before, size);
        if (!end && end.error().code == Errc::busy) {
            return fail(end.error());
        }
        lost.erase(lost.begin(), lost.lower_bound(end ? end->offset : before));
        if (lost.empty() && may_be_dense && end &&
            end->offset < std::min(next, x_facts.synced_end)) {
            if (end->has_keyless_record && !x_facts.is_compacted) {
                lost.emplace(end->offset, 0);
            } else if (end->offset >= cleaned_to && knows_compactions() &&
                       is_dense(before).value_or(false) && is_dense(next).value_or(false)) {
                x_census.doubtful.emplace(before, end->offset);
            }
        }
        if (!lost.empty() && lost.begin()->first < x_facts.synced_end) {
            add(lost, next);
        }
        return {};
    }

    // Leaves out the segments that end at or below the log start.
    void add(const SegmentSizes& lost, std::int64_t end) {
        for (auto at = lost.rbegin(); at != lost.rend() && end > x_start; ++at) {
            end = x_census.missing.insert(*at).first->first;
        }
    }

    runtime::FileSystem& x_files;
    const std::string& x_folder;
    FolderFacts x_facts;
    SegmentCensus x_census;
    SegmentList x_list;
    std::set<std::int64_t> x_indexed;
    bool x_has_swap = false;  // a start settles those files first
    bool x_has_small_file = false;
    bool x_has_mark = false;
    std::int64_t x_start = 0;  // the offsets below it were deleted, or are in the bucket
};

}  // namespace

std::set<std::int64_t> find_deletions_by_kafka(
    const std::vector<runtime::DirectoryEntry>& entries) {
    std::set<std::int64_t> bases;
    for (const auto& entry : entries) {
        const auto file = entry.name.ends_with(kDeletedSuffix) ? parse_segment_file_name(entry.name)
                                                               : std::nullopt;
        if (file && file->suffix == kSnapshotSuffix) {
            bases.insert(file->base_offset);
        }
    }
    return bases;
}

Result<SegmentCensus> take_census(runtime::FileSystem& files, const std::string& folder,
                                  const std::vector<runtime::DirectoryEntry>& entries,
                                  FolderFacts facts) {
    return CensusTaker(files, folder, std::move(facts)).take(entries);
}

}  // namespace millrace::broker::log
