// The empty directory that a replica leaves on a disk that fails while the replica is created.
#pragma once

#include <memory>
#include <span>

#include "broker/log/directory/log_directory.h"

namespace millrace::broker::log {

// The broker creates such a replica on another disk, and finds both when the first disk works
// again. Of two copies of a partition, this removes one that is empty at offset 0, unless it is of
// another topic than the other copy. The other copy may be the future log of a move.
Status remove_empty_copies(std::span<const std::unique_ptr<LogDirectory>> directories);

}  // namespace millrace::broker::log
