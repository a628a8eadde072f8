"""The SBOM of a package, compared with its files."""
import json
import pathlib
import re
import subprocess
import urllib.parse

COMPILED_IN = {"nlohmann-json3-dev", "libcli11-dev", "node-preact", "libjs-dygraphs", "libprotobuf-dev"}


def check_sbom(checks, root, sysroot=""):
    """It names the Debian package of each program and library below root that is not ours, with its version, and no other.
    The C++ runtime is GCC's. sysroot is that of a cross build."""
    def dpkg_query(*words):
        command = ["dpkg-query", f"--admindir={sysroot}/var/lib/dpkg", *words]
        return subprocess.run(command, text=True, capture_output=True, check=False).stdout.splitlines()

    document = json.loads(next(root.rglob("sbom.cdx.json")).read_text())
    checks.equal("the SBOM is CycloneDX", (document["bomFormat"], document["metadata"]["component"]["name"]), ("CycloneDX", "millrace"))
    names = {path.name for path in root.rglob("*") if path.is_file() and not path.is_symlink() and path.read_bytes().startswith(b"\x7fELF")}
    patterns = [f"*/bin/{name}".replace("/nc", "/nc.openbsd") if ".so" not in name else f"*/lib/*-linux-gnu/{name}"
                for name in names if not name.startswith(("millrace", "libstdc++", "libgcc_s"))]
    owners = {line.split(":")[0] for line in dpkg_query("-S", *patterns, "/usr/include/boost/version.hpp") if not line.startswith("diversion")}
    if (root / "etc/ssl/certs/ca-certificates.crt").exists():
        owners.add("ca-certificates")
    wanted = set(dpkg_query("-W", "-f", "${Package}@${Version}\n", *owners, *COMPILED_IN))
    wanted.add("gcc@" + re.search(rb"GCC: \(.*?\) ([0-9.]+)", next(root.rglob("libstdc++.so.6")).read_bytes())[1].decode())
    components = document["components"]
    checks.equal("the SBOM has the packages of all files", {f"{one['name']}@{one['version']}" for one in components}, wanted)
    checks.equal("and their package URLs",
                 {urllib.parse.unquote(pathlib.PurePath(one["purl"].split("?")[0]).name) for one in components}, wanted)
