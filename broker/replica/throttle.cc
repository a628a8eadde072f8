#include "broker/replica/throttle.h"

#include <algorithm>

#include "lib/base/java_values.h"

namespace millrace::broker::replica {

void Throttle::set_replicas(const std::string& topic, std::string_view replicas,
                            std::int32_t broker_id) {
    if (replicas == "*") {
        x_replicas[topic] = std::nullopt;
        return;
    }
    std::set<std::int32_t> own;
    for (const std::string_view pair : java::parse_list(replicas)) {
        const std::size_t colon = std::min(pair.find(':'), pair.size());
        const auto partition = java::parse_int32(pair.substr(0, colon));
        const auto broker = java::parse_int32(pair.substr(std::min(colon + 1, pair.size())));
        if (partition && broker == broker_id) {
            own.insert(*partition);
        }
    }
    if (own.empty()) {
        x_replicas.erase(topic);
    } else {
        x_replicas[topic] = std::move(own);
    }
}

bool Throttle::is_throttled(const kafka::TopicPartition& replica) const {
    const auto found = x_replicas.find(replica.topic);
    return found != x_replicas.end() &&
           (!found->second || found->second->contains(replica.partition.value()));
}

bool Throttle::holds(const kafka::TopicPartition& replica, Instant now) const {
    if (!x_rate || !is_throttled(replica)) {
        return false;
    }
    // As Kafka's SimpleRate: over the time since the oldest sample, and at least over one.
    std::uint64_t bytes = 0;
    Duration time = x_window.sample;
    for (const Sample& sample : x_samples) {
        if (now - sample.begun < x_window.sample * x_window.samples) {
            bytes += sample.bytes;
            time = std::max(time, now - sample.begun);
        }
    }
    const double seconds = std::chrono::duration<double>(time).count();
    return static_cast<double>(bytes) > static_cast<double>(*x_rate) * seconds;
}

void Throttle::record(const kafka::TopicPartition& replica, std::uint64_t bytes, Instant now) {
    if (bytes == 0 || !is_throttled(replica)) {
        return;
    }
    if (x_samples.empty() || now - x_samples.back().begun >= x_window.sample) {
        x_samples.push_back({now});
    }
    x_samples.back().bytes += bytes;
    while (now - x_samples.front().begun >= x_window.sample * x_window.samples) {
        x_samples.pop_front();
    }
}

}  // namespace millrace::broker::replica
