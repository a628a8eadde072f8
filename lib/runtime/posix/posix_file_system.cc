#include "lib/runtime/posix/posix_file_system.h"

#include <dirent.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <sys/utsname.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <utility>

#include "lib/base/check.h"
#include "lib/runtime/direct_files.h"
#include "lib/runtime/file_origins.h"
#include "lib/runtime/file_rights.h"
#include "lib/runtime/large_files.h"
#include "lib/runtime/loop_monitor.h"
#include "lib/runtime/page_advice.h"
#include "lib/runtime/posix/file_system_type.h"
#include "lib/runtime/posix/owned_descriptor.h"
#include "lib/runtime/posix/posix_error.h"
#include "lib/runtime/posix/unshared_file.h"
#include "lib/runtime/posix/write_gate.h"
#include "lib/runtime/volume.h"

namespace millrace::runtime {
namespace {

constexpr mode_t kFileMode = 0644;  // the umask takes away from it
constexpr std::size_t kPiecesPerWrite = 64;
constexpr std::size_t kVolumeSyncThreshold = 64;

int flags_of(OpenMode mode) {
    switch (mode) {
        case OpenMode::read:
            return O_RDONLY;
        case OpenMode::read_write:
            return O_RDWR;
        case OpenMode::create:
            return O_RDWR | O_CREAT;
        case OpenMode::create_new:
            return O_RDWR | O_CREAT | O_EXCL;
        case OpenMode::truncate:
            return O_RDWR | O_CREAT | O_TRUNC;
    }
    UNREACHABLE();
}

bool is_broken_link(const std::string& path) {
    struct stat info{};
    return ::lstat(path.c_str(), &info) == 0 && S_ISLNK(info.st_mode) &&
           ::stat(path.c_str(), &info) < 0;
}

// Reports the failure of a call that follows symbolic links.
std::unexpected<Error> fail_to_reach(int number, std::string_view action, const std::string& path) {
    return number == ENOENT && is_broken_link(path) ? fail_broken_link(path)
                                                    : fail_file_errno(number, action, path);
}

Result<OwnedDescriptor> open_descriptor(const std::string& path, int flags) {
    note_blocking_call("open", path);
    const int descriptor =
        retry_interrupted([&] { return ::open(path.c_str(), flags | O_CLOEXEC, kFileMode); });
    if (descriptor < 0) {
        return fail_to_reach(errno, "open", path);
    }
    return OwnedDescriptor(descriptor);
}

// Linux keeps the pages that a sync could not write, and marks them clean. Unless they are evicted,
// the next process reads them as if they were on the disk, and its own sync succeeds.
void evict_file(int descriptor) {
    (void)::posix_fadvise(descriptor, 0, 0, POSIX_FADV_DONTNEED);
}

// Each file also keeps the error of a failed write until a call on that file has reported it, which
// syncfs does not. The first sync of the next process would fail with it.
void take_error_and_evict(int descriptor) {
    (void)::sync_file_range(descriptor, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE);
    evict_file(descriptor);
}

// Visits the files below a directory, as far as they can be opened.
void visit_files(const std::string& directory, void (*visit)(int descriptor)) {
    namespace fs = std::filesystem;
    std::error_code error;
    fs::recursive_directory_iterator at(directory, fs::directory_options::skip_permission_denied,
                                        error);
    for (; at != fs::end(at); at.increment(error)) {
        if (at->is_regular_file(error)) {
            visit(OwnedDescriptor(::open(at->path().c_str(), O_RDONLY | O_CLOEXEC)).get());
        }
    }
}

// When a loop may read the cached pages of a file.
enum class LoopReads : std::uint8_t { always, between_writes, never };

// A read that updates the access time waits for the file system's journal, even with RWF_NOWAIT and
// in sendfile. Linux grants O_NOATIME only to the file's owner. A network file system may ask its
// server whether the cached pages are still valid.
LoopReads prepare_loop_reads(int descriptor) {
    const bool keeps_time = ::fcntl(descriptor, F_SETFL, O_NOATIME) == 0;
    struct statfs info{};
    if (::fstatfs(descriptor, &info) < 0 || (!keeps_time && (info.f_flags & ST_NOATIME) == 0)) {
        return LoopReads::never;
    }
    switch (info.f_type) {
        case EXT4_SUPER_MAGIC:
        case BTRFS_SUPER_MAGIC:
        case TMPFS_MAGIC:
            return LoopReads::always;
        case FUSE_SUPER_MAGIC:
        case NFS_SUPER_MAGIC:
        case SMB2_SUPER_MAGIC:
        case CEPH_SUPER_MAGIC:
            return LoopReads::never;
        default:
            return LoopReads::between_writes;
    }
}

class PosixFile final : public File {
 public:
    PosixFile(OwnedDescriptor descriptor, std::string path, LoopReads reads = LoopReads::never)
        : x_descriptor(std::move(descriptor)),
          x_path(std::move(path)),
          x_loop_reads(reads),
          x_gate(reads == LoopReads::between_writes ? std::make_unique<WriteGate>() : nullptr) {}
    ~PosixFile() override { note_blocking_call("close", x_path); }
    PosixFile(const PosixFile&) = delete;
    PosixFile& operator=(const PosixFile&) = delete;

