// A library for LD_PRELOAD that slows some segments down. If the path contains SLOW_SYNCS, a sync
// takes 250 ms longer. If it contains SLOW_READS, a read takes 20 ms longer, and the file never
// seems to be in the page cache.
#define _GNU_SOURCE
#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

enum { kSyncMillis = 250, kReadMillis = 20 };

static bool is_segment_in(int file, const char* part) {
    char link[32];
    char path[PATH_MAX] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    return readlink(link, path, sizeof path - 1) > 0 && strstr(path, part) != NULL &&
           strstr(path, ".log") != NULL;
}

static void delay(int file, const char* part, int millis) {
    if (is_segment_in(file, part)) {
        poll(NULL, 0, millis);
    }
}

int fdatasync(int file) {
    delay(file, SLOW_SYNCS, kSyncMillis);
    return (int)syscall(SYS_fdatasync, file);
}

ssize_t pread(int file, void* buffer, size_t size, off_t offset) {
    delay(file, SLOW_READS, kReadMillis);
    return syscall(SYS_pread64, file, buffer, size, offset);
}

ssize_t preadv2(int file, const struct iovec* parts, int count, off_t offset, int flags) {
    struct stat status;
    if ((flags & RWF_NOWAIT) == 0) {
        delay(file, SLOW_READS, kReadMillis);
    } else if (is_segment_in(file, SLOW_READS) && fstat(file, &status) == 0 &&
               offset < status.st_size) {
        errno = EAGAIN;
        return -1;
    }
    return syscall(SYS_preadv2, file, parts, count, offset, 0L, flags);
}

// A broker maps a segment only to ask mincore whether it is cached.
void* mmap(void* address, size_t size, int protection, int flags, int file, off_t offset) {
    if (file >= 0 && is_segment_in(file, SLOW_READS)) {
        errno = ENODEV;
        return MAP_FAILED;
    }
    return (void*)syscall(SYS_mmap, address, size, protection, flags, file, offset);
}
