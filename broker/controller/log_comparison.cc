#include "broker/controller/log_comparison.h"

#include <algorithm>
#include <ranges>

#include "lib/kafka/cut_over_epochs.h"

namespace millrace::broker::controller {

namespace {

// A member that retention has emptied has no epoch, but may be the latest: it stays in the ISR as
// one that does not tell. Any other replica without an epoch is an empty log that ends there.
std::optional<LogEnd> comparable(const std::optional<LogEnd>& end) {
    return end && end->epoch < 0 && end->offset > 0 ? std::nullopt : end;
}

}  // namespace

const LogComparison::Reply& LogComparison::ask(const Query& query, Decision& decision) {
    const auto [reply, is_new] = x_replies[query.broker_id].try_emplace(query.epoch);
    if (is_new) {
        decision.queries.push_back(query);
    }
    return reply->second;
}

LogComparison::Reply* LogComparison::find(const Query& query) {
    auto& of_broker = x_replies[query.broker_id];
    const auto found = of_broker.find(query.epoch);
    return found == of_broker.end() ? nullptr : &found->second;
}

void LogComparison::answered(const Query& query, std::optional<LogEnd> end, bool is_suspect) {
    if (Reply* reply = find(query)) {
        *reply = {Reply::State::answered, end, is_suspect || x_is_restored};
    }
}

void LogComparison::forget(std::int32_t broker_id) {
    x_replies.erase(broker_id);
    x_missing.clear();
}

void LogComparison::timed_out(const Query& query) {
    if (Reply* reply = find(query); reply != nullptr && reply->state == Reply::State::awaited) {
        reply->state = Reply::State::timed_out;
    }
}

// Two logs that have the same leader epoch at an offset are equal up to there (KIP-101). A later epoch alone proves nothing: it may
// be that of a leader whose records were never committed.
std::optional<bool> LogComparison::extends(std::int32_t broker_id, const std::optional<LogEnd>& end,
                                           const LogEnd& shorter, Decision& decision) {
    if (!end || end->offset <= shorter.offset || end->epoch < shorter.epoch) {
        return false;
    }
    const bool is_emptied = ask({broker_id, x_leader_epoch}, decision).end->epoch < 0;
    if (shorter.offset == 0 || shorter.epoch < 0 || end->epoch == shorter.epoch || is_emptied) {
        return true;
    }
    const Reply& shared = ask({broker_id, shorter.epoch}, decision);
    if (shared.state == Reply::State::awaited) {
        return std::nullopt;
    }
    return shared.end && shared.end->epoch == shorter.epoch && shared.end->offset >= shorter.offset;
}

std::optional<bool> LogComparison::is_usable_beyond(std::int32_t broker_id, std::int64_t offset,
                                                    Decision& decision) {
    const Reply& usable = ask({broker_id, kUsableEndEpoch}, decision);
    if (usable.state == Reply::State::awaited) {
        return std::nullopt;
    }
    return usable.end && usable.end->offset > offset;
}

// A log that retention has emptied ends without an epoch, but may have kept the last one that it
// knew. If that is not below the epoch of the latest records, those were deleted by order, and the
// emptied logs go first. Otherwise they count as lost: they may predate an unclean election, of
// which Kafka's controller leaves no mark.
std::optional<std::vector<std::int32_t>> LogComparison::place_emptied(Ends& ends,
                                                                      Decision& decision) {
    const LogEnd latest = std::ranges::max(ends | std::views::values).value_or(LogEnd{});
    std::vector<LogEnd*> emptied;
    std::vector<std::int32_t> unknown;
    bool waits = false;
    std::int32_t reached = -1;
    for (auto& [id, end] : ends) {
        if (!end || end->epoch >= 0 || end->offset < std::max<std::int64_t>(latest.offset, 1)) {
            continue;
        }
        const Reply& reply = ask({id, x_leader_epoch - 1}, decision);
        if (reply.state == Reply::State::timed_out) {
            x_missing.push_back(id);
        }
        waits = waits || reply.state != Reply::State::answered;
        emptied.push_back(&*end);
        // A link that has rewound its mirror may use an epoch again. It leaves the same mark.
        const std::int32_t kept = reply.end.value_or(LogEnd{}).epoch;
        if (kept >= 0 && std::max(kept, latest.epoch) >= x_unclean_epoch) {
            reached = std::max(reached, kept);
        } else if (end->offset > latest.offset) {
            unknown.push_back(id);
        }
    }
    const bool is_proved = reached >= latest.epoch;
    for (LogEnd* end : emptied) {
        *end = is_proved ? LogEnd{reached, end->offset} : LogEnd{};
    }
    return waits ? std::nullopt : std::optional(is_proved ? std::vector<std::int32_t>() : unknown);
}

bool LogComparison::have_all_told(const std::vector<std::int32_t>& live, Decision& decision) {
    return std::ranges::all_of(live, [&](std::int32_t id) {
        const Reply& reply = ask({id, x_leader_epoch}, decision);
        return reply.state != Reply::State::answered || reply.end;
    });
}

LogComparison::Decision LogComparison::decide(const std::vector<std::int32_t>& live,
                                              const std::vector<std::int32_t>& isr,
                                              const std::vector<std::int32_t>& down,
                                              bool is_unclean) {
    Decision decision;
    Ends ends;
    std::vector<std::int32_t> members;
    std::vector<std::int32_t> others;
    std::vector<std::int32_t> silent;
    bool waits = false;
    const bool are_all_members = x_is_restored && have_all_told(live, decision);
    for (const std::int32_t id : live) {
        const Reply& reply = ask({id, x_leader_epoch}, decision);
        waits = waits || reply.state == Reply::State::awaited;
        if (reply.state == Reply::State::answered) {
            const bool is_member = are_all_members || std::ranges::count(isr, id) > 0;
            ends[id] = is_member && !reply.is_suspect ? comparable(reply.end) : reply.end;
            (is_member ? members : others).push_back(id);
        } else {
            silent.push_back(id);
        }
    }
    x_missing.clear();
    x_lacks_epochs = false;
    if (waits || members.empty()) {
        return decision;
    }
    const auto is_suspect = [this](auto id) { return find({id, x_leader_epoch})->is_suspect; };
    const bool are_all_suspect = std::ranges::all_of(members, is_suspect);
    if (are_all_suspect) {
        std::ranges::copy(down, std::back_inserter(x_missing));
        std::ranges::copy(silent, std::back_inserter(x_missing));
        if (!silent.empty()) {
            return decision;
        }
        std::ranges::copy_if(others, std::back_inserter(x_missing),
                             [&](std::int32_t id) { return !ends.at(id); });
        if (!x_missing.empty() && !is_unclean) {
            // An unclean election that somebody asks for sends no queries, so those it needs go out now.
            decision.queries = decide(live, isr, down, true).queries;
            return decision;
        }
    }
    const auto end_of = [&ends](std::int32_t id) { return ends.at(id); };
    const auto is_told = [&ends](std::int32_t id) { return ends.at(id).has_value(); };
    const auto is_sure = [&](auto id) {
        return !is_suspect(id) && end_of(id).value_or(LogEnd{}).offset > 0;
    };
    bool may_be_behind = std::ranges::none_of(members, is_sure);
    // A member that does not tell may have more than a suspect, and than any replica outside the ISR.
    if (may_be_behind && !are_all_suspect && !std::ranges::all_of(members, is_told)) {
        std::erase_if(members, is_suspect);
        others.clear();
        may_be_behind = false;
    }
    if (!end_of(members.front())) {
        decision.isr = members;
        return decision;
    }
    const auto unknown =
        may_be_behind ? place_emptied(ends, decision) : std::vector<std::int32_t>();
    if (!unknown) {
        return decision;
    }
    if (x_missing.empty()) {
        x_missing = *unknown;
        x_lacks_epochs = !unknown->empty();
    }
    if (x_lacks_epochs && !is_unclean) {
        std::ranges::copy(decide(live, isr, down, true).queries,
                          std::back_inserter(decision.queries));
        return decision;
    }
    const LogEnd longest = *end_of(std::ranges::max(members, {}, end_of));
    // An empty log does not win against a member that is merely slow.
    if (longest.offset == 0 && std::ranges::find_first_of(silent, isr) != silent.end()) {
        return decision;
    }
    std::ranges::sort(others, std::greater(), end_of);
    for (const std::int32_t id : others) {
        std::optional<bool> is_longer = extends(id, end_of(id), longest, decision);
        if (is_longer.value_or(false) &&
            kafka::cut_over_of(end_of(id)->epoch) < kafka::cut_over_of(x_leader_epoch)) {
            // A member that ends later in a copied epoch has a part of that tail, which is then
            // committed. One that retention has emptied may have had records of this cluster there.
            is_longer = are_all_suspect && (longest.offset < x_copy_end ||
                                            (longest.offset > x_copy_end && longest.epoch >= 0));
        } else if (is_longer.value_or(false) && !are_all_suspect) {
            is_longer = is_usable_beyond(id, longest.offset, decision);
        }
        if (!is_longer) {
            return decision;
        }
        if (*is_longer) {
            decision.isr = {id};
            return decision;
        }
    }
    // A member with a shorter log must not be the next leader either: it joins again when it has caught up.
    std::erase_if(members, [&](std::int32_t id) { return end_of(id) && end_of(id) != longest; });
    // An empty log does not go before one of which nothing is known.
    const auto leader = std::ranges::find_if(
        members, [&](std::int32_t id) { return end_of(id).has_value() == (longest.offset > 0); });
    if (leader != members.end()) {
        std::iter_swap(members.begin(), leader);
    }
    decision.isr = members;
    return decision;
}

}  // namespace millrace::broker::controller
