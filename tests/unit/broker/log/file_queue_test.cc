// The queue of a log's file operations, and the files that it serves from memory meanwhile.
#include <atomic>
#include <cstdlib>
#include <filesystem>
#include <thread>

#include "broker/log/files/log_file.h"
#include "lib/runtime/posix/posix_file_system.h"
#include "tests/unit/broker/log/fixture.h"

namespace file_queue_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

namespace {

struct Queued : World {
    Queued() {
        REQUIRE(files.make_directories("/logs"));
        queue->start_queueing(*writer, [](const Status&) {});
    }
    ~Queued() { queue->detach(false); }
    Queued(const Queued&) = delete;
    Queued& operator=(const Queued&) = delete;

    std::shared_ptr<LogFile> create(const std::string& name) const {
        auto file = queue->adopt(name, 0);
        REQUIRE(file->create());
        return file;
    }
    void fail_on(const std::string& wanted, Errc code) {
        files.set_fault([=](std::string_view operation, const std::string&) {
            return operation == wanted ? std::optional(Error{code, "broken"}) : std::nullopt;
        });
    }

    std::shared_ptr<FileQueue> queue = std::make_shared<FileQueue>(writer->open_files(), "/logs");
};

void add(LogFile& file, BytesView bytes, const SharedBytes& owner = {}) {
    REQUIRE(file.append(std::span(&bytes, 1), owner, true));
}

Bytes contents_of(LogFile& file) {
    Bytes bytes(*file.size() + 1);
    bytes.resize(file.read_at(0, bytes).value());
    return bytes;
}

Bytes random_bytes(Random& random, std::size_t size) {
    Bytes bytes(size, static_cast<std::byte>(random.below(256)));
    bytes.front() = static_cast<std::byte>(random.below(256));
    return bytes;
}

}  // namespace

