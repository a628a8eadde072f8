// The metrics and the status of tiered storage.
#pragma once

#include <cstdint>
#include <map>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "broker/tier/service/statistics.h"
#include "lib/metrics/metric_text.h"

namespace millrace::broker::server {

using TierCounters = std::map<std::string, tier::Counters>;  // by topic

// The counters of all topics together. They do not fall when a topic leaves the broker.
class TierTotals {
 public:
    const tier::Counters& update(const TierCounters& topics);

 private:
    TierCounters x_seen;
    tier::Counters x_total;
};

struct TierFigures {
    std::vector<tier::PartitionReport> partitions = {};
    TierCounters topics = {};
    tier::Counters total = {};
    std::uint64_t cached_bytes = 0;
    std::optional<tier::BucketReport> bucket = std::nullopt;
};

// Writes nothing without a bucket. It reads only its arguments, so it may run on any thread.
void write_tier_metrics(const TierFigures& figures, runtime::MetricText& out);

// The field `tier` of the status. It is null without partitions.
nlohmann::json tier_status(const std::vector<tier::PartitionReport>& partitions);
// The field `bucket` of the status.
nlohmann::json bucket_status(const tier::BucketReport& report);

}  // namespace millrace::broker::server
