#include "broker/log/partition/index_repair.h"

#include <algorithm>

#include "broker/log/format/file_names.h"
#include "broker/log/segment/segment_walk.h"
#include "lib/base/log.h"

namespace millrace::broker::log {

namespace {

// Whether the listing shows that the offset index or the time index is missing or cut short.
Result<bool> lacks_search_indexes(Segment& segment, const SegmentFiles& files) {
    if (!files.offset_index_bytes || *files.offset_index_bytes % OffsetIndex::kEntryBytes != 0 ||
        !files.time_index_bytes || *files.time_index_bytes % TimeIndex::kEntryBytes != 0) {
        return true;
    }
    if (*files.time_index_bytes > 0 || segment.size() == 0) {
        return false;
    }
    // Only records without timestamps leave the time index of a closed segment empty.
    const auto first = TRY(SegmentWalk(segment).next());
    return first && first->max_timestamp >= 0;
}

class IndexRepair {
 public:
    IndexRepair(LogParts& log, ProducerReplay& producers, const FolderContent& content,
                bool is_untouched)
        : x_log(log), x_producers(producers), x_content(content), x_is_untouched(is_untouched) {}

    Status check(SegmentSet::Iterator at) {
        Segment& segment = *at->second;
        const SegmentFiles& files = x_content.segments.at(at->first);
        const auto next = std::next(at);
        const std::int64_t end = next == x_log.segments().end() ? kNoLimit : next->first;
        const bool lacks_others = TRY(lacks_search_indexes(segment, files));
        const auto stored = TRY(read_sound_aborts(segment, end));
        const bool is_damaged =
            !stored || files.txn_index_bytes.value_or(0) % TxnIndex::kEntryBytes != 0;
        const bool is_in_doubt =
            files.is_missing || x_content.late_txn_indexes.contains(at->first) ||
            (!files.txn_index_bytes && segment.size() > 0 && TRY(may_have_lost_txn_index()));
        // The transaction index comes first, so that a crash in between leaves the reason to try
        // again.
        if (lacks_others || is_damaged || is_in_doubt) {
            TRY(rebuild_txn_index(segment, end, stored.value_or(std::vector<AbortedEntry>{}),
                                  is_damaged));
        }
        return lacks_others ? segment.ensure_indexes(x_log.config().index_interval_bytes)
                            : Status{};
    }

    std::int64_t last_unread() const { return x_last_unread; }

 private:
    // A segment without aborted transactions need not have the file. It is looked for only in a log
    // that is known to have transactions, or of which nothing is known.
    Result<bool> may_have_lost_txn_index() {
        return !x_is_untouched && (TRY(has_transactions()) || x_producers.snapshots().empty());
    }

    Result<bool> has_transactions() {
        if (x_has_transactions) {
            return *x_has_transactions;
        }
        x_has_transactions = std::ranges::any_of(x_content.segments, [](const auto& segment) {
            return segment.second.txn_index_bytes.has_value();
        });
        if (!*x_has_transactions && !x_producers.snapshots().empty()) {
            TRY(x_producers.load_snapshot(kNoLimit));
            x_has_transactions = x_producers.state().has_transactions();
            x_replayed_to.reset();
        }
        return *x_has_transactions;
    }

    // Without snapshots the state of the last rebuild is carried on, so that no batch is read
    // twice.
    Status set_producers_at(std::int64_t offset) {
        const auto snapshot = x_producers.snapshots().upper_bound(x_replayed_to.value_or(0));
        const bool has_nearer = snapshot != x_producers.snapshots().end() && *snapshot <= offset;
        TRY(x_replayed_to && !has_nearer ? x_producers.replay(*x_replayed_to, offset)
                                         : x_producers.rebuild(offset));
        x_producers.note_replicated(offset);
        return {};
    }

    Status rebuild_txn_index(Segment& segment, std::int64_t end,
                             const std::vector<AbortedEntry>& stored, bool is_damaged) {
        const bool is_transactional = TRY(has_transactions());
        TRY(set_producers_at(segment.base_offset()));
        std::vector<AbortedEntry> found;
        TRY(x_producers.replay(segment.base_offset(), end, &found));
        x_replayed_to = end;
        // Markers may be lost in damage, and then the stored entries know better.
        const std::int64_t unread = x_producers.state().last_unread();
        x_last_unread = std::max(x_last_unread, unread);
        found = unread >= 0 ? merge_aborts(stored, found) : merge_aborts(found, stored);
        if (is_damaged || found.size() != stored.size()) {
            log_warning("log", "{} was missing or damaged, and is built again with {} entries",
                        segment.path(kTxnIndexSuffix), found.size());
        }
        x_log.durability().note_unsynced({.directory = true});
        if (is_damaged || found != stored) {
            return segment.txn_index().replace(found);
        }
        if (is_transactional) {  // an empty file spares the next start this search
            TRY(x_log.context().files.open(segment.path(kTxnIndexSuffix),
                                           runtime::OpenMode::create));
        }
        return {};
    }

    LogParts& x_log;
    ProducerReplay& x_producers;
    const FolderContent& x_content;
    bool x_is_untouched;
    std::int64_t x_last_unread = -1;
    std::optional<bool> x_has_transactions;
    std::optional<std::int64_t> x_replayed_to;  // the producer state is that at this offset
};

}  // namespace

Result<std::optional<std::vector<AbortedEntry>>> read_sound_aborts(const Segment& segment,
                                                                   std::int64_t end_offset) {
    auto entries = segment.txn_index().all();
    if (!entries && entries.error().code == Errc::malformed) {
        return std::nullopt;
    }
    std::vector<AbortedEntry> aborts = TRY(std::move(entries));
    std::int64_t least = segment.base_offset();
    for (const AbortedEntry& entry : aborts) {
        if (entry.producer_id < 0 || entry.first_offset < 0 ||
            entry.first_offset >= entry.last_offset || entry.last_offset < least ||
            entry.last_offset >= end_offset || entry.last_stable_offset > entry.last_offset + 1) {
            return std::nullopt;
        }
        least = entry.last_offset + 1;
    }
    return aborts;
}

std::vector<AbortedEntry> merge_aborts(const std::vector<AbortedEntry>& preferred,
                                       const std::vector<AbortedEntry>& others) {
    std::vector<AbortedEntry> merged;
    std::ranges::set_union(preferred, others, std::back_inserter(merged), {},
                           &AbortedEntry::last_offset, &AbortedEntry::last_offset);
    return merged;
}

Result<std::int64_t> repair_indexes(LogParts& log, ProducerReplay& producers,
                                    const FolderContent& content, SegmentSet::Iterator last,
                                    bool is_untouched) {
    IndexRepair repair(log, producers, content, is_untouched);
    for (auto at = log.segments().begin(); at != last; ++at) {
        TRY(repair.check(at));
    }
    return repair.last_unread();
}

}  // namespace millrace::broker::log
