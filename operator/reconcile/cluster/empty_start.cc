#include "operator/reconcile/cluster/empty_start.h"

#include <fmt/format.h>

#include <algorithm>

#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/restore_wait.h"

namespace millrace::kube_operator::reconcile {
namespace {

// A claim gets the chroot when its broker serves. Those of the first releases have neither mark.
bool may_have_records(const ClaimView& claim) {
    return claim.volume_id == 0 && !claim.is_drained && !claim.is_abandoned &&
           (claim.marks.contains(std::string(kAnnotationChroot)) ||
            !claim.marks.contains(std::string(kAnnotationKnownTo)));
}

bool would_start_empty(const ClusterInput& input) {
    const auto has_data = [&input](const api::BrokerPool& pool) {
        return !pool.spec.take_over.empty() || !pool.spec.storage.claim.snapshot_name.empty() ||
               std::ranges::any_of(input.known.claims, [&pool](const auto& claim) {
                   return claim.second.pool == pool.metadata.name && may_have_records(claim.second);
               });
    };
    return input.cluster.spec.restore_from.is_set() && !input.pools.empty() &&
           std::ranges::all_of(input.pods, &PodView::deleting) &&
           std::ranges::none_of(input.pools, has_data);
}

}  // namespace

void screen_empty_start(ClusterInput& input) {
    const api::KafkaClusterStatus& status = input.cluster.status;
    if (is_restore_pending(status.restore) && status.used_ids.empty() && would_start_empty(input)) {
        input.chroot_obstacle =
            not_ready("RestorePending", "waiting for a connection to the coordinators");
        // A pool that has outlived the earlier cluster has kept its settings.
        input.known.stored_settings.clear();
    }
}

void choose_chroot(const Status& checked, ClusterInput& input) {
    api::KafkaCluster& cluster = input.cluster;
    const api::Metadata& own = cluster.metadata;
    const std::string fresh = fmt::format("/{}-{}-{:.8}", own.namespace_name, own.name, own.uid);
    const std::string chroot = chroot_of(cluster);
    if (checked || chroot == fresh) {
        input.chroot_obstacle.reset();
        return;
    }
    const bool has_topics = checked.error().code == Errc::conflict;
    // The operator may have no access to coordinators that are not its own.
    if (cluster.spec.chroot.empty() && (has_topics || cluster.spec.ensemble.empty())) {
        // No broker starts before the status has the new path.
        cluster.status.chroot = fresh;
        input.chroot_obstacle = not_ready(
            "RestorePending",
            fmt::format("{} may belong to an earlier cluster, so the chroot is {}", chroot, fresh));
    } else if (has_topics) {
        input.chroot_obstacle = not_ready(
            "RestoreFailed",
            fmt::format("the chroot {} has the topics of an earlier cluster; delete this "
                        "KafkaCluster, and create it with another spec.chroot or without one",
                        chroot));
    } else {
        input.chroot_obstacle = not_ready(
            "RestorePending",
            fmt::format("the operator has to check that the chroot {} has no topics, but {}",
                        chroot, checked.error().message));
    }
}

std::optional<api::Condition> empty_start_obstacle(const ClusterInput& input) {
    const auto is_ephemeral = [](const api::BrokerPool& pool) {
        return pool.spec.storage.type == "Ephemeral";
    };
    if (awaits_restore(input.cluster) || !would_start_empty(input) ||
        std::ranges::all_of(input.pools, is_ephemeral)) {
        return input.chroot_obstacle;
    }
    return not_ready(kRestoreIgnored,
                     "the brokers have no data, but only a new cluster is restored; delete this "
                     "KafkaCluster and all claims of its brokers and create it again, or remove "
                     "spec.restoreFrom to start them empty");
}

}  // namespace millrace::kube_operator::reconcile
