"""Runs a command under Debian's kernel in QEMU, for tests that need what the kernel of the machine may lack. The guest sees the files
of the machine read-only, writes to TMPDIR, reaches the machine's loopback addresses as HOST, and loads modules as they are asked for."""
import lzma
import pathlib
import platform
import re
import shlex
import shutil
import subprocess
import sys
import tempfile

from harness.kafka_servers import Broker, require
from harness.paths import SUPPORT
from harness.waiting import holds_within
from harness.zk_servers import SKIPPED

HOST = "10.0.2.2"
MARK = "millrace.guest"
INIT = """#!/bin/busybox sh
set -e
/bin/busybox --install -s /bin
trap 'echo "guest ends with $?"; poweroff -f' EXIT
for module in /modules/*; do insmod "$module"; done
mount -t 9p -o ro,trans=virtio,version=9p2000.L,cache=loose,msize=512000 host /host
ln -s /host/{modules} /lib/modules
ln -s /bin/modprobe /sbin/modprobe
mount -t proc proc /proc
mount -t proc proc /host/proc
mount -t sysfs sysfs /host/sys
mount -t devtmpfs dev /host/dev
mkdir /host/dev/shm
mount -t tmpfs shm /host/dev/shm
ip link set lo up
ip link set eth0 up
ip address add 10.0.2.15/24 dev eth0
PATH=/usr/sbin:/usr/bin TMPDIR=/dev/shm /bin/busybox chroot /host {command}
"""


def is_guest():
    """Whether this process runs in such a guest, whose kernel it may set up as it likes."""
    return MARK in pathlib.Path("/proc/cmdline").read_text().split()


def modules_for(modules, *names):
    """The files of these modules, behind those that they need. What is built into the kernel has none."""
    needs = dict(line.split(":") for line in (modules / "modules.dep").read_text().splitlines())
    ordered = {}

    def add(file):
        for needed in needs[file].split():
            add(needed)
        ordered[modules / file] = True
    for file in needs:
        if pathlib.Path(file).name.partition(".")[0] in names:
            add(file)
    return list(ordered)


def make_initramfs(folder, kernel, command):
    root = folder / "root"
    for name in ("bin", "sbin", "lib", "proc", "host", "modules"):
        (root / name).mkdir(parents=True)
    busybox = shutil.copy(shutil.which("busybox"), root / "bin")
    for library in re.findall(r"(/\S+) \(", subprocess.run(["ldd", busybox], capture_output=True, text=True).stdout):
        copy = root / library[1:]
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(library, copy)
    [modules] = (kernel / "lib/modules").iterdir()
    for number, file in enumerate(modules_for(modules, "virtio_pci", "virtio_net", "9pnet_virtio", "9p")):
        (root / f"modules/{number:02}.ko").write_bytes(lzma.decompress(file.read_bytes()) if file.suffix == ".xz" else file.read_bytes())
    (root / "init").write_text(INIT.format(modules=shlex.quote(str(modules.parent)), command=shlex.join(map(str, command))))
    (root / "init").chmod(0o755)
    subprocess.run("find . | busybox cpio -o -H newc >../initramfs", shell=True, cwd=root, check=True, capture_output=True)
    return folder / "initramfs"


def qemu_command(folder, package, command, ports=()):
    """What boots a guest that runs the command. package is a meta-package such as linux-image-amd64; these ports of 127.0.0.1 lead to
    the guest's. Ends the test as skipped when something is missing. The processor is emulated, so no right to KVM is needed."""
    require("qemu-system-x86_64", "busybox")
    fetched = subprocess.run([SUPPORT / "linux_image.sh", package], stdout=subprocess.PIPE, text=True)
    if fetched.returncode == SKIPPED or platform.machine() != "x86_64":
        print(f"skipped: {package} cannot be had or run here")
        sys.exit(SKIPPED)
    fetched.check_returncode()
    kernel = pathlib.Path(fetched.stdout.strip())
    forwarded = "".join(f",hostfwd=tcp:127.0.0.1:{port}-:{port}" for port in ports)
    return ["qemu-system-x86_64", "-nodefaults", "-display", "none", "-serial", "stdio", "-no-reboot", "-m", "1024",
            "-accel", "tcg", "-cpu", "max", "-kernel", next(kernel.glob("boot/vmlinuz-*")),
            "-initrd", make_initramfs(pathlib.Path(folder), kernel, command), "-append", f"console=ttyS0 quiet panic=-1 {MARK}",
            "-virtfs", "local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap",
            "-netdev", f"user,id=net{forwarded}", "-device", "virtio-net-pci,netdev=net,romfile="]


def run_in_guest(package, command):
    """Prints what the command prints and returns its exit code."""
    with tempfile.TemporaryDirectory(prefix="linux-guest-") as folder, subprocess.Popen(
            qemu_command(folder, package, command), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, errors="replace") as guest:
        code = 1
        for line in guest.stdout:
            print(line, end="", flush=True)
            if ended := re.match(r"guest ends with (\d+)", line):
                code = int(ended[1])
        return code


class GuestBroker(Broker):
    """A broker in a guest, which the machine reaches at its ports as if it ran there. It is started once, and its records end with it."""

    def boot(self, package):
        self.data = "/dev/shm/data"
        self.zookeeper = self.zookeeper.replace("127.0.0.1", HOST)
        listeners = [line for line in self.lines() if line.startswith("listeners=")][-1]
        self.config.write_text("\n".join([*self.lines(), listeners.replace("127.0.0.1", "0.0.0.0"), f"advertised.{listeners}",
                                          f"millrace.admin.listener=0.0.0.0:{self.admin_port}"]) + "\n")
        command = qemu_command(self.folder, package, [*self.command, self.config], [self.admin_port, *re.findall(r":(\d+)", listeners)])
        with open(self.folder / "log", "wb") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        holds_within(lambda: self.process.poll() is not None or self.ready(), 300, 0.5)
        return self.wait_ready()
