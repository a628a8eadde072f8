#include "tests/unit/coordinator/server/member.h"

namespace millrace::coordinator::server::database_test {

TEST_CASE("who waits for the disk waits for a history that is being cut, though its role is over") {
    Member member;
    for (std::int64_t zxid = 1; zxid <= 5; ++zxid) {
        member.log(zxid);
    }
    member.pool.run_until_idle();
    bool cut = false;
    member.database->truncate(3, [&] { cut = true; });
    std::optional<std::int64_t> voted;
    member.database->drain([&] { voted = member.database->history().last(); });
    member.loop.run_until_idle();
    REQUIRE_FALSE(voted);
    member.pool.run_until_idle();
    REQUIRE(cut);
    REQUIRE(voted == 3);
    // The next role goes on from there.
    member.log(4);
    member.pool.run_until_idle();
    member.database->commit(4);
    REQUIRE_FALSE(member.failed);
    member.database->invariants();
}

TEST_CASE("after a restart the history begins at the snapshot, also if a new epoch follows it") {
    constexpr std::int64_t kSecondEpoch = std::int64_t{2} << 32;
    constexpr std::int64_t kThirdEpoch = std::int64_t{3} << 32;
    Member member;
    member.log(kSecondEpoch + 1);
    member.pool.run_until_idle();
    member.database->commit(kSecondEpoch + 1);
    member.database->snapshot([](const auto& written) { REQUIRE(written); });
    member.pool.run_until_idle();
    member.log(kThirdEpoch + 1);
    member.pool.run_until_idle();
    member.files.put("/data/version-2/currentEpoch", as_bytes("3"));
    member.files.put("/data/version-2/acceptedEpoch", as_bytes("3"));
    member.open();
    const zab::History& history = member.database->history();
    REQUIRE(history.plan_sync(kSecondEpoch, history.last()).kind == zab::SyncPlan::Kind::snapshot);
    REQUIRE(history.plan_sync(kSecondEpoch + 1, history.last()).kind == zab::SyncPlan::Kind::diff);
}

TEST_CASE("clients that wait for a full log are told of a sync that commits nothing") {
    Member member;
    int settled = 0;
    member.database->set_events({.synced = [](std::int64_t) {},
                                 .applied = [](const tree::Txn&, const tree::Outcome&) {},
                                 .settled = [&] { ++settled; }});
    member.log(1);
    member.database->commit(1);
    REQUIRE(settled == 1);
    member.pool.run_until_idle();
    REQUIRE(settled == 2);
}

TEST_CASE("a reconfiguration is proposed when it is logged, and in force when it is committed") {
    Member member;
    int told = 0;
    member.database->on_new_views([&] { ++told; });
    member.reconfigure(1, "server.1=a:1:2\nserver.2=b:1:2");
    REQUIRE(member.versions() == std::pair<std::int64_t, std::int64_t>(0, 1));
    member.pool.run_until_idle();
    REQUIRE(member.files.exists("/conf/zoo.cfg.dynamic.next"));
    member.database->commit(1);
    REQUIRE(member.versions() == std::pair<std::int64_t, std::int64_t>(1, 0));
    REQUIRE(told == 2);
    member.pool.run_until_idle();
    REQUIRE(member.files.exists("/conf/zoo.cfg.dynamic.1"));
    REQUIRE_FALSE(member.files.exists("/conf/zoo.cfg.dynamic.next"));

    // A learner logs what was committed before it came, and commits it later.
    member.reconfigure(2, "server.1=a:1:2");
    member.reconfigure(3, "server.2=b:1:2\nversion=3");
    REQUIRE(member.versions() == std::pair<std::int64_t, std::int64_t>(2, 3));
    REQUIRE(member.database->own_line().addresses.front().host == "a");
    SECTION("what is cut off is proposed until another one is, and never in force") {
        member.pool.run_until_idle();
        member.database->truncate(2, [] {});
        member.pool.run_until_idle();
        REQUIRE(member.versions() == std::pair<std::int64_t, std::int64_t>(2, 3));
        const std::int64_t next = (std::int64_t{1} << 32) + 1;  // of the next leader
        member.reconfigure(next, "server.1=a:1:2\nserver.4=d:1:2");
        REQUIRE(member.versions() == std::pair<std::int64_t, std::int64_t>(2, next));
    }
    SECTION("a server that is left out keeps its own line, and can start again") {
        member.database->commit(3);
        member.pool.run_until_idle();
        REQUIRE(to_text(member.files.contents("/conf/zoo.cfg.dynamic.3")) ==
                "server.1=a:1:2:participant\nserver.2=b:1:2:participant\n"
                "group.1=1:2\nweight.1=0\nweight.2=1");
        REQUIRE(member.database->own_line().addresses.front().host == "a");
        // It starts with that file, and shows what the others do.
        const std::string shown = member.database->views().committed->to_string();
        member.options.ensemble->view =
            zab::QuorumView::parse(to_text(member.files.contents("/conf/zoo.cfg.dynamic.3")))
                .value();
        member.options.ensemble->view.set_version(3);
        member.open();
        REQUIRE(member.database->views().committed->to_string() == shown);
        REQUIRE(shown == "server.2=b:1:2:participant\nversion=3");
        REQUIRE(as_text(member.database->nodes().find("/zookeeper/config")->data()) == shown);
        REQUIRE(member.database->own_line().addresses.front().host == "a");
    }
    REQUIRE_FALSE(member.failed);
    member.database->invariants();
}

TEST_CASE("after a backup from before a reconfiguration the members can change again") {
    Member member;
    member.log(1);
    member.pool.run_until_idle();
    // The files of the members lie beside zoo.cfg, and were not restored.
    constexpr std::int64_t kLater = (std::int64_t{9} << 32) + 1;
    member.options.ensemble->view.set_version(kLater);
    member.open();
    REQUIRE(member.database->epochs() == zab::Epochs{.accepted = 9, .current = 0});
    // So the next leader begins epoch 10.
    const std::int64_t next = (std::int64_t{10} << 32) + 1;
    member.reconfigure(next, "server.1=a:1:2\nserver.2=b:1:2");
    REQUIRE(member.versions() == std::pair<std::int64_t, std::int64_t>(kLater, next));
}

TEST_CASE(
    "a folder of zoo.cfg that takes no files does not end a server whose members stand elsewhere") {
    const auto read_only = [](std::string_view, const std::string& path) {
        const Error denied{.code = Errc::io_error, .message = "read-only", .is_denied = true};
        return path.starts_with("/conf/") ? std::optional(denied) : std::nullopt;
    };
    Member member([&](Member& prepared) {
        prepared.files.put("/conf/zoo.cfg",
                           as_bytes("dataDir=/data\ndynamicConfigFile=/data/members\n"));
        prepared.files.set_fault(read_only);
    });
    member.reconfigure(1, "server.1=a:1:2\nserver.2=b:1:2");
    member.pool.run_until_idle();
    member.database->commit(1);
    member.pool.run_until_idle();
    REQUIRE(member.versions() == std::pair<std::int64_t, std::int64_t>(1, 0));
    REQUIRE_FALSE(member.failed);
}

TEST_CASE("a disk error at startup does not stop a server from storing the membership") {
    const std::string_view failing = GENERATE("write", "sync", "rename");
    int errors = 0;
    Member member([&](Member& prepared) {
        prepared.files.put("/conf/zoo.cfg",
                           as_bytes("dataDir=/data\ndynamicConfigFile=/data/members\n"));
        prepared.files.set_fault([&](std::string_view operation, const std::string& path) {
            const bool fails = operation == failing && path == "/conf/zoo.cfg.tmp" && errors == 0;
            errors += fails;
            return fails ? std::optional(Error{Errc::io_error, "I/O error"}) : std::nullopt;
        });
    });
    REQUIRE(errors == 1);
    member.reconfigure(1, "server.1=a:1:2\nserver.2=b:1:2");
    member.pool.run_until_idle();
    member.database->commit(1);
    member.pool.run_until_idle();
    REQUIRE_FALSE(member.failed);
    member.files.crash();
    REQUIRE(to_text(member.files.contents("/conf/zoo.cfg")) ==
            "dataDir=/data\ndynamicConfigFile=/conf/zoo.cfg.dynamic.1\n");
}

TEST_CASE("a file that a disk error hides at startup is not taken for absent") {
    const zab::Epochs epochs{.accepted = 7, .current = 0};
    for (int failing = 0;; ++failing) {
        CAPTURE(failing);
        Member member;
        for (std::int64_t zxid = 1; zxid <= 5; ++zxid) {
            member.log(zxid);
        }
        member.pool.run_until_idle();
        member.database.reset();
        member.files.put("/data/version-2/acceptedEpoch", as_bytes("7"));

        int calls = 0;
        member.files.set_inspection_fault([&](const std::string&) { return calls++ == failing; });
        std::optional<Database> attempt(std::in_place, member.runtime, member.options,
                                        member.statistics, [](const Error&) {});
        if (attempt->open(nullptr)) {
            REQUIRE(attempt->history().last() == 5);
            REQUIRE(attempt->epochs() == epochs);
        }
        member.files.set_inspection_fault(nullptr);
        member.pool.run_until_idle();
        attempt.reset();

        member.open();
        REQUIRE(member.database->history().last() == 5);
        REQUIRE(member.database->epochs() == epochs);
        if (calls <= failing) {
            REQUIRE(failing > 3);
            break;
        }
    }
}

TEST_CASE("a server whose disk refuses to cut its history ends (ZOOKEEPER-3701)") {
    Member member;
    for (std::int64_t zxid = 1; zxid <= 5; ++zxid) {
        member.log(zxid);
    }
    member.pool.run_until_idle();
    member.files.set_fault([](std::string_view operation, const std::string&) {
        return operation == "sync" ? std::optional(Error{Errc::disk_full, "full"}) : std::nullopt;
    });
    bool cut = false;
    member.database->truncate(3, [&cut] { cut = true; });
    member.pool.run_until_idle();
    REQUIRE(member.failed->code == Errc::disk_full);
    REQUIRE_FALSE(cut);
}

TEST_CASE("a snapshot of what a quorum has committed gets its name once the log here has it") {
    Member member;
    for (std::int64_t zxid = 1; zxid <= 20; ++zxid) {
        member.log(zxid);
    }
    const bool log_fails = GENERATE(false, true);
    member.files.set_fault([log_fails](std::string_view operation, const std::string& path) {
        return log_fails && operation == "sync" && path.contains("/log.")
                   ? std::optional(Error{Errc::io_error, "broken"})
                   : std::nullopt;
    });
    member.database->commit(20);
    member.pool.run_until_idle();
    REQUIRE(member.failed.has_value() == log_fails);
    REQUIRE(member.files.exists("/data/version-2/snapshot.14") == !log_fails);
}

TEST_CASE("a backup that no quorum has taken over can be taken back") {
    Member member;
    for (std::int64_t zxid = 1; zxid <= 5; ++zxid) {
        member.log(zxid);
    }
    member.pool.run_until_idle();
    member.database->commit(5);
    member.pool.run_until_idle();  // the snapshot that is due
    const std::int64_t restored = zab::first_of(1) + 1;
    member.database->store_epochs({.accepted = 1}, [] {});
    member.database->restore(std::make_unique<tree::NodeTree>(), restored, [] {});
    member.pool.run_until_idle();
    REQUIRE(member.database->nodes().find("/n5") == nullptr);
    REQUIRE(member.database->history().last() == restored);
    bool cut = false;
    std::int64_t last = 5;
    SECTION("as long as what was there before is") {
        member.database->truncate(5, [&cut] { cut = true; });
        member.pool.run_until_idle();
        REQUIRE(cut);
        REQUIRE(member.database->nodes().find("/n5") != nullptr);
    }
    SECTION("and stays where nothing else is, until the leader has a snapshot for this server") {
        last = restored;
        REQUIRE(member.files.remove("/data/version-2/snapshot.0"));
        REQUIRE(member.files.remove("/data/version-2/snapshot.5"));
        member.database->truncate(5, [&cut] { cut = true; });
        member.pool.run_until_idle();
        REQUIRE_FALSE(cut);
        member.loop.advance(member.options.tick);
        REQUIRE(cut);
    }
    REQUIRE_FALSE(member.failed);
    REQUIRE(member.database->history().last() == last);
    member.open();
    REQUIRE(member.database->history().last() == last);
}

TEST_CASE("who waits for a snapshot behind one that is given up gets the next one") {
    Member member;
    member.log(1);
    member.pool.run_until_idle();
    member.database->commit(1);
    std::vector<std::string> told;
    const auto tell = [&told](const Result<storage::SnapshotFile>& file) {
        told.push_back(file ? file->path : file.error().message);
    };
    member.database->snapshot([](const Result<storage::SnapshotFile>&) {});
    member.database->snapshot(tell);
    member.database->truncate(1, [] {});
    member.pool.run_until_idle();
    REQUIRE(told == std::vector<std::string>{"/data/version-2/snapshot.1"});
}

}  // namespace millrace::coordinator::server::database_test
