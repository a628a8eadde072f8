#!/usr/bin/env python3
"""scripts/install_packages.sh upgrades the C headers before the first build, so that `make test` need not compile the product again.
Stand-ins for dpkg-query and apt-get play a machine whose browser comes from another source and provides chromium-driver.
Its sources lack Boost 1.81 and linux-perf, for which there are alternatives, and a font, for which there is none."""
import os
import pathlib
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROGRAMS = {
    "dpkg-query": "echo 'installed browser, chromium-driver'; echo 'installed make, '; echo 'config-files ccache, '",
    "apt-cache": """for name in "${@:2}"; do
                      case $name in
                        libboost1.81-dev | fonts-inter) ;;
                        linux-perf) echo "$name:"; echo '  Candidate: (none)' ;;
                        *) echo "$name:"; echo '  Candidate: 1' ;;
                      esac
                    done""",
    "apt-get": """[[ " $* " != *" chromium-driver "* ]] || { echo 'browser : Conflicts: chromium-driver'; exit 100; }
                  [[ " $* " != *" libclang-rt-19-dev "* ]] || echo 'Inst libc6-dev [2.36-9] (2.36-10 Debian)'
                  echo 'Inst libfuse3-dev (3.14.0-4 Debian)'""",
}
# For the sections: the packages that the plan must have, and those that it must not have.
EXPECTED = {
    "build run": ({"clang-19", "ccache", "libc6-dev", "libboost1.83-dev"}, {"make", "libfuse3-dev", "chromium", "libboost1.81-dev"}),
    "test": ({"catch2"}, {"chromium", "linux-tools-generic", "clang-tidy-22"}),
    "check": ({"chromium", "linux-tools-generic"}, {"chromium-driver", "libc6-dev", "linux-perf"}),
}


def main():
    failures = 0
    with tempfile.TemporaryDirectory(prefix="packages-") as folder:
        for name, text in PROGRAMS.items():
            program = pathlib.Path(folder, name)
            program.write_text(f"#!/usr/bin/env bash\n{text}\n")
            program.chmod(0o755)
        for sections, (wanted, unwanted) in EXPECTED.items():
            planned = set(subprocess.check_output([ROOT / "scripts/install_packages.sh", "--plan", *sections.split()], text=True,
                                                  env={**os.environ, "PATH": f"{folder}:{os.environ['PATH']}"}).split())
            if wanted - planned or unwanted & planned:
                failures += 1
                print(f"{sections}: the plan lacks {sorted(wanted - planned)}, and wrongly has {sorted(unwanted & planned)}")
        refused = subprocess.run([ROOT / "scripts/install_packages.sh", "--plan", "pictures"], capture_output=True, text=True,
                                 env={**os.environ, "PATH": f"{folder}:{os.environ['PATH']}"}, check=False)
        assert refused.returncode == 1 and "do not offer: fonts-inter\n" in refused.stderr, refused
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
