#include "broker/network/authenticator.h"

#include <list>

#include "broker/cluster/token_nodes.h"
#include "lib/kafka/response_of.h"
#include "lib/sasl/oauth_bearer.h"
#include "lib/sasl/plain.h"
#include "tests/support/kafka_bytes.h"

namespace millrace::broker::server::authenticator_test {
namespace {

using kafka::ApiKey;
using Step = Authenticator::Step;

constexpr WallTime kWallStart{1'000'000};

std::string plain(std::string_view user, std::string_view password) {
    return fmt::format("{0}{1}{0}{2}", '\0', user, password);
}

template <class Response>
Response answer_of(Step step, std::int16_t version) {
    const Bytes frame = step.answer.value().take();
    wire::Reader body(BytesView(frame).subspan(8));  // behind length and correlation id
    return Response::decode(body, version).value();
}

struct SaslClient {
    SaslClient() {
        listener.mechanisms["PLAIN"].server = sasl::make_plain_server({{"ann", "a"}, {"bob", "b"}});
        listener.mechanisms["OAUTHBEARER"].server =
            sasl::make_bearer_server([](std::string_view token, WallTime at) {
                return sasl::Identity{std::string(token), WallTime{at.millis + 5'000}};
            });
    }

    Step send(BytesView frame) {
        return login.take(frame, now, {kWallStart.millis + to_millis(now.since_start)});
    }
    template <class Request>
    Step ask(const Request& request, std::int16_t version) {
        const Bytes frame =
            kafka::request_frame({static_cast<ApiKey>(Request::kApiKey), version, 1, "c"}, request);
        return send(BytesView(frame).subspan(kafka::kFrameLengthSize));
    }
    Step shake(std::string mechanism, std::int16_t version = 1) {
        return ask(kafka::SaslHandshakeRequest{std::move(mechanism)}, version);
    }
    Step show(std::string_view token) {
        return ask(kafka::SaslAuthenticateRequest{to_bytes(token)}, 1);
    }
    Step work() { return ask(kafka::MetadataRequest{}, 1); }
    // Returns the lifetime of the session.
    std::int64_t log_in(std::string mechanism, std::string_view token) {
        REQUIRE_FALSE(shake(std::move(mechanism)).failure);
        const auto response = answer_of<kafka::SaslAuthenticateResponse>(show(token), 1);
        REQUIRE(response.error_code == 0);
        return response.session_lifetime_ms;
    }

    ListenerLogins listener;
    Authenticator login{listener};
    Instant now;
};

}  // namespace

TEST_CASE_METHOD(SaslClient, "no request but ApiVersions is served before a login") {
    REQUIRE(ask(kafka::ApiVersionsRequest{}, 0).is_request);
    SECTION("not before the handshake") {}
    SECTION("not after it") {
        REQUIRE_FALSE(shake("PLAIN").failure);
    }
    const Step step = work();
    REQUIRE_FALSE(step.is_request);
    REQUIRE(step.failure);
    REQUIRE(listener.authentications.failed == 1);
}

TEST_CASE_METHOD(SaslClient, "a login that has begun outlives its mechanism") {
    REQUIRE_FALSE(shake("PLAIN").failure);
    listener.mechanisms.clear();
    REQUIRE_FALSE(show(plain("ann", "a")).failure);
    REQUIRE(login.identity()->name == "ann");
}

TEST_CASE_METHOD(SaslClient, "a login without a limit lasts as long as its connection") {
    REQUIRE(log_in("PLAIN", plain("ann", "a")) == 0);
    REQUIRE(login.identity()->name == "ann");
    now = now + std::chrono::hours(10'000);
    REQUIRE(work().is_request);
    REQUIRE(shake("PLAIN").is_request);  // which its handler refuses
}

TEST_CASE_METHOD(SaslClient, "after handshake version 0 tokens travel in bare frames") {
    REQUIRE_FALSE(shake("PLAIN", 0).failure);
    REQUIRE(send(as_bytes(plain("ann", "a"))).answer->take() == Bytes(4));
    REQUIRE(work().is_request);
}

TEST_CASE_METHOD(SaslClient, "a client is not told whether a user exists") {
    shake("PLAIN");
    Step step = show(plain(GENERATE("ann", "eve"), "wrong"));
    REQUIRE(step.failure);
    const auto response = answer_of<kafka::SaslAuthenticateResponse>(std::move(step), 1);
    REQUIRE(response.error_code == 58);
    REQUIRE(response.error_message == "Authentication failed: Invalid username or password");
    REQUIRE(login.identity() == nullptr);
}

TEST_CASE("the connections of a listener share a budget until they have logged in") {
    ListenerLogins listener;
    std::list<LoginBuffer> buffers;
    for (std::size_t i = 0; i < LoginBuffer::kBudgetBytes / listener.frame_bytes_max; ++i) {
        REQUIRE(buffers.emplace_back(listener).reserve() == listener.frame_bytes_max);
    }
    REQUIRE(buffers.emplace_back(listener).reserve() == LoginBuffer::kUnreservedBytes);
    REQUIRE(buffers.front().reserve() == listener.frame_bytes_max);
    buffers.pop_front();
    REQUIRE(buffers.back().reserve() == listener.frame_bytes_max);
    buffers.clear();
    REQUIRE(listener.reserved_bytes == 0);
}

TEST_CASE("idle connections leave room for the largest ticket of Kerberos, and for a large JWT") {
    ListenerLogins listener;
    listener.mechanisms[GENERATE("GSSAPI", "OAUTHBEARER")] = {};
    listener.reserved_bytes = LoginBuffer::kBudgetBytes;
    const std::size_t limit = LoginBuffer(listener).reserve();
    REQUIRE(limit > 65'535);
    REQUIRE(limit < listener.frame_bytes_max);
}

TEST_CASE_METHOD(SaslClient, "KIP-368: a session ends unless the same user logs in again") {
    listener.mechanisms["PLAIN"].session_ms_max = 2'000;
    REQUIRE(log_in("PLAIN", plain("ann", "a")) == 2'000);
    now = now + 1999ms;
    REQUIRE(work().is_request);
    now = now + 1ms;
    SECTION("it has ended") {
        REQUIRE(work().failure);
        REQUIRE(listener.expired_connections == 1);
    }
    SECTION("it is extended, once a second at most") {
        REQUIRE(log_in("PLAIN", plain("ann", "a")) == 2'000);
        REQUIRE(work().is_request);
        REQUIRE(shake("PLAIN").is_request);
        REQUIRE(listener.reauthentications.successful == 1);
    }
    SECTION("not by another user") {
        shake("PLAIN");
        REQUIRE(show(plain("bob", "b")).failure);
        REQUIRE(listener.reauthentications.failed == 1);
    }
    SECTION("not by another mechanism") {
        REQUIRE(shake("OAUTHBEARER").failure);
    }
    SECTION("not by a handshake alone") {
        shake("PLAIN");
        REQUIRE(work().failure);
    }
}

TEST_CASE_METHOD(SaslClient, "a session ends with its credential") {
    REQUIRE(log_in("OAUTHBEARER", "n,,\1auth=Bearer ann\1\1") == 5'000);
    now = now + 5s;
    REQUIRE(work().failure);
}

TEST_CASE("the znode of a delegation token has sanitized principals") {
    const auto old = decode_token(as_bytes(
        R"({"version":1,"owner":"User%3Aa%20b","renewers":["User%3Ar"],"issueTimestamp":1,)"
        R"("maxTimestamp":3,"expiryTimestamp":2,"tokenId":"id"})"));
    REQUIRE(old);
    REQUIRE(old->requester.name == "a b");
    REQUIRE(
        to_text(encode_token(*old)) ==
        R"({"expiryTimestamp":2,"issueTimestamp":1,"maxTimestamp":3,"owner":"User%3Aa%20b",)"
        R"("renewers":["User%3Ar"],"tokenId":"id","tokenRequester":"User%3Aa%20b","version":3})");
    REQUIRE_FALSE(decode_token(as_bytes(R"({"version":4})")));
}

}  // namespace millrace::broker::server::authenticator_test
