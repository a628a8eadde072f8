// The copies of a broker's memory, and the appends that wait for them.
#include "broker/server/memory_files.h"

#include "tests/unit/broker/log/fixture.h"

namespace memory_files_test {

using namespace millrace;
using namespace millrace::broker;
using namespace millrace::broker::log::testing;

namespace {

std::unique_ptr<log::LogDirectory> open_directory(World& world) {
    log::LogDirectoryOptions options;
    options.path = "/logs";
    options.config_of = [](const std::string&) { return log::LogConfig{}; };
    auto directory = log::LogDirectory::open(world.runtime, std::move(options)).value();
    directory->start();
    return directory;
}

void refuse_room(World& world, std::string_view file) {
    world.files.set_fault([file](std::string_view, const std::string& path) {
        return path.contains(file) ? std::optional(Error{Errc::disk_full, "full"}) : std::nullopt;
    });
}

}  // namespace

TEST_CASE("An old directory takes no appends until its history has been replaced") {
    World world;
    const auto directory = open_directory(world);
    std::vector<log::PartitionLog*> logs;
    const bool was_wiped = GENERATE(false, true);
    if (!was_wiped) {
        logs.push_back(*directory->create(partition_of("old"), std::nullopt));
    }
    server::MemoryFiles memory([] {});
    REQUIRE(memory.open({directory.get()}));
    refuse_room(world, server::kMemoryFile);
    memory.distrust({0});
    memory.store({.cluster_id = "one", .broker_id = 1, .write = 7});
    logs.push_back(*directory->create(partition_of("new"), std::nullopt));
    REQUIRE(logs.front()->is_suspect() != was_wiped);
    const auto blocked_after_a_second = [&] {
        for (int step = 0; step < 10; ++step) {
            world.loop.advance(100ms);
            world.settle();
        }
        return std::ranges::count_if(logs, [](auto* log) { return log->gate().is_blocked(); });
    };
    for (log::PartitionLog* log : logs) {
        log->durability().trust();
    }
    REQUIRE(blocked_after_a_second() == std::ssize(logs));
    // Only an unsettled truncation keeps a full disk from deleting segments.
    REQUIRE(logs.front()->durability().is_cut_settled() != was_wiped);

    world.files.set_fault(nullptr);
    REQUIRE(blocked_after_a_second() == 0);
    REQUIRE(memory.stored_writes() == std::vector<std::int64_t>{7});
}

TEST_CASE("A stop does not wait for marks that find no room, and keeps the old history") {
    World world;
    const auto directory = open_directory(world);
    REQUIRE(directory->create(partition_of("old"), std::nullopt));
    server::MemoryFiles memory([] {});
    REQUIRE(memory.open({directory.get()}));
    refuse_room(world, log::kSuspectFile);
    REQUIRE(memory.distrust({0}));
    REQUIRE_FALSE(memory.distrust({0}));
    memory.store({.cluster_id = "one", .broker_id = 1, .write = 7});
    world.settle();
    bool is_idle = false;
    memory.when_idle([&] { is_idle = true; });
    REQUIRE(is_idle);
    REQUIRE(memory.stored_writes() == std::vector<std::int64_t>{0});
}

}  // namespace memory_files_test
