// Finds out whether the topics of a new link fit on the disks of this cluster.
#pragma once

#include "broker/link/copy/link_context.h"

namespace millrace::broker::link {

// Asks the brokers of both clusters, and ends within two seconds.
// What is unknown by then counts as fitting. It must not be called from a callback of
// Controls::brokers. An error names the bytes that are needed.
Job<> check_link_room(const LinkContext& link, const std::vector<std::string>& topics);

}  // namespace millrace::broker::link
