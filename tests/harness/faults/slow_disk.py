"""File systems on loop devices: on the image of the program slow_disk, which behaves like a cloud volume, or on a plain file."""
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


class NoDisk(Exception):
    """This machine or this user cannot make the disk."""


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
class Disk:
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
        raise NoDisk(f"{' '.join(map(str, words))} failed: {done.stderr.strip()}")
    return done.stdout.strip()


@contextlib.contextmanager
def empty_image(file_system):
    if os.geteuid() != 0 or not os.path.exists("/dev/loop-control"):
        raise NoDisk("it needs root and loop devices")
    if shutil.which(MAKE_FILE_SYSTEM[file_system][0]) is None:
        raise NoDisk(f"{MAKE_FILE_SYSTEM[file_system][0]} is not installed")
    folder = pathlib.Path(tempfile.mkdtemp(prefix="loop-disk-"))
    (folder / "image").touch()
    (folder / "mount").mkdir()
    with subprocess.Popen(["sh", "-c", CLEAN_UP, folder], stdin=subprocess.PIPE, start_new_session=True):
        yield folder / "image"


def format_and_mount(image, file_system):
    # Without direct I/O the loop device would serve one request at a time, from the page cache.
    disk = Disk(image.with_name("mount"), pathlib.Path(run("losetup", "--find", "--show", "--direct-io=on", image)))
    with open(disk.device, "rb"):
        run("losetup", "--detach", disk.device)  # takes effect when the last user of the device is gone
        run(*MAKE_FILE_SYSTEM[file_system], disk.device)
        run("mount", disk.device, disk.folder)
    return disk


@contextlib.contextmanager
def slow_disk(program, mebibytes, file_system="ext4", microseconds=1000, requests_per_second=3000, bytes_per_second=None):
    """Yields a Disk, which takes as much memory as has been written to it. End the processes that use it before leaving the block."""
    numbers = mebibytes, microseconds, requests_per_second, *([bytes_per_second] if bytes_per_second else [])
    with contextlib.ExitStack() as processes, empty_image(file_system) as image:
        server = processes.enter_context(subprocess.Popen([program, image, *map(str, numbers)], stdout=subprocess.PIPE,
                                                          stderr=subprocess.STDOUT, start_new_session=True))
        if (said := server.stdout.readline()) != b"mounted\n":
            raise NoDisk(f"slow_disk cannot mount its image: {said.decode().strip()}")
        yield format_and_mount(image, file_system)


@contextlib.contextmanager
def plain_disk(mebibytes, file_system, is_sparse):
    """Yields a Disk in a temporary file. If that is sparse, the first write of each block is slower than later ones."""
    with empty_image(file_system) as image:
        if not is_sparse:
            run("dd", "if=/dev/zero", f"of={image}", "bs=16M", f"count={mebibytes // 16}", "oflag=direct", "conv=fsync")
        os.truncate(image, mebibytes << 20)
        yield format_and_mount(image, file_system)
