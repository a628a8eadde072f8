#include "lib/base/ordered_json.h"

#include <string>

namespace millrace::ordered_json_test {

namespace {

std::string printed(std::string_view text, KeyOrder order = KeyOrder::given) {
    const Result<OrderedJson> value = read_ordered_json(text);
    if (!value) {
        return value.error().message;
    }
    std::string out;
    append_json(out, *value, order);
    return out;
}

}  // namespace

TEST_CASE("Ordered JSON is printed as Jackson prints it") {
    REQUIRE(printed(R"({"b": [{"z": null, "y": true}], "a": {}})") ==
            R"({"b":[{"z":null,"y":true}],"a":{}})");
    REQUIRE(printed(R"({"b": [{"z": 1, "y": 2}], "a": []})", KeyOrder::sorted) ==
            R"({"a":[],"b":[{"y":2,"z":1}]})");
    REQUIRE(printed("[1.50, 1e10, 1E2, -0, -0.0, 0.0001, 123456789012345678901234567890]") ==
            "[1.5,1.0E10,100.0,0,-0.0,1.0E-4,123456789012345678901234567890]");
    REQUIRE(printed(R"("\u001f\n\/\u0041\"\\")") == R"("\u001F\n/A\"\\")");
}

TEST_CASE("Exact fractions are printed as Java's BigDecimal prints them") {
    const std::vector<std::pair<std::string, std::string>> cases = {
        {"1.50", "1.50"},
        {"-0.0", "0.0"},
        {"1e10", "1E+10"},
        {"1.5e1", "15"},
        {"-12.50E+3", "-1.250E+4"},
        {"0.000001", "0.000001"},
        {"0.00000012", "1.2E-7"},
        {"0.00000000", "0E-8"},
        {"125e-5", "0.00125"},
        {"99999999999999999.99", "99999999999999999.99"},
        {"0e99999999999", "0e99999999999"},  // Java refuses this exponent
    };
    for (const auto& [given, expected] : cases) {
        REQUIRE(read_ordered_json(given, Fractions::exact)->text == expected);
        REQUIRE(read_ordered_json(expected, Fractions::exact)->text == expected);
    }
}

TEST_CASE("Ordered JSON keeps the last value of a repeated key in the place of the first") {
    const std::string text = R"({"b":1,"a":2,"b":3,"c":4,"b":5})";
    REQUIRE(printed(text) == R"({"b":5,"a":2,"c":4})");
    const OrderedJson value = *read_ordered_json(text);
    REQUIRE(value.find("b")->is_duplicate);
    REQUIRE(!value.find("c")->is_duplicate);
    REQUIRE(value.find("c")->number() == 4);
    REQUIRE(value.find("d") == nullptr);
}

TEST_CASE("Ordered JSON has the errors and the limits of read_json") {
    REQUIRE(printed("[1,]") == "line 1, column 3: JSON allows no comma before ']'");
    REQUIRE(printed(std::string(200, '[')).contains("nested too deeply"));
}

TEST_CASE("Ordered JSON reads an object with 100,000 keys") {
    std::string text = "{";
    for (int key = 100'000; key > 0; --key) {
        text += '"' + std::to_string(key) + (key > 1 ? "\":0," : "\":0}");
    }
    REQUIRE((printed(text) == text));
}

}  // namespace millrace::ordered_json_test
