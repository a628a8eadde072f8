"""A wall clock that a test can set for some servers. Their monotonic clock and the times of their files stay true."""
import struct

from harness.faults.preload import preload


class WallClock:
    """The servers follow it from their next start on."""

    def __init__(self, folder, *servers):
        self.file = folder / "clock"
        self.file.write_bytes(bytes(8))
        preload("wall_clock", folder, servers, CLOCK_FILE=self.file)

    def put_off(self, seconds):
        with self.file.open("r+b") as file:
            file.write(struct.pack("q", seconds))
