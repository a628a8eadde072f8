// Tiered storage on one broker. Without a bucket and without the feature level it does nothing.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "broker/api/call/services.h"
#include "broker/cluster/node_feature.h"
#include "broker/tier/service/statistics.h"
#include "lib/runtime/runtime.h"

namespace millrace::broker::tier {

class TierService : public server::NodeFeature {
 public:
    // Errors: invalid_argument, if the settings of the bucket are wrong or missing.
    static Result<std::unique_ptr<TierService>> make(runtime::Runtime runtime,
                                                     const server::Znodes& znodes,
                                                     const Config& config);

    // The services outlive this object. It comes before all other calls. For follow_bucket, see
    // HistoryWatch.
    virtual void connect(api::Services& services,
                         std::function<std::int32_t(std::int32_t)> follow_bucket) = 0;
    // Soon compares the objects of a partition with this disk, and uploads again what is lost.
    virtual void doubt(const replica::Partition& partition) const = 0;
    // Whether objects of tiered topics may be deleted. Errors: those of Writers::may_remove.
    virtual Status may_remove() const = 0;

    // The replicas that are tiered or still have a remote part, sorted by topic and partition.
    virtual std::vector<PartitionReport> partitions() const = 0;
    virtual std::map<std::string, Counters> counters() const = 0;  // by topic
    // Nothing unless this broker leads the partition and has read its manifest.
    virtual std::optional<TierPoint> point_of(const replica::Partition& partition) const = 0;
    virtual std::uint64_t cached_bytes() const = 0;
    // Nothing on a broker without tiered storage.
    virtual std::optional<BucketReport> bucket_report() const = 0;
};

// Gives lib/object_store the settings of a broker.
std::optional<std::string> setting_of(const Config& config, std::string_view name);

}  // namespace millrace::broker::tier
