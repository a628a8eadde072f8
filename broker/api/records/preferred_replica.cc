#include <algorithm>

#include "broker/api/call/handlers.h"

namespace millrace::broker::api {

// As RackAwareReplicaSelector.
std::int32_t preferred_replica(const Services& services, const replica::Partition& partition,
                               std::int64_t offset, const std::string& rack,
                               const std::string& listener) {
    const auto is_in_rack = [&](std::int32_t id) {
        const auto broker = services.metadata.broker(id, listener);
        return broker && broker->rack == rack;
    };
    if (services.config.values().replica_selector.empty() || rack.empty() || !partition.leads() ||
        is_in_rack(services.broker_id)) {
        return -1;
    }
    const std::vector<std::int32_t> followers = partition.readable_at(offset);
    const auto nearest = std::ranges::find_if(followers, is_in_rack);
    return nearest == followers.end() ? -1 : *nearest;
}

}  // namespace millrace::broker::api
