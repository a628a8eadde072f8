// The file systems whose behavior with direct writes, leases and syncs is known.
#pragma once

#include <linux/magic.h>
#include <sys/vfs.h>

namespace millrace::runtime {

inline bool is_ext4_or_xfs(const struct statfs& info) {
    return info.f_type == EXT4_SUPER_MAGIC || info.f_type == XFS_SUPER_MAGIC;
}

}  // namespace millrace::runtime