TEST_CASE("A file reads as after its queued changes, whenever they are performed") {
    Random random(GENERATE(range(1U, 21U)));
    Queued world;
    std::string name = "file";
    const auto file = world.create(name);
    Bytes model;
    for (int step = 0; step < 150; ++step) {
        const std::uint64_t action = random.below(20);
        if (action < 10) {
            const Bytes bytes = random_bytes(random, 1 + random.below(action == 0 ? 20'000 : 900));
            add(*file, bytes);
            model.insert(model.end(), bytes.begin(), bytes.end());
        } else if (action < 12) {
            model.resize(random.below(model.size() + 1));
            REQUIRE(file->truncate(model.size()));
        } else if (action == 12) {
            name = "file" + std::to_string(step);
            REQUIRE(file->rename(name));
        } else if (action == 13) {
            world.writer->open_files()->close_all();
        } else if (action == 14) {
            file->drop_cache();
        } else if (action < 17) {
            world.writer->write_soon(*world.queue);
            world.loop.run_until_idle();
        } else {
            world.disk.run_one();
        }
        REQUIRE((contents_of(*file) == model));
    }
    REQUIRE(world.queue->drain());
    REQUIRE((world.files.contents("/logs/" + name) == model));
    REQUIRE(world.writer->budget()->unwritten() == 0);
    file->drop_cache();
    REQUIRE(world.writer->budget()->copied() == 0);
}

TEST_CASE("A write from before a cut does not count for the bytes that follow the cut") {
    Queued world;
    const auto file = world.create("a");
    add(*file, as_bytes("old old"));
    auto release = world.queue->hold();
    REQUIRE(file->truncate(4));
    add(*file, as_bytes("new"));
    world.settle();
    REQUIRE(to_text(world.files.contents("/logs/a")) == "old old");
    REQUIRE(to_text(contents_of(*file)) == "old new");
    release({});
    world.settle();
    REQUIRE(to_text(world.files.contents("/logs/a")) == "old new");
}

TEST_CASE("A name may be used again while the rename of its last owner is queued") {
    Queued world;
    const auto first = world.create("a");
    add(*first, as_bytes("first"));
    world.settle();
    world.writer->open_files()->close_all();
    REQUIRE(first->rename("a.deleted"));
    const auto second = world.create("a");
    add(*second, as_bytes("second"));
    REQUIRE(world.queue->rename_folder("/moved"));
    for (int round = 0; round < 2; ++round) {
        REQUIRE(to_text(contents_of(*first)) == "first");
        REQUIRE(to_text(contents_of(*second)) == "second");
        world.settle();
        world.writer->open_files()->close_all();
    }
    REQUIRE(to_text(world.files.contents("/moved/a")) == "second");
}

TEST_CASE("The first failure drops all later operations, and every waiter is told") {
    Queued world;
    const auto file = world.create("a");
    world.settle();
    world.fail_on("write", Errc::io_error);
    add(*file, as_bytes("lost"));
    REQUIRE(file->rename("b"));
    std::vector<Errc> told;
    const auto tell = [&](const Status& status) { told.push_back(status.error().code); };
    world.queue->after(tell);
    world.settle();
    world.files.set_fault(nullptr);
    REQUIRE(file->remove());
    world.queue->after(tell);
    world.settle();
    REQUIRE(told == std::vector{Errc::io_error, Errc::io_error});
    REQUIRE(world.files.exists("/logs/a"));
    REQUIRE(world.writer->budget()->unwritten() == 0);
}

TEST_CASE("Operations keep their order while they wait for a descriptor") {
    Queued world;
    const auto file = world.create("a");
    world.fail_on("write", Errc::busy);
    add(*file, as_bytes("one"));
    world.settle();
    add(*file, as_bytes(" two"));
    REQUIRE(file->rename("b"));
    bool is_done = false;
    world.queue->after([&](const Status& status) { is_done = status.has_value(); });
    world.settle();
    REQUIRE_FALSE(is_done);
    world.files.set_fault(nullptr);
    world.loop.advance(100ms);
    world.settle();
    REQUIRE(is_done);
    REQUIRE(to_text(world.files.contents("/logs/b")) == "one two");
}

TEST_CASE("A large append is not copied, and its buffer is released when it is written") {
    Queued world;
    const auto file = world.create("a");
    const SharedBytes received(Bytes(100'000));
    add(*file, received.view().subspan(10), received);
    REQUIRE(file->parts(0, 100'000, true).memory.at(0).data() == received.data() + 10);
    world.settle();
    REQUIRE(file->parts(0, 100'000, true).memory.empty());
}

TEST_CASE("A full batch of a Java producer stays in memory after its write") {
    Queued world;
    const auto file = world.create("a");
    const SharedBytes received(Bytes(1 << 20));
    add(*file, received.view().first(16 << 10), received);
    world.settle();
    REQUIRE(file->written_bytes() == 16 << 10);
    REQUIRE(file->parts(0, 16 << 10, true).memory.at(0).pinned_bytes() <= 32 << 10);
}

TEST_CASE("Only copied appends may wait for more, and only up to a limit") {
    Queued world;
    const auto file = world.create("a");
    const SharedBytes received(Bytes(1 << 20));
    add(*file, received.view().first(20 << 10), received);
    REQUIRE_FALSE(world.queue->progress().may_gather());
    world.settle();
    for (int i = 0; i < 8; ++i) {
        REQUIRE(world.queue->progress().may_gather());
        add(*file, received.view().first(4 << 10), received);
    }
    REQUIRE_FALSE(world.queue->progress().may_gather());
}

TEST_CASE("The cache keeps the last small appends of a file, within the budget") {
    Queued world;
    std::vector<std::shared_ptr<LogFile>> files;
    const Bytes bytes(4000);
    for (int i = 0; i < 150; ++i) {
        const auto& file = files.emplace_back(world.create(std::to_string(i)));
        for (int batch = 0; batch < 30; ++batch) {
            add(*file, bytes);
        }
        world.settle();
        REQUIRE(world.writer->budget()->copied() <= MemoryBudget::kCopiedBytesMax / 2);
    }
    REQUIRE(files.front()->parts(60'000, 60'000, true).file_bytes == 0);
    REQUIRE(files.front()->parts(60'000, 60'000, false).memory.empty());
    REQUIRE(files.front()->parts(0, 4000, true).memory.empty());
}

TEST_CASE("An idle descriptor is closed, unless its file has unsynced bytes") {
    Queued world;
    const auto file = world.create("a");
    add(*file, as_bytes("bytes"));
    const auto is_open_after_a_while = [&] {
        for (int i = 0; i < 2; ++i) {
            world.settle();
            world.writer->close_idle_files();
        }
        world.settle();
        return file->opened() != nullptr;
    };
    REQUIRE(is_open_after_a_while());
    REQUIRE(file->sync_data());
    REQUIRE_FALSE(is_open_after_a_while());
}

TEST_CASE("Write-back is due for bytes that no sync has covered") {
    Queued world;
    const auto file = world.create("a");
    const SharedBytes bytes(Bytes(5 << 20));
    const auto append_and_ask = [&] {
        add(*file, bytes.view(), bytes);
        REQUIRE(world.queue->drain());
        return file->take_write_back(8 << 20);
    };
    REQUIRE_FALSE(append_and_ask());
    REQUIRE(append_and_ask().value().end == 10 << 20);
    REQUIRE_FALSE(append_and_ask());
    file->note_sync();
    REQUIRE_FALSE(append_and_ask());
    REQUIRE(file->take_write_back(512 << 10).value().begin == 15 << 20);
    REQUIRE_FALSE(file->take_write_back(512 << 10));
}

TEST_CASE("A writer that ends during a job frees the files of a log that is gone") {
    World world;
    REQUIRE(world.files.make_directories("/logs"));
    auto queue = std::make_shared<FileQueue>(world.writer->open_files(), "/logs");
    queue->start_queueing(*world.writer, [](const Status&) {});
    auto file = queue->adopt("0", 0);
    REQUIRE(file->create());
    world.loop.run_until_idle();
    REQUIRE(world.disk.run_one());
    // The job has run, but the loop has not heard of that yet.
    add(*file, Bytes(10));
    queue->detach(true);
    const std::weak_ptr<FileQueue> watched = std::exchange(queue, nullptr);
    file.reset();
    world.writer.reset();
    world.disk.run_until_idle();
    REQUIRE(watched.expired());
}

TEST_CASE("Other threads read and drain while a file is appended to and renamed") {
    std::string folder = std::filesystem::temp_directory_path() / "file_queue_XXXXXX";
    REQUIRE(::mkdtemp(folder.data()) != nullptr);
    const auto files = runtime::make_posix_file_system();
    World world;
    const auto open_files = std::make_shared<OpenFiles>(*files, 4);
    const auto queue = std::make_shared<FileQueue>(open_files, folder);
    queue->start_queueing(*world.writer, [](const Status&) {});
    const auto file = queue->adopt("0", 0);
    REQUIRE(file->create());
    constexpr std::size_t kPiece = 500;
    std::atomic<int> errors = 0;
    const auto work = [&](const std::stop_token& stop) {
        while (!stop.stop_requested()) {
            const std::uint64_t pieces = *file->size() / kPiece;
            Bytes bytes(kPiece);
            errors += pieces > 1 && (!file->read_at((pieces - 2) * kPiece, bytes) ||
                                     bytes != Bytes(kPiece, static_cast<std::byte>(pieces - 2)));
            errors += !queue->drain();
            open_files->close_all();
        }
    };
    {
        const std::jthread first(work);
        const std::jthread second(work);
        for (int i = 0; i < 3000; ++i) {
            add(*file, Bytes(kPiece, static_cast<std::byte>(i)));
            REQUIRE(file->rename(std::to_string(i / 10)));
        }
    }
    REQUIRE(queue->drain());
    REQUIRE(errors == 0);
    REQUIRE(files->read_file(folder + "/299", 1 << 30)->size() == 3000 * kPiece);
    REQUIRE(files->remove_tree(folder));
}

}  // namespace file_queue_test
