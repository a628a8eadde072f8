// Where a share group really is in a partition.
#pragma once

#include "lib/kafka/admin/call.h"

namespace millrace::kafka::admin {

// A start offset is stored only with the next acknowledgement, so records after it may be finished.
// This needs ClusterAction. With the epoch that fetch_share_offsets gives, it fences no leader.
jobs::Job<std::int64_t> first_unfinished(ClusterClient& client, std::string group, Uuid topic_id,
                                         std::int32_t partition, std::int32_t leader_epoch);

}  // namespace millrace::kafka::admin
