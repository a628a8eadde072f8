// The znodes in which Millrace keeps the feature levels. They are apart from /feature, because a
// broker of Kafka 3.9 exits when that znode names a feature.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "lib/base/bytes.h"
#include "lib/base/result.h"
#include "lib/kafka/features.h"
#include "lib/zk/client.h"

namespace millrace::broker::controller {

// The znode paths::kLevels. It does not exist before a level is raised for the first time.
struct LevelsRecord {
    std::int64_t epoch = 0;  // rises with every change of a level; 0 without the znode
    kafka::FeatureLevels levels;
    // The former level of each feature whose lowering is not complete, and 0 for the others.
    kafka::FeatureLevels lowered_from;

    // What a broker must support to get partitions.
    kafka::FeatureLevels required() const { return levels.merged_with(lowered_from); }
    bool operator==(const LevelsRecord&) const = default;
};
Bytes encode(const LevelsRecord& record);
// Errors: malformed; unsupported for a feature, a level or a version of a later release.
Result<LevelsRecord> decode_levels(BytesView json);
// Creates the znode, and below it the one for surveys.
std::vector<zk::MultiOp> create_levels_ops(const LevelsRecord& record);

// The znode paths::kSurvey holds a number. Whenever the controller writes it, every broker
// answers with a report in the ephemeral znode paths::feature_report.
Bytes encode_survey(std::int64_t survey);
// Returns 0 for anything but a number.
std::int64_t decode_survey(BytesView text);

struct FeatureReport {
    std::int64_t survey = 0;
    std::array<kafka::Dependents, kafka::kFeatures.size()> dependents;  // in the order of kFeatures
    // The partitions of the internal topics that the broker led when it made the report.
    std::vector<std::int32_t> group_partitions;
    std::vector<std::int32_t> transaction_partitions;
};
Bytes encode(const FeatureReport& report);
Result<FeatureReport> decode_feature_report(BytesView json);

}  // namespace millrace::broker::controller
