#include "broker/controller/reassignment_requests.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "broker/metadata/zk_paths.h"

namespace millrace::broker::controller {

using kafka::ErrorCode;

namespace {

// /admin/reassign_partitions is written again when one in this many of its partitions is finished.
constexpr std::size_t kListedShares = 16;

}  // namespace

void ReassignmentRequests::alter_reassignments(ControlToken token, const WantedReplicas& wanted,
                                               bool may_resize, const events::Asker& by) {
    Reassignment request{.token = token, .by = by};
    for (const auto& [at, target] : wanted) {
        request.open.emplace_hint(request.open.end(), at,
                                  Reassignment::Asked{.target = target, .may_resize = may_resize});
    }
    x_context.begin(x_reassignments, std::move(request));
}

void ReassignmentRequests::listed_reassignments_read(std::optional<ListedReassignments> listed) {
    const bool controlling = x_context.is_controlling();
    // This controller's own write fires the watch, too.
    const bool is_known = listed && x_listed && !x_listed->is_being_written &&
                          listed->node_version == x_listed->node_version &&
                          listed->targets == x_listed->targets;
    if (controlling && !is_known) {
        if (x_listed) {
            x_context.mark_topics(
                x_listed->targets);  // requests may wait for them to leave the node
        }
        x_listed = std::move(listed);
        if (x_listed) {
            x_context.mark_topics(x_listed->targets);
        }
    }
}

// Compares the requested replicas with the stored assignment. Returns nullopt while a write is
// needed or under way.
std::optional<PartitionOutcome> ReassignmentRequests::reassign(const kafka::TopicPartition& at,
                                                               Reassignment::Asked& asked,
                                                               bool is_listed, Moves& moves) {
    const PartitionInfo* partition = x_context.state.partition(at);
    const bool is_known = partition != nullptr && !x_deletions.contains(at.topic);
    const PartitionAssignment present = is_known ? partition->assignment : PartitionAssignment{};
    if (asked.target && !asked.is_written) {
        // Tools that write the node may name brokers that are away for a while.
        const std::set<std::int32_t> named(asked.target->begin(), asked.target->end());
        if (auto reason =
                check_target(present, *asked.target, is_listed ? named : x_context.live)) {
            return PartitionOutcome{at, ErrorCode::invalid_replica_assignment, *std::move(reason)};
        }
        if (const std::size_t size = target_of(present).size();
            is_known && !asked.may_resize && size != asked.target->size()) {
            return PartitionOutcome{at, ErrorCode::invalid_replication_factor,
                                    fmt::format("The replication factor is changed from {} to {}",
                                                size, asked.target->size())};
        }
    }
    if (!asked.target && !is_reassigned(present)) {
        if (asked.is_written) {
            return PartitionOutcome{.partition = at};
        }
        return PartitionOutcome{at, ErrorCode::no_reassignment_in_progress,
                                "No partition reassignment is in progress."};
    }
    if (!is_known) {
        return PartitionOutcome{at, ErrorCode::unknown_topic_or_partition,
                                "The partition does not exist."};
    }
    if (!is_listed && x_listed && x_listed->targets.contains(at)) {
        // The newer request wins, so the partition is removed from the znode first.
        x_listed->superseded.insert(at);
        return std::nullopt;
    }
    const TopicInfo& topic = *x_context.state.topic(at.topic);
    const bool awaits_id = topic.lacks_id && !topic.is_node_too_large;
    if (partition->writing || topic.node_being_written || awaits_id ||
        x_context.topic_reads.contains(at.topic)) {
        return std::nullopt;
    }
    if (topic.is_unreadable || partition->is_unreadable) {
        return PartitionOutcome{at, ErrorCode::unknown_server_error,
                                "The partition's data in ZooKeeper cannot be read."};
    }
    PartitionAssignment next = reassigned(present, asked.target.value_or(origin_of(present)));
    if (next == present) {
        return PartitionOutcome{.partition = at};
    }
    const auto stays = [&](std::int32_t id) { return contains(next.replicas, id); };
    if (x_context.state.is_restored(*partition) && !std::ranges::all_of(present.replicas, stays)) {
        return PartitionOutcome{
            at, ErrorCode::invalid_replica_assignment,
            "The partition has had no leader since the coordinators were restored, so any replica "
            "may be the only one with its latest records. Start all replicas, or run an unclean "
            "election, before you remove one."};
    }
    if (topic.is_node_too_large) {
        return PartitionOutcome{
            at, ErrorCode::invalid_request,
            "The topic's assignment would be larger than jute.maxbuffer allows for a znode. Move "
            "fewer of its partitions at a time, or raise that limit on coordinators and brokers."};
    }
    auto move =
        move_to(std::move(next), partition->state, x_context.election_input(topic, *partition));
    if (!move) {
        return PartitionOutcome{at, ErrorCode::invalid_replica_assignment,
                                "None of the replicas that would stay could lead the partition."};
    }
    moves.emplace(at.partition.value(), *std::move(move));
    asked.is_written = true;
    return std::nullopt;
}

void ReassignmentRequests::progress(const std::string& name) {
    for (Reassignment& request : x_reassignments) {
        Moves moves;
        settle(request, name, [&](const kafka::TopicPartition& at, Reassignment::Asked& asked) {
            return reassign(at, asked, false, moves);
        });
        x_partitions.write_moves(name, moves, {.by = request.by});
    }
    if (!x_listed) {
        return;
    }
    Moves moves;
    for (const auto& [at, target] : entries_of(x_listed->targets, name)) {
        if (x_listed->superseded.contains(at) || x_listed->finished.contains(at)) {
            continue;
        }
        Reassignment::Asked asked{target};
        const std::optional<PartitionOutcome> outcome = reassign(at, asked, true, moves);
        if (outcome && (outcome->error != ErrorCode::none ||
                        !is_reassigned(x_context.state.partition(at)->assignment))) {
            x_listed->finished.insert(at);
        }
    }
    x_partitions.write_moves(name, moves,
                             {fmt::format("it is listed in {}", paths::kReassignPartitions)});
}

void ReassignmentRequests::answer_finished() {
    std::erase_if(x_reassignments, [this](Reassignment& request) {
        if (request.open.empty()) {
            x_context.effects.emplace_back(Answer{request.token, std::move(request.answer)});
        }
        return request.open.empty();
    });
}

// The node keeps what is on its way, as old tools expect, and goes with the last of it. Each write
// holds the whole list, so a long one is written when a share of it has finished.
void ReassignmentRequests::update_listed_node() {
    if (!x_listed || x_listed->is_being_written) {
        return;
    }
    const std::size_t listed = x_listed->targets.size();
    const std::size_t over =
        std::min(listed, x_listed->finished.size() + x_listed->superseded.size());
    const bool is_due = !x_listed->superseded.empty() || over * kListedShares >= listed;
    if (!is_due || listed - over > x_listed->targets_max) {
        return;
    }
    ReplicaTargets rest = x_listed->targets;
    std::erase_if(rest, [this](const auto& entry) {
        return x_listed->finished.contains(entry.first) ||
               x_listed->superseded.contains(entry.first);
    });
    const std::string path(paths::kReassignPartitions);
    x_listed->is_being_written = true;
    x_context.write({x_context.epoch_check(),
                     rest.empty() ? zk::MultiOp(zk::DeleteOp{path, x_listed->node_version})
                                  : zk::MultiOp(zk::SetDataOp{path, encode_reassignments(rest),
                                                              x_listed->node_version})},
                    PendingListed{rest});
}

void ReassignmentRequests::finished(const PendingListed& pending, zk::ErrorCode error) {
    if (x_listed && error == zk::kRequestTooLarge) {
        x_listed->is_being_written = false;
        x_listed->targets_max = pending.rest.size() / 2;
        return;
    }
    if (error != zk::ErrorCode::ok) {
        x_context.effects.emplace_back(ReadReassignments{});
        return;
    }
    if (!x_listed) {
        return;
    }
    for (const kafka::TopicPartition& at : x_listed->superseded) {
        x_context.dirty.insert(at.topic);
    }
    if (pending.rest.empty()) {
        x_listed.reset();
        return;
    }
    const auto is_removed = [&](const kafka::TopicPartition& at) {
        return !pending.rest.contains(at);
    };
    std::erase_if(x_listed->finished, is_removed);
    std::erase_if(x_listed->superseded, is_removed);
    x_listed->targets = pending.rest;
    x_listed->node_version += 1;
    x_listed->is_being_written = false;
}

void ReassignmentRequests::resign() {
    for (Reassignment& request : std::exchange(x_reassignments, {})) {
        x_context.effects.emplace_back(
            Answer{request.token, refused(std::move(request), ErrorCode::not_controller)});
    }
    x_listed.reset();
}

}  // namespace millrace::broker::controller
