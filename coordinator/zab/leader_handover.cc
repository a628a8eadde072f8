// What a change of the ensemble's members does to its leader.
#include <algorithm>

#include "coordinator/zab/leader.h"

namespace millrace::coordinator::zab {

void Leader::set_views(QuorumViews views) {
    const QuorumView& now = *views.committed;
    const auto quorum_port = [](const QuorumServer* line) {
        std::set<Address> addresses;
        if (line != nullptr) {
            for (const PeerAddress& address : line->addresses) {
                addresses.insert({address.host, address.quorum_port});
            }
        }
        return addresses;
    };
    const bool leads_on =
        now.is_voter(x_options.me) &&
        quorum_port(views.line_of(x_options.me)) == quorum_port(x_views.line_of(x_options.me));
    if (serving() && !leads_on && now.version() != x_views.committed->version()) {
        enter(Phase::hands_over, x_next_tick);
    }
    x_views = std::move(views);
    // The answers so far may be a quorum of the new views, and no further one need arrive.
    x_confirmed = mark_of_quorum(x_answered, x_confirmed);
}

bool Leader::is_followed_by(const QuorumView& view) const {
    std::set<ServerId> present = {x_options.me};
    for (const auto& [id, learner] : x_learners.all()) {
        // One that the view in force makes an observer is about to leave and come as such.
        const bool stays = x_views.committed->type_of(learner.server()) == LearnerType::participant;
        if (stays && learner.is_follower() && learner.state() == LearnerHandler::State::serves) {
            present.insert(learner.server());
        }
    }
    return view.is_quorum(present);
}

// Which follower has most of what is proposed, among those that may lead now.
ServerId Leader::longest_log() const {
    std::pair<std::int64_t, ServerId> longest{-1, x_options.me};
    for (const auto& [server, durable] : x_durable) {
        if (server != x_options.me && x_views.committed->weight(server) > 0) {
            longest = std::max(longest, {durable, server});
        }
    }
    return longest.second;
}

// The followers leave, so that each has read where to go.
void Leader::end_handover(LeaderStep& step) {
    const auto stays = [this](const auto& learner) {
        const ServerId server = learner.second.server();
        return learner.second.is_follower() &&
               (x_successor ? server == *x_successor : x_views.committed->is_voter(server));
    };
    if (hands_over() && std::ranges::none_of(x_learners.all(), stays)) {
        give_up("another server leads under the new configuration", step);
        step.successor = x_successor;
    }
}

}  // namespace millrace::coordinator::zab
