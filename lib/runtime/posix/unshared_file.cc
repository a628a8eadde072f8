#include "lib/runtime/posix/unshared_file.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>
#include <memory>
#include <utility>

#include "lib/runtime/posix/file_system_type.h"

namespace millrace::runtime {
namespace {

constexpr long kBasePageBytesMax = 4096;

// Linux grants a write lease only if there is no other open file or mapping of the inode. It knows
// only those of this machine and this file system, so network and overlay file systems are left
// out. An open that meets the lease sends a signal, and SIGURG is one that ends no process.
// A socket may still be sending pages of the file, and a cut inside one would zero its rest. With
// base pages of 4 KiB, no page of the cache crosses a multiple of 2 MiB.
bool is_sole_holder(int descriptor) {
    struct stat info{};
    struct statfs volume{};
    return ::sysconf(_SC_PAGESIZE) <= kBasePageBytesMax && ::fstat(descriptor, &info) == 0 &&
           info.st_nlink == 0 && ::fstatfs(descriptor, &volume) == 0 && is_ext4_or_xfs(volume) &&
           ::fcntl(descriptor, F_SETSIG, SIGURG) == 0 &&
           ::fcntl(descriptor, F_SETLEASE, F_WRLCK) == 0 &&
           ::fcntl(descriptor, F_SETLEASE, F_UNLCK) == 0;
}

OwnedDescriptor take_entry(int directory, const char* name, std::uint64_t bytes_min) {
    struct stat info{};
    if (::fstatat(directory, name, &info, AT_SYMLINK_NOFOLLOW) < 0 || !S_ISREG(info.st_mode) ||
        std::cmp_less(info.st_size, bytes_min)) {
        return {};
    }
    OwnedDescriptor file(::openat(directory, name, O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
    if (file.is_open() && ::unlinkat(directory, name, 0) == 0 && is_sole_holder(file.get())) {
        return file;
    }
    return {};
}

}  // namespace

// What a symbolic link points to is never touched.
OwnedDescriptor take_unshared_file(const std::string& path, std::uint64_t bytes_min) {
    const int directory = ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (directory < 0) {
        return take_entry(AT_FDCWD, path.c_str(), bytes_min);
    }
    const std::unique_ptr<DIR, int (*)(DIR*)> listing(::fdopendir(directory), &::closedir);
    if (listing == nullptr) {
        ::close(directory);
        return {};
    }
    while (const dirent* const entry = ::readdir(listing.get())) {
        if (OwnedDescriptor file = take_entry(directory, entry->d_name, bytes_min);
            file.is_open()) {
            return file;
        }
        (void)::unlinkat(directory, entry->d_name, 0);  // or each call would look at it again
    }
    return {};
}

}  // namespace millrace::runtime
