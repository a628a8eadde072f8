#include "lib/runtime/write_back.h"

#include <fcntl.h>

namespace millrace::runtime {

// The flags that wait are left out, because they consume the errors that a sync must report.
void start_write_back(const File& file, std::uint64_t offset, std::uint64_t bytes) {
    if (file.descriptor() >= 0 && bytes > 0) {
        (void)::sync_file_range(file.descriptor(), static_cast<off_t>(offset),
                                static_cast<off_t>(bytes), SYNC_FILE_RANGE_WRITE);
    }
}

}  // namespace millrace::runtime
