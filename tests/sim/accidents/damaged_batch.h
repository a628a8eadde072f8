// Damages one batch of a stored log, as a failing disk might.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "lib/base/random.h"
#include "tests/sim/checks/stored_segments.h"

namespace millrace::sim {

// Chooses a batch that ends below the offset, more often than not a marker, and turns it into zeros
// or changes its leader epoch. Returns the place, or nothing if there is no such batch.
std::optional<std::string> damage_a_batch(std::span<const StoredSegment> segments,
                                          std::int64_t end_offset, Random& random);

}  // namespace millrace::sim
