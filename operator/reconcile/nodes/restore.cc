#include "operator/reconcile/nodes/restore.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/properties.h"
#include "operator/reconcile/nodes/nodes.h"
#include "operator/resources/console.h"
#include "operator/resources/templates.h"

namespace millrace::kube_operator::reconcile {
namespace {

using resources::Role;
using Marks = std::map<std::string, std::string>;
using Owners = std::map<std::string, resources::Owner>;  // by pool; "" for an ensemble

Owners owners_of(const ClusterInput& input) {
    Owners owners;
    for (const api::BrokerPool& pool : input.pools) {
        owners[pool.metadata.name] = {"BrokerPool", pool.metadata.name, pool.metadata.uid};
    }
    return owners;
}

Owners owners_of(const EnsembleInput& input) {
    const api::Metadata& ensemble = input.ensemble.metadata;
    return {{"", {"CoordinatorEnsemble", ensemble.name, ensemble.uid}}};
}

// The annotations of the claims in use. The lowest id decides, because higher ids leave first.
Marks recorded_marks(const NodeKnowledge& known, const Owners& owners) {
    std::multimap<std::int64_t, const ClaimView*> by_id;
    for (const auto& [name, claim] : known.claims) {
        if (owners.contains(claim.pool) && !claim.is_drained && !claim.is_abandoned) {
            by_id.emplace(claim.node_id, &claim);
        }
    }
    Marks marks;
    for (const auto& [id, claim] : by_id) {
        marks.insert(claim->marks.begin(), claim->marks.end());
    }
    return marks;
}

void recall(const Marks& marks, std::string_view key, std::string& value) {
    if (const auto found = marks.find(std::string(key)); found != marks.end()) {
        value = found->second;
    }
}

// The claims of earlier releases do not name the image. Restored pods do.
void recall_image(const Marks& marks, const std::vector<PodView>& pods, std::string& image) {
    for (const PodView& pod : pods) {
        if (!pod.origin.has_owner && !pod.origin.image.empty()) {
            image = pod.origin.image;
        }
    }
    recall(marks, kAnnotationImage, image);
}

// The claims of earlier releases do not name the chroot. The settings beside them do.
void recall_stored_chroot(const NodeKnowledge& known, std::string& chroot) {
    if (known.claims.empty() || known.stored_settings.empty()) {
        return;
    }
    for (const Property& setting : parse_properties(known.stored_settings.begin()->second)
                                       .value_or(std::vector<Property>())) {
        if (setting.key == "zookeeper.connect") {
            const std::size_t slash = setting.value.find('/');
            chroot = slash == std::string::npos ? "/" : setting.value.substr(slash);
        }
    }
}

// With the stored list of servers, the members of a copy would call those of the original.
void drop_copied_settings(const std::vector<std::string>& services, const std::string& name_space,
                          NodeKnowledge& known) {
    std::erase_if(known.stored_settings, [&](const auto& stored) {
        const auto is_its_config_map = [&stored](const UnownedObject& object) {
            return object.kind == "ConfigMap" && object.name == stored.first + "-config";
        };
        const auto is_elsewhere = [&](const std::string& service) {
            return names_other_namespace(stored.second, service, name_space);
        };
        const bool is_copy = std::ranges::any_of(known.origins.unowned, is_its_config_map) &&
                             std::ranges::any_of(services, is_elsewhere);
        if (is_copy) {
            known.origins.copied_settings.insert(stored.first);
        }
        return is_copy;
    });
}

// Only a node that serves shows that the state belongs to the data on its claim.
void record_marks(Marks marks, const std::vector<PodView>& pods, const NodeKnowledge& known,
                  std::vector<Action>& actions) {
    std::erase_if(marks, [](const auto& mark) { return mark.second.empty(); });
    for (const auto& [name, claim] : known.claims) {
        const auto serves_it = [&claim](const PodView& pod) {
            return pod.pool == claim.pool && pod.node_id == claim.node_id && serves(pod);
        };
        if (claim.volume_id == 0 && !std::ranges::includes(claim.marks, marks) &&
            std::ranges::any_of(pods, serves_it)) {
            actions.emplace_back(
                PatchMetadata{.kind = "PersistentVolumeClaim", .name = name, .annotations = marks});
        }
    }
}

// An image that is being rolled out, or waits for valid settings, may never run.
std::string proven_image(const std::string& image, const api::RolloutStatus& rollout,
                         const NodeKnowledge& known) {
    return rollout.phase == "Idle" && known.refused_settings.empty() ? image : "";
}

bool is_copy(const PodView& pod, const NodeKnowledge& known) {
    return pod.origin.is_copy ||
           (!pod.origin.has_owner && known.origins.copied_settings.contains(pod.name));
}

void repair_pod(const PodView& pod, const NodeKnowledge& known, std::vector<Action>& actions) {
    PatchMetadata patch{.kind = "Pod", .name = pod.name, .uid = pod.uid};
    if (!is_copy(pod, known)) {
        if (pod.origin.lacks_eviction_annotation && !pod.deleting) {
            patch.annotations.emplace(resources::kAnnotationSafeToEvict, "true");
            actions.emplace_back(std::move(patch));
        }
        return;
    }
    if (!pod.origin.is_copy) {
        // As an action of the node, it comes before the ConfigMap is rewritten.
        patch.node = pod.name;
        patch.annotations.emplace(kAnnotationCopied, "true");
        actions.emplace_back(std::move(patch));
    }
    if (!pod.origin.is_being_filled && !pod.gone_by) {
        actions.emplace_back(DeletePod{pod.name, pod.uid});
        actions.emplace_back(Announce{
            false, "PodCopied",
            fmt::format("Pod {} was restored from another namespace and is replaced.", pod.name),
            pod.pool, pod.name});
    }
}

// Copies are not adopted: that they have no owner is what tells them from the operator's own.
bool may_adopt(const UnownedObject& object, const std::vector<PodView>& pods,
               const NodeKnowledge& known) {
    if (object.kind == "Pod") {
        const PodView* pod = find_pod(pods, object.name);
        return pod != nullptr && !is_copy(*pod, known);
    }
    return object.kind == "ClusterNode" ||
           !known.origins.copied_settings.contains(object.name.substr(0, object.name.rfind('-')));
}

std::vector<Action> repair_all(const Owners& owners, Marks marks, const std::vector<PodView>& pods,
                               const NodeKnowledge& known) {
    std::vector<Action> actions;
    for (const PodView& pod : pods) {
        repair_pod(pod, known, actions);
    }
    for (const UnownedObject& object : known.origins.unowned) {
        PatchMetadata patch{.kind = object.kind, .name = object.name, .uid = object.uid};
        if (object.kind == "PersistentVolumeClaim" || object.kind == "Secret") {
            patch.removed_label = object.is_tracked ? resources::kLabelInstance : "";
        } else if (owners.contains(object.pool) && may_adopt(object, pods, known)) {
            patch.owner = owners.at(object.pool);
        }
        if (patch.owner || !patch.removed_label.empty()) {
            actions.emplace_back(std::move(patch));
        }
    }
    record_marks(std::move(marks), pods, known, actions);
    return actions;
}

}  // namespace

bool names_other_namespace(std::string_view text, std::string_view service,
                           std::string_view namespace_name) {
    return text.contains(fmt::format(".{}.", service)) &&
           !text.contains(fmt::format(".{}.{}.svc", service, namespace_name));
}

void recall_state(ClusterInput& input) {
    api::KafkaCluster& cluster = input.cluster;
    api::KafkaClusterStatus& status = cluster.status;
    if (status.used_ids.empty()) {
        const Marks marks = recorded_marks(input.known, owners_of(input));
        recall_image(marks, input.pods, status.image);
        // A restore may have left the chroot of these settings.
        if (status.restore.phase != api::RestorePhase::pending) {
            recall_stored_chroot(input.known, status.chroot);
        }
        recall(marks, kAnnotationChroot, status.chroot);
    }
    status.chroot = chroot_of(cluster);
    std::vector services{resources::nodes_service(cluster.metadata.name, Role::broker)};
    if (!cluster.spec.ensemble.empty()) {
        services.push_back(resources::nodes_service(cluster.spec.ensemble, Role::coordinator));
    }
    drop_copied_settings(services, cluster.metadata.namespace_name, input.known);
}

void recall_state(EnsembleInput& input) {
    api::CoordinatorEnsemble& ensemble = input.ensemble;
    if (ensemble.status.member_ids.empty()) {
        const Marks marks = recorded_marks(input.known, owners_of(input));
        recall_image(marks, input.pods, ensemble.status.image);
        recall(marks, resources::kAnnotationTls, ensemble.status.tls);
    }
    drop_copied_settings({resources::nodes_service(ensemble.metadata.name, Role::coordinator)},
                         ensemble.metadata.namespace_name, input.known);
}

std::vector<Action> repair_objects(const ClusterInput& input,
                                   const api::KafkaClusterStatus& status) {
    if (input.cluster.spec.paused || input.cluster.metadata.deleting()) {
        return {};
    }
    std::vector<Action> actions = repair_all(
        owners_of(input),
        {{std::string(kAnnotationChroot), chroot_of(input.cluster)},
         {std::string(kAnnotationImage), proven_image(status.image, status.rollout, input.known)}},
        input.pods, input.known);
    const api::Metadata& cluster = input.cluster.metadata;
    for (const auto& [kind, uid] : input.console.unowned) {
        actions.emplace_back(
            PatchMetadata{.kind = kind,
                          .name = resources::console_name(cluster.name),
                          .uid = uid,
                          .owner = resources::Owner{"KafkaCluster", cluster.name, cluster.uid}});
    }
    return actions;
}

std::vector<Action> repair_objects(const EnsembleInput& input,
                                   const api::CoordinatorEnsembleStatus& status) {
    if (input.ensemble.spec.paused || input.ensemble.metadata.deleting()) {
        return {};
    }
    return repair_all(
        owners_of(input),
        {{std::string(kAnnotationImage), proven_image(status.image, status.rollout, input.known)},
         {std::string(resources::kAnnotationTls), status.tls}},
        input.pods, input.known);
}

}  // namespace millrace::kube_operator::reconcile
