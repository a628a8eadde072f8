// What a namespace may have in the cluster of another, and who gets a name that several claim.
#include "operator/reconcile/topics/team_access.h"

namespace millrace::kube_operator::reconcile::team_access_test {
namespace {

api::KafkaCluster cluster_with(std::vector<api::AllowedNamespace> allowed) {
    api::KafkaCluster cluster;
    cluster.metadata.name = "demo";
    cluster.metadata.namespace_name = "kafka";
    cluster.spec.allowed_namespaces = std::move(allowed);
    return cluster;
}

bool allows(const api::AllowedNamespace& grant, const api::AclRule& rule) {
    api::KafkaUser user;
    user.metadata.namespace_name = "shop";
    user.spec.acls = {rule};
    return acl_refusal(cluster_with({grant}), user).empty();
}

std::set<UserAcl> acl_on(const char* type, const char* name, const char* pattern) {
    return {{type, name, pattern, "*", "Describe", "Allow"}};
}

std::string owner_among(const std::vector<Claimant>& claimants) {
    const Claimant* owner = find_name_owner(claimants, "kafka");
    return owner == nullptr ? "" : owner->name_space;
}

}  // namespace

TEST_CASE("only the cluster's own namespace and those that it lists may have topics") {
    REQUIRE(topic_refusal(cluster_with({}), "kafka", "__consumer_offsets").empty());
    REQUIRE(topic_refusal(cluster_with({}), "shop", "orders").contains("spec.allowedNamespaces"));
    REQUIRE(topic_refusal(cluster_with({{"shop"}}), "shop", "orders").empty());
    REQUIRE_FALSE(topic_refusal(cluster_with({{"shop"}}), "shop-2", "orders").empty());
    REQUIRE_FALSE(topic_refusal(cluster_with({{"shop"}}), "shop", "__consumer_offsets").empty());
}

TEST_CASE("a namespace's own entry counts before the wildcard, and prefixes limit its names") {
    const auto cluster = cluster_with({{"*", {"{namespace}."}}, {"bank", {"money-", "audit-"}}});
    REQUIRE(topic_refusal(cluster, "shop", "shop.orders").empty());
    REQUIRE(topic_refusal(cluster, "shop", "money-in").contains(R"(begin with "shop.")"));
    REQUIRE(topic_refusal(cluster, "bank", "audit-log").empty());
    REQUIRE_FALSE(topic_refusal(cluster, "bank", "bank.orders").empty());
    REQUIRE(user_refusal(cluster, {}, "shop", "shop.till").empty());
    REQUIRE_FALSE(user_refusal(cluster, {}, "shop", "till").empty());
}

TEST_CASE("a team cannot have the name of a super user, of the brokers or of the operator") {
    api::KafkaCluster cluster = cluster_with({{"shop"}});
    cluster.spec.security.super_users = {"alice", "CN=bob", "User:CN=Carol,O=ops"};
    cluster.spec.config["super.users"] = "User:dave; User:erin";
    std::vector<api::BrokerPool> pools(1);
    pools[0].spec.config["super.users"] = "User:frank";
    for (const char* user : {"alice", "bob", "carol", "dave", "erin", "frank", "demo-kafka",
                             "demo-operator", "anonymous"}) {
        REQUIRE(user_refusal(cluster, pools, "shop", user).contains("reserved"));
        REQUIRE(user_refusal(cluster, pools, "kafka", user).empty());
    }
    REQUIRE(user_refusal(cluster, pools, "shop", "alice2").empty());
}

TEST_CASE("a team's ACLs stay within its prefixes and cannot administer the cluster") {
    const api::AllowedNamespace shop{"shop", {"shop."}, {"public."}};
    REQUIRE(allows(shop, {"topic", "shop.", "prefix", {"All"}, "*", "allow"}));
    REQUIRE_FALSE(allows(shop, {"topic", "shop", "prefix", {"Read"}, "*", "allow"}));
    REQUIRE_FALSE(allows(shop, {"topic", "*", "literal", {"Describe"}, "*", "allow"}));
    REQUIRE(allows(shop, {"topic", "*", "literal", {"Delete"}, "*", "deny"}));
    REQUIRE(allows(shop, {"topic", "public.rates", "literal", {"Read", "Describe"}, "*", "allow"}));
    REQUIRE_FALSE(
        allows(shop, {"topic", "public.rates", "literal", {"Read", "Write"}, "*", "allow"}));
    REQUIRE_FALSE(allows(shop, {"group", "public.readers", "literal", {"Read"}, "*", "allow"}));
    REQUIRE(allows({"shop"}, {"topic", "*", "literal", {"All"}, "*", "allow"}));
    REQUIRE_FALSE(
        allows({"shop"}, {"topic", "__consumer_offsets", "literal", {"Delete"}, "*", "allow"}));
    REQUIRE(allows({"shop"}, {"cluster", "", "literal", {"IdempotentWrite"}, "*", "allow"}));
    for (const char* operation : {"Alter", "AlterConfigs", "ClusterAction", "Create", "All"}) {
        const api::AclRule rule{"cluster", "shop.", "literal", {operation}, "*", "allow"};
        REQUIRE_FALSE(allows(shop, rule));
        REQUIRE_FALSE(allows({"shop"}, rule));
        REQUIRE(allows({.name = "shop", .is_cluster_admin = true}, rule));
    }
}

TEST_CASE("a holder keeps its name, even against an older resource that was allowed later") {
    const Claimant old{"bank", "orders", "2026-01-01T00:00:00Z"};
    const Claimant own{"kafka", "orders", "2026-03-01T00:00:00Z"};
    Claimant shop{"shop", "orders", "2026-02-01T00:00:00Z"};
    REQUIRE(owner_among({shop, old}) == "bank");
    REQUIRE(owner_among({shop, old, own}) == "kafka");
    shop.holds = true;
    REQUIRE(owner_among({old, shop, own}) == "shop");
}

TEST_CASE("a withdrawn permission hands a name to no other team") {
    const Claimant bank{"bank", "orders", "2026-01-01T00:00:00Z"};
    Claimant shop{"shop", "orders", "2026-02-01T00:00:00Z", false, true};
    REQUIRE(owner_among({bank, shop}) == "shop");
    REQUIRE(owner_among({bank, shop, {"kafka", "orders", "2026-03-01T00:00:00Z"}}) == "kafka");
    shop.holds = false;
    REQUIRE(owner_among({shop}).empty());
}

TEST_CASE("where resources without ACLs are open, a team cannot close those of others") {
    const auto cluster = cluster_with({{"shop", {"shop."}, {"bank."}}});
    std::vector<api::BrokerPool> pools(1);
    api::KafkaUser user;
    user.metadata.namespace_name = "shop";
    user.spec.acls = {{"topic", "*", "literal", {"Read"}, "*", "deny"}};
    REQUIRE(lockout_refusal(cluster, pools, user, {}).empty());
    pools[0].spec.config["allow.everyone.if.no.acl.found"] = GENERATE("true", "${env:OPEN}");
    REQUIRE(lockout_refusal(cluster, pools, user, acl_on("Topic", "*", "Literal"))
                .contains("may not deny anything on topic *"));
    // A user whose rule an earlier release has applied is still managed.
    REQUIRE(acl_refusal(cluster, user).empty());
    REQUIRE(lockout_refusal(cluster, pools, user, {{"Topic", "*", "Literal", "*", "Read", "Deny"}})
                .empty());
    user.spec.acls[0].resource_name = "shop.orders";
    REQUIRE(acl_refusal(cluster, user).empty());
    REQUIRE(lockout_refusal(cluster, pools, user, {}).empty());

    user.spec.acls = {{"topic", "bank.rates", "prefix", {"Read"}, "*", "allow"}};
    REQUIRE(acl_refusal(cluster, user).empty());
    REQUIRE(lockout_refusal(cluster, pools, user, acl_on("Topic", "bank.rates", "Literal"))
                .contains("lock out"));
    REQUIRE(lockout_refusal(cluster, pools, user, acl_on("Topic", "bank.", "Prefixed")).empty());
    user.spec.acls = {{"cluster", "", "literal", {"Describe"}, "*", "allow"}};
    REQUIRE(
        lockout_refusal(cluster, pools, user, acl_on("Topic", "*", "Literal")).contains("cluster"));
    REQUIRE(lockout_refusal(cluster, pools, user, acl_on("Cluster", "kafka-cluster", "Literal"))
                .empty());
}

TEST_CASE(
    "a status without the operator's proof neither blocks a name nor takes it from its holder") {
    Claimant forged{"shop", "app", "2026-01-01", false, true, false};
    REQUIRE(owner_among({forged, {"bank", "app", "2026-01-02", true, false}}) == "bank");
    forged.is_allowed = true;
    REQUIRE(owner_among({forged, {"bank", "app", "2026-01-02", true, true}}) == "bank");
}

}  // namespace millrace::kube_operator::reconcile::team_access_test
