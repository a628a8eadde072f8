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
    std::set<kafka::Uuid> purged = {};
    std::size_t deleted_count = 0;
    std::size_t blanked_count = 0;
};

struct CollectorOrder {
    Shared<Cut> newest;
    std::vector<CutName> cuts = {};  // a listing in which the caller has found no foreign cut
    std::optional<CutName> oldest = std::nullopt;  // without it nothing is deleted
    bool blanks = false;        // it also overwrites the unused records in objects that stay
    bool keeps_tiered = false;  // a copy of the cluster may read those objects
};

// What earlier collections have blanked. If it is forgotten, those objects are only read again.
struct Blanked {
    std::map<ObjectId, std::size_t> used_counts;
    std::set<kafka::Uuid> purged;
};

Job<Collection> collect(Backup backup, CollectorOrder order, Blanked& blanked);

}  // namespace millrace::broker::archive
