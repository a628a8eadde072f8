// `millrace link copy-back`: after a promotion, writes what this cluster has received since to the
// source, at the same offsets. It keeps no state of its own, so it can be interrupted and repeated.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cli/kafka/connection/admin_session.h"
#include "cli/kafka/link/copy_back_plan.h"
#include "cli/kafka/link/link_task.h"
#include "cli/kafka/link/link_text.h"

namespace millrace::cli {

struct ReturningPartition {
    kafka::TopicPartition at;
    CutOver cut;
};

// The partitions of the link's promoted topics that match the pattern, given the metadata of both
// clusters. Errors: invalid_argument for whatever rules the way back out, and if there are none.
Result<std::vector<ReturningPartition>> returning_partitions(const LinkView& link,
                                                             const std::string& pattern,
                                                             const kafka::MetadataResponse& here,
                                                             const kafka::MetadataResponse& source);

// `link` has its partitions. Nothing is written unless every partition can go back.
Status copy_back(AdminSession& session, const LinkView& link, const LinkTask& task);

}  // namespace millrace::cli
