// Takes the offsets of consumer groups back to the source of a link.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cli/kafka/connection/admin_session.h"
#include "cli/kafka/link/copy_back_peer.h"
#include "lib/kafka/admin/groups.h"

namespace millrace::cli {

// Where each partition that was copied back ends.
using CopiedEnds = std::map<kafka::TopicPartition, std::int64_t>;

struct OffsetsToCommit {
    admin::NewOffsets offsets;
    bool is_ahead_at_source = false;  // in at least one partition, which is left alone
};
// An offset is never lowered, because the group may have gone on at the source.
OffsetsToCommit offsets_to_commit(const admin::NewOffsets& here, const admin::NewOffsets& at_source,
                                  const CopiedEnds& ends);

// Tries every group, and prints what it did. Errors: conflict, if some groups were not copied.
Status copy_groups_back(AdminSession& session, CopyPeer& source, const CopiedEnds& ends);

}  // namespace millrace::cli
