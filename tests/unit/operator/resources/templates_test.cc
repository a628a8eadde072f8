#include "operator/resources/templates.h"

#include <nlohmann/json.hpp>

#include "operator/api/object_json.h"
#include "operator/resources/objects.h"
#include "operator/resources/pod_template.h"
#include "tests/support/read_fields.h"

namespace millrace::kube_operator::resources::templates_test {
namespace {

using nlohmann::json;

Node broker_with(const std::string& pod_template) {
    Node node;
    node.cluster = "demo";
    node.pool = "main";
    node.storage = {"PersistentClaim", "1Gi", "", false};
    REQUIRE(api::read_fields(R"({"podTemplate":)" + pod_template + "}", [&](api::FieldVisitor& v) {
                describe(v, node.pod);
            }).has_value());
    return node;
}

json context_of(const Node& node) {
    return json::parse(pod(node))["spec"]["securityContext"];
}

}  // namespace

TEST_CASE("a short security context is merged with the default") {
    REQUIRE(context_of(broker_with(R"({"securityContext":{"fsGroup":2000}})")) == json::parse(R"({
        "fsGroup": 2000, "runAsUser": 10001, "runAsGroup": 10001, "runAsNonRoot": true,
        "seccompProfile": {"type": "RuntimeDefault"}})"));
    const json usual = context_of(broker_with("{}"));
    REQUIRE(usual["fsGroupChangePolicy"] == "OnRootMismatch");
    REQUIRE(context_of(broker_with(R"({"securityContext":{"runAsNonRoot":true}})")) == usual);
    REQUIRE(context_of(broker_with(R"({"securityContext":{"runAsUser":0}})"))["runAsNonRoot"] ==
            false);
    REQUIRE_FALSE(
        context_of(broker_with(R"({"securityContext":{"fsGroup":null}})")).contains("fsGroup"));
}

TEST_CASE("user IDs can be left to the platform, and the operator's default restarts no pod") {
    const json without = context_of(broker_with(R"({"userIds":"Platform"})"));
    REQUIRE(without.dump() == R"({"fsGroupChangePolicy":"OnRootMismatch","runAsNonRoot":true,)"
                              R"("seccompProfile":{"type":"RuntimeDefault"}})");
    Node node = broker_with("{}");
    const std::string hash = node.settings_hash();
    node.pod.defaults_to_platform_ids = true;
    REQUIRE(context_of(node) == without);
    REQUIRE(node.settings_hash() == hash);
    node.pod.user_ids = "Fixed";
    REQUIRE(context_of(node)["runAsUser"] == 10001);
    REQUIRE(node.settings_hash() != hash);
}

TEST_CASE("a pod template adds to the operator's variables, volumes and probes") {
    Node node = broker_with(R"({"env":[{"name":"KAFKA_OPTS","value":"-Dx=y"}],"logLevel":"WARN",
        "volumes":[{"name":"jaas","secret":{"secretName":"jaas"}}],"serviceAccountName":"kafka",
        "volumeMounts":[{"name":"jaas","mountPath":"/etc/millrace-jaas/"}],"hostUsers":false,
        "readinessProbe":{"periodSeconds":5},"terminationGracePeriodSeconds":90})");
    const std::string hash = node.settings_hash();
    REQUIRE(screen_template(node.pod, "key").empty());
    REQUIRE(node.settings_hash() == hash);
    const json spec = json::parse(pod(node))["spec"];
    const json& container = spec["containers"][0];
    REQUIRE(container["env"][0]["name"] == "POD_NAME");
    REQUIRE(container["env"][1] == json{{"name", "MILLRACE_LOG_LEVEL"}, {"value", "WARN"}});
    REQUIRE(container["env"][2]["name"] == "KAFKA_OPTS");
    REQUIRE(container["volumeMounts"].size() == 3);
    REQUIRE(container["readinessProbe"]["periodSeconds"] == 5);
    REQUIRE(container["readinessProbe"]["httpGet"]["path"] == "/readyz");
    REQUIRE(spec["volumes"].size() == 3);
    REQUIRE(spec["terminationGracePeriodSeconds"] == 90);
    REQUIRE(spec["hostUsers"] == false);
    REQUIRE(spec["automountServiceAccountToken"] == false);
}

