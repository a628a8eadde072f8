// What a change will do besides what it says, for its preview. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "console/cluster_state.h"
#include "console/kafka_client.h"
#include "console/settings.h"

namespace millrace::console {

// Whether setting_warnings looks at the state for this setting.
bool depends_on_cluster(const std::string& name);

// `value` is the one that will apply, also after a return to the default, if it is known.
std::vector<std::string> setting_warnings(const ClusterState& state, const SettingsOwner& owner,
                                          const std::string& name,
                                          const std::optional<std::string>& value);

// A warning about min.insync.replicas for this number of replicas, or the empty text.
std::string in_sync_min_warning(std::int64_t in_sync_min, std::int64_t replicas);

// The records that a reset moves a group over. Those that have left the log do not count.
struct ResetEffect {
    Sum<std::int64_t> skipped;
    Sum<std::int64_t> repeated;

    // `from` is kUnknown if the group has no offset in the partition.
    void add(const Extent& extent, std::int64_t from, std::int64_t to);
    std::string sentence() const;
};

}  // namespace millrace::console
