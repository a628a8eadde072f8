// One request of a client and the place of its answer. Answers leave in the order of the requests, whenever they are ready.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/api/call/request_statistics.h"
#include "broker/events/event.h"
#include "broker/quota/client_quotas.h"
#include "lib/kafka/principal.h"
#include "lib/kafka/request_frame.h"
#include "lib/kafka/response_of.h"
#include "lib/kafka/unwritable.h"
#include "lib/runtime/file_system.h"
#include "lib/runtime/network.h"

namespace millrace::broker::api {

class IdlePartitions;
class ProduceQueue;

// Fills the gap of a frame with the same id (wire::Writer::external): first with a range of a file,
// then with bytes from memory.
struct FilePiece {
    std::shared_ptr<runtime::File> file;  // may be null
    std::uint64_t position = 0;
    std::uint32_t size = 0;  // of the range in the file
    std::vector<SharedBytes> memory = {};
};

// Lets a handler learn that a connection has ended, also when no request is under way.
struct ConnectionEnd {
    // Runs once, when the client stops sending or the connection closes.
    std::function<void()> then;
};

// Implemented by the connection. Exactly one of send, send_nothing and refuse is called, once, on the loop; the connection may be gone by then.
class Exchange {
 public:
    virtual ~Exchange() = default;

    // The whole frame; pieces by the id of their gap.
    virtual void send(wire::Writer frame, std::vector<FilePiece> pieces) = 0;
    // The request has no answer (Produce with acks=0).
    virtual void send_nothing() = 0;
    // then runs once if the client goes before it is answered: nobody waits any more, and no answer need follow. The latest call
    // counts.
    virtual void when_gone(std::function<void()> then) = 0;
    // While any request holds them, no later one of this client is begun: it may build on this one, or need as much memory.
    virtual void hold_requests(bool hold) = 0;
    // The request cannot be answered: the connection is closed, and the reason goes to the log.
    virtual void refuse(const Error& why) = 0;

    std::optional<RequestMeter> meter;  // set by dispatch, for a request that is served
    kafka::RequestHeader header;
    kafka::Principal principal;        // of the connection when the request came
    bool by_delegation_token = false;  // the client has logged in with one
    std::string listener;              // the name of the listener it came in by
    std::string client_host;           // "/10.0.0.1", as Java prints an address
    std::size_t request_bytes = 0;     // of header and body
    // What the answer carries as throttle_time_ms; the connection is muted for as long (KIP-219).
    Duration throttle{};
    bool is_exempt = false;     // from request_percentage
    bool is_misrouted = false;  // the connection ends soon after the response
    // Of a Produce request, and only until its handler returns: where the request lies in memory,
    // and the queue of the connection's Produce requests. Either may be empty.
    runtime::FrameOrigin origin;
    std::shared_ptr<ProduceQueue> produce_queue;
    // Of a Fetch request: what its connection keeps for the next one. It may be null.
    std::shared_ptr<IdlePartitions> idle_partitions;
    // Of a ShareFetch request, and only until its handler returns. It may be null.
    ConnectionEnd* connection_end = nullptr;

    quota::Client client() const {
        return {principal.name, header.client_id ? std::string_view(*header.client_id) : ""};
    }
};

// The typed end of an exchange.
template <class Request>
class Call {
 public:
    explicit Call(std::shared_ptr<Exchange> exchange) : x_exchange(std::move(exchange)) {}

    std::int16_t version() const { return x_exchange->header.version; }
    std::string client_id() const { return x_exchange->header.client_id.value_or(""); }
    const kafka::Principal& principal() const { return x_exchange->principal; }
    bool by_delegation_token() const { return x_exchange->by_delegation_token; }
    const std::string& listener() const { return x_exchange->listener; }
    const std::string& client_host() const { return x_exchange->client_host; }
    events::Asker asker() const {
        return {principal().to_string(), client_host().substr(client_host().find('/') + 1)};
    }
    quota::Client client() const { return x_exchange->client(); }
    std::size_t request_bytes() const { return x_exchange->request_bytes; }
    const runtime::FrameOrigin& origin() const { return x_exchange->origin; }
    const std::shared_ptr<ProduceQueue>& produce_queue() const { return x_exchange->produce_queue; }
    std::shared_ptr<IdlePartitions> idle_partitions() const { return x_exchange->idle_partitions; }
    ConnectionEnd* connection_end() const { return x_exchange->connection_end; }

    Duration throttle_time() const { return x_exchange->throttle; }
    // Before the answer. Of several quotas the longest throttle time counts.
    void throttle(Duration time) const {
        x_exchange->throttle = std::max(x_exchange->throttle, time);
    }
    // Before any other quota is applied.
    void exempt_from_request_quota() const {
        x_exchange->is_exempt = true;
        x_exchange->throttle = {};
    }
    // Says before the response that the client has meant another broker.
    void mark_misrouted() const { x_exchange->is_misrouted = true; }

    void respond(kafka::ResponseOf<Request>&& response) const { respond(response); }
    // Fills in the throttle time. An answer that the protocol cannot carry closes the connection, as in Kafka.
    void respond(kafka::ResponseOf<Request>& response, std::vector<FilePiece> pieces = {}) const {
        if constexpr (requires { response.throttle_time_ms; }) {
            response.throttle_time_ms = static_cast<std::int32_t>(to_millis(x_exchange->throttle));
        }
        if (const auto& meter = x_exchange->meter) {
            meter->count_errors(response);
            meter->finish(x_exchange->throttle);
        }
        wire::Writer frame = kafka::response_frame(x_exchange->header, response);
        if (const Status written = kafka::check_written(frame); !written) {
            x_exchange->refuse(written.error());
            return;
        }
        x_exchange->send(std::move(frame), std::move(pieces));
    }
    void when_gone(std::function<void()> then) const { x_exchange->when_gone(std::move(then)); }
    void hold_requests(bool hold) const { x_exchange->hold_requests(hold); }
    void respond_nothing() const {
        if (const auto& meter = x_exchange->meter) {
            meter->finish(x_exchange->throttle);
        }
        x_exchange->send_nothing();
    }
    void refuse(const Error& why) const { x_exchange->refuse(why); }

 private:
    std::shared_ptr<Exchange> x_exchange;
};

}  // namespace millrace::broker::api
