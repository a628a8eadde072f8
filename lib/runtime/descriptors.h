// The last file descriptors of the process are reserved for files that are open for a moment, as to sync a folder or to write a
// checkpoint: work that cannot be refused. Connections and files that stay open keep out of the reserve.
#pragma once

namespace millrace::runtime {

// Whether a descriptor that was just made lies in the reserve: the last 256 numbers below RLIMIT_NOFILE, at most an eighth of them.
// The system gives the lowest free number, so all others are in use then. False for -1. A system call.
bool is_reserved_descriptor(int descriptor);

}  // namespace millrace::runtime
