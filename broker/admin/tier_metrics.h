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
};

// Writes nothing without partitions. It reads only its arguments, so it may run on any thread.
void write_tier_metrics(const TierFigures& figures, runtime::MetricText& out);

// The field `tier` of the status. It is null without partitions.
nlohmann::json tier_status(const std::vector<tier::PartitionReport>& partitions);

}  // namespace millrace::broker::server
