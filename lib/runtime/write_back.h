// Starts writing a range of a file to the disk, so that a later sync has little left to do.
#pragma once

#include <cstdint>

#include "lib/runtime/file_system.h"

namespace millrace::runtime {

// Makes nothing durable and reports no errors: the next sync reports them. It blocks while the
// device's queue is full. It does nothing for a file without a descriptor, or where the system
// does not support sync_file_range.
void start_write_back(const File& file, std::uint64_t offset, std::uint64_t bytes);

}  // namespace millrace::runtime
