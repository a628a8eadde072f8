// Where the partitions of some mirror topics end at the source.
#pragma once

#include "broker/link/copy/link_context.h"
#include "broker/link/partition/source_offsets.h"

namespace millrace::broker::link {

using Ends = std::map<kafka::TopicPartition, std::int64_t>;

// Asks the leaders that the context's metadata names. It fails unless all partitions are answered.
void ask_source_ends(LinkContext& link, const std::vector<MirrorTopic>& topics,
                     mirror::SourceOffset which,
                     const std::function<void(const Result<Ends>&)>& then);

}  // namespace millrace::broker::link
