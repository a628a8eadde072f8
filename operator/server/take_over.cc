#include "operator/server/take_over.h"

#include <deque>
#include <nlohmann/json.hpp>

#include "operator/kube/json_text.h"
#include "operator/pki/secrets.h"
#include "operator/state/resource_types.h"

namespace millrace::kube_operator::server {
namespace {

using nlohmann::json;

constexpr std::string_view kLabelStrimziCluster = "strimzi.io/cluster";

reconcile::FoundClaim read_found_claim(const json& claim) {
    const json& labels = value_at(claim, {"metadata", "labels"});
    return {.view = read_claim(claim),
            .resource_version = text_at(claim, {"metadata", "resourceVersion"}),
            .cluster = text_at(labels, {resources::kLabelCluster}),
            .role = text_at(labels, {resources::kLabelRole}),
            .strimzi_cluster = text_at(labels, {kLabelStrimziCluster}),
            .is_deleting = !text_at(claim, {"metadata", "deletionTimestamp"}).empty(),
            .has_volume = text_at(claim, {"status", "phase"}) == "Bound" ||
                          !text_at(claim, {"spec", "volumeName"}).empty() ||
                          value_at(claim, {"spec", "dataSource"}).is_object() ||
                          value_at(claim, {"spec", "dataSourceRef"}).is_object()};
}

// A pod that has terminated writes nothing, nor does one that mounts the claim read-only.
void add_claim_writer(const json& pod, std::map<std::string, std::string>& writers) {
    const std::string phase = text_at(pod, {"status", "phase"});
    if (phase == "Succeeded" || phase == "Failed") {
        return;
    }
    for (const json& volume : value_at(pod, {"spec", "volumes"})) {
        const json& source = value_at(volume, {"persistentVolumeClaim"});
        if (source.is_object() && !kube::flag_at(source, {"readOnly"})) {
            writers.emplace(text_at(source, {"claimName"}), kube::name_of(pod).name);
        }
    }
}

// The role that a Secret of a Strimzi cluster has here. Empty if the operator has no use for it.
std::string_view role_of_strimzi_secret(const json& secret, const std::string& cluster) {
    const std::string name = kube::name_of(secret).name;
    for (const char* purpose : {"cluster", "clients"}) {
        if (const AuthorityNames ca(cluster, purpose); name == ca.key || name == ca.certificates) {
            return name_of(resources::Role::broker);
        }
    }
    return text_at(secret, {"metadata", "labels", "strimzi.io/kind"}) == "KafkaUser" ? kUserRole
                                                                                     : "";
}

// One call of take_over_claims, kept alive by the requests under way.
class TakeOverStep : public std::enable_shared_from_this<TakeOverStep> {
 public:
    TakeOverStep(World& world, kube::JsonPtr resource, reconcile::TakeOverRequest request,
                 reconcile::NodeKnowledge& known, Applier::Done then)
        : x_world(world),
          x_resource(std::move(resource)),
          x_namespace(kube::name_of(*x_resource).name_space),
          x_request(std::move(request)),
          x_known(known),
          x_then(std::move(then)) {}

    void start() { list("PersistentVolumeClaim", "", &TakeOverStep::take_claims); }

 private:
    using ItemsTaker = void (TakeOverStep::*)(const json& items);

    void list(std::string_view kind, std::string selector, ItemsTaker take) {
        x_world.client.list(
            type_of(kind), {.name_space = x_namespace, .label_selector = std::move(selector)},
            [self = shared_from_this(), kind, take](const Result<kube::JsonPtr>& answer) {
                if (answer) {
                    ((*self).*take)(value_at(**answer, {"items"}));
                } else if (kind == "Secret" && answer.error().code == Errc::invalid_argument &&
                           !self->x_world.caches.has_kind(kind)) {
                    // With --no-secrets the operator has neither the right to them nor a use for them.
                    self->patch_next();
                } else {
                    self->give_up(fmt::format("{}s cannot be listed", kind), answer.error());
                }
            });
    }

