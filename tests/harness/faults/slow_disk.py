"""A file system on a disk that behaves like a cloud volume: a loop device on the image of the program slow_disk."""
import contextlib
import dataclasses
import os
import pathlib
import shutil
import subprocess
import tempfile

MAKE_FILE_SYSTEM = {
    # Lazy initialization would write to the disk in the background.
    "ext4": ["mkfs.ext4", "-q", "-b4096", "-E", "nodiscard,assume_storage_prezeroed=1"],
    "xfs": ["mkfs.xfs", "-q", "-K"],
}
# Runs in a session of its own and waits until its input is closed, which also happens when the test is killed. The rest follows from the
# unmount: the loop device detaches itself, which releases the image, which ends slow_disk.
CLEAN_UP = 'read -r _; umount -lq "$0/mount"; umount -lq "$0/image"; rm -f "$0/image"; rmdir "$0/mount" "$0"'


class NoSlowDisk(Exception):
    """This machine or this user cannot make a slow disk."""


@dataclasses.dataclass(frozen=True)
class DeviceCounts:
    """The kernel's statistics of a block device."""

    reads: int
    bytes_read: int
    writes: int
    bytes_written: int

    def __sub__(self, earlier):
        return DeviceCounts(*(now - then for now, then in zip(dataclasses.astuple(self), dataclasses.astuple(earlier), strict=True)))


@dataclasses.dataclass(frozen=True)
class SlowDisk:
    folder: pathlib.Path
    device: pathlib.Path

    def counts(self):
        fields = [int(field) for field in pathlib.Path(f"/sys/block/{self.device.name}/stat").read_text().split()]
        # The kernel counts a flush as a write, too. Flushes that it merged with another one remain in the count.
        flushes = fields[15] if len(fields) > 15 else 0
        return DeviceCounts(fields[0], fields[2] * 512, fields[4] - flushes, fields[6] * 512)


def run(*words):
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise NoSlowDisk(f"{' '.join(map(str, words))} failed: {done.stderr.strip()}")
    return done.stdout.strip()


@contextlib.contextmanager
def slow_disk(program, mebibytes, file_system="ext4", microseconds=1000, requests_per_second=3000):
    """Yields a SlowDisk, which takes as much memory as has been written to it. End the processes that use it before leaving the block."""
    if os.geteuid() != 0 or not os.path.exists("/dev/fuse") or not os.path.exists("/dev/loop-control"):
        raise NoSlowDisk("a slow disk needs root, /dev/fuse and loop devices")
    if shutil.which(MAKE_FILE_SYSTEM[file_system][0]) is None:
        raise NoSlowDisk(f"{MAKE_FILE_SYSTEM[file_system][0]} is not installed")
    folder = pathlib.Path(tempfile.mkdtemp(prefix="slow-disk-"))
    image, mount = folder / "image", folder / "mount"
    image.touch()
    mount.mkdir()
    with contextlib.ExitStack() as processes:
        cleaner = subprocess.Popen(["sh", "-c", CLEAN_UP, folder], stdin=subprocess.PIPE, start_new_session=True)
        try:
            server = processes.enter_context(subprocess.Popen([program, image, *map(str, (mebibytes, microseconds, requests_per_second))],
                                                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True))
            if (said := server.stdout.readline()) != b"mounted\n":
                raise NoSlowDisk(f"slow_disk cannot mount its image: {said.decode().strip()}")
            # Without direct I/O the loop device would serve one request at a time, from the page cache.
            device = pathlib.Path(run("losetup", "--find", "--show", "--direct-io=on", image))
            with open(device, "rb"):
                run("losetup", "--detach", device)  # takes effect when the last user of the device is gone
                run(*MAKE_FILE_SYSTEM[file_system], device)
                run("mount", device, mount)
            yield SlowDisk(mount, device)
        finally:
            cleaner.communicate()
