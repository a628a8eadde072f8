// The links in the coordinators, and the lists of what they have made.
#pragma once

#include "broker/cluster/watched_node.h"
#include "broker/link/model/link_record.h"

namespace millrace::broker::link {

using jobs::Future;
using jobs::Job;
using server::Znodes;

using LinkStore = server::WatchedNode<LinkRecords>;
LinkStore::Format links_format();

enum class MadeKind : std::uint8_t { acls, quotas };

// Errors: those of Znodes; malformed.
Job<Made> read_made(const Znodes& znodes, const std::string& link, MadeKind kind);
// An empty set removes the znode. Errors: those of Znodes; too_large.
Job<> write_made(const Znodes& znodes, const std::string& link, MadeKind kind, const Made& made);

}  // namespace millrace::broker::link
