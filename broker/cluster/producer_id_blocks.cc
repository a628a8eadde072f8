#include "broker/cluster/producer_id_blocks.h"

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

void ProducerIdBlocks::fetch_block() {
    if (x_fetch.size() == 0) {
        x_fetch.start(reserve_block(), [this](const Status& reserved) {
            serve_waiters(reserved ? kafka::ErrorCode::none
                                   : kafka::ErrorCode::coordinator_load_in_progress);
        });
    }
}

// Reserves a block by compare-and-set on its znode, which brokers of every version respect.
jobs::Job<> ProducerIdBlocks::reserve_block() {
    const std::string path(controller::paths::kProducerIdBlock);
    controller::ProducerIdBlock block{.broker_id = x_broker_id};
    const auto edit = [&](const Znodes::Node& node) -> Result<Znodes::Ops> {
        if (!node) {
            return fail(Errc::not_found, path + " does not exist");
        }
        const std::int64_t first_free = TRY(controller::first_free_producer_id(node->data));
        block.first =
            std::max({first_free, x_lowest_id, first_free < kApartIdMin ? x_apart_start : 0});
        block.last = block.first + controller::kProducerIdBlockSize - 1;
        return put(path, node, controller::encode(block));
    };
    CO_TRY(co_await x_znodes.change(path, edit, {.is_repeatable = true}));
    // A restore of the coordinators would give the block out again, unless a broker remembers it.
    if (!CO_TRY(co_await jobs::Future<bool>(x_remember))) {
        co_return fail(Errc::busy, "the session has ended");
    }
    if (block.first >= x_lowest_id && (x_apart_start == 0 || block.first >= kApartIdMin)) {
        x_next_producer_id = block.first;
        x_last_producer_id = block.last;
    }
    co_return {};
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
