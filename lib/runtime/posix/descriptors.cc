#include "lib/runtime/descriptors.h"

#include <sys/resource.h>

#include <algorithm>

namespace millrace::runtime {

bool is_reserved_descriptor(int descriptor) {
    constexpr rlim_t kReservedMax = 256;
    rlimit limit{};
    if (descriptor < 0 || ::getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return false;
    }
    const rlim_t reserved = std::min(kReservedMax, limit.rlim_cur / 8);
    return static_cast<rlim_t>(descriptor) >= limit.rlim_cur - reserved;
}

}  // namespace millrace::runtime
