// Bodies of the answers to writes.
#pragma once

#include "coordinator/tree/node_tree.h"
#include "lib/wire/writer.h"
#include "lib/zk/op_code.h"

namespace millrace::coordinator::server {

// Of one successful operation.
void write_answer(const tree::OpResult& result, wire::Writer& out);
// Of a multi, successful or not: a header and an answer for each operation.
void write_multi_answer(const tree::Outcome& outcome, wire::Writer& out);

// Appends the header that stands before each operation of a multi, and at its end.
void write_multi_header(wire::Writer& out, std::int32_t type, bool done, std::int32_t error);
// Appends the header and the result of one operation of a multi.
void write_multi_part(const tree::OpResult& part, wire::Writer& out);
// Appends the response body for any transaction, and returns the error for the response header.
std::int32_t write_outcome(const tree::Outcome& outcome, wire::Writer& out);

// Whether the request is one of ZooKeeper's writes.
bool is_write(zk::OpCode op);

// Whether the leader refused it because the session speaks through another server. There is no answer to that: the connection ends.
bool has_moved(const tree::Outcome& outcome);

}  // namespace millrace::coordinator::server
