#include "broker/link/model/log_comparison.h"

#include <algorithm>

#include "broker/link/partition/copy.h"

namespace millrace::broker::link {
namespace {

// After so many batches in a row that cannot be compared, the logs count as different.
constexpr int kUncomparedMax = 64;

// The first batch from `at` on that can be compared, if it is the same in both logs.
jobs::Job<FoundBatch> next_common_batch(const ComparedLog& own, const ComparedLog& source,
                                        const std::optional<mirror::CutOver>& cut_over,
                                        std::int64_t at) {
    for (int passed = 0; passed < kUncomparedMax && at < own.end; ++passed) {
        const FoundBatch ours = CO_TRY(co_await own.batch_at(at));
        if (!ours || ours->next_offset() > source.end) {
            break;
        }
        FoundBatch theirs;
        if (ours->last_offset() >= source.start) {
            theirs = CO_TRY(co_await source.batch_at(ours->last_offset()));
        }
        const bool overlaps = theirs && theirs->base_offset <= ours->last_offset();
        if (overlaps && mirror::difference(*ours, *theirs)) {
            break;
        }
        if ((overlaps && theirs->crc == ours->crc) ||
            (cut_over && ours->next_offset() <= cut_over->offset &&
             ours->leader_epoch <= cut_over->epoch)) {
            co_return ours;
        }
        at = std::max(ours->next_offset(), theirs ? theirs->base_offset : source.start);
    }
    co_return FoundBatch();
}

}  // namespace

// Most tails are short, so the search begins at the end and takes growing steps.
jobs::Job<Comparison> compare_logs(ComparedLog own, ComparedLog source,
                                   std::optional<mirror::CutOver> cut_over) {
    Comparison found{.common_end = own.start, .own_end = own.end};
    std::int64_t& low = found.common_end;
    std::int64_t high = std::min(own.end, source.end);
    for (std::int64_t step = 1; low < high;) {
        std::int64_t at = cut_over ? cut_over->offset : -1;
        if (at < low || at >= high) {
            at = std::max(high - step, low + (high - low) / 2);
            step = std::min(step, INT64_MAX / 16) * 16;
        }
        const FoundBatch common = CO_TRY(co_await next_common_batch(own, source, cut_over, at));
        if (common) {
            low = std::min(common->next_offset(), own.end);
            found.common_time = common->max_timestamp;
        } else {
            high = at;
        }
    }
    found.tail = own.end - low;
    // A log that has nothing in common begins anew, so that it gets all of the source's records.
    if (!found.common_time && own.start != source.start &&
        own.start > std::min(cut_over ? cut_over->offset : 0, source.end)) {
        low = 0;
    }
    co_return found;
}

}  // namespace millrace::broker::link
