// The znode of a tiered partition. It says which manifest counts, and keeps former leaders from
// changing that.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "broker/log/partition/remote_part.h"
#include "broker/tier/format/manifest.h"

namespace millrace::broker::bucket {

struct Head {
    Stamp owner = {};  // only the leader that has written this stamp may commit
    // Of the last commit. An object up to this stamp that the manifest does not need is garbage.
    Stamp committed = {};
    bool has_manifest = false;  // it has the stamp of the commit
    std::string url = {};       // of the bucket at that commit
    log::RemoteFigures figures = {};
    std::int64_t newest_millis = 0;  // of its segments, for retention while the store is down
    // Segments between these offsets are missing in the bucket, so replicas keep their own.
    std::int64_t lost_start = 0;
    std::int64_t lost_end = 0;
    // The replicas that need nothing of the bucket, since tiering was switched off.
    std::set<std::int32_t> returned = {};
    // From this epoch and offset on, leaders may have served without a look at the bucket, and have
    // uploaded nothing. What the bucket has from there on is of another copy of the cluster.
    log::EpochStart unchecked = {};

    ObjectName manifest_name() const { return {ObjectKind::manifest, committed, 0}; }
};

log::RemoteFigures figures_of(const Lineage& lineage);

Bytes encode_head(const Head& head);
// Errors: malformed, unsupported.
Result<Head> decode_head(BytesView bytes);

}  // namespace millrace::broker::bucket
