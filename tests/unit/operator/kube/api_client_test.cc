#include "operator/kube/api_client.h"

#include "lib/http/http_server.h"
#include "lib/runtime/epoll/epoll_network.h"
#include "tests/support/manual_loop.h"
#include "tests/support/memory_file_system.h"
#include "tests/unit/lib/runtime/turns.h"

namespace millrace::kube_operator::kube::api_client_test {

Error eviction_error(int status, const std::string& body) {
    runtime::EpollLoop loop;
    runtime::EpollNetwork network(loop);
    testing::MemoryFileSystem files;
    testing::ManualLoop idle;
    testing::ManualDiskPool disk(idle);
    runtime::Runtime all{loop, network, files, disk};
    const auto server = runtime::make_http_server(loop, network, {});
    REQUIRE(server->start({"127.0.0.1", 0}, [&](const auto&, const auto& responder) {
        responder->send(status, {}, body);
    }));
    const auto client =
        make_api_client(all, {.host = "127.0.0.1", .port = server->local().port}, {});
    std::optional<Error> error;
    client->evict({"n", "p"}, "uid",
                  [&](const Result<JsonPtr>& result) { error = result.error(); });
    runtime::run_until(loop, [&] { return error.has_value(); });
    REQUIRE(error->peer_code == status);
    return *error;
}

TEST_CASE("Overload and a disruption budget are told apart without the message") {
    REQUIRE(is_overload(eviction_error(429, "Too many requests")));
    REQUIRE(is_overload(eviction_error(429, R"({"message":"no time for a disruption budget"})")));
    REQUIRE(eviction_error(429, R"({"details":{"causes":[{"reason":"DisruptionBudget"}]}})").code ==
            Errc::busy);
    REQUIRE_FALSE(
        is_overload(eviction_error(500, R"({"message":"the API server is overloaded"})")));
}

}  // namespace millrace::kube_operator::kube::api_client_test
