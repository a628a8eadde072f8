#include "lib/rebalance/policy.h"

#include <fmt/format.h>

namespace millrace::rebalance {
namespace {

bool are_rates(auto... rates) {
    constexpr double kRateMax = 1e11;
    return ((rates >= 0 && static_cast<double>(rates) <= kRateMax) && ...);
}

bool is_possible(const Load& load) {
    const double busy = load.busy.value_or(0);
    return are_rates(load.bytes_in, load.bytes_out, load.requests) && busy >= 0 && busy <= 1;
}

}  // namespace

bool is_valid_space(const Space& space) {
    return space.total_bytes > 0 && space.log_bytes >= 0 && space.free_bytes >= 0 &&
           space.free_bytes <= space.total_bytes;
}

bool has_known_disks(const Broker& broker) {
    return !broker.spaces.empty() && std::ranges::all_of(broker.spaces, is_valid_space);
}

std::string load_doubt(const Snapshot& snapshot) {
    if (!snapshot.load_problem.empty()) {
        return snapshot.load_problem;
    }
    if (!snapshot.is_measured || snapshot.brokers.empty()) {
        return "the brokers have not measured their load";
    }
    for (const auto& [id, broker] : snapshot.brokers) {
        if (!is_possible(broker.load) || !is_possible(broker.recent) || !has_known_disks(broker)) {
            return fmt::format("broker {} reports no disk size, or impossible figures", id);
        }
    }
    for (const auto& [name, partition] : snapshot.partitions) {
        if (partition.is_reassigning) {
            return name.to_string() + " is being reassigned";
        }
        if (partition.leader < 0 || !partition.offline.empty()) {
            return name.to_string() + " has no leader, or a replica that is offline";
        }
        // Mere lag is no reason for doubt, because real overload causes it.
        for (const auto& [id, bytes] : partition.log_bytes) {
            if (bytes < partition.bytes / 2 && contains(partition.replicas, id) &&
                !contains(partition.isr, id)) {
                return fmt::format("broker {} is rebuilding its replica of {}", id,
                                   name.to_string());
            }
        }
        if (!are_rates(partition.bytes_in, partition.bytes_out, partition.requests)) {
            return "the brokers report an impossible load for " + name.to_string();
        }
    }
    return "";
}

}  // namespace millrace::rebalance
