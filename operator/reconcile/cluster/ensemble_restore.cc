#include "operator/reconcile/cluster/ensemble_restore.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/kafka/backup_terms.h"
#include "operator/reconcile/cluster/backup_settings.h"
#include "operator/reconcile/cluster/bucket_settings.h"
#include "operator/reconcile/cluster/members.h"
#include "operator/reconcile/cluster/restore_request.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/restore_wait.h"
#include "operator/reconcile/nodes/nodes.h"

namespace millrace::kube_operator::reconcile {
namespace {

bool starts_from_backup(const EnsembleInput& input) {
    return input.ensemble.spec.restore_from.is_set() &&
           is_restore_pending(input.ensemble.status.restore) && !has_served(input);
}

// It is a part of the members' settings hash, and stays as it is once they have served.
std::string ensemble_attempt(const EnsembleInput& input) {
    const api::RestoreFrom& from = input.ensemble.spec.restore_from;
    if (has_served(input)) {
        return input.ensemble.status.restore.attempt;
    }
    return starts_from_backup(input) ? attempt_of({from.source, from.time}) : "";
}

void end_member_restore(const EnsembleInput& input, EnsemblePlan& plan) {
    api::RestoreStatus& status = plan.status.restore;
    if (!input.backup) {
        return;
    }
    const std::optional<RestoreView>& seen = input.backup->restore;
    if (!input.backup->is_supported) {
        status.phase = api::RestorePhase::ignored;
        status.problem =
            "the image cannot restore a backup, so the ensemble has started empty; delete it with "
            "its claims, and create it again with a newer spec.image";
        status.request.clear();
        plan.actions.emplace_back(Announce{true, "RestoreIgnored", status.problem});
        return;
    }
    status.phase = api::RestorePhase::completed;
    status.problem.clear();
    status.time = seen && seen->time ? to_iso8601(*seen->time) : "";
    plan.actions.emplace_back(
        Announce{false, "Restored",
                 fmt::format("The ensemble has started from the backup {}{}{}.", status.source,
                             status.time.empty() ? "" : " as of ", status.time)});
}

}  // namespace

std::string backup_name(const api::Metadata& ensemble) {
    return fmt::format("{}.{}.{:.8}", ensemble.namespace_name, ensemble.name, ensemble.uid);
}

void screen_restore(EnsembleInput& input) {
    const api::CoordinatorEnsembleSpec& spec = input.ensemble.spec;
    api::CoordinatorEnsembleStatus& status = input.ensemble.status;
    if (!spec.restore_from.is_set() || status.restore.phase != api::RestorePhase::none) {
        return;
    }
    input.is_restore_new = true;
    if (!status.member_ids.empty() || has_served(input) || !spec.take_over.empty() ||
        !spec.storage.claim.snapshot_name.empty()) {
        status.restore = {
            .phase = api::RestorePhase::ignored,
            .problem = "the ensemble had started already, so spec.restoreFrom does nothing",
            .request = recorded_request(input.known)};
        return;
    }
    status.restore = {.phase = api::RestorePhase::pending, .source = spec.restore_from.source};
}

std::string member_backup_fault(const EnsembleInput& input) {
    const api::CoordinatorEnsembleSpec& spec = input.ensemble.spec;
    if (std::string fault = bucket_fault(spec.bucket); !fault.empty()) {
        return fault;
    }
    if (!input.bucket_problem.empty()) {
        return "spec.bucket: " + input.bucket_problem;
    }
    if (starts_from_backup(input)) {
        return restore_fault(spec.bucket, spec.backup, spec.restore_from, input.backup_key);
    }
    return spec.backup.is_set() && input.backup_key.version.empty() ? input.backup_key.problem : "";
}

void give_member_backup(const EnsembleInput& input, api::ConfigEntries& settings,
                        resources::Node& node) {
    const api::CoordinatorEnsemble& ensemble = input.ensemble;
    const api::CoordinatorEnsembleSpec& spec = ensemble.spec;
    node.restore_attempt = ensemble_attempt(input);
    if (!spec.bucket.is_set()) {
        return;
    }
    give_bucket_settings(spec.bucket, settings);
    settings.erase(api::kTierSwitchKey);
    if (input.backup_key.version.empty() ||
        !wanted_backup_key(spec.backup, spec.restore_from, ensemble.status.restore).is_set()) {
        return;
    }
    settings["millrace.backup.secret.file"] =
        fmt::format("{}/{}", resources::kBucketSecretPath, resources::kBackupKeyEntry);
    give_backup_settings(spec.bucket, spec.backup, input.backup_key, settings);
    if (spec.backup.is_set()) {
        settings["millrace.backup.name"] = backup_name(ensemble.metadata);
    }
    if (starts_from_backup(input)) {
        std::string& defaults = node.variables["ZOO_CFG_EXTRA"];
        defaults += " millrace.restore.from=" + spec.restore_from.source;
        if (!spec.restore_from.time.empty()) {
            defaults += " millrace.restore.time=" + spec.restore_from.time;
        }
    }
}

void give_member_mounts(const EnsembleInput& input, resources::Node& node) {
    give_bucket_mounts(input.ensemble.spec.bucket.pod_account(), node);
    node.backup_key_version =
        reads_bucket_entry(node.files.at("zoo.cfg"), resources::kBackupKeyEntry)
            ? input.backup_key.version
            : "";
}

std::optional<api::Condition> plan_restore(const EnsembleInput& input,
                                           const std::vector<resources::Node>& nodes,
                                           EnsemblePlan& plan) {
    const api::RestoreFrom& from = input.ensemble.spec.restore_from;
    api::RestoreStatus& status = plan.status.restore;
    if (status.phase == api::RestorePhase::ignored && !from.is_set()) {
        status = {};
    } else if (is_restore_pending(status) && has_served(input)) {
        end_member_restore(input, plan);
    }
    stamp_or_withdraw(plan.status.conditions, kRestoreIgnored,
                      ignored_restore("CoordinatorEnsemble", from, status),
                      input.ensemble.metadata.generation, input.environment.now);
    if (status.phase == api::RestorePhase::completed && !input.ensemble.spec.paused) {
        record_request(status, input.known, nodes, plan.actions);
    }
    if (!is_restore_pending(status) || has_served(input)) {
        return std::nullopt;
    }
    if (!from.is_set()) {
        status = {.phase = api::RestorePhase::abandoned};
        return std::nullopt;
    }
    const RestoreView seen =
        input.backup && input.backup->restore ? *input.backup->restore : RestoreView();
    // Between two tries the member reports no problem. An outdated one reports that of another spec.
    std::string problem = seen.state == kafka::RestoreState::failed ? seen.problem : status.problem;
    if (!std::ranges::all_of(nodes, [&input](const resources::Node& node) {
            const PodView* pod = find_pod(input.pods, node.name());
            return pod != nullptr && pod->settings_hash == node.settings_hash();
        })) {
        problem.clear();
    }
    status = {.phase = problem.empty() ? api::RestorePhase::pending : api::RestorePhase::failed,
              .source = from.source,
              .problem = problem.substr(0, api::kRestoreTextMax),
              .attempt = ensemble_attempt(input),
              .request = request_of(from)};
    if (!input.known.refused_settings.empty()) {
        return std::nullopt;
    }
    if (!problem.empty()) {
        return not_ready("RestoreFailed", status.problem);
    }
    return seen.state == kafka::RestoreState::copying
               ? std::optional(not_ready("RestoreCopying", "reading the backup " + from.source))
               : std::nullopt;
}

}  // namespace millrace::kube_operator::reconcile
