// Takes the positions and settings of groups back to the source of a link.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cli/kafka/connection/admin_session.h"
#include "cli/kafka/link/copy_back_peer.h"
#include "cli/kafka/link/link_text.h"
#include "lib/kafka/admin/groups.h"

namespace millrace::cli {

// Where each partition that was copied back ends.
using CopiedEnds = std::map<kafka::TopicPartition, std::int64_t>;

struct OffsetsToCommit {
    admin::NewOffsets offsets;
    std::vector<std::string> kept;  // the partitions in which it has moved at the source
};
// `linked` has the offsets that the link has last set here. Without one, an offset is only raised.
OffsetsToCommit offsets_to_commit(const admin::NewOffsets& here, const admin::NewOffsets& at_source,
                                  const CopiedEnds& ends, const CopiedEnds& linked);

// Tries every group, and prints what it did. Errors: conflict, if some groups were not copied.
Status copy_groups_back(AdminSession& session, CopyPeer& source, const LinkView& link,
                        const CopiedEnds& ends);

}  // namespace millrace::cli
