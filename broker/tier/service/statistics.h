// What tiered storage has done and what it has left to do, for the metrics and the status.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/log/partition/remote_part.h"
#include "broker/tier/format/layout.h"
#include "lib/kafka/ids.h"

namespace millrace::broker::tier {

// For one topic, since this broker began to tier it.
struct Counters {
    std::uint64_t copy_requests = 0;  // segments
    std::uint64_t copy_errors = 0;
    std::uint64_t copied_bytes = 0;
    std::uint64_t fetch_requests = 0;  // reads of a partition
    std::uint64_t fetch_errors = 0;
    std::uint64_t fetched_bytes = 0;
    std::uint64_t delete_requests = 0;  // objects
    std::uint64_t delete_errors = 0;
    std::uint64_t follower_starts = 0;  // from the bucket
    std::uint64_t follower_start_errors = 0;
};

// The last commit of a partition, as its leader knows it.
struct TierPoint {
    bucket::Stamp committed;
    bool has_manifest = false;
    log::RemoteFigures figures;  // empty unless its segments are whole and fit the log
    bool has_loss = false;       // segments of the log are missing in the bucket
};

struct BucketReport {
    std::string problem = {};                // why requests to the store fail; empty if they do not
    std::vector<std::string> warnings = {};  // its rules that expire, lock or version objects
    bool expires_objects = false;
    bool is_unused = false;  // tiered storage is known to have nothing in it
};

struct PartitionReport {
    kafka::TopicPartition id;
    bool leads = false;
    bool is_tiered = false;  // false while its records come back or are deleted
    std::int64_t local_start = 0;
    std::uint64_t local_bytes = 0;
    // The next three are known only on the leader. Without figures, the lag is all that is local.
    std::optional<log::RemoteFigures> remote = std::nullopt;
    std::uint64_t lag_bytes = 0;  // in closed segments that are not uploaded
    std::uint64_t lag_segments = 0;
    std::string problem = {};  // empty if there is none
};

}  // namespace millrace::broker::tier
