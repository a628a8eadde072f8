// The APIs 83 to 87 as a broker sends them. share_state_wire.cc also has their handlers.
#pragma once

#include <functional>
#include <span>
#include <vector>

#include "broker/share_state/state.h"
#include "lib/kafka/client/client.h"

namespace millrace::broker::api {

// Sends requests of one group and one operation as one API request. `then` gets their outcomes in
// the same order. It gets fewer if the request fails or the response does not match it.
void send_share_state(kafka::Client& client, std::span<const share_state::Request* const> requests,
                      std::function<void(std::vector<share_state::Outcome>)> then);

}  // namespace millrace::broker::api
