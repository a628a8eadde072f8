#include <nlohmann/json.hpp>

#include "lib/base/enum_names.h"
#include "lib/base/json.h"
#include "lib/base/json_path.h"
#include "lib/base/json_writer.h"

namespace millrace::json_members_test {

TEST_CASE("Members are written in the order of the calls") {
    const std::vector<std::string> words{"1", "2"};
    ObjectText out;
    out.text("z", "\"\x1f").number("a", -1).json("left out", "").shown("none", std::nullopt);
    REQUIRE(out.close() == R"({"z":"\"\u001F","a":-1,"none":null})");
    out.shown_list("s", words).json_list("j", words).numbers("n", {}).members_of(R"({"m":1})");
    REQUIRE(out.close() == R"({"s":["1","2"],"j":[1,2],"n":[],"m":1})");
    REQUIRE(out.close() == "{}");
}

TEST_CASE("Bytes that are not UTF-8 are shown as valid JSON") {
    REQUIRE(read_json(ObjectText().shown("k", "a\xff").close()).has_value());
}

TEST_CASE("A path into JSON of another shape gives the default") {
    const nlohmann::json root = json_or_null(R"({"a":{"b.c":"x","n":7,"t":true},"list":[1]})");
    REQUIRE(text_at(root, {"a", "b.c"}) == "x");
    REQUIRE(number_at(root, {"a", "n"}) == 7);
    REQUIRE(flag_at(root, {"a", "t"}));
    REQUIRE(view_at(root, {"a", "n"}).empty());
    REQUIRE(number_at(root, {"a", "b.c"}, -1) == -1);
    REQUIRE_FALSE(flag_at(root, {"a", "n"}));
    REQUIRE(value_at(root, {"list", "0", "deeper"}).is_null());
}

TEST_CASE("A word of a later release names the unknown value of an enum") {
    enum class Door { open, closed, unknown };
    constexpr std::string_view kNames[] = {"open", "closed"};
    REQUIRE(enum_named<Door>(kNames, "closed") == Door::closed);
    REQUIRE(enum_named<Door>(kNames, "ajar") == Door::unknown);
}

}  // namespace millrace::json_members_test
