// JSON Schemas: a reader, a writer, and a reference with the name "other".
#include "lib/base/check.h"
#include "registry/json_schema/json_schema.h"
#include "tests/fuzz/fuzz_input.h"

namespace millrace::registry {
namespace {

void check_schemas(const std::vector<std::string_view>& parts) {
    std::vector<Referenced> references;
    if (parts.size() > 2) {
        references.push_back({"other", std::string(parts[2])});
    }
    const auto reader = parse_json_schema(parts[0], references);
    if (!reader) {
        CHECK(!reader.error().message.empty() && !reader.error().message.contains('\n'));
        if (const auto stored = parse_stored_json(parts[0], references)) {
            CHECK(!(*stored)->faults().empty() && (*stored)->check_reads(**stored, {})->empty());
        }
        return;
    }
    for (const std::string& text : {(*reader)->canonical(), (*reader)->normalized()}) {
        const auto again = parse_json_schema(text, references);
        CHECK(again && (*again)->canonical() == text);
        const auto found = (*reader)->check_reads(**again, {});
        CHECK(found && found->empty());
    }
    const auto writer = parse_json_schema(parts[parts.size() > 1 ? 1 : 0], references);
    if (!writer) {
        return;
    }
    const auto strict = (*reader)->check_reads(**writer, {});
    const auto lenient = (*reader)->check_reads(**writer, {.is_lenient = true});
    if (!strict || !lenient) {
        return;
    }
    CHECK(strict->size() <= kIncompatibilitiesMax && (!strict->empty() || lenient->empty()));
    for (const Incompatibility& reason : *strict) {
        CHECK(reason.place.starts_with('$') && !reason.to_string().contains('\n'));
    }
}

}  // namespace
}  // namespace millrace::registry

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    millrace::registry::check_schemas(millrace::fuzz::Input(data, size).parts());
    return 0;
}
