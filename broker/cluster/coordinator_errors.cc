#include "broker/cluster/coordinator_errors.h"

#include <fmt/format.h>

#include "lib/zk/client.h"

namespace millrace::broker::server {

controller::Refusal to_kafka(const Status& status) {
    if (status) {
        return {};
    }
    const zk::ErrorCode code = zk_code_of(status);
    return {code == zk::kRequestTooLarge ? kafka::ErrorCode::invalid_request
            : was_lost(code)             ? kafka::ErrorCode::request_timed_out
                                         : kafka::ErrorCode::unknown_server_error,
            code == zk::ErrorCode::ok ? status.error().message : describe(code)};
}

std::string describe(zk::ErrorCode error) {
    if (error == zk::ErrorCode::session_expired) {
        return "there is no session with the coordinators";
    }
    if (error == zk::kRequestTooLarge) {
        return "the change is larger than jute.maxbuffer allows for a znode; make it smaller, or "
               "raise that limit on the coordinators and with -Djute.maxbuffer in KAFKA_OPTS of "
               "the brokers";
    }
    if (was_lost(error)) {
        return "the connection to the coordinators broke and the time for retries is over; the "
               "change may or may not have been written";
    }
    return fmt::format("the coordinators answered {}", zk::name_of(error));
}

}  // namespace millrace::broker::server
