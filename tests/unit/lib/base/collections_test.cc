#include "lib/base/collections.h"

#include <catch2/catch.hpp>
#include <map>
#include <string>

namespace millrace::collections_test {
namespace {

struct Topic {
    std::string name;
    int partitions = 0;
};

TEST_CASE("a missing key gives null, nothing or the default") {
    std::map<std::string, int> counts{{"a", 1}};
    *find_value(counts, "a") = 2;
    REQUIRE(optional_value(counts, "a") == 2);
    REQUIRE(value_or(counts, "a", 7) == 2);
    REQUIRE(find_value(counts, "b") == nullptr);
    REQUIRE_FALSE(optional_value(counts, "b").has_value());
    REQUIRE(value_or(counts, "b", 7) == 7);
}

TEST_CASE("the first item with a field's value is found") {
    const std::vector<Topic> topics{{"b", 3}, {"a", 3}};
    REQUIRE(find_by(topics, 3, &Topic::partitions) == topics.data());
    REQUIRE(find_by(topics, 4, &Topic::partitions) == nullptr);
}

TEST_CASE("a vector keeps the order of the items, and a set has each value once") {
    const std::vector<Topic> topics{{"b", 3}, {"a", 3}};
    REQUIRE(to_vector<std::string>(topics, &Topic::name) == std::vector<std::string>{"b", "a"});
    REQUIRE(to_set<int>(topics, &Topic::partitions) == std::set<int>{3});
    const std::map<int, char> letters{{2, 'b'}, {1, 'a'}};
    REQUIRE(key_vector(letters) == std::vector<int>{1, 2});
    REQUIRE(key_set(letters) == std::set<int>{1, 2});
}

}  // namespace
}  // namespace millrace::collections_test
