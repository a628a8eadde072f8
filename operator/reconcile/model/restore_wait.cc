#include "operator/reconcile/model/restore_wait.h"

#include <fmt/format.h>

#include "operator/reconcile/model/conditions.h"

namespace millrace::kube_operator::reconcile {

bool is_restoring(const api::RestoreStatus& restore) {
    return restore.phase == api::RestorePhase::checking ||
           restore.phase == api::RestorePhase::copying ||
           restore.phase == api::RestorePhase::opening;
}

bool is_restore_pending(const api::RestoreStatus& restore) {
    return restore.phase == api::RestorePhase::pending ||
           restore.phase == api::RestorePhase::failed;
}

bool awaits_restore(const api::KafkaCluster& cluster) {
    const api::RestoreStatus& restore = cluster.status.restore;
    return restore.phase == api::RestorePhase::none
               ? cluster.spec.restore_from.is_set() && cluster.status.cluster_id.empty()
               : is_restore_pending(restore) || is_restoring(restore);
}

std::optional<api::Condition> restore_wait(const api::KafkaCluster& cluster) {
    if (!awaits_restore(cluster)) {
        return std::nullopt;
    }
    return not_ready(kWaitingForRestore,
                     fmt::format("KafkaCluster {} is not restored yet", cluster.metadata.name));
}

}  // namespace millrace::kube_operator::reconcile
