// Reads the segments of the topic under test straight from a simulated disk, without the broker's
// code for logs.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "lib/kafka/record_batch.h"
#include "tests/sim/sim_disk.h"

namespace millrace::sim {

struct StoredSegment {
    std::string directory;
    std::string name;
    std::int32_t partition = 0;
    std::int64_t base_offset = 0;
    SimDisk::InodePtr file;

    std::string path() const { return directory + "/" + name; }
    // A repair keeps the former file, which is no part of the log.
    bool is_replaced() const { return name.contains(".replaced-"); }
    // The batches whose checksums hold, also those behind a damaged stretch.
    std::vector<kafka::BatchView> batches() const;
};

// Whether the next start of a broker deletes what has this path.
bool is_marked_for_deletion(std::string_view path);

// The segments at or below the path that are not marked for deletion, sorted by path. Those of
// future logs, of logs that were set aside and finished outputs of the cleaner are among them.
std::vector<StoredSegment> stored_segments(const SimDisk& disk, const std::string& path,
                                           std::optional<std::int32_t> partition = {});

}  // namespace millrace::sim
