// Where the partitions of some mirror topics end at the source.
#pragma once

#include "broker/link/copy/link_context.h"

namespace millrace::broker::link {

using Ends = std::map<kafka::TopicPartition, std::int64_t>;

enum class SourceEnd : std::uint8_t { high_watermark, last_stable };

// Asks the leaders that the context's metadata names. It fails unless all partitions are answered.
Job<Ends> ask_source_ends(const LinkContext& link, const std::vector<MirrorTopic>& topics,
                          SourceEnd which);

}  // namespace millrace::broker::link
