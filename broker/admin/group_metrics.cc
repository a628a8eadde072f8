#include "broker/admin/group_metrics.h"

#include <array>
#include <map>

namespace millrace::broker::server {
namespace {

using group::GroupType;

struct GroupCount {
    GroupType type;
    std::string_view state;  // as ListGroups spells it
    // For classic groups: the end of the metric's name, and its help.
    std::string_view name = {};
    std::string_view help = {};
    std::size_t groups = 0;
};
constexpr auto kGroupCounts = std::to_array<GroupCount>({
    {GroupType::classic, "Empty", "numgroupsempty", "Classic groups without members."},
    {GroupType::classic, "Stable", "numgroupsstable", "Classic groups with an assignment."},
    {GroupType::classic, "PreparingRebalance", "numgroupspreparingrebalance",
     "Classic groups that wait for members to join."},
    {GroupType::classic, "CompletingRebalance", "numgroupscompletingrebalance",
     "Classic groups that wait for an assignment."},
    {GroupType::consumer, "Empty"},
    {GroupType::consumer, "Assigning"},
    {GroupType::consumer, "Reconciling"},
    {GroupType::consumer, "Stable"},
    {GroupType::share, "Empty"},
    {GroupType::share, "Stable"},
});

void write_rebalances(const group::RebalanceCounts& counts, const std::string& kafka_prefix,
                      runtime::MetricText& out) {
    std::map<GroupType, std::uint64_t> sums;
    out.family("millrace_broker_group_rebalances_total",
               "Rebalances of groups that have begun here, by their cause.");
    for (const GroupType type : {GroupType::classic, GroupType::consumer, GroupType::share}) {
        for (std::size_t cause = 0; cause < group::kCauseCount; ++cause) {
            const std::uint64_t count = counts.begun.at(static_cast<std::size_t>(type)).at(cause);
            sums[type] += count;
            out.sample(runtime::label("protocol", name_of(type)) + "," +
                           runtime::label("cause", name_of(static_cast<group::Cause>(cause))),
                       count);
        }
    }
    out.single(kafka_prefix + "group_completed_rebalance_count",
               "Completed rebalances of classic groups.", counts.completed_classic);
    out.single(kafka_prefix + "consumer_group_rebalance_count",
               "Rebalances of groups with the consumer protocol.", sums[GroupType::consumer]);
    out.single(kafka_prefix + "share_group_rebalance_count", "Rebalances of share groups.",
               sums[GroupType::share]);
}

}  // namespace

// As in Kafka 4, the metrics that Kafka 3.9 has count only the classic groups.
void write_group_metrics(const group::Coordinator& groups, runtime::MetricText& out) {
    auto counts = kGroupCounts;
    std::array<std::size_t, 3> by_type{};
    std::size_t committed = 0;
    groups.for_each_group([&](const group::GroupSummary& group) {
        committed += group.offsets.size();
        ++by_type.at(static_cast<std::size_t>(group.type));
        for (GroupCount& count : counts) {
            count.groups += count.type == group.type && count.state == group.state ? 1 : 0;
        }
    });
    const std::string classic = "kafka_coordinator_group_groupmetadatamanager_";
    out.single(classic + "numoffsets", "Committed offsets kept here.", committed);
    out.single(classic + "numgroups", "Classic groups served here.",
               by_type.at(static_cast<std::size_t>(GroupType::classic)));
    for (const GroupCount& count : counts) {
        if (count.type == GroupType::classic) {
            out.single(classic + std::string(count.name), count.help, count.groups);
        }
    }
    const std::string prefix = "kafka_server_group_coordinator_metrics_";
    out.family(prefix + "group_count", "Groups served here, by type.");
    for (const GroupType type : {GroupType::classic, GroupType::consumer, GroupType::share}) {
        out.sample(runtime::label("protocol", name_of(type)),
                   by_type.at(static_cast<std::size_t>(type)));
    }
    const auto write_states = [&](GroupType type, std::string_view name, std::string_view help) {
        out.family(prefix + std::string(name), help);
        for (const GroupCount& count : counts) {
            if (count.type == type) {
                out.sample(runtime::label("state", count.state), count.groups);
            }
        }
    };
    write_states(GroupType::consumer, "consumer_group_count",
                 "Groups with the consumer protocol, by state.");
    write_states(GroupType::share, "share_group_count", "Share groups, by state.");
    write_rebalances(groups.rebalances(), prefix, out);
}

}  // namespace millrace::broker::server
