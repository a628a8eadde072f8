// The comparison of a restored cluster with the history of its origin. Each check returns the first
// difference as an error.
#pragma once

#include "tests/sim/backup/cluster.h"

namespace millrace::sim::backup {

// A restored partition, with all that compaction and retention have removed at the origin.
struct WholeLog {
    std::int64_t cut_end = 0;  // the restore has appended the batches from here on
    std::map<std::int64_t, Bytes> batches = {};
    std::map<std::int64_t, link::Entry> committed = {};
};

// What a cut has turned out to hold.
struct Finding {
    Period instant;
    std::map<Place, WholeLog> logs = {};
};

// The logs, which are named as at the origin, are those of the cut's time, and every transaction is
// whole or absent. Without a topic they are all logs of the cluster.
Result<Finding> check_logs(const Cluster& origin, const Cut& cut, const Logs& logs,
                           const std::string& topic = "");
// The sums hold, the copier's output matches its offset, and the chain has no hole. Returns the
// length of the chain.
Result<std::int64_t> check_books(Cluster& cluster, const Logs& logs);
// Groups have their offsets and no members, and topics have their settings.
Status check_state(const Cluster& origin, Cluster& restored, const Finding& finding);

}  // namespace millrace::sim::backup
