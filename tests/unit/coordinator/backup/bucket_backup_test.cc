// Standalone servers that share a directory as their bucket.
#include "coordinator/backup/bucket_backup.h"

#include "coordinator/backup/restorer.h"
#include "coordinator/backup/uploader.h"
#include "coordinator/tree/backup_id.h"
#include "tests/support/golden_file.h"
#include "tests/unit/coordinator/server/fixture.h"

namespace millrace::coordinator::backup::bucket_backup_test {

namespace {

constexpr Duration kInterval = 10s;

struct Site {
    Site() {
        configure_log(LogLevel::error, LogFormat::text);
        // This file system lets a file be renamed into a directory that the store has not made.
        for (const std::string name : {"zoo", "copy", "other"}) {
            REQUIRE(files.make_durable_directories("/bucket/ensembles/" + name));
        }
    }

    void pass(Duration time) {
        disk.run_until_idle();
        for (Duration passed{}; passed < time; passed += 1s) {
            loop.advance(1s);
            disk.run_until_idle();
        }
    }
    // The paths of the snapshots under a name, oldest first.
    std::vector<std::string> snapshots(const std::string& name = "zoo") {
        const std::string directory = "/bucket/ensembles/" + name;
        std::vector<std::string> paths;
        for (const auto& entry :
             files.list(directory).value_or(std::vector<runtime::DirectoryEntry>())) {
            if (entry.name.ends_with(kSnapshotSuffix)) {
                paths.push_back(runtime::join_path(directory, entry.name));
            }
        }
        return paths;
    }
    std::vector<std::string> data_files() {
        std::vector<std::string> names;
        const auto entries = files.list("/data/version-2");
        for (const auto& entry : entries.value()) {
            names.push_back(entry.name);
        }
        std::ranges::sort(names);
        return names;
    }
    void alter(const std::string& path, const std::function<void(Bytes&)>& change) {
        Bytes bytes = files.contents(path);
        change(bytes);
        files.put(path, bytes);
    }

    testing::ManualLoop loop;
    testing::ManualDiskPool disk{loop};
    testing::MemoryFileSystem files;
};

server::BucketOptions settings(std::string name, std::string origin = "",
                               std::optional<WallTime> time = {}) {
    return {.store = {{"millrace.bucket.url", "file:///bucket"}},
            .secret = "sixteen characters",
            .name = std::move(name),
            .interval = kInterval,
            .retention_ms = 100'000,
            .origin = std::move(origin),
            .origin_time = time};
}

struct Server {
    Server(Site& at, const std::string& directory, server::BucketOptions bucket_options)
        : site(at),
          node({site.loop, network, site.files, site.disk},
               {.data_dir = directory,
                .data_log_dir = directory,
                .session_timeout_min_ms = 600'000,
                .session_timeout_max_ms = 600'000,
                .bucket = std::move(bucket_options)},
               server::answer_four_letter_word, [](const Error& error) { FAIL(error.message); }),
          bucket(node) {
        REQUIRE(bucket.open({site.loop, network, site.files, site.disk}));
        REQUIRE(node.start());
        bucket.start();
        site.pass(1s);
    }

    void create(const std::string& path, const std::string& data = "x", std::int32_t flags = 0) {
        server::TestClient client(network.open(site.loop, "127.0.0.1"));
        client.connect();
        site.pass(0s);
        REQUIRE(client.connected());
        client.ask(zk::OpCode::create,
                   zk::CreateRequest{.path = path,
                                     .data = to_bytes(data),
                                     .acl = {{.perms = 31, .id = {"world", "anyone"}}},
                                     .flags = flags});
        site.pass(0s);
        REQUIRE(client.must().error == 0);
    }
    bool has(std::string_view path) const { return node.nodes().find(path) != nullptr; }
    UploadStatus status() const { return bucket.uploader()->status(); }
    // Why it does not start from its origin.
    std::string refusal() const {
        REQUIRE_FALSE(node.serving());
        REQUIRE(node.database().is_blank());
        REQUIRE(bucket.restorer()->state() == "failed");
        return bucket.restorer()->problem();
    }

