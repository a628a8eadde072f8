// A second interface of those FileSystems that know when a file was created and changed.
#pragma once

#include <string>

namespace millrace::runtime {

class FileOrigins {
 public:
    virtual ~FileOrigins() = default;

    // Whether the file was created after its last change, as by `cp -a`, `rsync -a` or `tar`. It is
    // false if that is unknown, and for a snapshot of the whole file system.
    virtual bool is_copy(const std::string& path) = 0;
    // Blocks for some milliseconds, so that the next change gets a later time than all earlier ones.
    // That is in vain on a file system that stores only seconds.
    virtual void pass_clock_tick() {}
};

}  // namespace millrace::runtime
