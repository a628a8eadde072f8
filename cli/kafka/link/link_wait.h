// Decides from descriptions of a link whether a command has waited long enough.
#pragma once

#include <set>
#include <span>
#include <string>
#include <string_view>

#include "cli/kafka/link/link_text.h"
#include "lib/kafka/link_terms.h"

namespace millrace::cli {

struct WaitVerdict {
    enum Kind {
        done,
        waiting,
        stuck  // it cannot end well unless somebody acts
    };
    Kind kind = done;
    std::string text;  // what is waited for, or why that is in vain
};

// Waits until the link lists all these topics.
WaitVerdict await_topics(const LinkView& link, std::span<const std::string> topics);
// Waits until every mirror topic is known to have no lag.
WaitVerdict await_no_lag(std::span<const LinkView> links);

struct CutOverGoal {
    kafka::LinkState state;        // promoted or failed-over
    std::set<std::string> topics;  // those that the order has concerned
    bool is_whole_link = false;    // it also covers topics that the link finds meanwhile
    std::set<std::string> failed_over_before = {};

    bool covers(const std::string& topic) const { return is_whole_link || topics.contains(topic); }
};
std::set<std::string> topics_in_state(const LinkView& link, kafka::LinkState state);
WaitVerdict await_cut_over(const LinkView& link, const CutOverGoal& goal);

}  // namespace millrace::cli
