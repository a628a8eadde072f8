// Starts, ends, and the sessions over them.
#include "coordinator/storage/snapshot_writer.h"
#include "coordinator/storage/txn_log_reader.h"
#include "tests/support/zk_records.h"
#include "tests/unit/coordinator/server/fixture.h"

namespace millrace::coordinator::server::life_test {

using zk::OpCode;

TEST_CASE("after a slow start every session has its full timeout") {
    ServerWorld world;
    TestClient client = world.client();
    client.create("/e", 1);
    world.run();
    world.crash(30s);
    world.run();
    world.loop.advance(8s);
    world.run();
    REQUIRE(world.node->nodes().find("/e") != nullptr);
    world.loop.advance(5s);
    world.run();
    REQUIRE(world.node->nodes().find("/e") == nullptr);
}

TEST_CASE("after a pause of the server clients are heard before sessions expire") {
    ServerWorld world;
    TestClient client = world.client();
    client.create("/e", 1);
    world.run();
    world.loop.stand_still(30s);
    world.run();
    client.ask_bare(-2, 11);
    world.loop.advance(3s);
    world.run();
    REQUIRE(world.node->nodes().find("/e") != nullptr);
    world.loop.advance(12s);
    world.run();
    REQUIRE(world.node->nodes().find("/e") == nullptr);
}

TEST_CASE("many sessions that expire together end over several turns") {
    ServerWorld world;
    std::vector<TestClient> clients;
    for (int i = 0; i < 1'200; ++i) {
        clients.push_back(world.open(fmt::format("10.0.{}.{}", i / 50, i % 50)));
        clients.back().connect();
    }
    world.run();
    for (int i = 0; i < 1'200; ++i) {
        REQUIRE(clients[static_cast<std::size_t>(i)].connected());
        clients[static_cast<std::size_t>(i)].create(fmt::format("/e{}", i), 1);
    }
    world.run();
    REQUIRE(world.node->nodes().ephemeral_count() == 1'200);
    world.loop.advance(14s);
    world.run();
    REQUIRE(world.node->nodes().ephemeral_count() == 0);
    REQUIRE(world.node->statistics().sessions_expired == 1'200);
}

TEST_CASE("a start takes a snapshot of what it replayed") {
    ServerWorld world;
    world.client().create("/a");
    world.run();
    const std::int64_t zxid = world.node->nodes().last_zxid();
    world.crash();
    world.run();
    REQUIRE(world.files.exists(fmt::format("data/version-2/snapshot.{:x}", zxid)));
    REQUIRE(world.node->statistics().snapshot_time.count == 1);
    world.crash();
    world.run();
    REQUIRE(world.node->statistics().snapshot_time.count == 0);
}

TEST_CASE("a snapshot that is due has all that the files of the log before it hold") {
    ServerOptions options;
    options.snap_count = 20;
    ServerWorld world(options);
    TestClient client = world.client();
    for (int i = 0; i < 300; ++i) {
        client.create(fmt::format("/n{}", i));
        if (i % 30 == 19) {
            world.run_loop();  // what comes now is logged while these are on their way to the disk
        } else if (i % 30 == 29) {
            world.run();
        }
    }
    const std::int64_t last = world.node->nodes().last_zxid();
    const auto snapshots = storage::list_snapshots(world.files, "data/version-2");
    const auto logs = storage::list_logs(world.files, "data/version-2");
    REQUIRE(snapshots->size() > 3);
    for (const storage::SnapshotFile& snapshot : *snapshots) {
        const auto next =
            std::ranges::find(*logs, snapshot.zxid + 1, &storage::LogFile::first_zxid);
        REQUIRE((snapshot.zxid == last || next != logs->end()));
    }
}

TEST_CASE("a snapshot that is asked for does not wait for what is under way") {
    ServerWorld world;
    TestClient client = world.client();
    const std::int64_t applied = world.node->nodes().last_zxid();
    client.create("/a");
    std::optional<std::int64_t> zxid;
    world.node->database().snapshot(
        [&zxid](const Result<storage::SnapshotFile>& written) { zxid = written->zxid; });
    world.run();
    REQUIRE(zxid == applied);
}

TEST_CASE(
    "with db.autocreate=false an empty folder serves nobody until the file initialize is there") {
    ServerOptions options;
    options.create_empty = false;
    ServerWorld world(options);
    TestClient client = world.open();
    client.connect();
    world.run();
    REQUIRE(client.closed());
    REQUIRE_FALSE(client.connected());
    world.files.put("data/initialize", {});
    world.crash();
    world.client().create("/a");
    world.run();
    REQUIRE_FALSE(world.files.exists("data/initialize"));
    world.crash();
    REQUIRE(world.node->nodes().find("/a") != nullptr);
}

TEST_CASE("ephemeral nodes of a session that had ended go at the start") {
    ServerWorld world;
    world.node.reset();
    tree::NodeTree tree;
    tree::Outcome outcome;
    REQUIRE(tree.apply({77, 1, 1, 1, tree::TxnType::create}, testing::create_txn("/e", "", 1, true),
                       outcome));
    REQUIRE(storage::write_snapshot(world.files, {.directory = "data/version-2"}, tree));
    world.start();
    REQUIRE(world.node->nodes().find("/e") != nullptr);
    world.run();
    REQUIRE(world.node->nodes().find("/e") == nullptr);
}

TEST_CASE("a multi on a session that is closing is refused part by part") {
    ServerWorld world;
    TestClient client = world.client();
    client.ask_bare(7, -11);
    wire::Writer out;
    out.int32(8);
    out.int32(static_cast<std::int32_t>(OpCode::multi));
    for (const std::string path : {"/a", "/b"}) {
        out.int32(static_cast<std::int32_t>(OpCode::remove));
        out.boolean(false);
        out.int32(-1);
        zk::DeleteRequest{.path = path, .version = -1}.encode(out);
    }
    out.int32(-1);
    out.boolean(true);
    out.int32(-1);
    client.send_frame(out.take());
    const std::int64_t closing = world.node->database().history().last() - 1;
    world.run();
    REQUIRE(client.must().xid == 7);
    // The connection is gone by then; the log has the answer.
    const Bytes log = world.files.contents(fmt::format("data/version-2/log.{:x}", 1));
    REQUIRE(closing > 0);
    wire::Writer refused;
    refused.int32(2);
    for (const std::int32_t error : {-112, -2}) {
        refused.int32(-1);
        refused.int32(4);
        refused.int32(error);
    }
    const BytesView wanted = refused.view();
    REQUIRE_FALSE(std::ranges::search(log, wanted).empty());
}

TEST_CASE("closeSession is logged with the client's own request number") {
    ServerWorld world;
    TestClient client = world.client();
    client.ask_bare(4'711, -11);
    world.run();
    auto reader = storage::TxnLogReader::open(world.files, "data/version-2/log.1");
    REQUIRE(reader);
    std::int32_t cxid = 0;
    while (const auto entry = *reader->next()) {
        cxid = entry->header.cxid;
    }
    REQUIRE(cxid == 4'711);
}

TEST_CASE("a read between a write and closeSession is answered") {
    ServerWorld world;
    TestClient client = world.client();
    client.create("/node");
    client.exists("/node");
    client.ask_bare(9, static_cast<std::int32_t>(OpCode::close_session));
    world.run();
    for (int reply = 0; reply < 3; ++reply) {
        REQUIRE(client.next().value().error == 0);
    }
}

TEST_CASE("the former connection writes nothing while its session is being resumed") {
    ServerWorld world;
    TestClient client = world.client();
    client.create("/early");
    TestClient again = world.open();
    again.connect(client.session, client.password);
    world.run_loop();
    client.create("/late");
    world.run();
    REQUIRE(again.connected().has_value());
    again.exists("/late");
    world.run();
    REQUIRE(again.must().error == std::to_underlying(zk::ErrorCode::no_node));
}

TEST_CASE("a backup takes the place of everything, and clients that have seen more come back") {
    ServerWorld world;
    TestClient client = world.client();
    client.create("/kept");
    client.create("/lock", 1);  // ephemeral
    world.run();
    world.node->database().snapshot([&](const Result<storage::SnapshotFile>& written) {
        world.files.put("backup", world.files.contents(written->path));
    });
    client.create("/later");
    client.create("/even-later");
    world.run();
    const std::int64_t seen = world.node->nodes().last_zxid();

    world.loop.advance(1ms);  // the next sessions have other ids
    std::optional<std::int64_t> restored;
    world.node->restore("backup", [&](const auto& zxid) { restored = *zxid; });
    client.create("/on-its-way");
    world.run();
    REQUIRE(restored > seen);
    REQUIRE(client.closed());
    for (const bool is_restarted : {false, true}) {
        CAPTURE(is_restarted);
        TestClient again = world.open();
        again.connect(0, Bytes(16), seen);
        world.run();
        REQUIRE(again.connected()->response.session_id != 0);
        REQUIRE(world.node->nodes().find("/kept") != nullptr);
        REQUIRE(world.node->nodes().find("/later") == nullptr);
        // Its holder may live, and know nothing of it any more.
        REQUIRE(world.node->nodes().find("/lock") == nullptr);
        REQUIRE_FALSE(world.node->nodes().sessions().contains(client.session));
        again.create(is_restarted ? "/b" : "/a");
        world.run();
        REQUIRE(again.must().error == 0);
        world.crash();
    }
}

TEST_CASE("what is no snapshot changes nothing") {
    ServerWorld world;
    TestClient client = world.client();
    client.create("/kept");
    world.run();
    world.files.put("backup", to_bytes("ZKSN and nothing else"));
    std::optional<Errc> refused;
    world.node->restore("backup", [&](const auto& zxid) { refused = zxid.error().code; });
    world.run();
    REQUIRE(refused == Errc::malformed);
    client.create("/next");
    world.run();
    REQUIRE_FALSE(client.closed());
    REQUIRE(world.node->nodes().find("/next") != nullptr);
}

TEST_CASE("after a failed sync the end is that error, and a stop under way is never finished") {
    ServerWorld world;
    TestClient client = world.client();
    client.create("/a");
    world.files.set_fault([](std::string_view operation, const std::string&) {
        return operation == "sync" ? std::optional(Error{Errc::io_error, "broken"}) : std::nullopt;
    });
    bool stopped = false;
    world.node->stop([&stopped] { stopped = true; });
    world.disk.run_until_idle();
    REQUIRE(world.failure->message == "broken");
    REQUIRE_FALSE(stopped);
}

TEST_CASE("stopping finishes what is ordered and closes") {
    ServerWorld world;
    TestClient client = world.client();
    client.create("/a");
    bool stopped = false;
    world.node->stop([&stopped] { stopped = true; });
    REQUIRE_FALSE(stopped);
    world.disk.run_until_idle();
    REQUIRE(stopped);
    REQUIRE(client.must().error == 0);
    REQUIRE(client.closed());
}

}  // namespace millrace::coordinator::server::life_test
