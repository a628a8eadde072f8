// One connection to one broker: requests go out in order, at most so many at a time, and answers
// come back in the same order. Used by the controller's channels, the command line, the operator.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "lib/base/result.h"
#include "lib/base/time.h"
#include "lib/kafka/api_key.h"
#include "lib/kafka/request_frame.h"
#include "lib/kafka/response_of.h"
#include "lib/runtime/loop.h"
#include "lib/runtime/network.h"

namespace millrace::sasl {
class ClientExchange;
class Login;
}  // namespace millrace::sasl

namespace millrace::tls {
class ReloadingContext;
}  // namespace millrace::tls

namespace millrace::kafka {

// The versions of an API that a caller can put up with, both included.
struct VersionRange {
    std::int16_t least = 0;
    std::int16_t greatest = 0;
};

// For copying a log, whose first batch in a response is sent whole whatever its size.
inline constexpr std::size_t kAnyResponseBytes = INT32_MAX;

struct ClientOptions {
    std::string client_id = "millrace";
    std::string software_version = "unknown";  // told to brokers with ApiVersions
    Duration connect_timeout = 10s;
    Duration request_timeout = 30s;  // from send() to the answer
    std::size_t in_flight_max = 5;
    std::size_t queued_max = 1024;                     // requests that wait to be sent
    std::shared_ptr<const tls::ReloadingContext> tls;  // null: plain text
    std::size_t response_bytes_max = 128 * 1024 * 1024;
    // Ask for the broker's versions first. Without, the greatest version of each range is sent
    // blindly, as the controller and replica fetchers do, whose versions
    // inter.broker.protocol.version dictates.
    bool negotiate = true;
    // Null: no SASL. The login is repeated before the broker's session lifetime ends (KIP-368).
    std::shared_ptr<sasl::Login> login;
    // For a follower: a network thread, if the network has any, serves the connection and verifies
    // the checksums in Fetch responses.
    bool fetches_for_replica = false;
    // If it is set, every new connection asks for the broker's cluster id before any other request.
    std::string cluster_id;
    // Clients that have the same counter share response_bytes_max.
    std::shared_ptr<std::atomic<std::size_t>> shared_input;
    // If it is set, it runs each step of a login on another thread, and `then` on the loop.
    std::function<void(runtime::Task step, runtime::Task then)> run_login_step;
};

// What a client knows of the records in the Fetch response that it is delivering.
struct ReceivedRecords {
    SharedBytes owner;  // may be empty; owner.keep(records) outlives the callback in any case
    std::size_t checked_bytes = 0;  // the batches within so many first bytes have correct checksums
};

// An answer before it is decoded. body is valid during the callback only.
struct RawAnswer {
    std::int16_t version = 0;
    wire::Reader body;
};

// A request whose bytes depend on the version that is agreed on later.
struct RawRequest {
    ApiKey key{};
    VersionRange versions;
    bool answered = true;  // false: a Produce with acks 0, done once it is handed to the stream
    std::move_only_function<void(wire::Writer&, std::int16_t version)> encode;
    std::move_only_function<void(Result<RawAnswer>)> then;
};

// Connects with the first request and again with the first one after a loss; when to try again is
// the caller's choice. Callbacks never run inside send, and none runs after the destructor.
// Errors of all requests: connection_lost (it may have been carried out), timed_out (the connection
// is dropped too), unsupported (no version in common), malformed, too_large, busy (queue full),
// invalid_argument (the login was refused), conflict (the broker belongs to another cluster).
class Client {
 public:
    Client(runtime::Loop& loop, runtime::Network& network, runtime::Endpoint to,
           ClientOptions options);
    ~Client();
    Client(const Client&) = delete;
    Client& operator=(const Client&) = delete;

    template <class Request>
    using Callback = std::move_only_function<void(Result<ResponseOf<Request>>)>;

