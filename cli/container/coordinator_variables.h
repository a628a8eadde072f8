// The variables and defaults of the images of ZooKeeper that the coordinator does not read by itself.
#pragma once

#include <string>

#include "cli/container/container_facts.h"
#include "cli/container/image_variables.h"

namespace millrace::cli {

// Completes the variables of a coordinator. `stated` may be unknown. Returns the number for myid,
// which is empty if there is none.
std::string complete_coordinator_variables(const Container& container, Image stated,
                                           Variables& variables);

}  // namespace millrace::cli
