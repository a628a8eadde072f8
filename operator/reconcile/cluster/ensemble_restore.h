// The bucket, the backup and spec.restoreFrom of a CoordinatorEnsemble. Members know the backup to
// start from only until one of them has served, so a later loss of all disks restores nothing.
#pragma once

#include "operator/api/config_field.h"
#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

// A name belongs to one ensemble, so a resource that is created again gets another one.
std::string backup_name(const api::Metadata& ensemble);

// Decides whether a spec.restoreFrom that is new applies, and sets status.restore of the input.
// No member is started until that is stored.
void screen_restore(EnsembleInput& input);

// Why the members cannot have the bucket, the backup or the restore of the spec; empty: they can.
std::string member_backup_fault(const EnsembleInput& input);

// Adds the settings and the variable of a member. The mounts follow from its final file.
void give_member_backup(const EnsembleInput& input, api::ConfigEntries& settings,
                        resources::Node& node);
void give_member_mounts(const EnsembleInput& input, resources::Node& node);

// Sets status.restore, and adds its Events. Returns the condition Ready while that says more than
// the state of the pods.
std::optional<api::Condition> plan_restore(const EnsembleInput& input,
                                           const std::vector<resources::Node>& nodes,
                                           EnsemblePlan& plan);

}  // namespace millrace::kube_operator::reconcile
