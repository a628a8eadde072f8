// Taking over the claims of stopped Apache servers. spec.takeOver lists them, and the operator labels
// them as its own once all of them are there and unused. From then on the labels say whose they are.
#pragma once

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

// The condition Ready until the caches show the labels.
api::Condition labelling_claims();

struct ListedClaim : api::ExistingClaim {
    std::string pool{};  // empty for coordinators
};

struct TakeOverRequest {
    std::string cluster;  // the KafkaCluster or the CoordinatorEnsemble
    resources::Role role = resources::Role::broker;
    std::vector<ListedClaim> claims{};
    std::string mistake{};  // why the specs allow no take-over; empty: they do
    // Whether a listed claim is not labelled yet, or a pod is to be created on a claim that was taken
    // over. Otherwise there is nothing to decide.
    bool is_due = false;
};
TakeOverRequest take_over_request(const EnsembleInput& input);
TakeOverRequest take_over_request(const ClusterInput& input);

// Any claim of the namespace.
struct FoundClaim {
    ClaimView view{};
    std::string resource_version{};
    std::string cluster{};          // its label millrace.dev/cluster
    std::string role{};             // its label millrace.dev/role
    std::string strimzi_cluster{};  // its label strimzi.io/cluster
    bool is_deleting = false;
    bool has_volume = true;  // it is bound, or names a volume or a data source
};

// What the API server has just said about the namespace. The caches hold only our own objects.
struct NamespaceView {
    std::map<std::string, FoundClaim> claims;    // by name
    std::map<std::string, std::string> writers;  // by claim: a pod of somebody else that mounts it
};

// A patch that labels a claim or a Secret as ours, and removes its owner references.
struct Adoption {
    std::string name;
    std::string resource_version;
    std::map<std::string, std::string> labels;
    std::map<std::string, std::string> annotations;
};

struct TakeOverPlan {
    TakeOverState state;
    std::vector<Adoption> adoptions;  // of all claims that are not ours yet, or of none
    bool adopts_secrets = false;      // the claims are those of a Strimzi cluster of the same name
};
TakeOverPlan plan_take_over(const TakeOverRequest& request, const NodeKnowledge& known,
                            const NamespaceView& found, WallTime now);

// Whether the claim is labelled for the node and the volume that the entry names.
bool is_taken_over(const NodeKnowledge& known, const std::string& pool,
                   const api::ExistingClaim& listed);
bool awaits_take_over(const NodeKnowledge& known, const api::BrokerPool& pool);

// Whether a broker ID belongs to a claim that is listed or was taken over.
bool has_existing_claim(const ClusterInput& input, std::int64_t id);

// Sets existing_claims and keeps_claims of a node that has its ID, pool and claim generation.
void give_existing_claims(const std::vector<api::ExistingClaim>& listed, const NodeKnowledge& known,
                          resources::Node& node);

// Adapts the volumes and the zoo.cfg of a member to its existing claims.
void fit_member_to_claims(const NodeKnowledge& known, resources::Node& node,
                          std::map<std::string, std::string>& settings);

// Whether all claims that the node took over were found unused in this pass.
bool may_mount_claims(const resources::Node& node, const NodeKnowledge& known);

}  // namespace millrace::kube_operator::reconcile
