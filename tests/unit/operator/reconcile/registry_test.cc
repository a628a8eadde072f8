#include <catch2/catch.hpp>

#include "operator/reconcile/cluster/plan_registry.h"
#include "operator/reconcile/topics/plan_schema.h"
#include "tests/unit/operator/reconcile/cluster.h"

namespace millrace::kube_operator::reconcile::registry_test {

struct WithRegistry {
    WithRegistry() {
        spec.registry.is_given = true;
        input.registry.secret_version = "1";
    }

    // The objects that are applied, the pods that are deleted, and the reason of the condition.
    std::string planned() const {
        ClusterPlan plan;
        plan_registry(input, plan);
        std::string text;
        for (const Action& action : plan.actions) {
            const auto* apply = std::get_if<ApplyObject>(&action);
            text += apply != nullptr ? apply->json : "-" + std::get<DeletePod>(action).name + ";";
        }
        return plan.status.conditions.empty() ? text : text + plan.status.conditions[0].reason;
    }

    void serve() {
        const std::string text = planned();
        const std::string mark = R"(settings-hash":")";
        for (const char* name : {"demo-registry-0", "demo-registry-1"}) {
            input.registry_pods.push_back(
                {.name = name,
                 .ready = true,
                 .settings_hash = text.substr(text.find(mark) + mark.size(), 16)});
            input.registry_pods.back().origin.has_owner = true;
            input.registry.access[name] = "http,anonymous";
        }
        REQUIRE(planned().ends_with("}RegistryServing"));
    }

    ClusterInput input = cluster_fixture::settled(cluster_fixture::fresh(1), 0);
    api::KafkaClusterSpec& spec = input.cluster.spec;
};

TEST_CASE_METHOD(WithRegistry,
                 "A registry is rolled one pod at a time, and removed with its field") {
    serve();
    spec.registry.compatibility = "FULL";
    REQUIRE(planned().ends_with("}-demo-registry-0;RegistryRolling"));
    input.registry_pods[0].deleting = true;
    REQUIRE(planned().ends_with("}RegistryRolling"));
    spec.registry.listener = "mistyped";
    REQUIRE(planned() == "RegistryInvalid");
    spec.registry.is_enabled = false;
    REQUIRE(planned() == "-demo-registry-1;");
}

TEST_CASE_METHOD(WithRegistry,
                 "A registry is open on a cluster with authentication only on request") {
    serve();
    spec.listeners = {{.name = "a", .type = "internal", .tls = true, .authentication = "tls"}};
    REQUIRE(planned() == "-demo-registry-0;-demo-registry-1;RegistryStarting");
    input.registry_pods.clear();
    input.registry.access.clear();
    spec.listeners.push_back(
        {.name = "b", .port = 9094, .type = "internal", .authentication = "plain"});
    REQUIRE(planned() == "RegistryStarting");
    input.pods[0].ports = {{"inter-tls", 9090}, {"b", 9094}};
    REQUIRE(planned().contains("--login-server=demo-brokers-0.demo-brokers.default.svc:9094"));
    REQUIRE(registry_url(input) == "https://demo-registry.default.svc:8081");
    REQUIRE_FALSE(planned().contains("--no-login"));
    spec.registry.allows_anonymous = true;
    REQUIRE(planned().contains("--no-login"));
    spec.registry.is_plaintext = true;
    REQUIRE_FALSE(planned().contains("--tls-key"));
}

TEST_CASE_METHOD(WithRegistry, "A registry that cannot be replaced stays beside an open listener") {
    serve();
    spec.listeners = {{.name = "open", .type = "internal"},
                      {.name = "b", .port = 9094, .type = "nodeport", .authentication = "plain"}};
    REQUIRE(planned() == "RegistryInvalid");
    spec.registry.listener = "b";
    REQUIRE(planned() == "RegistryStarting");
    REQUIRE(registry_url(input).starts_with("http://"));
}

TEST_CASE_METHOD(WithRegistry, "A registry takes the tokens or certificates of its listener") {
    spec.listeners = {{.name = "a", .type = "internal", .tls = true, .authentication = "oauth"}};
    input.pods[0].ports = {{"inter-tls", 9090}, {"a", 9092}, {"b", 9094}};
    REQUIRE(
        (planned().contains("--login-mechanism=OAUTHBEARER") && !planned().contains("client-ca")));
    spec.listeners[0].authentication = "tls";
    REQUIRE((planned().contains("--tls-client-ca") && !planned().contains("--login-mechanism")));
    spec.listeners.push_back(
        {.name = "b", .port = 9094, .type = "internal", .authentication = "plain"});
    REQUIRE((planned().contains("--login-mechanism=PLAIN") && !planned().contains("client-ca")));
    spec.registry.takes_certificates = true;
    REQUIRE((planned().contains("--login-mechanism=PLAIN") && planned().contains("client-ca")));
    input.cluster.status.registry.listener = "a";
    REQUIRE_FALSE(planned().contains("--login-mechanism"));
    spec.config["ssl.principal.mapping.rules"] = "DEFAULT";
    REQUIRE(planned() == "RegistryInvalid");
}

TEST_CASE_METHOD(WithRegistry,
                 "A route needs HTTPS, and leads to an open registry only on request") {
    spec.registry.route_type = "ingress";
    spec.registry.route.bootstrap_host = "schemas.example.org";
    spec.registry.allows_anonymous = true;
    REQUIRE(planned() == "RegistryInvalid");
    spec.listeners = {{.name = "a", .type = "internal", .tls = true}};
    REQUIRE(planned().ends_with("}RegistryStarting"));
    REQUIRE(registry_names(input).contains("schemas.example.org"));
    spec.registry.allows_anonymous = false;
    REQUIRE(planned() == "RegistryInvalid");
}

struct WithSchema {
    WithSchema() {
        api::KafkaCluster cluster;
        cluster.spec.registry.is_given = true;
        input.cluster = cluster;
        input.schema.metadata.name = "orders-value";
        input.answers[SchemaRequest::read_config] = {.error_code = 40408};
    }

