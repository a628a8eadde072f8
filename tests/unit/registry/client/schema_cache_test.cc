#include "registry/client/schema_cache.h"

#include "lib/runtime/posix/posix_file_system.h"
#include "tests/support/manual_loop.h"

namespace millrace::registry::schema_cache_test {
namespace {

Result<std::optional<ClientSettings>> settings_of(const std::string& url) {
    const auto find = [&](std::string_view key) {
        return key == "schema.registry.url" ? std::optional(url) : std::nullopt;
    };
    return read_client_settings(find, *runtime::make_posix_file_system());
}

TEST_CASE("The password in a registry's URL is never shown") {
    const ClientSettings settings = **settings_of("http://al:p/%40@one:81/api/ , HTTP://[::1]");
    REQUIRE(settings.shown_urls() == "http://one:81/api,http://[::1]");
    REQUIRE(settings.addresses[0].authorization == "Basic YWw6cC9A");
    REQUIRE((settings.addresses[1].authorization.empty() && settings.headers.empty()));
    for (const char* const url :
         {"al:secret@one", "http://al:secret,x@one", "http://secret@one", "http://", "http"}) {
        const auto refused = settings_of(url);
        REQUIRE(!refused);
        REQUIRE(!refused.error().message.contains("secret"));
    }
    REQUIRE(!settings_of("")->has_value());
}

// Keeps the requests until the test answers them.
struct HeldRequests final : RegistryClient {
    ClientSettings none;
    std::vector<Callback> requests;

    const ClientSettings& settings() const override { return none; }
    void get(std::string, Callback then) override { requests.push_back(std::move(then)); }
    void remove(std::string, Callback) override { FAIL("the cache deletes nothing"); }
    void post(std::string, std::string, Callback) override { FAIL("the cache changes nothing"); }
};

TEST_CASE(
    "The cache asks once for a schema, and keeps a bounded number of failures for ten seconds") {
    testing::ManualLoop loop;
    HeldRequests client;
    const auto cache = make_schema_cache(loop, client);
    int answers = 0;
    const auto query = [](int id) { return SchemaQuery{{.number = id}, "t-value"}; };
    const auto load = [&](int id) { cache->load(query(id), [&](const auto&) { ++answers; }); };
    load(1);
    for (int id = 1; id <= 1001; ++id) {
        load(id);
        client.requests.back()(fail(Errc::not_found, "no such schema"));
    }
    loop.advance(9s);
    REQUIRE(client.requests.size() == 1001);
    REQUIRE(answers == 1002);
    REQUIRE(!cache->find(query(1)).has_value());
    REQUIRE(cache->find(query(2)).has_value());
    loop.advance(2s);
    REQUIRE(!cache->find(query(2)).has_value());

    load(2);
    client.requests.back()(fail(Errc::timed_out, "no answer"));
    REQUIRE(cache->find(query(5000))->error().code == Errc::timed_out);
    loop.advance(11s);
    REQUIRE(!cache->find(query(5000)).has_value());
}

}  // namespace
}  // namespace millrace::registry::schema_cache_test
