#include "lib/kafka/client/fetch_checksums.h"

#include <algorithm>

#include "lib/kafka/produce_fetch.h"
#include "lib/kafka/record_batch.h"
#include "lib/kafka/request_frame.h"

namespace millrace::kafka {

std::size_t FetchChecksums::checked_bytes(BytesView records) const {
    const auto found = std::ranges::lower_bound(intact, records.data(), {},
                                                [](BytesView batches) { return batches.data(); });
    const bool is_known = found != intact.end() && found->data() == records.data();
    return is_known ? std::min(found->size(), records.size()) : 0;
}

std::shared_ptr<const FetchChecksums> verify_fetch_checksums(BytesView frame,
                                                             std::int16_t version) {
    auto parsed = parse_response_frame(frame, ApiKey::fetch, version);
    if (!parsed) {
        return nullptr;
    }
    const auto response = FetchResponse::decode(parsed->body, version);
    if (!response) {
        return nullptr;
    }
    auto checksums = std::make_shared<FetchChecksums>();
    for (const auto& topic : response->topics) {
        for (const auto& partition : topic.partitions) {
            std::size_t size = 0;
            BatchReader batches(partition.records.bytes);
            while (batches.next() && batches.batch().checksum_holds()) {
                size += batches.batch().size();
            }
            if (size > 0) {
                checksums->intact.push_back(partition.records.bytes.first(size));
            }
        }
    }
    return checksums;
}

}  // namespace millrace::kafka
