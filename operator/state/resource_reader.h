// Objects of the API as the structs of operator/api, and pods as decisions see them.
#pragma once

#include "operator/api/broker_pool.h"
#include "operator/api/cluster_node.h"
#include "operator/api/coordinator_ensemble.h"
#include "operator/api/kafka_cluster.h"
#include "operator/api/kafka_topic.h"
#include "operator/api/kafka_user.h"
#include "operator/api/object_json.h"
#include "operator/kube/client.h"
#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::server {

// The part of read_resource that is the same for all kinds.
Status read_object_parts(const nlohmann::json& object, api::Metadata& metadata,
                         const api::Describe& spec, const api::Describe& status);

// For the custom kinds. Errors: malformed, with the name of the object and the path of the field.
template <class Resource>
Result<Resource> read_resource(const kube::JsonPtr& object) {
    Resource resource;
    TRY(read_object_parts(
        *object, resource.metadata,
        [&](api::FieldVisitor& visitor) { describe(visitor, resource.spec); },
        [&](api::FieldVisitor& visitor) { describe(visitor, resource.status); }));
    return resource;
}

// Leaves out those that cannot be read.
template <class Resource>
std::vector<Resource> read_resources(const std::vector<kube::JsonPtr>& objects) {
    std::vector<Resource> all;
    for (const kube::JsonPtr& object : objects) {
        if (Result<Resource> read = read_resource<Resource>(object)) {
            all.push_back(std::move(*read));
        }
    }
    return all;
}

// The JSON text of a spec or a status; equal values give equal texts.
template <class Described>
std::string text_of(Described described) {
    return api::write_fields([&](api::FieldVisitor& visitor) { describe(visitor, described); });
}

// The entry of status.conditions with this type; null if there is none.
const nlohmann::json& condition_of(const nlohmann::json& object, std::string_view type);
// The reference to the resource that an object belongs to; null: none.
const nlohmann::json& controller_of(const nlohmann::json& object);

// Tolerates whatever is absent: a pod that was just made has no status.
reconcile::PodView read_pod(const nlohmann::json& pod);
reconcile::ClaimView read_claim(const nlohmann::json& claim);
reconcile::ServiceView read_service(const nlohmann::json& service);
// None when a count is missing: an incomplete answer must not pass for a harmless one.
std::optional<reconcile::RestartRisk> read_restart_risk(const nlohmann::json& answer);

// A broker's answer to GET /v1/status.
reconcile::BrokerReport read_broker_report(const nlohmann::json& answer);

}  // namespace millrace::kube_operator::server
