#include "registry/json_schema/json_schema.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "registry/json_schema/bounds.h"
#include "registry/json_schema/uri.h"

namespace millrace::registry::json_schema_test {

namespace {

using References = std::vector<Referenced>;

// The schemas of these tests have single quotes. A leading @ stands for draft 2020-12.
std::string spelled(std::string text) {
    if (text.starts_with("@{")) {
        text.replace(0, 2, "{'$schema':'https://json-schema.org/draft/2020-12/schema',");
    }
    std::ranges::replace(text, '\'', '"');
    return text;
}

std::string error_of(const std::string& text, const References& references = {}) {
    const auto schema = parse_json_schema(spelled(text), references);
    return schema ? "" : schema.error().to_string();
}

Result<std::vector<Incompatibility>> compared(const std::string& writer, const std::string& reader,
                                              bool is_lenient = false,
                                              const References& written = {},
                                              const References& read = {}) {
    const auto old_schema = TRY(parse_json_schema(spelled(writer), written));
    return TRY(parse_json_schema(spelled(reader), read))->check_reads(*old_schema, {is_lenient});
}

// The place and the rule of each reason.
std::string verdict(const Result<std::vector<Incompatibility>>& found) {
    if (!found) {
        return found.error().to_string();
    }
    std::string text;
    for (const Incompatibility& reason : *found) {
        text += (text.empty() ? "" : ", ") + reason.place + " " + reason.rule;
    }
    return text;
}

// The wide schema reads the narrow one, and the reverse is refused with this verdict.
void check_widening(const std::string& narrow, const std::string& wide,
                    const std::string& reverse) {
    INFO(narrow << " and " << wide);
    REQUIRE(verdict(compared(narrow, wide)).empty());
    REQUIRE(verdict(compared(wide, narrow)) == reverse);
}

// Definitions 0 to `count`. Each is `link` with @ replaced by a $ref to the next, and the last is `end`.
std::string chain(std::size_t count, const std::string& link, const std::string& end) {
    std::string text = "{'$ref':'#/definitions/0','definitions':{";
    for (std::size_t at = 0; at < count; ++at) {
        text += fmt::format("'{}':", at);
        for (const char c : link) {
            text +=
                c == '@' ? fmt::format("{{'$ref':'#/definitions/{}'}}", at + 1) : std::string(1, c);
        }
        text += ',';
    }
    return text + fmt::format("'{}':{}}}}}", count, end);
}

}  // namespace

TEST_CASE("A JSON Schema's canonical text is compact, and its normalized text has sorted keys") {
    const auto schema = parse_json_schema(
        spelled("{ 'type': 'object', 'required': ['b', 'a'],\n'x': {'b': 1.50, 'a': 1} }"), {});
    REQUIRE((*schema)->canonical() ==
            spelled("{'type':'object','required':['b','a'],'x':{'b':1.50,'a':1}}"));
    REQUIRE((*schema)->normalized() ==
            spelled("{'required':['b','a'],'type':'object','x':{'a':1,'b':1.50}}"));
}

TEST_CASE("A faulty JSON Schema is refused with the place and the reason") {
    const std::vector<std::pair<std::string, std::string>> cases = {
        {"{'type':}", "the schema is not valid JSON: line 1, column 9"},
        {"'string'", "#: a schema must be an object"},
        {"{'properties':{'a':{'type':'int'}}}", "#/properties/a/type: \"int\" is not a type"},
        {"{'definitions':{'a':{'required':true}}}",
         "#/definitions/a/required: it must be an array"},
        {"{'minLength':-1}", "#/minLength: it must be an integer"},
        {"{'multipleOf':0}", "#/multipleOf: it must be a number above 0"},
        {"{'exclusiveMinimum':true}",
         "#/exclusiveMinimum: it must be a number; true and false need"},
        {"{'anyOf':[]}", "#/anyOf: it must be an array of one or more"},
        {"{'pattern':'(a'}", "#/pattern: '(a' is not a regular expression"},
        {"@{'items':[{}]}", "#/items: in draft 2020-12 it must be one schema"},
        {"{'$schema':'http://json-schema.org/draft-03/schema#'}", "#/$schema: the draft"},
        {"{'$ref':'#/definitions/a'}", "#/$ref: '#/definitions/a' leads nowhere"},
        {"{'$ref':'#a'}", "#/$ref: '#a' leads nowhere"},
        {"{'$ref':'https://example.com/a'}",
         "#/$ref: 'https://example.com/a' is not among the references"},
        {"{'anyOf':[{'$ref':'#'}]}", "#: it refers to itself for the same value"},
    };
    for (const auto& [text, start] : cases) {
        REQUIRE(error_of(text).substr(0, start.size()) == start);
    }
    REQUIRE(
        error_of("{'$ref':'a'}", {{"a", spelled("{'type':1}")}}).starts_with("a#/type: 1 is not"));
    REQUIRE(error_of("{}", {{"a", "{}"}, {"a", "true"}}).starts_with("two different schemas"));
}

TEST_CASE("The address of a $ref is resolved against its base") {
    using json_schema::resolve_address;
    REQUIRE(resolve_address("http://a/b/c/d?q", "../g") == "http://a/b/g");
    REQUIRE(resolve_address("http://a/b/c/d", "../../../g") == "http://a/g");
    REQUIRE(resolve_address("http://a/b/c/d", "/g") == "http://a/g");
    REQUIRE(resolve_address("http://a/b", "//c/d") == "http://c/d");
    REQUIRE(resolve_address("http://a", "./g") == "http://a/g");
    REQUIRE(resolve_address("http://a/b", "urn:x:y") == "urn:x:y");
    REQUIRE(resolve_address("", "http://a/b/../../c") == "http://a/c");
    REQUIRE(resolve_address("a/b", "../../c") == "../c");
    REQUIRE(resolve_address("", "./a.json") == "a.json");
}

TEST_CASE("A $ref follows pointers, anchors, ids and registered references") {
    const std::string any = "{'type':['string','null']}";
    for (const char* text :
         {"{'$ref':'#/definitions/a~1b%20c','definitions':{'a/b c':{'type':'string'}}}",
          "{'$ref':'#/x/1','x':[0,{'type':'string'}],'type':'ignored beside $ref'}",
          "{'$ref':'#a','definitions':{'a':{'$id':'#a','type':'string'}}}",
          "@{'$ref':'#a','$defs':{'a':{'$anchor':'a','type':'string'}}}",
          "@{'$id':'http://a/b/c','$ref':'d','$defs':{'a':{'$id':'/b/d','type':'string'}}}"}) {
        check_widening(text, any, "$ TYPE_NARROWED");
    }
    const std::string order = "{'properties':{'to':{'$ref':'address.json#/definitions/a'}}}";
    const auto address = [](const std::string& zip) {
        return References{{"zip", spelled(zip)},
                          {"address.json",
                           spelled("{'definitions':{'a':{'properties':{'zip':{'$ref':'zip'}}}}}")}};
    };
    REQUIRE(verdict(compared(order, order, false, address(any), address("{'type':'string'}"))) ==
            "$.to.zip TYPE_NARROWED");
}

TEST_CASE("Wider types, enums and bounds pass, and narrower ones name their rule") {
    check_widening("{'type':'integer'}", "{'type':'number'}", "$ TYPE_NARROWED");
    check_widening("{'enum':[1.0,'a']}", "{'enum':['b','a',1]}", "$ ENUM_ARRAY_NARROWED");
    check_widening("{'const':'ab'}", "{'type':'string','pattern':'^a'}", "$ ENUM_ADDED");
    check_widening("{'exclusiveMinimum':1}", "{'minimum':1}", "$ MINIMUM_INCREASED");
    check_widening("{'maximum':9007199254740992}", "{'maximum':9007199254740993}",
                   "$ MAXIMUM_DECREASED");
    check_widening(
        "{'$schema':'http://json-schema.org/draft-04/schema#','maximum':1,'exclusiveMaximum':true}",
        "{'maximum':1}", "$ MAXIMUM_DECREASED");
    check_widening("{'multipleOf':0.3}", "{'multipleOf':0.1}", "$ MULTIPLE_OF_CHANGED");
    check_widening("{'maxLength':3,'pattern':'a'}", "{}", "$ MAX_LENGTH_ADDED, $ PATTERN_ADDED");
    check_widening("{'items':{'minLength':2}}", "{'items':{'minLength':1}}",
                   "$[] MIN_LENGTH_INCREASED");
    check_widening("{'uniqueItems':true}", "true", "$ UNIQUE_ITEMS_ADDED");
    check_widening("{'items':[{},{'type':'null'}]}", "@{'prefixItems':[{}]}",
                   "$[1] ITEM_ADDED_TO_OPEN_CONTENT_MODEL");
    check_widening("{'contains':{'type':'integer'}}", "{'contains':{'type':'number'}}",
                   "$ CONTAINS_NARROWED");
    check_widening("{'not':{'type':'number'}}", "{'not':{'type':'integer'}}",
                   "$ NOT_TYPE_EXTENDED");
    check_widening("{'dependencies':{'a':['b']}}", "{}",
                   "$ DEPENDENCY_NARROWED, $.b REQUIRED_ATTRIBUTE_ADDED");
    check_widening("{'if':{'required':['a']},'then':{'required':['b','c']}}",
                   "{'if':{'required':['a']},'then':{'required':['b']}}",
                   "$ CONDITION_NARROWED, $.c REQUIRED_ATTRIBUTE_ADDED");
    REQUIRE(verdict(compared("{'pattern':'^a'}", "{'pattern':'^a|b'}")) == "$ PATTERN_CHANGED");
    REQUIRE(verdict(compared("{'const':'a'}", "{'pattern':'(?=a)'}")) == "$ VALUE_NOT_ACCEPTED");
    REQUIRE(
        verdict(compared("{'title':'a','format':'date'}", "{'title':'b','format':'uri'}")).empty());
}

TEST_CASE("Properties follow the content model, unless the policy is LENIENT") {
    const std::vector<std::vector<std::string>> cases = {
        {"{'properties':{'a':{'type':'string'}}}", "{}",
         "$.a PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL"},
        {"{'additionalProperties':false}", "{'properties':{'a':{}},'additionalProperties':false}",
         "$.a PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"},
        {"{'properties':{'xa':{'type':'integer'}},'patternProperties':{'^x':{'type':'number'}}}",
         "{'patternProperties':{'^x':{'type':'number'}}}",
         "$.xa PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"},
        {"{'additionalProperties':{'type':'null'}}",
         "{'properties':{'a':{}},'additionalProperties':{'type':'null'}}",
         "$.a PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"},
        {"@{'allOf':[{'properties':{'a':{}}}],'unevaluatedProperties':false}",
         "@{'allOf':[{'properties':{'a':{},'b':{}}}],'unevaluatedProperties':false}",
         "$.b PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"},
    };
    for (const auto& pair : cases) {
        check_widening(pair[0], pair[1], pair[2]);
        REQUIRE(verdict(compared(pair[1], pair[0], true)).empty());
    }
    REQUIRE(verdict(compared("{}", "{'properties':{'a':{'title':'empty'}}}")).empty());
    REQUIRE(verdict(compared("{}", "{'additionalProperties':false}", true)) ==
            "$ ADDITIONAL_PROPERTIES_REMOVED");
    REQUIRE(verdict(compared("{'anyOf':[{'properties':{'a':{'type':'null'}}},{'type':'null'}]}",
                             "{'properties':{'a':{'type':'string'}}}", true)) ==
            "$.a TYPE_NARROWED");
}

TEST_CASE("A new required property needs a default") {
    const std::string closed = "{'additionalProperties':false}";
    REQUIRE(
        verdict(compared(closed,
                         "{'properties':{'a':{'type':'string','default':''}},'required':['a']}"))
            .empty());
    const auto found =
        compared(closed, "{'properties':{'a':{'type':'string'}},'required':['a']}", true);
    REQUIRE(found->at(0).to_string() ==
            "$.a: the reader requires the property 'a' and has no default for it, but the "
            "writer may leave it out (REQUIRED_ATTRIBUTE_ADDED)");
}

TEST_CASE("Each branch of the writer needs a branch of the reader") {
    check_widening("{'type':'string'}", "{'oneOf':[{'type':'null'},{'type':'string'}]}",
                   "$ TYPE_NARROWED");
    check_widening("{'type':['null','string']}",
                   "{'anyOf':[{'type':'string'},{'type':'null'},{'type':'array'}]}",
                   "$ TYPE_CHANGED");
    check_widening("{'oneOf':[{'type':'null'},{'type':'string','maxLength':1}]}",
                   "{'oneOf':[{'type':'string','maxLength':2},{'type':'null'}]}",
                   "$ MAX_LENGTH_DECREASED");
    // Another kind of event may join, although an open object could match both.
    const std::string event = "{'type':'object','required':['a']}";
    REQUIRE(verdict(compared("{'oneOf':[" + event + "]}",
                             "{'oneOf':[{'type':'object','required':['b']}," + event + "]}"))
                .empty());
    REQUIRE(verdict(compared(event, "{'oneOf':[" + event + ",{}]}")) ==
            "$ ONE_OF_BRANCHES_OVERLAP");
    REQUIRE(verdict(compared("{'type':'number'}",
                             "{'oneOf':[{'type':'number'},{'type':'integer'}]}")) ==
            "$ ONE_OF_BRANCHES_OVERLAP");
    REQUIRE(verdict(compared("{'anyOf':[{'type':'string'},{'type':'array'}]}",
                             "{'anyOf':[{'type':'string'},{'type':'null'}]}")) ==
            "$ SUM_TYPE_NARROWED");
}

TEST_CASE("Recursive schemas are compared, and a failed assumption proves nothing") {
    check_widening("{'properties':{'next':{'$ref':'#'},'n':{'type':'integer'}}}",
                   "{'properties':{'next':{'$ref':'#'},'n':{'type':'number'}}}",
                   "$.n TYPE_NARROWED");
    // While the first branch of x is tried, b seems to fit. It does not, and y needs it.
    const auto schema = [](const std::string& type) {
        return "{'properties':{'x':{'anyOf':[{'$ref':'#/a'},{}]},'y':{'$ref':'#/b'}},'b':{'items':{'$ref':'#/a'}},"
               "'a':{'properties':{'b':{'$ref':'#/b'},'z':{'type':'" +
               type + "'}}}}";
    };
    std::string writer = schema("string");
    writer.replace(writer.find("{'anyOf'"), 29, "{'$ref':'#/a'}");
    REQUIRE(verdict(compared(writer, schema("array"))) == "$.y[].z TYPE_CHANGED");
}

TEST_CASE("A schema with many references to itself is compared once") {
    std::string start = "{'properties':{";
    for (int name = 0; name < 300; ++name) {
        start += fmt::format("'{}':{{'type':'object','allOf':[{{'$ref':'#'}}]}},", name);
    }
    check_widening(start + "'z':{'maxLength':1}}}", start + "'z':{}}}", "$.z MAX_LENGTH_ADDED");
}

TEST_CASE("A change that cannot be judged is refused") {
    const auto open = [](const std::string& more) {
        return "@{'anyOf':[{'properties':{'a':{}}},{}],'unevaluatedProperties':false" + more + "}";
    };
    REQUIRE(verdict(compared(open(""), open(",'title':'same'"))).empty());
    REQUIRE(verdict(compared(open(",'minProperties':1"), open(""))) ==
            "$ UNEVALUATED_NOT_COMPARABLE");
    const std::string list = spelled("{'$dynamicAnchor':'n','items':{'$dynamicRef':'#n'}}");
    const References two = {{"a", list}, {"b", list}};
    REQUIRE(verdict(compared("@{'$ref':'a'}", "@{'$ref':'a'}", false, two, two)).empty());
    REQUIRE(verdict(compared("@{'$ref':'a'}", "@{'$ref':'b'}", false, two, two)) ==
            "$ DYNAMIC_REF_NOT_COMPARABLE");
    REQUIRE(verdict(compared("@{'$ref':'a','$dynamicAnchor':'n','maxItems':1}",
                             "{'items':{'maxItems':1}}", false, two))
                .empty());
}

TEST_CASE("A JSON Schema and a comparison have limits") {
    using json_schema::kChainMax;
    REQUIRE(error_of(std::string(json_schema::kTextBytesMax + 1, ' '))
                .contains("bytes; use a smaller"));
    REQUIRE(error_of(std::string(json_schema::kValuesMax + 1, ',')).contains("commas"));
    REQUIRE(error_of(chain(kChainMax - 2, "@", "{}")).empty());
    REQUIRE(error_of(chain(kChainMax - 1, "@", "{}")).ends_with("(too_large)"));
    // What is unchanged takes no recursion, and what is shared is compared once.
    const std::string twice = "{'properties':{'a':@,'b':@}}";
    REQUIRE(verdict(compared(chain(1'000, twice, "{'type':'null'}"),
                             chain(1'000, twice, "{'type':'null'}")))
                .empty());
    REQUIRE(
        verdict(compared(chain(100, twice, "{'type':'null'}"), chain(100, twice, "{}"))).empty());
    REQUIRE(verdict(compared(chain(1'000, twice, "{'type':'null'}"), chain(1'000, twice, "{}")))
                .contains("400 levels of nesting"));
    REQUIRE(
        verdict(compared("{'const':'" + std::string(200'000, 'a') + "'}", "{'pattern':'a{900}b'}"))
            .contains("20000000 steps"));
    std::string names = "'0'";
    for (int name = 1; name < 30; ++name) {
        names += fmt::format(",'{}'", name);
    }
    REQUIRE(compared("{}", "{'required':[" + names + "]}")->size() == kIncompatibilitiesMax);
}

TEST_CASE("A $ref that ends with #/ means the whole schema") {
    const References user = {{"user.json", R"({"type":"string"})"}};
    const std::string reader = "{'$ref':'user.json#/'}";
    REQUIRE(verdict(compared("{'type':'string'}", reader, false, {}, user)).empty());
    REQUIRE(verdict(compared("{'type':'array'}", reader, false, {}, user)) == "$ TYPE_CHANGED");
}

TEST_CASE("With LENIENT, an unchanged branch does not hide a change of another branch") {
    const auto events = [](const std::string& properties) {
        return "{'oneOf':[{'type':'object','properties':{" + properties +
               "}},{'type':'object','properties':{'b':{'type':'string'}}}]}";
    };
    const std::string before = events("'a':{'type':'string'}");
    const std::string wider = events("'a':{'type':'string'},'c':{'type':'string'}");
    REQUIRE(verdict(compared(before, wider, true)).empty());
    REQUIRE(verdict(compared(before, events("'a':{'type':'integer'}"), true)) ==
            "$ SUM_TYPE_NARROWED, $.a TYPE_CHANGED");
}

}  // namespace millrace::registry::json_schema_test
