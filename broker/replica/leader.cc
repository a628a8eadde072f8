#include "broker/replica/leader.h"

#include <algorithm>
#include <tuple>

namespace millrace::broker::replica {

using kafka::ErrorCode;

namespace {

// Before a replica that the controller did not want is proposed again.
constexpr Duration kRefusedFor = 1s;
// A follower that lives asks at least so often: replica.fetch.wait.max.ms is half a second.
constexpr Duration kAsksWithin = 2s;

bool contains(const std::vector<std::int32_t>& ids, std::int32_t id) {
    return std::ranges::find(ids, id) != ids.end();
}

// The controller knows a later state of the partition, and is about to tell it.
bool is_outdated(ErrorCode error) {
    return error == ErrorCode::unknown_topic_or_partition || error == ErrorCode::unknown_topic_id ||
           error == ErrorCode::fenced_leader_epoch || error == ErrorCode::invalid_update_version ||
           error == ErrorCode::invalid_request;
}

}  // namespace

void Leader::begin(const Leadership& leadership, std::int64_t log_end, std::int64_t high_watermark,
                   Instant now) {
    // In an epoch that this broker has missed, the followers may have followed another leader. A
    // floor raises the epoch by many in one write.
    if (leadership.leader_epoch - 1 > x_leader_epoch &&
        leadership.partition_epoch - 1 != x_partition_epoch) {
        x_followers.clear();
    }
    const std::map<std::int32_t, Follower> before = std::exchange(x_followers, {});
    for (const std::int32_t id : leadership.replicas) {
        if (id == x_broker_id) {
            continue;
        }
        Follower& follower = x_followers[id];
        if (contains(leadership.isr, id)) {
            if (const auto known = before.find(id); known != before.end()) {
                follower = known->second;
            }
            follower.caught_up = now;
        }
    }
    // A leader that begins anew within its epoch still gets the answer to its proposal.
    const auto undecided = x_leader_epoch == leadership.leader_epoch ? x_proposed : std::nullopt;
    x_leader_epoch = leadership.leader_epoch;
    x_epoch_start = log_end;
    x_high_watermark = high_watermark;
    x_refused_at.reset();
    isr_changed(leadership);
    x_proposed = undecided;
}

void Leader::isr_changed(const Leadership& leadership) {
    x_isr = leadership.isr;
    x_partition_epoch = leadership.partition_epoch;
    x_proposed.reset();
}

std::vector<Leader::Done> Leader::resign(ErrorCode why) {
    x_followers.clear();
    x_isr.clear();
    std::vector<Done> done;
    for (Waiting* queue : {&x_for_leader, &x_for_all}) {
        for (auto& [end, answer] : std::exchange(*queue, {})) {
            done.push_back({std::move(answer), why});
        }
    }
    return done;
}

void Leader::await(std::int64_t end, Acks acks, Answer answer) {
    Waiting& queue = acks == Acks::leader ? x_for_leader : x_for_all;
    queue.emplace_hint(queue.end(), end, std::move(answer));
}

void Leader::stored(std::int64_t end) {
    x_stored = end;
}

// As Replica.updateFetchState and Partition.maybeExpandIsr.
void Leader::fetched(std::int32_t id, std::int64_t offset, std::int64_t log_end, Instant now,
                     std::int64_t log_start, std::int64_t received) {
    const auto found = x_followers.find(id);
    if (found == x_followers.end()) {
        return;
    }
    Follower& follower = found->second;
    if (offset >= log_end) {
        follower.caught_up = now;
    } else if (follower.goal >= 0 && offset >= follower.goal) {
        follower.caught_up = std::max(follower.caught_up.value_or(Instant{}), follower.goal_set_at);
    }
    if (const bool syncs_goal = offset < follower.goal && received >= follower.goal; !syncs_goal) {
        follower.goal = log_end;
        follower.goal_set_at = now;
    }
    follower.log_end = offset;
    follower.log_start = log_start;
    follower.last_fetch = now;
    const bool is_refused = x_refused_at && now - *x_refused_at < kRefusedFor;
    if (!x_proposed && !is_refused && !contains(x_isr, id) && offset >= x_high_watermark &&
        offset >= x_epoch_start) {
        x_proposed = {.isr = x_isr};
        x_proposed->isr.push_back(id);
    }
}

void Leader::answered(const IsrProposal& asked, const IsrAnswer& answer, Instant now) {
    if (!x_proposed || x_isr.empty() || asked.leader_epoch != x_leader_epoch ||
        asked.partition_epoch != x_partition_epoch) {
        return;
    }
    if (answer.error == ErrorCode::none) {
        // Another leader epoch comes with a LeaderAndIsr.
        if (answer.leader_epoch == x_leader_epoch && answer.partition_epoch >= x_partition_epoch) {
            for (const std::int32_t id : answer.isr) {
                const auto member = x_followers.find(id);
                if (member != x_followers.end() && !contains(x_isr, id)) {
                    member->second.caught_up = now;  // it may need time to reach the end of the log
                }
            }
            x_isr = answer.isr;
            x_partition_epoch = answer.partition_epoch;
            x_proposed.reset();
        }
    } else if (answer.error == ErrorCode::ineligible_replica ||
               answer.error == ErrorCode::operation_not_attempted) {
        x_proposed.reset();
        x_refused_at = now;
    } else if (!is_outdated(answer.error)) {
        x_proposed->is_sent = false;
    }
}

Leader::Decision Leader::decide(std::int64_t log_end, const Limits& limits, Instant now) {
    shrink(log_end, limits, now);
    advance(limits, now);
    Decision decision{.high_watermark = x_high_watermark};
    const auto release = [&](Waiting& queue, std::int64_t reached, ErrorCode error) {
        while (!queue.empty() && queue.begin()->first <= reached) {
            decision.done.push_back({std::move(queue.begin()->second), error});
            queue.erase(queue.begin());
        }
    };
    release(x_for_leader, x_stored, ErrorCode::none);
    release(x_for_all, x_high_watermark, ErrorCode::none);
    if (is_under_min(limits)) {
        release(x_for_all, INT64_MAX, ErrorCode::not_enough_replicas_after_append);
    }
    if (x_proposed && !x_isr.empty() && !std::exchange(x_proposed->is_sent, true)) {
        decision.proposal = {x_leader_epoch, x_partition_epoch, x_proposed->isr};
    }
    return decision;
}

// As ReplicaManager.findPreferredReadReplica and ReplicaView.comparator.
std::vector<std::int32_t> Leader::readable_at(std::int64_t offset) const {
    std::vector<std::int32_t> ids;
    for (const auto& [id, follower] : x_followers) {
        if (contains(x_isr, id) && follower.log_end >= offset && follower.log_start <= offset) {
            ids.push_back(id);
        }
    }
    std::ranges::sort(ids, std::greater(), [this](std::int32_t id) {
        const Follower& follower = x_followers.at(id);
        return std::tuple(follower.log_end, follower.caught_up, id);
    });
    return ids;
}

bool Leader::is_under_min(const Limits& limits) const {
    const std::size_t replicas = x_followers.size() + 1;
    return x_isr.size() < std::min(static_cast<std::size_t>(limits.in_sync_min), replicas);
}

bool Leader::in_maximal_isr(std::int32_t broker_id) const {
    return contains(x_isr, broker_id) || (x_proposed && contains(x_proposed->isr, broker_id));
}

void Leader::shrink(std::int64_t log_end, const Limits& limits, Instant now) {
    if (x_proposed) {
        return;
    }
    const auto stays = [&](std::int32_t id) {
        const auto found = x_followers.find(id);
        const bool lags = found != x_followers.end() && found->second.log_end != log_end &&
                          now - found->second.caught_up.value_or(Instant{}) > limits.lag_max;
        // A follower that asks for committed records has lost them, in a restart that no controller saw.
        const bool has_lost = found != x_followers.end() && found->second.log_end >= 0 &&
                              found->second.log_end < x_high_watermark;
        return !lags && !has_lost;
    };
    if (!x_followers.empty() && !std::ranges::all_of(x_isr, stays)) {
        x_proposed = {.isr = x_isr};
        std::erase_if(x_proposed->isr, std::not_fn(stays));
    }
}

// As Partition.maybeIncrementLeaderHW. A replica that has caught up and is about to join is waited for: it would never get there
// otherwise.
void Leader::advance(const Limits& limits, Instant now) {
    if (is_under_min(limits)) {
        return;
    }
    std::int64_t committed = x_stored;
    for (const auto& [id, follower] : x_followers) {
        const bool joins = follower.caught_up && now - *follower.caught_up <= limits.lag_max &&
                           now - follower.last_fetch <= kAsksWithin;
        if (joins || in_maximal_isr(id)) {
            committed = std::min(committed, follower.log_end);
        }
    }
    x_high_watermark = std::max(x_high_watermark, committed);
}

std::optional<std::string> Leader::invariants() const {
    if (x_isr.empty()) {
        return x_for_leader.empty() && x_for_all.empty()
                   ? std::nullopt
                   : std::optional<std::string>("requests wait for a leader that is none");
    }
    if (!contains(x_isr, x_broker_id)) {
        return "the leader is not in sync with itself";
    }
    if (x_proposed && !contains(x_proposed->isr, x_broker_id)) {
        return "the leader proposes to leave";
    }
    return std::nullopt;
}

}  // namespace millrace::broker::replica
