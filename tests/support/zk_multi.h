// The server's side of a multi, for tests that stand in for a server. Our own servers parse the
// request in place, so lib/zk has only the client's side.
#pragma once

#include "lib/base/check.h"
#include "lib/zk/jute_codec.h"
#include "lib/zk/multi.h"

namespace millrace::zk {

struct ServedMultiRequest : MultiRequest {
    // Errors: malformed, also for a type that no multi has and for reads and writes in one request.
    static Result<ServedMultiRequest> decode(wire::Reader& reader);
};

struct ServedMultiResponse : MultiResponse {
    static Result<ServedMultiResponse> decode(wire::Reader& reader) {
        return ServedMultiResponse{TRY(MultiResponse::decode(reader))};
    }
    void encode(wire::Writer& writer) const;
};

enum class OperationKind { none, write, read };

template <class T, class Variant>
OperationKind read_into(wire::Reader& reader, Variant& target, OperationKind kind) {
    target.template emplace<T>().read(reader);
    return kind;
}

// Reads the record that belongs to the type. none: no multi has this type.
inline OperationKind read_operation(wire::Reader& reader, OpCode type,
                                    MultiOperation::Request& request) {
    constexpr OperationKind kWrite = OperationKind::write;
    constexpr OperationKind kRead = OperationKind::read;
    if (type == OpCode::create || type == OpCode::create2 || type == OpCode::create_container) {
        return read_into<CreateRequest>(reader, request, kWrite);
    }
    if (type == OpCode::create_ttl) {
        return read_into<CreateTtlRequest>(reader, request, kWrite);
    }
    if (type == OpCode::remove) {
        return read_into<DeleteRequest>(reader, request, kWrite);
    }
    if (type == OpCode::set_data) {
        return read_into<SetDataRequest>(reader, request, kWrite);
    }
    if (type == OpCode::check) {
        return read_into<CheckVersionRequest>(reader, request, kWrite);
    }
    if (type == OpCode::get_children) {
        return read_into<GetChildrenRequest>(reader, request, kRead);
    }
    if (type == OpCode::get_data) {
        return read_into<GetDataRequest>(reader, request, kRead);
    }
    return OperationKind::none;
}

inline bool holds_response_of(const MultiResult& result) {
    constexpr OpCode kTypes[] = {OpCode::check,    OpCode::create,       OpCode::create2,
                                 OpCode::set_data, OpCode::get_children, OpCode::get_data};
    const OpCode expected = kTypes[result.response.index()];
    const bool empty = result.type == OpCode::remove || result.type == OpCode::error;
    return result.type == expected || (empty && expected == OpCode::check);
}

inline Result<ServedMultiRequest> ServedMultiRequest::decode(wire::Reader& reader) {
    ServedMultiRequest multi;
    OperationKind kind = OperationKind::none;
    MultiHeader header;
    for (header.read(reader); reader.ok() && !header.done; header.read(reader)) {
        MultiOperation& operation = multi.operations.emplace_back();
        operation.type = static_cast<OpCode>(header.type);
        const OperationKind one = read_operation(reader, operation.type, operation.request);
        if (one == OperationKind::none || (kind != OperationKind::none && one != kind)) {
            reader.fail();
        }
        kind = one;
    }
    if (!reader.ok()) {
        return malformed_record("MultiRequest", reader);
    }
    return multi;
}

inline void ServedMultiResponse::encode(wire::Writer& writer) const {
    for (const MultiResult& result : results) {
        CHECK(holds_response_of(result));
        const auto err = static_cast<std::int32_t>(result.err);
        MultiHeader{static_cast<std::int32_t>(result.type), false, err}.encode(writer);
        if (result.type == OpCode::error) {
            writer.int32(err);
            continue;
        }
        std::visit(
            [&]<class T>(const T& response) {
                if constexpr (!std::is_same_v<T, std::monostate>) {
                    response.encode(writer);
                }
            },
            result.response);
    }
    MultiHeader{-1, true, -1}.encode(writer);
}

}  // namespace millrace::zk
