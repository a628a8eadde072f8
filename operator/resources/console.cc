#include "operator/resources/console.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "lib/base/json.h"
#include "operator/api/kinds.h"
#include "operator/resources/templates.h"

namespace millrace::kube_operator::resources {
namespace {

using nlohmann::json;

json console_object(const Console& console, const char* kind) {
    json object;
    object["apiVersion"] = "v1";
    object["kind"] = kind;
    json& meta = object["metadata"];
    meta["name"] = console_name(console.owner.name);
    meta["namespace"] = console.namespace_name;
    meta["labels"] =
        std::map<std::string, std::string>{{"app.kubernetes.io/name", "millrace-console"},
                                           {std::string(kLabelInstance), console.owner.name},
                                           {std::string(kLabelManagedBy), "millrace-operator"},
                                           {std::string(kLabelConsole), console.owner.name}};
    json& owner = meta["ownerReferences"][0];
    owner = std::map<std::string, std::string>{{"apiVersion", std::string(api::kApiVersion)},
                                               {"kind", console.owner.kind},
                                               {"name", console.owner.name},
                                               {"uid", console.owner.uid}};
    owner["controller"] = true;
    return object;
}

json unmarked_console_pod(const Console& console) {
    json pod = console_object(console, "Pod");
    json& spec = pod["spec"];
    spec = json_or_null(
        R"({"terminationGracePeriodSeconds": 5, "enableServiceLinks": false, "containers": [{
        "name": "console", "command": ["millrace", "console"], "terminationMessagePolicy": "FallbackToLogsOnError",
        "resources": {"requests": {"cpu": "10m", "memory": "64Mi"}, "limits": {"memory": "512Mi"}},
        "securityContext": {"allowPrivilegeEscalation": false, "readOnlyRootFilesystem": true, "capabilities": {"drop": ["ALL"]}}}]})");
    spec["automountServiceAccountToken"] = console.has_account;
    if (console.has_account) {
        spec["serviceAccountName"] = kConsoleAccount;
    }
    json& container = spec["containers"][0];
    container["image"] = console.image;
    container["args"] = console.arguments;
    if (!console.resources.empty()) {
        container["resources"] = json_or_null(console.resources);
    } else if (json_or_null(console.broker_resources).contains(json::json_pointer("/limits/cpu"))) {
        // A ResourceQuota may demand the limit of every pod in the namespace.
        container["resources"]["limits"]["cpu"] = "500m";
    }
    for (const auto& [name, value] : console.variables) {
        container["env"].push_back(
            std::map<std::string, std::string>{{"name", name}, {"value", value}});
    }
    // A probe cannot reach a console that listens on loopback.
    if (console.has_service) {
        container["readinessProbe"]["tcpSocket"]["port"] = kConsolePort;
    }
    const auto mount = [&](std::string_view path) -> json& {
        const std::size_t index = spec["volumes"].size();
        json& mounted = container["volumeMounts"][index];
        mounted["mountPath"] = path;
        mounted["readOnly"] = true;
        mounted["name"] = spec["volumes"][index]["name"] = path.substr(path.rfind('/') + 1);
        return spec["volumes"][index];
    };
    mount(kConfigPath)["configMap"]["name"] = console_name(console.owner.name);
    for (const auto& [path, secret] : console.secrets) {
        mount(path)["secret"]["secretName"] = secret;
    }
    add_pod_template(Node{.pod = console.pod}, pod["metadata"], spec);
    return pod;
}

}  // namespace

std::string console_name(std::string_view cluster) {
    return fmt::format("{}-console", cluster);
}

std::string console_hash(const Console& console) {
    // The default CPU limit matters only when a pod is created, so it restarts no console.
    Console hashed = console;
    hashed.broker_resources.clear();
    return Node{.arguments = {unmarked_console_pod(hashed).dump(), console_config_map(console),
                              console.secret_versions}}
        .settings_hash();
}

std::string console_config_map(const Console& console) {
    json object = console_object(console, "ConfigMap");
    object["data"] = console.files;
    return object.dump();
}

std::string console_pod(const Console& console) {
    json pod = unmarked_console_pod(console);
    pod["metadata"]["annotations"][kAnnotationHash] = console_hash(console);
    return pod.dump();
}

std::string console_service(const Console& console) {
    json object = console_object(console, "Service");
    object["spec"]["selector"][kLabelConsole] = console.owner.name;
    json& port = object["spec"]["ports"][0];
    port["name"] = "web";
    port["port"] = port["targetPort"] = kConsolePort;
    return object.dump();
}

}  // namespace millrace::kube_operator::resources
