#include "broker/controller/partition_states.h"

#include <algorithm>
#include <ranges>

#include "broker/controller/log_elections.h"
#include "broker/controller/partition_events.h"
#include "broker/controller/staying_replicas.h"
#include "broker/events/event.h"
#include "broker/metadata/zk_paths.h"

namespace millrace::broker::controller {

namespace {

constexpr events::Kind kTopicUnwritable{"topic_unwritable", "controller", LogLevel::error};

}  // namespace

std::optional<PartitionState> PartitionStates::wanted_state(const TopicInfo& topic,
                                                            const PartitionInfo& partition) const {
    const ElectionInput input = x_context.election_input(topic, partition);
    if (!partition.state) {
        return initial_state(input);
    }
    if (x_context.state.is_restored(partition)) {
        return renewed_state(*partition.state, input);  // compare_logs chooses the leader
    }
    if (auto repaired = repaired_state(*partition.state, input)) {
        return repaired;
    }
    // A controller of Kafka writes an assignment first and tells the leader later: it may have come
    // no further.
    const bool is_perhaps_untold =
        is_reassigned(partition.assignment) && partition.state->controller_epoch != x_context.epoch;
    const std::int32_t leader = partition.state->leader;
    const bool has_restarted_follower =
        leader != kNoLeader && std::ranges::any_of(partition.state->isr, [&](std::int32_t id) {
            return id != leader && x_context.state.has_restarted(id, partition);
        });
    if (is_perhaps_untold || has_restarted_follower || x_context.state.is_withheld(partition)) {
        return renewed_state(*partition.state, input);
    }
    if (has_strangers(*partition.state, partition.assignment)) {
        const auto move = move_to(partition.assignment, partition.state, input);
        return move ? move->state : std::nullopt;
    }
    return std::nullopt;
}

void PartitionStates::reconcile_topic(const std::string& name, TopicInfo& topic) {
    if (topic.lacks_id) {
        if (!topic.node_being_written && !topic.is_node_too_large) {
            write_topic_id(name, topic);
        }
        return;
    }
    NextStates next;
    Moves arrivals;
    const bool can_write_node = !topic.node_being_written && !topic.is_node_too_large;
    for (auto& [number, partition] : topic.partitions) {
        if (next.size() >= x_context.options.partitions_per_step) {
            break;  // the outcome of these writes marks the topic again
        }
        // The first state of a partition is for replicas that its topic's node names, and that may
        // be on its way to name others.
        const bool is_undecided = !partition.state && topic.node_being_written;
        if (partition.writing || partition.is_unreadable || is_undecided) {
            continue;  // reconciled again after the write, or after the next read
        }
        if (auto state = wanted_state(topic, partition)) {
            state = compare_logs(x_context, {name, kafka::PartitionId(number)}, topic,
                                 *std::move(state));
            if (state) {
                next.emplace_back(number, *std::move(state));
            }
        } else if (is_reassigned(partition.assignment) && can_write_node) {
            auto move = arrival(partition.state, x_context.election_input(topic, partition));
            if (move && may_remove_replicas(x_context, {name, kafka::PartitionId(number)},
                                            partition, move->state->leader)) {
                arrivals.emplace(number, *std::move(move));
            }
        }
    }
    write_states(name, next);
    write_moves(name, arrivals, {"the new replicas are in sync"});
    // New partitions are announced with the first leader among them, or now if none will come.
    if (topic.has_untold_partitions &&
        std::ranges::none_of(topic.partitions,
                             [](const auto& entry) { return entry.second.writing.has_value(); })) {
        announce_untold(name, topic);
    }
}

void PartitionStates::write_topic_id(const std::string& name, TopicInfo& topic) {
    TopicRecord record = topic.record;
    if (record.id.is_zero()) {
        record.id = kafka::Uuid::make(x_random);
    }
    topic.node_being_written = true;
    const kafka::Uuid id = record.id;
    x_context.write({x_context.epoch_check(),
                     zk::SetDataOp{paths::topic(name), encode(record), topic.node_version}},
                    PendingTopicId{name, id});
}

void PartitionStates::finished(const PendingTopicId& pending, zk::ErrorCode error) {
    TopicInfo* topic = x_context.state.topic(pending.topic);
    if (topic == nullptr) {
        return;
    }
    topic->node_being_written = false;
    count_refusal(pending.topic, *topic, error);
    if (error == zk::kRequestTooLarge) {
        topic->is_node_too_large = true;
        x_context.dirty.insert(pending.topic);
    } else if (error == zk::ErrorCode::ok) {
        x_context.state.set_id(pending.topic, pending.id);
        topic->lacks_id = false;
        topic->node_version += 1;
        x_context.dirty.insert(pending.topic);
    } else {
        x_context.read_topic(pending.topic);
    }
}

// One multi for a number of partitions of one topic: their nodes where they are missing, and their
// states.
void PartitionStates::write_states(const std::string& name, const NextStates& next,
                                   const Cause& cause) {
    for (std::size_t start = 0, end = 0; start < next.size(); start = end) {
        TopicInfo& topic = *x_context.state.topic(name);
        const std::size_t most =
            std::min(x_context.options.partitions_per_write, topic.partitions_per_write);
        end = std::min(next.size(), start + most);
        std::vector<zk::MultiOp> ops{x_context.epoch_check()};
        PendingStates pending{name, {}, cause};
        const auto create = [&](std::string path, Bytes data) {
            ops.emplace_back(zk::CreateOp{std::move(path), std::move(data), x_context.options.acl,
                                          zk::CreateMode::persistent});
        };
        if (!topic.partitions_node_exists) {
            create(paths::partitions(name), {});
            topic.partitions_node_exists = true;
        }
        for (std::size_t i = start; i < end; ++i) {
            const std::int32_t number = next[i].first;
            const PartitionInfo& partition = topic.partitions.at(number);
            const PartitionState state = x_context.state.lifted(partition, next[i].second);
            const std::string path = paths::partition_state(name, number);
            if (partition.state) {
                ops.emplace_back(
                    zk::SetDataOp{path, encode(state), partition.state->partition_epoch});
            } else {
                if (!partition.node_exists) {
                    create(paths::partition(name, number), {});
                }
                create(path, encode(state));
            }
            report_if_unclean(x_context, {name, kafka::PartitionId(number)}, state, cause);
            x_context.state.begin_write(name, number, state);
            pending.partitions.push_back(number);
        }
        x_context.write(std::move(ops), std::move(pending));
    }
}

// Clients choose a partition by their number, so brokers never hear of a part of a topic.
void PartitionStates::announce_untold(const std::string& name, TopicInfo& topic) {
    if (std::exchange(topic.has_untold_partitions, false)) {
        for (const auto& [number, partition] : topic.partitions) {
            if (!partition.state) {
                x_context.requests.update_metadata({name, kafka::PartitionId(number)});
            }
        }
    }
}

void PartitionStates::announce(const kafka::TopicPartition& at) {
    announce_untold(at.topic, *x_context.state.topic(at.topic));
    const PartitionInfo& partition = *x_context.state.partition(at);
    x_context.requests.update_metadata(at);
    for (const std::int32_t id : partition.assignment.replicas) {
        if (x_context.live.contains(id)) {
            tell_leader(id, at, partition.state->partition_epoch == 0);
        }
    }
}

// A replica is new with its partition, and as one that is added until it is in sync.
void PartitionStates::tell_leader(std::int32_t broker_id, const kafka::TopicPartition& at,
                                  bool is_new_partition) {
    const PartitionInfo& partition = *x_context.state.partition(at);
    const bool is_added = contains(partition.assignment.adding, broker_id) &&
                          !contains(partition.state->isr, broker_id);
    x_context.requests.leader_and_isr(
        broker_id, at, (is_new_partition || is_added) && !contains(partition.offline, broker_id));
}

void PartitionStates::state_written(const std::string& name, std::int32_t number,
                                    PartitionState state, const Cause& cause) {
    const kafka::TopicPartition at{name, kafka::PartitionId(number)};
    PartitionInfo& partition = x_context.state.topic(name)->partitions.at(number);
    const bool is_elected = !partition.state || partition.state->leader_epoch != state.leader_epoch;
    x_unclean_elections += partition.is_unclean(state);
    partition.comparison.reset();
    state.partition_epoch = partition.state ? partition.state->partition_epoch + 1 : 0;
    const auto before = std::exchange(partition.state, std::move(state));
    report_state(x_context, at, before, cause);
    partition.written_at = INT64_MAX;
    partition.node_exists = true;
    if (is_elected) {
        announce(at);
    } else {
        x_context.requests.update_metadata(at);  // the leader gets an answer
    }
}

// Writes that fail together count once. One that can still be made smaller does not count.
void PartitionStates::count_refusal(const std::string& name, TopicInfo& topic,
                                    zk::ErrorCode error) const {
    const bool can_shrink = error == zk::kRequestTooLarge && topic.partitions_per_write > 1;
    if (error == zk::ErrorCode::ok) {
        topic.refused_writes = 0;
    } else if (error != zk::ErrorCode::connection_loss && !can_shrink &&
               !x_context.topic_reads.contains(name) && topic.refused_writes < kRefusedWritesMax) {
        if (++topic.refused_writes == kRefusedWritesMax) {
            x_context.emit(
                {kTopicUnwritable, events::of_topic(name),
                 fmt::format("writing {} or its partitions keeps failing with {}; they get no "
                             "new leader, and a leader that restarts may lose records; check "
                             "those znodes and their ACLs",
                             paths::topic(name), zk::name_of(error))});
        }
    }
}

void PartitionStates::finished(const PendingStates& pending, zk::ErrorCode error) {
    TopicInfo* topic = x_context.state.topic(pending.topic);
    if (topic == nullptr) {
        return;
    }
    x_context.dirty.insert(pending.topic);
    for (const std::int32_t number : pending.partitions) {
        std::optional<PartitionState> state = x_context.state.end_write(pending.topic, number);
        if (state && error == zk::ErrorCode::ok) {
            state_written(pending.topic, number, *std::move(state), pending.cause);
        }
    }
    count_refusal(pending.topic, *topic, error);
    if (error == zk::kRequestTooLarge) {
        topic->partitions_per_write = std::max<std::size_t>(pending.partitions.size() / 2, 1);
    }
    if (error != zk::ErrorCode::ok) {
        // Somebody else has written, or the connection broke before the answer. What is there now
        // decides.
        x_context.dirty.erase(pending.topic);
        x_context.read_topic(pending.topic);
    }
}

// Writes as many moves as fit into one multi. The rest is reconciled again when it has finished.
void PartitionStates::write_moves(const std::string& name, const Moves& moves, const Cause& cause) {
    if (moves.empty()) {
        return;
    }
    TopicInfo& topic = *x_context.state.topic(name);
    TopicRecord record = topic.record;
    PendingMoves pending{name, {}, cause};
    std::vector<zk::MultiOp> states;
    const auto most = static_cast<std::ptrdiff_t>(
        std::min(x_context.options.partitions_per_write, topic.partitions_per_write));
    for (const auto& [number, move] : moves | std::views::take(most)) {
        record.partitions[number] = move.assignment;
        pending.assignments.emplace(number, move.assignment);
        if (move.state) {
            const PartitionInfo& partition = topic.partitions.at(number);
            const PartitionState state = x_context.state.lifted(partition, *move.state);
            states.emplace_back(zk::SetDataOp{paths::partition_state(name, number), encode(state),
                                              partition.state->partition_epoch});
            report_if_unclean(x_context, {name, kafka::PartitionId(number)}, state, cause);
            x_context.state.begin_write(name, number, state);
        }
    }
    std::vector<zk::MultiOp> ops{
        x_context.epoch_check(),
        zk::SetDataOp{paths::topic(name), encode(record), topic.node_version}};
    ops.insert(ops.end(), states.begin(), states.end());
    topic.node_being_written = true;
    x_context.write(std::move(ops), std::move(pending));
}

void PartitionStates::finished(const PendingMoves& pending, zk::ErrorCode error) {
    TopicInfo* topic = x_context.state.topic(pending.topic);
    if (topic == nullptr) {
        return;
    }
    topic->node_being_written = false;
    topic->node_version += error == zk::ErrorCode::ok ? 1 : 0;
    for (const auto& [number, assignment] : pending.assignments) {
        std::optional<PartitionState> state = x_context.state.end_write(pending.topic, number);
        if (error != zk::ErrorCode::ok || !topic->partitions.contains(number)) {
            continue;
        }
        const PartitionAssignment before = topic->partitions.at(number).assignment;
        const std::vector<std::int32_t> left =
            x_context.state.assign(pending.topic, number, assignment);
        report_assignment(x_context, {pending.topic, kafka::PartitionId(number)}, before,
                          pending.cause);
        if (state) {
            state_written(pending.topic, number, *std::move(state), pending.cause);
        }
        stop_replicas({pending.topic, kafka::PartitionId(number)}, left);
    }
    count_refusal(pending.topic, *topic, error);
    if (error == zk::kRequestTooLarge) {
        // Half as many moves are tried next. If one is too many, the node itself is too large.
        topic->is_node_too_large = pending.assignments.size() == 1;
        topic->partitions_per_write =
            topic->is_node_too_large ? SIZE_MAX : pending.assignments.size() / 2;
    }
    if (error == zk::ErrorCode::ok || error == zk::kRequestTooLarge) {
        x_context.dirty.insert(pending.topic);
    } else {
        x_context.read_topic(pending.topic);
    }
}

// Another client may have written the assignment. A replica in the ISR keeps its log, because it
// may hold the only copy of some records.
void PartitionStates::stop_strangers(const kafka::TopicPartition& at,
                                     std::vector<std::int32_t> brokers) {
    if (const auto& state = x_context.state.partition(at)->state) {
        std::erase_if(brokers, [&](std::int32_t id) {
            return std::ranges::find(state->isr, id) != state->isr.end();
        });
    }
    stop_replicas(at, brokers);
}

void PartitionStates::stop_replicas(const kafka::TopicPartition& at,
                                    const std::vector<std::int32_t>& brokers) {
    for (const std::int32_t id : brokers) {
        x_context.requests.stop_replica(id, at, true);
    }
}

}  // namespace millrace::broker::controller
