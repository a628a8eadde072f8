// Copies the settings that the source's groups have of their own.
#pragma once

#include "broker/link/copy/link_context.h"
#include "lib/kafka/admin/groups.h"

namespace millrace::broker::link {

// A setting follows when it changes at the source, so a change that is made here stays until then.
// Returns a sentence for each difference that is left.
Job<std::vector<std::string>> copy_group_settings(const LinkContext& link,
                                                  const admin::ListedGroups& groups);

using GroupChanges = std::vector<kafka::DescribeLinksResponse::Link::GroupChange>;
// The settings that were set, changed or deleted on this cluster.
GroupChanges group_changes(const settings::BrokerConfig& config);

}  // namespace millrace::broker::link
