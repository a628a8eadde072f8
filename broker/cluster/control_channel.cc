#include "broker/cluster/control_channel.h"

#include "broker/controller/staying_replicas.h"
#include "lib/base/log.h"
#include "lib/kafka/error_code.h"

namespace millrace::broker::server {

namespace {

constexpr Duration kRetryPause = 100ms;      // before a request is sent again
constexpr Duration kSlowAnswer = 2s;         // is logged: all later requests wait behind it
constexpr std::int16_t kLogEndsVersion = 3;  // the first that names who asks; Kafka 2.3

kafka::ClientOptions client_options(const ControlChannel::Options& options) {
    kafka::ClientOptions client = options.client;
    client.client_id = options.client_id;
    client.request_timeout = options.request_timeout;
    client.in_flight_max = 1;
    client.negotiate = false;
    return client;
}

}  // namespace

ControlChannel::ControlChannel(const runtime::Runtime& runtime, Options options)
    : x_loop(runtime.loop),
      x_options(std::move(options)),
      x_client(runtime.loop, runtime.network, x_options.endpoint, client_options(x_options)) {}

ControlChannel::~ControlChannel() {
    x_loop.cancel(x_retry);
}

void ControlChannel::send(controller::ControlRequest request) {
    if (const auto* query = std::get_if<kafka::OffsetForLeaderEpochRequest>(&request)) {
        x_loop.run_after(kLogEndsOverdue, x_life.guard([this, overdue = *query] {
            if (!x_retired) {
                x_options.on_log_ends(overdue, nullptr);
            }
        }));
    }
    if (x_queue.empty()) {
        x_first_since = x_loop.now();
    }
    x_queue.push_back({std::move(request), x_loop.now()});
    pump();
}

void ControlChannel::take_over(const ControlChannel& former) {
    for (const Queued& queued : former.x_queue) {
        if (!std::holds_alternative<kafka::OffsetForLeaderEpochRequest>(queued.request)) {
            send(queued.request);
        }
    }
}

void ControlChannel::retire() {
    x_retired = true;
    x_loop.cancel(x_retry);
}

void ControlChannel::pump() {
    if (x_retired || x_busy || x_retry != runtime::TimerId::none || x_queue.empty()) {
        return;
    }
    x_busy = true;
    const controller::ControlRequest& request = x_queue.front().request;
    if (const auto* leader_and_isr = std::get_if<kafka::LeaderAndIsrRequest>(&request)) {
        transmit(*leader_and_isr, x_options.protocol.leader_and_isr);
    } else if (const auto* metadata = std::get_if<kafka::UpdateMetadataRequest>(&request)) {
        transmit(*metadata, x_options.protocol.update_metadata);
    } else if (const auto* query = std::get_if<kafka::OffsetForLeaderEpochRequest>(&request)) {
        transmit(*query, kLogEndsVersion);
    } else {
        transmit(std::get<kafka::StopReplicaRequest>(request), x_options.protocol.stop_replica);
    }
}

template <class Request>
void ControlChannel::transmit(const Request& request, std::int16_t version) {
    // No callback of the client outlives it, and it is part of the channel.
    x_client.send<Request>(request, version,
                           [this](const Result<kafka::ResponseOf<Request>>& response) {
                               if (!x_retired) {
                                   answered<Request>(response);
                               }
                           });
}

template <class Request>
void ControlChannel::answered(const Result<kafka::ResponseOf<Request>>& response) {
    x_busy = false;
    if (!response) {
        log_warning("controller", "broker {} did not take a control request: {}",
                    x_options.broker_id, response.error().message);
        x_retry = x_loop.run_after(kRetryPause, [this] {
            x_retry = runtime::TimerId::none;
            pump();
        });
        return;
    }
    const Instant now = x_loop.now();
    const auto [request, since] = std::move(x_queue.front());
    x_queue.pop_front();
    x_times.add(now - since, now);
    if (const Duration took = now - std::exchange(x_first_since, now); took >= kSlowAnswer) {
        log_warning(
            "controller",
            "broker {} took {} ms to answer {}; its metadata may have been stale for as long",
            x_options.broker_id, to_millis(took),
            name_of(static_cast<kafka::ApiKey>(Request::kApiKey)));
    }
    pump();
    if constexpr (std::is_same_v<Request, kafka::OffsetForLeaderEpochRequest>) {
        const auto tell = [this, asked = std::get<Request>(request), answer = *response] {
            if (!x_retired) {
                x_options.on_log_ends(asked, &answer);
            }
        };
        if (controller::has_unfinished_reads(*response)) {  // the controller asks again at once
            x_loop.run_after(kRetryPause, x_life.guard(tell));
        } else {
            tell();
        }
    } else if (response->error_code != 0) {
        const kafka::ErrorCode error = kafka::error_from_wire(response->error_code);
        log_warning(
            "controller", "broker {} answered a control request with {}{}", x_options.broker_id,
            name_of(error),
            error == kafka::ErrorCode::cluster_authorization_failed
                ? "; add the principal that its log calls Denied to super.users of all brokers"
                : "");
    }
    if constexpr (std::is_same_v<Request, kafka::StopReplicaRequest>) {
        x_options.on_stopped(std::get<Request>(request), *response);
    } else if constexpr (std::is_same_v<Request, kafka::LeaderAndIsrRequest>) {
        x_options.on_leader_and_isr(*response);
    }
}

}  // namespace millrace::broker::server
