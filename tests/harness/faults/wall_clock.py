"""A wall clock that a test can set for some servers. Their monotonic clock and the times of their files stay true."""
import pathlib
import shutil
import struct
import subprocess


class WallClock:
    """The servers follow it from their next start on."""

    def __init__(self, folder, *servers):
        self.file, library = folder / "clock", folder / "clock.so"
        self.file.write_bytes(bytes(8))
        compiler = shutil.which("cc") or shutil.which("clang-19") or "clang"
        subprocess.run([compiler, "-shared", "-fPIC", f'-DCLOCK_FILE="{self.file}"', "-o", library,
                        pathlib.Path(__file__).with_suffix(".c")], check=True)
        for server in servers:
            server.command = ["env", f"LD_PRELOAD={library}", *server.command]

    def put_off(self, seconds):
        with self.file.open("r+b") as file:
            file.write(struct.pack("q", seconds))
