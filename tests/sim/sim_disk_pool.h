// The disk pool of one life of a machine: one to four threads a group, as the seed has it. Work takes virtual time, and more of it when it
// synced. A piece works either at the beginning or at the end of its time, so that a crash in between finds both.
#pragma once

#include <deque>
#include <functional>
#include <list>
#include <optional>
#include <set>
#include <string>

#include "lib/runtime/disk_pool.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_loop.h"

namespace millrace::sim {

class SimDiskPool : public runtime::DiskPool {
 public:
    // extra is added to the time of every sync and may change under the pool: slow disks.
    SimDiskPool(SimLoop& loop, SimDisk& disk, const Duration& extra, std::uint64_t seed,
                std::function<void(std::string)> on_violation)
        : x_loop(loop),
          x_disk(disk),
          x_extra(extra),
          x_random(seed),
          x_on_violation(std::move(on_violation)) {
        new_group("worker", kThreadsMax);
    }

    runtime::ThreadGroup new_group(std::string_view name, unsigned threads_max) final;
    runtime::DiskLane new_lane_in(runtime::ThreadGroup group) override;
    void submit(runtime::DiskLane lane, runtime::Task work, runtime::Task then) override;
    void submit_to(runtime::ThreadGroup group, runtime::Task work, runtime::Task then) override;
    // The life is over; destroys what waits.
    void end();

 private:
    static constexpr unsigned kThreadsMax = 4;

    struct Piece {
        std::size_t group = 0;
        std::optional<std::size_t> lane;
        runtime::Task work;
        runtime::Task then;
    };
    using Pieces = std::list<Piece>;
    struct Lane {
        std::size_t group = 0;
        Pieces waiting = {};
        bool busy = false;
    };
    struct Group {
        std::string name;
        std::uint64_t idle = 0;             // threads
        std::set<std::string> mounts = {};  // that its work has used
        Pieces ready = {};
    };

    void start_waiting(std::size_t group);
    void start(Pieces::iterator piece);
    // Returns the time that the work has waited for the disk.
    Duration work(Pieces::iterator piece);
    void finish(Pieces::iterator piece);
    Duration sync_time();

    SimLoop& x_loop;
    SimDisk& x_disk;
    const Duration& x_extra;
    Random x_random;
    std::function<void(std::string)> x_on_violation;
    std::deque<Group> x_groups;
    std::deque<Lane> x_lanes;
    Pieces x_running;
    bool x_ended = false;
};

}  // namespace millrace::sim
