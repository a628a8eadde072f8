// What changes in the brokers for a KafkaUser.
#include "operator/reconcile/topics/plan_user.h"

namespace millrace::kube_operator::reconcile::user_test {
namespace {

const UserAcl kRead{"TransactionalId", "pay-", "Prefixed", "*", "Describe", "Allow"};
const UserAcl kCluster{"Cluster", "kafka-cluster", "Literal", "*", "Alter", "Deny"};

api::KafkaUser alice() {
    api::KafkaUser user;
    user.metadata.name = "alice";
    user.spec.authentication = "scram-sha-512";
    user.spec.acls = {{"transactionalId", "pay-", "prefix", {"Describe"}, "*", "allow"},
                      {"cluster", "", "literal", {"Alter"}, "*", "deny"}};
    user.spec.producer_byte_rate = 1000;
    user.status.username = "alice";
    user.status.password_version = "v1";
    return user;
}

ObservedUser as_wanted() {
    return {std::set{kRead, kCluster}, {{"producer_byte_rate", 1000}}, true};
}

TEST_CASE("a user that is as wanted changes only with its password") {
    const UserChanges changes = plan_user(alice(), as_wanted(), "v1");
    REQUIRE((changes.added.empty() && changes.removed.empty() && changes.quotas.empty()));
    REQUIRE((!changes.sets_password && !changes.removes_password));
    REQUIRE(plan_user(alice(), as_wanted(), "v2").sets_password);
}

TEST_CASE("what others changed of a user is undone") {
    const UserAcl foreign{"Topic", "*", "Literal", "*", "All", "Allow"};
    const UserChanges changes =
        plan_user(alice(), {std::set{kRead, foreign}, {{"consumer_byte_rate", 5}}, false}, "v1");
    REQUIRE(changes.added == std::vector{kCluster});
    REQUIRE(changes.removed == std::vector{foreign});
    REQUIRE(changes.quotas == decltype(changes.quotas){{"consumer_byte_rate", std::nullopt},
                                                       {"producer_byte_rate", 1000}});
    REQUIRE(changes.sets_password);
    REQUIRE(plan_user(alice(), {}, "v1").lacks_authorizer);
}

TEST_CASE("nothing stays of a user that is deleted or has another name") {
    api::KafkaUser user = alice();
    SECTION("deleted") {
        user.metadata.deletion_timestamp = "2026-01-01T00:00:00Z";
    }
    SECTION("renamed") {
        user.spec.authentication = "tls";
    }
    const UserChanges changes = plan_user(user, as_wanted(), "");
    REQUIRE((changes.removes_password && !changes.sets_password && changes.added.empty()));
    REQUIRE(changes.removed.size() == 2);
    REQUIRE(!changes.quotas.at("producer_byte_rate"));
}

TEST_CASE("a user of PLAIN has the credential of SCRAM-SHA-512") {
    api::KafkaUser user = alice();
    user.spec.authentication = "plain";
    REQUIRE(plan_user(user, {}, "v1").sets_password);
    REQUIRE_FALSE(plan_user(user, as_wanted(), "v1").removes_password);
}

TEST_CASE("a change of the mechanism removes the former credential, but not a foreign one") {
    api::KafkaUser user = alice();
    ObservedUser both = as_wanted();
    both.has_sha_256_password = true;
    REQUIRE_FALSE(plan_user(user, both, "v1").removes_sha_256_password);

    user.spec.authentication = "scram-sha-256";
    const std::string version = password_version_of(user, "v1");
    UserChanges changes = plan_user(user, both, version);
    REQUIRE((changes.removes_password && changes.sets_sha_256_password && !changes.sets_password));
    user.status.password_version = version;
    changes = plan_user(user, both, version);
    REQUIRE((!changes.sets_sha_256_password && !changes.removes_sha_256_password));

    user.spec.authentication = "scram-sha-512";
    changes = plan_user(user, both, password_version_of(user, "v1"));
    REQUIRE((changes.removes_sha_256_password && changes.sets_password));
}

TEST_CASE("a status can retire only a spelling of the resource's own name") {
    api::KafkaUser user = alice();
    user.status.username = GENERATE("legacy", "CN=legacy", "alice2", "CN=alice");
    const bool is_own = user.status.username == "CN=alice";
    screen_status(user);
    REQUIRE(is_retired(user) == is_own);
    REQUIRE(user.status.username.empty() != is_own);
}

}  // namespace
}  // namespace millrace::kube_operator::reconcile::user_test
