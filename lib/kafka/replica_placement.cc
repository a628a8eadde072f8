#include "lib/kafka/replica_placement.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "lib/base/collections.h"

namespace millrace::kafka {
namespace {

struct Place {
    std::int32_t id = 0;
    std::string_view rack;
};

// One broker of each rack after the other, so that neighbours have different racks.
std::vector<Place> arrange(const BrokerRacks& brokers) {
    const bool racks_count =
        std::ranges::none_of(brokers, [](const auto& broker) { return broker.second.empty(); });
    std::map<std::string_view, std::vector<std::int32_t>> by_rack;
    for (const auto& [id, rack] : brokers) {
        by_rack[racks_count ? std::string_view(rack) : std::string_view()].push_back(id);
    }
    std::vector<Place> places;
    for (std::size_t round = 0; places.size() < brokers.size(); ++round) {
        for (const auto& [rack, ids] : by_rack) {
            if (round < ids.size()) {
                places.push_back({ids[round], rack});
            }
        }
    }
    return places;
}

}  // namespace

std::vector<std::int32_t> leader_order(const BrokerRacks& brokers) {
    return to_vector<std::int32_t>(arrange(brokers), &Place::id);
}

std::vector<std::vector<std::int32_t>> place_replicas(const BrokerRacks& brokers,
                                                      std::int32_t partitions,
                                                      const Placement& placement) {
    const std::vector<Place> places = arrange(brokers);
    const auto count = static_cast<std::int32_t>(places.size());
    const auto racks = to_set<std::string_view>(places, &Place::rack);
    std::vector<std::vector<std::int32_t>> placed;
    std::int32_t shift = placement.shift;
    for (std::int32_t i = 0; i < partitions; ++i) {
        const std::int32_t partition = placement.first_partition + i;
        if (partition > 0 && partition % count == 0) {
            ++shift;
        }
        const std::int32_t first = (partition + placement.start) % count;
        const Place& leader = places[static_cast<std::size_t>(first)];
        std::vector<std::int32_t>& replicas = placed.emplace_back();
        replicas.push_back(leader.id);
        std::set<std::string_view> used{leader.rack};
        const std::int32_t skipped = shift * static_cast<std::int32_t>(racks.size());
        for (std::int32_t j = 0; std::cmp_less(replicas.size(), placement.replication_factor);
             ++j) {
            const std::int32_t step = 1 + (skipped + j) % (count - 1);
            const Place& place = places[static_cast<std::size_t>((first + step) % count)];
            const bool is_crowded = used.contains(place.rack) && used.size() < racks.size();
            if (!is_crowded && std::ranges::find(replicas, place.id) == replicas.end()) {
                replicas.push_back(place.id);
                used.insert(place.rack);
            }
        }
    }
    return placed;
}

}  // namespace millrace::kafka
