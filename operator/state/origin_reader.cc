#include "operator/state/origin_reader.h"

#include <nlohmann/json.hpp>

#include "operator/api/kinds.h"
#include "operator/kube/json_text.h"
#include "operator/reconcile/nodes/restore.h"
#include "operator/resources/templates.h"
#include "operator/state/resource_reader.h"

namespace millrace::kube_operator::server {
namespace {

using nlohmann::json;

// Velero's file system restore copies the data while this init container keeps the server back.
bool waits_for_velero(const json& pod) {
    return text_at(condition_of(pod, "Initialized"), {"status"}) != "True" &&
           std::ranges::any_of(value_at(pod, {"spec", "initContainers"}), [](const json& one) {
               const std::string name = text_at(one, {"name"});
               return name == "restore-wait" || name == "restic-wait";
           });
}

bool keeps_data_on_claim(const json& pod) {
    return std::ranges::any_of(value_at(pod, {"spec", "volumes"}), [](const json& volume) {
        return text_at(volume, {"name"}) == "data" && volume.contains("persistentVolumeClaim");
    });
}

// An object that somebody applies from a file has the labels of that file, not the operator's.
bool is_declared(const json& metadata) {
    const json& annotations = value_at(metadata, {"annotations"});
    return annotations.contains("kubectl.kubernetes.io/last-applied-configuration") ||
           annotations.contains("argocd.argoproj.io/tracking-id") ||
           annotations.contains("meta.helm.sh/release-name");
}

}  // namespace

void read_origin(const json& pod, reconcile::PodView& view) {
    const json& metadata = value_at(pod, {"metadata"});
    const json& annotations = value_at(metadata, {"annotations"});
    reconcile::PodOrigin& origin = view.origin;
    origin.has_owner = !value_at(metadata, {"ownerReferences"}).empty();
    origin.is_being_filled = waits_for_velero(pod);
    origin.is_copy = annotations.contains(reconcile::kAnnotationCopied);
    origin.lacks_eviction_annotation =
        keeps_data_on_claim(pod) && !annotations.contains(resources::kAnnotationSafeToEvict);
    for (const json& container : value_at(pod, {"spec", "containers"})) {
        if (text_at(container, {"name"}) == name_of(view.role)) {
            origin.image = text_at(container, {"image"});
            origin.is_copy |=
                !origin.has_owner &&
                reconcile::names_other_namespace(kube::to_text(value_at(container, {"args"})),
                                                 resources::nodes_service(view.cluster, view.role),
                                                 text_at(metadata, {"namespace"}));
        }
    }
    // Plans leave a terminating pod alone, ask it nothing and wait for it. These pods need the same.
    view.deleting = view.deleting || origin.is_being_filled || origin.is_copy;
}

void read_origin(const json& claim, reconcile::ClaimView& view) {
    for (const auto& [key, value] : value_at(claim, {"metadata", "annotations"}).items()) {
        if (key.starts_with(api::kOwnKeyPrefix)) {
            view.marks[key] = text_at(value, {});
        }
    }
    const json& spec = value_at(claim, {"spec"});
    if (const json& selector = value_at(spec, {"selector"}); selector.is_object()) {
        view.given.selector = kube::to_text(selector);
    }
    view.given.attributes_class = text_at(spec, {"volumeAttributesClassName"});
    if (text_at(spec, {"dataSource", "kind"}) == "VolumeSnapshot") {
        view.given.snapshot_name = text_at(spec, {"dataSource", "name"});
    }
}

std::vector<reconcile::UnownedObject> unowned_objects(const Caches& caches,
                                                      const kube::ObjectName& cluster,
                                                      resources::Role role) {
    std::vector<reconcile::UnownedObject> unowned;
    for (const char* kind :
         {"Pod", "ClusterNode", "ConfigMap", "PersistentVolumeClaim", "Secret"}) {
        for (const kube::JsonPtr& object : caches.all(kind, cluster.name_space, cluster.name)) {
            const json& metadata = value_at(*object, {"metadata"});
            const json& labels = value_at(metadata, {"labels"});
            if (!value_at(metadata, {"ownerReferences"}).empty() ||
                metadata.contains("deletionTimestamp") ||
                text_at(labels, {resources::kLabelRole}) != name_of(role)) {
                continue;
            }
            unowned.push_back({kind, text_at(metadata, {"name"}), text_at(metadata, {"uid"}),
                               text_at(labels, {resources::kLabelPool}),
                               text_at(labels, {resources::kLabelInstance}) == cluster.name &&
                                   !is_declared(metadata)});
        }
    }
    return unowned;
}

kube::JsonPtr merge_patch_of(const reconcile::PatchMetadata& action) {
    json metadata = json::object();
    if (!action.uid.empty()) {
        metadata["uid"] = action.uid;
    }
    if (!action.annotations.empty()) {
        metadata["annotations"] = action.annotations;
    }
    if (!action.removed_label.empty()) {
        metadata["labels"][action.removed_label] = nullptr;
    }
    if (action.owner) {
        metadata["ownerReferences"] = json::array({{{"apiVersion", api::kApiVersion},
                                                    {"kind", action.owner->kind},
                                                    {"name", action.owner->name},
                                                    {"uid", action.owner->uid},
                                                    {"controller", true},
                                                    {"blockOwnerDeletion", true}}});
    }
    return std::make_shared<const json>(json{{"metadata", std::move(metadata)}});
}

}  // namespace millrace::kube_operator::server
