// What the data directories hold, for the commands that show it. The directories are listed on the
// disk pool, so a monitoring tool cannot make the loop wait for a disk.
#pragma once

#include <cstdint>
#include <deque>

#include "coordinator/storage/file_names.h"
#include "lib/runtime/life.h"
#include "lib/runtime/runtime.h"

namespace millrace::coordinator::server {

// A directory that cannot be listed counts as empty.
struct FileFigures {
    std::uint64_t snapshot_directory_bytes = 0;
    std::uint64_t log_directory_bytes = 0;
    storage::SnapshotFile newest_snapshot;
};

class FileSurvey {
 public:
    // A slower disk does not delay a command any further; the previous figures are shown.
    static constexpr Duration kWaitMax = 500ms;

    // Takes the first figures, and blocks for that.
    FileSurvey(const runtime::Runtime& runtime, runtime::DiskLane lane, storage::Folders folders);

    // Calls then in a later turn: after a listing that began after this call, or after kWaitMax.
    void refresh(runtime::Task then);
    const FileFigures& figures() const { return x_figures; }

 private:
    void start_listing();
    void answer_up_to(std::uint64_t request);

    runtime::Runtime x_runtime;
    runtime::DiskLane x_lane;
    storage::Folders x_folders;
    FileFigures x_figures;
    std::deque<runtime::Task> x_waiting;  // the latest requests
    std::uint64_t x_requests = 0;
    bool x_is_listing = false;
    runtime::Life x_life;
};

}  // namespace millrace::coordinator::server