    template <class Request>
    void send(Request request, VersionRange versions, Callback<Request> then) {
        send_raw(make_raw(std::move(request), versions, std::move(then)));
    }
    template <class Request>
    void send(Request request, std::int16_t version, Callback<Request> then) {
        send(std::move(request), VersionRange{version, version}, std::move(then));
    }
    // The newest version that both sides know.
    template <class Request>
    void send(Request request, Callback<Request> then) {
        send(std::move(request), VersionRange{Request::kMinVersion, kDefaultMaxVersion<Request>},
             std::move(then));
    }
    void send_raw(RawRequest request);
    // Connects if necessary, and calls `then` when a request could be sent. It fails like a request.
    void when_ready(std::move_only_function<void(const Status&)> then);
    // Whether a request that failed with this error may succeed when it is repeated.
    static bool worth_retrying(Errc code);

    // Called in the callback of a FetchRequest, with one partition's records or their first bytes.
    ReceivedRecords received(BytesView records) const;

    // Drops the connection; whatever is pending fails with connection_lost.
    void disconnect();

    bool connected() const { return x_state == State::ready; }
    std::size_t pending() const { return x_queued.size() + x_in_flight.size(); }
    const runtime::Endpoint& endpoint() const { return x_endpoint; }
    // What the broker told; absent before a connection is ready, without negotiation, or when the
    // broker lacks the API.
    std::optional<VersionRange> offered(ApiKey key) const;

 private:
    struct Connection;
    enum class State { idle, connecting, greeting, ready };
    struct Pending {
        RawRequest request;
        std::int32_t correlation_id = 0;
        std::int16_t version = 0;
        Instant deadline;
    };

    template <class Request>
    static RawRequest make_raw(Request request, VersionRange versions, Callback<Request> then);
    void connect();
    std::unique_ptr<runtime::Stream> move_to_thread(std::unique_ptr<runtime::Stream> socket);
    void greet();
    void negotiate(std::int16_t version);
    void take_versions(RawAnswer answer);
    void authenticate();
    void shake_hands();
    void make_token(Bytes challenge);
    void send_token(Result<std::optional<Bytes>> token);
    void take_challenge(const SaslAuthenticateResponse& response);
    void send_own(auto request, VersionRange versions, auto take);
    void check_cluster();
    void become_ready();
    void pump();
    void transmit_queued();
    void transmit(Pending pending);
    void finish_unanswered(Pending pending);
    Result<std::int16_t> choose_version(const RawRequest& request) const;
    std::size_t take_bytes(BytesView bytes);
    Status take_frame(BytesView frame);
    void lose(const Error& why);
    void fail_later(RawRequest request, Error why);
    void watch_deadlines();
    void check_deadlines();

    runtime::Loop& x_loop;
    runtime::Network& x_network;
    runtime::Endpoint x_endpoint;
    ClientOptions x_options;
    State x_state = State::idle;
    std::unique_ptr<Connection> x_connection;
    std::shared_ptr<sasl::ClientExchange> x_sasl;
    bool x_is_logging_in = false;
    std::optional<Instant> x_next_login;
    std::map<ApiKey, VersionRange> x_offered;
    std::deque<Pending> x_queued;
    std::deque<Pending> x_in_flight;
    std::int32_t x_next_correlation_id = 0;
    runtime::TimerId x_timer = runtime::TimerId::none;
    // Replaced whenever a connection ends; what belongs to that connection holds a weak one.
    std::shared_ptr<int> x_life;
    // The same for this object.
    std::shared_ptr<int> x_alive;
};

template <class Request>
RawRequest Client::make_raw(Request request, VersionRange versions, Callback<Request> then) {
    RawRequest raw;
    raw.key = static_cast<ApiKey>(Request::kApiKey);
    raw.versions = versions;
    raw.encode = [request = std::move(request)](wire::Writer& writer, std::int16_t version) {
        request.encode(writer, version);
    };
    raw.then = [then = std::move(then)](Result<RawAnswer> answer) mutable {
        if (!answer) {
            then(fail(std::move(answer).error()));
            return;
        }
        then(ResponseOf<Request>::decode(answer->body, answer->version));
    };
    return raw;
}

}  // namespace millrace::kafka
