#!/usr/bin/env python3
"""The cross build for arm64 under qemu-user: the unit tests, the archive with `millrace dev`, the Debian package and the image.

Usage: arm64.py. It builds in build/cross-arm64. Exits with status 77 (skipped) on an arm64 machine, where `make check` covers all this.
"""
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tarfile
import tempfile

from harness.free_port import free_port
from harness.kafka_servers import Checks, require
from harness.paths import ROOT
from harness.sbom import check_sbom
from harness.zk_servers import SKIPPED

BUILD = ROOT / "build" / "cross-arm64"
ELF_AARCH64 = 183
# ISA-L chooses its checksum code by the processor model. These are a Raspberry Pi 3, Graviton 1 and Graviton 2.
PROCESSORS = ("cortex-a53", "cortex-a72", "neoverse-n1")


def output_of(*words, **options):
    return subprocess.run(words, stdout=subprocess.PIPE, text=True, check=True, **options).stdout


def check_unit_tests(checks, emulator):
    listed = json.loads(output_of("ctest", "--test-dir", BUILD, "--tests-regex", "^unit/", "--show-only=json-v1"))
    programs = [test["name"].removeprefix("unit/") + "_test" for test in listed["tests"]]
    runs = [*((program, "max") for program in programs), *(("lib_wire_test", processor) for processor in PROCESSORS)]
    for program, processor in runs:
        done = subprocess.run([*emulator, "-cpu", processor, BUILD / "tests" / program, "~[native]"], capture_output=True, text=True,
                              errors="replace", check=False)
        checks.check(f"{program} on the processor {processor}", done.returncode == 0, done.stdout[-4000:] + done.stderr[-1000:])


def check_files(checks, what, root, sysroot):
    heads = {path: path.read_bytes()[:20] for path in root.rglob("*") if path.is_file() and not path.is_symlink()}
    machines = {int.from_bytes(head[18:], "little") for head in heads.values() if head.startswith(b"\x7fELF")}
    checks.equal(f"{what} has programs and libraries for arm64 only", machines, {ELF_AARCH64})
    check_sbom(checks, root, sysroot)


def check_image(checks, folder, sysroot):
    """Returns the image's root directory."""
    output_of(ROOT / "scripts/image.sh", "test/millrace:1", BUILD / "bin", folder / "image.tar", env={**os.environ, "KERBEROS": "1"})
    with tarfile.open(folder / "image.tar") as image, tarfile.open(fileobj=image.extractfile("layer.tar")) as layer:
        checks.equal("the image names its architecture", json.load(image.extractfile("millrace.json"))["architecture"], "arm64")
        layer.extractall(folder / "image", filter="fully_trusted")
    root = folder / "image"
    check_files(checks, "the image", root, sysroot)
    checks.equal("the image's shell runs", output_of("qemu-aarch64", "-L", root, root / "bin/bash", "-c", "echo $HOSTTYPE"), "aarch64\n")
    return root


def check_debian_package(checks, folder):
    output_of(ROOT / "scripts/deb.sh", BUILD / "bin", folder)
    package = next(folder.glob("millrace_*_arm64.deb"))
    checks.equal("the Debian package names its architecture", output_of("dpkg-deb", "--field", package, "Architecture"), "arm64\n")


def check_page_size(checks, emulator, home):
    """jemalloc aborts on a kernel whose pages are larger than those it was built for, and arm64 kernels have 4, 16 or 64 KiB."""
    shown = output_of(*emulator, "-E", "MALLOC_CONF=stats_print:true", home / "bin/millrace", "--version", stderr=subprocess.STDOUT)
    checks.equal("the page size of jemalloc", re.findall(r"Page size: (\d+)", shown), ["65536"])


def check_dev(checks, emulator, home):
    # The kernel cannot start arm64 programs, so `millrace dev` finds scripts that start its servers under the emulator.
    for server in (home / "bin/millrace-coordinator", home / "bin/millrace-broker"):
        program = server.rename(server.with_suffix(".arm64"))
        server.write_text(f'#!/bin/sh\nexec {" ".join(map(str, emulator))} {program} "$@"\n')
        server.chmod(0o755)
    port = free_port()
    # Long lines give batches that are large enough for ISA-L. kcat computes and verifies their checksums on this machine's processor.
    lines = "".join(f"{number} {'é' * number * 40}\n" for number in range(100))
    words = ["dev", "--dir", home / "data", "--port", str(port), "--zookeeper-port", str(free_port())]
    with subprocess.Popen([*emulator, home / "bin/millrace", *words], stdout=subprocess.PIPE, text=True) as dev:
        try:
            if not checks.check("millrace dev starts", any(line.startswith("Ready") for line in dev.stdout)):
                return
            kcat = ["kcat", "-b", f"localhost:{port}", "-t", "test", "-X", "check.crcs=true"]
            output_of(*kcat, "-P", input=lines)
            ours = ["--bootstrap-server", f"localhost:{port}", "--topic", "test"]
            output_of(*emulator, home / "bin/kafka-console-producer.sh", *ours, input=lines)
            checks.equal("kcat reads the records of both architectures", output_of(*kcat, "-C", "-e", "-q"), lines * 2)
            read = output_of(*emulator, home / "bin/kafka-console-consumer.sh", *ours, "--from-beginning", "--max-messages", "200")
            checks.equal("the arm64 consumer reads them too", read, lines * 2)
        finally:
            dev.send_signal(signal.SIGTERM)
            dev.communicate()
    checks.equal("millrace dev stops cleanly", dev.returncode, 0)


def check_packages(checks, sysroot):
    with tempfile.TemporaryDirectory(prefix="arm64-") as name:
        folder = pathlib.Path(name)
        image = check_image(checks, folder, sysroot)
        check_debian_package(checks, folder)
        output_of(ROOT / "scripts/dist.sh", BUILD / "bin", folder)
        with tarfile.open(next(folder.glob("millrace-*-linux-aarch64.tar.gz"))) as archive:
            archive.extractall(folder / "archive")
        home = next((folder / "archive").iterdir())
        check_files(checks, "the archive", home, sysroot)
        # The image's root adds only the C library, so a library that the archive lacks is noticed.
        emulator = ["qemu-aarch64", "-L", image]
        check_page_size(checks, emulator, home)
        check_dev(checks, emulator, home)


def main():
    if os.uname().machine == "aarch64":
        print("skipped: this is an arm64 machine")
        return SKIPPED
    require("qemu-aarch64", "kcat")
    sysroot = output_of(ROOT / "scripts/sysroot.sh", "arm64").strip()
    subprocess.run([ROOT / "scripts/build.sh", "cross-arm64", str(os.cpu_count()), "binaries", "unit_tests"], check=True)
    # After a fork, QEMU 7.2 can deadlock in GLib's slice allocator (QEMU issue 285).
    os.environ["G_SLICE"] = "always-malloc"
    checks = Checks("arm64")
    check_unit_tests(checks, ["qemu-aarch64", "-L", sysroot])
    check_packages(checks, sysroot)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
