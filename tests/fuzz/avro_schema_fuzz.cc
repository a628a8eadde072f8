// Two Avro schemas and a reference: parsing, printing and comparing.
#include "lib/base/check.h"
#include "lib/base/unicode.h"
#include "registry/avro/avro.h"
#include "tests/fuzz/fuzz_input.h"
#include "tests/fuzz/memory_meter.h"

namespace millrace::registry {
namespace {

void check_message(const std::string& message) {
    CHECK(!message.empty() && unicode::is_utf8(message) && !message.contains('\n'));
}

std::unique_ptr<const Schema> parse_and_print(Parser* parse, std::string_view text,
                                              std::span<const Referenced> references) {
    auto schema = parse(text, references);
    if (!schema) {
        check_message(schema.error().message);
        return nullptr;
    }
    CHECK(parse_stored_avro((*schema)->canonical(), references).has_value());
    CHECK((*schema)->normalized().size() == (*schema)->canonical().size());
    return std::move(*schema);
}

void check_schemas(fuzz::Input input, std::size_t size) {
    Parser* const parse = input.choice(2) == 0 ? parse_avro : parse_stored_avro;
    auto texts = input.parts();
    std::vector<Referenced> references;
    if (texts.size() > 2) {
        references.push_back({"reference", std::string(texts[2])});
    }
    texts.resize(2);
    // The first name outside ASCII compiles a pattern, which is no cost of this input.
    [[maybe_unused]] static const bool is_warm =
        parse_avro(R"({"type":"fixed","name":"\u00e9","size":1})", {}).has_value();
    const fuzz::MemoryMeter meter;
    const auto reader = parse_and_print(parse, texts[0], references);
    const auto writer = parse_and_print(parse, texts[1], references);
    meter.check(size + 4'096, 1'000);
    if (!reader || !writer) {
        return;
    }
    if (const auto found = reader->check_reads(*writer, {})) {
        CHECK(found->size() <= kIncompatibilitiesMax);
        for (const Incompatibility& each : *found) {
            check_message(each.to_string());
        }
    }
    const auto itself = reader->check_reads(*reader, {});
    CHECK(!itself || itself->empty() || itself->front().rule == "AMBIGUOUS_FIELD_ALIAS");
}

}  // namespace
}  // namespace millrace::registry

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    millrace::registry::check_schemas(millrace::fuzz::Input(data, size), size);
    return 0;
}