TEST_CASE("what a pod template may not have is named, and reaches no pod") {
    const std::string volume = R"({"volumes":[{"name":"v","emptyDir":{}}],"volumeMounts":[)";
    const std::vector<std::pair<std::string, std::string>> cases{
        {R"({"volumes":[{"name":"bad","hostPath":{"path":"/"}}]})", "volumes[bad] must have"},
        {R"({"volumes":[{"name":"bad","emptyDir":{},"hostPath":{}}]})", "volumes[bad] must have"},
        {R"({"volumes":[{"name":"bad","projected":{}}]})", "volumes[bad] must have"},
        {R"({"volumes":[{"name":"bad","secret":{"secretName":"key"}}]})", "volumes[bad] refers"},
        {R"({"volumes":[{"name":"volume-bad","emptyDir":{}}]})", "volumes[volume-bad] has a name"},
        {R"({"env":[{"name":"bad","valueFrom":{"secretKeyRef":{"name":"key"}}}]})",
         "env[bad] refers"},
        {R"({"env":[{"name":"KAFKA_LOG_DIRS","value":"bad"}]})", "env[KAFKA_LOG_DIRS] would be"},
        {R"({"env":[{"name":"POD_NAME","value":"bad"}]})", "env[POD_NAME] is reserved"},
        {R"({"env":[{"name":"A"},{"name":"A","value":"bad"}]})", "env[A] is listed twice"},
        {R"({"env":[{"name":7,"value":"bad"}]})", "env[0] needs a name"},
        {R"({"volumeMounts":[{"name":"data","mountPath":"/bad"}]})",
         "volumeMounts[/bad] must name"},
        {volume + R"({"name":"v","mountPath":"/var/lib/millrace/bad"}]})",
         "volumeMounts[/var/lib/millrace/bad] overlaps"},
        {volume + R"({"name":"v","mountPath":"/","subPath":"bad"}]})", "volumeMounts[/] overlaps"},
        {volume + R"({"name":"v","mountPath":"/bad/../etc"}]})",
         "volumeMounts[/bad/../etc] must be"},
        {R"({"livenessProbe":{"exec":{"command":["bad"]}}})", "livenessProbe.exec cannot"},
        {R"({"startupProbe":{"periodSeconds":"bad"}})", "startupProbe.periodSeconds must"},
        {R"({"initContainers":[{"name":"bad","image":"a","securityContext":{"runAsUser":0}}]})",
         "initContainers[bad] would run as root"},
        {R"({"securityContext":{"runAsUser":0},
             "sidecars":[{"name":"bad","image":"a","securityContext":{"runAsNonRoot":true}}]})",
         "sidecars[bad] would run as root"},
        {R"({"securityContext":{"runAsUser":0,"runAsNonRoot":true}})", "securityContext has"},
        {R"({"terminationGracePeriodSeconds":0})", "terminationGracePeriodSeconds must"}};
    for (const auto& [text, says] : cases) {
        Node node = broker_with(text);
        const std::string problem = screen_template(node.pod, "key");
        CAPTURE(text, problem);
        REQUIRE(problem.starts_with("spec.podTemplate." + says));
        const json spec = json::parse(pod(node))["spec"];
        REQUIRE_FALSE(spec.dump().contains("bad"));
        REQUIRE(spec["terminationGracePeriodSeconds"] == 60);
    }
}

TEST_CASE("the autoscaler may evict a pod with claims, unless its template says otherwise") {
    const auto annotation = [](const Node& node) {
        return json::parse(pod(node))["metadata"]["annotations"].value(kAnnotationSafeToEvict, "");
    };
    Node node = broker_with("{}");
    REQUIRE(annotation(node) == "true");
    node.storage.type = "Ephemeral";
    REQUIRE(annotation(node).empty());
    node = broker_with("{}");
    node.pod.annotations.emplace(kAnnotationSafeToEvict, "false");
    REQUIRE(annotation(node) == "false");
}