    Result<std::size_t> read_at(std::uint64_t offset, std::span<std::byte> buffer) override {
        note_blocking_call("read", x_path);
        std::size_t done = 0;
        while (done < buffer.size()) {
            const ssize_t count = retry_interrupted([&] {
                return ::pread(x_descriptor.get(), buffer.data() + done, buffer.size() - done,
                               static_cast<off_t>(offset + done));
            });
            if (count < 0) {
                return fail_file_errno(errno, "read", x_path);
            }
            if (count == 0) {
                break;
            }
            done += static_cast<std::size_t>(count);
        }
        return done;
    }

    // A short count proves nothing: Linux 5.9 and 5.10 can return 0 before the end of the file.
    bool read_cached_at(std::uint64_t offset, std::span<std::byte> buffer) override {
        return x_loop_reads != LoopReads::never &&
               std::cmp_equal(read_without_wait(offset, buffer), buffer.size());
    }

    // A rename or another process may hold the inode's lock too. A read behind the end tries it.
    bool begin_read() override {
        constexpr std::uint64_t kBehindEnd = std::uint64_t{1} << 40;
        if (x_gate == nullptr) {
            return x_loop_reads == LoopReads::always;
        }
        if (!x_gate->begin_read()) {
            return false;
        }
        if (std::byte probe{}; read_without_wait(kBehindEnd, {&probe, 1}) < 0 && errno == EAGAIN) {
            x_gate->end_read();
            return false;
        }
        return true;
    }

    void end_read() override {
        if (x_gate != nullptr) {
            x_gate->end_read();
        }
    }

    bool is_cached(std::uint64_t offset, std::uint64_t size) override {
        return are_pages_cached(x_descriptor.get(), offset, size);
    }

    Status write_at(std::uint64_t offset, BytesView bytes) override {
        const auto changing = begin_change("write");
        while (!bytes.empty()) {
            const ssize_t count = retry_interrupted([&] {
                return ::pwrite(x_descriptor.get(), bytes.data(), bytes.size(),
                                static_cast<off_t>(offset));
            });
            if (count < 0) {
                return fail_to_write(errno);
            }
            bytes = bytes.subspan(static_cast<std::size_t>(count));
            offset += static_cast<std::uint64_t>(count);
        }
        return {};
    }

    Status write_pieces_at(std::uint64_t offset, std::span<const BytesView> pieces) override;

    Status sync_data() override {
        note_blocking_call("sync", x_path);
        if (retry_interrupted([&] { return ::fdatasync(x_descriptor.get()); }) < 0) {
            const int cause = errno;
            evict_file(x_descriptor.get());
            return fail_file_errno(cause, "sync", x_path);
        }
        return {};
    }

    Status truncate(std::uint64_t size) override {
        const auto changing = begin_change("truncate");
        const auto length = static_cast<off_t>(size);
        if (retry_interrupted([&] { return ::ftruncate(x_descriptor.get(), length); }) < 0) {
            return fail_file_errno(errno, "truncate", x_path);
        }
        return {};
    }

    Result<std::uint64_t> size() override {
        note_blocking_call("inspect", x_path);
        struct stat info{};
        if (::fstat(x_descriptor.get(), &info) < 0) {
            return fail_file_errno(errno, "inspect", x_path);
        }
        return static_cast<std::uint64_t>(info.st_size);
    }

    int descriptor() const override { return x_descriptor.get(); }

 private:
    ssize_t read_without_wait(std::uint64_t offset, std::span<std::byte> buffer) const {
        const iovec into{buffer.data(), buffer.size()};
        return ::preadv2(x_descriptor.get(), &into, 1, static_cast<off_t>(offset), RWF_NOWAIT);
    }

    std::unique_lock<WriteGate> begin_change(const char* call) {
        note_blocking_call(call, x_path);
        return x_gate == nullptr ? std::unique_lock<WriteGate>() : std::unique_lock(*x_gate);
    }

