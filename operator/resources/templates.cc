#include "operator/resources/templates.h"

#include <nlohmann/json.hpp>

#include "lib/base/collections.h"
#include "lib/base/json.h"
#include "lib/base/log_levels.h"
#include "operator/resources/existing_claims.h"

namespace millrace::kube_operator::resources {
namespace {

using nlohmann::json;

constexpr int kImageUser = 10001;
// The images of Strimzi and Bitnami run as this user, so it owns the files that are taken over.
constexpr int kFormerUser = 1001;

void add_missing(const std::map<std::string, std::string>& entries, const char* field,
                 json& metadata) {
    for (const auto& [key, value] : entries) {
        if (!key.starts_with(api::kOwnKeyPrefix) && key != kLabelManagedBy) {
            metadata[field].emplace(key, value);
        }
    }
}

// The default meets the Pod Security Standard "restricted", together with the container's context.
json security_context(const Node& node) {
    const api::PodTemplate& pod = node.pod;
    const std::string text = value_or(pod.spec, "securityContext", "");
    const json given = text.empty() ? json::object() : json_or_null(text);
    json context = {{"runAsNonRoot", !given.contains("runAsUser") || given["runAsUser"] != 0},
                    {"seccompProfile", {{"type", "RuntimeDefault"}}}};
    // OnRootMismatch saves a walk over all files at each start. But earlier releases ran a context
    // with a group and no user as root, and only that walk makes those files writable.
    if (!given.contains("fsGroup") || given.contains("runAsUser")) {
        context["fsGroupChangePolicy"] = "OnRootMismatch";
    }
    if (pod.user_ids.empty() ? !pod.defaults_to_platform_ids : pod.user_ids == "Fixed") {
        const bool takes_over = existing_claim(node, 0) != nullptr;
        context["runAsUser"] = takes_over ? kFormerUser : kImageUser;
        context["runAsGroup"] = context["fsGroup"] = takes_over ? 0 : kImageUser;
    }
    context.merge_patch(given);
    return context;
}

void append_items(const json& items, json& list) {
    list.insert(list.end(), items.begin(), items.end());
}

// Added containers meet the Pod Security Standard "restricted" by default. The server stays first.
void add_containers(const api::PodTemplate& pod, json& metadata, json& spec) {
    for (const auto& [field, list] :
         {std::pair("initContainers", "initContainers"), {"sidecars", "containers"}}) {
        for (json container : json_or_null(value_or(pod.spec, field, ""))) {
            container["securityContext"]["allowPrivilegeEscalation"] = false;
            container["securityContext"]["capabilities"]["drop"] = json::array({"ALL"});
            container.emplace("terminationMessagePolicy", "FallbackToLogsOnError");
            spec[list].push_back(std::move(container));
            metadata["annotations"].emplace(api::kAnnotationDefaultContainer,
                                            spec["containers"][0]["name"]);
        }
    }
}

}  // namespace

void add_template(const api::MetadataTemplate& from, json& metadata) {
    add_missing(from.labels, "labels", metadata);
    add_missing(from.annotations, "annotations", metadata);
    if (!metadata.contains("ownerReferences") && metadata.contains("labels")) {
        metadata["labels"].erase(std::string(kLabelInstance));
    }
}

void add_claim_template(const Node& node, json& metadata, json& spec) {
    const api::ClaimTemplate& claim = node.storage.claim;
    add_template(claim.metadata, metadata);
    if (!claim.selector.empty()) {
        spec["selector"] = json_or_null(claim.selector);
    }
    if (!claim.attributes_class.empty()) {
        spec["volumeAttributesClassName"] = claim.attributes_class;
    }
    if (std::string snapshot = claim.snapshot_name; !snapshot.empty()) {
        if (const std::size_t at = snapshot.find(api::kClaimNamePlaceholder);
            at != std::string::npos) {
            snapshot.replace(at, api::kClaimNamePlaceholder.size(), claim_name(node));
        }
        spec["dataSource"] = {{"apiGroup", "snapshot.storage.k8s.io"},
                              {"kind", "VolumeSnapshot"},
                              {"name", std::move(snapshot)}};
    }
}

void add_pod_template(const Node& node, json& metadata, json& spec) {
    json& container = spec["containers"][0];
    if (!node.pod.log_level.empty()) {
        container["env"].push_back({{"name", kLogLevelVariable}, {"value", node.pod.log_level}});
    }
    for (const auto& [name, text] : node.pod.spec) {
        if (text.empty() || name == "initContainers" || name == "sidecars") {
            continue;
        }
        json value = json_or_null(text);
        if (name == "affinity") {
            spec[name].update(value);
        } else if (name.ends_with("Probe")) {
            container[name].update(value);
        } else if (name == "env" || name == "volumeMounts") {
            append_items(value, container[name]);
        } else if (name == "volumes") {
            append_items(value, spec[name]);
        } else {
            spec[name] = std::move(value);
        }
    }
    add_containers(node.pod, metadata, spec);
    spec["securityContext"] = security_context(node);
    // The disruption budget guards the eviction. Ephemeral data would be lost with the pod.
    if (node.storage.type != "Ephemeral") {
        metadata["annotations"].emplace(kAnnotationSafeToEvict, "true");
    }
}

}  // namespace millrace::kube_operator::resources
