// The rules that decide whether a cluster is healthy. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "console/cluster_state.h"

namespace millrace::console {

struct Problem {
    bool is_critical = false;
    const char* view = "";  // the page that has the details
    std::string message;
    std::optional<std::string> subject{};  // the broker, topic, group or link on that page
    // These two are for `millrace status`, which has no such page.
    std::string cause{};  // unless the message names it
    std::string next{};
};

// So many topics or groups are named for each kind of problem. The others are counted.
inline constexpr std::int64_t kNamedMax = 3;

enum class DiskUse { unknown, normal, filling, nearly_full };

DiskUse disk_use(const LogDirectory& directory);

std::vector<Problem> problems_of(const ClusterState& state);
// Sentences about what keeps those rules from deciding, beside the warnings of the overview.
std::vector<std::string> gaps_of(const ClusterState& state);
// Whether the samples of the next kWatchTime may change the problems although the cluster does not.
bool is_undecided(const ClusterState& state);

}  // namespace millrace::console
