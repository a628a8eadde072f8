// The requests and responses of ListOffsets for many partitions of a link's source.
#pragma once

#include <map>

#include "lib/kafka/client/client.h"
#include "lib/kafka/ids.h"

namespace millrace::broker::mirror {

// From version 4 on, a leader that is out of date refuses the request.
inline constexpr kafka::VersionRange kListOffsetsVersions{4, 9};

enum class SourceOffset : std::uint8_t { log_start, high_watermark, last_stable };

// `partitions` has the leader epoch of each.
kafka::ListOffsetsRequest offsets_request(
    const std::map<kafka::TopicPartition, std::int32_t>& partitions, SourceOffset which);
// Partitions with an error are left out.
std::map<kafka::TopicPartition, std::int64_t> offsets_in(
    const kafka::ListOffsetsResponse& response);

}  // namespace millrace::broker::mirror
