// The offsets of many partitions of a link's source.
#pragma once

#include <map>

#include "lib/kafka/admin/topics.h"

namespace millrace::broker::mirror {

// Asks for the partitions whose leader epochs the query has.
kafka::admin::Call<kafka::admin::FoundOffsets> list_source_offsets(
    kafka::Target leader, const kafka::admin::OffsetQuery& query);
// Partitions with an error are left out.
std::map<kafka::TopicPartition, std::int64_t> offsets_in(
    const Result<kafka::admin::FoundOffsets>& found);

}  // namespace millrace::broker::mirror
