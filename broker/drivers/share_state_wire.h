// The APIs 83 to 87 as a broker sends them.
#pragma once

#include <functional>
#include <span>
#include <vector>

#include "broker/queue/state/state.h"
#include "lib/kafka/client/client.h"

namespace millrace::broker::api {

// Copies the fields that both sides have. The partitions of all five APIs name them as State does.
void copy_state(const auto& from, auto& to) {
    if constexpr (requires { to.state_epoch = from.state_epoch; }) {
        to.state_epoch = from.state_epoch;
    }
    if constexpr (requires { to.leader_epoch = from.leader_epoch; }) {
        to.leader_epoch = from.leader_epoch;
    }
    if constexpr (requires { to.start_offset = from.start_offset; }) {
        to.start_offset = from.start_offset;
    }
    if constexpr (requires { to.delivery_complete_count = from.delivery_complete_count; }) {
        to.delivery_complete_count = from.delivery_complete_count;
    }
    if constexpr (requires { to.state_batches = from.batches; }) {
        to.state_batches = from.batches;
    }
    if constexpr (requires { to.batches = from.state_batches; }) {
        to.batches = from.state_batches;
    }
}

// Sends requests of one group and one operation as one API request. `then` gets their outcomes in
// the same order. It gets fewer if the request fails or the response does not match it.
void send_share_state(kafka::Client& client, std::span<const share_state::Request* const> requests,
                      std::function<void(std::vector<share_state::Outcome>)> then);

}  // namespace millrace::broker::api
