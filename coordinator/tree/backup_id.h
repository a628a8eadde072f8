// The znode by which an ensemble knows its own snapshots in a bucket. It exists only once uploads
// have been turned on.
#pragma once

#include <string_view>

#include "coordinator/tree/node_tree.h"
#include "coordinator/tree/write_op.h"

namespace millrace::coordinator::tree {

inline constexpr std::string_view kBackupIdPath = "/zookeeper/millrace_backup";

// The write that makes the znode, which everybody may read. It borrows the id.
WriteOp backup_id_creation(std::string_view id);

// Gives `restored` the id of the tree that it replaces, or none if that has none. A copy of
// another ensemble's state must not pass for that ensemble.
void keep_backup_id(const NodeTree& replaced, NodeTree& restored);

}  // namespace millrace::coordinator::tree
