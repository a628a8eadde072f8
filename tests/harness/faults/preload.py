"""Libraries that replace calls of the C library in a server."""
import pathlib
import shutil
import subprocess


def preload(name, folder, servers, **macros):
    """Compiles NAME.c of this directory into the folder, with the macros as strings. The servers load it from their next start on."""
    library = folder / f"{name}.so"
    compiler = shutil.which("cc") or shutil.which("clang-19") or "clang"
    subprocess.run([compiler, "-shared", "-fPIC", *(f'-D{macro}="{value}"' for macro, value in macros.items()), "-o", library,
                    pathlib.Path(__file__).with_name(f"{name}.c")], check=True)
    for server in servers:
        server.command = ["env", f"LD_PRELOAD={library}", *server.command]
