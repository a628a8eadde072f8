// Removes the files of one log directory that have been deleted and are due, one after the other.
// Freeing gigabytes at once keeps a disk and its file system from the syncs of producers. Large
// files are therefore freed in steps, with pauses while producers wait for the disk.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "broker/log/files/read_queue.h"
#include "broker/log/files/shared_owner.h"
#include "lib/runtime/file_system.h"

namespace millrace::broker::log {

class Remover : public SharedOwner {
 public:
    static constexpr std::uint64_t kStepBytes = 8 << 20;
    // There are no pauses for a removal that was asked for so long ago, so the queue stays short.
    static constexpr Duration kPatience = 30s;

    // `reads` tells whether producers are active, and outlives this object.
    Remover(runtime::Loop& loop, runtime::FileSystem& files, runtime::DiskPool& disk,
            runtime::DiskLane lane, const ReadQueue& reads)
        : x_loop(loop), x_files(files), x_disk(disk), x_lane(lane), x_reads(reads) {}

    // Missing files are no error. Readers that hold a file keep it whole.
    void remove_files(std::vector<std::string> paths) { add(std::move(paths), false); }
    void remove_tree(std::string path) { add({std::move(path)}, true); }
    // Runs a task that asks for a removal after the delay, or as soon as removals are urgent.
    void after_delay(Duration delay, runtime::Task task);
    // While the disk is short of room there are no delays and no pauses.
    void set_urgent(bool is_urgent);
    // Begins no further step. The next start removes what is left.
    void stop() { x_is_stopped = true; }

 private:
    struct Removal;

    void add(std::vector<std::string> paths, bool is_tree);
    void end_delay_after(Duration delay, std::uint64_t number);
    void start_step();
    void end_step(Duration took);

    runtime::Loop& x_loop;
    runtime::FileSystem& x_files;
    runtime::DiskPool& x_disk;
    runtime::DiskLane x_lane;
    const ReadQueue& x_reads;
    std::deque<std::shared_ptr<Removal>> x_removals;  // the first one is under way
    std::map<std::uint64_t, runtime::Task> x_delayed;
    std::uint64_t x_delays = 0;
    bool x_is_urgent = false;
    bool x_is_stopped = false;
};

}  // namespace millrace::broker::log
