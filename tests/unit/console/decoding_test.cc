// What keys and values mean, the filter by field, and exported lines.
#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>
#include <numeric>

#include "console/records/internal_topics.h"
#include "console/records/record_scan.h"
#include "lib/kafka/group_records.h"
#include "lib/kafka/versioned.h"

namespace millrace::console::decoding_test {

using nlohmann::json;
using std::string_literals::operator""s;
using Catch::Contains;
using From = ScanOptions::From;

std::string framed(int id, const std::string& payload) {
    return "\0\0\0\0"s + static_cast<char>(id) + payload;
}

RecordDecoder::Found schema_of(const registry::SchemaQuery& query) {
    if (query.id.number > 3) {
        return fail(Errc::not_found, "no such schema");
    }
    return registry::parse_record_schema(
        "AVRO", R"({"type":"record","name":"R","fields":[{"name":"n","type":"long"}]})", {});
}

RecordMeaning meaning_of(const std::string& key, const std::string& value,
                         const RecordDecoder::Find& find = nullptr) {
    const kafka::Record record{.key = as_bytes(key), .value = as_bytes(value)};
    RecordDecoder decoder("t", find);
    REQUIRE(decoder.prepare(record));
    return decoder.decode(record);
}

TEST_CASE("A record is decoded by its schema, or has the reason why not") {
    REQUIRE(meaning_of("", framed(1, "\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01"), schema_of)
                .value.json == R"({"n":9223372036854775807})");
    const Meaning cut = meaning_of("", framed(1, "\xfe"), schema_of).value;
    REQUIRE(cut.json.empty());
    REQUIRE_THAT(cut.problem, Contains("does not fit the schema 1"));
    REQUIRE_THAT(meaning_of("", framed(9, "\x02"), schema_of).value.problem,
                 Contains("no such schema"));
    REQUIRE(meaning_of(framed(9, "\0\0\1"s), "", schema_of).key.json == "150994945");
    const auto is_down = [](const auto&) {
        return RecordDecoder::Found(fail(Errc::timed_out, "down"));
    };
    const Meaning key = meaning_of(framed(9, "\0\0\1"s), "", is_down).key;
    REQUIRE((key.json == "150994945" && key.problem.contains("down")));
}

TEST_CASE("Without a registry there are schema IDs, integer keys and fields by number") {
    const RecordMeaning guessed = meaning_of("\xff\xff\xff\xfe", framed(7, "\0\x08\x96\x01"s));
    REQUIRE(guessed.key.json == "-2");
    REQUIRE(guessed.value.schema_id == "7");
    REQUIRE(guessed.value.json == R"({"1":150})");
    REQUIRE(meaning_of("", framed(7, "{\"a\":\n1}")).value.json == R"({"a":1})");
    const RecordMeaning text = meaning_of("abcd", "hi");
    REQUIRE((text.key.json.empty() && text.value.json.empty()));
}

TEST_CASE("Records of groups are decoded, and damaged ones are refused") {
    const std::string topic = "__consumer_offsets";
    const Bytes key = kafka::encode_versioned(kafka::OffsetCommitKey{"g\xff", "t", 3}, 1);
    const Bytes value = kafka::encode_versioned(kafka::OffsetCommitValue{.offset = INT64_MAX}, 3);
    REQUIRE(internal_key_json(topic, key).value() ==
            R"({"group":"g\\xFF","topic":"t","partition":3,"type":"OffsetCommit"})");
    REQUIRE_THAT(internal_value_json(topic, key, value).value(),
                 Contains(R"("offset":9223372036854775807,"leaderEpoch":-1)"));
    for (std::size_t size = 0; size < key.size(); ++size) {
        REQUIRE_FALSE(internal_key_json(topic, BytesView(key).first(size)).has_value());
        REQUIRE_FALSE(internal_value_json(topic, key, BytesView(value).first(size)).has_value());
    }
    REQUIRE(internal_key_json(topic, as_bytes("\0\x63\0\0"s)).error().code == Errc::unsupported);
}

Match match_of(const char* filter, const std::optional<std::string>& value) {
    const kafka::Record record{.offset = 5,
                               .key = as_bytes("1e5"),
                               .value = value ? std::optional(as_bytes(*value)) : std::nullopt,
                               .headers = {{"a.b", as_bytes("12")}, {"a.b", as_bytes("web")}}};
    return match_fields(parse_field_filter(filter).value(), 2, record,
                        RecordDecoder("t").decode(record));
}

TEST_CASE("A filter compares fields") {
    const std::string order =
        R"({"id":9007199254740993,"due":-12,"sum":1.5,"a b":null,"ok":true,"none":[],"items":[{"sku":"Lamp"},{"sku":"it's"}]})";
    for (const char* const filter :
         {"value.id=9007199254740993", "value.id > 9007199254740992",
          "value.due < -2 AND value.due < 0", "value.sum == 1.50", "value.'a b' = null",
          "value.ok = true", "value.items.sku contains LAM", R"(value.items[1].sku = "it\u0027s")",
          "not value.x exists", "value.none != null", "key = '1e5'",
          "header.a.b > 9 and header.a.b = web", "partition = 2 or offset = 0 and offset = 1",
          "value contains sku", "value != null", "offset = '5'", R"(offset < "10")"}) {
        CAPTURE(filter);
        REQUIRE(match_of(filter, order) == Match::yes);
    }
    for (const char* const filter :
         {"value.id = 9007199254740992", "value.x != 1", "value.items[2] exists",
          "value.items.sku > 1", "value.'a b' = 'null'", "value.items.sku = lamp",
          "header.a exists", "(partition = 2 or offset = 0) and offset = 1", "value = null"}) {
        CAPTURE(filter);
        REQUIRE(match_of(filter, order) == Match::no);
    }
}

TEST_CASE("A filter does not guess about a value whose fields it cannot read") {
    for (const std::string& value :
         {"text"s, framed(1, "\x02"), "\x08\x96\x01"s, std::string(1000, '[')}) {
        REQUIRE(match_of("not value.n = 1", value) == Match::unknown);
        REQUIRE(match_of("value.n = 1 or offset = 5", value) == Match::yes);
        REQUIRE(match_of("value.n = 1 and offset = 6", value) == Match::no);
        REQUIRE(match_of("value = null", value) == Match::no);
    }
    REQUIRE(match_of("value.1 = 150", "\x08\x96\x01") == Match::yes);
    REQUIRE(match_of("value = null and not value.n exists", std::nullopt) == Match::yes);
}

TEST_CASE("A wrong filter is refused with its place") {
    for (const auto& [text, message] : std::vector<std::pair<std::string, std::string>>{
             {"total > 1", "timestamp at 'total > 1'"},
             {"value.a =", "a value at the end"},
             {"key = a b", "the end at 'b'"},
             {"key = \"a\\", "closing quote"},
             {"key = \u201ca\u201d", "straight quote"},
             {"(key exists", "')'"},
             {"timestamp > 2020-01-01", "milliseconds"},
             {"offset > \"nine\"", "a number at '\"nine"},
             {"key[-1] exists", "an index"},
             {std::string(999, '('), "more than 32"},
             {std::string(1001, 'a'), "1000 bytes"}}) {
        const auto filter = parse_field_filter(text);
        REQUIRE_THAT(filter ? "" : filter.error().message, Contains(message));
    }
}

TEST_CASE("An exported line has every byte, and no cell is a formula") {
    const std::string bytes = "\0\xff\n"s;
    const kafka::Record record{.key = as_bytes("=1\n"),
                               .value = as_bytes(bytes),
                               .headers = {{"\xff", std::nullopt}, {"h", BytesView()}}};
    const RecordMeaning meaning;
    const ShownRecord shown{"-t", 1, record, meaning, "aborted"};
    REQUIRE(
        json_line(shown) ==
        R"({"topic":"-t","partition":1,"offset":0,"timestamp":-1,"transaction":"aborted","key":{"text":"=1\n"},"value":{"base64":"AP8K"},)"
        R"("headers":[{"key_base64":"/w==","value":null},{"key":"h","value":{"text":""}}]})"
        "\n");
    REQUIRE(csv_line(shown).starts_with("\"'-t\",1,0,,aborted,\"'=1\n\",text,\"AP8K\",base64,"));
    REQUIRE(inert_cell(" \t@a-b;\"+1\r\uff1d") == "\" \t'@a-b;\"\"'+1\r'\uff1d\"");
}

// One partition with one batch, which is read page by page as the browser does it.
struct Reading {
    std::vector<std::int64_t> offsets;
    std::int64_t unexamined = 0;
    std::size_t requests = 0;
    int pages = 0;

