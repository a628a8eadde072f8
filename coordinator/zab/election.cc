#include "coordinator/zab/election.h"

#include <algorithm>
#include <limits>
#include <tuple>

#include "coordinator/zab/zxid.h"
#include "lib/base/check.h"

namespace millrace::coordinator::zab {
namespace {

// Everything in the vote of a server that may not lead, and so proposes nobody.
constexpr std::int64_t kNobody = std::numeric_limits<std::int64_t>::min();

// How often a vote for a joining server is repeated in one round before it is withdrawn.
constexpr int kRepeatsForJoiner = 2;

std::int64_t next(std::int64_t round) {
    return static_cast<std::int64_t>(static_cast<std::uint64_t>(round) + 1);
}

}  // namespace

Election::Election(const ElectionOptions& options, QuorumViews views) : x_options(options) {
    set_views(std::move(views));
}

void Election::set_views(QuorumViews views) {
    x_views = std::move(views);
    x_config = x_views.committed->to_string();
    std::erase_if(x_heard, [this](const auto& heard) { return !x_views.is_voter(heard.first); });
    x_final_at.reset();
}

ElectionStep Election::look(const LoggedHistory& mine, Instant now) {
    x_mine = mine;
    x_state = ServerState::looking;
    x_heard.clear();
    x_final_at.reset();
    x_tell_at.reset();
    x_vote.election_epoch = next(x_vote.election_epoch);
    x_repeats = 0;
    x_repeat.reset();
    x_repeat_at = now + x_repeat.failed();
    ElectionStep step;
    propose(own_vote(), step);
    conclude(now, step);
    return step;
}

ElectionStep Election::appoint(ServerId leader, const LoggedHistory& mine, Instant now) {
    x_mine = mine;
    ElectionStep step;
    settle({leader, mine.zxid, next(x_vote.election_epoch), mine.epoch}, now, step);
    return step;
}

void Election::withdraw() {
    x_state = ServerState::looking;
    x_heard.clear();
    x_repeat_at.reset();
    x_final_at.reset();
    x_tell_at.reset();
}

ElectionStep Election::receive(ServerId from, const Notification& notification, Instant now) {
    ElectionStep step;
    // Before its first round it does not know its own history yet, and must not support anybody.
    if (!has_begun()) {
        return step;
    }
    step.newer_view = newer_view(notification);
    if (step.newer_view) {
        return step;
    }
    const bool looks = notification.state == ServerState::looking;
    const bool is_voter = x_views.is_voter(from);
    if (x_state != ServerState::looking) {
        // An observer, too: whoever missed a reconfiguration may know nobody else.
        if (looks) {
            say({from}, step);
        }
        return step;
    }
    if (!is_voter) {
        x_to_tell.insert(from);
        return step;
    }
    if (from == x_options.me) {
        return step;
    }
    if (looks && notification.vote.election_epoch < x_vote.election_epoch) {
        if (x_views.is_voter(x_options.me)) {
            say({from}, step);
            return step;
        }
        if (x_views.committed->type_of(x_options.me) == LearnerType::observer) {
            return step;
        }
        // A server that is no member goes by the rounds of the others, who may need its support for a reconfiguration that makes it one.
        x_heard.clear();
        x_vote.election_epoch = notification.vote.election_epoch;
        x_vote = own_vote();
    }
    // A voter that may not lead begins with a vote for nobody. Its round counts all the same: it supports no candidate of an earlier one.
    const bool abstains = looks && notification.vote.leader == kNobody;
    if (!abstains && !x_views.is_voter(notification.vote.leader)) {
        return step;
    }
    if (looks) {
        hear_vote(from, notification.vote, step);
    } else if (notification.state != ServerState::observing) {
        x_heard[from] = {notification.state, notification.vote};
    }
    conclude(now, step);
    return step;
}

ElectionStep Election::linked(ServerId peer, Instant now) {
    ElectionStep step;
    x_lost.erase(peer);
    if (has_begun()) {
        say({peer}, step);
    }
    if (x_repeat_at) {
        x_repeat.reset();
        x_repeat_at = std::min(*x_repeat_at, now + x_repeat.failed());
    }
    return step;
}

ElectionStep Election::lost(ServerId peer, Instant now) {
    ElectionStep step;
    x_lost.insert(peer);
    x_to_tell.erase(peer);
    conclude(now, step);
    return step;
}

ElectionStep Election::tick(Instant now) {
    ElectionStep step;
    if (x_tell_at && now >= *x_tell_at) {
        x_tell_at.reset();
        say({x_to_tell.begin(), x_to_tell.end()}, step);
        x_to_tell.clear();
    }
    if (x_repeat_at && now >= *x_repeat_at) {
        const bool withdraws = votes_for_joiner() && !x_final_at && ++x_repeats > kRepeatsForJoiner;
        propose(withdraws ? best_vote() : x_vote, step);
        x_repeat_at = now + x_repeat.failed();
    }
    conclude(now, step);
    return step;
}

std::optional<Instant> Election::deadline() const {
    if (x_tell_at) {
        return x_tell_at;
    }
    return x_final_at && x_repeat_at ? std::min(x_final_at, x_repeat_at) : x_repeat_at;
}

// A server that votes only in the proposed view can have transactions that no other server has, and they may be committed. No other
// server can lead it then. Java servers and those without the proposal never vote for it, so it is a candidate only for a while.
bool Election::is_candidate(ServerId id) const {
    return x_views.may_lead(id) || (x_repeats <= kRepeatsForJoiner && x_views.proposed != nullptr &&
                                    x_views.proposed->weight(id) > 0);
}

bool Election::votes_for_joiner() const {
    return x_vote.leader != kNobody && !x_views.may_lead(x_vote.leader);
}

Vote Election::best_vote() const {
    Vote best = own_vote();
    for (const auto& [id, heard] : x_heard) {
        if (heard.vote.election_epoch == best.election_epoch && is_better(heard.vote, best)) {
            best = heard.vote;
        }
    }
    return best;
}

Vote Election::own_vote() const {
    if (!is_candidate(x_options.me)) {
        return {kNobody, kNobody, x_vote.election_epoch, kNobody};
    }
    return {x_options.me, x_mine.zxid, x_vote.election_epoch, x_mine.epoch};
}

bool Election::is_better(const Vote& vote, const Vote& than) const {
    const auto rank = [this](const Vote& of) {
        return std::tuple(of.peer_epoch, of.zxid, x_views.may_lead(of.leader), of.leader);
    };
    return is_candidate(vote.leader) && rank(vote) > rank(than);
}

void Election::say(std::vector<ServerId> to, ElectionStep& step) const {
    step.to = std::move(to);
    step.notification.state = x_state;
    step.notification.vote = x_vote;
    step.notification.config = x_config;
}

// Votes like this, and tells everybody.
void Election::propose(const Vote& vote, ElectionStep& step) {
    if (vote != x_vote) {
        x_vote = vote;
        x_final_at.reset();
    }
    std::set<ServerId> others = x_views.voters();
    others.erase(x_options.me);
    say({others.begin(), others.end()}, step);
}

void Election::hear_vote(ServerId from, const Vote& vote, ElectionStep& step) {
    // ZOOKEEPER-2325: a server that has lost its disk must not decide what the ensemble remembers.
    if (vote.zxid == kNoDatabase || own_vote().zxid == kNoDatabase) {
        return;
    }
    if (vote.election_epoch > x_vote.election_epoch) {
        std::erase_if(x_heard,
                      [](const auto& heard) { return heard.second.state == ServerState::looking; });
        x_final_at.reset();
        x_repeats = 0;
        x_vote.election_epoch = vote.election_epoch;
        propose(is_better(vote, own_vote()) ? vote : own_vote(), step);
    } else if (is_better(vote, x_vote)) {
        propose(vote, step);
    } else if (x_views.is_voter(x_options.me) && !votes_for_joiner() &&
               (is_better(x_vote, vote) || vote.leader == from)) {
        // It may have followed the former leader still when it was told, and passed over it.
        // A server that refuses a joining candidate would answer each such answer.
        say({from}, step);
    }
    // Votes for nobody make no quorum.
    if (vote.leader == kNobody) {
        x_heard.erase(from);
    } else {
        x_heard[from] = {ServerState::looking, vote};
    }
}

std::optional<QuorumView> Election::newer_view(const Notification& notification) const {
    if (!x_options.reconfig || x_state != ServerState::looking || notification.config.empty() ||
        notification.config == x_config) {
        return std::nullopt;
    }
    Result<QuorumView> view = QuorumView::parse_foreign(notification.config);
    if (!view || view->version() <= x_views.committed->version()) {
        return std::nullopt;
    }
    return std::move(*view);
}

// The servers that vote as this one does, itself among them.
std::set<ServerId> Election::supporters() const {
    std::set<ServerId> ids;
    if (own_vote().zxid != kNoDatabase) {
        ids.insert(x_options.me);
    }
    for (const auto& [id, heard] : x_heard) {
        if (heard.vote == x_vote) {
            ids.insert(id);
        }
    }
    return ids;
}

bool Election::everybody_agrees() const {
    const std::set<ServerId> agree = supporters();
    return std::ranges::all_of(
        x_views.voters(), [&](ServerId id) { return agree.contains(id) || x_lost.contains(id); });
}

// The vote of a server that leads, if a quorum is on its side: servers that follow it, and such that look and vote for it in the same
// round. A view that is only proposed has no say: it may be lost, and known to nobody but this server.
std::optional<Vote> Election::leader_of_quorum() const {
    for (const auto& [leader, its] : x_heard) {
        if (its.state != ServerState::leading || x_lost.contains(leader)) {
            continue;
        }
        std::set<ServerId> side;
        if (x_vote == its.vote) {
            side.insert(x_options.me);
        }
        for (const auto& [id, heard] : x_heard) {
            const bool follows = heard.state != ServerState::looking && heard.vote.leader == leader;
            if (follows || heard.vote == its.vote) {
                side.insert(id);
            }
        }
        if (x_views.committed->is_quorum(side)) {
            return its.vote;
        }
    }
    return std::nullopt;
}

void Election::conclude(Instant now, ElectionStep& step) {
    if (x_state != ServerState::looking || !x_repeat_at) {
        return;
    }
    if (const std::optional<Vote> leader = leader_of_quorum()) {
        settle(*leader, now, step);
        return;
    }
    // Who has no vote here may have one where a reconfiguration is proposed: it supports the best candidate until somebody leads.
    if (!x_views.is_voter(x_options.me) || !x_views.is_quorum(supporters())) {
        x_final_at.reset();
        return;
    }
    if (!x_final_at) {
        x_final_at = now + x_options.finalize_wait;
    }
    if (now >= *x_final_at || everybody_agrees()) {
        settle(x_vote, now, step);
    }
}

void Election::settle(const Vote& vote, Instant now, ElectionStep& step) {
    x_vote = vote;
    // Those who look still and are not of this opinion would find the leader only when they ask again.
    const std::set<ServerId> agree = supporters();
    std::ranges::copy_if(x_views.voters(), std::inserter(x_to_tell, x_to_tell.end()),
                         [&](ServerId id) { return id != x_options.me && !agree.contains(id); });
    x_tell_at = now;
    if (vote.leader == x_options.me) {
        x_state = ServerState::leading;
    } else {
        x_state = x_views.committed->type_of(x_options.me) == LearnerType::observer
                      ? ServerState::observing
                      : ServerState::following;
    }
    x_heard.clear();
    x_repeat_at.reset();
    x_final_at.reset();
    step.over = true;
}

void Election::invariants() const {
    if (x_state == ServerState::looking) {
        CHECK(!x_final_at || x_views.is_quorum(supporters()), "it waits though no quorum agrees");
    } else {
        CHECK(!x_repeat_at && !x_final_at && x_heard.empty(), "the election goes on after its end");
        CHECK((x_state == ServerState::leading) == (x_vote.leader == x_options.me),
              "a server leads that was not elected");
    }
    for (const auto& [id, heard] : x_heard) {
        CHECK(x_views.is_voter(id) && id != x_options.me, "a vote of a server that has none");
        CHECK(heard.state != ServerState::looking ||
                  heard.vote.election_epoch <= x_vote.election_epoch,
              "a vote of a later round");
    }
}

}  // namespace millrace::coordinator::zab
