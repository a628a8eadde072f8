// The parser, the printer and the comparison of Protobuf schemas.
#include "lib/base/base64.h"
#include "lib/base/check.h"
#include "registry/protobuf/protobuf.h"
#include "tests/fuzz/fuzz_input.h"

namespace millrace::registry {
namespace {

void check_schema(std::string_view text) {
    const auto schema = parse_protobuf(text, {});
    if (!schema) {
        CHECK(!schema.error().message.empty() && !schema.error().message.contains('\n'));
        if (const auto outline = parse_stored_protobuf(text, {})) {
            CHECK(!(*outline)->faults().empty() && (*outline)->check_reads(**outline, {})->empty());
        }
        return;
    }
    const std::string canonical = (*schema)->canonical();
    const auto again = parse_protobuf(canonical, {});
    CHECK(again && (*again)->canonical() == canonical && (*again)->key() == (*schema)->key());
    const auto decoded = parse_protobuf((*schema)->in_format("serialized"), {});
    CHECK(decoded ? (*decoded)->canonical() == canonical : decoded.error().code == Errc::too_large);
    const auto sorted = parse_protobuf((*schema)->normalized(), {});
    CHECK(sorted && (*sorted)->normalized() == (*schema)->normalized());
    CHECK((*sorted)->check_reads(**schema, {})->empty());
}

}  // namespace
}  // namespace millrace::registry

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string text(millrace::fuzz::Input(data, size).text());
    millrace::registry::check_schema(text);
    millrace::registry::check_schema(millrace::to_base64(text));
    return 0;
}
