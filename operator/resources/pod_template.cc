#include "operator/resources/pod_template.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <functional>
#include <nlohmann/json.hpp>
#include <set>

#include "lib/base/collections.h"
#include "lib/base/json.h"
#include "lib/base/json_path.h"
#include "operator/api/names.h"
#include "operator/resources/node.h"

namespace millrace::kube_operator::resources {
namespace {

using nlohmann::json;

// hostPath would open the machine to the pod, and projected the token of a service account.
constexpr std::array kVolumeSources{"secret", "configMap", "emptyDir",   "persistentVolumeClaim",
                                    "csi",    "image",     "downwardAPI"};
constexpr std::array kProbeTimings{"initialDelaySeconds", "periodSeconds", "timeoutSeconds",
                                   "failureThreshold", "successThreshold"};
constexpr auto kOwnDirectories = std::to_array<std::string_view>(
    {kConfigPath, kCertificatesPath, kCoordinatorSecretPath, kBucketSecretPath, kBucketTokenPath,
     kDataPath, "/mnt/millrace"});
constexpr const char* kKeySecretProblem =
    "refers to the Secret with the operator's key, which no other pod may read";

bool is_at_or_below(std::string_view path, std::string_view directory) {
    return path.starts_with(directory) &&
           (path.size() == directory.size() || path[directory.size()] == '/');
}

// Whether an entry of a container's security context grants nothing that the server lacks.
bool is_unprivileged(const std::string& key, const json& value) {
    if (key == "privileged" || key == "allowPrivilegeEscalation") {
        return value == json(false);
    }
    if (key == "capabilities") {
        return value.is_object() && value_at(value, {"add"}).empty();
    }
    // The security context of the pod can set all of these too, but for the last.
    return key == "runAsUser" || key == "runAsGroup" || key == "runAsNonRoot" ||
           key == "seccompProfile" || key == "seLinuxOptions" || key == "appArmorProfile" ||
           key == "readOnlyRootFilesystem";
}

// Whether a kubelet would refuse a container with this security context in a pod with that one.
bool is_forbidden_root(const json& own, const json& of_pod) {
    json context = {{"runAsNonRoot", value_at(of_pod, {"runAsUser"}) != json(0)}};
    for (const json* given : {&of_pod, &own}) {
        context.merge_patch(given->is_object() ? *given : json::object());
    }
    return context["runAsNonRoot"] == json(true) && context["runAsUser"] == json(0);
}

std::string privilege_problem(const json& container) {
    const json& context = value_at(container, {"securityContext"});
    if (!context.is_null() && !context.is_object()) {
        return "has a securityContext that is not an object";
    }
    for (const auto& [key, value] : context.items()) {
        if (!is_unprivileged(key, value)) {
            return fmt::format(
                "cannot get privileges or capabilities; remove securityContext.{:.63}", key);
        }
    }
    for (const json& port : value_at(container, {"ports"})) {
        if (port.contains("hostPort")) {
            return "cannot use the network of the host; remove hostPort";
        }
        if (text_at(port, {"name"}) == "admin") {
            return "has a port named admin, which Prometheus would take for the server's; rename it";
        }
    }
    return "";
}

class TemplateScreen {
 public:
    TemplateScreen(api::PodTemplate& pod, std::string_view secret, std::string_view variable)
        : x_pod(pod), x_operator_secret(secret), x_own_variable(variable) {}

    std::string run(const std::set<std::string>& data_volumes) {
        if (is_forbidden_root({}, value_of("securityContext"))) {
            report("securityContext", "has runAsUser: 0 and runAsNonRoot: true; remove one");
            x_pod.spec["securityContext"].clear();
        }
        screen_list("env", "name", &TemplateScreen::variable_problem);
        x_volumes = screen_list("volumes", "name", &TemplateScreen::volume_problem);
        screen_list("volumeMounts", "mountPath", &TemplateScreen::mount_problem);
        x_volumes.insert(data_volumes.begin(), data_volumes.end());
        x_init_containers =
            screen_list("initContainers", "name", &TemplateScreen::container_problem);
        screen_list("sidecars", "name", &TemplateScreen::container_problem);
        for (const char* probe : {"startupProbe", "livenessProbe", "readinessProbe"}) {
            screen_probe(probe);
        }
        // With no grace period the API server frees the pod's name while its server still runs.
        constexpr const char* kGrace = "terminationGracePeriodSeconds";
        if (const json grace = value_of(kGrace); grace.is_number() && grace < 1) {
            report(kGrace, "must be at least 1");
            x_pod.spec[kGrace].clear();
        }
        return x_problem;
    }

 private:
    using Check = std::string (TemplateScreen::*)(const json&, const std::string&) const;

    json value_of(const char* field) const { return json_or_null(value_or(x_pod.spec, field, "")); }

    void report(std::string_view field, std::string_view problem) {
        if (x_problem.empty()) {
            x_problem = fmt::format("spec.podTemplate.{:.300} {}", field, problem);
        }
    }

    // key: the field that identifies an item. Returns its values in the items that stay.
    std::set<std::string> screen_list(const char* field, const char* key, Check check) {
        const json items = value_of(field);
        json kept = json::array();
        std::set<std::string> ids;
        for (std::size_t i = 0; i < items.size(); ++i) {
            const std::string id = text_at(items[i], {key});
            const std::string problem = id.empty()         ? fmt::format("needs a {}", key)
                                        : ids.contains(id) ? "is listed twice"
                                                           : std::invoke(check, this, items[i], id);
            if (problem.empty()) {
                ids.insert(id);
                kept.push_back(items[i]);
            } else {
                report(fmt::format("{}[{}]", field, id.empty() ? std::to_string(i) : id), problem);
            }
        }
        if (kept.size() != items.size()) {
            x_pod.spec[field] = kept.dump();
        }
        return ids;
    }

