#include "lib/zk/multi.h"

#include "lib/base/check.h"
#include "lib/zk/jute_codec.h"

namespace millrace::zk {
namespace {

constexpr MultiHeader kTrailer = {-1, true, -1};

bool holds_request_of(const MultiOperation& operation) {
    const OpCode type = operation.type;
    const bool create =
        type == OpCode::create || type == OpCode::create2 || type == OpCode::create_container;
    constexpr OpCode kTypes[] = {OpCode::create,   OpCode::create_ttl, OpCode::remove,
                                 OpCode::set_data, OpCode::check,      OpCode::get_children,
                                 OpCode::get_data};
    const OpCode expected = kTypes[operation.request.index()];
    return type == expected || (create && expected == OpCode::create);
}

// False: no result has this type.
bool read_result(wire::Reader& reader, MultiResult& result) {
    if (result.type == OpCode::create) {
        result.response.emplace<CreateResponse>().read(reader);
    } else if (result.type == OpCode::create2) {
        result.response.emplace<Create2Response>().read(reader);
    } else if (result.type == OpCode::set_data) {
        result.response.emplace<SetDataResponse>().read(reader);
    } else if (result.type == OpCode::get_children) {
        result.response.emplace<GetChildrenResponse>().read(reader);
    } else if (result.type == OpCode::get_data) {
        result.response.emplace<GetDataResponse>().read(reader);
    } else if (result.type == OpCode::error) {
        result.err = static_cast<ErrorCode>(reader.int32());
    } else {
        return result.type == OpCode::remove || result.type == OpCode::check;
    }
    return true;
}

}  // namespace

void MultiRequest::encode(wire::Writer& writer) const {
    for (const MultiOperation& operation : operations) {
        CHECK(holds_request_of(operation));
        MultiHeader{static_cast<std::int32_t>(operation.type), false, -1}.encode(writer);
        std::visit([&](const auto& request) { request.encode(writer); }, operation.request);
    }
    kTrailer.encode(writer);
}

Result<MultiResponse> MultiResponse::decode(wire::Reader& reader) {
    MultiResponse multi;
    MultiHeader header;
    for (header.read(reader); reader.ok() && !header.done; header.read(reader)) {
        MultiResult& result = multi.results.emplace_back();
        result.type = static_cast<OpCode>(header.type);
        if (!read_result(reader, result)) {
            reader.fail();
        }
    }
    if (!reader.ok()) {
        return malformed_record("MultiResponse", reader);
    }
    return multi;
}

}  // namespace millrace::zk