TEST_CASE("a claim gets its template, keeps the operator's labels and is not tracked by Argo CD") {
    Node node = broker_with("{}");
    const std::string hash = node.settings_hash();
    node.storage.claim = {
        .metadata = {.labels = {{"tier", "gold"},
                                {std::string(kLabelInstance), "app"},
                                {std::string(kLabelManagedBy), "Helm"}},
                     .annotations = {{"note", "x"}, {"millrace.dev/drained", "true"}}},
        .selector = R"({"matchLabels":{"disk":"fast"}})",
        .attributes_class = "gold",
        .snapshot_name = "nightly-{claimName}"};
    REQUIRE(node.settings_hash() == hash);
    const json claim = json::parse(volume_claim(node));
    REQUIRE(claim["metadata"]["labels"]["tier"] == "gold");
    REQUIRE(claim["metadata"]["labels"][kLabelManagedBy] == "millrace-operator");
    REQUIRE_FALSE(claim["metadata"]["labels"].contains(kLabelInstance));
    REQUIRE(claim["metadata"]["annotations"] == json{{"note", "x"}});
    REQUIRE(claim["spec"]["selector"]["matchLabels"]["disk"] == "fast");
    REQUIRE(claim["spec"]["volumeAttributesClassName"] == "gold");
    REQUIRE(claim["spec"]["dataSource"]["name"] == "nightly-demo-main-0-data");
    node.storage.delete_claim = true;
    REQUIRE(json::parse(volume_claim(node))["metadata"]["labels"][kLabelInstance] == "demo");
}

TEST_CASE(
    "sidecars and init containers are restricted, and the server stays the default container") {
    Node node = broker_with(R"({"sidecars":[{"name":"agent","image":"a"}],"env":[{"name":"A"}],
        "initContainers":[{"name":"first","image":"b","volumeMounts":[{"name":"data"}]}]})");
    REQUIRE(screen_template(node.pod, "key", "", {"data"}).empty());
    json built = json::parse(pod(node));
    REQUIRE(built["metadata"]["annotations"][api::kAnnotationDefaultContainer] == "broker");
    REQUIRE(built["spec"]["containers"][1]["name"] == "agent");
    REQUIRE_FALSE(built["spec"]["containers"][1].contains("env"));
    REQUIRE(built["spec"]["initContainers"][0]["securityContext"].dump() ==
            R"({"allowPrivilegeEscalation":false,"capabilities":{"drop":["ALL"]}})");
    Node earlier = broker_with("{}");
    earlier.pod.spec.clear();
    REQUIRE(pod(earlier) == pod(broker_with("{}")));
}

TEST_CASE("a sidecar is refused with its name and the reason") {
    for (const auto& [change, words] : std::map<std::string, std::string>{
             {R"({"name":"broker"})", "reserved"},
             {R"({"name":"My_Agent"})", "63 characters"},
             {R"({"name":"first"})", "name of an init container"},
             {R"({"image":null})", "sidecars[agent] needs an image"},
             {R"({"securityContext":7})", "not an object"},
             {R"({"securityContext":{"privileged":true}})", "securityContext.privileged"},
             {R"({"securityContext":{"capabilities":{"add":["NET_RAW"]}}})", ".capabilities"},
             {R"({"ports":[{"hostPort":80}]})", "hostPort"},
             {R"({"envFrom":[{"secretRef":{"name":"key"}}]})", "operator's key"},
             {R"({"volumeMounts":[{"name":"volume-7"}]})", "mounts volume-7"}}) {
        json given = json::parse(R"({"sidecars":[{"name":"agent","image":"a"}],
                                     "initContainers":[{"name":"first","image":"b"}]})");
        given["sidecars"][0].merge_patch(json::parse(change));
        Node node = broker_with(given.dump());
        CAPTURE(change);
        REQUIRE(screen_template(node.pod, "key").contains(words));
        REQUIRE(json::parse(pod(node))["spec"]["containers"].size() == 1);
    }
}

TEST_CASE("a pod template may have the downward API, and root where a kubelet accepts it") {
    for (const char* text : {R"({"volumes":[{"name":"a","downwardAPI":{}}]})",
                             R"({"initContainers":[{"name":"a","image":"a",
                  "securityContext":{"runAsUser":0,"runAsNonRoot":false}}]})",
                             R"({"securityContext":{"runAsUser":0},
                  "sidecars":[{"name":"a","image":"a","securityContext":{"runAsUser":0}}]})"}) {
        Node node = broker_with(text);
        REQUIRE(screen_template(node.pod, "key").empty());
    }
}

}  // namespace millrace::kube_operator::resources::templates_test
