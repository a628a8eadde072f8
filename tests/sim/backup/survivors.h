// Clients of the origin that were never restarted, and now reach the restored cluster.
#pragma once

#include "tests/sim/backup/restore_checks.h"

namespace millrace::sim::backup {

// Every leader epoch and producer id is above those of the origin.
Status check_raised_numbers(const Cluster& origin, Cluster& restored);
// A consumer that has read the origin to its end is sent back to the first new record.
Status check_surviving_consumer(const Cluster& origin, Cluster& restored, const Finding& finding);
// The bank finishes a transfer whose first half is lost or aborted, and must not succeed.
Status check_surviving_producer(const Cluster& origin, Cluster& restored, const Finding& finding);

}  // namespace millrace::sim::backup
