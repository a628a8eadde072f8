// Resources of several namespaces that claim one name.
#include "operator/server/name_access.h"

#include "tests/unit/operator/server/fake_api.h"

namespace millrace::kube_operator::server::name_access_test {
namespace {

struct Claims {
    testing::ManualLoop loop;
    FakeApi api{loop};
    Caches caches{loop, api, {}};
    OwnKey key{loop, api, {"ops", "millrace-operator"}};
    api::KafkaCluster cluster;

    Claims() {
        cluster.metadata.name = "demo";
        cluster.metadata.namespace_name = "kafka";
        cluster.spec.allowed_namespaces = {{"bank"}, {"shop"}};
        key.load([] {});
        caches.start([](const auto&, const auto&) {}, [] {});
        loop.run_until_idle();
    }
    json add(const std::string& kind, const std::string& name_space) {
        json made = {
            {"kind", kind},
            {"metadata", {{"name", "app"}, {"namespace", name_space}, {"uid", name_space}}},
            {"spec", {{"clusterRef", {{"name", "demo"}, {"namespace", "kafka"}}}}}};
        put(made);
        return made;
    }
    void put(const json& resource) {
        api.put(resource);
        loop.run_until_idle();
    }
};

}  // namespace

TEST_CASE_METHOD(Claims, "the first pass holds a name before any status shows it") {
    const std::string kind = GENERATE("KafkaTopic", "KafkaUser");
    const json first = add(kind, "shop");
    REQUIRE(claim_name(caches, key, first, cluster).owner.empty());
    REQUIRE(claim_name(caches, key, add(kind, "bank"), cluster).owner == "shop/app");
    REQUIRE(claim_name(caches, key, add(kind, "kafka"), cluster).owner == "shop/app");
    const reconcile::NameAccess stranger = claim_name(caches, key, add(kind, "other"), cluster);
    REQUIRE(stranger.owner.empty());
    REQUIRE(stranger.refusal.contains("namespace other is not in"));
}

TEST_CASE_METHOD(Claims, "a holder that is deleted keeps its name until its finalizer is gone") {
    json holder = add("KafkaUser", "shop");
    holder["status"]["username"] = "app";
    holder["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z";
    holder["metadata"]["finalizers"] = {"millrace.dev/user", "example.org/other"};
    put(holder);
    const json waiting = add("KafkaUser", "bank");
    REQUIRE(claim_name(caches, key, waiting, cluster).owner == "shop/app");
    holder["metadata"]["finalizers"].erase(0);
    put(holder);
    REQUIRE(claim_name(caches, key, waiting, cluster).owner.empty());
}

TEST_CASE_METHOD(Claims, "a resource that is not allowed keeps a name only with its own proof") {
    const json waiting = add("KafkaTopic", "bank");
    json stranger = add("KafkaTopic", "other");
    stranger["status"]["partitions"] = 1;
    stranger["status"]["nameProof"] = name_proof(key, waiting);
    put(stranger);
    REQUIRE(claim_name(caches, key, stranger, cluster).owner.empty());
    SECTION("copied from another resource") {
        REQUIRE(claim_name(caches, key, waiting, cluster).owner.empty());
    }
    SECTION("from the time when it was allowed") {
        stranger["status"]["nameProof"] = name_proof(key, stranger);
        put(stranger);
        REQUIRE(claim_name(caches, key, waiting, cluster).owner == "other/app");
    }
}

TEST_CASE_METHOD(Claims, "a holder without a proof keeps other teams from adopting its name") {
    const std::string kind = GENERATE("KafkaTopic", "KafkaUser");
    json withdrawn = add(kind, "other");
    withdrawn["status"] = {{"partitions", 1}, {"username", "app"}};
    put(withdrawn);
    json waiting = add(kind, "bank");
    REQUIRE(claim_name(caches, key, waiting, cluster).unread == "other");
    SECTION("but not the namespace of the cluster") {
        const reconcile::NameAccess access = claim_name(caches, key, add(kind, "kafka"), cluster);
        REQUIRE((access.unread.empty() && access.owner.empty()));
    }
    SECTION("and takes nothing from a team that holds it") {
        waiting["status"] = withdrawn["status"];
        put(waiting);
        const reconcile::NameAccess access = claim_name(caches, key, waiting, cluster);
        REQUIRE((access.unread.empty() && access.owner.empty()));
    }
}

}  // namespace millrace::kube_operator::server::name_access_test
