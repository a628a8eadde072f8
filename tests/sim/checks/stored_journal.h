// Reads what is durable of a broker's journals straight from a simulated disk, without the code of
// the replay.
#pragma once

#include <string>
#include <vector>

#include "tests/sim/sim_disk.h"

namespace millrace::sim {

// Records that a replay would write.
struct JournaledRecords {
    std::string directory;  // of the partition
    std::string segment;    // the path of the .log file
    std::uint64_t position = 0;
    BytesView bytes;  // valid until the disk changes
};

// Of all log directories on the disk, if it lost its power now and kept only what is synced.
std::vector<JournaledRecords> journaled_records(const SimDisk& disk);

}  // namespace millrace::sim
