// A library for LD_PRELOAD that adds the seconds in the file CLOCK_FILE to the wall clock.
#include <fcntl.h>
#include <stdint.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static const volatile int64_t* offset;

__attribute__((constructor)) static void map_offset(void) {
    const int file = open(CLOCK_FILE, O_RDONLY);
    offset = mmap(NULL, sizeof *offset, PROT_READ, MAP_SHARED, file, 0);
    close(file);
}

int clock_gettime(clockid_t clock, struct timespec* now) {
    const int result = (int)syscall(SYS_clock_gettime, clock, now);
    if (offset != NULL && clock == CLOCK_REALTIME) {
        now->tv_sec += *offset;
    }
    return result;
}
