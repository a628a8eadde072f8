// Asks the store regularly whether the bucket works, even while no partition needs it. The answers
// also keep the store's clock and the bucket's rules current.
#pragma once

#include "broker/tier/service/statistics.h"
#include "broker/tier/service/tier_context.h"

namespace millrace::broker::tier {

class BucketHealth {
 public:
    explicit BucketHealth(TierContext& context) : x_context(context) {}

    // Begins a probe if one is due.
    void tick();
    BucketReport report(const std::vector<PartitionReport>& partitions) const;

 private:
    Job<> probe();
    Job<bool> has_any_manifest();
    bool is_unused() const;

    TierContext& x_context;
    std::optional<Instant> x_probed_at;
    std::string x_problem;
    bool x_has_no_manifests = false;  // false also while that is unknown
    Instant x_heads_due{};
    jobs::Jobs x_probe;
};

}  // namespace millrace::broker::tier
