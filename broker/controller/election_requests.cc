#include "broker/controller/election_requests.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "broker/metadata/zk_paths.h"

namespace millrace::broker::controller {

using kafka::ErrorCode;

namespace {

// In the words of Kafka, which its tools print.
PartitionOutcome no_candidate(const kafka::TopicPartition& at, ElectionKind kind) {
    const bool is_preferred = kind == ElectionKind::preferred;
    return {.partition = at,
            .error = is_preferred ? ErrorCode::preferred_leader_not_available
                                  : ErrorCode::eligible_leaders_not_available,
            .message = fmt::format("Failed to elect leader for partition {} under strategy {}",
                                   at.to_string(),
                                   is_preferred ? "PreferredReplicaPartitionLeaderElectionStrategy"
                                                : "OfflinePartitionLeaderElectionStrategy(true)")};
}

// What a comparison of logs decides when the replicas that are down are given up: the longest of
// the other logs still leads. Empty when it does not wait for those, or has not heard all others.
std::vector<std::int32_t> isr_without_waiting(const PartitionInfo& partition,
                                              const ElectionInput& input,
                                              const std::vector<std::int32_t>& live_isr,
                                              bool is_restored) {
    // After a restore, a comparison also stalls if a replica does not tell and the ISR is down.
    if (partition.missing_replicas().empty() && !(is_restored && partition.is_compared())) {
        return {};
    }
    // A copy, because its queries are not sent.
    LogComparison comparison = *partition.comparison;
    std::vector<std::int32_t> live = partition.assignment.replicas;
    std::erase_if(live, [&](std::int32_t id) { return !input.is_online(id); });
    return comparison.decide(live, live_isr, {}, true).isr;
}

struct Share {
    std::size_t preferred = 0;  // partitions that name the broker first
    std::vector<kafka::TopicPartition> elsewhere;
};

// By the broker that each partition names first.
std::map<std::int32_t, Share> shares_of(const ClusterState& state,
                                        const TopicDeletions& deletions) {
    std::map<std::int32_t, Share> shares;
    for (const auto& [name, topic] : state.topics()) {
        for (const auto& [number, partition] : topic.partitions) {
            if (partition.assignment.replicas.empty() || deletions.contains(name)) {
                continue;
            }
            const std::int32_t head = partition.assignment.replicas.front();
            Share& share = shares[head];
            ++share.preferred;
            if (partition.state && partition.state->leader != head) {
                share.elsewhere.push_back({name, kafka::PartitionId(number)});
            }
        }
    }
    return shares;
}

}  // namespace

void ElectionRequests::elect_leaders(ControlToken token, ElectionKind kind,
                                     const std::set<kafka::TopicPartition>& partitions,
                                     const events::Asker& by) {
    Election election{.token = token, .kind = kind};
    election.cause = {kind == ElectionKind::unclean ? "an unclean election was ordered"
                                                    : "a preferred election was ordered",
                      by};
    for (const kafka::TopicPartition& at : partitions) {
        election.open.emplace_hint(election.open.end(), at, false);
    }
    x_context.begin(x_elections, std::move(election));
}

void ElectionRequests::preferred_elections_read(
    const std::optional<std::vector<kafka::TopicPartition>>& partitions) {
    const bool controlling = x_context.is_controlling();
    const bool is_known =
        std::ranges::count(x_elections, Election::Origin::znode, &Election::origin) > 0;
    if (controlling && partitions && !is_known) {
        Election& election = x_elections.emplace_back(Election::Origin::znode);
        election.cause.why = fmt::format("it is listed in {}", paths::kPreferredElection);
        for (const kafka::TopicPartition& at : *partitions) {
            election.open.emplace(at, false);
        }
        x_context.mark_topics(election.open);
    }
}

// Compares the requested leader with the stored one. Returns nullopt while a write is needed or
// under way.
std::optional<PartitionOutcome> ElectionRequests::elect_leader(const kafka::TopicPartition& at,
                                                               ElectionKind kind, bool& is_written,
                                                               NextStates& writes) const {
    const PartitionInfo* partition = x_context.state.partition(at);
    if (partition == nullptr) {
        return PartitionOutcome{at, ErrorCode::unknown_topic_or_partition,
                                "The partition does not exist."};
    }
    if (x_deletions.contains(at.topic)) {
        return PartitionOutcome{at, ErrorCode::invalid_topic_exception,
                                "The topic is being deleted"};
    }
    if (partition->writing || x_context.topic_reads.contains(at.topic)) {
        return std::nullopt;
    }
    const std::vector<std::int32_t>& replicas = partition->assignment.replicas;
    if (partition->is_unreadable || !partition->state || replicas.empty()) {
        return no_candidate(at, kind);
    }
    const PartitionState& state = *partition->state;
    const bool is_preferred = kind == ElectionKind::preferred;
    if (is_preferred ? state.leader == replicas.front() : x_context.live.contains(state.leader)) {
        if (is_written) {
            return PartitionOutcome{.partition = at, .leader = state.leader};
        }
        return PartitionOutcome{at, ErrorCode::election_not_needed,
                                "Leader election not needed for topic partition."};
    }
    ElectionInput input = x_context.election_input(*x_context.state.topic(at.topic), *partition);
    input.unclean_allowed = true;
    input.is_requested = true;
    std::optional<PartitionState> next =
        is_preferred ? preferred_state(state, input) : repaired_state(state, input);
    if (!next || next->leader == kNoLeader) {
        return no_candidate(at, kind);
    }
    is_written = true;
    const bool is_member = std::ranges::count(state.isr, next->leader) > 0;
    const bool is_restored = x_context.state.is_restored(*partition);
    if (!is_preferred && (is_member || is_restored)) {
        // The comparison of logs that is under way elects, unless it waits for replicas that are
        // down.
        next->isr = isr_without_waiting(*partition, input, next->isr, is_restored);
        if (next->isr.empty()) {
            return std::nullopt;
        }
        next->leader = next->isr.front();
    }
    writes.emplace_back(at.partition.value(), *std::move(next));
    return std::nullopt;
}

void ElectionRequests::progress(const std::string& name) {
    for (Election& election : x_elections) {
        NextStates writes;
        settle(election, name, [&](const kafka::TopicPartition& at, bool& is_written) {
            return elect_leader(at, election.kind, is_written, writes);
        });
        x_partitions.write_states(name, writes, election.cause);
    }
}

void ElectionRequests::answer_finished() {
    std::erase_if(x_elections, [this](Election& election) {
        if (!election.open.empty()) {
            return false;
        }
        if (election.origin == Election::Origin::request) {
            x_context.effects.emplace_back(Answer{election.token, std::move(election.answer)});
        } else if (election.origin == Election::Origin::znode) {
            x_context.write({x_context.epoch_check(),
                             zk::DeleteOp{std::string(paths::kPreferredElection), zk::kAnyVersion}},
                            PendingElectionsNode{});
        }
        return true;
    });
}

// The deletion of the node is news for its watch; without a deletion the node is looked at again.
void ElectionRequests::finished(const PendingElectionsNode&, zk::ErrorCode error) {
    if (error != zk::ErrorCode::ok) {
        x_context.effects.emplace_back(ReadPreferredElections{});
    }
}

std::size_t ElectionRequests::count_led_elsewhere() const {
    std::size_t count = 0;
    for (const auto& [id, share] : shares_of(x_context.state, x_deletions)) {
        count += share.elsewhere.size();
    }
    return count;
}

void ElectionRequests::balance_leaders() {
    if (!x_context.is_active() ||
        std::ranges::count(x_elections, Election::Origin::balancing, &Election::origin) > 0) {
        return;
    }
    Election& election = x_elections.emplace_back(Election::Origin::balancing);
    election.cause.why = "auto.leader.rebalance.enable returns it to the preferred leader";
    for (auto& [id, share] : shares_of(x_context.state, x_deletions)) {
        const auto most =
            static_cast<std::size_t>(std::max(x_context.options.imbalance_percentage, 0)) *
            share.preferred;
        if (share.elsewhere.size() * 100 <= most || !x_context.live.contains(id)) {
            continue;
        }
        for (kafka::TopicPartition& at : share.elsewhere) {
            election.open.emplace_hint(election.open.end(), std::move(at), false);
        }
    }
    x_context.mark_topics(election.open);
}

void ElectionRequests::resign() {
    for (Election& election : std::exchange(x_elections, {})) {
        if (election.origin == Election::Origin::request) {
            x_context.effects.emplace_back(
                Answer{election.token, refused(std::move(election), ErrorCode::not_controller)});
        }
    }
}

}  // namespace millrace::broker::controller
