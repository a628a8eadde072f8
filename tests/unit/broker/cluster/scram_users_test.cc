#include "broker/cluster/scram_users.h"

#include "tests/support/manual_loop.h"

namespace millrace::broker::server::scram_users_test {

TEST_CASE("the salt of an unknown SCRAM user is stable, and does not follow from the cluster id") {
    millrace::testing::ManualLoop loop;
    const DynamicConfigs configs(loop, [](const std::string&) {}, [] {});
    const auto salt = [&configs](std::int64_t created, const kafka::Uuid& topic_id) {
        zk::NodeData node;
        node.data = to_bytes(R"({"version":"1","id":"public"})");
        node.stat.ctime = created;
        ScramUsers users(configs);
        users.set_cluster_id_node(node);
        users.set_group_topic_id(topic_id);
        return users.account_of(sasl::kScramKinds[0], "nobody", false).credential.salt;
    };
    const kafka::Uuid one = kafka::Uuid::make(loop.random());
    const kafka::Uuid other = kafka::Uuid::make(loop.random());

    REQUIRE(salt(1, one) == salt(1, one));
    REQUIRE(salt(1, {}) == salt(1, {}));
    REQUIRE(salt(1, one) != salt(1, other));
    REQUIRE(salt(1, {}) != salt(2, {}));
}

}  // namespace millrace::broker::server::scram_users_test
