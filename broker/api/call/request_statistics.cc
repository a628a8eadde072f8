#include "broker/api/call/request_statistics.h"

namespace millrace::broker::api {

void RequestMeter::finish(Duration throttle_time) const {
    const Instant now = x_loop->now();
    x_api->time.add(now - x_began, now);
    x_api->throttle_time.add(throttle_time, now);
}

void RequestMeter::count_queues(Duration request, Duration response) const {
    const Instant now = x_loop->now();
    x_api->request_queue_time.add(request, now);
    x_api->response_queue_time.add(response, now);
}

void RequestMeter::count_error(std::int16_t code) const {
    ++x_api->by_error[code];
}

}  // namespace millrace::broker::api
