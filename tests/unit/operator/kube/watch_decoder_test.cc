#include "operator/kube/watch_decoder.h"

#include <nlohmann/json.hpp>

#include "operator/kube/json_text.h"

namespace watch_decoder_test {

using namespace millrace::kube_operator::kube;
using millrace::Errc;

TEST_CASE("Each type of event is told apart") {
    auto added = decode_watch_line(
        R"({"type":"ADDED","object":{"metadata":{"name":"a","resourceVersion":"7"}}})");
    REQUIRE(added);
    REQUIRE(added->kind == WatchEventKind::added);
    REQUIRE(name_of(*added->object).name == "a");
    auto gone = decode_watch_line(
        R"({"type":"DELETED","object":{"metadata":{"name":"a","resourceVersion":"8"}}})");
    REQUIRE(gone->kind == WatchEventKind::deleted);
    auto mark =
        decode_watch_line(R"({"type":"BOOKMARK","object":{"metadata":{"resourceVersion":"90"}}})");
    REQUIRE(mark->kind == WatchEventKind::bookmark);
    REQUIRE(text_at(*mark->object, {"metadata", "resourceVersion"}) == "90");
}

TEST_CASE("410 asks for a new list and other errors for a pause") {
    auto gone = decode_watch_line(
        R"({"type":"ERROR","object":{"kind":"Status","code":410,"message":"too old"}})");
    REQUIRE(gone.error().code == Errc::not_found);
    REQUIRE(gone.error().message == "too old");
    auto busy = decode_watch_line(R"({"type":"ERROR","object":{"kind":"Status","code":500}})");
    REQUIRE(busy.error().code == Errc::busy);
}

TEST_CASE("Lines that are no events are malformed") {
    for (const char* line : {"", "[]", "{\"type\":\"ADDED\"}", R"({"type":"ADDED","object":{}})",
                             R"({"type":"GONE","object":{"metadata":{"resourceVersion":"1"}}})"}) {
        INFO(line);
        REQUIRE(decode_watch_line(line).error().code == Errc::malformed);
    }
}

TEST_CASE("JSON that is nested too deeply is refused") {
    REQUIRE_FALSE(parse_json(std::string(500, '[') + std::string(500, ']')));
    // Brackets in a text are no nesting, and hide none.
    REQUIRE(parse_json(R"(["\")" + std::string(500, '[') + R"("])"));
    REQUIRE_FALSE(parse_json(R"(["\\",)" + std::string(500, '[') + std::string(501, ']')));
}

}  // namespace watch_decoder_test
