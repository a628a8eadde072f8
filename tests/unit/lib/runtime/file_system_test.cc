#include <fcntl.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "lib/runtime/direct_files.h"
#include "lib/runtime/large_files.h"
#include "lib/runtime/posix/posix_error.h"
#include "lib/runtime/posix/posix_file_system.h"
#include "lib/runtime/volume.h"
#include "lib/runtime/waiting_file_system.h"

namespace millrace::runtime::file_system_test {
namespace {

class FileSystemFixture {
 public:
    FileSystemFixture() { REQUIRE(::mkdtemp(x_directory.data()) != nullptr); }
    ~FileSystemFixture() { static_cast<void>(files->remove_tree(x_directory)); }
    std::string at(std::string_view name) const { return join_path(x_directory, name); }

    std::unique_ptr<FileSystem> files = make_posix_file_system();

 private:
    std::string x_directory = "/tmp/millrace-file-system-XXXXXX";
};

}  // namespace

TEST_CASE_METHOD(FileSystemFixture,
                 "a directory that reaches another file system is not synced as a whole") {
    const auto threshold = [this] {
        return dynamic_cast<Volumes&>(*files).open_volume(at("")).value()->sync_threshold();
    };
    const auto of_empty = threshold();
    REQUIRE(files->make_directories(at("t-0")));
    REQUIRE(::symlink("t-0", at("t-1").c_str()) == 0);
    REQUIRE(threshold() == of_empty);
    REQUIRE(::symlink("/proc/self", at("t-2").c_str()) == 0);
    REQUIRE_FALSE(threshold());
    REQUIRE(::unlink(at("t-2").c_str()) == 0);
}

TEST_CASE_METHOD(FileSystemFixture, "a large file is taken only if nobody else can read it",
                 "[native]") {
    auto& large = dynamic_cast<LargeFiles&>(*files);
    REQUIRE(files->make_directories(at("t-0")));
    auto holder = *files->open(at("t-0/log"), OpenMode::create_new);
    REQUIRE(holder->truncate(1000));
    REQUIRE_FALSE(large.take_large_file(at("t-0/log"), 1001));
    REQUIRE(files->exists(at("t-0/log")));
    const bool is_open = GENERATE(false, true);
    const bool is_linked = GENERATE(false, true);
    if (!is_open) {
        holder = nullptr;
    }
    if (is_linked) {
        REQUIRE(::link(at("t-0/log").c_str(), at("backup").c_str()) == 0);
    }
    const auto taken = large.take_large_file(at(GENERATE("t-0", "t-0/log")), 1000);
    REQUIRE_FALSE(files->exists(at("t-0/log")));
    struct statfs volume{};
    REQUIRE(::statfs(at("").c_str(), &volume) == 0);
    const bool knows_holders =
        ::sysconf(_SC_PAGESIZE) == 4096 &&
        (volume.f_type == EXT4_SUPER_MAGIC || volume.f_type == XFS_SUPER_MAGIC);
    REQUIRE((taken != nullptr) == (knows_holders && !is_open && !is_linked));
}

TEST_CASE_METHOD(FileSystemFixture, "a range is cached only if all its pages are") {
    const auto file = *files->open(at("log"), OpenMode::create_new);
    REQUIRE(file->write_at(0, Bytes(200'000)));
    REQUIRE(file->truncate(64 << 20));  // the hole has no pages
    REQUIRE(file->is_cached(5'000, 195'000));
    REQUIRE_FALSE(file->is_cached(5'000, 32 << 20));
}

TEST_CASE_METHOD(FileSystemFixture, "readers see direct writes where those are called coherent") {
    const auto waiting = make_waiting_file_system(make_posix_file_system());
    const auto reader = *files->open(at("log"), OpenMode::create_new);
    REQUIRE_FALSE(has_coherent_direct_writes(*waiting, "/proc/self/stat"));
    REQUIRE_FALSE(has_coherent_direct_writes(*waiting, at("missing")));
    struct statfs info{};
    REQUIRE(::statfs(at("log").c_str(), &info) == 0);
    if (info.f_type != EXT4_SUPER_MAGIC || ::sysconf(_SC_PAGESIZE) != 4096) {
        return;
    }
    REQUIRE(has_coherent_direct_writes(*waiting, at("log")));
    const auto writer = *open_direct(*waiting, at("log"), DirectWrites::unsynced);
    AlignedBuffer buffer;
    for (const std::byte value : {std::byte{1}, std::byte{2}}) {
        std::ranges::fill(buffer.first(kDirectAlignment), value);
        REQUIRE(writer->write_at(0, buffer.first(kDirectAlignment)));
        Bytes read(kDirectAlignment);
        REQUIRE(*reader->read_at(0, read) == read.size());
        REQUIRE(read == Bytes(kDirectAlignment, value));
    }
}

TEST_CASE_METHOD(FileSystemFixture, "pieces are written one after the other and read back") {
    const auto file = *files->open(at("log"), OpenMode::create_new);
    std::vector<Bytes> owned;
    std::vector<BytesView> pieces;
    std::string expected;
    for (int i = 0; i < 150; ++i) {
        owned.push_back(to_bytes(i % 7 == 3 ? "" : fmt::format("piece {};", i)));
    }
    for (const Bytes& bytes : owned) {
        pieces.emplace_back(bytes);
        expected += to_text(bytes);
    }
    REQUIRE(file->write_pieces_at(10, pieces).has_value());
    REQUIRE(file->sync_data().has_value());
    REQUIRE(*file->size() == 10 + expected.size());
    Bytes read(expected.size() + 100);
    REQUIRE(*file->read_at(10, read) == expected.size());
    read.resize(expected.size());
    REQUIRE(to_text(read) == expected);
}

TEST_CASE_METHOD(FileSystemFixture, "open modes differ in what they demand and keep") {
    REQUIRE(files->open(at("x"), OpenMode::read).error().code == Errc::not_found);
    REQUIRE(files->open(at("x"), OpenMode::read_write).error().code == Errc::not_found);
    REQUIRE((*files->open(at("x"), OpenMode::create))->write_at(0, as_bytes("abc")).has_value());
    REQUIRE(*(*files->open(at("x"), OpenMode::create))->size() == 3);
    REQUIRE(files->open(at("x"), OpenMode::create_new).error().code == Errc::already_exists);
    REQUIRE(*(*files->open(at("x"), OpenMode::truncate))->size() == 0);
}

TEST_CASE_METHOD(FileSystemFixture, "an error names the path and the reason") {
    const auto missing = files->open(at("nowhere/x"), OpenMode::create);
    REQUIRE(missing.error().message ==
            "cannot open " + at("nowhere/x") + ": No such file or directory");
}

TEST_CASE_METHOD(FileSystemFixture, "a path that cannot be inspected does not count as absent") {
    REQUIRE(files->replace_file(at("file"), {}));
    REQUIRE(::symlink("loop", at("loop").c_str()) == 0);
    REQUIRE(files->is_present(at("file")).value());
    REQUIRE_FALSE(files->is_present(at("other")).value());
    REQUIRE_FALSE(files->is_present(at("file/below")).value());
    REQUIRE(files->is_present(at("loop")).error().code == Errc::io_error);
}

TEST_CASE_METHOD(FileSystemFixture, "a link whose target is missing does not count as absent") {
    REQUIRE(::symlink("unmounted/data", at("link").c_str()) == 0);
    const auto entries = files->list(at("")).value();
    REQUIRE(entries.size() == 1);
    REQUIRE(entries[0].is_broken_link);
    const auto names_link = [this](const auto& result) {
        return !result && result.error().code == Errc::io_error &&
               result.error().message.starts_with(at("link") + " is a symbolic link");
    };
    REQUIRE(names_link(files->is_present(at("link"))));
    REQUIRE(names_link(files->list(at("link"))));
    REQUIRE(names_link(files->open(at("link"), OpenMode::read)));
    REQUIRE(names_link(files->make_durable_directories(at("link/below"))));
    REQUIRE(files->make_directories(at("unmounted/data")));
    REQUIRE(files->is_present(at("link")).value());
    REQUIRE(files->list(at("")).value().at(0).is_directory);
}

TEST_CASE_METHOD(FileSystemFixture, "a temporary file that may not be written is no obstacle") {
    constexpr uid_t kNobody = 65534;
    REQUIRE(files->replace_file(at("config.tmp"), as_bytes("stale")));
    REQUIRE(::chmod(at("config.tmp").c_str(), 0444) == 0);
    REQUIRE(::chmod(at("").c_str(), 0777) == 0);
    // Root may write any file, so its thread acts as another user meanwhile.
    const auto user = static_cast<uid_t>(::setfsuid(kNobody));
    const Status replaced = files->replace_file(at("config"), as_bytes("new"));
    ::setfsuid(user);
    REQUIRE(replaced);
    REQUIRE(to_text(*files->read_file(at("config"), 10)) == "new");
}

TEST_CASE("an error tells a denied write from a failing disk") {
    for (const int number : {EACCES, EPERM, EROFS, EBUSY, ENOTSUP, ENOSYS, EINVAL, EIO}) {
        const Error error = fail_errno(number, "write", "/x").error();
        REQUIRE(error.code == Errc::io_error);
        REQUIRE(error.is_denied == (number != EIO));
    }
}

TEST_CASE("a network file system that does not answer is a failing disk") {
    for (const int number : {ETIMEDOUT, EHOSTUNREACH, ECONNABORTED, ESTALE}) {
        REQUIRE(fail_file_errno(number, "read", "/x").error().code == Errc::io_error);
    }
}

TEST_CASE("a full disk has a code of its own") {
    const auto files = make_posix_file_system();
    const auto full = *files->open("/dev/full", OpenMode::read_write);
    REQUIRE(full->write_at(0, as_bytes("x")).error().code == Errc::disk_full);
}

TEST_CASE_METHOD(FileSystemFixture,
                 "replace_file leaves the whole new file and nothing beside it") {
    REQUIRE(files->replace_file(at("checkpoint"), as_bytes("old and long")).has_value());
    REQUIRE(files->replace_file(at("checkpoint"), as_bytes("new")).has_value());
    REQUIRE(to_text(*files->read_file(at("checkpoint"), 100)) == "new");
    REQUIRE(files->list(at(""))->size() == 1);
    REQUIRE(files->read_file(at("checkpoint"), 2).error().code == Errc::too_large);
}

TEST_CASE_METHOD(FileSystemFixture, "a replaced file keeps its rights") {
    REQUIRE(files->replace_file(at("zoo.cfg"), as_bytes("old")).has_value());
    REQUIRE(::chmod(at("zoo.cfg").c_str(), 0600) == 0);
    REQUIRE(files->replace_file(at("zoo.cfg"), as_bytes("new")).has_value());
    struct stat found{};
    REQUIRE(::stat(at("zoo.cfg").c_str(), &found) == 0);
    REQUIRE((found.st_mode & 0777) == 0600);
}

TEST_CASE_METHOD(FileSystemFixture, "a listing is sorted and tells files from directories") {
    REQUIRE(files->make_directories(at("b/c/d")).has_value());
    REQUIRE(files->replace_file(at("a"), as_bytes("12345")).has_value());
    const auto entries = *files->list(at(""));
    REQUIRE(entries.size() == 2);
    REQUIRE(entries[0].name == "a");
    REQUIRE(entries[0].size == 5);
    REQUIRE(entries[0].modified_millis > 1'600'000'000'000);
    REQUIRE(entries[1].name == "b");
    REQUIRE(entries[1].is_directory);
    REQUIRE(files->list(at("none")).error().code == Errc::not_found);
    REQUIRE(files->remove(at("b")).error().code == Errc::io_error);
    REQUIRE(files->remove_tree(at("b")).has_value());
    REQUIRE(files->remove_tree(at("b")).error().code == Errc::not_found);
    REQUIRE_FALSE(files->exists(at("b")));
}

TEST_CASE_METHOD(FileSystemFixture, "a listing fails when an entry cannot be inspected") {
    REQUIRE(::symlink("loop", at("loop").c_str()) == 0);
    const auto listed = files->list(at(""));
    REQUIRE_FALSE(listed.has_value());
    REQUIRE(listed.error().message.starts_with("cannot inspect " + at("loop")));
}

TEST_CASE_METHOD(FileSystemFixture, "a lock excludes a second holder until it is let go") {
    auto first = files->lock(at(".lock"));
    REQUIRE(first.has_value());
    REQUIRE(files->lock(at(".lock")).error().code == Errc::busy);
    first->reset();
    REQUIRE(files->lock(at(".lock")).has_value());
}

TEST_CASE_METHOD(FileSystemFixture,
                 "a lock excludes those that Java takes, and is excluded by them") {
    struct flock whole{};
    whole.l_type = F_WRLCK;
    whole.l_whence = SEEK_SET;
    const int java = ::open(at(".lock").c_str(), O_RDWR | O_CREAT, 0600);
    REQUIRE(::fcntl(java, F_SETLK, &whole) == 0);
    REQUIRE(files->lock(at(".lock")).error().code == Errc::busy);
    whole.l_type = F_UNLCK;
    REQUIRE(::fcntl(java, F_SETLK, &whole) == 0);
    const auto ours = files->lock(at(".lock"));
    REQUIRE(ours.has_value());
    whole.l_type = F_WRLCK;
    REQUIRE(::fcntl(java, F_SETLK, &whole) != 0);
    ::close(java);
}

TEST_CASE_METHOD(FileSystemFixture, "an open file keeps its content after a rename over it") {
    REQUIRE(files->replace_file(at("x"), as_bytes("first")).has_value());
    const auto before = *files->open(at("x"), OpenMode::read);
    REQUIRE(files->replace_file(at("x"), as_bytes("second")).has_value());
    Bytes bytes(5);
    REQUIRE(*before->read_at(0, bytes) == 5);
    REQUIRE(to_text(bytes) == "first");
    REQUIRE(files->sync_directory(at("")).has_value());
    REQUIRE(*files->free_bytes(at("")) > 0);
}

}  // namespace millrace::runtime::file_system_test
