#include "cli/kafka/link/link_wait.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/collections.h"
#include "lib/base/unicode.h"
#include "lib/kafka/link_terms.h"

namespace millrace::cli {
namespace {

// A lag of zero proves nothing while the source or its topics cannot be listed.
const LinkView::Problem* problem_that_hides_lag(const LinkView& link) {
    return find_by(link.problems, true, [&link](const auto& problem) {
        return problem.kind == "source" || (problem.kind == "topics" && link.topics.empty());
    });
}

WaitVerdict no_lag_of(const LinkView& link) {
    const std::string name = unicode::visible(link.name);
    if (is_cut_over(kafka::link_state_of(link.state))) {
        return {};
    }
    if (kafka::link_state_of(link.state) == kafka::LinkState::paused) {
        return {WaitVerdict::stuck,
                fmt::format("link {0} is paused; 'millrace link resume {0}' goes on", name)};
    }
    if (kafka::link_state_of(link.state) == kafka::LinkState::stopped) {
        return {WaitVerdict::stuck, fmt::format("link {} has stopped partitions", name)};
    }
    if (const auto* const problem = problem_that_hides_lag(link)) {
        return {WaitVerdict::waiting, name + ": " + unicode::visible(problem->message)};
    }
    const bool has_all = std::ranges::all_of(link.topics, [](const LinkView::Topic& topic) {
        return is_cut_over(kafka::link_state_of(topic.state)) || topic.lag_records == 0;
    });
    const auto* const hindrance =
        find_by(link.problems, has_all ? "topics" : "brokers", &LinkView::Problem::kind);
    // The lag of the link is unknown while a topic or a partition of the source is on its way here.
    if (has_all && link.lag_records == 0) {
        if (hindrance != nullptr) {
            return {WaitVerdict::stuck, unicode::visible(hindrance->message)};
        }
        const auto* const awaited = find_by(link.problems, "positions", &LinkView::Problem::kind);
        return awaited == nullptr ? WaitVerdict()
                                  : WaitVerdict{WaitVerdict::waiting,
                                                name + ": " + unicode::visible(awaited->message)};
    }
    return {WaitVerdict::waiting,
            fmt::format("{}: {}{}", name, lag_text(link),
                        hindrance == nullptr ? "" : "; " + unicode::visible(hindrance->message))};
}

bool is_under_way(kafka::LinkState state) {
    return state == kafka::LinkState::promoting || state == kafka::LinkState::failing_over;
}

// Why a topic that has not reached the goal never will; empty if it is on its way.
std::string obstacle(const LinkView::Topic& topic, kafka::LinkState goal) {
    if (goal == kafka::LinkState::promoted &&
        std::ranges::any_of(topic.partitions, &LinkView::Topic::Partition::is_stopped)) {
        return "has stopped partitions";
    }
    if (is_under_way(kafka::link_state_of(topic.state))) {
        return "";
    }
    if (kafka::link_state_of(topic.state) == kafka::LinkState::failed_over) {
        return "was failed over, so records may be missing";
    }
    return kafka::link_state_of(topic.state) == kafka::LinkState::paused
               ? "is paused"
               : fmt::format("is {}, so the cut-over was called off", topic.state);
}

}  // namespace

WaitVerdict await_topics(const LinkView& link, std::span<const std::string> topics) {
    const auto listed = to_set<std::string>(link.topics, &LinkView::Topic::name);
    const auto present = std::ranges::count_if(
        topics, [&listed](const std::string& name) { return listed.contains(name); });
    if (present == std::ssize(topics)) {
        return {};
    }
    return {WaitVerdict::waiting,
            fmt::format("{} of {} created", present, counted(std::ssize(topics), "topic"))};
}

WaitVerdict await_no_lag(std::span<const LinkView> links) {
    WaitVerdict all;
    for (const LinkView& link : links) {
        WaitVerdict verdict = no_lag_of(link);
        if (verdict.kind == WaitVerdict::stuck) {
            return verdict;
        }
        if (verdict.kind == WaitVerdict::waiting) {
            all = {WaitVerdict::waiting, all.text + (all.text.empty() ? "" : "; ") + verdict.text};
        }
    }
    return all;
}

std::set<std::string> topics_in_state(const LinkView& link, kafka::LinkState state) {
    std::set<std::string> names;
    for (const LinkView::Topic& topic : link.topics) {
        if (kafka::link_state_of(topic.state) == state) {
            names.insert(topic.name);
        }
    }
    return names;
}

WaitVerdict await_cut_over(const LinkView& link, const CutOverGoal& goal) {
    const auto stuck = [](std::string_view topic, std::string_view why) {
        return WaitVerdict{WaitVerdict::stuck,
                           unicode::visible(fmt::format("topic {} {}", topic, why))};
    };
    std::set<std::string> unseen = goal.topics;
    std::int64_t covered = 0;
    std::int64_t reached = 0;
    std::string reason;
    for (const LinkView::Topic& topic : link.topics) {
        unseen.erase(topic.name);
        if (!goal.covers(topic.name) || goal.failed_over_before.contains(topic.name)) {
            continue;
        }
        ++covered;
        // A promotion that completes first is more than a failover asks for.
        if (kafka::link_state_of(topic.state) == goal.state ||
            kafka::link_state_of(topic.state) == kafka::LinkState::promoted) {
            ++reached;
        } else if (const std::string why = obstacle(topic, goal.state); !why.empty()) {
            return stuck(topic.name, why);
        } else if (reason.empty() && !topic.waiting_for.empty()) {
            reason =
                unicode::visible(fmt::format("; {} waits for {}", topic.name, topic.waiting_for));
        }
    }
    if (!unseen.empty()) {
        return stuck(*unseen.begin(), "is no longer a topic of the link");
    }
    if (reached == covered &&
        (!goal.is_whole_link || is_cut_over(kafka::link_state_of(link.state)))) {
        return {};
    }
    if (reached == covered && !is_under_way(kafka::link_state_of(link.state))) {
        return {WaitVerdict::stuck, "the link is " + unicode::visible(link.state)};
    }
    const bool shows_lag = goal.state == kafka::LinkState::promoted && link.lag_records > 0;
    return {WaitVerdict::waiting,
            fmt::format("{} of {} done{}{}", reached, counted(covered, "topic"),
                        shows_lag ? "; " + lag_text(link) : "", reason)};
}

}  // namespace millrace::cli
