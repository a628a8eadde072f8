#include "broker/log/partition/batch_window.h"

#include <algorithm>

namespace millrace::broker::log {

std::optional<Instant> BatchWindow::reading_since() const {
    return x_read != nullptr && !x_read->is_done() ? std::optional(x_started_at) : std::nullopt;
}

bool BatchWindow::holds(const Wanted& wanted) const {
    const ReadRequest& had = x_request.range;
    if (!x_records || x_request.with_aborted != wanted.with_aborted) {
        return false;
    }
    if (x_records->batches.empty()) {
        return had.offset == wanted.offset && had.upper_bound == wanted.upper_bound;
    }
    const std::int64_t rest = x_records->end_offset - wanted.offset;
    const bool is_outdated = !ends_before_bound() && had.upper_bound < wanted.upper_bound &&
                             rest < wanted.records && x_started_at < wanted.since;
    return wanted.offset >= std::min(had.offset, x_records->batches.front().base_offset) &&
           rest > 0 && !is_outdated;
}

// A window has room for two fetches, and grows while consumers that are behind use all of it.
std::uint32_t BatchWindow::next_size(const Wanted& wanted) const {
    if (x_records && ends_before_bound() && wanted.offset >= x_records->end_offset &&
        x_records->size >= x_request.range.max_bytes / 2) {
        return std::min(x_request.range.max_bytes * 2, kBytesMax);
    }
    const std::int64_t records = std::min<std::int64_t>(wanted.records, kBytesUsual);
    return static_cast<std::uint32_t>(
        std::clamp<std::int64_t>(2 * records * x_record_bytes, kBytesMin, kBytesUsual));
}

void BatchWindow::keep(Records records) {
    if (!records.batches.empty()) {
        x_record_bytes = records.size / (records.end_offset - records.batches.front().base_offset);
    }
    x_records = std::move(records);
}

Result<bool> BatchWindow::cover(PartitionLog& log, const Wanted& wanted, Instant now) {
    if (reading_since()) {
        return false;
    }
    if (const auto read = std::exchange(x_read, nullptr)) {
        Result<Records>& outcome = *read->x_outcome;
        if (outcome) {
            keep(std::move(*outcome));
            x_cached_at = read->x_done_at;
        } else if (outcome.error().code != Errc::conflict &&
                   x_request.range.offset == wanted.offset) {
            return fail(outcome.error());
        }
    }
    if (holds(wanted)) {
        return true;
    }
    const std::uint32_t bytes = next_size(wanted);
    x_records.reset();
    x_started_at = x_cached_at = now;
    x_request = {.range = {.offset = wanted.offset,
                           .upper_bound = wanted.upper_bound,
                           .max_bytes = bytes,
                           .whole_batch_min = true},
                 .with_aborted = wanted.with_aborted,
                 .prefers_memory = true,
                 .may_verify_on_loop = true,
                 .lists_batches = true};
    RecordReader reader(log);
    auto fresh = reader.find_fresh(x_request);
    if (!fresh && fresh.error().code == Errc::would_block) {
        x_read = reader.start(x_request);
        x_read->when_done(x_on_read);
        return false;
    }
    keep(TRY(std::move(fresh)));
    return true;
}

std::span<const ListedBatch>::iterator BatchWindow::find(std::int64_t offset) const {
    return std::ranges::upper_bound(std::span(x_records->batches), offset, {},
                                    &ListedBatch::end_offset);
}

std::span<const ListedBatch> BatchWindow::batches(std::int64_t offset, std::uint64_t bytes_max,
                                                  std::size_t batches_min) const {
    const std::span rest(find(offset), std::span(x_records->batches).end());
    const auto end = std::ranges::partition_point(rest, [&](const ListedBatch& batch) {
        return batch.position + batch.size - rest.front().position <= bytes_max;
    });
    const auto fitting = static_cast<std::size_t>(end - rest.begin());
    return rest.first(std::min(std::max(fitting, batches_min), rest.size()));
}

Records BatchWindow::cut(PartitionLog& log, std::int64_t first_offset,
                         std::int64_t last_offset) const {
    const ListedBatch& last = *find(last_offset);
    const std::uint64_t begin = find(first_offset)->position;
    const std::uint64_t end = last.position + last.size;
    Records part{.size = static_cast<std::uint32_t>(end - begin), .end_offset = last.end_offset};
    std::uint64_t at = x_records->file_bytes;
    if (begin < at) {
        part.file = x_records->file;
        part.position = x_records->position + begin;
        part.file_bytes = static_cast<std::uint32_t>(std::min(end, at) - begin);
    }
    for (const SharedBytes& piece : x_records->memory) {
        const std::uint64_t from = std::max(begin, at);
        const std::uint64_t to = std::min(end, at + piece.size());
        if (from < to) {
            part.memory.push_back(piece.slice(from - at, to - from));
        }
        at += piece.size();
    }
    return *RecordReader(log).lend(std::move(part), x_cached_at);
}

void BatchWindow::clear() {
    x_records.reset();
    x_read.reset();
}

}  // namespace millrace::broker::log
