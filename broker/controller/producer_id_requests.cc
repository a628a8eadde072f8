#include "broker/controller/producer_id_requests.h"

#include <utility>

#include "broker/metadata/zk_paths.h"

namespace millrace::broker::controller {

using kafka::ErrorCode;

void ProducerIdRequests::allocate_producer_ids(ControlToken token, std::int32_t broker_id,
                                               std::int64_t broker_epoch) {
    ProducerIdsAnswer refusal;
    const auto broker = x_context.state.brokers.find(broker_id);
    if (x_context.phase != Phase::active) {
        refusal.error = ErrorCode::not_controller;
    } else if (broker == x_context.state.brokers.end()) {
        refusal.error = ErrorCode::broker_id_not_registered;
    } else if (broker->second.epoch != broker_epoch) {
        refusal.error = ErrorCode::stale_broker_epoch;
    } else if (x_id_requests.size() >= x_context.options.waiting_max) {
        refusal.error = ErrorCode::request_timed_out;
    }
    if (refusal.error != ErrorCode::none) {
        x_context.effects.emplace_back(Answer{token, refusal});
        return;
    }
    x_id_requests.push_back({token, broker_id});
    if (!x_ids_under_way) {
        x_ids_under_way = true;
        x_context.effects.emplace_back(ReadProducerIds{});
    }
}

void ProducerIdRequests::producer_ids_read(const Result<std::int64_t>& first_free,
                                           std::int32_t node_version) {
    if (!x_ids_under_way || x_id_requests.empty()) {
        return;
    }
    if (!first_free) {
        refuse_all(ErrorCode::unknown_server_error);
        return;
    }
    const std::int64_t first = *first_free;
    const ProducerIdBlock next{x_id_requests.front().broker_id, first,
                               first + kProducerIdBlockSize - 1};
    x_context.write({x_context.epoch_check(), zk::SetDataOp{std::string(paths::kProducerIdBlock),
                                                            encode(next), node_version}},
                    PendingProducerIds{first});
}

void ProducerIdRequests::finished(const PendingProducerIds& pending, zk::ErrorCode error) {
    if (x_id_requests.empty()) {
        x_ids_under_way = false;
        return;
    }
    // After any failure the block may be taken or not; the next read tells, and a block lost that
    // way is no harm.
    if (error == zk::ErrorCode::ok) {
        x_context.effects.emplace_back(
            Answer{x_id_requests.front().token,
                   ProducerIdsAnswer{ErrorCode::none, pending.first, kProducerIdBlockSize}});
        x_id_requests.pop_front();
    }
    x_ids_under_way = !x_id_requests.empty();
    if (x_ids_under_way) {
        x_context.effects.emplace_back(ReadProducerIds{});
    }
}

void ProducerIdRequests::resign() {
    refuse_all(ErrorCode::not_controller);
}

void ProducerIdRequests::refuse_all(ErrorCode error) {
    for (const IdRequest& request : std::exchange(x_id_requests, {})) {
        x_context.effects.emplace_back(Answer{request.token, ProducerIdsAnswer{error, -1, 0}});
    }
    x_ids_under_way = false;
}

}  // namespace millrace::broker::controller
