#include "registry/avro/avro.h"

#include <fmt/format.h>

namespace millrace::registry::avro_test {
namespace {

// The tests write JSON with single quotes.
std::string json(std::string text) {
    std::ranges::replace(text, '\'', '"');
    return text;
}

std::string record(std::string_view fields, std::string_view name = "R") {
    return fmt::format("{{'type':'record','name':'{}','fields':[{}]}}", name, fields);
}

std::string field_of(std::string_view type, std::string_view rest = "") {
    return record(fmt::format("{{'name':'f','type':{}{}}}", type, rest));
}

// The pattern for each number below the count, with commas between. {1} is the next number.
std::string repeated(int count, std::string_view pattern) {
    std::string text;
    for (int at = 0; at < count; ++at) {
        text += (at == 0 ? "" : ",") + fmt::format(fmt::runtime(pattern), at, at + 1);
    }
    return text;
}

// The canonical text or the error, with single quotes.
std::string parsed(const std::string& text, const std::vector<Referenced>& references = {}) {
    const auto schema = parse_avro(json(text), references);
    std::string out = schema ? (*schema)->canonical() : schema.error().to_string();
    std::ranges::replace(out, '"', '\'');
    return out;
}

// "place rule;" for each incompatibility, or the error.
std::string faults(const std::string& reader, const std::string& writer) {
    const auto a = parse_avro(json(reader), {});
    const auto b = parse_avro(json(writer), {});
    REQUIRE((a && b));
    const auto found = (*a)->check_reads(**b, {});
    if (!found) {
        return found.error().to_string();
    }
    std::string out;
    for (const Incompatibility& each : *found) {
        out += each.place + " " + each.rule + ";";
    }
    return out;
}

}  // namespace

TEST_CASE("Avro's canonical text is Java's") {
    REQUIRE(parsed("/* a */ {'type':'string','doc':'//'} // b") == "'string'");
    REQUIRE(parsed("{'z':1.50,'aliases':['a.Q','b.P'],'fields':[{'p':1,'aliases':['g'],"
                   "'order':'IGNORE','default':'1','doc':'d','type':'float','name':'f'},"
                   "{'name':'n','type':['a.R',{'type':'fixed','name':'a.F','size':1}],"
                   "'order':'ascending'}],'doc':'e','name':'a.R','type':'record'}") ==
            "{'type':'record','name':'R','namespace':'a','doc':'e','fields':[{'name':'f',"
            "'type':'float','doc':'d','default':1.0,'order':'ignore','aliases':['g'],'p':1},"
            "{'name':'n','type':['R',{'type':'fixed','name':'F','size':1}]}],'z':1.5,"
            "'aliases':['Q','b.P']}");
    REQUIRE(parsed("['F',{'type':'map','values':{'type':'fixed','name':'F','size':1}}]") ==
            "[{'type':'fixed','name':'F','size':1},{'type':'map','values':'F'}]");
}

TEST_CASE("Avro's normalized text sorts properties, and nothing else") {
    const auto schema = parse_avro(
        json(record("{'name':'b','type':'int','z':{'y':1,'x':2},'a':0},{'name':'a','type':'int'}")),
        {});
    REQUIRE((*schema)->normalized() ==
            json(record(
                "{'name':'b','type':'int','a':0,'z':{'x':2,'y':1}},{'name':'a','type':'int'}")));
}

TEST_CASE("Avro's referenced types are printed by name") {
    const std::string fixed = "{'type':'fixed','name':'a.F','size':1}";
    const std::vector<Referenced> references = {{"a.F", json(fixed)}};
    REQUIRE(parsed(field_of("'a.F'"), references) == field_of("'a.F'"));
    REQUIRE(parsed(field_of(fixed), references) == field_of("'a.F'"));
    REQUIRE(parsed("'int'", {{"a.F", "{"}}).starts_with("reference 'a.F': line 1"));
}

TEST_CASE("A refusal of an Avro schema names the place and the fault") {
    const std::vector<std::pair<std::string, std::string>> cases = {
        {"/*\n*/ [1,]", "line 2, column 6"},
        {field_of("'Strng'"), "record 'R', field 'f': the type 'Strng' is not defined"},
        {field_of("'array'"), "'array' is not a type by itself"},
        {field_of("'string'", ",'default':null"), "field 'f': the default null is not a value"},
        {field_of("'int'", ",'default':2147483648"), "the default 2147483648 is not a value"},
        {field_of("'R'", ",'default':{}"), "the default is endless"},
        {field_of("['int','int']"), "field 'f': a union has the branch int twice"},
        {field_of("[['int']]"), "a union contains another union"},
        {field_of("'int'", ",'order':'up'"), "'order' must be"},
        {field_of(record("")), "'R' is defined a second time"},
        {record("{'name':'a','type':'int'},{'name':'a','type':'int'}"), "field 'a' occurs twice"},
        {record("", "a-b.R"), "the namespace 'a-b' is not valid"},
        {record("", "a\\nb"), "the name 'a\\nb' is not valid"},
        {record("", "a\\u20ac"), "is not valid"},
        {record("", "int"), "that of a primitive type"},
        {"{'type':'enum','name':'E','symbols':['A'],'default':'B'}", "not one of the symbols"},
        {"{'type':'fixed','name':'F','size':-1}", "fixed 'F': a fixed needs a 'size'"},
    };
    for (const auto& [text, message] : cases) {
        REQUIRE_THAT(parsed(text), Catch::Contains(message));
    }
}

TEST_CASE("A stored Avro schema may have wrong names and defaults") {
    const std::string text = json(record("{'name':'a-b','type':'string','default':null}"));
    REQUIRE(!parse_avro(text, {}));
    REQUIRE((*parse_stored_avro(text, {}))->canonical() == text);
}

TEST_CASE("An incompatibility of Avro schemas names the field and the rule") {
    const auto items = [](std::string_view type) {
        return field_of(
            fmt::format("['null',{{'type':'array','items':{}}}]",
                        record(fmt::format("{{'name':'price','type':{}}}", type), "I")));
    };
    REQUIRE(faults(items("'double'"), items("'int'")).empty());
    REQUIRE(faults(items("'int'"), items("'long'")) == "R.f[].price TYPE_MISMATCH;");
    REQUIRE(faults(field_of("'int'"), record("")) == "R.f READER_FIELD_MISSING_DEFAULT_VALUE;");
    REQUIRE(faults(field_of("'int'", ",'default':1"), record("")).empty());
    REQUIRE(faults(field_of("['null']"), field_of("['null','R']")) == "R.f MISSING_UNION_BRANCH;");
    REQUIRE(faults(record("", "a.R"), record("", "b.R")).empty());
    REQUIRE(
        faults("{'type':'fixed','name':'F','size':1}", "{'type':'fixed','name':'G','size':2}") ==
        "F NAME_MISMATCH;F FIXED_SIZE_MISMATCH;");
    const std::string two = "{'type':'enum','name':'E','symbols':['A','B']}";
    REQUIRE(faults("{'type':'enum','name':'E','symbols':['A']}", two) == "E MISSING_ENUM_SYMBOLS;");
    REQUIRE(faults("{'type':'enum','name':'E','symbols':['A'],'default':'A'}", two).empty());
    const std::string renamed = field_of("'int'", ",'aliases':['g']");
    REQUIRE(faults(renamed, record("{'name':'g','type':'int'}")).empty());
    REQUIRE(faults(renamed, record("{'name':'g','type':'int'},{'name':'f','type':'int'}")) ==
            "R.f AMBIGUOUS_FIELD_ALIAS;");
    const std::string many =
        faults(record(repeated(30, "{{'name':'f{0}','type':'int'}}")), record(""));
    REQUIRE(std::ranges::count(many, ';') == 20);
}

TEST_CASE("Avro schemas above a limit are refused") {
    REQUIRE(parsed(std::string(4 << 20, ' ') + "'int'").contains("more than 4194304 bytes"));
    REQUIRE(parsed("[" + std::string(250'000, ',')).contains("more than 250000 JSON values"));
    REQUIRE(parsed(std::string(129, '[')).contains("nested too deeply"));
    REQUIRE(parsed(record("", std::string(1'025, 'a'))).contains("more than 1024 bytes"));

    // Each record uses the next one, so the canonical text would nest them all.
    const std::string chain =
        repeated(60, "{{'type':'record','name':'R{0}','fields':[{{'name':'f','type':'R{1}'}}]}}");
    REQUIRE(parsed("[" + chain + "," + record("", "R60") + "]").ends_with("(too_large)"));

    // The default of the last record stands for 2^40 values.
    const std::string doubling = repeated(
        40,
        "{{'type':'record','name':'R{1}','fields':[{{'name':'a','type':'R{0}','default':{{}}}},"
        "{{'name':'b','type':'R{0}','default':{{}}}}]}}");
    REQUIRE(
        parsed("[" + record("", "R0") + "," + doubling + "]").contains("more than 5000000 steps"));
}

TEST_CASE("A comparison of Avro schemas is bounded") {
    const std::string events =
        "[" + repeated(800, "{{'type':'record','name':'R{0}','fields':[]}}") + "]";
    REQUIRE(faults(events, events).empty());

    const std::string chain =
        "[" + record("", "R0") + "," +
        repeated(1'100,
                 "{{'type':'record','name':'R{1}','fields':[{{'name':'f','type':'R{0}'}}]}}") +
        "]";
    const std::string unused = "{'name':'all','type':" + chain + ",'default':{}}";
    const std::string reader = record(unused + ",{'name':'last','type':'R1100'}");
    std::string writer = reader;
    writer.replace(writer.find("all"), 3, "any");
    REQUIRE(faults(reader, writer).ends_with("1000 levels of types (too_large)"));
}

}  // namespace millrace::registry::avro_test
