// A schema of any format and some data, which is taken as a payload, as JSON and as a record.
#include "lib/base/check.h"
#include "lib/base/ordered_json.h"
#include "lib/base/unicode.h"
#include "registry/records/decoding.h"
#include "tests/fuzz/fuzz_input.h"
#include "tests/fuzz/memory_meter.h"

namespace millrace::registry {
namespace {

constexpr std::size_t kOutputMax = 8 << 10;

void check_line(const std::string& text) {
    CHECK(!text.empty() && unicode::is_utf8(text) && !text.contains('\n'));
}

void check_json(const std::string& json) {
    check_line(json);
    const auto read = read_ordered_json(json);
    CHECK(json.size() <= kOutputMax && (read || read.error().code == Errc::too_large));
}

// Returns whether the payload fits, or is only too large.
bool check_decoding(const Codec& codec, std::string_view payload, const MessageIndexes& indexes) {
    bool fits = true;
    for (const JsonStyle style : {JsonStyle::standard, JsonStyle::readable}) {
        const fuzz::MemoryMeter meter;
        const auto json = codec.decode(payload, indexes, {.style = style, .bytes_max = kOutputMax});
        meter.check(payload.size() + kOutputMax, 1'000);
        json ? check_json(*json) : check_line(json.error().message);
        fits = fits && (json || json.error().code == Errc::too_large);
    }
    return fits;
}

void check_record(fuzz::Input input) {
    constexpr std::string_view kTypes[] = {"AVRO", "PROTOBUF", "JSON"};
    const std::string_view type = kTypes[input.choice(3)];
    auto parts = input.parts();
    parts.resize(2);
    const std::string_view data = parts[1];
    if (const auto json = decode_without_schema(data, kOutputMax)) {
        check_json(*json);
    }
    const auto schema = parse_record_schema(type, parts[0], {});
    if (!schema) {
        return;
    }
    check_decoding(*schema->codec, data, {});
    if (auto framed = read_frame({.value = as_bytes(data)}, RecordPart::value)) {
        const MessageIndexes indexes = take_message_indexes(*framed).value_or(MessageIndexes());
        check_decoding(*schema->codec, framed->payload, indexes);
    }
    std::string doubt;
    const auto style = data.size() % 2 == 0 ? std::optional(JsonStyle::readable) : std::nullopt;
    if (const auto payload = schema->codec->encode(data, {.style = style, .doubt = &doubt})) {
        // A Protobuf schema can redefine well-known types, and have defaults that are not UTF-8.
        const bool may_misfit = parts[0].contains("package") || parts[0].contains("default =") ||
                                parts[0].contains("default=");
        // Only the readable style shows a time that is out of range.
        CHECK(check_decoding(*schema->codec, *payload, {}) || may_misfit ||
              data.contains("seconds") || data.contains("nanos"));
    } else {
        check_line(payload.error().message);
    }
}

}  // namespace
}  // namespace millrace::registry

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    millrace::registry::check_record(millrace::fuzz::Input(data, size));
    return 0;
}
