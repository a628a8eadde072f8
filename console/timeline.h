// The recent events of all brokers as one list. Each broker applies the ACLs of the console's login.
#pragma once

#include <map>
#include <memory>
#include <tuple>

#include "console/cluster_state.h"
#include "lib/kafka/client/cluster_client.h"
#include "lib/runtime/life.h"

namespace millrace::console {

struct BrokerEvents {
    std::string gap;  // why there is no response, as the end of a sentence about the broker
    kafka::DescribeEventsResponse response = {};

    std::string warning(std::int32_t broker) const;
};
using ClusterEvents = std::map<std::int32_t, BrokerEvents>;

struct PlacedEvent {
    std::int32_t broker;
    kafka::DescribeEventsResponse::Event event;

    auto order() const { return std::tuple(event.time_ms, broker, event.position); }
    bool is_problem() const { return event.is_loss || event.level != "info"; }
};
nlohmann::json event_json(const PlacedEvent& placed);

// The newest event comes first. Pure.
void show_events(Call& call, const ClusterEvents& brokers);

class Timeline {
 public:
    Timeline(runtime::Loop& loop, runtime::Network& network,
             std::vector<runtime::Endpoint> bootstrap, kafka::ClusterClientOptions options)
        : x_loop(loop), x_cluster(loop, network, std::move(bootstrap), std::move(options)) {}

    void read(const CallPtr& call, const ClusterState& state);
    // Continues after each broker's response in `earlier`. `then` runs again if an answer is late.
    void collect(const kafka::DescribeEventsRequest& request, const ClusterState& state,
                 const ClusterEvents& earlier,
                 const std::function<void(const ClusterEvents&)>& then);

 private:
    using Then = std::function<void(BrokerEvents)>;
    void greet(std::int32_t broker, const kafka::DescribeEventsRequest& request, const Then& then);
    void ask(std::int32_t broker, const kafka::DescribeEventsRequest& request, const Then& then);

    runtime::Loop& x_loop;
    // It is not shared, because an earlier release closes the connection at the request.
    kafka::ClusterClient x_cluster;
    // Such a broker also logs the request, so it is left alone for a while.
    std::map<std::int32_t, Instant> x_spared_until;
    runtime::Life x_life;
};

}  // namespace millrace::console
