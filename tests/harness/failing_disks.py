"""File systems whose power can fail, each in a file of its own: what was not synced is gone afterwards."""
import contextlib
import ctypes
import errno
import fcntl
import os
import pathlib
import struct
import subprocess
import sys
import tempfile
import time

from harness.zk_servers import SKIPPED

NEW_MOUNTS = 0x20000
SHUT_DOWN = 0x8004587D  # FS_IOC_SHUTDOWN
KEEP_NOTHING = struct.pack("I", 2)  # not even what waits for the journal
LOST_WHILE_STARTING, START_SECONDS_MAX = 0.2, 0.3
BYTES = 4 << 30  # each takes as much memory as is in it


def make_mounts_private():
    """What this process and its children mount from here on ends with them. Returns False if this user may not do that."""
    if ctypes.CDLL(None).unshare(NEW_MOUNTS) != 0:
        return False
    run("mount", "--make-rprivate", "/")
    return True


@contextlib.contextmanager
def folder_of_images():
    """In memory. Ends the test as skipped where this user may not mount a file."""
    if not make_mounts_private():
        skip("this user may have no mounts of its own")
    with tempfile.TemporaryDirectory(prefix="disks-") as folder:
        run("mount", "-t", "tmpfs", "disks", folder)
        try:
            yield pathlib.Path(folder)
        finally:
            run("umount", "--lazy", folder)


def run(*words):
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        skip(f"{' '.join(map(str, words))}: {done.stderr.strip()}")


def skip(why):
    print(f"skipped: no file systems whose power can fail: {why}", flush=True)
    sys.exit(SKIPPED)


def mount(stack, folder, *command):
    folder.mkdir()
    run(*command, folder)
    stack.callback(run, "umount", "--lazy", folder)
    return folder


def mount_image(stack, image, mebibytes, kind, folder):
    with open(image, "wb") as file:
        file.truncate(mebibytes << 20)
    run(f"mkfs.{kind}", "-q", *["-b", "4096"] * (kind == "ext4"), image)
    return mount(stack, folder, "mount", "-o", "loop", image)


def fill(path):
    with open(path, "ab", buffering=0) as filler:
        for size in 1 << 20, 4096, 4096:  # A sync can return space that the file system had reserved.
            try:
                while True:
                    filler.write(bytes(size))
            except OSError as error:
                if error.errno != errno.ENOSPC:
                    raise
            os.fsync(filler.fileno())


class Disk:
    """Takes the place of a folder, whose files are on it."""

    def __init__(self, image, folder):
        self.image = image
        self.folder = folder
        with open(image, "wb") as file:
            file.truncate(BYTES)
        run("mkfs.ext4", "-q", "-d", folder, image)
        self.mount()

    def mount(self):
        run("mount", "-o", "loop,discard", self.image, self.folder)

    def unmount(self):
        run("umount", self.folder)


def fail_power(members):
    """Of these at the same moment, each of which has a disk. Their disks are there again afterwards, their processes are not."""
    roots = [os.open(member.disk.folder, os.O_RDONLY) for member in members]
    # A sync that overlaps the shutdown of ext4 can report success for data that is lost. No process may live to act on that, as none
    # outlives a real loss of power. The kill writes nothing to the disk.
    for member in members:
        if member.process is not None:
            member.process.kill()
    for root in roots:
        fcntl.ioctl(root, SHUT_DOWN, KEEP_NOTHING)
    for member, root in zip(members, roots, strict=True):
        os.close(root)
        member.kill()
    for member in members:
        member.disk.unmount()
        member.disk.mount()


def fail_power_of_brokers(brokers, chance, others=()):
    """Once, and sometimes again during their recovery. others are further members that lose power with them. chance is a Random."""
    fail_power([*brokers, *others])
    if chance.random() < LOST_WHILE_STARTING:
        for broker in brokers:
            broker.spawn()
        time.sleep(chance.random() * START_SECONDS_MAX)
        fail_power([*brokers, *others])