    std::string reason() const { return plan_schema(input).status.conditions.at(0).reason; }

    SchemaInput input{.is_registry_serving = true};
};

TEST_CASE_METHOD(WithSchema, "A KafkaSchema sets its level first, and clears only its own") {
    input.schema.spec.compatibility = "NONE";
    REQUIRE(plan_schema(input).request == SchemaRequest::set_level);
    input.answers[SchemaRequest::read_config] = {.level = "NONE"};
    REQUIRE(plan_schema(input).request == SchemaRequest::add_version);
    input.schema.spec.compatibility.clear();
    REQUIRE(plan_schema(input).request == SchemaRequest::add_version);
    input.schema.status.compatibility = "NONE";
    REQUIRE(plan_schema(input).request == SchemaRequest::clear_config);
}

TEST_CASE_METHOD(WithSchema,
                 "A KafkaSchema does not follow an alias, or adopt what may be another's") {
    input.answers[SchemaRequest::read_config] = {.alias = "theirs"};
    REQUIRE(reason() == "NotAllowed");
    input.access.unread = "bank";
    input.answers[SchemaRequest::find_subject] = {.version = 1};
    REQUIRE(reason() == "NamespaceUnread");
}

TEST_CASE_METHOD(WithSchema, "A subject is deleted only on the order of the resource that has it") {
    input.schema.metadata.deletion_timestamp = "now";
    input.schema.metadata.finalizers = {std::string(kSchemaFinalizer)};
    input.schema.spec.deletion_policy = "Delete";
    input.schema.status.id = 1;
    REQUIRE(plan_schema(input).request == SchemaRequest::delete_subject);
    SECTION("the policy is Retain") {
        input.schema.spec.deletion_policy = "Retain";
    }
    SECTION("its text was never accepted") {
        input.schema.status.id.reset();
    }
    SECTION("another resource has the subject") {
        input.access.owner = "other";
    }
    SECTION("the subject has become an alias") {
        input.answers[SchemaRequest::read_config] = {.alias = "theirs"};
    }
    SECTION("the cluster is gone") {
        input.cluster.reset();
    }
    REQUIRE_FALSE(plan_schema(input).request.has_value());
    REQUIRE(plan_schema(input).finalizer == false);
}

TEST_CASE_METHOD(WithSchema, "A KafkaSchema on a second site waits for the mirror of its topic") {
    input.expected_from = "primary";
    REQUIRE(reason() == "WaitingForLink");
    REQUIRE_FALSE(plan_schema(input).request.has_value());
    input.expected_from.clear();
    input.answers[SchemaRequest::add_version] = {.error_code = 42205};
    REQUIRE(reason() == "RegistryReadOnly");
}

TEST_CASE_METHOD(WithSchema, "A missing reference is told by a field, whatever the message says") {
    SchemaAnswer& answer = input.answers[SchemaRequest::add_version];
    answer = {.error_code = 42201, .message = "Invalid schema: the reference a is not valid JSON"};
    REQUIRE(reason() == "SchemaRefused");
    answer.message = "other words";
    answer.missing_reference.emplace();
    REQUIRE(reason() == "ReferenceMissing");
}

TEST_CASE("A team's subjects and references follow the prefixes of its topics") {
    api::KafkaCluster cluster;
    cluster.spec.allowed_namespaces = {{"shop", {"shop-", "shop_"}, {"public."}}};
    for (const char* subject : {"shop-orders-value", ":.test:shop-a-key", "shop/money.proto"}) {
        REQUIRE(subject_refusal(cluster, "shop", subject).empty());
    }
    for (const char* subject : {"shop-value", ":.shop-:bank-value", "public.money"}) {
        REQUIRE_FALSE(subject_refusal(cluster, "shop", subject).empty());
    }
    api::KafkaSchema schema;
    schema.metadata.namespace_name = "shop";
    schema.spec.references = {{.subject = "public.money"}, {.subject = "shop-address"}};
    REQUIRE(reference_refusal(cluster, schema).empty());
    schema.spec.references.push_back({.subject = "bank-account"});
    REQUIRE(reference_refusal(cluster, schema).contains("bank-account"));
}

}  // namespace millrace::kube_operator::reconcile::registry_test
