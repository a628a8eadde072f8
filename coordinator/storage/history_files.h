// Changes what the files of a server say has happened, as a leader wants it of its learner: the end of the history goes, or another
// history takes its place as a snapshot.
//
// Both leave at every moment files from which recovery gets the old history, a shorter one, or the new one, never a mixture. They block.
// Nobody else changes the folders meanwhile: TxnLogWriter::release() and SnapshotWriter::stop() have answered, and no purge() runs.
#pragma once

#include <cstdint>

#include "coordinator/storage/file_names.h"

namespace millrace::coordinator::storage {

// Removes every transaction behind a zxid, and the snapshots that hold any of them; durable when it returns. The result is the last
// transaction that is left: an earlier one where this server never had that zxid.
// Errors: not_found (no snapshot is as old, or transactions behind it are missing; nothing has changed), malformed, io_error.
Result<std::int64_t> truncate_history(runtime::FileSystem& files, const Folders& folders,
                                      std::int64_t zxid);

// Gives a received snapshot, which is whole and durable, its name and removes everything else. A currentEpoch below its epoch is raised.
// Errors: malformed, io_error, disk_full.
Status replace_history(runtime::FileSystem& files, const Folders& folders,
                       const SnapshotFile& received);

}  // namespace millrace::coordinator::storage
