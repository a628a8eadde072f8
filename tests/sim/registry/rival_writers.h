// Two writers of one topic of schemas. The deposed one appends after its successor, as it would if
// its request had been delayed. Faults at random times almost never produce this order.
#pragma once

#include "registry/server/options.h"
#include "tests/sim/world.h"

namespace millrace::sim::schemas {

// It tries until the late append has been judged. Meanwhile `outcome` says why it has not.
MakeProgram rival_writers(World& world, registry::Options options, Status& outcome);

}  // namespace millrace::sim::schemas
