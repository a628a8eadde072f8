"""What the machine and its disk can do, to put beside the figures."""
import concurrent.futures
import contextlib
import errno
import mmap
import os
import pathlib
import platform
import re
import statistics
import time

from processes import output_of

WRITERS = 4
CHUNK_BYTES = 4 << 20


def file_system_of(folder):
    return output_of(["findmnt", "--noheadings", "--output", "FSTYPE", "--target", folder])[-1]


def describe_machine(folder):
    model = re.search(r"model name\s*: (.*)", pathlib.Path("/proc/cpuinfo").read_text())
    return {"processor": model[1] if model else platform.machine(), "cores": len(os.sched_getaffinity(0)),
            "memory GiB": round(os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGESIZE") / 2**30), "kernel": platform.release(),
            "file system": file_system_of(folder),
            "congestion control": pathlib.Path("/proc/sys/net/ipv4/tcp_congestion_control").read_text().strip(),
            "load average": round(os.getloadavg()[0], 2)}


@contextlib.contextmanager
def probe_file(path, flags=0):
    """The descriptor of a temporary file that bypasses the page cache, where the file system allows that."""
    flags |= os.O_WRONLY | os.O_CREAT
    try:
        descriptor = os.open(path, flags | os.O_DIRECT)
    except OSError as error:
        if error.errno != errno.EINVAL:
            raise
        descriptor = os.open(path, flags)
    try:
        yield descriptor
    finally:
        os.close(descriptor)
        path.unlink()


def random_pages(size):
    pages = mmap.mmap(-1, size)
    pages.write(os.urandom(size))
    return pages


def disk_bound(folder, seconds):
    """The bytes per second that the disk takes from several sequential writers, up to the end of their syncs."""
    chunk, space = random_pages(CHUNK_BYTES), os.statvfs(folder)
    bytes_max = space.f_bavail * space.f_frsize // (3 * WRITERS)

    def write(descriptor):
        written = 0
        while time.monotonic() < began + seconds and written < bytes_max:
            written += os.write(descriptor, chunk)
        os.fdatasync(descriptor)
        return written

    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(WRITERS) as threads:
        descriptors = [stack.enter_context(probe_file(folder / f"probe-{number}")) for number in range(WRITERS)]
        began = time.monotonic()
        return sum(threads.map(write, descriptors)) / (time.monotonic() - began)


def write_times(folder, count, interval=0):
    """The seconds that it takes to overwrite one block durably, for writes that begin at least `interval` seconds apart."""
    block, times = random_pages(4096), []
    with probe_file(folder / "probe", os.O_DSYNC) as descriptor:
        os.pwrite(descriptor, block, 0)
        for _ in range(count):
            began = time.monotonic()
            os.pwrite(descriptor, block, 0)
            times.append(time.monotonic() - began)
            if interval > times[-1]:
                time.sleep(interval - times[-1])
    return times


def write_seconds(folder):
    """The median time to overwrite one block durably."""
    return statistics.median(write_times(folder, 101))
