#include "cli/kafka/records/record_range.h"

#include <fmt/format.h>

#include <algorithm>

#include "cli/frame/moment.h"
#include "lib/base/text.h"

namespace millrace::cli {
namespace {

using Bound = RecordRange::Bound;
using Positions = kafka::PartitionFetcher::Positions;

// `now` is absent if the text is an offset.
std::optional<Bound> parse_bound(std::string_view text, std::optional<WallTime> now) {
    using enum Bound::Kind;
    if (text == "start" || text == "beginning" || text == "earliest" || text == "oldest") {
        return Bound{after_start};
    }
    if (text == "end" || text == "latest" || text == "newest") {
        return Bound{before_end};
    }
    if (now) {
        const auto moment = parse_moment(text, *now);
        return moment ? std::optional(Bound{time, std::max<std::int64_t>(moment->millis, 0)})
                      : std::nullopt;
    }
    const Bound::Kind kind = strip_dashes(text) > 0  ? before_end
                             : text.starts_with('+') ? after_start
                                                     : offset;
    const auto number = parse_integer<std::int64_t>(text.substr(kind == after_start ? 1 : 0));
    return number >= 0 ? std::optional(Bound{kind, *number}) : std::nullopt;
}

// A time has colons of its own, so each colon is tried as the one between the bounds.
RecordRange parse_range(std::string_view text, std::optional<WallTime> now) {
    for (auto at = text.find(':'); at != std::string_view::npos; at = text.find(':', at + 1)) {
        const std::string_view last = text.substr(at + 1);
        RecordRange range{parse_bound(text.substr(0, at), now), parse_bound(last, now)};
        // As in rpk, the 1h of @2026-01-31:1h is a length, and -1h is an hour ago.
        const bool is_length = now && range.from && range.to &&
                               last.find_first_of("0123456789") == 0 && last.back() >= 'a';
        if (is_length) {
            range.to->number =
                std::min(range.from->number, INT64_MAX / 2) + (now->millis - range.to->number);
        }
        if ((range.from || at == 0) && (range.to || last.empty())) {
            return range;
        }
    }
    return {.from = parse_bound(text, now)};
}

// Asks each leader once. A partition that it does not answer is then followed to its new leader.
Result<Positions> positions_at(AdminSession& session, const admin::Partitions& partitions,
                               const admin::OffsetQuery& query) {
    std::map<kafka::BrokerId, admin::Partitions> by_leader;
    for (const kafka::TopicPartition& at : partitions) {
        by_leader[session.cluster().view().leader(at)].push_back(at);
    }
    by_leader.erase(kafka::kNoBroker);
    Positions positions;
    for (const auto& [leader, led] : by_leader) {
        auto answer = session.ask(admin::list_offsets(leader, led, query).retries(0));
        for (const auto& [at, found] : std::move(answer).value_or(admin::FoundOffsets())) {
            if (found) {
                positions[at] = found->offset;
            }
        }
    }
    for (const kafka::TopicPartition& at : partitions) {
        if (!positions.contains(at)) {
            session.runner().when_slow(
                fmt::format("The leader of {} does not answer; --partitions reads the others.",
                            at.to_string()));
            auto found = session.ask_about_one(admin::list_offset(at, query));
            positions[at] = TRY(with_context(at.to_string(), std::move(found))).offset;
        }
    }
    session.runner().when_slow("");
    return positions;
}

void stop_at_transactions(Positions& ends, const Positions& stable) {
    bool has_warned = false;
    for (auto& [at, end] : ends) {
        const std::int64_t last = value_or(stable, at, end);
        if (last < end && !std::exchange(has_warned, true)) {
            fmt::print(
                stderr,
                "WARNING: {} is read up to an open transaction at offset {}; --isolation-level read_uncommitted reads on.\n",
                at.to_string(), last);
        }
        end = std::min(end, last);
    }
}

// Finds the first of the last records of a partition. Compaction and transactions leave offsets
// without a record, so it counts the records in growing windows before the end.
struct TailSearch {
    std::int64_t floor = 0;
    std::int64_t missing = 0;  // how many records are wanted before `end`
    std::int64_t begin = 0;    // of the window, and the result
    std::int64_t end = begin;
    std::int64_t seen = 0;     // in the window
    std::int64_t surplus = 0;  // if the window has too many records, it is read again to pass them

    void see(std::int64_t offset) { begin = seen++ < surplus ? offset + 1 : begin; }

