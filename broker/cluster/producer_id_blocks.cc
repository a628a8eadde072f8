#include "broker/cluster/producer_id_blocks.h"

#include "broker/cluster/coordinator_errors.h"
#include "broker/metadata/zk_paths.h"
#include "broker/metadata/zk_records.h"

namespace millrace::broker::server {

namespace {

constexpr std::size_t kProducerIdWaitersMax = 10'000;
constexpr std::int64_t kApartIdMin = std::int64_t{1} << 48;
constexpr std::int64_t kApartIdMax = std::int64_t{1} << 52;  // a double holds such an id exactly

}  // namespace

void ProducerIdBlocks::keep_apart(Random& random) {
    if (x_apart_start == 0) {
        x_apart_start = random.between(kApartIdMin, kApartIdMax);
        x_last_producer_id = x_last_producer_id < kApartIdMin ? -1 : x_last_producer_id;
    }
}

void ProducerIdBlocks::set_lowest(std::int64_t id) {
    x_lowest_id = std::max(x_lowest_id, id);
    x_last_producer_id = x_next_producer_id < x_lowest_id ? -1 : x_last_producer_id;
}

void ProducerIdBlocks::next(std::function<void(kafka::ErrorCode, std::int64_t)> then) {
    if (x_id_waiters.size() >= kProducerIdWaitersMax) {
        then(kafka::ErrorCode::coordinator_load_in_progress, -1);
        return;
    }
    x_id_waiters.push_back(std::move(then));
    if (x_next_producer_id <= x_last_producer_id) {
        serve_waiters(kafka::ErrorCode::none);
    } else {
        fetch_block();
    }
}

// Reserves a block by compare-and-set on its znode, which brokers of every version respect.
void ProducerIdBlocks::fetch_block() {
    if (x_fetching_ids) {
        return;
    }
    if (x_client == nullptr) {
        serve_waiters(kafka::ErrorCode::coordinator_load_in_progress);
        return;
    }
    x_fetching_ids = true;
    x_client->get_data(
        controller::paths::kProducerIdBlock, {}, [this](const zk::Answer<zk::NodeData>& answer) {
            if (was_lost(answer.error)) {
                x_fetching_ids = false;
                fetch_block();
                return;
            }
            const auto first_free = controller::first_free_producer_id(answer.value.data);
            if (!answer.ok() || !first_free) {
                x_fetching_ids = false;
                serve_waiters(kafka::ErrorCode::coordinator_load_in_progress);
                return;
            }
            const std::int64_t first =
                std::max({*first_free, x_lowest_id, *first_free < kApartIdMin ? x_apart_start : 0});
            const controller::ProducerIdBlock block{
                .broker_id = x_broker_id,
                .first = first,
                .last = first + controller::kProducerIdBlockSize - 1};
            x_client->set_data(
                controller::paths::kProducerIdBlock, controller::encode(block),
                answer.value.stat.version, [this, block](const zk::Answer<zk::Stat>& written) {
                    if (written.ok()) {
                        use_block(block.first);
                        return;
                    }
                    x_fetching_ids = false;
                    if (written.error == zk::ErrorCode::bad_version || was_lost(written.error)) {
                        fetch_block();
                        return;
                    }
                    serve_waiters(kafka::ErrorCode::coordinator_load_in_progress);
                });
        });
}

// A restore of the coordinators would give the block out again, unless a broker remembers it.
void ProducerIdBlocks::use_block(std::int64_t first) {
    x_remember([this, first](bool is_valid) {
        x_fetching_ids = false;
        if (is_valid && first >= x_lowest_id && (x_apart_start == 0 || first >= kApartIdMin)) {
            x_next_producer_id = first;
            x_last_producer_id = first + controller::kProducerIdBlockSize - 1;
        }
        serve_waiters(is_valid ? kafka::ErrorCode::none
                               : kafka::ErrorCode::coordinator_load_in_progress);
    });
}

void ProducerIdBlocks::serve_waiters(kafka::ErrorCode error) {
    while (!x_id_waiters.empty()) {
        if (error == kafka::ErrorCode::none && x_next_producer_id > x_last_producer_id) {
            fetch_block();
            return;
        }
        const auto waiter = std::move(x_id_waiters.front());
        x_id_waiters.pop_front();
        waiter(error, error == kafka::ErrorCode::none ? x_next_producer_id++ : -1);
    }
}

}  // namespace millrace::broker::server
