// A dry run of a promotion: what would keep it from completing, what is copied, and what is not.
#pragma once

#include "broker/link/copy/source_work.h"
#include "broker/link/model/topic_status.h"

namespace millrace::broker::link {

using Findings = std::vector<LinkStatus::Finding>;

// What is known without the source.
Findings findings_in(const LinkStatus& status, const LinkContext& link);

// What only the source can tell.
Job<Findings> check_source(LinkContext& link, SourceWork& work);

}  // namespace millrace::broker::link
