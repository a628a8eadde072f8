// Brings the feature levels of a cluster to what spec.features says.
#pragma once

#include <string>
#include <string_view>

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

// The condition of a KafkaCluster while its levels differ from spec.features.
inline constexpr std::string_view kChangingFeatures = "ChangingFeatures";

// Whether the next broker may be the one that creates the cluster, with all levels. A broker
// ignores this if the coordinators hold a cluster already, as after a take-over or a restore.
bool starts_with_features(const api::KafkaCluster& cluster);

// Sets status.features and the condition, and asks for the change if one is needed.
void plan_features(const ClusterInput& input, ClusterPlan& plan);

// The image for the pods of the brokers. A stopped cluster whose levels are still to be lowered
// starts with the image that it has had, and gets the wanted one by a roll.
std::string broker_image(const ClusterInput& input);

// Whether a roll has to wait, because its image might be one that cannot run on raised levels.
bool awaits_lowering(const ClusterInput& input, const ClusterPlan& plan);

}  // namespace millrace::kube_operator::reconcile