    // A write that fails with disk_full may be repeated. NFS also reports, only once, that earlier
    // writes were lost for lack of room, so there the error is as final as that of a sync.
    std::unexpected<Error> fail_to_write(int number) const {
        std::unexpected<Error> failure = fail_file_errno(number, "write", x_path);
        struct statfs info{};
        if (::fstatfs(x_descriptor.get(), &info) == 0 && info.f_type == NFS_SUPER_MAGIC) {
            failure.error().code = Errc::io_error;
        }
        return failure;
    }

    OwnedDescriptor x_descriptor;
    std::string x_path;
    LoopReads x_loop_reads;
    std::unique_ptr<WriteGate> x_gate;
};

Status PosixFile::write_pieces_at(std::uint64_t offset, std::span<const BytesView> pieces) {
    const auto changing = begin_change("write");
    std::size_t skip = 0;  // bytes of the first piece that are written already
    while (!pieces.empty()) {
        std::array<iovec, kPiecesPerWrite> vector{};
        std::size_t used = 0;
        for (; used < std::min(pieces.size(), kPiecesPerWrite); ++used) {
            const BytesView rest = pieces[used].subspan(used == 0 ? skip : 0);
            vector[used] = {const_cast<std::byte*>(rest.data()), rest.size()};
        }
        const ssize_t count = retry_interrupted([&] {
            return ::pwritev(x_descriptor.get(), vector.data(), static_cast<int>(used),
                             static_cast<off_t>(offset));
        });
        if (count < 0) {
            return fail_to_write(errno);
        }
        offset += static_cast<std::uint64_t>(count);
        skip += static_cast<std::size_t>(count);
        while (!pieces.empty() && skip >= pieces.front().size()) {
            skip -= pieces.front().size();
            pieces = pieces.subspan(1);
        }
    }
    return {};
}

class PosixFileLock final : public FileLock {
 public:
    explicit PosixFileLock(OwnedDescriptor descriptor) : x_descriptor(std::move(descriptor)) {}

 private:
    OwnedDescriptor x_descriptor;
};

// Linux reports failed writes to syncfs since 5.8, and failures of the journal since 5.17. FUSE and network file systems may not
// pass the call on at all.
bool has_reliable_syncfs(int descriptor) {
    struct utsname system{};
    struct statfs info{};
    return ::uname(&system) == 0 && ::strverscmp(system.release, "5.17") >= 0 &&
           ::fstatfs(descriptor, &info) == 0 && is_ext4_or_xfs(info);
}

// A subdirectory may be a symbolic link to another disk, or a mount point.
bool is_on_one_file_system(int descriptor, const std::string& directory) {
    note_blocking_call("list", directory);
    const std::unique_ptr<DIR, int (*)(DIR*)> listing(::opendir(directory.c_str()), &::closedir);
    struct stat own{};
    if (listing == nullptr || ::fstat(descriptor, &own) < 0) {
        return false;
    }
    for (;;) {
        errno = 0;
        const dirent* const entry = ::readdir(listing.get());
        if (entry == nullptr) {
            return errno == 0;
        }
        struct stat info{};
        if (std::string_view(entry->d_name) != ".." &&
            (::fstatat(descriptor, entry->d_name, &info, 0) < 0 || info.st_dev != own.st_dev)) {
            return false;
        }
    }
}

class PosixVolume final : public Volume {
 public:
    PosixVolume(OwnedDescriptor directory, std::string path)
        : x_directory(std::move(directory)),
          x_path(std::move(path)),
          x_is_reliable(has_reliable_syncfs(x_directory.get()) &&
                        is_on_one_file_system(x_directory.get(), x_path)) {}
    // Before this, a sync of one of the files may still need its error.
    ~PosixVolume() override {
        if (x_has_failed) {
            visit_files(x_path, take_error_and_evict);
        }
    }

    // The fsync fails on a file system that has shut itself down, where syncfs may do nothing and succeed.
    Status sync() override {
        note_blocking_call("sync", x_path);
        if (::syncfs(x_directory.get()) < 0 ||
            retry_interrupted([&] { return ::fsync(x_directory.get()); }) < 0) {
            const int cause = errno;
            x_has_failed = true;
            visit_files(x_path, evict_file);  // the error does not say which files it concerns
            return fail_file_errno(cause, "sync the file system of", x_path);
        }
        return {};
    }

    std::optional<std::size_t> sync_threshold() const override {
        return x_is_reliable ? std::optional(kVolumeSyncThreshold) : std::nullopt;
    }

    Result<std::uint64_t> total_bytes() const override {
        note_blocking_call("inspect", x_path);
        struct statvfs info{};
        if (retry_interrupted([&] { return ::fstatvfs(x_directory.get(), &info); }) < 0) {
            return fail_file_errno(errno, "inspect", x_path);
        }
        return static_cast<std::uint64_t>(info.f_blocks) * info.f_frsize;
    }

