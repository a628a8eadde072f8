#include "broker/link/partition/source_offsets.h"
#include "lib/base/collections.h"

namespace millrace::broker::mirror {

// From version 4 on, a leader that is out of date refuses the request.
kafka::admin::Call<kafka::admin::FoundOffsets> list_source_offsets(
    kafka::Target leader, const kafka::admin::OffsetQuery& query) {
    return kafka::admin::list_offsets(std::move(leader), key_vector(query.epochs), query)
        .versions({4, 9});
}

std::map<kafka::TopicPartition, std::int64_t> offsets_in(
    const Result<kafka::admin::FoundOffsets>& found) {
    std::map<kafka::TopicPartition, std::int64_t> offsets;
    for (const auto& [id, one] : found.value_or(kafka::admin::FoundOffsets())) {
        if (one && one->offset >= 0) {
            offsets[id] = one->offset;
        }
    }
    return offsets;
}

}  // namespace millrace::broker::mirror
