#include "broker/api/offload.h"

#include <algorithm>
#include <utility>

namespace millrace::broker::api {
namespace {

// The slowest codec needs a few milliseconds for it.
constexpr std::size_t kInflatedPerTurn = std::size_t{512} * 1024;

}  // namespace

Offload::Offload(runtime::DiskPool& pool) : x_pool(pool), x_loop_budget(kInflatedPerTurn) {
    for (Lane& lane : x_lanes) {
        lane.id = pool.new_lane();
    }
}

void Offload::run(runtime::Task work, runtime::Task then) {
    Lane& lane = *std::ranges::min_element(x_lanes, {}, &Lane::pieces);
    ++lane.pieces;
    x_pool.submit(lane.id, std::move(work), x_life.guard([&lane, then = std::move(then)]() mutable {
        --lane.pieces;
        then();
    }));
}

std::size_t& Offload::loop_budget(Instant now) {
    if (std::exchange(x_budget_turn, now) != now) {
        x_loop_budget = kInflatedPerTurn;
    }
    return x_loop_budget;
}

}  // namespace millrace::broker::api
