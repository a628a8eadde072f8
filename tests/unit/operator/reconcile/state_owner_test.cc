#include "operator/reconcile/cluster/state_owner.h"

#include <vector>

namespace millrace::kube_operator::reconcile::state_owner_test {

TEST_CASE("The older of two clusters with the same coordinators and chroot owns the state") {
    std::vector<DatedCluster> all(2);
    for (DatedCluster& one : all) {
        one.cluster.metadata.name = "events";
        one.cluster.spec.connect = "zk.example.org:2181";
        one.cluster.spec.chroot = "/kafka";
    }
    all[0].cluster.metadata.uid = all[0].cluster.metadata.namespace_name = "a";
    all[1].cluster.metadata.uid = all[1].cluster.metadata.namespace_name = "b";
    all[0].created = "2026-01-02T00:00:00Z";
    all[1].created = "2026-01-01T00:00:00Z";
    REQUIRE(find_state_owner(all[0], all) == "b/events");
    REQUIRE(find_state_owner(all[1], all).empty());
    all[1].cluster.spec.chroot = "/other";
    REQUIRE(find_state_owner(all[0], all).empty());
}

namespace {

// Two clusters at the root of their coordinators. The one in namespace b is older.
std::vector<DatedCluster> pair_of(const std::string& newer, const std::string& older) {
    std::vector<DatedCluster> all{{.created = "2026-01-02"}, {.created = "2026-01-01"}};
    all[0].cluster.metadata = {.name = "events", .namespace_name = "a", .uid = "a"};
    all[1].cluster.metadata = {.name = "events", .namespace_name = "b", .uid = "b"};
    all[0].cluster.spec.connect = newer;
    all[1].cluster.spec.connect = older;
    all[0].cluster.spec.chroot = all[1].cluster.spec.chroot = "/";
    return all;
}

}  // namespace

TEST_CASE("Coordinators are compared by the servers that their names mean") {
    const auto [newer, older, is_shared] = GENERATE(table<std::string, std::string, bool>({
        {"zookeeper:2181", "zookeeper:2181", false},
        {"zk-0.zk-headless:2181", "zk-0.zk-headless:2181", false},
        {"zookeeper.a:2181", "zookeeper:2181", false},
        {"zookeeper.b:2182", "zookeeper:2181", false},
        {"10.0.0.1:2181", "10.0.0.2:2181", false},
        {"zookeeper.b:2181", "zookeeper", true},
        {"ZooKeeper.b.svc.cluster.local.:2181", "zookeeper:2181", true},
        {"zk-1.zk-headless.b.svc:2181", "zk:2181", true},
        {"one.example.org:2181,two.example.org:2181", "two.example.org", true},
        {"zk-1.corp:2181", "zk-1.corp:2181", true},
        {"[fd00::1]:2181", "[fd00::1]", true},
    }));
    CAPTURE(newer, older);
    const std::vector<DatedCluster> all = pair_of(newer, older);
    REQUIRE(find_state_owner(all[0], all) == (is_shared ? "b/events" : ""));
}

TEST_CASE("A connect string may name the ensemble of another cluster") {
    std::vector<DatedCluster> all = pair_of("zoo-client.b.svc:2181", "");
    all[1].cluster.spec.ensemble = "zoo";
    REQUIRE(find_state_owner(all[0], all) == "b/events");
}

TEST_CASE("The status of a cluster in another namespace displaces no cluster that has served") {
    std::vector<DatedCluster> all = pair_of("zk.b:2181", "zk.b:2181");
    all[1].cluster.status.chroot = std::exchange(all[1].cluster.spec.chroot, "");
    REQUIRE(find_state_owner(all[0], all) == "b/events");
    all[0].cluster.status.cluster_id = "served";
    REQUIRE(find_state_owner(all[0], all).empty());
}

}  // namespace millrace::kube_operator::reconcile::state_owner_test
