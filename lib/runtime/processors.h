// The processors of this process and the time spent on them.
#pragma once

#include "lib/base/time.h"

namespace millrace::runtime {

// How many the process can keep busy: its affinity, capped by the CPU limit of its container (cgroup v2). At least 1.
unsigned available_processors();

// CPU time of the calling thread, user and system. A system call.
Duration thread_cpu_time();
// The time that the calling thread has spent in turns of a loop, including waits for a CPU.
Duration thread_busy_time();

}  // namespace millrace::runtime