 private:
    OwnedDescriptor x_directory;
    std::string x_path;
    bool x_is_reliable;
    bool x_has_failed = false;
};

class PosixFileSystem final : public FileSystem,
                              public Volumes,
                              public DirectFiles,
                              public FileOrigins,
                              public LargeFiles {
 public:
    Result<std::unique_ptr<File>> open_direct(const std::string& path,
                                              DirectWrites writes) override {
        const int flags = O_RDWR | (writes == DirectWrites::synced ? O_DSYNC : 0);
        OwnedDescriptor descriptor = TRY(open_descriptor(path, flags));
        if (::fcntl(descriptor.get(), F_SETFL, O_DIRECT) < 0) {
            return fail(Errc::unsupported,
                        fmt::format("cannot write {} directly: {}", path, text_of_errno(errno)));
        }
        return std::make_unique<PosixFile>(std::move(descriptor), path);
    }

    // ext4 and XFS drop the cached pages after each direct write. On btrfs in Linux 6.12, a
    // concurrent read can put the old page back.
    // A page or block that a write covers only in part may be cached with the old end of the file.
    bool is_coherent(const std::string& path) override {
        note_blocking_call("inspect", path);
        struct statfs info{};
        return ::statfs(path.c_str(), &info) == 0 && is_ext4_or_xfs(info) &&
               std::cmp_less_equal(info.f_bsize, kDirectAlignment) &&
               std::cmp_less_equal(::sysconf(_SC_PAGESIZE), kDirectAlignment);
    }

    Result<std::unique_ptr<Volume>> open_volume(const std::string& directory) override {
        OwnedDescriptor descriptor = TRY(open_descriptor(directory, O_RDONLY | O_DIRECTORY));
        return std::make_unique<PosixVolume>(std::move(descriptor), directory);
    }

    Result<std::unique_ptr<File>> open(const std::string& path, OpenMode mode) override {
        OwnedDescriptor descriptor = TRY(open_descriptor(path, flags_of(mode)));
        const LoopReads reads = prepare_loop_reads(descriptor.get());
        return std::make_unique<PosixFile>(std::move(descriptor), path, reads);
    }

    Result<bool> is_present(const std::string& path) override {
        note_blocking_call("inspect", path);
        if (retry_interrupted([&] { return ::access(path.c_str(), F_OK); }) == 0) {
            return true;
        }
        if (errno != ENOENT && errno != ENOTDIR) {
            return fail_file_errno(errno, "inspect", path);
        }
        return is_broken_link(path) ? fail_broken_link(path) : Result<bool>(false);
    }

    Result<std::vector<DirectoryEntry>> list(const std::string& directory) override;

    Status make_directories(const std::string& path) override {
        note_blocking_call("make directory", path);
        std::error_code error;
        std::filesystem::create_directories(path, error);
        if (error) {
            return fail_file_errno(error.value(), "make directory", path);
        }
        return {};
    }

    // The file keeps the rights of the one that it replaces: a zoo.cfg with a password in it stays its owner's.
    Status rename(const std::string& from, const std::string& to) override {
        note_blocking_call("rename", from);
        TRY(copy_mode(to, from));
        if (::rename(from.c_str(), to.c_str()) < 0) {
            return fail_file_errno(errno, "rename", fmt::format("{} to {}", from, to));
        }
        return {};
    }

    Status remove(const std::string& path) override {
        note_blocking_call("remove", path);
        if (::remove(path.c_str()) < 0) {
            return fail_file_errno(errno, "remove", path);
        }
        return {};
    }

    Status remove_tree(const std::string& path) override {
        note_blocking_call("remove", path);
        std::error_code error;
        const auto removed = std::filesystem::remove_all(path, error);
        if (error) {
            return fail_file_errno(error.value(), "remove", path);
        }
        return removed == 0 ? Status(fail_file_errno(ENOENT, "remove", path)) : Status();
    }

    bool is_copy(const std::string& path) override {
        note_blocking_call("inspect", path);
        struct statx info{};
        return ::statx(AT_FDCWD, path.c_str(), 0, STATX_BTIME | STATX_MTIME, &info) == 0 &&
               (info.stx_mask & STATX_BTIME) != 0 &&
               std::pair(info.stx_btime.tv_sec, info.stx_btime.tv_nsec) >
                   std::pair(info.stx_mtime.tv_sec, info.stx_mtime.tv_nsec);
    }

    // Linux takes file times from its coarse clock, and a listing gives them in milliseconds.
    void pass_clock_tick() override {
        constexpr int kPausesMax = 100;  // the clock may have been set back
        constexpr timespec kPause{.tv_sec = 0, .tv_nsec = 1'000'000};
        const auto millis = [](clockid_t clock) {
            timespec now{};
            CHECK(::clock_gettime(clock, &now) == 0);
            return std::pair(now.tv_sec, now.tv_nsec / 1'000'000);
        };
        const auto began = millis(CLOCK_REALTIME);
        for (int i = 0; i < kPausesMax && millis(CLOCK_REALTIME_COARSE) <= began; ++i) {
            (void)::nanosleep(&kPause, nullptr);
        }
    }

    std::unique_ptr<File> take_large_file(const std::string& path,
                                          std::uint64_t bytes_min) override {
        note_blocking_call("remove", path);
        OwnedDescriptor file = take_unshared_file(path, bytes_min);
        return file.is_open() ? std::make_unique<PosixFile>(std::move(file), path) : nullptr;
    }

    Status sync_directory(const std::string& path) override {
        const OwnedDescriptor descriptor = TRY(open_descriptor(path, O_RDONLY | O_DIRECTORY));
        if (retry_interrupted([&] { return ::fsync(descriptor.get()); }) < 0) {
            return fail_file_errno(errno, "sync directory", path);
        }
        return {};
    }

    Result<std::uint64_t> free_bytes(const std::string& path) override {
        note_blocking_call("inspect", path);
        struct statvfs info{};
        if (retry_interrupted([&] { return ::statvfs(path.c_str(), &info); }) < 0) {
            return fail_file_errno(errno, "inspect", path);
        }
        return static_cast<std::uint64_t>(info.f_bavail) * info.f_frsize;
    }

    Result<std::unique_ptr<FileLock>> lock(const std::string& path) override {
        OwnedDescriptor descriptor = TRY(open_descriptor(path, O_RDWR | O_CREAT));
        // Not flock, which on Linux does not see the locks that Java takes. This kind belongs to the open file, not to the
        // process: it holds between two owners in one process, too.
        struct flock whole{};
        whole.l_type = F_WRLCK;
        whole.l_whence = SEEK_SET;
        if (retry_interrupted([&] { return ::fcntl(descriptor.get(), F_OFD_SETLK, &whole); }) < 0) {
            if (errno == EAGAIN || errno == EACCES) {
                return fail(Errc::busy, fmt::format("{} is locked by another process", path));
            }
            return fail_file_errno(errno, "lock", path);
        }
        return std::make_unique<PosixFileLock>(std::move(descriptor));
    }
};

Result<std::vector<DirectoryEntry>> PosixFileSystem::list(const std::string& directory) {
    note_blocking_call("list", directory);
    const std::unique_ptr<DIR, int (*)(DIR*)> open_directory(::opendir(directory.c_str()),
                                                             &::closedir);
    if (open_directory == nullptr) {
        return fail_to_reach(errno, "list", directory);
    }
    std::vector<DirectoryEntry> entries;
    for (;;) {
        errno = 0;
        const dirent* const found = ::readdir(open_directory.get());
        if (found == nullptr) {
            break;
        }
        const std::string_view name(found->d_name);
        if (name == "." || name == "..") {
            continue;
        }
        struct stat info{};
        const auto inspect = [&] {
            return ::fstatat(::dirfd(open_directory.get()), found->d_name, &info, 0);
        };
        if (retry_interrupted(inspect) < 0) {
            const int error = errno;
            const std::string path = join_path(directory, name);
            // A listing without the entry would make its owner act as if the file were gone, so
            // it leaves out only a file that was removed after readdir saw it.
            if (error != ENOENT) {
                return fail_file_errno(error, "inspect", path);
            }
            if (is_broken_link(path)) {
                entries.push_back({.name = std::string(name), .is_broken_link = true});
            }
            continue;
        }
        const bool is_directory = S_ISDIR(info.st_mode);
        entries.push_back(
            {.name = std::string(name),
             .is_directory = is_directory,
             .size = is_directory ? 0 : static_cast<std::uint64_t>(info.st_size),
             .modified_millis = static_cast<std::int64_t>(info.st_mtim.tv_sec) * 1000 +
                                info.st_mtim.tv_nsec / 1'000'000});
    }
    if (errno != 0) {
        return fail_file_errno(errno, "list", directory);
    }
    std::ranges::sort(entries, {}, &DirectoryEntry::name);
    return entries;
}

}  // namespace

std::unique_ptr<FileSystem> make_posix_file_system() {
    return std::make_unique<PosixFileSystem>();
}

}  // namespace millrace::runtime
