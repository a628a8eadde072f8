"""A small file system that a test can fill. Only one server sees it, in a mount namespace of its own, and it ends with that process."""
import errno
import pathlib
import subprocess

from harness.unchecked import report_unchecked


class SmallDisk:
    """prefix is put in front of the command of the server. The disk covers the folder and begins with a copy of its files."""

    def __init__(self, folder, mebibytes):
        self.folder = folder
        folder.mkdir(parents=True, exist_ok=True)
        # After the mount, the working directory of the subshell is still the covered folder.
        script = f'(cd "$0" && mount -t tmpfs -o size={mebibytes}m tmpfs "$0" && cp -R . "$0") && exec "$@"'
        self.prefix = ["unshare", "--map-root-user", "--mount", "sh", "-c", script, folder]

    def is_possible(self):
        if subprocess.run([*self.prefix, "true"], capture_output=True, check=False).returncode != 0:
            report_unchecked("a full disk, because this user cannot mount a file system")
            return False
        return True

    def seen_by(self, process):
        """The path under which the test reaches the files on the disk."""
        return pathlib.Path(f"/proc/{process.pid}/root{self.folder}")

    def fill(self, process):
        """Takes all free space."""
        with open(self.seen_by(process) / "filler", "ab", buffering=0) as filler:
            try:
                while True:
                    filler.write(bytes(4096))
            except OSError as error:
                if error.errno != errno.ENOSPC:
                    raise
