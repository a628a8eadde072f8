#include "registry/protobuf/protobuf.h"

#include <array>
#include <catch2/catch.hpp>
#include <string>
#include <vector>

namespace millrace::registry::protobuf_test {

using Catch::Contains;
using References = std::vector<Referenced>;

const std::string kProto3 = "syntax = \"proto3\";\n";

std::unique_ptr<const Schema> parsed(const std::string& text, const References& references = {}) {
    auto schema = parse_protobuf(text, references);
    INFO((schema ? "" : schema.error().message));
    REQUIRE(schema.has_value());
    return std::move(*schema);
}

std::string refusal(const std::string& text, const References& references = {}) {
    const auto schema = parse_protobuf(text, references);
    REQUIRE_FALSE(schema.has_value());
    return schema.error().to_string();
}

std::string repeat(const std::string& text, int count) {
    std::string all;
    for (int i = 0; i < count; ++i) {
        all += text;
    }
    return all;
}

// The rules that a change of the message M breaks.
std::string rules(const std::string& before, const std::string& after) {
    const auto schema = [](const std::string& body) {
        return parsed("message A {} message B {} enum E { X = 0; } message M { " + body + " }");
    };
    const auto found = schema(after)->check_reads(*schema(before), {});
    std::string names;
    for (const Incompatibility& one : found.value()) {
        names += (names.empty() ? "" : " ") + one.rule;
    }
    return names;
}

TEST_CASE("Protobuf text and its descriptor have one canonical text") {
    const auto schema = parsed(kProto3 + R"(
        import "confluent/meta.proto"; package shop;  // a comment
        message Z { map<string, A> b = 2; message In {}
          optional string a = 1 [(confluent.field_meta).tags = "PII", json_name = "a",
            (confluent.field_meta).doc = 'é', debug_redact = true]; }
        message A {})");
    REQUIRE(schema->canonical() == R"(syntax = "proto3";
package shop;

import "confluent/meta.proto";

message Z {
  map<string, .shop.A> b = 2;
  optional string a = 1 [debug_redact = true, (confluent.field_meta) = { doc: "é", tags: ["PII"] }];
  message In {
  }
}

message A {
}
)");
    REQUIRE(parsed(schema->in_format("serialized"))->canonical() == schema->canonical());
}

TEST_CASE("Normalizing Protobuf sorts fields, and keeps the indexes of messages and the default") {
    const auto schema = parsed(R"(message M { map<int32, bool> b = 2; message In {}
        map<int32, bool> a = 1; enum E { C = 3; B = 2; A = 1; } })");
    REQUIRE(schema->normalized() == R"(syntax = "proto2";

message M {
  map<int32, bool> a = 1;
  message In {
  }
  map<int32, bool> b = 2;
  enum E {
    C = 3;
    A = 1;
    B = 2;
  }
}
)");
}

TEST_CASE("The name of a Protobuf option gets a leading dot if it is shadowed") {
    CHECK_THAT(parsed(R"(package a.confluent; import "confluent/meta.proto";
                         option (.confluent.file_meta).doc = "x";)")
                   ->canonical(),
               Contains("option (.confluent.file_meta) = "));
}

TEST_CASE("A faulty Protobuf schema is refused with the place and the reason") {
    CHECK_THAT(refusal(kProto3 + "message M { int32 a = 1 }"), Contains("line 2, column 25: Exp"));
    CHECK_THAT(refusal(kProto3 + "message M { N a = 1; }"),
               Contains("line 2, column 13: M.a: \"N\" is not defined"));
    CHECK_THAT(refusal("import \"a.proto\";"), Contains("no reference has that name"));
    CHECK_THAT(refusal("import \"a\";", {{"a", "message {"}}), Contains("in the import a: line 1"));
    CHECK_THAT(refusal("import \"a\";", {{"a", "import \"a\";"}}), Contains("imports itself"));
    CHECK_THAT(refusal("edition = \"2023\";"), Contains("editions") && Contains("(unsupported)"));
    CHECK_THAT(refusal("message M { reserved 9 to 2; }"), Contains("ends before it starts"));
    CHECK_THAT(refusal("abcd"), Contains("neither"));
    CHECK_THAT(refusal(" \n"), Contains("empty"));
}

TEST_CASE("The nesting of Protobuf text is limited before it is parsed") {
    REQUIRE(parsed(repeat("message M {", 31) + repeat("}", 31) + "//" + repeat("{", 100)));
    CHECK_THAT(refusal(repeat("message M {", 1000)), Contains("deeper than 64"));
    CHECK_THAT(refusal("option (a) = {" + repeat("a <", 1000)), Contains("deeper than 64"));
    CHECK_THAT(refusal(repeat("message M { >", 1000)), Contains("deeper than 64"));
    CHECK_THAT(refusal("option (a)" + repeat(".b", 1000) + " = 1;"), Contains("64 parts"));
}