    void take_claims(const json& claims) {
        for (const json& claim : claims) {
            x_found.claims[kube::name_of(claim).name] = read_found_claim(claim);
        }
        list("Pod", fmt::format("{}!=millrace-operator", resources::kLabelManagedBy),
             &TakeOverStep::take_pods);
    }

    void take_pods(const json& pods) {
        for (const json& pod : pods) {
            add_claim_writer(pod, x_found.writers);
        }
        reconcile::TakeOverPlan plan =
            reconcile::plan_take_over(x_request, x_known, x_found, x_world.loop.wall_now());
        x_known.take_over = std::move(plan.state);
        for (reconcile::Adoption& adoption : plan.adoptions) {
            x_patches.emplace_back("PersistentVolumeClaim", std::move(adoption));
        }
        if (plan.adopts_secrets) {
            list("Secret", fmt::format("{}={}", kLabelStrimziCluster, x_request.cluster),
                 &TakeOverStep::take_secrets);
        } else {
            patch_next();
        }
    }

    // Secrets are patched first, because this step is not repeated once the claims are labelled.
    void take_secrets(const json& secrets) {
        for (const json& secret : secrets) {
            if (const std::string_view role = role_of_strimzi_secret(secret, x_request.cluster);
                !role.empty()) {
                x_patches.emplace_front(
                    "Secret", reconcile::Adoption{kube::name_of(secret).name,
                                                  text_at(secret, {"metadata", "resourceVersion"}),
                                                  secret_labels(x_request.cluster, role),
                                                  {{std::string(api::kAnnotationTakenOver),
                                                    to_iso8601(x_world.loop.wall_now())}}});
            }
        }
        patch_next();
    }

    // Without owner references, an object outlives the resources of its former owner.
    void patch_next() {
        if (x_patches.empty()) {
            x_then({});
            return;
        }
        const auto [kind, adoption] = std::move(x_patches.front());
        x_patches.pop_front();
        json patch = {{"metadata",
                       {{"resourceVersion", adoption.resource_version},
                        {"ownerReferences", nullptr},
                        {"labels", adoption.labels},
                        {"annotations", adoption.annotations}}}};
        // An earlier take-over may have left these.
        for (const char* mark :
             {"drained", "abandoned", "image", "chroot", "tls", "known-to", "live-keys"}) {
            patch["metadata"]["annotations"][fmt::format("millrace.dev/{}", mark)] = nullptr;
        }
        x_world.client.merge_patch(
            type_of(kind), {x_namespace, adoption.name},
            std::make_shared<const json>(std::move(patch)), kube::Subresource::none,
            [self = shared_from_this(), title = fmt::format("{} {}", kind, adoption.name)](
                const Result<kube::JsonPtr>& patched) {
                if (!patched) {
                    self->give_up(title + " cannot be labelled", patched.error());
                    return;
                }
                self->x_world.events.record(*self->x_resource, kube::EventSeverity::normal,
                                            "TakenOver", title + " was taken over.");
                self->patch_next();
            });
    }

    // The next pass tries again.
    void give_up(const std::string& what, const Error& error) {
        if (kube::is_overload(error)) {
            x_then(fail(error));
            return;
        }
        x_known.take_over.problem = reconcile::labelling_claims();
        x_known.take_over.problem->message = fmt::format("{}: {:.400}", what, error.message);
        x_then({});
    }

    World& x_world;
    kube::JsonPtr x_resource;
    std::string x_namespace;
    reconcile::TakeOverRequest x_request;
    reconcile::NodeKnowledge& x_known;
    Applier::Done x_then;
    reconcile::NamespaceView x_found;
    std::deque<std::pair<std::string_view, reconcile::Adoption>> x_patches;  // with their kinds
};

}  // namespace

void take_over_claims(World& world, const kube::JsonPtr& resource,
                      reconcile::TakeOverRequest request, reconcile::NodeKnowledge& known,
                      Applier::Done then) {
    if (!request.is_due) {
        then({});
        return;
    }
    std::make_shared<TakeOverStep>(world, resource, std::move(request), known, std::move(then))
        ->start();
}

}  // namespace millrace::kube_operator::server
