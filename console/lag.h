// How far a group is behind, and why it does not catch up. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "console/cluster_state.h"

namespace millrace::console {

// What keeps a group from its records, from the least to the most serious.
enum class Hindrance {
    none,
    idle,              // records wait and the group has no members, but no new ones arrive
    no_members,        // records arrive and nobody reads them
    no_progress,       // the members do not commit
    open_transaction,  // the group stands at the last stable offset
    beyond_end,        // the offset is not yet in the log
    records_lost,      // the offset is no longer in the log
};

// The name in the API. Hindrance::none has no name.
std::optional<std::string> hindrance_name(Hindrance hindrance);

// How long an offset must stand still before the hindrance is reported. Kafka Connect, the slowest
// of Kafka's own clients, commits once a minute.
inline constexpr Duration kTransactionPatience = 1500ms;
inline constexpr Duration kNoMembersPatience = 10s;
inline constexpr Duration kNoProgressPatience = 90s;
// How long an offset is watched instead, if LogPast shows that records have waited that long.
// Consumers commit every 5 seconds by default.
inline constexpr Duration kWatchTime = 7s;

struct PartitionLag {
    std::int64_t lag = kUnknown;  // counts only what is still in the log
    std::int64_t lost = 0;        // the offsets that were deleted before the group read them
    bool is_stale = false;
    Hindrance hindrance = Hindrance::none;
    Duration waited{};
    bool is_suspect = false;  // the samples of the next kWatchTime may show a hindrance
};

struct GroupLag {
    Sum<std::int64_t> lag;
    std::int64_t lost = 0;
    PartitionLag worst;
    const Positions::value_type* worst_at = nullptr;  // set if there is a hindrance
};

PartitionLag lag_of(const ClusterState& state, const Group& group,
                    const Positions::value_type& entry);
// The lag in one topic, or in all if `topic` is empty.
GroupLag lag_of(const ClusterState& state, const Group& group, const std::string& topic = {});

// The lag of a topic is that of the group that is furthest behind in it.
struct TopicLag {
    Sum<std::int64_t> lag;
    std::string_view group;
    std::int64_t groups = 0;
};
// It refers to the state, and has only the topics that some group reads.
std::map<std::string_view, TopicLag> lags_by_topic(const ClusterState& state);

// A sentence about the group's most serious hindrance; empty if it has none.
std::string explain_lag(const ClusterState& state, const std::string& id, const GroupLag& lag);

// "rising", "falling" or "steady" for the latest points, or nothing if too few of them are known.
std::optional<std::string> trend_of(const Series& lag);

}  // namespace millrace::console