    void screen_probe(const char* field) {
        const json probe = value_of(field);
        for (const auto& [key, value] : probe.items()) {
            const int lowest = key == "initialDelaySeconds" ? 0 : 1;
            std::string problem;
            if (std::ranges::count(kProbeTimings, key) == 0) {
                problem = fmt::format("cannot be set; use {}", fmt::join(kProbeTimings, ", "));
            } else if (!value.is_number_integer() || value < lowest) {
                problem = fmt::format("must be a whole number of at least {}", lowest);
            }
            if (!problem.empty()) {
                report(fmt::format("{}.{}", field, key), problem);
                x_pod.spec[field].clear();
            }
        }
    }

    bool is_key_secret(const std::string& name) const {
        return !name.empty() && name == x_operator_secret;
    }

    std::string variable_problem(const json& variable, const std::string& name) const {
        if (name == "POD_NAME" || name == "HOST_IP" || name == x_own_variable ||
            name.starts_with("MILLRACE_") || name.starts_with("MACHINE_")) {
            return "is reserved for the operator; remove it";
        }
        if (name.starts_with("ZOO_") || name.starts_with("ZOOKEEPER_") ||
            (name.starts_with("KAFKA_") && !name.ends_with("_OPTS"))) {
            return "would be read as a setting of the server; put the setting into spec.config";
        }
        return is_key_secret(text_at(variable, {"valueFrom", "secretKeyRef", "name"}))
                   ? kKeySecretProblem
                   : "";
    }

    std::string volume_problem(const json& volume, const std::string& name) const {
        if (name == "config" || name == "data" || name == "tls" || name == kCoordinatorVolume ||
            name.starts_with(kVolumePrefix) || name.starts_with("millrace-")) {
            return "has a name that is reserved for the operator; choose another one";
        }
        const auto has_source = [&volume](const char* source) {
            return volume.contains(source) && volume.at(source).is_object();
        };
        if (volume.size() != 2 || std::ranges::none_of(kVolumeSources, has_source)) {
            return fmt::format("must have a name and exactly one of {}",
                               fmt::join(kVolumeSources, ", "));
        }
        return is_key_secret(text_at(volume, {"secret", "secretName"})) ||
                       is_key_secret(text_at(volume, {"csi", "nodePublishSecretRef", "name"}))
                   ? kKeySecretProblem
                   : "";
    }

    std::string mount_problem(const json& mount, const std::string& given) const {
        if (!x_volumes.contains(text_at(mount, {"name"}))) {
            return "must name one of podTemplate.volumes";
        }
        const std::string path = given.ends_with('/') ? given.substr(0, given.size() - 1) : given;
        const std::string closed = path + "/";
        if (!given.starts_with('/') || closed.contains("//") || closed.contains("/./") ||
            closed.contains("/../")) {
            return "must be an absolute path without empty parts, '.' or '..'";
        }
        for (const std::string_view own : kOwnDirectories) {
            if (is_at_or_below(path, own) || is_at_or_below(own, path)) {
                return fmt::format("overlaps with the operator's directory {}; choose another path",
                                   own);
            }
        }
        return "";
    }

    std::string container_problem(const json& container, const std::string& name) const {
        if (!api::is_dns_label(name)) {
            return "needs a name of at most 63 characters from a-z, 0-9 and '-'";
        }
        // The last two mark a pod that Velero is restoring.
        if (name == "broker" || name == "coordinator" || name == "registry" ||
            name == "restore-wait" || name == "restic-wait") {
            return "has a name that is reserved for the operator; choose another one";
        }
        if (x_init_containers.contains(name)) {
            return "has the name of an init container; choose another one";
        }
        if (text_at(container, {"image"}).empty()) {
            return "needs an image";
        }
        if (is_forbidden_root(value_at(container, {"securityContext"}),
                              value_of("securityContext"))) {
            return "would run as root despite runAsNonRoot, so no kubelet would start the pod; "
                   "remove runAsUser: 0, and let the pod's fsGroup make the volumes writable";
        }
        const std::string problem = privilege_problem(container);
        return problem.empty() ? source_problem(container) : problem;
    }

    // Checks what an added container reads.
    std::string source_problem(const json& container) const {
        for (const char* list : {"env", "envFrom"}) {
            for (const json& source : value_at(container, {list})) {
                if (is_key_secret(text_at(source, {"valueFrom", "secretKeyRef", "name"})) ||
                    is_key_secret(text_at(source, {"secretRef", "name"}))) {
                    return kKeySecretProblem;
                }
            }
        }
        for (const json& mount : value_at(container, {"volumeMounts"})) {
            const std::string volume = text_at(mount, {"name"});
            if (!x_volumes.contains(volume)) {
                return fmt::format(
                    "mounts {:.63}, which is not a data volume of the pod or one of podTemplate.volumes",
                    volume);
            }
        }
        return "";
    }

    api::PodTemplate& x_pod;
    std::string_view x_operator_secret;
    std::string_view x_own_variable;
    std::set<std::string> x_volumes;  // the template's volumes that were accepted
    std::set<std::string> x_init_containers;
    std::string x_problem;
};

}  // namespace

std::string screen_template(api::PodTemplate& pod, std::string_view operator_secret,
                            std::string_view own_variable,
                            const std::set<std::string>& data_volumes) {
    return TemplateScreen(pod, operator_secret, own_variable).run(data_volumes);
}

}  // namespace millrace::kube_operator::resources
