"""A file system on a thinly provisioned volume. When the storage behind it is full, writes succeed and their sync fails."""
import contextlib
import os
import shutil
import subprocess

from harness.failing_disks import make_mounts_private
from harness.unchecked import report_unchecked

VOLUME_MEBIBYTES = 64


def run(*command):
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


def prepare():
    """Returns whether this process can mount a thin disk. Its mounts then end with it, also if it is killed."""
    if os.path.exists("/dev/loop-control") and shutil.which("mkfs.ext4") and make_mounts_private():
        return True
    report_unchecked("a failed sync, because that needs root, loop devices and mkfs.ext4")
    return False


class ThinDisk:
    """For a with statement, during which the file system is mounted on `folder`."""

    def __init__(self, folder):
        self.folder = folder
        self.storage = folder.with_name(f"{folder.name}-storage")
        self.image = self.storage / "image"

    def __enter__(self):
        self.folder.mkdir(parents=True, exist_ok=True)
        self.storage.mkdir()
        run("mount", "-t", "tmpfs", "-o", f"size={VOLUME_MEBIBYTES + 1}m", "tmpfs", self.storage)
        run("truncate", "-s", f"{VOLUME_MEBIBYTES}M", self.image)
        run("mkfs.ext4", "-q", "-b", "4096", self.image)
        run("fallocate", "-l", f"{VOLUME_MEBIBYTES}M", self.image)
        self.mount()
        return self

    def __exit__(self, *_):
        for folder in (self.folder, self.storage):
            subprocess.run(["umount", "--lazy", folder], check=False)

    def mount(self):
        run("mount", "-o", "loop,noinit_itable", self.image, self.folder)

    def remount(self):
        run("umount", self.folder)
        self.mount()

    @contextlib.contextmanager
    def exhausted(self):
        """Only the free blocks lose their storage, so that the metadata of the file system can still be written."""
        run("sync", "--file-system", self.folder)
        run("fstrim", self.folder)
        filler = self.storage / "filler"
        run("fallocate", "-l", str(shutil.disk_usage(self.storage).free), filler)
        yield
        filler.unlink()
