#include "lib/java/re2_pattern.h"

#include <string>
#include <tuple>
#include <vector>

namespace re2_pattern_test {

using millrace::kafka::Re2Pattern;

namespace {

std::string repeated(std::string_view text, int times) {
    std::string result;
    for (int i = 0; i < times; ++i) {
        result += text;
    }
    return result;
}

}  // namespace

TEST_CASE("An RE2 pattern matches whole names") {
    const std::vector<std::tuple<std::string, std::string, bool>> rows{
        {"orders", "orders", true},
        {"orders", "orders-eu", false},
        {"a|ab", "ab", true},
        {"(^t.*)|(^u)", "topic", true},  // as librdkafka joins the patterns of a subscription
        {"(?i)ORD\\pL+\\.\\d{2,3}", "orders.12", true},
        {"(?<region>eu|us)-(?P<n>[[:digit:]]+)", "eu-7", true},
        {"[(?<a]+", "P", false},
        {"[](?<]+", "P", false},
        {"\\Q(?<a\\E", "(?<a", true},
        {"(a*)*b", std::string(249, 'a'), false},
        {"(a|aa)+(a|aa)+(.*a){20}b", std::string(249, 'a'), false},
        {repeated("a-rather-long-topic-name|", 700) + "last", "last", true},
    };
    for (const auto& [expression, name, is_match] : rows) {
        CAPTURE(expression, name);
        const auto pattern = Re2Pattern::compile(expression);
        REQUIRE(pattern);
        REQUIRE(pattern->matches(name) == is_match);
    }
}

TEST_CASE("An RE2 pattern is refused for other dialects and for its cost") {
    const std::vector<std::pair<std::string, std::string>> rows{
        {"[", "missing closing ]"},
        {"(a", "missing closing )"},
        {"(a)\\1", "invalid escape sequence"},
        {"\\C", "invalid escape sequence"},
        {"a\\", "trailing"},
        {"(?=a)a", "perl"},
        {"(?<!a)b", "named capture"},
        {"a++", "repetition"},
        {"((a{100}){100}){100}", "repetition"},
        {repeated("a{0,1000}", 3000), "counted repetitions"},
        {repeated("(?i)\\pL", 4000), "beyond ASCII"},
        {"\\pL{1000}", "instructions"},
        {repeated(".?", 16'000), "instructions"},
        {std::string(40'000, 'a'), "bytes"},
    };
    for (const auto& [expression, reason] : rows) {
        CAPTURE(expression.substr(0, 40));
        const auto pattern = Re2Pattern::compile(expression);
        REQUIRE(!pattern);
        REQUIRE_THAT(pattern.error().message, Catch::Contains(reason));
    }
}

TEST_CASE("An RE2 pattern is not simple if it is long, or if RE2 may expand it") {
    REQUIRE(Re2Pattern::is_simple("(^orders-.*)|(?i)eu\\.[a-z]+\\d"));
    for (const char* expression : {"a{2}", "\\pL", "\\PL", "[\\x{100}]", "\xc3\xa4"}) {
        REQUIRE(!Re2Pattern::is_simple(expression));
    }
    REQUIRE(!Re2Pattern::is_simple(repeated(".?", 200)));
}

TEST_CASE("Only a large RE2 pattern is too slow for many bytes") {
    REQUIRE(!Re2Pattern::compile("orders-.*")->is_too_slow_for(100'000'000));
    REQUIRE(!Re2Pattern::compile("(.?){500}")->is_too_slow_for(500));
    REQUIRE(Re2Pattern::compile("(.?){500}")->is_too_slow_for(500'000));
}

}  // namespace re2_pattern_test
