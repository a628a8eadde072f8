#include "coordinator/database/snapshot_schedule.h"

#include "tests/support/manual_loop.h"
#include "tests/support/zk_records.h"

namespace millrace::coordinator::server::snapshot_schedule_test {
namespace {

// A tree of 400 znodes, whose snapshot has about 430,000 bytes.
struct Scheduled {
    ServerOptions options;
    testing::ManualLoop loop;
    tree::NodeTree nodes;
    SnapshotSchedule schedule{options};

    explicit Scheduled(bool by_growth) {
        options.snap_count = 10;
        options.snapshots_by_growth = by_growth;
        add_nodes(400);
        schedule.restart(nodes, loop.random());
    }
    void add_nodes(int count) {
        tree::Outcome outcome;
        for (int i = 0; i < count; ++i) {
            const std::int64_t zxid = nodes.last_zxid() + 1;
            const Bytes record =
                testing::create_txn(fmt::format("/n{}", zxid), std::string(1'000, 'x'), 1);
            REQUIRE(nodes.apply({1, 1, zxid, 1000, tree::TxnType::create}, record, outcome));
        }
    }
};

}  // namespace

TEST_CASE(
    "without snapCount a snapshot waits until the log has grown by the size of the last one") {
    Scheduled server(true);
    REQUIRE_FALSE(server.schedule.is_due(server.nodes, 600'000));
    server.schedule.count(1'000);
    REQUIRE_FALSE(server.schedule.is_due(server.nodes, 300'000));
    REQUIRE(server.schedule.is_due(server.nodes, 600'000));
    // A tree that grows with its log does not put the snapshot off.
    server.add_nodes(600);
    REQUIRE(server.schedule.is_due(server.nodes, 600'000));
    REQUIRE(server.schedule.is_due(tree::NodeTree(), 1'000));
}

TEST_CASE("with snapCount only the transactions and the number of znodes count") {
    Scheduled server(false);
    server.schedule.count(100);
    REQUIRE_FALSE(server.schedule.is_due(server.nodes, 600'000));
    server.schedule.count(1);
    REQUIRE(server.schedule.is_due(server.nodes, 1));
}

TEST_CASE("snapSizeLimitInKb limits the log whatever the size of the tree is") {
    for (const bool by_growth : {false, true}) {
        Scheduled server(by_growth);
        server.options.snap_log_bytes = 10'000;
        server.schedule.restart(server.nodes, server.loop.random());
        REQUIRE_FALSE(server.schedule.is_due(server.nodes, 5'000));
        REQUIRE(server.schedule.is_due(server.nodes, 10'000));
    }
}

}  // namespace millrace::coordinator::server::snapshot_schedule_test
