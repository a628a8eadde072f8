#include "broker/queue/delivery/share_partition.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "lib/base/check.h"

namespace millrace::broker::queue {
namespace {

using kafka::ErrorCode;
using Why = GivenUp::Why;

constexpr std::int64_t kNoOffsetLimit = std::numeric_limits<std::int64_t>::max();
// Far above every delivery limit, and far below an overflow.
constexpr std::int16_t kStoredDeliveriesMax = 1000;

// The end of the deliverable batches that follow the first without a gap. The search stops with the
// batch that reaches the offset `until`.
std::int64_t end_of_run(std::span<const log::ListedBatch> batches, std::int64_t until) {
    std::int64_t end = batches.front().end_offset;
    for (const log::ListedBatch& batch : batches.subspan(1)) {
        if (end >= until || batch.base_offset != end || batch.is_aborted) {
            break;
        }
        end = batch.end_offset;
    }
    return end;
}

}  // namespace

// One call of acquire.
struct SharePartition::Acquisition {
    const Demand& demand;
    std::span<const log::ListedBatch> batches;  // the first one holds the offset in question
    Instant lock_end;
    std::int64_t wanted = 0;  // records that are still to be acquired
    std::vector<AcquiredRange> acquired = {};
};

SharePartition::SharePartition(std::int64_t start_offset,
                               std::span<const share_state::StateBatch> stored)
    : x_start(start_offset), x_end(start_offset), x_stored_start(start_offset) {
    for (const share_state::StateBatch& batch : stored) {
        const std::int64_t first = std::max(batch.first_offset, x_end);
        if (first > batch.last_offset || batch.last_offset == kNoOffsetLimit) {
            continue;
        }
        append(first, {});
        const bool is_done = batch.delivery_state >= std::to_underlying(State::acknowledged);
        const auto count = std::clamp<std::int16_t>(batch.delivery_count, 0, kStoredDeliveriesMax);
        const State done = share_state::is_archiving(batch) ? State::archiving : State::archived;
        append(batch.last_offset + 1, {.state = is_done ? done : State::available,
                                       .deliveries = count,
                                       .portion_first = first,
                                       .portion_end = batch.last_offset + 1});
    }
    settle();
}

void SharePartition::append(std::int64_t end, const Facts& facts) {
    if (end > x_end) {
        x_ranges.emplace_hint(x_ranges.end(), std::exchange(x_end, end), Range{end, facts});
    }
}

SharePartition::Ranges::iterator SharePartition::split(std::int64_t offset) {
    const auto above = x_ranges.lower_bound(offset);
    if (offset == x_end || (above != x_ranges.end() && above->first == offset)) {
        return above;
    }
    Range& below = std::prev(above)->second;
    return x_ranges.emplace_hint(above, offset,
                                 Range{std::exchange(below.end, offset), below.facts});
}

std::int64_t SharePartition::first_available(std::int64_t from) const {
    const auto found = std::find_if(x_ranges.lower_bound(from), x_ranges.end(), [](auto& entry) {
        return entry.second.facts.state == State::available;
    });
    return found == x_ranges.end() ? x_end : found->first;
}

void SharePartition::settle() {
    x_next = x_end;
    x_available = 0;
    x_absent = 0;
    x_archiving = 0;
    x_begins_archiving = false;
    x_next_expiry.reset();
    Range* previous = nullptr;
    for (auto at = x_ranges.begin(); at != x_ranges.end();) {
        auto& [first, range] = *at;
        Facts& facts = range.facts;
        if (is_finished(facts.state) && previous == nullptr) {
            x_start = range.end;
            at = x_ranges.erase(at);
            continue;
        }
        if (is_finished(facts.state) && !facts.is_unwritten && !facts.is_being_written) {
            facts = {.state = facts.state};
        }
        x_begins_archiving |= facts.next_state == State::archiving;
        if (facts.state == State::available) {
            x_next = std::min(x_next, first);
            x_available += range.end - first;
        } else if (facts.state == State::absent) {
            x_absent += range.end - first;
        } else if (facts.state == State::archiving) {
            x_archiving += range.end - first;
        } else if (facts.state == State::acquired && facts.write == 0) {
            x_next_expiry = std::min(facts.lock_end, x_next_expiry.value_or(facts.lock_end));
        }
        if (previous != nullptr && previous->facts == facts) {
            previous->end = range.end;
            at = x_ranges.erase(at);
        } else {
            previous = &range;
            ++at;
        }
    }
}

std::int64_t SharePartition::acquirable_below(std::int64_t offset) const {
    const std::int64_t allowed = x_available + std::max<std::int64_t>(room(), 0);
    return offset <= x_next ? 0 : std::min(offset - x_next, allowed);
}

std::vector<AcquiredRange> SharePartition::acquire(const Demand& demand,
                                                   std::span<const log::ListedBatch> batches,
                                                   Instant now) {
    Acquisition acquisition{
        .demand = demand,
        .batches = batches,
        .lock_end = now + x_rules.lock_duration,
        .wanted = room() > 0 ? std::min(demand.records_max, room()) : demand.records_max};
    auto& rest = acquisition.batches;
    for (std::int64_t at = x_next; acquisition.wanted > 0; at = first_available(at)) {
        while (!rest.empty() && rest.front().end_offset <= at) {
            rest = rest.subspan(1);
        }
        if (rest.empty() || (at == x_end && room() <= 0)) {
            break;
        }
        if (const log::ListedBatch& batch = rest.front(); batch.base_offset > at) {
            pass(at, batch.base_offset);
        } else if (batch.is_aborted || batch.is_empty) {
            // No portion begins with an empty batch: after a response that holds nothing else,
            // Java's consumer fetches no more until its poll times out.
            pass(at, batch.end_offset);
        } else {
            open_portion(at, acquisition);
            at = take_portion(at, acquisition);
        }
    }
    const std::int64_t start = x_start;
    settle();
    // No acknowledgement will follow that stores how far the start has come.
    x_wants_write |= x_start > start && acquisition.acquired.empty();
    return std::move(acquisition.acquired);
}

// Marks offsets as absent, at most to the end of the available range that begins at the first.
void SharePartition::pass(std::int64_t first, std::int64_t end) {
    if (first == x_end) {
        append(end, {});
    }
    Range& range = x_ranges.at(first);
    split(std::min(end, range.end));
    range.facts = {.state = State::absent};
    x_absent += range.end - first;
}

// Makes a portion of the offsets from the first on, unless they belong to one already.
void SharePartition::open_portion(std::int64_t first, const Acquisition& acquisition) {
    const bool is_new = first == x_end;
    if (!is_new && x_ranges.at(first).facts.portion_end > first) {
        return;
    }
    std::int64_t size = is_new ? std::min(acquisition.wanted, room()) : acquisition.wanted;
    if (!acquisition.demand.is_exact) {
        size = std::clamp<std::int64_t>(acquisition.demand.batch_size, 1, size);
    }
    const std::int64_t end =
        std::min(end_of_run(acquisition.batches, first + size), first + size + kRoundingMax);
    if (is_new) {
        append(end, {});
    }
    Range& range = x_ranges.at(first);
    split(std::min(end, range.end));
    range.facts.portion_first = first;
    range.facts.portion_end = range.end;
}

// Acquires what is available of one portion, and returns the offset at which to go on. Records that
// have failed often go out in ever smaller parts, and alone for their last delivery, so that a
// record that crashes its consumers does not use up the deliveries of its neighbours.
std::int64_t SharePartition::take_portion(std::int64_t first, Acquisition& acquisition) {
    const auto begin = x_ranges.find(first);
    const std::int64_t portion_end = begin->second.facts.portion_end;
    const std::int64_t size = portion_end - begin->second.facts.portion_first;
    const std::int64_t end = std::min(portion_end, end_of_run(acquisition.batches, portion_end));
    const std::int32_t limit = x_rules.deliveries_max;
    const std::int32_t suspect_from = std::max(2, (limit + 1) / 2);
    const bool is_suspect = std::any_of(begin, x_ranges.lower_bound(end), [&](const auto& entry) {
        const Facts& facts = entry.second.facts;
        return facts.state == State::available && facts.deliveries >= suspect_from;
    });
    std::vector<AcquiredRange>& acquired = acquisition.acquired;
    if (is_suspect && !acquired.empty()) {
        acquisition.wanted = 0;
        return end;
    }
    std::int64_t quota = acquisition.demand.is_exact ? acquisition.wanted : end - first;
    std::int64_t taken = 0;
    for (auto at = begin; at != x_ranges.end() && at->first < end; ++at) {
        auto& [offset, range] = *at;
        Facts& facts = range.facts;
        if (facts.state != State::available) {
            continue;
        }
        if (limit > 2 && facts.deliveries >= limit - 1) {
            quota = 1;
        } else if (facts.deliveries >= suspect_from) {
            const int halvings = std::min(facts.deliveries - suspect_from + 1, 62);
            quota = std::clamp<std::int64_t>(size >> halvings, 1, quota);
        }
        if (taken >= quota) {
            break;
        }
        split(std::min({range.end, end, offset + quota - taken}));
        facts.state = State::acquired;
        facts.owner = acquisition.demand.member;
        facts.lock_end = acquisition.lock_end;
        ++facts.deliveries;
        if (taken > 0 && acquired.back().last_offset + 1 == offset &&
            acquired.back().delivery_count == facts.deliveries) {
            acquired.back().last_offset = range.end - 1;
        } else {
            acquired.push_back({offset, range.end - 1, facts.deliveries});
        }
        taken += range.end - offset;
    }
    acquisition.wanted = is_suspect ? 0 : acquisition.wanted - taken;
    return end;
}

Refusal SharePartition::check_ownership(const std::string& member,
                                        const Acknowledgement& acknowledgement) const {
    constexpr Refusal kNotAcquired{
        ErrorCode::invalid_record_state,
        "A record is not acquired by this member. Its acquisition lock may have expired."};
    if (x_ranges.empty()) {
        return kNotAcquired;
    }
    if (acknowledgement.last_offset >= x_end) {
        return {ErrorCode::invalid_request, "An offset lies beyond the acquired records."};
    }
    auto at = std::prev(x_ranges.upper_bound(std::max(acknowledgement.first_offset, x_start)));
    for (; at != x_ranges.end() && at->first <= acknowledgement.last_offset; ++at) {
        const Facts& facts = at->second.facts;
        if (facts.state != State::acquired || facts.write != 0 || *facts.owner != member) {
            return kNotAcquired;
        }
    }
    if (!x_rules.allows_renew &&
        std::ranges::count(acknowledgement.types, std::to_underlying(AcknowledgeType::renew)) > 0) {
        return {ErrorCode::invalid_record_state,
                "The group does not allow renewals; see share.renew.acknowledge.enable."};
    }
    return {};
}

SharePartition::Acknowledged SharePartition::acknowledge(
    const std::string& member, std::span<const Acknowledgement> acknowledgements, Instant now) {
    // Offsets below the start are ignored, but success promises that they do not come again.
    bool needs_write = !acknowledgements.empty() &&
                       acknowledgements.front().first_offset < x_start &&
                       x_stored_start < std::min(x_unconfirmed_end, x_start);
    while (!acknowledgements.empty() && acknowledgements.front().last_offset < x_start) {
        acknowledgements = acknowledgements.subspan(1);
    }
    std::optional<std::int64_t> previous_last;
    for (const Acknowledgement& acknowledgement : acknowledgements) {
        if (const Refusal refusal = check_ownership(member, acknowledgement)) {
            return {refusal};
        }
        if (std::exchange(previous_last, acknowledgement.last_offset) ==
            acknowledgement.first_offset) {
            return {{ErrorCode::invalid_record_state, "A record is acknowledged twice."}};
        }
    }
    for (const auto& [first, last, types] : acknowledgements) {
        for (auto run = types.begin(); run != types.end();) {
            const auto next = std::find_if(run, types.end(), [&](auto t) { return t != *run; });
            const auto end = next == types.end() ? last + 1 : first + (next - types.begin());
            needs_write |= apply(std::max(first + (run - types.begin()), x_start), end,
                                 static_cast<AcknowledgeType>(*run), now);
            run = next;
        }
    }
    x_wants_write |= needs_write;
    settle();
    return {.refusal = {}, .write = needs_write ? x_next_write : 0};
}

// Returns whether the change has to be written.
bool SharePartition::apply(std::int64_t first, std::int64_t end, AcknowledgeType type,
                           Instant now) {
    if (first >= end) {
        return false;
    }
    const auto stop = split(end);
    for (auto at = split(first); at != stop; ++at) {
        Facts& facts = at->second.facts;
        if (type == AcknowledgeType::renew) {
            facts.lock_end = now + x_rules.lock_duration;
            continue;
        }
        facts.write = x_next_write;
        facts.next_state = type == AcknowledgeType::accept    ? State::acknowledged
                           : type == AcknowledgeType::release ? state_after_release(facts)
                           : type == AcknowledgeType::reject  ? state_after_failure()
                                                              : State::archived;
        facts.cause = Cause::unknown;
        if (facts.next_state == state_after_failure() && type != AcknowledgeType::gap) {
            facts.cause = type == AcknowledgeType::reject ? Cause::rejected : Cause::exhausted;
        }
    }
    return type != AcknowledgeType::renew;
}

SharePartition::State SharePartition::state_after_failure() const {
    return x_rules.writes_dead_letters ? State::archiving : State::archived;
}

SharePartition::State SharePartition::state_after_release(const Facts& facts) const {
    return facts.deliveries >= x_rules.deliveries_max ? state_after_failure() : State::available;
}

// A lock whose acknowledgement is being written does not expire before that write has failed.
std::int64_t SharePartition::expire_locks(Instant now) {
    if (!x_next_expiry || now < *x_next_expiry) {
        return 0;
    }
    std::int64_t unlocked = 0;
    for (auto& [first, range] : x_ranges) {
        Facts& facts = range.facts;
        if (facts.state == State::acquired && facts.write == 0 && facts.lock_end <= now) {
            facts.state = state_after_release(facts);
            facts.owner = nullptr;
            facts.lock_end = {};
            facts.is_unwritten = true;
            unlocked += range.end - first;
            if (facts.state == State::archived) {
                x_given_up.add(Why::exhausted, first, range.end);
                x_unconfirmed_end = std::max(x_unconfirmed_end, range.end);
            } else if (facts.state == State::archiving) {
                facts.cause = Cause::exhausted;
            }
        }
    }
    x_wants_write = true;
    settle();
    return unlocked;
}

std::int64_t SharePartition::release_all(const std::string& member, Instant now) {
    for (auto& [first, range] : x_ranges) {
        if (range.facts.state == State::acquired && *range.facts.owner == member) {
            range.facts.lock_end = now;
        }
    }
    settle();
    return expire_locks(now);
}

bool SharePartition::advance_start(std::int64_t log_start_offset) {
    if (log_start_offset <= x_start) {
        return false;
    }
    append(log_start_offset, {});
    const auto kept = split(log_start_offset);
    bool has_changed = false;
    bool is_held = false;  // the start offset stays below, so acknowledgements are still checked
    for (auto at = x_ranges.begin(); at != kept; ++at) {
        Facts& facts = at->second.facts;
        is_held |= facts.state == State::archiving || facts.next_state == State::archiving;
        if (facts.state == State::available || (facts.state == State::acquired && !is_held)) {
            x_given_up.add(Why::deleted, at->first, at->second.end);
            facts = {.state = State::absent};
            has_changed = true;
        }
    }
    x_unconfirmed_end = std::max(x_unconfirmed_end, log_start_offset);
    x_wants_write |= has_changed;
    settle();
    return has_changed;
}

std::vector<DeadRange> SharePartition::dead_ranges(std::int64_t records_max) const {
    std::vector<DeadRange> dead;
    for (const auto& [first, range] : x_ranges) {
        const Facts& facts = range.facts;
        if (facts.state != State::archiving || facts.is_unwritten || facts.is_being_written ||
            records_max <= 0) {
            continue;
        }
        // After a load, the cause is inferred from the delivery count, as in Kafka.
        const bool is_rejected = facts.cause == Cause::unknown
                                     ? facts.deliveries < x_rules.deliveries_max
                                     : facts.cause == Cause::rejected;
        const std::int64_t count = std::min(range.end - first, records_max);
        dead.push_back({first, first + count, facts.deliveries, is_rejected});
        records_max -= count;
    }
    return dead;
}

// If the write that follows is lost, the next leader writes the dead letters again.
void SharePartition::archive(std::span<const DeadRange> ranges, std::int64_t end_offset) {
    for (const DeadRange& dead : ranges) {
        if (dead.first_offset >= end_offset) {
            break;
        }
        const auto stop = split(std::min(dead.end_offset, end_offset));
        for (auto at = split(dead.first_offset); at != stop; ++at) {
            Facts& facts = at->second.facts;
            CHECK(facts.state == State::archiving, "only its dead letter ends a record's wait");
            x_given_up.add(dead.is_rejected ? Why::rejected : Why::exhausted, at->first,
                           at->second.end, true);
            facts = {
                .state = State::archived, .deliveries = facts.deliveries, .is_unwritten = true};
        }
    }
    x_archive_write = x_next_write;
    x_wants_write = true;
    settle();
}

// The start offset does not yet pass the write's own acknowledgements, as in Kafka.
std::optional<SharePartition::Write> SharePartition::begin_write(bool even_if_empty) {
    if (x_is_writing || !(x_wants_write || even_if_empty)) {
        return std::nullopt;
    }
    x_is_writing = true;
    if (!std::exchange(x_wants_write, false)) {
        x_writing_start = x_stored_start;
        return Write{.number = x_next_write++, .state = {}};
    }
    x_writing_start = x_start;
    Write write{.number = x_next_write++, .state = {.start_offset = x_start, .batches = {}}};
    std::vector<share_state::StateBatch>& batches = write.state.batches;
    std::int64_t finished = 0;
    for (auto& [first, range] : x_ranges) {
        Facts& facts = range.facts;
        State state = facts.write != 0 ? facts.next_state : facts.state;
        finished += is_finished(state) ? range.end - first : 0;
        if (!std::exchange(facts.is_unwritten, false) && facts.write == 0) {
            continue;
        }
        facts.is_being_written = facts.state == State::archiving || facts.state == State::archived;
        std::int16_t count = facts.deliveries;
        if (state == State::acquired) {  // acquired again since its last lock ended
            state = State::available;
            --count;
        }
        if (!batches.empty() && batches.back().last_offset + 1 == first &&
            batches.back().delivery_state == std::to_underlying(state) &&
            batches.back().delivery_count == count) {
            batches.back().last_offset = range.end - 1;
        } else {
            batches.push_back({first, range.end - 1, std::to_underlying(state), count});
        }
    }
    write.state.delivery_complete_count = static_cast<std::int32_t>(
        std::min<std::int64_t>(finished, std::numeric_limits<std::int32_t>::max()));
    return write;
}

void SharePartition::end_write(bool is_stored) {
    CHECK(x_is_writing, "a write ends that has not begun");
    x_is_writing = false;
    x_stored_start = is_stored ? x_writing_start : x_stored_start;
    if (is_stored && x_archive_write < x_next_write) {
        x_archive_write = 0;
    }
    for (auto& [first, range] : x_ranges) {
        Facts& facts = range.facts;
        if (std::exchange(facts.is_being_written, false) && !is_stored) {
            facts.is_unwritten = true;
        }
        if (facts.write != x_next_write - 1) {
            continue;
        }
        if (is_stored && facts.next_state == State::archived && facts.cause != Cause::unknown) {
            x_given_up.add(facts.cause == Cause::rejected ? Why::rejected : Why::exhausted, first,
                           range.end);
        }
        if (is_stored) {
            facts.state = facts.next_state;
            facts.owner = nullptr;
            facts.lock_end = {};
        }
        facts.write = 0;
        facts.next_state = State::available;
    }
    settle();
}

std::optional<std::string> SharePartition::invariants() const {
    std::int64_t offset = x_start;
    for (const auto& [first, range] : x_ranges) {
        const Facts& facts = range.facts;
        if (first != std::exchange(offset, range.end) || range.end <= first) {
            return "the ranges are not contiguous";
        }
        if (first == x_start && is_finished(facts.state)) {
            return "the start offset has not passed a finished record";
        }
        if ((facts.state == State::acquired) != (facts.owner != nullptr)) {
            return "a record has an owner but no lock, or a lock but no owner";
        }
        const bool is_awaited = (facts.write == x_next_write && x_wants_write) ||
                                (facts.write == x_next_write - 1 && x_is_writing);
        if (facts.write != 0 && (facts.state != State::acquired || !is_awaited)) {
            return "a record waits for a write that will not end";
        }
    }
    if (offset != x_end || x_next != first_available(x_start)) {
        return "the end offset or the next offset is wrong";
    }
    return std::nullopt;
}

}  // namespace millrace::broker::queue
