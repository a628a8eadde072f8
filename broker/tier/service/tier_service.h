// Tiered storage on one broker. Without a bucket and without the feature level it does nothing.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "broker/api/call/services.h"
#include "broker/cluster/coordinator_reads.h"
#include "broker/tier/service/statistics.h"
#include "lib/runtime/runtime.h"

namespace millrace::broker::tier {

class TierService {
 public:
    // Errors: invalid_argument, if the settings of the bucket are wrong or missing.
    static Result<std::unique_ptr<TierService>> make(runtime::Runtime runtime,
                                                     const Config& config);
    virtual ~TierService() = default;

    // The services outlive this object. It comes before all other calls.
    virtual void connect(api::Services& services) = 0;
    // Both references stay valid until detach.
    virtual void attach(zk::Client& client, server::CoordinatorReads& reads) = 0;
    virtual void detach() = 0;
    // The settings of topics are known, and the broker is about to serve.
    virtual void start() = 0;
    // Nothing is changed any more: the logs are about to be closed.
    virtual void stop() = 0;

    // The replicas that are tiered or still have a remote part, sorted by topic and partition.
    virtual std::vector<PartitionReport> partitions() const = 0;
    virtual std::map<std::string, Counters> counters() const = 0;  // by topic
    // Nothing unless this broker leads the partition and has read its manifest.
    virtual std::optional<TierPoint> point_of(const replica::Partition& partition) const = 0;
    virtual std::uint64_t cached_bytes() const = 0;
};

}  // namespace millrace::broker::tier