TEST_CASE("Protobuf fields are compared by number") {
    const std::string pair = "optional int32 a = 1; optional int32 b = 2;";
    const std::string oneof = "oneof o { int32 a = 1; int32 b = 2; }";
    const std::string half = "oneof o { int32 a = 1; } optional int32 b = 2;";
    const std::vector<std::array<std::string, 3>> changes = {
        {pair, "optional E renamed = 1; optional string c = 3;", ""},
        {"optional string a = 1;", "repeated bytes a = 1;", ""},
        {"map<int32, A> a = 1;", "map<int64, A> b = 1;", ""},
        {"map<int32, A> a = 1;", "", ""},
        {pair, half, ""},
        {oneof, pair, ""},
        {oneof, "oneof p { int32 a = 1; int32 b = 2; int32 c = 3; }", ""},
        {"message In {}", "", "MESSAGE_REMOVED"},
        {pair, "optional sint32 a = 1;", "FIELD_SCALAR_KIND_CHANGED"},
        {"map<int32, A> a = 1;", "map<string, A> a = 1;", "FIELD_SCALAR_KIND_CHANGED"},
        {"optional bytes a = 1;", "optional A a = 1;", "FIELD_KIND_CHANGED"},
        {"optional A a = 1;", "optional B a = 1;", "FIELD_NAMED_TYPE_CHANGED"},
        {"", "required A a = 1;", "REQUIRED_FIELD_ADDED"},
        {"optional A a = 1;", "required A a = 1;", "REQUIRED_FIELD_ADDED"},
        {"required A a = 1;", "", "REQUIRED_FIELD_REMOVED"},
        {"required A a = 1;", "optional A a = 1;", "REQUIRED_FIELD_REMOVED"},
        {pair, "repeated int32 a = 1;", "FIELD_NUMERIC_LABEL_CHANGED"},
        {oneof, half, "ONEOF_FIELD_REMOVED"},
        {pair, oneof, "MULTIPLE_FIELDS_MOVED_TO_ONEOF"},
        {half, oneof, "FIELD_MOVED_TO_EXISTING_ONEOF"}};
    for (const auto& [before, after, wanted] : changes) {
        INFO(before << " becomes " << after);
        REQUIRE(rules(before, after) == wanted);
    }
    REQUIRE(parsed("package a;")->check_reads(*parsed("package b;"), {})->at(0).rule ==
            "PACKAGE_CHANGED");
}

TEST_CASE("A change in an imported Protobuf message is found, and names its field") {
    const auto with = [](const std::string& type) {
        return parsed(kProto3 + "import \"p\"; message M { P p = 1; }",
                      {{"p", kProto3 + "message P { P next = 1; " + type + " price = 2; }"}});
    };
    const auto found = with("string")->check_reads(*with("double"), {});
    REQUIRE(found->size() == 1);
    REQUIRE(found->front().to_string() ==
            "P.price: field 2 is double in the writer's schema and string in the reader's "
            "(FIELD_SCALAR_KIND_CHANGED)");
}

TEST_CASE("Confluent's options need no import, as in the schemas of Kafka Connect") {
    const std::string body = R"(message Value { int32 age = 1 [(confluent.field_meta) = {
        params: [{ key: "connect.type", value: "int16" }] }]; })";
    const std::string complete = kProto3 + "import \"confluent/meta.proto\";" + body;
    REQUIRE(parsed(kProto3 + body)->canonical() == parsed(complete)->canonical());
    CHECK_THAT(refusal(kProto3 + "option (confluent.other) = 1;"), Contains("(confluent.other)"));
}

TEST_CASE("Confluent's variant type and the rules of its options are built in") {
    const auto schema = parsed(kProto3 + R"(
        import "confluent/meta.proto"; import "confluent/type/variant.proto";
        message M { confluent.type.Variant v = 1 [(confluent.field_meta) = {
          rules: [{ name: "n", expr: "true" }] }]; })");
    CHECK_THAT(schema->canonical(), Contains(R"(rules: [{ name: "n", expr: "true" }])"));
}

TEST_CASE("A Protobuf file that only has a public import is compared by that import") {
    const std::string wrapper = "import public \"a.proto\";";
    const auto before = parsed(wrapper, {{"a.proto", "message A { optional int32 a = 1; }"}});
    const auto after = parsed(wrapper, {{"a.proto", "message A { optional string a = 1; }"}});
    REQUIRE(before->check_reads(*before, {}).value().empty());
    const auto found = after->check_reads(*before, {}).value();
    REQUIRE(found.size() == 1);
    REQUIRE(found.front().rule == "FIELD_SCALAR_KIND_CHANGED");
}

TEST_CASE("The entry of a map stays a message if it came as one and a nested message follows") {
    for (const std::string& syntax : {kProto3, std::string()}) {
        const auto text = parsed(
            syntax + "message A { map<string, A> m = 1; message B { map<bool, A> n = 1; } }");
        REQUIRE(text->stored_spelling().empty());
        const std::string stored = parsed(text->in_format("serialized"))->stored_spelling();
        CHECK_THAT(stored, Contains("repeated .A.MEntry m = 1;") && Contains("map<bool, .A> n"));
        REQUIRE(stored.find("message MEntry") < stored.find("message B"));
        REQUIRE(parsed(stored)->stored_spelling() == stored);
        REQUIRE(parsed(stored)->canonical() == text->canonical());
    }
}

}  // namespace millrace::registry::protobuf_test
