// The file in which a partition's directory names its segments. Apache Kafka and older releases
// ignore it, so it may be outdated; missing_segments.h decides what it proves.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "lib/base/result.h"

namespace millrace::broker::log {

inline constexpr std::string_view kSegmentListFile = "millrace-segments";

using SegmentSizes = std::map<std::int64_t, std::uint64_t>;  // bytes by base offset

struct SegmentList {
    std::int64_t cleaned_to = 0;  // where the last compaction that has begun ends
    SegmentSizes sizes = {};      // 0 for the active segment
    bool is_tiered = false;       // the log had its mark
    bool operator==(const SegmentList&) const = default;
};

// Lines of two numbers: the version 0 and the CRC-32C of the later lines; cleaned_to and is_tiered;
// then the base offset and the size of each segment.
std::string encode_segment_list(const SegmentList& list);
// Errors: malformed.
Result<SegmentList> decode_segment_list(std::string_view text);

}  // namespace millrace::broker::log
