#include <catch2/catch.hpp>

#include "operator/reconcile/cluster/plan_console.h"
#include "operator/resources/console.h"
#include "tests/unit/operator/reconcile/cluster.h"

namespace millrace::kube_operator::reconcile::console_test {

ClusterInput with_console() {
    ClusterInput input = cluster_fixture::settled(cluster_fixture::fresh(1), 0);
    input.cluster.spec.console.enabled = true;
    return input;
}

// The objects that are applied, the kinds that are deleted, and the reason of the condition.
std::string planned(const ClusterInput& input) {
    ClusterPlan plan;
    plan_console(input, "zoo:2181/demo", plan);
    std::string text;
    for (const Action& action : plan.actions) {
        const auto* const apply = std::get_if<ApplyObject>(&action);
        text +=
            apply != nullptr ? apply->json : "delete " + std::get<DeleteObject>(action).kind + ";";
    }
    return plan.status.conditions.empty() ? text : text + plan.status.conditions[0].reason;
}

TEST_CASE("A console has no Service, no token and no right to change by default") {
    const std::string text = planned(with_console());
    for (const char* part :
         {"--bootstrap-server=demo-bootstrap.default.svc:9092", "--zookeeper=zoo:2181/demo",
          R"("automountServiceAccountToken":false)", R"("runAsNonRoot":true)", "ConsoleStarting"}) {
        CAPTURE(part);
        REQUIRE(text.contains(part));
    }
    // With the label of the cluster, the pod would be taken for one of its nodes.
    for (const char* part :
         {R"("kind":"Service")", "--listen", "--allow-changes", "millrace.dev/cluster"}) {
        CAPTURE(part);
        REQUIRE_FALSE(text.contains(part));
    }
}

TEST_CASE(
    "A console's pod is replaced when its settings or credentials change, and removed with the field") {
    ClusterInput input = with_console();
    const std::string first = planned(input);
    const std::string mark = R"(settings-hash":")";
    input.console = {.pod_uid = "p",
                     .config_map_uid = "c",
                     .hash = first.substr(first.find(mark) + mark.size(), 16),
                     .is_ready = true};
    REQUIRE(planned(input).ends_with("}ConsoleServing"));
    SECTION("settings") {
        input.cluster.spec.console.allows_changes = true;
    }
    SECTION("credentials") {
        input.console.secret_versions = "2";
    }
    SECTION("eviction") {
        input.console.has_ended = true;
    }
    REQUIRE(planned(input).ends_with("delete Pod;ConsoleStarting"));
    input.cluster.spec.console.enabled = false;
    REQUIRE(planned(input) == "delete Pod;delete ConfigMap;");
}

TEST_CASE("A console gets only the credentials that its field names") {
    ClusterInput input = with_console();
    api::ConsoleSpec& spec = input.cluster.spec.console;
    input.cluster.spec.access.login_secret = "zoo-login";
    input.cluster.spec.listeners = {
        {.name = "sasl", .type = "internal", .tls = true, .authentication = "scram-sha-512"}};
    REQUIRE(planned(input) == "ConsoleInvalid");
    spec.user = "viewer";
    REQUIRE(planned(input).contains(R"("secretName":"viewer")"));
    REQUIRE_FALSE(planned(input).contains("--zookeeper"));
    spec.uses_broker_identity = spec.shows_operator = true;
    REQUIRE(planned(input).contains("KAFKA_OPTS"));
    REQUIRE(planned(input).contains(R"("serviceAccountName":"millrace-console")"));
    input.environment.operator_namespace = "default";
    input.environment.key_secret = spec.login_secret = "operator";
    REQUIRE(planned(input) == "ConsoleInvalid");
}

TEST_CASE("A console has a CPU limit if the brokers have one, or the resources of its spec") {
    ClusterInput input = with_console();
    REQUIRE(planned(input).contains(R"("limits":{"memory":"512Mi"})"));
    input.pools[0].spec.resources = R"({"limits":{"cpu":4}})";
    REQUIRE(planned(input).contains(R"("limits":{"cpu":"500m","memory":"512Mi"})"));
    input.cluster.spec.console.resources = R"({"limits":{"cpu":2}})";
    REQUIRE(planned(input).contains(R"("resources":{"limits":{"cpu":2}})"));
}

TEST_CASE("The default CPU limit does not restart a console") {
    resources::Console console;
    const std::string hash = resources::console_hash(console);
    console.broker_resources = R"({"limits":{"cpu":4}})";
    REQUIRE(resources::console_hash(console) == hash);
    console.resources = console.broker_resources;
    REQUIRE(resources::console_hash(console) != hash);
}

TEST_CASE("A console trusts the certificate of its listener without mounting the key") {
    ClusterInput input = with_console();
    api::ListenerSpec& listener = input.cluster.spec.listeners.emplace_back();
    listener.name = "own";
    listener.type = "internal";
    listener.tls = true;
    listener.certificate.secret = "from-cert-manager";
    input.console.pod_uid = "p";
    REQUIRE(planned(input).empty());
    input.console = {.listener_trust = {{"own", "PEM"}}};
    REQUIRE(planned(input).contains(R"("listener.crt":"PEM")"));
    REQUIRE_FALSE(planned(input).contains("from-cert-manager"));
}

TEST_CASE("A console whose new spec is invalid keeps running") {
    ClusterInput input = with_console();
    input.console = {.pod_uid = "p", .config_map_uid = "c"};
    input.cluster.spec.console.listener = "mistyped";
    REQUIRE(planned(input) == "ConsoleInvalid");
}

}  // namespace millrace::kube_operator::reconcile::console_test
