// A snapshot that an operator brings, as a file under any name, becomes the state of a server.
#pragma once

#include <memory>
#include <string>

#include "coordinator/storage/snapshot_encoder.h"
#include "coordinator/tree/node_tree.h"
#include "lib/runtime/file_system.h"

namespace millrace::coordinator::storage {

// Reads a snapshot of ZooKeeper 3.9 or newer, which says its zxid by itself, plain or compressed. Its sessions have ended: a client of then
// that lives still knows nothing of a lock that the snapshot gives back to it. Blocks.
// Errors: malformed, io_error, not_found, and disk_full if write_backup would find no room beside the file.
Result<std::unique_ptr<tree::NodeTree>> load_backup(runtime::FileSystem& files,
                                                    const std::string& path, bool extended_types);

// Makes the tree the newest snapshot, durably. What the server had stays until it is purged, and can be cut back to. Blocks.
// Errors: io_error, disk_full.
Status write_backup(runtime::FileSystem& files, const std::string& directory,
                    SnapshotSections sections, tree::NodeTree& tree);

}  // namespace millrace::coordinator::storage
