// The clients of a site. They also write while it is a mirror, and report what it accepts then.
#pragma once

#include <string>

#include "tests/sim/link/site.h"

namespace millrace::sim::link {

// Sends each batch again until it is acknowledged.
MakeProgram idempotent_writer(World& world, Site& site, const std::string& name);
// Commits and aborts transactions, and takes a new epoch after any failure.
MakeProgram transactional_writer(World& world, Site& site, const std::string& name);
// Commits the offsets that the writers have reached, for the site's group.
MakeProgram offset_committer(World& world, Site& site, const std::string& name);

}  // namespace millrace::sim::link
