// The part of the validation of a Produce request that runs on a network thread.
#pragma once

#include <memory>
#include <vector>

#include "broker/log/format/validation.h"
#include "lib/runtime/network.h"

namespace millrace::broker::api {

struct ProduceScan final : runtime::FrameNote {
    // Returns the scan of these very bytes, or null if they have to be validated in full.
    const log::BatchScan* find(BytesView batch) const;

    std::vector<log::BatchScan> batches;  // the flawless ones, in the order of the frame
};

// A runtime::FrameInspector. Returns a ProduceScan for a Produce request and null for other frames.
// The client's ACLs are not known yet, so the work is limited in proportion to the frame's size.
std::shared_ptr<const runtime::FrameNote> scan_produce_frame(BytesView frame);

}  // namespace millrace::broker::api
