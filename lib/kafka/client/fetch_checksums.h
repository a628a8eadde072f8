// Verifies the checksums in a Fetch response where it is received, on a network thread.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "lib/runtime/network.h"

namespace millrace::kafka {

struct FetchChecksums final : runtime::FrameNote {
    // How many of the first bytes of one partition's records are batches with correct checksums.
    std::size_t checked_bytes(BytesView records) const;

    // The leading batches of each partition that are whole and correct, in the order of the frame.
    std::vector<BytesView> intact;
};

// Returns null if the frame is no Fetch response of this version.
std::shared_ptr<const FetchChecksums> verify_fetch_checksums(BytesView frame, std::int16_t version);

}  // namespace millrace::kafka
