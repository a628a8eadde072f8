"""Host names that a test can change while servers run. Only the servers see them, in mount namespaces of their own."""
import subprocess

from harness.unchecked import report_unchecked

MOUNTS = 'mount --bind "$1" /etc/hosts && mount --bind "$2" /etc/nsswitch.conf && shift 2 && exec "$@"'


class HostNames:
    """prefix is put in front of the command of a server."""

    def __init__(self, folder):
        self.hosts, switch = folder / "hosts", folder / "nsswitch.conf"
        switch.write_text("hosts: files\n")
        self.set({})
        self.prefix = ["unshare", "--map-root-user", "--mount", "sh", "-c", MOUNTS, "sh", self.hosts, switch]

    def is_possible(self):
        if subprocess.run([*self.prefix, "true"], capture_output=True, check=False).returncode != 0:
            report_unchecked("changing host names, because this user cannot create a mount namespace")
            return False
        return True

    def set(self, addresses):
        self.hosts.write_text("".join(f"{address} {name}\n" for name, address in {"localhost": "127.0.0.1", **addresses}.items()))
