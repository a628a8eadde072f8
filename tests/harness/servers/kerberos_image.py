"""The container image with Kerberos, unpacked."""
import os
import subprocess
import tarfile

from harness.paths import ROOT


def unpack_with_kerberos(binaries, folder):
    """The root of the image of KERBEROS=1."""
    folder.mkdir()
    subprocess.run([ROOT / "scripts/image.sh", "test/millrace:1", binaries, folder / "image.tar"],
                   env={**os.environ, "KERBEROS": "1"}, check=True)
    with tarfile.open(folder / "image.tar") as image, tarfile.open(fileobj=image.extractfile("layer.tar")) as layer:
        layer.extractall(folder / "root", numeric_owner=True, filter="fully_trusted")
    return folder / "root"
