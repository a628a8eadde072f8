// What a start removes first when the disk is short of space.
#include "broker/log/directory/leftovers.h"

#include <catch2/catch.hpp>

#include "broker/log/format/file_names.h"
#include "tests/unit/broker/log/fixture.h"

namespace leftovers_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

namespace {

struct SmallDisk : millrace::testing::MemoryFileSystem {
    Result<std::uint64_t> free_bytes(const std::string& /*path*/) override { return free; }

    std::uint64_t free = 0;
};

}  // namespace

TEST_CASE("Leftovers go, except for a small file where recovery needs to see the name") {
    World world;
    const auto path = [](std::int64_t base, std::string_view suffix) {
        return "/logs/t-0/" + segment_file_name(base, suffix);
    };
    const std::vector kept{path(3, ".index.deleted"), path(5, ".log"),
                           path(5, ".index.deleted"), path(9, ".log"),
                           path(9, ".index.swap"),    path(9, ".log.cleaned")};
    const std::vector gone{path(3, ".log.deleted"), path(0, ".log.deleted"),
                           path(0, ".index.deleted"), path(5, ".log.deleted")};
    for (const auto* paths : {&kept, &gone}) {
        for (const std::string& file : *paths) {
            world.files.put(file, Bytes(file.contains(".log") ? 100 : 8));
        }
    }
    REQUIRE(remove_leftovers(world.files, "/logs"));
    const auto exists = [&](const std::string& file) { return world.files.exists(file); };
    REQUIRE(std::ranges::all_of(kept, exists));
    REQUIRE(std::ranges::none_of(gone, exists));
}

TEST_CASE("A start removes deleted topics at once only if the disk is short of space") {
    World world;
    SmallDisk files;
    files.free = GENERATE(std::uint64_t{0}, std::uint64_t{1} << 40);
    const std::string deleted = "/logs/t-0.0123456789abcdef0123456789abcdef-delete/x";
    files.put(deleted, Bytes(100));
    runtime::Runtime runtime{world.loop, world.network, files, world.disk};
    REQUIRE(LogDirectory::open(
        runtime, {.path = "/logs", .config_of = [](const std::string&) { return LogConfig{}; }}));
    REQUIRE(files.exists(deleted) == (files.free > 0));
}

TEST_CASE("A start without room for either part of a segment changes nothing, and says so") {
    World world;
    SmallDisk files;
    files.free = 2 << 20;
    Bytes segment;
    for (std::int64_t offset = 0; offset < 5; ++offset) {
        Bytes batch = make_batch({.value_bytes = 600'000}, {}, offset);
        batch.back() ^= offset == 2 ? std::byte{1} : std::byte{};
        segment.insert(segment.end(), batch.begin(), batch.end());
    }
    const std::string path = "/logs/t-0/" + segment_file_name(0, kLogSuffix);
    files.put(path, segment);
    files.put("/logs/recovery-point-offset-checkpoint", as_bytes("0\n1\nt 0 0\n"));
    runtime::Runtime runtime{world.loop, world.network, files, world.disk};
    const auto opened = LogDirectory::open(
        runtime, {.path = "/logs", .config_of = [](const std::string&) { return LogConfig{}; }});
    REQUIRE_FALSE(opened);
    REQUIRE(opened.error().message.contains("setting records aside needs"));
    REQUIRE(files.contents(path).size() == segment.size());
    REQUIRE(files.list("/logs")->back().name == "t-0");
}

}  // namespace leftovers_test
