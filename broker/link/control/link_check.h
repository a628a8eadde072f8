// Lists what a cut-over would break, and what would keep a promotion from completing.
#pragma once

#include "broker/link/copy/source_work.h"
#include "broker/link/model/topic_status.h"

namespace millrace::broker::link {

using Findings = std::vector<LinkStatus::Finding>;

// What the status shows. Pure.
Findings findings_in(const LinkStatus& status);

// What only the source can tell.
Job<Findings> check_source(LinkContext& link, SourceWork& work);

}  // namespace millrace::broker::link
