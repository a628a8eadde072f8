// Reads the few settings that the verdict and the list of topics need into the state.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>

#include "console/cluster_state.h"
#include "console/kafka_client.h"

namespace millrace::console {

// Each broker is asked about the topics that it leads, because its own defaults apply to them.
class SettingsProbe {
 public:
    // A broker reads the settings from the ensemble, so the topics of a large cluster take turns.
    static constexpr std::size_t kTopicsPerRequest = 200;
    // How long the settings of a topic with all replicas in sync are kept.
    static constexpr Duration kFreshTime = 30s;

    // The link must be another than that of the other samples, because a broker that has lost the
    // ensemble may keep these requests waiting. The link and the state outlive the requests.
    SettingsProbe(KafkaClient& link, ClusterState& state) : x_link(link), x_state(state) {}

    // Calls `done` at once if the broker has not answered the previous request yet.
    void probe(std::int32_t broker, Instant now, const std::function<void()>& done);

 private:
    KafkaClient& x_link;
    ClusterState& x_state;
    std::set<std::int32_t> x_waiting;
    std::map<std::int32_t, std::string> x_resume_at;  // by broker, the first topic of the next turn
};

}  // namespace millrace::console
