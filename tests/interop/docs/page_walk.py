#!/usr/bin/env python3
"""Types the shell blocks of a page of the documentation, one after the other, into one shell in an empty folder, on a network where every
port is free.

Usage: page_walk.py PAGE BIN_DIRECTORY TEXT. TEXT has to be among what is shown.
"""
import os
import pathlib
import sys
import tempfile

from harness import bare_machine
from harness.page_shell import PageShell

SECONDS = 60


def main(page, binaries, wanted):
    bare_machine.own_network()
    path = f"{pathlib.Path(binaries).resolve()}:{os.environ['PATH']}"
    with tempfile.TemporaryDirectory(prefix="page-walk-") as folder:
        with PageShell(page, folder, SECONDS, PATH=path, XDG_CONFIG_HOME=folder) as shell:
            error = None
            try:
                for _ in shell:
                    pass
            except RuntimeError as failure:
                error = failure
        shown = shell.shown()
    print(shown[-8000:])
    if error or wanted not in shown:
        print(f"{page}: {error or f'{wanted!r} was not shown'}")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
