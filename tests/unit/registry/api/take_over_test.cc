// What a team brings along from Confluent's registry: its clients' texts, its history and settings.
#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "registry/json_schema/json_schema.h"
#include "registry/protobuf/protobuf.h"
#include "tests/support/memory_registry.h"

namespace millrace::registry::take_over_test {

TEST_CASE("No stored level of the default context is lost to the other contexts") {
    const auto [of_default, of_all, wanted] =
        GENERATE(table<std::string, std::string, std::string>({
            {"NONE", "", "BACKWARD"},
            {"FULL", "", "FULL"},
            {"FORWARD", "", "FORWARD"},
            {"", "NONE", "NONE"},
            {"NONE", "FORWARD", "FORWARD"},
            {"FULL", "NONE", "FULL"},
            {"FORWARD", "BACKWARD", "FULL"},
            {"BACKWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE"},
        }));
    testing::MemoryRegistry memory;
    const auto store = [&](const char* subject, const std::string& level) {
        const std::string value = fmt::format(R"({{"compatibilityLevel":"{}"}})", level);
        return level.empty() || memory.append({Key{KeyType::config, subject}.to_string(), value});
    };
    const auto has_level = [&](const std::string& subject, const std::string& level) {
        return memory.ask("GET /config/" + subject + "?defaultToGlobal=true")
            .body.contains('"' + level + '"');
    };
    REQUIRE(store("", of_default));
    REQUIRE(store(":.__GLOBAL:", of_all));
    REQUIRE(has_level(":.prod:a", wanted));
    REQUIRE(has_level("a", of_default.empty() ? of_all : of_default));
    REQUIRE(store(":.prod:", "NONE"));
    REQUIRE(has_level(":.prod:a", "NONE"));
}

TEST_CASE("Protobuf fields that differ only in underscores keep their names in records") {
    const auto codec =
        make_protobuf_codec(R"(syntax = "proto3"; message M { int32 id = 1; int32 _id = 2; })", {});
    REQUIRE(codec);
    REQUIRE((*codec)->encode(R"({"id":1,"_id":2})", {.indexes = {0}}).value() ==
            "\x08\x01\x10\x02");
}

TEST_CASE("A stored $ref finds definitions under $defs, so their changes are compared") {
    const auto with = [](const std::string& type) {
        return parse_stored_json(
                   R"({"$ref":"#/$defs/a","definitions":{"a":{"type":")" + type + R"("}}})", {})
            .value();
    };
    REQUIRE(with("number")->check_reads(*with("integer"), {})->empty());
    REQUIRE(!with("string")->check_reads(*with("integer"), {})->empty());
}

}  // namespace millrace::registry::take_over_test
