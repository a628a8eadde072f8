// Runs many steps of a job side by side.
#pragma once

#include <functional>

#include <vector>
#include "lib/jobs/job.h"

namespace millrace::jobs {

// Calls step with each number below count, and awaits at most `width` of them at a time. After an
// error no further step begins, and the first error is returned when the others have ended.
Job<> in_parallel(std::size_t count, std::size_t width, std::function<Job<>(std::size_t)> step);

// Awaits all of the calls, and returns the error of the first one in the list that has failed.
Job<> all_of(std::vector<Future<>> calls);

}  // namespace millrace::jobs
