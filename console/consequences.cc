#include "console/consequences.h"

#include <fmt/format.h>

#include <algorithm>

#include "console/wording.h"
#include "lib/base/java_values.h"

namespace millrace::console {
namespace {

constexpr std::string_view kInSyncMin = "min.insync.replicas";

// The partitions of the topic, or those that the broker leads.
std::vector<const Partition*> partitions_of(const ClusterState& state, const SettingsOwner& owner) {
    const auto broker = java::parse_int32(owner.name);
    std::vector<const Partition*> found;
    for (const auto& [name, topic] : state.topics) {
        for (const Partition& partition : topic.partitions) {
            if (owner.type == SettingsOwner::topic
                    ? name == owner.name
                    : owner.type == SettingsOwner::broker && partition.leader == broker) {
                found.push_back(&partition);
            }
        }
    }
    return found;
}

std::vector<std::string> in_sync_warnings(const std::vector<const Partition*>& partitions,
                                          std::int64_t in_sync_min) {
    std::int64_t stopped = 0;
    std::int64_t replicas = INT64_MAX;
    for (const Partition* const one : partitions) {
        stopped += one->may_refuse_writes() && std::ssize(one->isr) < in_sync_min;
        replicas = std::min(replicas, std::ssize(one->replicas) - std::ssize(one->adding));
    }
    std::vector<std::string> warnings;
    if (stopped > 0) {
        warnings.push_back(fmt::format(
            "Writes with acks=all will be refused at once in {} with fewer than {} in sync.",
            counted(stopped, "partition"), counted(in_sync_min, "replica")));
    }
    if (std::string warning = in_sync_min_warning(in_sync_min, replicas); !warning.empty()) {
        warnings.push_back(std::move(warning));
    }
    return warnings;
}

std::string excess_warning(const std::vector<const Partition*>& partitions,
                           std::int64_t bytes_max) {
    Sum<std::int64_t> excess;
    for (const Partition* const one : partitions) {
        const std::int64_t size = one->size.value;
        excess.add(size < 0 ? kUnknown : std::max<std::int64_t>(size - bytes_max, 0));
    }
    return excess.value <= 0
               ? ""
               : fmt::format(
                     "The logs exceed this size by {}{}, which is deleted if cleanup.policy includes delete.",
                     excess.is_partial() ? "at least " : "", size_text(excess.value));
}

}  // namespace

bool depends_on_cluster(const std::string& name) {
    return name == kInSyncMin || name.ends_with("retention.bytes");
}

std::string in_sync_min_warning(std::int64_t in_sync_min, std::int64_t replicas) {
    if (replicas < 1 || in_sync_min < 2 || in_sync_min < replicas) {
        return "";
    }
    if (in_sync_min == replicas) {
        return fmt::format(
            "With {}, writes with acks=all will be refused whenever one of them is down, as in a restart.",
            counted(replicas, "replica"));
    }
    return fmt::format(
        "min.insync.replicas is {}, but a partition has only {}. Writes with acks=all will be refused unless all replicas are in sync, and older Kafka brokers will always refuse them.",
        in_sync_min, counted(replicas, "replica"));
}

std::vector<std::string> setting_warnings(const ClusterState& state, const SettingsOwner& owner,
                                          const std::string& name,
                                          const std::optional<std::string>& value) {
    const std::string text(java::trim(value.value_or("")));
    const std::int64_t number = java::parse_int64(text).value_or(kUnknown);
    std::vector<std::string> warnings;
    if (name == kInSyncMin) {
        warnings = in_sync_warnings(partitions_of(state, owner), number);
    } else if (name.ends_with("retention.bytes") && number >= 0) {
        if (std::string warning = excess_warning(partitions_of(state, owner), number);
            !warning.empty()) {
            warnings.push_back(std::move(warning));
        }
    }
    if (!warnings.empty() && owner.type == SettingsOwner::broker) {
        warnings.emplace_back("Topics that have their own value are not affected.");
    }
    if (name.contains("retention.") || name.ends_with("cleanup.policy")) {
        warnings.emplace_back(
            "This setting decides which records are deleted. Deleted records cannot be restored.");
    }
    if (name == "unclean.leader.election.enable" && java::parse_boolean(text).value_or(false)) {
        warnings.emplace_back(
            "A replica that is out of sync may then become the leader. The acknowledged records that it lacks are lost.");
    }
    return warnings;
}

void ResetEffect::add(const Extent& extent, std::int64_t from, std::int64_t to) {
    const std::int64_t ahead = to - std::clamp(from, extent.start, extent.end);
    skipped.add(from < 0 ? kUnknown : std::max<std::int64_t>(ahead, 0));
    repeated.add(from < 0 ? kUnknown : std::max<std::int64_t>(-ahead, 0));
}

std::string ResetEffect::sentence() const {
    if (skipped.value < 0) {
        return "No earlier offsets are known there, so the number of records that it skips is unknown.";
    }
    return fmt::format(
        "It skips {} and reads {} again{}.", counted(skipped.value, "record"),
        counted(repeated.value, "record"),
        skipped.is_partial() ? ", not counting the partitions without a known offset" : "");
}

}  // namespace millrace::console
