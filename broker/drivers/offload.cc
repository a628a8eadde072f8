#include "broker/drivers/offload.h"

#include <algorithm>
#include <utility>

namespace millrace::broker::api {
namespace {

// The slowest codec needs a few milliseconds for it.
constexpr std::size_t kInflatedPerTurn = std::size_t{512} * 1024;
// A connection has at most one, but it may close and leave it behind.
constexpr std::size_t kWaitingPatternsMax = 256;

}  // namespace

Offload::Offload(runtime::DiskPool& pool) : x_pool(pool), x_loop_budget(kInflatedPerTurn) {
    for (Lane& lane : x_lanes) {
        lane.id = pool.new_lane();
    }
    const runtime::ThreadGroup threads = pool.new_group("patterns", 2);
    x_pattern_lane.id = pool.new_lane_in(threads);
    x_resolution_lane.id = pool.new_lane_in(threads);
}

void Offload::run(runtime::Task work, runtime::Task then) {
    run_in(*std::ranges::min_element(x_lanes, {}, &Lane::pieces), std::move(work), std::move(then));
}

bool Offload::run_pattern(runtime::Task work, runtime::Task then) {
    if (x_pattern_lane.pieces >= kWaitingPatternsMax) {
        return false;
    }
    run_in(x_pattern_lane, std::move(work), std::move(then));
    return true;
}

void Offload::run_resolution(runtime::Task work, runtime::Task then) {
    run_in(x_resolution_lane, std::move(work), std::move(then));
}

void Offload::run_in(Lane& lane, runtime::Task work, runtime::Task then) {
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
