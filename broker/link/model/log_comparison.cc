#include "broker/link/model/log_comparison.h"

#include <algorithm>

#include "broker/link/partition/copy.h"

namespace millrace::broker::link {
namespace {

// After so many batches in a row that cannot be compared, the logs count as different.
constexpr int kUncomparedMax = 64;

struct LogSearch {
    ComparedLog own;
    ComparedLog source;
    std::optional<mirror::CutOver> cut_over;
    bool trusts_removed = false;  // what the source has removed before the cut-over is common

    struct Verdict {
        FoundBatch batch = std::nullopt;
        bool is_common = false;
        std::int64_t next = 0;  // where the batch behind it, or behind those passed, is found
    };
    // The first batch from `at` on that can be compared, among the next `count`.
    jobs::Job<Verdict> judge(std::int64_t at, int count);
    jobs::Job<> raise_common_end(Comparison& found);
};

jobs::Job<LogSearch::Verdict> LogSearch::judge(std::int64_t at, int count) {
    for (; count > 0 && at < own.end; --count) {
        const FoundBatch ours = CO_TRY(co_await own.batch_at(at));
        if (!ours || ours->next_offset() > source.end) {
            co_return Verdict{.next =
                                  ours.transform(&log::BatchHeader::next_offset).value_or(at + 1)};
        }
        FoundBatch theirs;
        if (ours->last_offset() >= source.start) {
            theirs = CO_TRY(co_await source.batch_at(std::max(ours->base_offset, source.start)));
        }
        const bool was_copied = cut_over && ours->next_offset() <= cut_over->offset &&
                                ours->leader_epoch <= cut_over->epoch;
        const bool overlaps = theirs && theirs->base_offset <= ours->last_offset();
        if (overlaps && mirror::difference(*ours, *theirs)) {
            if (was_copied) {
                cut_over.reset();  // one side has gone back since
            }
            co_return Verdict{ours, false};
        }
        if (overlaps ? was_copied || theirs->crc == ours->crc : was_copied && trusts_removed) {
            co_return Verdict{ours, true, ours->next_offset()};
        }
        at = std::max(ours->next_offset(), theirs ? theirs->base_offset : source.start);
    }
    co_return Verdict{.next = at};
}

// Most tails are short, so the search begins at the end and takes growing steps.
jobs::Job<> LogSearch::raise_common_end(Comparison& found) {
    std::int64_t& low = found.common_end;
    std::int64_t high = std::min(own.end, source.end);
    for (std::int64_t step = 1; low < high;) {
        std::int64_t at = cut_over ? cut_over->offset : -1;
        if (at < low || at >= high) {
            at = std::max(high - step, low + (high - low) / 2);
            step = std::min(step, INT64_MAX / 16) * 16;
        }
        const Verdict next = CO_TRY(co_await judge(at, kUncomparedMax));
        if (next.batch && next.is_common) {
            low = std::min(next.batch->next_offset(), own.end);
            found.common_time = next.batch->max_timestamp;
        } else {
            high = at;
        }
    }
    co_return {};
}

}  // namespace

jobs::Job<Comparison> compare_logs(ComparedLog own, ComparedLog source,
                                   std::optional<mirror::CutOver> cut_over, std::int64_t samples) {
    cut_over = cut_over && cut_over->offset <= source.end ? cut_over : std::nullopt;
    LogSearch search{own, source, cut_over};
    std::int64_t at = std::max(own.start, source.start);
    const std::int64_t end = std::min(own.end, source.end);
    Comparison found{.common_end = own.start, .own_end = own.end};
    while (samples > 0 && at < end && !search.cut_over) {
        const LogSearch::Verdict next = CO_TRY(co_await search.judge(at, 1));
        if (next.batch && !next.is_common) {
            search.source.end = next.batch->base_offset;
            break;
        }
        const bool takes_all = own.reads_ahead() && source.reads_ahead();
        at = std::max(next.next, takes_all ? at + 1 : at + (end - at) / samples--);
        if (at > next.next) {
            found.sampled_from = std::min(found.sampled_from, next.next);
        }
    }
    CO_TRY(co_await search.raise_common_end(found));
    if (search.cut_over && found.common_end < search.cut_over->offset) {
        search.trusts_removed = true;
        CO_TRY(co_await search.raise_common_end(found));
    }
    // The search has disproved the cut-over that spared the logs the comparison from their start.
    if (cut_over && !search.cut_over) {
        co_return co_await compare_logs(own, source, std::nullopt, samples);
    }
    found.tail = own.end - found.common_end;
    // A log that has nothing in common begins anew, so that it gets all of the source's records.
    if (!found.common_time && own.start != source.start &&
        own.start > std::min(source.start, search.cut_over ? search.cut_over->offset : 0)) {
        found.common_end = 0;
    }
    co_return found;
}

}  // namespace millrace::broker::link
