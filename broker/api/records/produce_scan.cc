#include "broker/api/records/produce_scan.h"

#include <algorithm>

#include "lib/kafka/produce_fetch.h"
#include "lib/kafka/request_frame.h"

namespace millrace::broker::api {
namespace {

// A request with more partitions than fit into this memory is left to the state loop's budget.
constexpr std::size_t kScanDecodedBytesMax = std::size_t{1} << 20;
// Batches that inflate to more are left to worker threads, so that other sockets are served.
constexpr std::size_t kScanInflatedBytesMax = std::size_t{2} << 20;
constexpr std::size_t kScanInflationMax = 32;

}  // namespace

const log::BatchScan* ProduceScan::find(BytesView batch) const {
    const auto found = std::ranges::lower_bound(
        batches, batch.data(), {}, [](const log::BatchScan& scan) { return scan.bytes.data(); });
    const bool is_same = found != batches.end() && found->bytes.data() == batch.data() &&
                         found->bytes.size() == batch.size();
    return is_same ? &*found : nullptr;
}

std::shared_ptr<const runtime::FrameNote> scan_produce_frame(BytesView frame) {
    if (wire::Reader(frame).int16() != kafka::ProduceRequest::kApiKey) {
        return nullptr;
    }
    auto parsed = kafka::parse_request_frame(frame);
    if (!parsed) {
        return nullptr;
    }
    parsed->body.limit_memory(kScanDecodedBytesMax);
    const auto request = kafka::ProduceRequest::decode(parsed->body, parsed->header.version);
    if (!request) {
        return nullptr;
    }
    auto scan = std::make_shared<ProduceScan>();
    std::size_t budget = std::min(kScanInflatedBytesMax, kScanInflationMax * frame.size());
    for (const auto& topic : request->topics) {
        for (const auto& partition : topic.partitions) {
            if (const auto batch = log::scan_batch(partition.records.bytes, budget)) {
                scan->batches.push_back(*batch);
            }
        }
    }
    return scan;
}

}  // namespace millrace::broker::api
