#include "operator/state/resource_types.h"

#include "lib/base/check.h"
#include "lib/base/collections.h"
#include "operator/api/kinds.h"

namespace millrace::kube_operator::server {
namespace {

using kube::ResourceType;

std::vector<ResourceType> make_types() {
    std::vector<ResourceType> types{
        {"", "v1", "pods", "Pod", true},
        {"", "v1", "services", "Service", true},
        {"", "v1", "configmaps", "ConfigMap", true},
        {"", "v1", "secrets", "Secret", true},
        {"", "v1", "persistentvolumeclaims", "PersistentVolumeClaim", true},
        {"", "v1", "namespaces", "Namespace", false},
        {"policy", "v1", "poddisruptionbudgets", "PodDisruptionBudget", true},
        {"networking.k8s.io", "v1", "networkpolicies", "NetworkPolicy", true},
        {"networking.k8s.io", "v1", "ingresses", "Ingress", true},
        {"gateway.networking.k8s.io", "v1", "tlsroutes", "TLSRoute", true},
        // Gateway API before 1.5 has only alpha versions of this kind.
        {"gateway.networking.k8s.io", "v1alpha2", "tlsroutes", "TLSRoute", true},
        {"route.openshift.io", "v1", "routes", "Route", true},
        {"apiextensions.k8s.io", "v1", "customresourcedefinitions", "CustomResourceDefinition",
         false},
    };
    for (const api::Kind& kind : api::all_kinds()) {
        types.push_back({std::string(api::kGroup), std::string(api::kVersion),
                         std::string(kind.plural), std::string(kind.kind), true});
    }
    return types;
}

const std::vector<ResourceType>& known_types() {
    static const std::vector<ResourceType> types = make_types();
    return types;
}

}  // namespace

const ResourceType* find_type(std::string_view kind) {
    return find_by(known_types(), kind, &ResourceType::kind);
}

const ResourceType& type_of(std::string_view kind) {
    const ResourceType* type = find_type(kind);
    CHECK(type != nullptr, "the kind is one that the operator knows");
    return *type;
}

const ResourceType& type_of(std::string_view kind, std::string_view api_version) {
    for (const ResourceType* type : versions_of(kind)) {
        if (type->api_version() == api_version) {
            return *type;
        }
    }
    return type_of(kind);
}

std::vector<const ResourceType*> versions_of(std::string_view kind) {
    std::vector<const ResourceType*> versions;
    for (const ResourceType& type : known_types()) {
        if (type.kind == kind) {
            versions.push_back(&type);
        }
    }
    return versions;
}

}  // namespace millrace::kube_operator::server
