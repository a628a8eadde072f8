#include "console/cluster_links.h"

#include <algorithm>
#include <utility>

#include "lib/kafka/link_terms.h"

namespace millrace::console {

std::int64_t stopped_partitions(const ClusterLink::Topic& topic) {
    return std::ranges::count_if(topic.partitions, [](const auto& one) { return one.is_stopped; });
}

std::int64_t stopped_partitions(const ClusterLink& link) {
    std::int64_t count = 0;
    for (const ClusterLink::Topic& topic : link.topics) {
        count += stopped_partitions(topic);
    }
    return count;
}

void ClusterLinks::take(std::vector<ClusterLink> links, Instant now) {
    x_links = std::move(links);
    x_trouble = {};
    x_answered_at = now;
    x_mirrors.clear();
    for (std::size_t index = 0; index < x_links.size(); ++index) {
        for (const ClusterLink::Topic& topic : x_links[index].topics) {
            if (!is_cut_over(kafka::link_state_of(topic.state))) {
                x_mirrors[topic.name] = index;
            }
        }
    }
}

void ClusterLinks::take(Trouble trouble, Instant now) {
    if (trouble.kind == Trouble::denied) {
        x_links.clear();
        x_mirrors.clear();
    }
    x_trouble = std::move(trouble);
    x_answered_at = now;
    forget_figures();
}

void ClusterLinks::expire(Instant stale) {
    if (!x_links.empty() && !x_trouble && x_answered_at < stale) {
        x_trouble = {Trouble::unreachable, "No controller has answered in time."};
        forget_figures();
    }
}

void ClusterLinks::forget_figures() {
    for (ClusterLink& link : x_links) {
        link.lag_records = link.lag_ms = link.time_left_ms = link.bytes_per_second = kUnknown;
        for (ClusterLink::Topic& topic : link.topics) {
            topic.lag_records = topic.lag_ms = kUnknown;
        }
    }
}

bool ClusterLinks::is_due(Instant now) const {
    return !x_links.empty() || !x_answered_at || now - *x_answered_at >= kPauseWithoutLinks;
}

std::optional<std::string> ClusterLinks::link_of(const std::string& topic) const {
    const auto found = x_mirrors.find(topic);
    return found == x_mirrors.end() ? std::nullopt : std::optional(x_links[found->second].name);
}

}  // namespace millrace::console