    Reading(ScanOptions options, const std::vector<std::string>& values) {
        kafka::RecordBatchBuilder builder({});
        for (const std::string& value : values) {
            builder.add({.timestamp = 1, .value = as_bytes(value)});
        }
        const Bytes batch = builder.build();
        const bool is_backward = options.from == From::newest;
        options.find_schema = [](const registry::SchemaQuery&) { return std::nullopt; };
        while (++pages < 100) {
            const json page = read_page(options, batch, std::ssize(values));
            for (const json& one : page["records"]) {
                const std::string text = one.is_string() ? one.get<std::string>() : one.dump();
                offsets.push_back(std::stoll(text.substr(text.find("\"offset\":") + 9, 9)));
            }
            unexamined += page["unexamined"].get<std::int64_t>();
            if (is_backward ? page["earlier"].is_null() : page["at_end"].get<bool>()) {
                break;
            }
            options.from = is_backward ? From::before : From::cursor;
            options.cursor =
                parse_cursor(page[is_backward ? "earlier" : "cursor"].get<std::string>()).value();
        }
        std::ranges::sort(offsets);
    }

    json read_page(const ScanOptions& options, BytesView batch, std::int64_t end) {
        RecordScan scan(options, {{0, 1, 0, end}});
        while (!scan.wanted(1).empty()) {
            REQUIRE(scan.take(0, batch));
            for (const auto& query : scan.decoder().awaited()) {
                ++requests;
                scan.decoder().provide(query, schema_of(query));
            }
        }
        json page;
        Call call({}, [&page](const std::string& body) { page = json::parse(body); });
        scan.answer(call);
        return page;
    }
};

TEST_CASE("A scan that waits for schemas shows or counts each record once") {
    std::vector<std::string> values(20);
    for (std::size_t offset = 0; offset < values.size(); ++offset) {
        values[offset] = framed(static_cast<int>(offset % 4 + 1), {static_cast<char>(2 * offset)});
    }
    const Reading reading({.from = GENERATE(From::oldest, From::newest),
                           .limit = 2,
                           .where = parse_field_filter("value.n >= 10").value()},
                          values);
    REQUIRE(reading.offsets == std::vector<std::int64_t>{10, 12, 13, 14, 16, 17, 18});
    REQUIRE(reading.unexamined == 5);
}

TEST_CASE("A backward export that is interrupted leaves its unfinished window to the next page") {
    const auto batch_at = [](std::int64_t offset) {
        kafka::RecordBatchBuilder builder({.base_offset = kafka::Offset(offset)});
        builder.add({.offset = offset, .value = as_bytes("v")});
        return builder.build();
    };
    RecordScan scan({.limit = 100, .exported = ScanOptions::Export::jsonl}, {{0, 1, 0, 10}});
    REQUIRE(scan.take(0, batch_at(9)));
    REQUIRE(scan.take(0, batch_at(scan.wanted(1).at(0).fetch_offset)));
    scan.abandon(0, "The leader has changed.");
    json page;
    Call call({}, [&page](const std::string& body) { page = json::parse(body); });
    scan.answer(call);
    REQUIRE(page["earlier"] == "9");
    REQUIRE(page["records"].size() == 1);
}

TEST_CASE("A page says that retention has overtaken its cursor") {
    std::string page;
    Call call({}, [&page](const std::string& body) { page = body; });
    RecordScan({.from = From::cursor, .cursor = {3}}, {{0, 1, 9, 9}}).answer(call);
    REQUIRE_THAT(page, Contains("offsets 3 to 8 of partition 0 were deleted"));
}

TEST_CASE("A scan asks for a limited number of schemas") {
    std::vector<std::string> values;
    while (values.size() < 100) {
        values.push_back(framed(static_cast<int>(values.size() + 1), "\x02"));
    }
    const Reading reading({.from = From::oldest, .limit = 200}, values);
    REQUIRE(reading.offsets.size() == 100);
    REQUIRE(reading.requests == RecordDecoder::kRequestsMax);
}

TEST_CASE("The limits of work and of bytes end a page within a batch, and lose no record") {
    std::vector<std::string> values(20, "small");
    for (std::size_t offset = 0; offset < values.size(); offset += 3) {
        values[offset].assign(900'000, 'x');
    }
    const Reading reading({.from = GENERATE(From::oldest, From::newest),
                           .limit = 100,
                           .where = parse_field_filter("value exists").value(),
                           .exported = ScanOptions::Export::jsonl},
                          values);
    std::vector<std::int64_t> all(values.size());
    std::iota(all.begin(), all.end(), 0);
    REQUIRE(reading.offsets == all);
    REQUIRE(reading.pages > 1);
}

}  // namespace millrace::console::decoding_test
