// CRC-32C (Castagnoli, RFC 3720), as Kafka's record batches carry it.
#pragma once

#include <cstdint>

#include "lib/base/bytes.h"

namespace millrace::wire {

// Checksum of bytes, continuing from a checksum of what came before (0 at the start). It uses the
// CRC instructions of x86-64 or arm64 up to 2 KiB, and ISA-L's folding above.
std::uint32_t crc32c(BytesView bytes, std::uint32_t previous = 0);

}  // namespace millrace::wire