    Site& site;
    testing::WireNetwork network;
    server::Node node;
    BucketBackup bucket;
};

// The name zoo has three snapshots: an empty one, one with /first, and one with /second too.
struct BackedUp : Site {
    BackedUp() {
        Server original(*this, "/original", settings("zoo"));
        original.create("/first");
        original.create("/lock", "x", 1);
        pass(kInterval);
        first = original.status().newest.value();
        original.create("/second");
        pass(kInterval);
        last_zxid = original.node.nodes().last_zxid();
        REQUIRE(snapshots().size() == 3);
    }

    WallTime first;
    std::int64_t last_zxid = 0;
};

}  // namespace

TEST_CASE("a snapshot is uploaded once in an interval, and only after a change") {
    Site site;
    Server server(site, "/data", settings("zoo"));
    REQUIRE(site.snapshots().size() == 1);
    site.pass(3 * kInterval);
    REQUIRE(site.snapshots().size() == 1);
    REQUIRE(server.status().whole_at == site.loop.wall_now());
    server.create("/password", "plain words");
    site.pass(kInterval - 1s);
    REQUIRE(site.snapshots().size() == 1);
    site.pass(1s);
    REQUIRE(server.status().snapshots == 2);
    REQUIRE_FALSE(as_text(site.files.contents(site.snapshots().back())).contains("plain words"));
}

TEST_CASE("uploads leave the data directory as it was, and failed ones keep a single copy") {
    using Names = std::vector<std::string>;
    Site site;
    std::optional<Server> server(std::in_place, site, "/data", settings("zoo"));
    const auto change = [&](const std::string& prefix) {
        for (const char* name : {"a", "b", "c"}) {
            server->create(prefix + name);
            site.pass(2 * kInterval);
        }
    };
    change("/uploaded-");
    REQUIRE(site.snapshots().size() == 4);
    REQUIRE(site.data_files() == Names{"log.1", "snapshot.0"});

    site.files.set_fault([](std::string_view operation, const std::string& path) {
        return operation == "write" && path.starts_with("/bucket")
                   ? std::optional(Error{Errc::disk_full, "the bucket is full"})
                   : std::nullopt;
    });
    change("/refused-");
    REQUIRE(site.data_files() == Names{"log.1", "snapshot.0", "upload.snapshot.tmp"});
    server.emplace(site, "/data", settings(""));
    REQUIRE(server->has("/refused-c"));
    REQUIRE_FALSE(site.files.exists("/data/version-2/upload.snapshot.tmp"));
}

TEST_CASE("a copy of the state and a snapshot wait for each other") {
    Site site;
    Server server(site, "/data", settings(""));
    server.create("/first");
    server::Database& database = server.node.database();
    std::vector<std::string> written;
    const auto copy = [&] {
        database.copy_state("/data/version-2/copy", [&](const Result<std::int64_t>& zxid) {
            written.emplace_back(zxid ? "copy" : "error");
        });
    };
    copy();
    database.snapshot([&](const Result<storage::SnapshotFile>& file) {
        written.emplace_back(file ? "snapshot" : "error");
    });
    copy();
    site.pass(1s);
    REQUIRE(written == std::vector<std::string>{"copy", "snapshot", "copy"});
    REQUIRE(site.files.contents("/data/version-2/copy") ==
            site.files.contents("/data/version-2/snapshot.2"));
}

TEST_CASE("a restarted server keeps to the schedule") {
    BackedUp site;
    Server server(site, "/original", settings("zoo"));
    REQUIRE(server.status().problem.empty());
    server.create("/third");
    site.pass(kInterval);
    REQUIRE(site.snapshots().size() == 4);
}

TEST_CASE("old snapshots are deleted, but neither the newest one nor objects of others") {
    BackedUp site;
    const std::string newest = site.snapshots().back();
    site.files.put("/bucket/ensembles/zoo/notes.txt", as_bytes("keep"));
    Server server(site, "/original", settings("zoo"));
    site.pass(200s);
    REQUIRE(site.snapshots() == std::vector{newest});
    REQUIRE(site.files.list("/bucket/ensembles/zoo")->size() == 3);
}

TEST_CASE("a mistyped retention that is corrected before the next round deletes no snapshot") {
    BackedUp site;
    site.pass(5s);
    server::BucketOptions mistyped = settings("zoo");
    mistyped.retention_ms = 1000;
    const Server server(site, "/original", mistyped);
    REQUIRE(server.status().whole_at);
    REQUIRE(site.snapshots().size() == 3);
    site.pass(2 * kInterval);
    REQUIRE(site.snapshots().size() == 1);
}

TEST_CASE("no snapshot expires while the clock differs from the store's") {
    BackedUp site;
    site.loop.clock_verdict().hear(ClockVerdict::Witness::store, {1}, site.loop.now());
    const Server server(site, "/original", settings("zoo"));
    site.pass(200s);
    REQUIRE(site.snapshots().size() == 3);
}

TEST_CASE("while the newest snapshot is damaged and cannot be replaced, nothing is deleted") {
    BackedUp site;
    site.alter(site.snapshots().back(), [](Bytes& bytes) { bytes.back() ^= std::byte{1}; });
    site.files.set_fault([](std::string_view operation, const std::string& path) {
        return operation == "write" && path.starts_with("/bucket")
                   ? std::optional(Error{Errc::disk_full, "the bucket is full"})
                   : std::nullopt;
    });
    Server server(site, "/original", settings("zoo"));
    site.pass(200s);
    REQUIRE(site.snapshots().size() == 3);
    REQUIRE(server.status().problem.contains("the bucket is full"));
    REQUIRE_FALSE(server.status().whole_at);
    REQUIRE(server.bucket.uploader()->failures() > 0);

    site.files.set_fault({});
    site.pass(kInterval);
    REQUIRE(server.status().problem.empty());
    const Server restored(site, "/new", settings("", "zoo"));
    REQUIRE(restored.has("/second"));
}

TEST_CASE("an ensemble leaves the name of another one alone") {
    BackedUp site;
    const std::vector<std::string> before = site.snapshots();
    Server stranger(site, "/new", settings("zoo"));
    site.pass(200s);
    REQUIRE(stranger.status().problem.contains("belongs to another ensemble"));
    REQUIRE(site.snapshots() == before);
}

TEST_CASE("a new server starts from the newest snapshot, without its sessions and its id") {
    BackedUp site;
    const Server server(site, "/new", settings("", "zoo"));
    REQUIRE(server.node.serving());
    REQUIRE(server.bucket.restorer()->state() == "done");
    REQUIRE(server.has("/second"));
    REQUIRE_FALSE(server.has("/lock"));
    REQUIRE_FALSE(server.has(tree::kBackupIdPath));
    REQUIRE(server.node.nodes().sessions().empty());
    REQUIRE(server.node.nodes().last_zxid() > site.last_zxid + zab::first_of(9'999));
    REQUIRE_FALSE(site.files.exists("/new/version-2/snapshot.bucket.tmp"));
    server.node.invariants();
}

TEST_CASE("a restore to a time happens once, although the setting stays") {
    BackedUp site;
    {
        Server server(site, "/new", settings("copy", "zoo", site.first));
        REQUIRE(server.has("/first"));
        REQUIRE_FALSE(server.has("/second"));
        server.create("/later");
        site.pass(2 * kInterval);
    }
    {
        const Server again(site, "/new", settings("copy", "zoo", site.first));
        REQUIRE(again.has("/later"));
    }
    const Server wiped(site, "/wiped", settings("copy", "zoo", site.first));
    REQUIRE(wiped.refusal().contains("millrace.restore.from=copy"));
}

TEST_CASE("a snapshot that cannot be used is refused, with the newest one that is whole") {
    BackedUp site;
    const std::string newest = site.snapshots().back();
    const Bytes whole = site.files.contents(newest);
    std::string cause;
    SECTION("missing") {
        cause = "it is missing";
        REQUIRE(site.files.remove(newest));
    }
    SECTION("short") {
        cause = "it is short";
        site.alter(newest, [](Bytes& bytes) { bytes.pop_back(); });
    }
    SECTION("altered") {
        cause = "it was altered";
        site.alter(newest, [](Bytes& bytes) { bytes[100] ^= std::byte{1}; });
    }
    SECTION("an older one under its key") {
        cause = "another place or snapshot";
        site.files.put(newest, site.files.contents(site.snapshots().front()));
    }
    SECTION("newer format") {
        cause = "the newer format 7";
        site.alter(newest, [](Bytes& bytes) { bytes[9] = std::byte{7}; });
    }
    const Server server(site, "/new", settings("", "zoo"));
    REQUIRE_THAT(server.refusal(), Catch::Contains(cause) && Catch::Contains(newest));
    REQUIRE(server.refusal().ends_with("millrace.restore.time=" + exact_time(site.first)));

    site.files.put(newest, whole);
    site.pass(5s);
    REQUIRE(server.has("/second"));
}

TEST_CASE("a wrong secret, name or time is refused") {
    BackedUp site;
    server::BucketOptions other_secret = settings("", "zoo");
    other_secret.secret = "other sixteen characters";
    REQUIRE(Server(site, "/a", other_secret).refusal().contains("millrace.backup.secret"));
    REQUIRE(Server(site, "/b", settings("", "zo")).refusal().contains("no snapshot below"));
    REQUIRE_THAT(Server(site, "/c", settings("", "zoo", WallTime{1})).refusal(),
                 Catch::Contains("outside the window") && Catch::Contains("that is whole"));
}

TEST_CASE("a snapshot of several chunks is restored, and refused without its last one") {
    Site site;
    {
        Server server(site, "/original", settings("zoo"));
        for (char letter = 'a'; letter < 'l'; ++letter) {
            server.create(std::string("/") + letter, std::string(1'000'000, letter));
        }
        site.pass(kInterval);
    }
    const Server restored(site, "/new", settings("", "zoo"));
    REQUIRE(restored.has("/k"));
    REQUIRE(as_text(restored.node.nodes().find("/k")->data()) == std::string(1'000'000, 'k'));

    site.alter(site.snapshots().back(), [](Bytes& bytes) {
        wire::Reader header(BytesView(bytes).subspan(kChunkHeaderBytes - 4));
        bytes.resize(2 * (kChunkHeaderBytes + header.uint32()));
    });
    REQUIRE(Server(site, "/cut", settings("", "zoo")).refusal().contains("ends after chunk 1"));
}

TEST_CASE("a stored object of version 1 is restored") {
    Site site;
    site.files.put("/bucket/ensembles/zoo/0000000000000003-1798745652152-0e6c08a00d0c47cc.snapshot",
                   testing::read_golden("bucket/ensemble_snapshot_1.hex"));
    const Server server(site, "/new", settings("", "zoo"));
    REQUIRE(server.has("/first"));
    REQUIRE(as_text(server.node.nodes().find("/first")->data()) == "kept");
}

TEST_CASE("the command restore leaves an ensemble its own id") {
    BackedUp site;
    const Server original(site, "/original", settings(""));  // a start writes a snapshot
    Server server(site, "/new", settings("other"));
    const std::string id = to_text(server.node.nodes().find(tree::kBackupIdPath)->data());
    server.node.restore(fmt::format("/original/version-2/snapshot.{:x}", site.last_zxid),
                        [](const Result<std::int64_t>& restored) { REQUIRE(restored); });
    site.pass(kInterval);
    REQUIRE(server.has("/second"));
    REQUIRE(as_text(server.node.nodes().find(tree::kBackupIdPath)->data()) == id);
    REQUIRE(site.snapshots("other").size() == 2);
    server.node.invariants();
}

}  // namespace millrace::coordinator::backup::bucket_backup_test
