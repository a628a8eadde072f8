#include "lib/runtime/file_rights.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "lib/runtime/posix/posix_error.h"

namespace millrace::runtime {

Status copy_rights(const std::string& model, const File& file) {
    const int descriptor = file.descriptor();
    struct stat wanted{};
    if (descriptor < 0 || ::stat(model.c_str(), &wanted) < 0 || !S_ISREG(wanted.st_mode)) {
        return {};
    }
    // Only root may give a file away; others may choose among their own groups.
    for (const uid_t owner : {wanted.st_uid, static_cast<uid_t>(-1)}) {
        if (::fchown(descriptor, owner, wanted.st_gid) == 0) {
            break;
        }
    }
    if (::fchmod(descriptor, (wanted.st_mode & ACCESSPERMS) | S_IWUSR) < 0) {
        return fail_errno(errno, "copy the rights of", model);
    }
    return {};
}

}  // namespace millrace::runtime
