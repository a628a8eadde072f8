#include "lib/tls/https.h"

#include "lib/http/http_server.h"
#include "lib/runtime/epoll/epoll_network.h"
#include "lib/tls/network.h"
#include "tests/unit/lib/runtime/turns.h"
#include "tests/unit/lib/tls/fixture.h"

namespace millrace::tls::https_test {

// The error of one request, or "no error".
std::string outcome(const Settings& of_client,
                    const Settings& of_server = Pki::get().settings("server")) {
    runtime::EpollLoop loop;
    runtime::EpollNetwork plain(loop);
    const auto secure = make_network(
        loop, plain, std::make_shared<ReloadingContext>("test", Pki::get().load(of_server)));
    const auto server = runtime::make_http_server(loop, *secure, {});
    REQUIRE(server->start({"127.0.0.1", 0}, [](const auto&, const auto& responder) {
        responder->send(200, {}, "");
    }));
    runtime::UrlClient client(
        loop, plain,
        {.base_url = "https://" + server->local().to_string(), .tls = https_layer(of_client)});
    std::string result;
    client.request({}, [&](const auto& response) { result = error_of(response); });
    runtime::run_until(loop, [&] { return !result.empty(); });
    return result;
}

TEST_CASE("An HTTPS client checks the chain and the name, unless it accepts any server") {
    const Store ca{.text = Pki::get().text("ca.crt")};
    REQUIRE(outcome({.trust_store = ca}) == "no error");
    REQUIRE(outcome({.trust_store = ca, .server_name = "localhost"}) == "no error");
    REQUIRE(outcome({.trust_store = ca, .server_name = "other"}).contains("TLS handshake failed"));
    REQUIRE(outcome({}).contains("is not trusted"));
    REQUIRE(outcome({.accepts_any_server = true}) == "no error");
    REQUIRE(outcome({.trust_store = {.text = "no PEM"}}).contains("trust store"));
}

TEST_CASE("An HTTPS client shows its certificate, and speaks the suites of old web servers") {
    Settings server = Pki::get().settings("server");
    server.client_auth = ClientAuth::required;
    server.cipher_suites = {"TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256"};
    Settings client{.trust_store = {.text = Pki::get().text("ca.crt")}};
    REQUIRE(outcome(client, server) != "no error");
    client.key_store.text = Pki::get().text("alice.pem");
    REQUIRE(outcome(client, server) == "no error");
}

}  // namespace millrace::tls::https_test
