#include "operator/clients/registry_client.h"

#include "tests/support/scripted_network.h"

namespace millrace::kube_operator::server::registry_client_test {

TEST_CASE("The references of an invalid schema are looked up in its context") {
    const bool is_missing = GENERATE(true, false);
    testing::ManualLoop loop;
    testing::ScriptedNetwork network(loop);
    RegistryClient client(loop, network, {.url = "http://registry"});
    api::KafkaSchema schema;
    schema.spec.subject = ":.x:bill";
    schema.spec.references = {{"a", ":.y:a", 2}, {"b", "b/c", {}}};
    reconcile::SchemaAnswer result;
    client.send(reconcile::SchemaRequest::add_version, schema,
                [&](const auto& answer) { result = answer; });
    const auto peer = network.accept();
    const auto serve = [&](const std::string& request, int code) {
        REQUIRE_THAT(to_text(std::exchange(peer->received, {})), Catch::StartsWith(request));
        const std::string body = fmt::format(R"({{"error_code":{}}})", code);
        peer->send(as_bytes(fmt::format("HTTP/1.1 {} -\r\nContent-Length: {}\r\n\r\n{}", code / 100,
                                        body.size(), body)));
        loop.run_until_idle();
    };
    serve("POST /subjects/%3A.x%3Abill/versions ", 42201);
    serve("GET /subjects/%3A.y%3Aa/versions/2?deleted=true ", 20000);
    serve("GET /subjects/%3A.x%3Ab%2Fc/versions/latest ", is_missing ? 40401 : 20000);
    REQUIRE(result.error_code == 42201);
    REQUIRE(result.missing_reference.value_or(api::SchemaReference()).name ==
            (is_missing ? "b" : ""));
}

}  // namespace millrace::kube_operator::server::registry_client_test
