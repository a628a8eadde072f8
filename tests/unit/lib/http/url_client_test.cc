#include "lib/http/url_client.h"

#include "tests/support/scripted_network.h"

namespace millrace::runtime::url_client_test {

constexpr std::string_view kFine = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok";

struct ScriptedServer {
    testing::ManualLoop loop;
    testing::ScriptedNetwork network{loop};
    std::optional<UrlClient> client{std::in_place, loop, network,
                                    UrlClientOptions{.base_url = "http://server",
                                                     .pool = {.connections_max = 1},
                                                     .silence_max = 200ms,
                                                     .time_max = 1s,
                                                     .response_bytes_max = 100'000,
                                                     .requests_max = 1}};
    std::vector<Result<HttpResponse>> results;

    void ask(HttpRequest request = {}) {
        client->request(std::move(request), [this](Result<HttpResponse> result) {
            results.push_back(std::move(result));
        });
        loop.run_until_idle();
    }
    void answer(testing::ScriptedPeer& peer, std::string_view text = kFine) {
        peer.send(as_bytes(text));
        loop.run_until_idle();
    }
    Errc last_error() {
        loop.run_until_idle();
        REQUIRE_FALSE(results.empty());
        REQUIRE_FALSE(results.back().has_value());
        return results.back().error().code;
    }
};

TEST_CASE_METHOD(ScriptedServer, "A request is encoded, and has the true length of its body") {
    ask({"POST", "/a b\r\n", {{"q", "&\n"}}, {{"content-length", "1"}}, "body"});
    const auto peer = network.accept();
    REQUIRE(to_text(peer->received) ==
            "POST /a%20b%0D%0A?q=%26%0A HTTP/1.1\r\naccept: */*\r\naccept-encoding: identity\r\n"
            "content-length: 4\r\nhost: server\r\nuser-agent: millrace\r\n\r\nbody");
    answer(*peer);
    REQUIRE(results.at(0).value().body == "ok");
}

TEST_CASE_METHOD(ScriptedServer, "Text that would break a header is not sent") {
    const auto request = GENERATE(
        HttpRequest{.method = "GET /"}, HttpRequest{.headers = {{"a", "secret\r\nb: c"}}},
        HttpRequest{.headers = {{"a: b", "c"}}}, HttpRequest{.headers = {{":path", "/a b"}}},
        HttpRequest{.headers = {{":path", "/a\n"}}});
    ask(request);
    REQUIRE(last_error() == Errc::invalid_argument);
    REQUIRE_FALSE(results.back().error().message.contains("secret"));
    ConnectionPool pool(loop, network, {"server", 80});
    bool is_refused = false;
    pool.send({.request = request, .done = [&](const auto& result) { is_refused = !result; }});
    loop.run_until_idle();
    REQUIRE(is_refused);
    REQUIRE_FALSE(network.attempt());
}

TEST_CASE_METHOD(ScriptedServer, "Only a GET is repeated when a kept connection ends, and once") {
    const std::string method = GENERATE("GET", "POST", "DELETE");
    ask();
    const auto kept = network.accept();
    answer(*kept);
    ask({.method = method});
    kept->hang_up();
    if (method == "GET") {
        REQUIRE(network.attempt());
        const auto fresh = network.accept();
        REQUIRE(to_text(fresh->received).starts_with("GET / "));
        fresh->hang_up();
    }
    REQUIRE(last_error() == Errc::connection_lost);
    REQUIRE_FALSE(network.attempt());
}

TEST_CASE_METHOD(ScriptedServer, "The queue, silence and a trickling answer are bounded") {
    ask();
    ask();
    ask();
    REQUIRE(last_error() == Errc::busy);
    network.accept();
    loop.advance(200ms);
    REQUIRE(last_error() == Errc::timed_out);
    const auto slow = network.accept();
    for (const char byte : kFine.substr(0, 10)) {
        REQUIRE(results.size() == 2);
        answer(*slow, {&byte, 1});
        loop.advance(100ms);
    }
    REQUIRE(results.size() == 3);
    REQUIRE(last_error() == Errc::timed_out);
}

TEST_CASE_METHOD(ScriptedServer,
                 "One limit holds for all bodies, and a longer one keeps its status") {
    ask();
    const auto peer = network.accept();
    answer(*peer, "HTTP/1.1 409 No\r\nContent-Length: 100000\r\n\r\n" + std::string(100'000, 'x'));
    REQUIRE(results.at(0).value().body.size() == 100'000);
    ask();
    answer(*peer, "HTTP/1.1 200 OK\r\nContent-Length: 100001\r\n\r\n");
    REQUIRE(last_error() == Errc::too_large);
    REQUIRE(results.back().error().peer_code == 200);
}

TEST_CASE_METHOD(ScriptedServer, "A callback may destroy the client, and no other follows") {
    client->request({}, [this](const auto&) { client.reset(); });
    ask();
    const auto peer = network.accept();
    answer(*peer);
    loop.advance(60s);
    REQUIRE(peer->closed);
    REQUIRE(results.empty());
}

}  // namespace millrace::runtime::url_client_test
