#include "cli/kafka/admin/config_entities.h"

#include <catch2/catch.hpp>

namespace millrace::cli::config_entities_test {
namespace {

constexpr std::array kOptions{
    Option{"entity-type", "type", "", true}, Option{"entity-name", "name", "", true},
    Option{"entity-default", "", ""},        Option{"topic", "name", ""},
    Option{"user-defaults", "", ""},
};
constexpr Usage kUsage{.program = "kafka-configs.sh",
                       .summary = "",
                       .options = kOptions,
                       .operands = "",
                       .examples = ""};

std::string entities(const std::vector<std::string>& words) {
    const auto options = Options::parse(kUsage, words);
    REQUIRE(options);
    const auto found = config_entities(*options, words);
    if (!found) {
        return found.error().message;
    }
    std::string out;
    for (const ConfigEntity& entity : *found) {
        out += entity.type + "=" + entity.name.value_or("(all)") + ";";
    }
    return out;
}

TEST_CASE("entities are named by type and name, or in short") {
    REQUIRE(entities({"--entity-type", "topics", "--entity-name", "a"}) == "topics=a;");
    REQUIRE(entities({"--entity-type", "brokers"}) == "brokers=(all);");
    REQUIRE(entities({"--topic", "a"}) == "topics=a;");
    REQUIRE(entities({"--user-defaults"}) == "users=;");
    REQUIRE(entities({"--entity-type", "groups", "--entity-name", "7"}) == "groups=7;");
    REQUIRE(entities({"--entity-type", "groups", "--entity-default"})
                .starts_with("Groups have no default"));
    REQUIRE(std::holds_alternative<kafka::AnyBroker>(owner_of({"groups", "7"}).target()));
}

TEST_CASE("names and defaults belong to the types in their order") {
    REQUIRE(entities({"--entity-type", "users", "--entity-default", "--entity-type", "clients",
                      "--entity-name", "c"}) == "users=;clients=c;");
}

TEST_CASE("what Kafka refuses of entities is refused in its words") {
    REQUIRE(entities({}) == "At least one entity type must be specified");
    REQUIRE(entities({"--entity-type", "brokers", "--entity-name", "x"}) ==
            "The entity name for brokers must be a valid integer broker id, but it is: x");
    REQUIRE(entities({"--entity-type", "topics", "--entity-type", "users"}) ==
            "Only 'users' and 'clients' entity types may be specified together");
}

TEST_CASE("commas within brackets belong to the value") {
    using Configs = std::vector<std::pair<std::string, std::string>>;
    REQUIRE(*parse_added_configs("a=1, b = [x,y],c=") ==
            Configs{{"a", "1"}, {"b", "x,y"}, {"c", ""}});
    REQUIRE_FALSE(parse_added_configs("a"));
    REQUIRE_FALSE(parse_added_configs("a=b=c"));
}

}  // namespace
}  // namespace millrace::cli::config_entities_test
