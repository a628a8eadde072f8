#include "coordinator/clients/write_answers.h"

#include <algorithm>

#include "lib/zk/error_code.h"

namespace millrace::coordinator::server {

using tree::TxnType;

void write_answer(const tree::OpResult& result, wire::Writer& out) {
    switch (result.type) {
        case TxnType::create:
            tree::write_text(out, result.path);
            break;
        case TxnType::create2:
        case TxnType::create_container:
        case TxnType::create_ttl:
            tree::write_text(out, result.path);
            result.stat.encode(out);
            break;
        case TxnType::set_data:
        case TxnType::set_acl:
            result.stat.encode(out);
            break;
        case TxnType::reconfig:
            tree::write_buffer(out, result.config);
            result.stat.encode(out);
            break;
        case TxnType::error:
            out.int32(result.error);
            break;
        case TxnType::create_session:
        case TxnType::close_session:
        case TxnType::remove:
        case TxnType::check:
        case TxnType::multi:
        case TxnType::remove_container:
            break;
    }
}

void write_multi_header(wire::Writer& out, std::int32_t type, bool done, std::int32_t error) {
    out.int32(type);
    out.boolean(done);
    out.int32(error);
}

void write_multi_part(const tree::OpResult& part, wire::Writer& out) {
    const bool typed = part.type == TxnType::create_container || part.type == TxnType::create_ttl;
    const TxnType shown = typed ? TxnType::create2 : part.type;
    write_multi_header(out, static_cast<std::int32_t>(shown), false,
                       part.type == TxnType::error ? part.error : 0);
    write_answer(part, out);
}

void write_multi_answer(const tree::Outcome& outcome, wire::Writer& out) {
    for (const tree::OpResult& part : outcome.multi) {
        write_multi_part(part, out);
    }
    write_multi_header(out, -1, true, -1);
}

std::int32_t write_outcome(const tree::Outcome& outcome, wire::Writer& out) {
    if (outcome.result.type == TxnType::multi) {
        write_multi_answer(outcome, out);
        return 0;
    }
    if (outcome.result.error == 0) {
        write_answer(outcome.result, out);
    }
    return outcome.result.error;
}

bool is_write(zk::OpCode op) {
    using zk::OpCode;
    return op == OpCode::set_data || op == OpCode::create || op == OpCode::create2 ||
           op == OpCode::remove || op == OpCode::set_acl || op == OpCode::multi ||
           op == OpCode::create_container || op == OpCode::create_ttl || op == OpCode::reconfig;
}

bool has_moved(const tree::Outcome& outcome) {
    const auto says_so = [](const tree::OpResult& result) {
        return result.error == static_cast<std::int32_t>(zk::ErrorCode::session_moved);
    };
    // Java's leaders say it for each operation of a multi.
    return says_so(outcome.result) || std::ranges::any_of(outcome.multi, says_so);
}

}  // namespace millrace::coordinator::server
