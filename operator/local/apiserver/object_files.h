// The store on a disk. DIRECTORY/objects/log has a line for each change, "put RESOURCE JSON" or "delete RESOURCE JSON"; the last line
// about an object counts. Changes that wait together share one write and one sync. A log that has grown to twice what its objects need
// is replaced by one without the outdated lines.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "lib/runtime/life.h"
#include "lib/runtime/runtime.h"
#include "operator/local/apiserver/store.h"

namespace millrace::kube_operator::local {

class ObjectFiles {
 public:
    // Takes the directory's lock. Errors: busy when another process has it, io_error.
    static Result<std::unique_ptr<ObjectFiles>> open(runtime::Runtime& runtime,
                                                     const std::string& directory);

    // Reads everything back into an empty store and continues its numbering. Lines that hold no object are left out, and the log as it
    // was is kept as "log.bad". Afterwards every change of the store is written.
    Status load(Store& store);

    // Runs once all changes up to the revision are on the disk, at once when they are. After a failed write the status is its
    // error, for ever.
    void when_durable(std::uint64_t revision, std::move_only_function<void(const Status&)> then);

 private:
    struct Waiter {
        std::uint64_t revision = 0;
        std::move_only_function<void(const Status&)> then;
    };
    struct Batch;

    ObjectFiles(runtime::Runtime& runtime, std::string directory,
                std::unique_ptr<runtime::FileLock> lock);
    Status convert_single_files();
    Status read_log(Store& store, std::uint64_t& newest);
    std::string compacted() const;
    void take(const Change& change);
    void write_next();
    void finish(const Batch& batch);
    void answer_waiters();

    runtime::Runtime& x_runtime;
    std::string x_directory;
    std::unique_ptr<runtime::FileLock> x_lock;
    runtime::DiskLane x_lane;
    std::map<ObjectKey, std::string> x_lines;    // the line that counts, of each object
    std::map<ObjectKey, std::string> x_pending;  // lines that are not written yet
    std::size_t x_lines_bytes = 0;
    std::size_t x_log_bytes = 0;
    std::deque<Waiter> x_waiters;
    std::uint64_t x_taken = 0;    // newest revision handed to us
    std::uint64_t x_durable = 0;  // everything up to here is on the disk
    std::uint64_t x_reserved =
        0;  // revisions up to here may be used without writing the reservation again
    bool x_writing = false;
    Status x_failure;
    runtime::Life x_life;
};

}  // namespace millrace::kube_operator::local
