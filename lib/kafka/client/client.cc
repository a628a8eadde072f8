#include "lib/kafka/client/client.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/check.h"
#include "lib/kafka/client/fetch_checksums.h"
#include "lib/kafka/error_code.h"
#include "lib/kafka/unwritable.h"
#include "lib/runtime/threaded_network.h"
#include "lib/sasl/mechanism.h"
#include "lib/tls/network.h"

namespace millrace::kafka {

namespace {

// Known by every broker since 2.2, and not flexible: good where nothing was negotiated.
constexpr std::int16_t kSaslAuthenticateBlind = 1;
constexpr std::int16_t kSaslHandshake = 1;
constexpr std::int16_t kApiVersionsFirst = 3;
// A new login is made after this part of a session's lifetime, as the Java client does.
constexpr int kSessionPercentUsed = 85;
constexpr std::int64_t kSessionLifetimeMaxMs = 365LL * 24 * 3600 * 1000;

}  // namespace

// The stream and its handler in one. When the client is done with it, it is cut off and destroyed
// in a later turn, so that a client may go away inside one of its own callbacks.
struct Client::Connection final : runtime::StreamHandler {
    explicit Connection(Client& of) : client(&of) {}

    std::size_t on_bytes(BytesView bytes) override {
        const std::size_t consumed = client == nullptr ? bytes.size() : client->take_bytes(bytes);
        origin = {};
        return consumed;
    }
    void on_closed(const Status& why) override {
        if (client != nullptr) {
            client->lose(why ? Error{Errc::connection_lost, "the broker closed the connection"}
                             : Error{Errc::connection_lost, why.error().message});
        }
    }

