#include <fmt/format.h>

#include <fstream>

#include "tests/unit/lib/object_store/store_rigs.h"

namespace millrace::object_store::directory_store_test {

namespace fs = std::filesystem;

std::size_t unfinished_in(SimulatedRig& rig) {
    std::size_t count = 0;
    rig.with_files([&count](auto& files) { count = must(files.list("/tier/.unfinished")).size(); });
    return count;
}

void lose_power(SimulatedRig& rig) {
    rig.world.crash("client", sim::CrashKind::power);
    rig.world.start("client");
    rig.open_directory();
}

TEST_CASE("A missing directory is reported, and is not made") {
    RealDirectoryRig rig;
    fs::remove(rig.root);
    const std::string words = "the directory " + rig.root + " does not exist";
    must_fail(rig.put("a/b", "x"), Errc::invalid_argument, words);
    must_fail(rig.get("a/b"), Errc::invalid_argument, words);
    must_fail(rig.list("a/"), Errc::invalid_argument, words);
    must_fail(rig.remove({"a/b"}), Errc::invalid_argument, words);
    must_fail(rig.begin("a/b"), Errc::invalid_argument, words);
    must_fail(rig.abort("a/b"), Errc::invalid_argument, words);
    REQUIRE(fs::is_empty(rig.outside));
}

TEST_CASE("A mount point whose mount has gone is not an empty store") {
    RealDirectoryRig rig;
    must(rig.put("a/b", "x"));
    fs::remove(rig.root + "/.unfinished");  // as a cleaner of empty directories does
    must(rig.put("a/c", "y"));
    fs::rename(rig.root, rig.outside + "/away");
    fs::create_directory(rig.root);
    const std::string words = "its mount seems to be gone";
    must_fail(rig.put("a/d", "x"), Errc::invalid_argument, words);
    must_fail(rig.get("a/b"), Errc::invalid_argument, words);
    must_fail(rig.list("a/"), Errc::invalid_argument, words);
    must_fail(rig.remove({"a/b"}), Errc::invalid_argument, words);
    must_fail(rig.begin("a/d"), Errc::invalid_argument, words);
    REQUIRE(fs::is_empty(rig.root));
    SECTION("it comes back") {
        fs::rename(rig.outside + "/away", rig.root);
        REQUIRE(must(rig.get("a/b")) == "x");
    }
    SECTION("an empty volume takes its place") {
        fs::create_directory(rig.root + "/lost+found");
        must_fail(rig.put("a/d", "x"), Errc::invalid_argument, words);
    }
    SECTION("it was emptied on purpose") {
        fs::create_directory(rig.root + "/.unfinished");
        must(rig.put("a/d", "x"));
    }
}

TEST_CASE("A file in place of the directory is not an empty store") {
    RealDirectoryRig rig;
    fs::remove(rig.root);
    std::ofstream(rig.root) << "x";
    must_fail(rig.list(""), Errc::invalid_argument, "is not a directory");
    must_fail(rig.get("a"), Errc::invalid_argument, "is not a directory");
}

TEST_CASE("Empty directories go, but not the root or a symbolic link") {
    RealDirectoryRig rig;
    fs::create_directory(rig.outside + "/disk");
    fs::create_directory_symlink(rig.outside + "/disk", rig.root + "/link");
    for (const std::string key : {"a/b/c/1", "a/d/2", "link/3"}) {
        must(rig.put(key, "x"));
    }
    must(rig.remove({"a/b/c/1", "link/3"}));
    REQUIRE(!fs::exists(rig.root + "/a/b"));
    REQUIRE(fs::is_symlink(rig.root + "/link"));
    must(rig.remove({"a/d/2"}));
    REQUIRE(!fs::exists(rig.root + "/a"));
    REQUIRE(fs::exists(rig.root));
    fs::remove(rig.outside + "/disk");
    must_fail(rig.list(""), Errc::io_error, "symbolic link");
}

TEST_CASE("Pages of a directory show each object once") {
    SimulatedRig rig;
    rig.open_directory();
    Sizes expected;
    rig.with_files([&expected](auto& files) {
        for (const std::string directory : {"t/", "t/a/", "t/a/z/", "t/a-1/", "t/b/c/", "u/"}) {
            must(files.make_directories("/tier/" + directory));
            for (int i = 0; i < 600; ++i) {
                const std::string key = fmt::format("{}{}", directory, i);
                must(files.open("/tier/" + key, runtime::OpenMode::create));
                if (directory != "u/") {
                    expected[key] = 0;
                }
            }
        }
        must(files.open("/tier/t/.nfs00000000004a1b2c00000001", runtime::OpenMode::create));
    });
    REQUIRE(must(rig.list("t/")) == expected);
    REQUIRE(rig.pages == 3);
}

TEST_CASE("Two stores write and remove in the same directories") {
    RealDirectoryRig rig;
    const auto other = rig.open_another();
    int running = 0;
    std::function<void(Store&, const std::string&, int)> cycle;
    cycle = [&](Store& store, const std::string& key, int left) {
        store.put(key, shared("x"), [&, key, left](const Status& written) {
            must(written);
            store.remove({key}, [&, key, left](const Status& removed) {
                must(removed);
                left > 0 ? cycle(store, key, left - 1) : void(--running);
            });
        });
    };
    running = 4;
    rig.run(
        [&] {
            for (int i = 0; i < running; ++i) {
                cycle(i % 2 == 0 ? rig.store() : *other, fmt::format("a/b/c/{}", i), 25);
            }
        },
        [&running] { return running == 0; });
    REQUIRE(must(rig.list("")).empty());
}

TEST_CASE("What was acknowledged survives a power failure, and nothing is half there") {
    const std::string bytes = pattern(20'000);
    for (std::uint64_t seed = 1; seed <= 60; ++seed) {
        INFO("seed " << seed);
        SimulatedRig rig(seed);
        rig.open_directory();
        must(rig.put("gone/a", bytes));
        must(rig.put("x/y/a", bytes));
        const Upload upload = must(rig.begin("x/z/b"));
        must(rig.complete(upload, {must(rig.put_part(upload, 1, bytes))}));
        must(rig.remove({"gone/a"}));
        lose_power(rig);
        REQUIRE(must(rig.list("")) == Sizes{{"x/y/a", bytes.size()}, {"x/z/b", bytes.size()}});
        REQUIRE(must(rig.get("x/z/b")) == bytes);

        rig.world.crash_in_change("client", 1 + seed % 7, sim::CrashKind::power, [] {});
        rig.run([&] { rig.store().put("n/c", shared(bytes), [](const Status&) {}); },
                [&rig] { return !rig.world.running("client"); });
        lose_power(rig);
        const Result<std::string> found = rig.get("n/c");
        REQUIRE((found ? *found == bytes : found.error().code == Errc::not_found));
        REQUIRE(must(rig.list("")).size() == (found ? 3U : 2U));
    }
}

TEST_CASE("Unfinished files go after a failure, and old ones after a day") {
    SimulatedRig rig;
    rig.open_directory();
    must(rig.begin("old"));
    rig.world.run_for(std::chrono::hours(23));
    const Upload young = must(rig.begin("young"));
    rig.world.fill_disk("client", 10);
    must_fail(rig.put("a", pattern(5000)), Errc::disk_full, "cannot write file:///tier/a");
    rig.world.fill_disk("client", std::nullopt);
    REQUIRE(unfinished_in(rig) == 2);
    rig.world.run_for(std::chrono::hours(2));
    must(rig.put("a", "x"));
    rig.world.run_for(10s);
    REQUIRE(unfinished_in(rig) == 1);

    const Part part = must(rig.put_part(young, 1, "bytes"));
    rig.write_file("/tier/.unfinished/" + young.id + "/part-1", "bites");
    must_fail(rig.complete(young, {part}), Errc::io_error, "does not match its checksum");
    must_fail(rig.get("young"), Errc::not_found, "");
}

}  // namespace millrace::object_store::directory_store_test
