"""Notices when the host of a virtual machine disturbs a measurement."""
import os
import mmap
import pathlib
import threading
import time

STALL = "longest stall of the host, ms"  # the name of a figure
STALL_MILLIS = 100  # a stall of this length marks a measurement
SAMPLE_SECONDS = 0.02
REPORT_SECONDS = 2.2  # the kernel reports free memory in steps that are 2 s apart


def touch_free_memory(size):
    """The first use of a page that a virtual machine has handed to its host can take ten times as long as filling it."""
    mmap.mmap(-1, size, flags=mmap.MAP_PRIVATE | mmap.MAP_POPULATE).close()


def free_memory_reports():
    """How often this machine has handed freed memory to its host. Its disk can stand still meanwhile."""
    return [line for line in pathlib.Path("/proc/interrupts").read_text().splitlines() if "reporting_vq" in line]


def wait_for_quiet(deadline):
    before = None
    while (reports := free_memory_reports()) and reports != before and time.monotonic() + REPORT_SECONDS < deadline:
        before = reports
        time.sleep(REPORT_SECONDS)


class HostProbe:
    """A stall is a time in which the probe's thread did not run, or in which the disk had requests and completed none. The probe only
    reads the kernel's statistics, so it adds no requests, and does not take a busy disk for a stalled one."""

    def __init__(self):
        self.stalls = []  # the start and the end of each
        self.measured = []

    def start(self, folder):
        device = folder.stat().st_dev
        statistics = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
        threading.Thread(target=self.watch, args=[statistics if statistics.exists() else None], daemon=True).start()

    def watch(self, statistics):
        moved, before = time.monotonic(), None
        while True:
            time.sleep(SAMPLE_SECONDS)
            if (now := time.monotonic()) - moved > 2 * SAMPLE_SECONDS:
                self.stalls.append((moved + SAMPLE_SECONDS, now))
            fields = statistics.read_text().split() if statistics else None
            # The completed reads, writes and discards, if requests are in flight.
            completed = (fields[0], fields[4], fields[11]) if fields and int(fields[8]) else None
            if completed is None or completed != before:
                moved, before = now, completed

    def note_measurement(self, began):
        self.measured.append((began, time.monotonic()))

    def next_figures(self, rounds):
        """The next figures with their longest stall. If the round has noted measurements, its preparation does not count."""
        self.stalls, self.measured, start = [], [], time.monotonic()
        figures = next(rounds, {})
        overlaps = [min(ended, until) - max(began, since)
                    for began, ended in self.measured or [(start, time.monotonic())] for since, until in self.stalls]
        return figures and figures | {STALL: max([0, *overlaps]) * 1000}


PROBE = HostProbe()
