// Turns topics that exist here into mirrors, after it has compared their logs with the source's.
#pragma once

#include "broker/link/copy/link_context.h"
#include "broker/link/model/topic_choice.h"

namespace millrace::broker::link {

// The topics of the link, and those of the source that it would take.
std::set<std::string> topic_names(const LinkContext& link);

// The record of a new mirror of this topic.
mirror::MirrorRecord fresh_record(const LinkContext& link,
                                  const mirror::SourceMetadata::Topic& theirs);

// Fails unless the source lets the link read the first partition of this topic.
Job<> try_reading(const LinkContext& link, const std::string& topic);

// Fills in the comparisons of each topic, or its failure. It changes nothing.
Job<> compare_topics(const LinkContext& link, std::vector<Attachment>& topics);

// For topics that have been compared. Errors: busy if one has changed since; those of MirrorWriter.
Job<> attach_topics(const LinkContext& link, const std::vector<Attachment>& topics,
                    bool sets_aside);

}  // namespace millrace::broker::link
