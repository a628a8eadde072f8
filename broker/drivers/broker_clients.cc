#include "broker/drivers/broker_clients.h"

#include <fmt/format.h>

namespace millrace::broker::api {

Peers with_timeouts(Peers peers, Duration timeout) {
    peers.client.connect_timeout = peers.client.request_timeout = timeout;
    return peers;
}

BrokerClients::BrokerClients(Peers peers, std::string_view purpose)
    : x_peers(std::move(peers)), x_options(x_peers.client) {
    x_options.client_id = fmt::format("broker-{}-{}", x_peers.own_id, purpose);
    x_options.in_flight_max = 64;  // as many as a broker takes from one connection
}

kafka::Client* BrokerClients::find(std::int32_t broker_id) {
    const std::optional<runtime::Endpoint> endpoint = x_peers.endpoint(broker_id);
    const auto known = x_clients.find(broker_id);
    if (known != x_clients.end() && known->second.endpoint() != endpoint) {
        if (known->second.pending() > 0) {
            return nullptr;
        }
        x_clients.erase(known);
    }
    if (!endpoint) {
        return nullptr;
    }
    const runtime::Runtime& runtime = x_peers.runtime;
    return &x_clients.try_emplace(broker_id, runtime.loop, runtime.network, *endpoint, x_options)
                .first->second;
}

}  // namespace millrace::broker::api
