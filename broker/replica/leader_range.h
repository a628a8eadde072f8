// Asks a leader where its log begins and ends.
#pragma once

#include <functional>
#include <optional>

#include "broker/replica/follower.h"
#include "lib/kafka/client/client.h"
#include "lib/kafka/ids.h"

namespace millrace::broker::replica {

struct RangeQuestion {
    kafka::TopicPartition partition;
    std::int32_t follower_id = -1;
    std::int32_t leader_epoch = -1;
    std::int16_t version = 0;  // of ListOffsets
    bool with_local_start = false;
};

// `then` gets nothing after an error.
void ask_leader_range(kafka::Client& leader, const RangeQuestion& question,
                      const std::function<void(const std::optional<Follower::Range>&)>& then);

}  // namespace millrace::broker::replica
