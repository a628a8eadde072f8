// Deletes what has left the window of a backup, and what no cut has ever used. Decision 0016 explains
// why one cut and the pins tell that.
#pragma once

#include "broker/backup/format/tiered_part.h"

namespace millrace::broker::archive {

struct Collection {
    std::optional<CutName> oldest_kept = std::nullopt;  // nothing if no cut has left the window
    std::vector<Pin> pins = {};
    std::set<kafka::Uuid> pinned_topics = {};
    // Whether the oldest cut or a pinned one may need tiered segments of another cluster.
    bool reads_other_clusters = false;
    std::set<ObjectId> lost = {};  // of the newest cut: missing or short
    std::size_t deleted_count = 0;
};

// `cuts` is a listing in which the caller has found no foreign cut. The newest one may be unwritten.
Job<Collection> collect(Backup backup, std::vector<CutName> cuts, Shared<Cut> newest,
                        std::int64_t window_start_ms);

}  // namespace millrace::broker::archive
