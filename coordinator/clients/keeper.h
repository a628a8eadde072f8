// ClickHouse Keeper's additions as a client connection sees them. The leader turns Keeper's writes into multi transactions of ZooKeeper,
// so the server that holds the connection has to match the results to the request again.
#pragma once

#include <optional>
#include <span>
#include <string_view>

#include "coordinator/tree/keeper_protocol.h"
#include "coordinator/tree/node_tree.h"
#include "coordinator/tree/write_op.h"

namespace millrace::coordinator::server {

// Returns /keeper or one of its children, or null for any other path. These nodes are not part of the tree.
const tree::Node* keeper_system_node(std::string_view path);

// Whether the request is a write that only Keeper has, or a multi, which may contain some.
bool may_need_keeper(zk::OpCode op);

// Returns the body of a tree::kKeeperMulti that does what such a request asks for, or nothing if a single operation is malformed.
std::optional<Bytes> to_keeper_multi(zk::OpCode op, BytesView body);

// Removes the results of one operation from the front of `results`, which are those of a successful multi, and returns them.
std::span<const tree::OpResult> take_results(const tree::WriteOp& op,
                                             std::span<const tree::OpResult>& results);

// Appends the response body, and returns the error for the response header. `multi` is what to_keeper_multi() has returned for `op`.
std::int32_t write_keeper_answer(zk::OpCode op, BytesView multi, const tree::Outcome& outcome,
                                 wire::Writer& out);

}  // namespace millrace::coordinator::server
