// Connections to other brokers over the inter-broker listener, one for each, made on first use.
#pragma once

#include <functional>
#include <map>
#include <optional>

#include "lib/kafka/client/client.h"
#include "lib/runtime/runtime.h"

namespace millrace::broker::api {

// This broker and its way to the others.
struct Peers {
    runtime::Runtime runtime;
    std::int32_t own_id = -1;
    // Nothing: the broker is not known to be alive.
    std::function<std::optional<runtime::Endpoint>(std::int32_t broker_id)> endpoint;
    kafka::ClientOptions client = {};  // what connections start from: TLS and login
};

// Sets the timeouts for connecting and for a request.
Peers with_timeouts(Peers peers, Duration timeout);

class BrokerClients {
 public:
    // purpose becomes a part of the client id.
    BrokerClients(Peers peers, std::string_view purpose);

    // nullptr: the broker is not alive, or requests to its former address have not ended yet. Not to be called from a callback of a
    // client, which it may destroy.
    kafka::Client* find(std::int32_t broker_id);

 private:
    Peers x_peers;
    kafka::ClientOptions x_options;
    std::map<std::int32_t, kafka::Client> x_clients;
};

}  // namespace millrace::broker::api
