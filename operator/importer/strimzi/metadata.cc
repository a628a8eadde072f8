#include "operator/importer/strimzi/metadata.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

#include "operator/kube/json_text.h"

#include "operator/api/kinds.h"

namespace millrace::kube_operator::strimzi {
namespace {

using nlohmann::json;

// A tool that finds its mark on an object that is not in its own files may delete the object.
// Instructions for these tools, such as argocd.argoproj.io/sync-options, are not marks.
bool is_ownership_mark(std::string_view key) {
    constexpr std::array<std::string_view, 16> kKeys{"app.kubernetes.io/instance",
                                                     "app.kubernetes.io/managed-by",
                                                     "argocd.argoproj.io/instance",
                                                     "argocd.argoproj.io/tracking-id",
                                                     "argocd.argoproj.io/installation-id",
                                                     "kustomize.toolkit.fluxcd.io/name",
                                                     "kustomize.toolkit.fluxcd.io/namespace",
                                                     "kustomize.toolkit.fluxcd.io/checksum",
                                                     "helm.toolkit.fluxcd.io/name",
                                                     "helm.toolkit.fluxcd.io/namespace",
                                                     "helm.fluxcd.io/antecedent",
                                                     "helm.sh/chart",
                                                     "heritage",
                                                     "config.k8s.io/owning-inventory",
                                                     "kapp.k14s.io/app",
                                                     "kapp.k14s.io/association"};
    return std::ranges::find(kKeys, key) != kKeys.end() ||
           starts_with_any(
               key, {"meta.helm.sh/", "fluxcd.io/sync-", "applyset.kubernetes.io/",
                     "objectset.rio.cattle.io/", "configsync.gke.io/", "configmanagement.gke.io/",
                     "kapp.k14s.io/identity", "kapp.k14s.io/original"});
}

}  // namespace

std::string name_of(const Source& resource) {
    return resource["metadata"]["name"].take_text();
}

std::string namespace_of(const Source& resource) {
    return resource["metadata"]["namespace"].take_text();
}

std::string cluster_of(const Source& resource) {
    return resource["metadata"]["labels"]["strimzi.io/cluster"].take_text();
}

Source annotation_of(const Source& resource, const std::string& key) {
    return resource["metadata"]["annotations"][key];
}

bool has_newer_spec(const json& resource) {
    const std::int64_t generation = kube::number_at(resource, {"metadata", "generation"});
    return kube::number_at(resource, {"status", "observedGeneration"}, generation) < generation;
}

json resource_like(const Source& source, std::string_view kind, const std::string& namespace_name) {
    json made = {{"apiVersion", api::kApiVersion}, {"kind", kind}, {"spec", json::object()}};
    made["metadata"]["name"] = name_of(source);
    if (!namespace_name.empty()) {
        made["metadata"]["namespace"] = namespace_name;
    }
    import_metadata(source["metadata"], made, {"metadata"});
    source["metadata"]["finalizers"].drop("they belong to the old resource");
    source["metadata"]["ownerReferences"].drop("they belong to the old resource");
    return made;
}

void import_entries(const Source& entries, json& object, Source::Path path) {
    for (const std::string& key : entries.keys()) {
        const Source entry = entries[key];
        if (is_ownership_mark(key)) {
            entry.drop("the tool that deployed Strimzi's resource would treat ours as its own");
        } else if (key == "kubectl.kubernetes.io/last-applied-configuration") {
            entry.drop("it describes the old resource");
        } else if (!key.starts_with("strimzi.io/") && entry.exists() &&
                   !entry.value().is_structured()) {
            place_at(object, path)[key] = entry.take_text();
        }
    }
}

void import_metadata(const Source& metadata, json& object, Source::Path path) {
    for (const char* group : {"labels", "annotations"}) {
        json entries;
        import_entries(metadata[group], entries, {});
        if (!entries.is_null()) {
            place_at(object, path)[group].update(entries);
        }
    }
}

}  // namespace millrace::kube_operator::strimzi
