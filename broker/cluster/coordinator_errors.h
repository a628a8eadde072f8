// What the errors of writes to the coordinators mean to the clients of a broker.
#pragma once

#include <string>

#include "broker/metadata/topic_creation.h"
#include "lib/base/result.h"
#include "lib/base/time.h"
#include "lib/kafka/error_code.h"
#include "lib/zk/error_code.h"

namespace millrace::broker::server {

// How long a write is retried for a request without a time-out: the default request.timeout.ms.
inline constexpr Duration kDefaultRetryTime = 30s;

// The connection broke before the answer, so the operation may or may not have happened. The next
// operation waits for another connection.
inline bool was_lost(zk::ErrorCode error) {
    return error == zk::ErrorCode::connection_loss;
}

inline bool is_transient(zk::ErrorCode error) {
    return was_lost(error) || error == zk::ErrorCode::throttled_op;
}

// Somebody else has written between the reading and the writing of a node.
inline bool was_outrun(zk::ErrorCode error) {
    return error == zk::ErrorCode::bad_version || error == zk::ErrorCode::node_exists ||
           error == zk::ErrorCode::no_node;
}

// What the coordinators have answered to a job of Znodes. It is ok for an error of an edit.
inline zk::ErrorCode zk_code_of(const Status& status) {
    return static_cast<zk::ErrorCode>(status ? 0 : status.error().peer_code);
}

// For an error that is not retried any more.
std::string describe(zk::ErrorCode error);
// What a client is told about the outcome of a job of Znodes.
controller::Refusal to_kafka(const Status& status);

}  // namespace millrace::broker::server
