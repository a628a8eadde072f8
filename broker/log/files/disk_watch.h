// Passes the writes and syncs of one log directory on to the disk pool, and knows how long the
// oldest of them has been waiting for the disk.
#pragma once

#include <list>
#include <memory>

#include "lib/runtime/disk_pool.h"

namespace millrace::broker::log {

// Only work with a completion is timed, and only the loop may submit such work.
class DiskWatch final : public runtime::DiskPool {
 public:
    DiskWatch(runtime::Loop& loop, runtime::DiskPool& pool) : x_loop(loop), x_pool(pool) {}

    // Zero if all work has finished.
    Duration oldest_age() const {
        return x_begun->empty() ? Duration{} : x_loop.now() - x_begun->front();
    }

    runtime::ThreadGroup new_group(std::string_view name, unsigned threads_max) override {
        return x_pool.new_group(name, threads_max);
    }
    runtime::DiskLane new_lane_in(runtime::ThreadGroup group) override {
        return x_pool.new_lane_in(group);
    }
    void submit(runtime::DiskLane lane, runtime::Task work, runtime::Task then) override {
        x_pool.submit(lane, std::move(work), timed(std::move(then)));
    }
    void submit_to(runtime::ThreadGroup group, runtime::Task work, runtime::Task then) override {
        x_pool.submit_to(group, std::move(work), timed(std::move(then)));
    }
    void start_now(runtime::ThreadGroup group) override { x_pool.start_now(group); }

 private:
    runtime::Task timed(runtime::Task then) {
        if (!then) {
            return nullptr;
        }
        return [begun = x_begun, own = x_begun->insert(x_begun->end(), x_loop.now()),
                then = std::move(then)]() mutable {
            begun->erase(own);
            then();
        };
    }

    runtime::Loop& x_loop;
    runtime::DiskPool& x_pool;
    // Completions may outlive this object.
    std::shared_ptr<std::list<Instant>> x_begun = std::make_shared<std::list<Instant>>();
};

}  // namespace millrace::broker::log
