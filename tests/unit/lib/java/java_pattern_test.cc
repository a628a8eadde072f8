#include "lib/java/java_pattern.h"

#include <catch2/catch.hpp>

namespace millrace::kafka::java_pattern_test {
namespace {

bool matches(std::string_view expression, std::string_view text) {
    const auto pattern = JavaPattern::compile(expression);
    INFO(expression << (pattern ? "" : ": " + pattern.error().message));
    REQUIRE(pattern);
    const auto answer = pattern->matches(text);
    REQUIRE(answer);
    return *answer;
}

// Java's Pattern gave the same answer to each.
TEST_CASE("expressions are those of Java and match the whole text") {
    REQUIRE(matches("^(?!secret).*", "open-1"));
    REQUIRE_FALSE(matches("^(?!secret).*", "secret-1"));
    REQUIRE(matches("orders|payments", "payments"));
    REQUIRE_FALSE(matches("orders", "orders-2"));
    REQUIRE(matches("a|ab", "ab"));
    REQUIRE(matches("\\w+-\\d{2,}", "topic-12"));
    REQUIRE(matches("\\Qa.b\\E.*", "a.b-1"));
    REQUIRE_FALSE(matches("\\Qa.b\\E.*", "axb-1"));
    REQUIRE(matches("(?i)Orders", "ORDERS"));
    REQUIRE(matches("(?<name>a+)-\\k<name>", "aa-aa"));
    REQUIRE_FALSE(matches("a*+a", "aaa"));
    REQUIRE(matches(".*(?<=-v1)", "orders-v1"));
}

TEST_CASE("what only Java writes so is understood") {
    REQUIRE(matches("[a-z&&[^bc]]+", "xyz"));
    REQUIRE_FALSE(matches("[a-z&&[^bc]]+", "abc"));
    REQUIRE(matches("[a-c[x-z]]+", "axz"));
    REQUIRE(matches("[\\w-.]+", "a-b.c"));
    REQUIRE_FALSE(matches("[^a-c[x-z]]+", "a"));
    REQUIRE(matches("[^a-c[x-z]]+", "mn"));
    REQUIRE(matches("\\p{Lower}+\\p{Digit}", "abc1"));
    REQUIRE(matches("[\\p{Alpha}_]+", "A_b"));
    REQUIRE(matches("\\P{Upper}", "a"));
    REQUIRE(matches("\\u0061", "a"));
    REQUIRE(matches("(?U)a+", "aa"));
    REQUIRE(matches("[:a]+", "a:"));
}

TEST_CASE("what Java refuses is refused") {
    const auto expression = GENERATE("*", "[", "(", "a{", "{a}", "a{,3}", "(?R)", "(*ACCEPT)",
                                     "\\y", "a**", "(?P<a>b)");
    REQUIRE_FALSE(JavaPattern::compile(expression));
}

TEST_CASE("an expression that would never end is stopped") {
    const auto pattern = JavaPattern::compile("(a+)+[bc]");
    REQUIRE(pattern);
    const auto answer = pattern->matches(std::string(200, 'a'));
    REQUIRE_FALSE(answer);
    REQUIRE(answer.error().code == Errc::too_large);
}

TEST_CASE("in a topic filter a comma means or, and quotes at the ends are none") {
    REQUIRE(*topic_filter("'a, b'")->matches("b"));
    REQUIRE(topic_filter("[").error().message == "[ is an invalid regex.");
}

}  // namespace
}  // namespace millrace::kafka::java_pattern_test
