"""Builds the Go clients of tests/support/clients. Each is kept until its source or its modules change."""
import hashlib
import os
import pathlib
import shutil
import subprocess
import tempfile

from harness.paths import CLIENT_SOURCES

CACHE = pathlib.Path(os.environ.get("MILLRACE_CACHE") or pathlib.Path.home() / ".cache/millrace") / "clients"


def go_program(name, *modules):
    """Each module is "PATH VERSION". Returns None when Go is not installed."""
    go = shutil.which("go", path=f"{os.environ['PATH']}:/usr/local/go/bin")
    if go is None:
        return None
    files = {"main.go": (CLIENT_SOURCES / f"{name}.go").read_text(),
             "go.mod": "module check\n\ngo 1.27\n\n" + "".join(f"require {module}\n" for module in modules)}
    program = CACHE / f"{name}-{hashlib.sha256(repr(files).encode()).hexdigest()[:12]}"
    if not program.exists():
        CACHE.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=CACHE) as folder:
            for file, text in files.items():
                pathlib.Path(folder, file).write_text(text)
            subprocess.run([go, "build", "-mod=mod", "-trimpath", "-ldflags=-s -w", "-o", "program"], cwd=folder, check=True)
            pathlib.Path(folder, "program").replace(program)
    return program