    // Returns false when `begin` is the result.
    bool next_window() {
        const std::int64_t count = std::exchange(seen, 0);
        if (surplus > 0 || count == missing) {
            return false;
        }
        if (count > missing) {
            surplus = count - missing;
            return true;
        }
        const std::int64_t width = std::max(missing, std::min(end - begin, INT64_MAX / 4) * 4);
        missing -= count;
        end = begin;
        begin = std::max(floor, end - width);
        return end - floor > missing;
    }
};

Status search_tails(AdminSession& session, std::map<kafka::TopicPartition, TailSearch> searches,
                    ConsumerPlan& plan) {
    std::optional<Status> outcome;
    const auto see = [&](const kafka::TopicPartition& at, auto, const kafka::Record& record) {
        searches.at(at).see(record.offset);
        return true;
    };
    kafka::PartitionFetcher fetcher(
        session.runner().loop(), session.cluster(), plan.fetch,
        {.on_record = see,
         .on_failure = [&](const Error& error) { outcome = fail(error); },
         .on_end = [&] { outcome = outcome.value_or(Status()); }});
    while (true) {
        kafka::PartitionFetcher::Starts starts;
        Positions ends;
        for (auto& [at, search] : searches) {
            if (search.next_window()) {
                starts[at] = search.begin;
                ends[at] = search.end;
            }
            plan.starts[at] = search.begin;
        }
        std::erase_if(searches, [&](const auto& entry) { return !ends.contains(entry.first); });
        if (searches.empty()) {
            return {};
        }
        fetcher.stop_at(std::move(ends), plan.cluster.connection.request_timeout);
        fetcher.assign(std::move(starts));
        session.runner().run_until([&] { return outcome.has_value(); });
        TRY(*std::exchange(outcome, std::nullopt));
    }
}

}  // namespace

Status RecordRange::add(std::string_view text, WallTime now) {
    RecordRange given;
    if (text.starts_with("s@") || text.starts_with("e@")) {
        const auto millis = parse_integer<std::int64_t>(text.substr(2));
        (text[0] == 's' ? given.from : given.to) =
            millis >= 0 ? Bound{Bound::Kind::time, *millis} : parse_bound(text.substr(2), now);
    } else {
        given = text.starts_with('@') ? parse_range(text.substr(1), now) : parse_range(text, {});
    }
    const bool is_end_relative =
        given.to && given.to->kind == Bound::Kind::before_end && given.to->number > 0;
    if ((!given.from && !given.to) || is_end_relative) {
        return fail(
            Errc::invalid_argument,
            "write start, end, an offset, -3 for the last three records, 10:20, @-1h or @2026-01-31T12:00:00Z");
    }
    if ((from && given.from) || (to && given.to)) {
        return fail(Errc::invalid_argument, "another option has already set this start or end");
    }
    from = from ? from : given.from;
    to = to ? to : given.to;
    if (from && to && from->kind == to->kind && to->kind != Bound::Kind::before_end &&
        to->number < from->number) {
        return fail(Errc::invalid_argument, "the end is before the start");
    }
    return {};
}

Status locate_range(AdminSession& session, const admin::Partitions& partitions,
                    const RecordRange& range, ConsumerPlan& plan) {
    if (plan.group && !range.to) {
        return {};
    }
    const auto look_up = [&](std::int64_t time) {
        return positions_at(session, partitions,
                            {.timestamp = time, .is_committed = plan.fetch.committed_only});
    };
    const Positions firsts = TRY(look_up(kEarliestTimestamp));
    const Positions written = TRY(positions_at(session, partitions, {}));
    const Positions lasts = TRY(look_up(kLatestTimestamp));
    const auto locate = [&](Bound bound) -> Result<Positions> {
        Positions found = bound.kind == Bound::Kind::time
                              ? TRY(positions_at(session, partitions, {.timestamp = bound.number}))
                              : written;
        for (const kafka::TopicPartition& at : partitions) {
            std::int64_t& offset = found[at];
            if (bound.kind == Bound::Kind::offset) {
                offset = std::max(firsts.at(at), std::min(bound.number, offset));
            } else if (bound.kind == Bound::Kind::after_start) {
                offset = firsts.at(at) + std::min(bound.number, offset - firsts.at(at));
            } else if (offset < 0 || offset > written.at(at)) {  // no record is that late
                offset = written.at(at);
            }
        }
        return found;
    };
    if (range.to) {
        plan.ends = TRY(locate(*range.to));
        stop_at_transactions(*plan.ends, lasts);
    }
    const Bound from = range.from.value_or(Bound());
    if (from.kind != Bound::Kind::before_end) {
        const Positions starts = TRY(locate(from));
        const auto moved = std::ranges::find_if(
            starts, [&](const auto& start) { return start.second != from.number; });
        if (from.kind == Bound::Kind::offset && moved != starts.end()) {
            fmt::print(
                stderr,
                "WARNING: {} has no offset {}, and is read from {}. Each partition starts at its nearest offset.\n",
                moved->first.to_string(), from.number, moved->second);
        }
        plan.starts.insert(starts.begin(), starts.end());
        return {};
    }
    std::map<kafka::TopicPartition, TailSearch> searches;
    for (const kafka::TopicPartition& at : partitions) {
        searches[at] = {firsts.at(at), from.number, (plan.ends ? *plan.ends : lasts).at(at)};
    }
    return search_tails(session, std::move(searches), plan);
}

}  // namespace millrace::cli
