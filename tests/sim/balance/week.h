// Draws the events of a week, and acts on the decisions as the operator does.
#pragma once

#include <cstdint>

namespace millrace::rebalance::weeks {

// Prints how often each check has applied and failed. Returns whether all have passed.
bool run_weeks(std::uint64_t first, std::uint64_t seeds, bool is_verbose, bool expects_all);

}  // namespace millrace::rebalance::weeks
