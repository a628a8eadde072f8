// Removes a file, and finds out whether anybody else can still read it.
#pragma once

#include <cstdint>
#include <string>

#include "lib/runtime/posix/owned_descriptor.h"

namespace millrace::runtime {

// Does what LargeFiles::take_large_file describes. The result is not open where that gives null.
OwnedDescriptor take_unshared_file(const std::string& path, std::uint64_t bytes_min);

}  // namespace millrace::runtime