    Client* client;
    std::unique_ptr<runtime::Stream> stream;
    runtime::FrameOrigin origin;                    // of the response that is being delivered
    std::optional<std::int16_t> inspected_version;  // of Fetch
};

Client::Client(runtime::Loop& loop, runtime::Network& network, runtime::Endpoint to,
               ClientOptions options)
    : x_loop(loop),
      x_network(network),
      x_endpoint(std::move(to)),
      x_options(std::move(options)),
      x_life(std::make_shared<int>(0)),
      x_alive(std::make_shared<int>(0)) {
    CHECK(x_options.in_flight_max > 0);
}

Client::~Client() {
    x_loop.cancel(x_timer);
    if (x_connection) {
        x_connection->client = nullptr;
        x_loop.post([connection = std::move(x_connection)] {});
    }
}

void Client::send_raw(RawRequest request) {
    if (x_queued.size() >= x_options.queued_max) {
        fail_later(std::move(request),
                   {Errc::busy, fmt::format("{} requests wait for {}", x_queued.size(),
                                            x_endpoint.to_string())});
        return;
    }
    x_queued.push_back(
        {.request = std::move(request), .deadline = x_loop.now() + x_options.request_timeout});
    watch_deadlines();
    if (x_state == State::idle) {
        connect();
    } else if (x_state == State::ready) {
        pump();
    }
}

// A request without an encoder waits in the queue like any other, and sends nothing.
void Client::when_ready(std::move_only_function<void(const Status&)> then) {
    send_raw({.then = [then = std::move(then)](const Result<RawAnswer>& answer) mutable {
        then(answer ? Status() : fail(answer.error()));
    }});
}

bool Client::worth_retrying(Errc code) {
    return code == Errc::connection_lost || code == Errc::timed_out || code == Errc::busy ||
           code == Errc::io_error;
}

void Client::disconnect() {
    lose({Errc::connection_lost, fmt::format("disconnected from {}", x_endpoint.to_string())});
}

std::optional<VersionRange> Client::offered(ApiKey key) const {
    const auto found = x_offered.find(key);
    if (x_state != State::ready || found == x_offered.end()) {
        return std::nullopt;
    }
    return found->second;
}

void Client::connect() {
    x_state = State::connecting;
    const auto take_stream = [this, life = std::weak_ptr(x_life)](
                                 Result<std::unique_ptr<runtime::Stream>> stream) {
        if (life.expired()) {
            return;
        }
        if (!stream) {
            lose(stream.error());
            return;
        }
        x_connection = std::make_unique<Connection>(*this);
        x_connection->stream =
            x_options.fetches_for_replica ? move_to_thread(std::move(*stream)) : std::move(*stream);
        x_connection->stream->set_handler(x_connection.get());
        x_connection->stream->set_limits(
            {.input_bytes_max = x_options.response_bytes_max + kFrameLengthSize,
             .shared_input = x_options.shared_input});
        x_connection->stream->expect_frames(x_options.response_bytes_max);
        greet();
    };
    const auto secured = x_options.tls && !x_options.fetches_for_replica
                             ? tls::make_network(x_loop, x_network, x_options.tls)
                             : nullptr;
    (secured ? *secured : x_network).connect(x_endpoint, x_options.connect_timeout, take_stream);
}

// TLS runs where the socket is served. The first request waits for the handshake.
std::unique_ptr<runtime::Stream> Client::move_to_thread(std::unique_ptr<runtime::Stream> socket) {
    socket = x_network.move_to_thread(std::move(socket));
    if (!x_options.tls) {
        return socket;
    }
    return runtime::add_layer(x_loop, std::move(socket),
                              [context = x_options.tls->current(), server = x_endpoint,
                               timeout = x_options.connect_timeout](
                                  runtime::Loop& loop, std::unique_ptr<runtime::Stream> below) {
                                  return tls::make_client_stream(loop, std::move(below), context,
                                                                 server, timeout);
                              });
}

ReceivedRecords Client::received(BytesView records) const {
    if (x_connection == nullptr) {
        return {};
    }
    const runtime::FrameOrigin& origin = x_connection->origin;
    const auto* checksums = static_cast<const FetchChecksums*>(origin.note.get());
    return {origin.buffer, checksums != nullptr ? checksums->checked_bytes(records) : 0};
}

// Requests of the greeting overtake the queue, and the connection ends if one fails.
void Client::send_own(auto request, VersionRange versions, auto take) {
    const auto then = [this, take, life = std::weak_ptr(x_life)](const auto& response) {
        if (!life.expired()) {
            response ? take(*response) : lose(response.error());
        }
    };
    transmit({.request = make_raw(std::move(request), versions, then),
              .deadline = x_loop.now() + x_options.request_timeout});
}

void Client::greet() {
    x_state = State::greeting;
    x_offered.clear();
    if (x_options.negotiate) {
        negotiate(kApiVersionsFirst);
    } else {
        authenticate();
    }
}

void Client::negotiate(std::int16_t version) {
    ApiVersionsRequest request;
    request.client_software_name = "millrace";
    request.client_software_version = x_options.software_version;
    RawRequest raw = make_raw(std::move(request), {version, version}, nullptr);
    raw.then = [this](Result<RawAnswer> answer) {
        if (answer) {
            take_versions(*answer);
        }
    };
    transmit({.request = std::move(raw), .deadline = x_loop.now() + x_options.request_timeout});
}

void Client::take_versions(RawAnswer answer) {
    wire::Reader peek = answer.body;
    if (error_from_wire(peek.int16()) == ErrorCode::unsupported_version && answer.version > 0) {
        negotiate(0);  // an old broker, which answers with version 0 whatever was asked
        return;
    }
    const auto versions = ApiVersionsResponse::decode(answer.body, answer.version);
    if (!versions) {
        lose(versions.error());
        return;
    }
    if (const ErrorCode code = error_from_wire(versions->error_code); code != ErrorCode::none) {
        lose(peer_error(
            Errc::connection_lost, code,
            fmt::format("{} refused ApiVersions: {}", x_endpoint.to_string(), name_of(code))));
        return;
    }
    for (const auto& api : versions->api_keys) {
        x_offered[static_cast<ApiKey>(api.api_key)] = {api.min_version, api.max_version};
    }
    authenticate();
}

void Client::authenticate() {
    if (!x_options.login) {
        check_cluster();
        return;
    }
    x_is_logging_in = true;
    x_next_login.reset();
    // Posted: a login may fail at once, and no callback may run inside send.
    const auto take_exchange = [this, &loop = x_loop, life = std::weak_ptr(x_life)](
                                   Result<std::unique_ptr<sasl::ClientExchange>> exchange) {
        loop.post([this, life, exchange = std::move(exchange)]() mutable {
            if (life.expired()) {
                return;
            }
            if (!exchange) {
                lose(exchange.error());
                return;
            }
            x_sasl = std::move(*exchange);
            shake_hands();
        });
    };
    x_options.login->begin(x_endpoint.host, take_exchange);
}

void Client::shake_hands() {
    SaslHandshakeRequest request;
    request.mechanism = x_options.login->mechanism();
    send_own(request, {kSaslHandshake, kSaslHandshake}, [this](const auto& response) {
        if (error_from_wire(response.error_code) == ErrorCode::illegal_sasl_state) {
            lose({Errc::invalid_argument,
                  fmt::format("{} does not use SASL: correct security.protocol",
                              x_endpoint.to_string())});
        } else if (response.error_code != 0) {
            lose({Errc::invalid_argument,
                  fmt::format("{} does not offer SASL mechanism {}, but {}", x_endpoint.to_string(),
                              x_options.login->mechanism(), fmt::join(response.mechanisms, ", "))});
        } else {
            make_token({});
        }
    });
}

// A step whose connection has ended is skipped, so that such steps do not pile up.
void Client::make_token(Bytes challenge) {
    if (x_sasl->is_complete() || !x_options.run_login_step) {
        send_token(x_sasl->is_complete() ? std::nullopt : x_sasl->step(challenge));
        return;
    }
    const auto token = std::make_shared<Result<std::optional<Bytes>>>();
    x_options.run_login_step(
        [token, wanted = std::weak_ptr(x_sasl), challenge = std::move(challenge)] {
            if (const auto exchange = wanted.lock()) {
                *token = exchange->step(challenge);
            }
        },
        [this, token, life = std::weak_ptr(x_life)] {
            if (!life.expired()) {
                send_token(std::move(*token));
            }
        });
}

void Client::send_token(Result<std::optional<Bytes>> token) {
    if (!token) {
        lose(token.error());
        return;
    }
    if (!*token && x_sasl->is_complete()) {
        check_cluster();
        return;
    }
    SaslAuthenticateRequest request;
    request.auth_bytes = std::move(*token).value_or(Bytes{});
    const std::int16_t greatest =
        x_options.negotiate ? SaslAuthenticateRequest::kMaxVersion : kSaslAuthenticateBlind;
    send_own(std::move(request), {0, greatest}, std::bind_front(&Client::take_challenge, this));
}

void Client::take_challenge(const SaslAuthenticateResponse& response) {
    if (const ErrorCode code = error_from_wire(response.error_code); code != ErrorCode::none) {
        lose({Errc::invalid_argument,
              fmt::format("{}: {}", name_of(code),
                          response.error_message.value_or(std::string(message_of(code))))});
        return;
    }
    if (response.session_lifetime_ms > 0) {
        const std::chrono::milliseconds lifetime(
            std::min(response.session_lifetime_ms, kSessionLifetimeMaxMs));
        x_next_login = x_loop.now() + lifetime * kSessionPercentUsed / 100;
    }
    make_token(response.auth_bytes);
}

void Client::check_cluster() {
    if (x_options.cluster_id.empty() || x_state == State::ready) {
        become_ready();
        return;
    }
    constexpr VersionRange kWithClusterId{2, kDefaultMaxVersion<MetadataRequest>};
    MetadataRequest request;
    request.topics.emplace();
    send_own(std::move(request), kWithClusterId, [this](const auto& response) {
        if (response.cluster_id != x_options.cluster_id) {
            lose({Errc::conflict,
                  fmt::format("{} belongs to the cluster {:.64}, and not to {}",
                              x_endpoint.to_string(), response.cluster_id.value_or("without an id"),
                              x_options.cluster_id)});
        } else {
            become_ready();
        }
    });
}

void Client::become_ready() {
    x_state = State::ready;
    x_sasl.reset();
    x_is_logging_in = false;
    transmit_queued();
}

void Client::pump() {
    if (x_state == State::ready && !x_is_logging_in && !x_queued.empty() && x_next_login &&
        x_loop.now() >= *x_next_login) {
        authenticate();
    }
    transmit_queued();
}

void Client::transmit_queued() {
    while (x_state == State::ready && !x_is_logging_in && !x_queued.empty() &&
           x_in_flight.size() < x_options.in_flight_max) {
        Pending pending = std::move(x_queued.front());
        x_queued.pop_front();
        transmit(std::move(pending));
    }
    watch_deadlines();
}

Result<std::int16_t> Client::choose_version(const RawRequest& request) const {
    if (x_offered.empty() || is_own_api(request.key)) {
        return request.versions.greatest;
    }
    const auto found = x_offered.find(request.key);
    if (found == x_offered.end()) {
        return fail(Errc::unsupported, fmt::format("{} does not offer {}", x_endpoint.to_string(),
                                                   name_of(request.key)));
    }
    const auto [least, greatest] = found->second;
    const std::int16_t version = std::min(request.versions.greatest, greatest);
    if (version < std::max(request.versions.least, least)) {
        return fail(Errc::unsupported,
                    fmt::format("{} offers {} {} to {}, but {} to {} is required",
                                x_endpoint.to_string(), name_of(request.key), least, greatest,
                                request.versions.least, request.versions.greatest));
    }
    return version;
}

void Client::transmit(Pending pending) {
    if (!pending.request.encode) {
        finish_unanswered(std::move(pending));
        return;
    }
    const Result<std::int16_t> version = choose_version(pending.request);
    if (!version) {
        fail_later(std::move(pending.request), version.error());
        return;
    }
    pending.version = *version;
    pending.correlation_id = x_next_correlation_id;
    x_next_correlation_id = (x_next_correlation_id + 1) & 0x7fffffff;
    wire::Writer frame =
        begin_request({pending.request.key, *version, pending.correlation_id, x_options.client_id});
    pending.request.encode(frame, *version);
    finish_frame(frame);
    if (const Status written = check_written(frame); !written) {
        fail_later(std::move(pending.request), written.error());
        return;
    }
    if (x_options.fetches_for_replica && pending.request.key == ApiKey::fetch &&
        std::exchange(x_connection->inspected_version, *version) != *version) {
        x_connection->stream->inspect_frames([version = *version](BytesView response) {
            return verify_fetch_checksums(response, version);
        });
    }
    x_connection->stream->write(frame.take());
    if (pending.request.answered) {
        x_in_flight.push_back(std::move(pending));
    } else {
        finish_unanswered(std::move(pending));
    }
}

void Client::finish_unanswered(Pending pending) {
    x_loop.post([alive = std::weak_ptr(x_alive), version = pending.version,
                 then = std::move(pending.request.then)]() mutable {
        if (!alive.expired()) {
            then(RawAnswer{version, wire::Reader({})});
        }
    });
}

std::size_t Client::take_bytes(BytesView bytes) {
    const std::weak_ptr life = x_life;
    std::size_t consumed = 0;
    while (bytes.size() - consumed >= kFrameLengthSize) {
        wire::Reader reader(bytes.subspan(consumed));
        const std::int32_t size = reader.int32();
        if (size < 0 || static_cast<std::size_t>(size) > x_options.response_bytes_max) {
            lose({Errc::too_large,
                  fmt::format("{} sent a response of {} bytes, but the limit is {}",
                              x_endpoint.to_string(), size, x_options.response_bytes_max)});
            return bytes.size();
        }
        const auto frame_size = static_cast<std::size_t>(size);
        if (reader.remaining() < frame_size) {
            break;
        }
        const BytesView frame = reader.bytes(frame_size);
        x_connection->origin = x_connection->stream->origin_of(frame);
        const Status taken = take_frame(frame);
        if (life.expired()) {
            return bytes.size();  // the callback ended the connection, or this client
        }
        if (!taken) {
            lose(taken.error());
            return bytes.size();
        }
        consumed += kFrameLengthSize + frame_size;
    }
    pump();
    return consumed;
}

Status Client::take_frame(BytesView frame) {
    if (x_in_flight.empty()) {
        return fail(Errc::malformed,
                    fmt::format("{} sent a response although no request was pending",
                                x_endpoint.to_string()));
    }
    Pending& first = x_in_flight.front();
    const ResponseFrame response =
        TRY(parse_response_frame(frame, first.request.key, first.version));
    if (response.correlation_id != first.correlation_id) {
        return fail(
            Errc::malformed,
            fmt::format("{} answered request {}, but the oldest pending request is {}",
                        x_endpoint.to_string(), response.correlation_id, first.correlation_id));
    }
    auto then = std::move(first.request.then);
    const std::int16_t version = first.version;
    x_in_flight.pop_front();
    then(RawAnswer{version, response.body});
    return {};
}

void Client::lose(const Error& why) {
    x_state = State::idle;
    x_offered.clear();
    x_sasl.reset();
    x_loop.cancel(x_timer);
    x_timer = runtime::TimerId::none;
    if (x_connection) {
        x_connection->client = nullptr;
        x_loop.post([connection = std::move(x_connection)] {});
    }
    std::deque<Pending> lost = std::exchange(x_in_flight, {});
    std::ranges::move(std::exchange(x_queued, {}), std::back_inserter(lost));
    x_life = std::make_shared<int>(0);
    const std::weak_ptr alive = x_alive;
    for (Pending& pending : lost) {
        pending.request.then(fail(why));
        if (alive.expired()) {
            return;  // the callback destroyed this client: nobody wants the other answers
        }
    }
}

void Client::fail_later(RawRequest request, Error why) {
    x_loop.post([alive = std::weak_ptr(x_alive), why = std::move(why),
                 then = std::move(request.then)]() mutable {
        if (!alive.expired()) {
            then(fail(std::move(why)));
        }
    });
}

// Both queues are in order of their deadlines, save that the greeting overtakes.
void Client::watch_deadlines() {
    if (x_timer != runtime::TimerId::none || pending() == 0) {
        return;
    }
    Instant first = x_in_flight.empty() ? x_queued.front().deadline : x_in_flight.front().deadline;
    if (!x_queued.empty()) {
        first = std::min(first, x_queued.front().deadline);
    }
    x_timer = x_loop.run_at(first, [this] {
        x_timer = runtime::TimerId::none;
        check_deadlines();
    });
}

void Client::check_deadlines() {
    const Instant now = x_loop.now();
    const bool late_answer = !x_in_flight.empty() && x_in_flight.front().deadline <= now;
    const bool late_start = !x_queued.empty() && x_queued.front().deadline <= now;
    if (late_answer || late_start) {
        // The order of answers is lost with one of them, and a broker that leaves a request waiting
        // that long is not one to send more to.
        lose({Errc::timed_out, fmt::format("{} did not answer in {} ms", x_endpoint.to_string(),
                                           to_millis(x_options.request_timeout))});
        return;
    }
    watch_deadlines();
}

}  // namespace millrace::kafka
