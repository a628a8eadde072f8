#include "lib/runtime/file_rights.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "lib/runtime/posix/posix_error.h"

namespace millrace::runtime {

namespace {

// SMB shares and other mounts with fixed owners refuse chmod. That is an error only if the file would
// stay open to users whom the model keeps out.
Status change_mode(const struct stat& present, mode_t mode, const std::string& model,
                   const auto& change) {
    if ((present.st_mode & ALLPERMS) == mode || change() == 0) {
        return {};
    }
    const bool is_refused =
        errno == EPERM || errno == EACCES || errno == ENOTSUP || errno == ENOSYS;
    if (is_refused && (present.st_mode & ~mode & DEFFILEMODE & (S_IRWXG | S_IRWXO)) == 0) {
        return {};
    }
    return fail_file_errno(errno, "copy the rights of", model);
}

Status set_rights(int descriptor, const std::string& model, const struct stat& wanted,
                  mode_t mode) {
    // Only root may give a file away; others may choose among their own groups.
    for (const uid_t owner : {wanted.st_uid, static_cast<uid_t>(-1)}) {
        if (::fchown(descriptor, owner, wanted.st_gid) == 0) {
            break;
        }
    }
    struct stat present{};
    if (::fstat(descriptor, &present) < 0) {
        return fail_file_errno(errno, "copy the rights of", model);
    }
    return change_mode(present, mode, model, [&] { return ::fchmod(descriptor, mode); });
}

}  // namespace

Status copy_rights(const std::string& model, const File& file) {
    struct stat wanted{};
    if (file.descriptor() < 0 || ::stat(model.c_str(), &wanted) < 0 ||
        !(S_ISREG(wanted.st_mode) || S_ISDIR(wanted.st_mode))) {
        return {};
    }
    const mode_t mask = S_ISDIR(wanted.st_mode) ? DEFFILEMODE : ACCESSPERMS;
    return set_rights(file.descriptor(), model, wanted, (wanted.st_mode & mask) | S_IWUSR);
}

Status copy_mode(const std::string& model, const std::string& path) {
    struct stat wanted{};
    struct stat present{};
    if (::stat(model.c_str(), &wanted) < 0 || !S_ISREG(wanted.st_mode) ||
        ::stat(path.c_str(), &present) < 0) {
        return {};
    }
    const mode_t mode = wanted.st_mode & ACCESSPERMS;
    return change_mode(present, mode, model, [&] { return ::chmod(path.c_str(), mode); });
}

Status copy_directory_rights(const std::string& model, const std::string& directory,
                             const File& inside) {
    struct stat wanted{};
    if (inside.descriptor() < 0 || ::stat(model.c_str(), &wanted) < 0) {
        return {};
    }
    const int descriptor =
        ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (descriptor < 0) {
        return fail_file_errno(errno, "open", directory);
    }
    Status status =
        set_rights(descriptor, model, wanted, (wanted.st_mode & (ACCESSPERMS | S_ISGID)) | S_IRWXU);
    ::close(descriptor);
    return status;
}

}  // namespace millrace::runtime
