// Copies bytes with memmove. In libstdc++ 12, std::ranges::copy of constant bytes is a loop, which
// takes one byte at a time in the lightly optimized modules.
#pragma once

#include <algorithm>

#include "lib/base/bytes.h"

namespace millrace {

inline void copy_bytes(BytesView from, std::byte* to) {
    std::copy_n(from.data(), from.size(), to);
}

}  // namespace millrace
