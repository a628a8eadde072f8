// The input of `millrace produce --json`, and the formats and ranges of `millrace consume`.
#include "cli/kafka/records/record_lines.h"
#include "cli/kafka/records/record_range.h"
#include "lib/base/check.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"
#include "tests/fuzz/fuzz_input.h"

namespace millrace::cli {
namespace {

// A record that is printed and read again has the same bytes.
void check_round_trip(const kafka::Message& message, bool is_for_terminal) {
    const kafka::Record record{
        .key = message.key, .value = message.value, .headers = message.headers};
    std::string line;
    RecordLayout{.is_for_terminal = is_for_terminal}.append(line, {"t", 0, record, {}, nullptr});
    line.pop_back();
    CHECK(!is_for_terminal || unicode::visible(line) == line);
    int records = 0;
    JsonRecordReader reader([&](const kafka::Message& again, bool) {
        CHECK(again.key.transform(as_text) == message.key.transform(as_text));
        CHECK(again.value.transform(as_text) == message.value.transform(as_text));
        CHECK(std::ranges::equal(again.headers, message.headers, [](const auto& a, const auto& b) {
            return a.key == b.key && a.value.transform(as_text) == b.value.transform(as_text);
        }));
        ++records;
        return Status();
    });
    CHECK(reader.take(line, 1) && records == 1);
}

void check_text(std::string_view text) {
    check_round_trip({.value = as_bytes(text), .headers = {{text, std::nullopt}}}, true);
    JsonRecordReader reader([](const kafka::Message& message, bool) {
        check_round_trip(message, false);
        return Status();
    });
    std::uint64_t number = 0;
    for (const std::string_view line : split_text(text, '\n')) {
        const Status taken = reader.take(line, ++number);
        CHECK(taken || taken.error().message.starts_with("line "));
        RecordRange range;
        CHECK(!range.add(line, {1'800'000'000'000}) || range.from || range.to);
        const auto pieces = RecordLayout::parse(line);
        CHECK(!pieces || !pieces->empty());
    }
}

}  // namespace
}  // namespace millrace::cli

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    millrace::cli::check_text(millrace::fuzz::Input(data, size).text());
    return 0;
}
