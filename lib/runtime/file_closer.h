// Closes files away from the loops. Closing the last descriptor of a deleted file frees all its
// blocks, and on a network file system any close may wait for the server.
#pragma once

#include <memory>

#include "lib/runtime/disk_pool.h"
#include "lib/runtime/file_system.h"

namespace millrace::runtime {

class FileCloser {
 public:
    // The pool outlives the closer. Files may outlive both, and then close on their last holder.
    FileCloser(DiskPool& pool, ThreadGroup threads);
    ~FileCloser();
    FileCloser(const FileCloser&) = delete;
    FileCloser& operator=(const FileCloser&) = delete;

    // Any thread may call this, and any thread may drop the result. If the last holder runs on a
    // loop, the file is closed by one of the threads; otherwise it is closed at once.
    std::shared_ptr<File> share(std::unique_ptr<File> file) const;

 private:
    struct Target;
    std::shared_ptr<Target> x_target;
};

}  // namespace millrace::runtime
