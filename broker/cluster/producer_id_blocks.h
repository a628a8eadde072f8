// Hands out producer ids from blocks that this broker reserves in the coordinators.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>

#include "broker/cluster/znodes.h"
#include "lib/base/random.h"
#include "lib/kafka/error_code.h"

namespace millrace::broker::server {

class ProducerIdBlocks {
 public:
    // Stores on this broker that a block has been reserved, and tells whether it may be used.
    using Remember = std::function<void(std::function<void(bool)> then)>;

    ProducerIdBlocks(Znodes znodes, std::int32_t broker_id, Remember remember)
        : x_znodes(std::move(znodes)), x_broker_id(broker_id), x_remember(std::move(remember)) {}

    // Other clusters count their ids from 0 too. From now on, this one's lie far above those, at a
    // random place (docs/decisions/0014-links-copy-bytes.md).
    void keep_apart(Random& random);
    // Gives out no id below this one, not even from the block that it has.
    void set_lowest(std::int64_t id);
    // Implements api::Cluster::new_producer_id.
    void next(std::function<void(kafka::ErrorCode, std::int64_t)> then);

 private:
    void fetch_block();
    jobs::Job<> reserve_block();
    void serve_waiters(kafka::ErrorCode error);

    Znodes x_znodes;
    std::int32_t x_broker_id;
    Remember x_remember;
    std::int64_t x_apart_start = 0;  // where ids go on if they are not apart yet
    std::int64_t x_lowest_id = 0;
    std::int64_t x_next_producer_id = 0;
    std::int64_t x_last_producer_id = -1;
    std::deque<std::function<void(kafka::ErrorCode, std::int64_t)>> x_id_waiters;
    jobs::Jobs x_fetch;
};

}  // namespace millrace::broker::server
