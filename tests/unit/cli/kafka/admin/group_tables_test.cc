#include "cli/kafka/admin/group_tables.h"

#include <catch2/catch.hpp>

namespace millrace::cli::group_tables_test {

TEST_CASE("members of a group that is being upgraded are shown as Kafka 4 shows them") {
    const auto at = [](const char* topic, int number) {
        return kafka::TopicPartition{topic, kafka::PartitionId(number)};
    };
    GroupView group{.group = "g", .state = "Reconciling", .epoch = 4, .assignment_epoch = 4};
    group.members = {
        {"a", "", "/h", "c", {at("t", 2), at("t", 10), at("u", 0)}, 3, {at("t", 2)}, false},
        {"b", "", "/h", "c", {}, 4, {at("u", 0)}, true}};
    const std::string table = member_table(group, true);
    REQUIRE(
        table.contains("#PARTITIONS     CURRENT-EPOCH   CURRENT-ASSIGNMENT   TARGET-EPOCH    "));
    REQUIRE(table.contains("TARGET-ASSIGNMENT    UPGRADED\ng               a               /h "));
    REQUIRE(table.contains(" 3               t:2,10;u:0           4               t:2     "));
    REQUIRE(table.ends_with("-                    4               u:0                  true\n"));
    group.epoch = -1;
    REQUIRE(member_table(group, true) == R"(
GROUP           CONSUMER-ID     HOST            CLIENT-ID       #PARTITIONS     ASSIGNMENT
g               a               /h              c               3               (0), (10,2)
g               b               /h              c               0               -
)");
}

}  // namespace millrace::cli::group_tables_test
