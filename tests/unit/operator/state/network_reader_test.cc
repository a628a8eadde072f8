// Reading the hosts of listeners, and listing routes on API servers that lack or deny their kinds.
#include "operator/state/network_reader.h"

#include "operator/state/resource_reader.h"
#include "tests/unit/operator/server/fake_api.h"

namespace millrace::kube_operator::server::network_reader_test {
namespace {

using Catch::Contains;

struct PartialApi : FakeApi {
    using FakeApi::FakeApi;

    void list(const kube::ResourceType& type, const kube::ListScope& scope, Reply reply) override {
        const auto error = errors.find(type.api_version());
        error == errors.end() ? FakeApi::list(type, scope, std::move(reply))
                              : reply(fail(error->second));
    }

    std::map<std::string, Error> errors;  // by API version
};

TEST_CASE("the hosts that a certificate must name are read from the pod") {
    json pod = json::parse(R"({"spec": {"containers": [{"name": "broker"}]},
                               "status": {"hostIP": "192.0.2.7"}})");
    pod["metadata"]["annotations"]["millrace.dev/machine-values"] = R"({"M": "[fd00::1]"})";
    json& arguments = pod["spec"]["containers"][0]["args"];
    arguments.push_back("advertised.listeners=A://$(HOST_IP):1,B://$(M):2,C://lb:3,OWN://other:4");
    for (const char* listener : {"a", "b", "c"}) {
        arguments.push_back(resources::certificate_wait_setting(listener));
    }
    REQUIRE(read_pod(pod).certified_hosts ==
            std::vector<std::string>{"192.0.2.7", "fd00::1", "lb"});
}

TEST_CASE("only the names in the operator's certificate are read from a broker's status") {
    const json status = json::parse(R"({"certificateNames": {
        "/tls/key-store.pem": ["fd00::1", "lb"], "/tls/own.pem": ["other"]}})");
    REQUIRE(read_broker_report(status).served_names.value() ==
            std::set<std::string>{"fd00:0:0:0:0:0:0:1", "lb"});
    REQUIRE_FALSE(read_broker_report(json::object()).served_names.has_value());
}

TEST_CASE("full and hanging directories are read from a broker's status") {
    const auto report = read_broker_report(
        json::parse(R"({"fullDirectories": ["/a", "/b"], "hangingDirectories": ["/c"]})"));
    REQUIRE(report.full_directories == std::set<std::string>{"/a", "/b"});
    REQUIRE(report.hanging_directories == std::set<std::string>{"/c"});
    REQUIRE(read_broker_report(json::object()).full_directories.empty());
}

TEST_CASE("each kind of route is listed in a version that the API server has") {
    testing::ManualLoop loop;
    PartialApi api(loop);
    api.put({{"kind", "TLSRoute"}, {"metadata", {{"name", "r"}, {"namespace", "n"}}}});
    const auto listed = [&] {
        ListedRoutes routes;
        list_routes(api, {"n", "demo"}, {"Ingress", "Route", "TLSRoute"},
                    [&](Result<ListedRoutes> result) { routes = *result; });
        loop.run_until_idle();
        return routes.by_kind;
    };
    REQUIRE(listed().at("TLSRoute").api_version == "gateway.networking.k8s.io/v1");
    api.errors = {{"networking.k8s.io/v1", {Errc::invalid_argument, "forbidden"}},
                  {"route.openshift.io/v1", {Errc::not_found, ""}},
                  {"gateway.networking.k8s.io/v1", {Errc::not_found, ""}}};
    const auto kinds = listed();
    REQUIRE_THAT(kinds.at("Ingress").problem, Contains("rbac.routes") && Contains("forbidden"));
    REQUIRE(!kinds.at("Ingress").is_absent);
    REQUIRE(kinds.at("Route").is_absent);
    REQUIRE(kinds.at("TLSRoute").api_version == "gateway.networking.k8s.io/v1alpha2");
    REQUIRE(kinds.at("TLSRoute").problem.empty());
    REQUIRE(kinds.at("TLSRoute").objects.contains("r"));
}

}  // namespace
}  // namespace millrace::kube_operator::server::network_reader_test
