#include "operator/server/name_access.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "operator/kube/json_text.h"
#include "operator/state/resource_reader.h"

namespace millrace::kube_operator::server {
namespace {

// Why the cluster does not allow the resource's name to a namespace; empty: it does.
std::string refusal_for(const Caches& caches, const nlohmann::json& resource,
                        const api::KafkaCluster& cluster, const std::string& name_space) {
    if (name_space == cluster.metadata.namespace_name) {
        return "";
    }
    if (kube::text_at(resource, {"kind"}) == "KafkaTopic") {
        return reconcile::topic_refusal(cluster, name_space, claimed_name(resource));
    }
    if (kube::text_at(resource, {"kind"}) == "KafkaSchema") {
        return reconcile::subject_refusal(cluster, name_space, claimed_name(resource));
    }
    return reconcile::user_refusal(cluster, pools_of(caches, cluster_of(resource)), name_space,
                                   claimed_name(resource));
}

// A resource that is being deleted keeps its name until the operator has cleaned up after it.
bool has_let_go(const nlohmann::json& resource) {
    return !kube::text_at(resource, {"metadata", "deletionTimestamp"}).empty() &&
           std::ranges::none_of(kube::value_at(resource, {"metadata", "finalizers"}),
                                [](const nlohmann::json& one) {
                                    return kube::text_at(one, {}).starts_with("millrace.dev/");
                                });
}

}  // namespace

std::vector<api::BrokerPool> pools_of(const Caches& caches, const kube::ObjectName& cluster) {
    return read_resources<api::BrokerPool>(caches.referring("BrokerPool", cluster));
}

std::string name_proof(const OwnKey& key, const nlohmann::json& resource) {
    if (cluster_of(resource).name_space == kube::name_of(resource).name_space) {
        return "";
    }
    return key.loaded()
               ? key.sign(fmt::format("name {} {} {}", kube::text_at(resource, {"metadata", "uid"}),
                                      cluster_of(resource).to_string(), claimed_name(resource)))
               : kube::text_at(resource, {"status", "nameProof"});
}

reconcile::NameAccess claim_name(Caches& caches, const OwnKey& key, const nlohmann::json& resource,
                                 const api::KafkaCluster& cluster) {
    const std::string kind = kube::text_at(resource, {"kind"});
    NameClaims& claims = caches.claims(kind);
    const auto claimant = [&](const nlohmann::json& one) {
        const auto [name_space, name] = kube::name_of(one);
        return reconcile::Claimant{
            name_space,
            name,
            kube::text_at(one, {"metadata", "creationTimestamp"}),
            refusal_for(caches, one, cluster, name_space).empty(),
            claims.holds(one),
            !shows_holding(one) ||
                kube::text_at(one, {"status", "nameProof"}) == name_proof(key, one)};
    };
    std::vector<reconcile::Claimant> claimants{claimant(resource)};
    for (const kube::ObjectName& name : claims.rivals(resource)) {
        if (const kube::JsonPtr rival = caches.find(kind, name); !has_let_go(*rival)) {
            claimants.push_back(claimant(*rival));
        }
    }
    const reconcile::Claimant& own = claimants.front();
    const reconcile::Claimant* owner = find_name_owner(claimants, cluster.metadata.namespace_name);
    // A namespace that is not allowed learns nothing about the resources of others.
    if (owner != nullptr && owner != &own && (own.is_allowed || (own.holds && own.is_proven))) {
        claims.assume_holding(resource, false);
        return {.owner = owner->name_space == own.name_space
                             ? owner->name
                             : owner->name_space + "/" + owner->name};
    }
    if (!own.is_allowed) {
        return {.refusal = refusal_for(caches, resource, cluster, own.name_space)};
    }
    // A holder whose permission was withdrawn under an earlier release has no proof. Its status may
    // also be forged, so it only keeps other teams from adopting what exists on the brokers.
    if (!own.holds && own.name_space != cluster.metadata.namespace_name) {
        if (const auto holder = std::ranges::find_if(claimants, &reconcile::Claimant::holds);
            holder != claimants.end()) {
            return {.unread = holder->name_space};
        }
    }
    for (const std::string& name_space : caches.unread()) {
        if (!(own.holds && own.is_proven) &&
            refusal_for(caches, resource, cluster, name_space).empty()) {
            return {.unread = name_space};
        }
    }
    claims.assume_holding(resource, true);
    return {};
}

}  // namespace millrace::kube_operator::server
