// Allocates blocks of producer ids to brokers, one request at a time.
#pragma once

#include <deque>

#include "broker/controller/control_context.h"

namespace millrace::broker::controller {

struct IdRequest {
    ControlToken token;
    std::int32_t broker_id = -1;
};

class ProducerIdRequests {
 public:
    explicit ProducerIdRequests(ControlContext& context) : x_context(context) {}

    void allocate_producer_ids(ControlToken token, std::int32_t broker_id,
                               std::int64_t broker_epoch);
    void producer_ids_read(const Result<std::int64_t>& first_free, std::int32_t node_version);
    void finished(const PendingProducerIds& pending, zk::ErrorCode error);
    // Answers the waiting requests with NOT_CONTROLLER.
    void resign();
    bool empty() const { return x_id_requests.empty(); }

 private:
    void refuse_all(kafka::ErrorCode error);

    ControlContext& x_context;
    std::deque<IdRequest> x_id_requests;
    bool x_ids_under_way = false;
};

}  // namespace millrace::broker::controller
