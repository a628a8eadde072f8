// Removals of large files on a real file system, and their pauses.
#include "broker/log/files/remover.h"

#include <unistd.h>

#include <cstdlib>

#include "lib/runtime/large_files.h"
#include "lib/runtime/posix/posix_file_system.h"
#include "tests/unit/broker/log/fixture.h"

namespace remover_test {

using namespace millrace;
using namespace millrace::broker::log;

namespace {

constexpr std::uint64_t kSize = 3 * Remover::kStepBytes + 1;

// Gives away one file in memory, and lets the test see its size.
struct LargeFileDisk : millrace::testing::MemoryFileSystem, runtime::LargeFiles {
    LargeFileDisk() {
        put("/logs/t-0/large", Bytes(kSize));
        watched = open("/logs/t-0/large", runtime::OpenMode::read_write).value();
    }
    std::unique_ptr<runtime::File> take_large_file(const std::string& /*path*/,
                                                   std::uint64_t /*bytes_min*/) override {
        auto file = open("/logs/t-0/large", runtime::OpenMode::read_write).value_or(nullptr);
        (void)remove("/logs/t-0/large");
        return file;
    }

    std::unique_ptr<runtime::File> watched;
};

struct Folder {
    Folder() { REQUIRE(::mkdtemp(path.data()) != nullptr); }
    ~Folder() { (void)files->remove_tree(path); }
    Folder(const Folder&) = delete;
    Folder& operator=(const Folder&) = delete;

    std::string make(const std::string& name) const {
        std::string made = runtime::join_path(path, name);
        REQUIRE(files->make_directories(runtime::parent_of(made)));
        REQUIRE(files->open(made, runtime::OpenMode::create_new).value()->truncate(kSize));
        return made;
    }

    std::unique_ptr<runtime::FileSystem> files = runtime::make_posix_file_system();
    std::string path = "/tmp/millrace-remover-XXXXXX";
};

}  // namespace

TEST_CASE("A large file is freed in steps, with pauses only while producers are active") {
    broker::log::testing::World world;
    LargeFileDisk files;
    const auto remover = std::make_shared<Remover>(world.loop, files, world.disk,
                                                   runtime::DiskLane{0}, *world.reads);
    remover->remove_tree("/logs/t-0");
    const auto pass_with_producers = [&](Duration time) {
        world.loop.advance(time);
        world.reads->note_durable_write();
        world.settle();
    };
    SECTION("without producers") {
        world.loop.advance(10ms);
        world.settle();
    }
    SECTION("beside producers") {
        pass_with_producers(10ms);  // the duration of the first step
        pass_with_producers(29ms);
        REQUIRE(files.watched->size().value() == 3 * Remover::kStepBytes);
        REQUIRE(files.exists("/logs/t-0"));
        pass_with_producers(1ms);
    }
    SECTION("for too long") {
        pass_with_producers(Remover::kPatience);
    }
    REQUIRE(files.watched->size().value() == Remover::kStepBytes);
    REQUIRE_FALSE(files.exists("/logs/t-0"));
}

TEST_CASE("A directory that waits for a file descriptor holds up no other removal") {
    broker::log::testing::World world;
    struct Exhausted : millrace::testing::MemoryFileSystem {
        Status remove_tree(const std::string& path) override {
            return is_exhausted ? fail(Errc::busy, "no descriptor")
                                : MemoryFileSystem::remove_tree(path);
        }
        bool is_exhausted = true;
    } files;
    files.put("/logs/t-0/log", {});
    files.put("/logs/t-1/log", {});
    const auto remover = std::make_shared<Remover>(world.loop, files, world.disk,
                                                   runtime::DiskLane{0}, *world.reads);
    remover->remove_tree("/logs/t-0");
    remover->remove_files({"/logs/t-1/log"});
    world.settle();
    REQUIRE(files.exists("/logs/t-0"));
    REQUIRE_FALSE(files.exists("/logs/t-1/log"));
    files.is_exhausted = false;
    world.loop.advance(1s);
    world.settle();
    REQUIRE_FALSE(files.exists("/logs/t-0"));
}

TEST_CASE("A removal shortens no file that somebody else can still read", "[native]") {
    broker::log::testing::World world;
    const Folder folder;
    const auto remover = std::make_shared<Remover>(world.loop, *folder.files, world.disk,
                                                   runtime::DiskLane{0}, *world.reads);
    const auto open = [&](const std::string& path) {
        return folder.files->open(path, runtime::OpenMode::read).value();
    };
    const std::string backup = folder.path + "/backup";
    const std::string elsewhere = folder.make("elsewhere/log");
    const auto reader = open(folder.make("t-0/read"));
    REQUIRE(::link(folder.make("t-0/linked").c_str(), backup.c_str()) == 0);
    REQUIRE(::symlink(elsewhere.c_str(), (folder.path + "/t-0/pointer").c_str()) == 0);
    REQUIRE(::symlink("elsewhere", (folder.path + "/t-1").c_str()) == 0);
    const std::string segment = folder.make("segment");
    folder.make("t-0/unshared");
    remover->remove_tree(folder.path + "/t-0");
    remover->remove_tree(folder.path + "/t-1");
    remover->remove_files({segment, segment + ".missing"});
    world.settle();
    REQUIRE(folder.files->list(folder.path).value().size() == 2);
    REQUIRE(reader->size().value() == kSize);
    REQUIRE(open(backup)->size().value() == kSize);
    REQUIRE(open(elsewhere)->size().value() == kSize);
}

}  // namespace remover_test
