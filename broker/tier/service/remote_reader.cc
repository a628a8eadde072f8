#include "broker/tier/service/remote_reader.h"

#include <algorithm>

#include "broker/log/format/batch_records.h"
#include "broker/log/segment/log_view.h"

namespace millrace::broker::tier {
namespace {

// A fetch gets at most so many blocks of a partition, however much room it has.
constexpr std::size_t kBlocksPerReadMax = 8;

struct Taken {
    BytesView batches = {};
    std::int64_t end_offset = 0;  // of what was taken or passed
    bool is_whole_rest = false;   // the read may go on with the next block
};

// The batches of a verified block that a read wants, if `room` bytes are left in it.
Taken take_batches(BytesView block, const log::RemoteRead& request, std::uint64_t room,
                   bool is_first) {
    const log::ReadRequest& range = request.range;
    Taken taken{.end_offset = range.offset};
    for (std::size_t at = 0; at < block.size();) {
        const log::BatchHeader header = log::parse_batch_header(block.subspan(at)).value();
        if (header.next_offset() > range.upper_bound) {
            return taken;
        }
        const bool leads = is_first && taken.batches.empty();
        const bool is_passed_empty = leads && request.skips_empty_batches && header.magic >= 2 &&
                                     header.size == log::kBatchHeaderBytes &&
                                     header.next_offset() < range.upper_bound;
        if (header.next_offset() > range.offset && !is_passed_empty) {
            const std::size_t size = taken.batches.size() + header.size;
            if (size > room && !(leads && range.whole_batch_min)) {
                return taken;
            }
            taken.batches = block.subspan(at - taken.batches.size(), size);
            taken.end_offset = header.next_offset();
        }
        at += header.size;
    }
    taken.is_whole_rest = true;
    return taken;
}

// Adds the transactions of an index that overlap a range. Returns true if no later one can.
bool add_aborted_of(const bucket::SegmentIndex& index, std::int64_t first_offset,
                    std::int64_t end_offset, std::int64_t markers_end,
                    std::vector<log::AbortedTransaction>& found) {
    for (auto entry = std::ranges::lower_bound(index.aborted, first_offset, {},
                                               &log::AbortedEntry::last_offset);
         entry != index.aborted.end() && entry->last_offset < markers_end; ++entry) {
        if (entry->first_offset < end_offset) {
            found.push_back({entry->producer_id, entry->first_offset});
        }
        if (entry->last_stable_offset >= end_offset) {
            return true;
        }
    }
    return false;
}

}  // namespace

// The head that a follower knows may name objects that are gone, or lack the latest ones.
template <class T, class Attempt>
Job<T> RemoteReader::with_current_head(Attempt attempt) {
    Result<T> result = co_await attempt();
    if (result || result.error().code != Errc::not_found || !x_catalog.head()) {
        co_return result;
    }
    const bucket::Stamp tried = x_catalog.head()->committed;
    CO_TRY(co_await x_catalog.read_head());
    if (x_catalog.head()->committed == tried && x_catalog.kept() == nullptr) {
        co_return result;
    }
    co_return co_await attempt();
}

Job<log::RemoteRecords> RemoteReader::read(log::RemoteRead request) {
    return with_current_head<log::RemoteRecords>([this, request] { return try_read(request); });
}

Job<log::RemoteSearch> RemoteReader::search(std::optional<std::int64_t> timestamp) {
    return with_current_head<log::RemoteSearch>(
        [this, timestamp] { return try_search(timestamp); });
}

Job<log::RemoteRecords> RemoteReader::try_read(log::RemoteRead request) {
    const std::int64_t first_offset = request.range.offset;
    const std::int64_t bound = request.range.upper_bound;
    const LogInBucket log = CO_TRY(co_await x_catalog.find_log(first_offset + 1));
    request.range.upper_bound = std::min(bound, log.end);
    log::RemoteRecords records{.end_offset = first_offset};
    // Compaction may have left gaps before the topic was tiered.
    while (records.pieces.empty() && records.end_offset < request.range.upper_bound) {
        request.range.offset = records.end_offset;
        const SegmentRun run =
            CO_TRY(co_await x_catalog.segments_at(*log.lineage, request.range.offset));
        records = CO_TRY(co_await read_segment(run.segments.front(), request));
        if (records.pieces.empty() && records.end_offset == request.range.offset) {
            // The first batch is too large, or the read is put off.
            co_return log::RemoteRecords{.end_offset = first_offset};
        }
    }
    if (records.pieces.empty()) {
        const std::int64_t needed = std::min(bound, CO_TRY(x_catalog.log())->local_start_offset());
        CO_TRY(co_await x_catalog.find_log(needed));
        co_return records;
    }
    if (request.with_aborted) {
        records.aborted = CO_TRY(co_await find_aborted(log, first_offset, records.end_offset));
    }
    std::uint64_t bytes = 0;
    for (const SharedBytes& piece : records.pieces) {
        bytes += piece.size();
    }
    x_catalog.counters().fetched_bytes += bytes;
    x_ahead.note_read(log, first_offset, records.end_offset, bytes);
    co_return records;
}

// If the segment has nothing for the reader, the result ends where the segment does.
Job<log::RemoteRecords> RemoteReader::read_segment(bucket::RemoteSegment segment,
                                                   log::RemoteRead request) {
    ObjectCache& cache = x_catalog.context().cache;
    const SegmentPlace place = x_catalog.place_of(segment);
    const auto index = CO_TRY(co_await cache.index(place));
    // An empty batch at the end of a segment is passed too, unless it ends what may be read.
    const bool skips_to_end = request.skips_empty_batches && !segment.is_cut;
    const std::int64_t end = std::min(request.range.upper_bound, segment.end_offset);
    request.range.upper_bound = skips_to_end ? request.range.upper_bound : end;
    log::RemoteRecords records{.end_offset = request.range.offset};
    std::uint64_t room = request.range.max_bytes;
    for (const bucket::Block& block :
         std::span(index->blocks).subspan(index->block_at(request.range.offset))) {
        const bool is_first = records.pieces.empty();
        if (!is_first &&
            (block.size > room || records.end_offset >= end ||
             records.pieces.size() == kBlocksPerReadMax || !cache.has(segment, block))) {
            co_return records;
        }
        if (request.may_be_put_off && !cache.admits(segment, block)) {
            co_return records;
        }
        const SharedBytes bytes = CO_TRY(co_await cache.block(place, block));
        const Taken taken = take_batches(bytes.view(), request, room, is_first);
        if (!taken.batches.empty()) {
            // A small piece must not keep its whole block in memory.
            records.pieces.push_back(2 * taken.batches.size() < bytes.size()
                                         ? SharedBytes::copy_of(taken.batches)
                                         : bytes.slice(taken.batches));
            records.end_offset = taken.end_offset;
            room -= std::min<std::uint64_t>(room, taken.batches.size());
        }
        if (!taken.is_whole_rest) {
            co_return records;
        }
        cache.release(segment.stamp, block);
    }
    records.end_offset = records.pieces.empty() ? end : records.end_offset;
    co_return records;
}

// The marker of a transaction may lie in any later segment, and also on the disk.
Job<RemoteReader::Aborted> RemoteReader::find_aborted(LogInBucket log, std::int64_t first_offset,
                                                      std::int64_t end_offset) {
    Aborted found;
    std::int64_t next = first_offset;
    while (next < log.end) {
        const SegmentRun run = CO_TRY(co_await x_catalog.segments_at(*log.lineage, next));
        for (const bucket::RemoteSegment& segment : run.segments) {
            next = std::min(segment.end_offset, log.end);
            if (segment.aborted_count > 0) {
                const auto index =
                    CO_TRY(co_await x_catalog.context().cache.index(x_catalog.place_of(segment)));
                if (add_aborted_of(*index, first_offset, end_offset, next, found)) {
                    co_return found;
                }
            }
            if (segment.end_offset <= log.end && segment.stable_offset >= end_offset) {
                co_return found;
            }
            if (next == log.end) {
                break;
            }
        }
    }
    const Aborted local = CO_TRY(co_await find_local_aborted(next, end_offset));
    found.insert(found.end(), local.begin(), local.end());
    co_return found;
}

Job<RemoteReader::Aborted> RemoteReader::find_local_aborted(std::int64_t marker_offset,
                                                            std::int64_t end_offset) {
    const auto found = std::make_shared<Aborted>();
    const auto find = [=](log::LogView& view) -> Status {
        if (marker_offset < view.segments().local_start_offset()) {
            return fail(Errc::not_found, "the bucket lacks the end of a transaction");
        }
        *found = TRY(view.aborted_transactions(marker_offset, end_offset));
        return {};
    };
    CO_TRY(co_await x_catalog.look_up(
        {.first_offset = marker_offset, .last_offset = marker_offset, .with_aborted = true}, find));
    co_return std::move(*found);
}

Job<log::RemoteSearch> RemoteReader::try_search(std::optional<std::int64_t> timestamp) {
    const std::int64_t local_start = CO_TRY(x_catalog.log())->local_start_offset();
    if (const auto& head = x_catalog.head(); head && timestamp > head->newest_millis &&
                                             head->figures.end >= local_start &&
                                             x_catalog.head_fits(*CO_TRY(x_catalog.log()))) {
        co_return log::RemoteSearch{.end = head->figures.end};
    }
    const LogInBucket log = CO_TRY(co_await x_catalog.find_log(local_start));
    const auto is_on_disk = [this](std::int64_t offset) {
        const auto own = x_catalog.log();
        return own && offset >= (*own)->local_start_offset();
    };
    const Wanted wanted{timestamp.value_or(log.lineage->max_timestamp()),
                        std::max(CO_TRY(x_catalog.log())->log_start_offset(), log.lineage->start),
                        log.end};
    for (std::int64_t next = wanted.first_offset; next < log.end && wanted.timestamp >= 0;) {
        if (is_on_disk(next)) {
            co_return log::RemoteSearch{.end = next};
        }
        const bucket::PageEntry* page = bucket::page_at(*log.lineage, next);
        if (page != nullptr && page->max_timestamp < wanted.timestamp) {
            next = page->end_offset;
            continue;
        }
        const SegmentRun run = CO_TRY(co_await x_catalog.segments_at(*log.lineage, next));
        for (const bucket::RemoteSegment& segment : run.segments) {
            if (is_on_disk(next)) {
                break;
            }
            next = segment.end_offset;
            if (const Found found = CO_TRY(co_await search_segment(segment, wanted))) {
                co_return log::RemoteSearch{found, log.end};
            }
        }
    }
    co_return log::RemoteSearch{.end = log.end};
}

Job<RemoteReader::Found> RemoteReader::search_segment(bucket::RemoteSegment segment,
                                                      Wanted wanted) {
    if (segment.max_timestamp < wanted.timestamp || segment.base_offset >= wanted.end_offset) {
        co_return Found();
    }
    TierContext& context = x_catalog.context();
    const SegmentPlace place = x_catalog.place_of(segment);
    const auto index = CO_TRY(co_await context.cache.index(place));
    wanted.first_offset = std::max(wanted.first_offset, segment.base_offset);
    wanted.end_offset = std::min(wanted.end_offset, segment.end_offset);
    for (const bucket::Block& block :
         std::span(index->blocks).subspan(index->block_at(wanted.first_offset))) {
        if (block.max_timestamp >= wanted.timestamp) {
            const SharedBytes bytes = CO_TRY(co_await context.cache.block(place, block));
            auto searched = context.store.compute<Found>(
                [bytes, wanted] { return search_block(bytes.view(), wanted); });
            if (const Found found = CO_TRY(co_await searched)) {
                co_return found;
            }
        }
        if (block.end_offset >= wanted.end_offset) {
            break;
        }
    }
    co_return Found();
}

Result<RemoteReader::Found> RemoteReader::search_block(BytesView batches, const Wanted& wanted) {
    Found found;
    while (!batches.empty() && !found) {
        const log::BatchHeader header = log::parse_batch_header(batches).value();
        const auto visit = [&](const kafka::Record& record) {
            if (record.timestamp >= wanted.timestamp && record.offset >= wanted.first_offset &&
                record.offset < wanted.end_offset) {
                found = {record.timestamp, record.offset, header.leader_epoch};
            }
            return !found;
        };
        if (header.max_timestamp >= wanted.timestamp &&
            header.last_offset() >= wanted.first_offset) {
            TRY(log::visit_records(header, batches.first(header.size), visit));
        }
        batches = batches.subspan(header.size);
    }
    return found;
}

}  // namespace millrace::broker::tier
