#include "registry/records/decoding.h"

#include <fmt/format.h>

#include "registry/schema/binary.h"

namespace millrace::registry::decoding_test {
namespace {

using std::string_literals::operator""s;
using Catch::Contains;

// The tests write JSON with single quotes. A failure is returned as its message.
struct Tried {
    RecordSchema schema;

    static std::string swapped(std::string text, char from, char to) {
        std::ranges::replace(text, from, to);
        return text;
    }
    Tried(std::string_view type, const std::string& text) {
        const auto parsed = parse_record_schema(type, swapped(text, '\'', '"'), {});
        REQUIRE((parsed ? "" : parsed.error().message).empty());
        schema = *parsed;
    }
    std::string decode(std::string_view payload, const DecodeOptions& options = {}) const {
        const auto json = schema.codec->decode(payload, {}, options);
        return swapped(json ? *json : json.error().message, '"', '\'');
    }
    std::string encode(const std::string& json, const EncodeOptions& options = {}) const {
        const auto payload = schema.codec->encode(swapped(json, '\'', '"'), options);
        return payload ? *payload : swapped(payload.error().message, '"', '\'');
    }
    std::string standard(const std::string& json) const { return decode(encode(json)); }
    std::string readable(const std::string& json) const {
        return decode(encode(json), {.style = JsonStyle::readable});
    }
};

Tried avro_field(std::string_view type) {
    return {
        "AVRO",
        fmt::format("{{'type':'record','name':'n.R','fields':[{{'name':'f','type':{}}}]}}", type)};
}

Tried proto(const std::string& fields, const std::string& import = "google/protobuf/any") {
    return {"PROTOBUF",
            "syntax='proto3'; import '" + import + ".proto'; message M {" + fields + "}"};
}

TEST_CASE("A frame is read from the header before the data") {
    const std::string data = "\0\0\0\1\2\4\2\0x"s;
    kafka::Record record{.key = as_bytes("plain text"), .value = as_bytes(data)};
    REQUIRE(!read_frame(record, RecordPart::key));
    Framed framed = *read_frame(record, RecordPart::value);
    REQUIRE(framed.id.number == 258);
    REQUIRE(*take_message_indexes(framed) == MessageIndexes{1, 0});
    REQUIRE(framed.payload == "x");
    REQUIRE(!take_message_indexes(framed));
    REQUIRE(*frame_prefix(framed.id, {1, 0}) + "x" == data);

    const SchemaId id{.guid = "00112233-4455-6677-8899-aabbccddeeff"};
    const std::string header = *frame_prefix(id, {0});
    record.headers.push_back({"__value_schema_id", as_bytes(header)});
    framed = *read_frame(record, RecordPart::value);
    REQUIRE(framed.id == id);
    REQUIRE(*take_message_indexes(framed) == MessageIndexes{0});
    REQUIRE(framed.payload == data);
}

TEST_CASE("An Avro decimal is taken as a number, and never rounded") {
    const std::string type = GENERATE("'bytes'", "'fixed','name':'D','size':9");
    const Tried tried = avro_field("['null',{'type':" + type +
                                   ",'logicalType':'decimal','precision':6,'scale':2}]");
    for (const char* const number : {"12.34", "0.00", "1.28", "-1.28", "-1.29", "-9999.99"}) {
        const std::string json = fmt::format("{{'f':{}}}", number);
        REQUIRE(tried.readable(json) == json);
    }
    REQUIRE_THAT(tried.encode("{'f':'12.34'}"), Contains("without quotes"));
    REQUIRE_THAT(tried.encode("{'f':10000}"), Contains("at most 6 digits"));
    REQUIRE_THAT(tried.encode("{'f':0.125}"), Contains("2 places"));
    REQUIRE_THAT(tried.encode("{'f':1e300}"), Contains("at most 6 digits"));
}

TEST_CASE("Avro unions are taken with or without the name of the branch") {
    const Tried tried = avro_field("['null','int','long','R'],'default':null");
    REQUIRE(tried.encode("{'f':{'long':1}}") == "\4\2");
    REQUIRE(tried.standard("{'f':{'f':3000000000}}") == "{'f':{'n.R':{'f':{'long':3000000000}}}}");
    REQUIRE(tried.readable("{'f':{'n.R':{}}}") == "{'f':{'f':null}}");
    REQUIRE(tried.encode("{'f':{'f':'x'}}") ==
            "field f.f: 'x' fits no branch of the union [null, int, long, n.R]");
    REQUIRE(tried.encode("{'g':1}") == "field g: the record 'n.R' has no such field");
    REQUIRE(Tried("AVRO", "['null','string']").decode("\2\2a") == "'a'");
    REQUIRE(Tried("AVRO", "'bytes'").encode("'a\\u00ff'") == "a\xff");
}

TEST_CASE("The readable style shows the logical types of Avro") {
    const auto shown = [](const std::string& type, const std::string& json) {
        return Tried("AVRO", "{'type':" + type + "}").readable(json);
    };
    REQUIRE(shown("'bytes','logicalType':'decimal','scale':2", "'\\u00ff\\u0000'") == "-2.56");
    REQUIRE(shown("'bytes','logicalType':'decimal','scale':3", "'\\u0005'") == "0.005");
    REQUIRE(shown("'bytes','logicalType':'decimal','scale':2000000000", "'a'") == "'YQ=='");
    REQUIRE(shown("'int','logicalType':'date'", "-1") == "'1969-12-31'");
    REQUIRE(shown("'int','connect.name':'io.debezium.time.Time'", "1500") == "'00:00:01.500'");
    REQUIRE(shown("'long','logicalType':'timestamp-micros'", "-1") ==
            "'1969-12-31T23:59:59.999999Z'");
    REQUIRE(shown("'long','logicalType':'timestamp-millis'", "9223372036854775807") ==
            "9223372036854775807");
}

TEST_CASE("Avro's writer takes what the readable style shows") {
    const std::pair<std::string, std::string> shown[] = {
        {"'int','logicalType':'date'", "'1969-12-31'"},
        {"'long','logicalType':'time-micros'", "'23:59:59.000001'"},
        {"'long','logicalType':'timestamp-millis'", "'2023-11-14T22:13:20.053Z'"},
        {"'long','logicalType':'timestamp-nanos'", "'1677-09-21T00:12:43.145224192Z'"},
        {"'long','connect.name':'io.debezium.time.MicroTimestamp'", "'1969-12-31T23:59:59.999999'"},
        {"'bytes','logicalType':'decimal','precision':38,'scale':9",
         "-12345678901234567890123456789.123456789"},
        {"'fixed','name':'U','size':16,'logicalType':'uuid'",
         "'00112233-4455-6677-8899-aabbccddeeff'"},
        {"'fixed','name':'F','size':2", "'/wA='"},
        {"'double'", "'NaN'"},
        {"'double'", "-0.0"}};
    for (const auto& [type, value] : shown) {
        const std::string json = "{'f':" + value + "}";
        REQUIRE(avro_field("['null',{'type':" + type + "}]").readable(json) == json);
    }
    const EncodeOptions readable{.style = JsonStyle::readable};
    REQUIRE(avro_field("'bytes'").encode("{'f':'YWI='}", readable) == "\4ab");
    REQUIRE(
        avro_field("['int',{'type':'map','values':'int'}]").encode("{'f':{'int':1}}", readable) ==
        "\2\2\6int\2\0"s);
    REQUIRE_THAT(avro_field("{'type':'long','logicalType':'timestamp-millis'}")
                     .encode("{'f':'2023-11-14T22:13:20.0531Z'}"),
                 Contains("expected long"));
}

TEST_CASE("Text never becomes an Avro decimal without a word") {
    const Tried tried =
        avro_field("{'type':'bytes','logicalType':'decimal','precision':18,'scale':2}");
    REQUIRE_THAT(tried.encode("{'f':'12.34'}"), Contains("field f: expected a number"));
    REQUIRE(tried.encode("{'f':'12.34'}", {.style = JsonStyle::readable}) == "\4\4\xd2");
    REQUIRE(tried.encode("{'f':'12.34'}", {.style = JsonStyle::standard}) == "\n12.34");
    REQUIRE_THAT(tried.encode("{'f':'n/a'}", {.style = JsonStyle::readable}), Contains("a number"));
    std::string doubt;
    REQUIRE(tried.encode("{'f':'n/a'}", {.doubt = &doubt}) == "\6n/a");
    REQUIRE_THAT(doubt, Contains("field f: "));
}

TEST_CASE("Protobuf's writer takes what the readable style shows") {
    const std::array<std::string, 3> shown[] = {
        {"confluent.type.Decimal", "confluent/type/decimal", "-12345678901234567890.50"},
        {"google.type.Date", "google/type/date", "'2024-02-29'"},
        {"google.protobuf.Timestamp", "google/protobuf/timestamp", "{'seconds':1,'nanos':-1}"},
        {"google.protobuf.Any", "google/protobuf/any", "{'@type':'x/Other','value':'CAE='}"}};
    for (const auto& [type, file, value] : shown) {
        const std::string json = "{'f':" + value + "}";
        REQUIRE(proto(type + " f=1;", file).readable(json) == json);
    }
}

TEST_CASE("Avro data that does not fit gets a reason") {
    const Tried list = avro_field("{'type':'array','items':'string'}");
    REQUIRE(list.decode("\1\4\2a\2\2b\0"s) == "{'f':['a','b']}");
    REQUIRE(list.decode("\4\2a\6b") == "field f[1]: the data ends early, after 1 of 3 bytes");
    REQUIRE(list.decode("\2\2\xff") == "field f[0]: the string is not UTF-8");
    REQUIRE(list.decode("\0xy"s) == "the value is followed by 2 more bytes");
    REQUIRE(list.decode("\2\6abc\0"s, {.bytes_max = 12}) == "the result has more than 12 bytes");
    REQUIRE(list.encode("{}") == "field f: it is missing, and has no default");
    REQUIRE(avro_field("'int'").encode("{'f':2147483648}") ==
            "field f: expected int, but found 2147483648");
    REQUIRE_THAT(avro_field("['null']").decode("\2"), Contains("no member with the index 1"));
    REQUIRE_THAT(avro_field("{'type':'array','items':'null'}").decode("\xfe\xff\xff\x7f"),
                 Contains("more than 2000000"));
    REQUIRE_THAT(avro_field("'R'").decode(""), Contains("100 levels"));
    REQUIRE_THAT(avro_field("'R','default':{}").encode("{}"), Contains("100 levels"));
}

TEST_CASE("Protobuf is printed with its defaults, in the order of the numbers") {
    const Tried tried =
        proto("string a_b=2; int64 n=1; optional bool o=3; repeated sint32 r=4; map<bool,M> m=5;");
    REQUIRE(tried.decode("") == "{'n':'0','aB':'','r':[],'m':{}}");
    REQUIRE(tried.encode("{'o':false,'a_b':'','n':'150'}") == "\x08\x96\x01\x18\0"s);
    REQUIRE(tried.standard("{'aB':'<','r':[-1]}") == "{'n':'0','aB':'\\u003c','r':[-1],'m':{}}");
    REQUIRE(tried.decode("\x20\1\x22\2\2\3\x30\7", {.style = JsonStyle::readable}) ==
            "{'n':0,'a_b':'','r':[-1,1,-2],'m':{},'6':7}");
    REQUIRE(tried.decode("\x10\1") == "field a_b: expected string, but found the wire type 0");
    REQUIRE(tried.encode("{'m':{'true':{'r':[1.5]}}}") ==
            "field m.true.r[0]: expected sint32, but found 1.5");
    REQUIRE(proto("confluent.type.Decimal d=1;", "confluent/type/decimal")
                .readable("{'d':{'value':'BNI=','scale':2}}") == "{'d':12.34}");
}

TEST_CASE("An index counts the entries of maps that the text spells out") {
    const auto codec =
        proto(
            "map<bool,M> a=1; repeated BEntry b=2;"
            "message BEntry { option map_entry=true; bool key=1; M value=2; }"
            "message Paid { int32 n=1; int32 tip=2; } message Refunded { int32 n=1; }")
            .schema.codec;
    REQUIRE(codec->find_message("M.Paid").value() == MessageIndexes{0, 1});
    REQUIRE(codec->type_name({0, 2}, "\x08\1") == "M.Refunded");
    REQUIRE(codec->type_name({0, 2}, "\x18\1") == "M.Refunded");
    // These were counted with all entries, or with none.
    REQUIRE(codec->type_name({0, 2}, "\x10\1") == "M.Paid");
    REQUIRE(codec->type_name({0, 3}, "") == "M.Refunded");
    REQUIRE(codec->type_name({0, 0}, "") == "M.Paid");
    REQUIRE(!codec->decode("", {0, 4}, {}));
}

TEST_CASE("Protobuf merges messages, and keeps the last member of a oneof") {
    const Tried tried = proto("M m=1; oneof o { int32 a=2; int32 b=3; } optional int32 c=4;");
    REQUIRE(tried.decode("\x0a\2\x10\1\x0a\2\x20\2\x18\1\x10\2") == "{'m':{'a':1,'c':2},'a':2}");
    REQUIRE(tried.encode("{'a':1,'b':2}") == "field b: it cannot be set together with a");
    std::string nested;
    for (int level = 0; level < 200; ++level) {
        std::string head = "\x0a";
        append_varint(head, nested.size());
        nested.insert(0, head);
    }
    REQUIRE_THAT(tried.decode(nested), Contains("100 levels"));
    REQUIRE_THAT(tried.decode(std::string(100'000, '\x0b')), Contains("100 levels"));
    REQUIRE(!decode_without_schema(nested, 10'000));
}

TEST_CASE("proto2 has groups, defaults and required fields") {
    const Tried tried(
        "PROTOBUF",
        "message M { optional group G=1 { required int32 n=2; } optional int32 d=3 [default=7]; }");
    REQUIRE(tried.encode("{'g':{'n':1}}") == "\x0b\x10\1\x0c");
    REQUIRE(tried.standard("{'g':{'n':1}}") == "{'g':{'n':1},'d':7}");
    REQUIRE(tried.decode("\x0b\x0c") == "field g.n: it is required, but missing");
    REQUIRE(tried.encode("{'g':{}}") == "field g.n: it is required, but missing");
    REQUIRE(!tried.schema.codec->decode("", {0, 1}, {}));
}

TEST_CASE("Without a schema, Protobuf fields are shown by number") {
    REQUIRE(decode_without_schema("\x08\x96\1\x12\2hi\x1a\4\x08\1\x08\2\x22\1\xff", 100) ==
            R"({"1":150,"2":"hi","3":{"1":[1,2]},"4":"/w=="})");
    REQUIRE(!decode_without_schema("\x12\5hi", 100));
    REQUIRE(!decode_without_schema("\x12\2hi", 5));
}

TEST_CASE("JSON keeps its numbers, and a fault names its field") {
    const Tried tried(
        "JSON",
        "{'type':'object','additionalProperties':false,'required':['n'],'properties':{'n':{'minimum':0},"
        "'l':{'items':{'oneOf':[{'type':'null'},{'$ref':'#'}]}}}}");
    REQUIRE(tried.decode("{\"n\": 0.12345678901234567890,\n\"l\": \"\\u00e9 \\\\\"}") ==
            "{'n':0.12345678901234567890,'l':'é \\\\'}");
    REQUIRE(tried.encode("{'n':1,'l':[null,{'n':-1}]}") ==
            "field l[1].n: expected at least 0, but found -1");
    REQUIRE(tried.encode("{'n':1,'x':1}") == "field x: the schema does not allow it");
    REQUIRE(tried.decode("{}") == "field n: it is required, but missing");
    REQUIRE(tried.decode("{}", {.validates = false}) == "{}");
    REQUIRE_THAT(tried.decode("{\"n\":1}\0\""s), Contains("zero byte"));
}

}  // namespace
}  // namespace millrace::registry::decoding_test
