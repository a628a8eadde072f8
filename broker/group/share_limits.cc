#include "broker/group/share_limits.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <utility>

namespace millrace::broker::group {
namespace {

constexpr std::string_view kShareLimitAdvice =
    "Delete unused share groups with kafka-share-groups.sh --delete, or raise that setting.";

}  // namespace

void ShareLimits::count(const std::string& group_id, std::size_t partitions) {
    x_partitions -= std::exchange(x_groups[group_id], partitions);
    x_partitions += partitions;
}

void ShareLimits::forget(const std::string& group_id) {
    if (const auto group = x_groups.extract(group_id)) {
        x_partitions -= group.mapped();
    }
}

std::string ShareLimits::refusal_of_group(const GroupConfigs& configs) const {
    if (x_groups.size() < configs.share_groups_max) {
        return {};
    }
    return fmt::format(
        "The group's coordinator has {} share groups, and millrace.share.max.groups allows no "
        "more. {}",
        x_groups.size(), kShareLimitAdvice);
}

std::size_t ShareLimits::room(const GroupConfigs& configs) const {
    return configs.share_partitions_max - std::min(x_partitions, configs.share_partitions_max);
}

std::string ShareLimits::refusal_of_partitions(std::size_t wanted, std::size_t room) {
    if (wanted <= room) {
        return {};
    }
    return fmt::format(
        "The group needs {} more share partitions, but millrace.share.max.partitions leaves its "
        "coordinator room for {}. {}",
        wanted, room, kShareLimitAdvice);
}

}  // namespace millrace::broker::group
