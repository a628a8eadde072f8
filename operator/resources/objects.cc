#include "operator/resources/objects.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "lib/base/json.h"
#include "operator/api/kinds.h"
#include "operator/resources/existing_claims.h"
#include "operator/resources/placement.h"
#include "operator/resources/templates.h"

namespace millrace::kube_operator::resources {
namespace {

using nlohmann::json;

std::string object_text(std::string_view version, std::string_view kind, json meta, json spec) {
    return json{{"apiVersion", version},
                {"kind", kind},
                {"metadata", std::move(meta)},
                {"spec", std::move(spec)}}
        .dump();
}

template <class Value>
void set_unless_empty(json& object, std::string_view key, const Value& value) {
    if (!value.empty()) {
        object[key] = value;
    }
}

json owner_references(const Owner& owner) {
    return json::array({{{"apiVersion", api::kApiVersion},
                         {"kind", owner.kind},
                         {"name", owner.name},
                         {"uid", owner.uid},
                         {"controller", true},
                         {"blockOwnerDeletion", true}}});
}

json metadata(const Node& node, const std::string& name, bool owned) {
    json metadata = {{"name", name}, {"namespace", node.namespace_name}, {"labels", node.labels()}};
    if (owned) {
        metadata["ownerReferences"] = owner_references(node.owner);
    }
    return metadata;
}

json probe(std::string_view path, std::int64_t port, int period_s, int failures) {
    return {{"httpGet", {{"path", path}, {"port", port}}},
            {"periodSeconds", period_s},
            {"timeoutSeconds", 2},
            {"failureThreshold", failures}};
}

json field_variable(std::string_view name, std::string_view path) {
    return {{"name", name}, {"valueFrom", {{"fieldRef", {{"fieldPath", path}}}}}};
}

json container_arguments(const Node& node) {
    json arguments = node.arguments;
    if (node.starts_with_features) {
        arguments.push_back("--override");
        arguments.push_back("millrace.new.cluster.features=true");
    }
    if (node.expects_restore) {
        arguments.push_back("--override");
        arguments.push_back("millrace.restore.expected=true");
    }
    // It only labels the backup in `millrace backup list`, so it is not in the settings hash.
    if (node.role == Role::broker && !node.backup_key_version.empty()) {
        arguments.push_back("--override");
        arguments.push_back(
            fmt::format("millrace.backup.name={}/{}", node.namespace_name, node.cluster));
    }
    for (const std::string& listener : node.certified_listeners) {
        arguments.push_back("--override");
        arguments.push_back(certificate_wait_setting(listener));
    }
    return arguments;
}

json environment(const Node& node) {
    json variables = json::array({field_variable("POD_NAME", "metadata.name")});
    if (std::ranges::any_of(node.arguments,
                            [](const std::string& word) { return word.contains(kHostAddress); })) {
        variables.push_back(field_variable("HOST_IP", "status.hostIP"));
    }
    for (const auto& [name, value] : node.variables) {
        const json key = {{"name", config_map_name(node)}, {"key", name}};
        variables.push_back({{"name", name}, {"valueFrom", {{"configMapKeyRef", key}}}});
    }
    if (!node.encoder_version.empty()) {
        const json key = {{"name", encoder_secret_name(node.cluster)}, {"key", kEncoderEntry}};
        variables.push_back(
            {{"name", "KAFKA_PASSWORD_ENCODER_SECRET"}, {"valueFrom", {{"secretKeyRef", key}}}});
    }
    if (node.role == Role::broker && !node.backup_key_version.empty()) {
        const json key = {{"name", bucket_secret_name(node.cluster, node.role)},
                          {"key", kBackupKeyEntry}};
        variables.push_back(
            {{"name", "KAFKA_MILLRACE_BACKUP_SECRET"}, {"valueFrom", {{"secretKeyRef", key}}}});
    }
    return variables;
}

json container(const Node& node) {
    const bool is_broker = node.role == Role::broker;
    const std::int64_t admin_port = is_broker ? kBrokerAdminPort : kCoordinatorAdminPort;
    json ports = json::array({{{"name", "admin"}, {"containerPort", admin_port}}});
    for (const Port& port : node.ports) {
        ports.push_back({{"name", port.name}, {"containerPort", port.number}});
    }
    json result = {
        {"name", name_of(node.role)},
        {"image", node.image},
        {"command", {is_broker ? "millrace-broker" : "millrace-coordinator"}},
        {"args", container_arguments(node)},
        {"env", environment(node)},
        {"ports", std::move(ports)},
        {"volumeMounts",
         {{{"name", "config"}, {"mountPath", kConfigPath}, {"readOnly", true}},
          {{"name", "data"}, {"mountPath", kDataPath}}}},
        // The admin port is open before the data is recovered, which may take hours: the process is alive then, and not ready.
        {"startupProbe", probe("/livez", admin_port, 1, 120)},
        {"livenessProbe", probe("/livez", admin_port, 10, 6)},
        {"readinessProbe", probe("/readyz", admin_port, 1, 3)},
        // Statuses and describe then say why a container ended, in its own words.
        {"terminationMessagePolicy", "FallbackToLogsOnError"},
        {"securityContext",
         {{"allowPrivilegeEscalation", false},
          {"readOnlyRootFilesystem", true},
          {"capabilities", {{"drop", {"ALL"}}}}}},
    };
    if (!node.resources.empty()) {
        result["resources"] = json_or_null(node.resources);
    }
    return result;
}

json data_volume(const Node& node) {
    if (node.storage.type == "Ephemeral") {
        json directory = json::object();
        set_unless_empty(directory, "sizeLimit", node.storage.size);
        return {{"name", "data"}, {"emptyDir", std::move(directory)}};
    }
    return {{"name", "data"}, {"persistentVolumeClaim", {{"claimName", claim_name(node)}}}};
}

void mount_secret(std::string_view volume, const std::string& secret, std::string_view path,
                  json& spec) {
    spec["volumes"].push_back({{"name", volume}, {"secret", {{"secretName", secret}}}});
    spec["containers"][0]["volumeMounts"].push_back(
        {{"name", volume}, {"mountPath", path}, {"readOnly", true}});
}

void mount_bucket_token(const std::string& audience, json& spec) {
    constexpr const char* kVolume = "millrace-token";
    const json source = {
        {"serviceAccountToken", {{"audience", audience}, {"path", kBucketTokenFile}}}};
    spec["volumes"].push_back(
        {{"name", kVolume}, {"projected", {{"sources", json::array({source})}}}});
    spec["containers"][0]["volumeMounts"].push_back(
        {{"name", kVolume}, {"mountPath", kBucketTokenPath}, {"readOnly", true}});
}

void mount_volumes(const Node& node, json& spec) {
    for (const Volume& volume : node.volumes) {
        if (!volume.is_mounted) {
            continue;
        }
        Node one = node;
        one.volume_id = volume.claim.id;
        const std::string name = fmt::format("{}{}", kVolumePrefix, one.volume_id);
        spec["volumes"].push_back(
            {{"name", name}, {"persistentVolumeClaim", {{"claimName", claim_name(one)}}}});
        spec["containers"][0]["volumeMounts"].push_back(
            {{"name", name}, {"mountPath", mount_path(one.volume_id)}});
    }
}

// Nodes of one role keep away from each other, from a common zone too, where the cluster has the choice.
json spread(const Node& node) {
    json terms = json::array();
    for (const auto& [topology, weight] :
         {std::pair("kubernetes.io/hostname", 100), std::pair("topology.kubernetes.io/zone", 50)}) {
        terms.push_back(
            {{"weight", weight},
             {"podAffinityTerm",
              {{"topologyKey", topology},
               {"labelSelector",
                {{"matchLabels",
                  {{kLabelCluster, node.cluster}, {kLabelRole, name_of(node.role)}}}}}}}});
    }
    return {{"podAntiAffinity",
             {{"preferredDuringSchedulingIgnoredDuringExecution", std::move(terms)}}}};
}

json service_metadata(const ServiceSpec& spec) {
    const json labels = {{"app.kubernetes.io/name", "millrace"},
                         {"app.kubernetes.io/instance", spec.cluster},
                         {kLabelManagedBy, "millrace-operator"},
                         {kLabelCluster, spec.cluster},
                         {kLabelRole, name_of(spec.role)}};
    return {{"name", spec.name},
            {"namespace", spec.namespace_name},
            {"labels", labels},
            {"ownerReferences", owner_references(spec.owner)}};
}

void expose(const Exposure& exposure, json& meta, json& body) {
    meta["labels"][kLabelListener] = exposure.listener;
    body["type"] = exposure.type;
    if (exposure.node_id) {
        meta["labels"][kLabelNodeId] = std::to_string(*exposure.node_id);
        body["selector"][kLabelNodeId] = std::to_string(*exposure.node_id);
        // Clients are told of a broker before its pod counts as ready.
        body["publishNotReadyAddresses"] = true;
    }
    if (exposure.node_port > 0) {
        body["ports"][0]["nodePort"] = exposure.node_port;
    }
    set_unless_empty(body, "externalTrafficPolicy", exposure.traffic_policy);
    set_unless_empty(body, "loadBalancerClass", exposure.load_balancer_class);
    set_unless_empty(body, "loadBalancerSourceRanges", exposure.source_ranges);
    set_unless_empty(body, "loadBalancerIP", exposure.load_balancer_ip);
    if (!exposure.allocates_node_ports) {
        body["allocateLoadBalancerNodePorts"] = false;
    }
}

json selector_of(json labels) {
    return {{"matchLabels", std::move(labels)}};
}

json ingress_rule(const Ingress& rule, const json& own_nodes) {
    json from = rule.peers.empty() ? json::array() : json_or_null(rule.peers);
    if (rule.from_own_nodes) {
        from.push_back({{"podSelector", own_nodes}});
    }
    if (rule.from_brokers) {
        from.push_back({{"podSelector", selector_of({{kLabelRole, name_of(Role::broker)}})}});
    }
    if (!rule.operator_namespace.empty()) {
        from.push_back(
            {{"podSelector", selector_of({{"app.kubernetes.io/name", "millrace-operator"}})},
             {"namespaceSelector",
              selector_of({{"kubernetes.io/metadata.name", rule.operator_namespace}})}});
    }
    json ingress = json::object();
    if (!from.empty()) {
        ingress["from"] = std::move(from);
    }
    for (const Port& port : rule.ports) {
        ingress["ports"].push_back({{"protocol", "TCP"}, {"port", port.number}});
    }
    if (rule.admits_mesh) {
        constexpr std::int64_t kAmbientTunnelPort = 15008;
        ingress["ports"].push_back({{"protocol", "TCP"}, {"port", kAmbientTunnelPort}});
    }
    return ingress;
}

json own_rebalance(const api::KafkaCluster& cluster, const std::string& name, std::string_view mode,
                   const Owner& owner) {
    return {{"apiVersion", api::kApiVersion},
            {"kind", "Rebalance"},
            {"metadata", service_metadata({.name = name,
                                           .namespace_name = cluster.metadata.namespace_name,
                                           .cluster = cluster.metadata.name,
                                           .owner = owner})},
            {"spec",
             {{"clusterRef", {{"name", cluster.metadata.name}}},
              {"mode", mode},
              {"approval", "Auto"},
              {"throttleBytesPerSecond", cluster.spec.move_limits.throttle},
              {"maxMovesPerBroker", cluster.spec.move_limits.moves_per_broker}}}};
}

}  // namespace

std::string config_map_name(const Node& node) {
    return node.name() + "-config";
}

std::string config_map(const Node& node) {
    std::map<std::string, std::string> data = node.files;
    if (node.holds_retention) {
        data["server.properties"] += kRetentionHoldLine;
    }
    data.insert(node.variables.begin(), node.variables.end());
    data.insert(node.machine_values.begin(), node.machine_values.end());
    return json{{"apiVersion", "v1"},
                {"kind", "ConfigMap"},
                {"metadata", metadata(node, config_map_name(node), true)},
                {"data", std::move(data)}}
        .dump();
}

std::string volume_claim(const Node& node) {
    json spec = {{"accessModes", {"ReadWriteOnce"}},
                 {"resources", {{"requests", {{"storage", node.storage.size}}}}}};
    set_unless_empty(spec, "storageClassName", node.storage.storage_class);
    json meta = metadata(node, claim_name(node), node.storage.delete_claim);
    if (!node.data_since.empty()) {
        meta["annotations"] = {{kAnnotationDataSince, node.data_since},
                               {kAnnotationMembers, node.data_members}};
    }
    if (node.volume_id != 0) {
        meta["labels"][kLabelVolume] = std::to_string(node.volume_id);
    }
    if (node.is_drained) {
        meta["annotations"][kAnnotationDrained] = "true";
    }
    if (node.is_abandoned) {
        meta["annotations"][kAnnotationAbandoned] = "true";
    }
    add_claim_template(node, meta, spec);
    limit_to_existing_claim(node, meta, spec);
    return object_text("v1", "PersistentVolumeClaim", std::move(meta), std::move(spec));
}

std::string pod(const Node& node) {
    // What the operator finds its pods by stays as it is.
    json meta = metadata(node, node.name(), true);
    const json own_labels = std::exchange(meta["labels"], node.pod.labels);
    meta["labels"].update(own_labels);
    meta["annotations"] = node.pod.annotations;
    meta["annotations"][kAnnotationHash] = node.settings_hash();
    set_unless_empty(meta["annotations"], kAnnotationResources, node.resources);
    meta["annotations"].erase(std::string(kAnnotationTls));
    if (node.tls != TlsStep::off) {
        meta["annotations"][kAnnotationTls] = kTlsStepNames[static_cast<std::size_t>(node.tls)];
    }
    if (node.storage.type == "Ephemeral") {
        meta["annotations"][kAnnotationSizeLimit] = node.storage.size;
    }
    set_unless_empty(meta["annotations"], kAnnotationClusterRestart, node.cluster_restart);
    set_unless_empty(meta["annotations"], kAnnotationPoolRestart, node.pool_restart);
    set_unless_empty(meta["annotations"], kAnnotationEncoder, node.encoder_version);
    json spec = {{"hostname", node.name()},
                 {"subdomain", nodes_service(node.cluster, node.role)},
                 {"terminationGracePeriodSeconds", 60},
                 {"automountServiceAccountToken", false},
                 {"enableServiceLinks", false},
                 {"affinity", spread(node)},
                 {"containers", {container(node)}},
                 {"volumes",
                  {{{"name", "config"}, {"configMap", {{"name", config_map_name(node)}}}},
                   data_volume(node)}}};
    if (node.mounts_certificates) {
        mount_secret("tls", certificates_name(node), kCertificatesPath, spec);
    }
    if (!node.coordinator_secret.empty()) {
        mount_secret(kCoordinatorVolume, node.coordinator_secret, kCoordinatorSecretPath, spec);
    }
    if (node.mounts_bucket_secret) {
        mount_secret("millrace-bucket", bucket_secret_name(node.cluster, node.role),
                     kBucketSecretPath, spec);
    }
    if (!node.bucket_token_audience.empty()) {
        mount_bucket_token(node.bucket_token_audience, spec);
    }
    mount_volumes(node, spec);
    mount_existing_claims(node, spec);
    add_pod_template(node, meta, spec);
    add_machine_needs(node, meta, spec);
    return object_text("v1", "Pod", std::move(meta), std::move(spec));
}

std::string pod_resize(const Node& node) {
    const json resized = {{"name", name_of(node.role)},
                          {"resources", json_or_null(node.resources)}};
    return object_text("v1", "Pod", {{"name", node.name()}, {"namespace", node.namespace_name}},
                       {{"containers", json::array({resized})}});
}

std::string cluster_node(const Node& node) {
    json spec = {{"clusterRef", {{"name", node.cluster}}},
                 {"role", name_of(node.role)},
                 {"nodeId", node.id}};
    set_unless_empty(spec, "pool", node.pool);
    return object_text(api::kApiVersion, "ClusterNode", metadata(node, node.name(), true),
                       std::move(spec));
}

std::string rebalance(const api::KafkaCluster& cluster, const std::string& name,
                      std::string_view mode, const std::vector<std::int64_t>& brokers) {
    json object = own_rebalance(cluster, name, mode,
                                {"KafkaCluster", cluster.metadata.name, cluster.metadata.uid});
    const api::AutoBalancing& balancing = cluster.spec.balancing;
    set_unless_empty(object["spec"], "brokers", brokers);
    // A drain has to move every topic.
    if (mode != "RemoveBrokers" && !balancing.excluded_topics.empty()) {
        object["spec"]["excludedTopics"] = balancing.excluded_topics;
    }
    if (mode == "Full" && balancing.bytes_max) {
        object["spec"]["maxBytes"] = *balancing.bytes_max;
    }
    return object.dump();
}

std::string balance_run(const api::KafkaCluster& cluster, const std::string& name,
                        const std::string& reason, std::optional<std::int64_t> bytes_max) {
    json object = own_rebalance(cluster, name, "Full",
                                {"KafkaCluster", cluster.metadata.name, cluster.metadata.uid});
    object["metadata"]["annotations"][kAnnotationBalanceRun] = "true";
    json& spec = object["spec"];
    spec["reason"] = reason;
    spec["approval"] = cluster.spec.balancing.mode == "Auto" ? "Auto" : "Manual";
    set_unless_empty(spec, "excludedTopics", cluster.spec.balancing.excluded_topics);
    if (bytes_max) {
        spec["maxBytes"] = *bytes_max;
    }
    return object.dump();
}

std::string topic_rebalance(const api::KafkaCluster& cluster, const std::string& name,
                            const api::Metadata& owner, const std::string& topic,
                            std::int64_t replicas) {
    json object = own_rebalance(cluster, name, "Replicas", {"KafkaTopic", owner.name, owner.uid});
    json& metadata = object["metadata"];
    if (owner.namespace_name == cluster.metadata.namespace_name) {
        // To hold up its owner's deletion would take a right on the finalizers of topics.
        metadata["ownerReferences"][0].erase("blockOwnerDeletion");
    } else {
        // The garbage collector deletes an object whose owner is in another namespace, and Argo CD
        // prunes one that has this label and no owner.
        metadata.erase("ownerReferences");
        metadata["labels"].erase("app.kubernetes.io/instance");
        metadata["annotations"][kAnnotationTopic] = owner.namespace_name + "/" + owner.name;
    }
    object["spec"]["topic"] = topic;
    object["spec"]["replicas"] = replicas;
    return object.dump();
}

std::string service(const ServiceSpec& spec) {
    json ports = json::array();
    for (const Port& port : spec.ports) {
        ports.push_back({{"name", port.name}, {"port", port.number}, {"targetPort", port.number}});
        // A mesh would guess the protocol from the port's name or from the first bytes. Gateways
        // and load balancers give the field meanings of their own, so their Services go without.
        if (!spec.exposure) {
            ports.back()["appProtocol"] = "tcp";
        }
    }
    json body = {{"selector", {{kLabelCluster, spec.cluster}, {kLabelRole, name_of(spec.role)}}},
                 {"ports", std::move(ports)}};
    if (spec.headless) {
        body["clusterIP"] = "None";
        body["publishNotReadyAddresses"] = true;
    }
    json meta = service_metadata(spec);
    if (spec.exposure) {
        expose(*spec.exposure, meta, body);
    }
    if (spec.is_alias) {
        meta["labels"][kLabelAlias] = "true";
    }
    add_template(spec.metadata, meta);
    set_unless_empty(body, "ipFamilyPolicy", spec.ip.policy);
    set_unless_empty(body, "ipFamilies", spec.ip.families);
    return object_text("v1", "Service", std::move(meta), std::move(body));
}

std::string pod_disruption_budget(const ServiceSpec& spec, std::int64_t nodes,
                                  bool guards_unready) {
    json selector = {
        {"matchLabels", {{kLabelCluster, spec.cluster}, {kLabelRole, name_of(spec.role)}}}};
    if (spec.role == Role::coordinator) {
        selector["matchExpressions"] =
            json::array({{{"key", kLabelObserver}, {"operator", "DoesNotExist"}}});
    }
    json budget = {
        {"selector", std::move(selector)},
        {"minAvailable", std::max<std::int64_t>(nodes - 1, 0)},
        {"unhealthyPodEvictionPolicy", guards_unready ? "IfHealthyBudget" : "AlwaysAllow"}};
    return object_text("policy/v1", "PodDisruptionBudget", service_metadata(spec),
                       std::move(budget));
}

std::string network_policy(const ServiceSpec& spec, const std::vector<Ingress>& rules) {
    const json nodes =
        selector_of({{kLabelCluster, spec.cluster}, {kLabelRole, name_of(spec.role)}});
    json ingress = json::array();
    for (const Ingress& rule : rules) {
        ingress.push_back(ingress_rule(rule, nodes));
    }
    return object_text(
        "networking.k8s.io/v1", "NetworkPolicy", service_metadata(spec),
        {{"podSelector", nodes}, {"policyTypes", {"Ingress"}}, {"ingress", std::move(ingress)}});
}

std::string service_host(const ServiceSpec& spec) {
    return fmt::format("{}.{}.svc", spec.name, spec.namespace_name);
}

}  // namespace millrace::kube_operator::resources
