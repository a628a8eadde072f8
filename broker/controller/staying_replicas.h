// A reassignment that only removes replicas copies nothing, so it would not notice that the records
// that stay are damaged. It ends only after the next leader has read its whole log.
#pragma once

#include "broker/controller/control_context.h"

namespace millrace::broker::controller {

// An OffsetForLeaderEpoch for this epoch orders the read. The answer is REASSIGNMENT_IN_PROGRESS
// until the read is over. Kafka and earlier releases answer at once, and read nothing.
inline constexpr std::int32_t kWholeReadEpoch = -3;

// Returns whether the reassignment may end with this leader. If not, the leader is being asked.
bool may_remove_replicas(ControlContext& context, const kafka::TopicPartition& at,
                         PartitionInfo& partition, std::int32_t next_leader);
// The order may have been lost with a broker's connection, and is given again.
void forget_whole_read(ControlContext& context, const kafka::TopicPartition& at);

bool has_unfinished_reads(const kafka::OffsetForLeaderEpochResponse& response);

void record_whole_reads(ControlContext& context, const kafka::OffsetForLeaderEpochRequest& request,
                        const kafka::OffsetForLeaderEpochResponse& response);

}  // namespace millrace::broker::controller
