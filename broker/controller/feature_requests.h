// What an administrator asks of the feature levels, and the rules that such a request must obey.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "broker/controller/cluster_state.h"
#include "broker/metadata/feature_records.h"
#include "lib/kafka/configs.h"
#include "lib/kafka/error_code.h"

namespace millrace::broker::controller {

// The outcome of a whole request: its updates are applied together or not at all.
struct FeaturesAnswer {
    kafka::ErrorCode error = kafka::ErrorCode::none;
    std::string message;
};

struct FeatureChange {
    kafka::Feature feature = kafka::Feature::group;
    std::int16_t level = 0;
    bool is_downgrade = false;
    bool may_lose_state = false;  // an unsafe downgrade
};

// Checks names, levels and upgrade types. Errors: invalid_argument, with a message for the client.
Result<std::vector<FeatureChange>> read_feature_changes(
    const kafka::UpdateFeaturesRequest& request);

// The record after the changes. Errors: invalid_argument for a change in the wrong direction.
Result<LevelsRecord> with_changes(const LevelsRecord& record,
                                  const std::vector<FeatureChange>& changes);

// The brokers that prevent these levels: registered ones that do not support them, and those that
// hold replicas and are not registered, since nobody knows what they will run when they return.
// Topics that are being deleted do not count, because their replicas cannot be moved away.
kafka::Dependents::List brokers_against(
    const kafka::FeatureLevels& levels, const std::map<std::int32_t, LiveBroker>& registered,
    const ClusterState& state, const std::function<bool(const std::string&)>& is_being_deleted);

// Sums up the reports on one feature. A partition of the feature's internal topic that none of
// them covers counts as unknown.
kafka::Dependents sum_of_reports(kafka::Feature feature,
                                 const std::map<std::int32_t, FeatureReport>& reports,
                                 const ClusterState& state);

}  // namespace millrace::broker::controller
