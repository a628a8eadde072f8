#include "broker/controller/partition_events.h"

#include <fmt/ranges.h>

#include "broker/controller/reassignment.h"
#include "broker/events/event.h"

namespace millrace::broker::controller {
namespace {

constexpr events::Kind kPartitionCreated{"partition_created", "controller"};
constexpr events::Kind kPartitionOnline{"partition_online", "controller"};
constexpr events::Kind kLeaderChanged{"leader_changed", "controller"};
constexpr events::Kind kIsrShrunk{"isr_shrunk", "controller"};
constexpr events::Kind kIsrExpanded{"isr_expanded", "controller"};
constexpr events::Kind kReassignmentCompleted{"reassignment_completed", "controller"};
constexpr events::Kind kReassignmentStarted{"reassignment_started", "controller", LogLevel::info,
                                            events::Weight::audit};
constexpr events::Kind kReassignmentCancelled{"reassignment_cancelled", "controller",
                                              LogLevel::info, events::Weight::audit};
constexpr events::Kind kPartitionOffline{"partition_offline", "controller", LogLevel::warning};
constexpr events::Kind kUncleanElection{"unclean_election", "controller", LogLevel::warning,
                                        events::Weight::loss};

std::string why_unavailable(const ControlContext& context, const PartitionInfo& partition,
                            std::int32_t id, std::string_view otherwise) {
    const std::string_view state =
        !context.live.contains(id)                       ? "is down"
        : context.state.shutting_down.contains(id)       ? "is stopping"
        : contains(partition.offline, id)                ? "has reported a storage error"
        : !contains(target_of(partition.assignment), id) ? "is removed by a reassignment"
                                                         : otherwise;
    return fmt::format("broker {} {}", id, state);
}

}  // namespace

void report_state(ControlContext& context, const kafka::TopicPartition& at,
                  const std::optional<PartitionState>& before, const Cause& cause) {
    const PartitionInfo& partition = *context.state.partition(at);
    const PartitionState& now = *partition.state;
    const auto report = [&](const events::Kind& kind, std::string what, const std::string& why) {
        const std::string leader =
            now.leader == kNoLeader ? "last" : fmt::format("leader {},", now.leader);
        context.emit({kind, events::of_partition(at), std::move(what),
                      fmt::format("{} ISR {}", leader, fmt::join(now.isr, ",")),
                      cause.why.empty() ? why : cause.why, cause.by});
    };
    if (!before) {
        report(kPartitionCreated, "the partition is created", "");
        return;
    }
    if (before->leader != now.leader) {
        const std::string why = why_unavailable(context, partition, before->leader,
                                                "has restarted or may lack records");
        if (before->leader == kNoLeader) {
            report(kPartitionOnline, "the partition has a leader again", "");
        } else if (now.leader == kNoLeader) {
            report(kPartitionOffline, "the partition has no leader and is offline", why);
        } else {
            report(kLeaderChanged,
                   fmt::format("the leadership has moved away from broker {}", before->leader),
                   why);
        }
        return;
    }
    // Only the leader changes the ISR within a leader epoch.
    const std::string_view fault =
        before->leader_epoch == now.leader_epoch
            ? "lags by more than replica.lag.time.max.ms or has lost records"
            : "has restarted";
    for (const std::int32_t id : before->isr) {
        if (!contains(now.isr, id)) {
            report(kIsrShrunk, fmt::format("broker {} has left the ISR", id),
                   why_unavailable(context, partition, id, fault));
        }
    }
    for (const std::int32_t id : now.isr) {
        if (!contains(before->isr, id)) {
            report(kIsrExpanded, fmt::format("broker {} has joined the ISR", id),
                   "it has caught up");
        }
    }
}

void report_if_unclean(ControlContext& context, const kafka::TopicPartition& at,
                       const PartitionState& next, const Cause& cause) {
    PartitionInfo& partition = context.state.topic(at.topic)->partitions.at(at.partition.value());
    const std::pair election(next.leader_epoch, next.leader);
    if (!partition.is_unclean(next) ||
        std::exchange(partition.reported_unclean, election) == election) {
        return;
    }
    const std::vector<std::int32_t> missing = partition.missing_replicas();
    context.emit(
        {kUncleanElection, events::of_partition(at),
         fmt::format("unclean election of broker {}, which may lack committed records",
                     next.leader),
         fmt::format("the ISR was {}; records that only brokers {} have are lost",
                     fmt::join(partition.state->isr, ","),
                     fmt::join(missing.empty() ? partition.state->isr : missing, ", ")),
         cause.why.empty()
             ? "no replica with all records is available and unclean.leader.election.enable is true"
             : cause.why,
         cause.by});
}

void report_assignment(ControlContext& context, const kafka::TopicPartition& at,
                       const PartitionAssignment& before, const Cause& cause) {
    const PartitionAssignment& now = context.state.partition(at)->assignment;
    const bool is_cancelled = is_reassigned(before) && now.replicas == origin_of(before);
    const auto [kind, what] =
        is_reassigned(now) ? std::pair(kReassignmentStarted, "a reassignment has started")
        : is_cancelled     ? std::pair(kReassignmentCancelled, "the reassignment is cancelled")
                           : std::pair(kReassignmentCompleted, "the reassignment is complete");
    context.emit({kind, events::of_partition(at), what,
                  fmt::format("from brokers {} to {}", fmt::join(origin_of(before), ","),
                              fmt::join(target_of(is_cancelled ? before : now), ",")),
                  cause.why, cause.by});
}

}  // namespace millrace::broker::controller
