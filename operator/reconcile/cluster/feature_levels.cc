#include "operator/reconcile/cluster/feature_levels.h"

#include <algorithm>

#include "lib/kafka/protocol_levels.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/stop_state.h"
#include "operator/reconcile/nodes/nodes.h"

namespace millrace::kube_operator::reconcile {
namespace {

constexpr const char* kFeaturesWaiting = "FeaturesWaiting";

// A controller that is cut off still names itself. In doubt, the levels count as raised.
const BrokerReport* controller_report(const ClusterInput& input) {
    const BrokerReport* chosen = nullptr;
    for (const BrokerReport& report : input.reports) {
        const bool is_raised = report.features && *report.features != api::FeaturesStatus();
        if (report.controller_id == report.broker_id && (chosen == nullptr || is_raised)) {
            chosen = &report;
        }
    }
    return chosen;
}

// A feature that is being lowered shows the level 0. It has to stay in the request, or the answer
// would not wait for its end.
std::set<kafka::Feature> own_features_to_lower(const BrokerReport& controller) {
    std::set<kafka::Feature> features;
    for (const kafka::FeatureInfo& info : kafka::kFeatures) {
        if (kafka::is_own_feature(info.feature) &&
            (controller.features->levels.of(info.feature) > 0 ||
             controller.lowering.contains(info.feature))) {
            features.insert(info.feature);
        }
    }
    return features;
}

// All neither raises share.version to 2 nor lowers it from there. Raising it would let an upgrade of
// the operator take away the rollback of the brokers.
kafka::FeatureLevels levels_of_all(const kafka::FeatureLevels& present) {
    kafka::FeatureLevels kept;
    kept.set(kafka::Feature::share, present.of(kafka::Feature::share));
    return kafka::protocol_levels().merged_with(kept);
}

// The condition for levels that are not as wanted yet, or nothing.
std::optional<api::Condition> change_features(const ClusterInput& input,
                                              const BrokerReport* controller, ClusterPlan& plan) {
    const bool is_raising = input.cluster.spec.features == api::kFeaturesAll;
    const kafka::FeatureLevels asked =
        is_raising ? levels_of_all(plan.status.features.levels) : kafka::FeatureLevels();
    // The first use of a feature of Millrace raises its level, and only None lowers it.
    api::FeaturesStatus wanted{asked};
    for (const kafka::FeatureInfo& info : kafka::kFeatures) {
        if (is_raising && kafka::is_own_feature(info.feature)) {
            wanted.levels.set(info.feature, plan.status.features.levels.of(info.feature));
        }
    }
    // An earlier request to raise the levels may have taken effect without an answer.
    const bool may_be_raised =
        !is_raising && (controller == nullptr || controller->features.has_value()) &&
        api::find_condition(input.cluster.status.conditions, kChangingFeatures) != nullptr;
    if (input.cluster.spec.features.empty() || (plan.status.features == wanted && !may_be_raised)) {
        return std::nullopt;
    }
    const auto changing = [](const char* reason, const std::string& message) {
        return condition(std::string(kChangingFeatures), true, reason, message);
    };
    if (controller == nullptr) {
        return changing("NoController", "the levels can be changed once there is a controller");
    }
    if (!controller->features) {
        return changing(
            "FeaturesUnsupported",
            "the image of the controller has no feature levels; set a newer spec.image");
    }
    const std::optional<std::string>& answer = input.answers.features;
    if (!answer) {
        plan.requests.features = asked;
        if (!is_raising) {
            plan.requests.lowered_own_features = own_features_to_lower(*controller);
        }
        return changing(kFeaturesWaiting, "the controller has not answered");
    }
    if (!answer->empty()) {
        return changing(kFeaturesWaiting, *answer);
    }
    plan.status.features = wanted;
    return std::nullopt;
}

}  // namespace

bool starts_with_features(const api::KafkaCluster& cluster) {
    return cluster.status.cluster_id.empty() && cluster.spec.features != api::kFeaturesNone;
}

void plan_features(const ClusterInput& input, ClusterPlan& plan) {
    const BrokerReport* controller = controller_report(input);
    // A report may be older than the last change. People rely on "off" before they start Apache
    // Kafka or an earlier release, so only the controller's answer to the lowering may establish it.
    const bool awaits_answer = controller != nullptr &&
                               input.cluster.spec.features == api::kFeaturesNone &&
                               controller->features == api::FeaturesStatus();
    if (awaits_answer) {
        plan.status.features = input.cluster.status.features;
    } else if (controller != nullptr) {
        plan.status.features = controller->features.value_or(api::FeaturesStatus());
    }
    stamp_or_withdraw(plan.status.conditions, kChangingFeatures,
                      change_features(input, controller, plan), input.cluster.metadata.generation,
                      input.environment.now);
}

std::string broker_image(const ClusterInput& input) {
    const api::KafkaCluster& cluster = input.cluster;
    const bool is_to_lower = cluster.spec.features == api::kFeaturesNone &&
                             cluster.status.features != api::FeaturesStatus();
    const bool keeps_image =
        is_out_of_service(cluster.status.conditions) && (cluster.spec.stopped || is_to_lower);
    return choose_image(keeps_image ? "" : cluster.spec.image, cluster.status.image,
                        input.environment);
}

bool awaits_lowering(const ClusterInput& input, const ClusterPlan& plan) {
    // An unanswered raise may have taken effect, although the status does not show it.
    const auto* changing = api::find_condition(plan.status.conditions, kChangingFeatures);
    const bool awaits_answer = changing != nullptr && changing->reason == kFeaturesWaiting;
    // Brokers with a backup refuse the lowering, so a rollout that keeps the image comes first.
    const api::KafkaCluster& cluster = input.cluster;
    const std::string image = broker_image(input);
    const bool ends_backup =
        plan.status.features.levels.has(kafka::Feature::backup) &&
        std::ranges::all_of(input.pods, [&](const auto& pod) { return pod.origin.image == image; });
    return cluster.spec.features == api::kFeaturesNone && !ends_backup &&
           (plan.status.features != api::FeaturesStatus() || awaits_answer);
}

}  // namespace millrace::kube_operator::reconcile
