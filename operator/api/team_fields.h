// The fields by which topics and users in other namespaces belong to a KafkaCluster.
#pragma once

#include "operator/api/field_visitor.h"

namespace millrace::kube_operator::api {

// One entry of spec.allowedNamespaces.
struct AllowedNamespace {
    std::string name;                              // "*": every namespace without its own entry
    std::vector<std::string> prefixes{};           // empty: any name
    std::vector<std::string> readable_prefixes{};  // of further topics that its users may read
    bool is_cluster_admin = false;
};

void describe(FieldVisitor& visitor, std::vector<AllowedNamespace>& namespaces);
// The object "clusterRef" of a KafkaTopic or a KafkaUser.
void describe_cluster_reference(FieldVisitor& visitor, std::string& name, std::string& name_space,
                                std::string_view doc);

// The namespace of the cluster of a KafkaTopic or a KafkaUser.
template <class Resource>
const std::string& cluster_namespace(const Resource& resource) {
    return resource.spec.cluster_namespace.empty() ? resource.metadata.namespace_name
                                                   : resource.spec.cluster_namespace;
}

// The field nameProof of the status of a KafkaTopic or a KafkaUser.
void describe_name_proof(FieldVisitor& visitor, std::string& proof);

}  // namespace millrace::kube_operator::api
