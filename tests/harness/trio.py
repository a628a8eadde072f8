#!/usr/bin/env python3
"""Takes the place of a coordinator for test suites of others that start a single server: it becomes a member of an ensemble of three, and
the other two end with it.

Usage: trio.py COMMAND… zoo.cfg, with the command of a coordinator or of a Java server. A file that names its servers, or their file, is left as it is.
"""
import ctypes
import os
import pathlib
import re
import shlex
import signal
import sys

from harness.free_port import free_port
from harness.paths import TESTS

SET_PARENT_DEATH_SIGNAL = 1
LIMITS = "initLimit=20\nsyncLimit=10\n"


def write_script(path, command, first=":"):
    """A program that runs this one with the command and its own words. first is a line of shell before that."""
    words = shlex.join(map(str, ["/usr/bin/env", f"PYTHONPATH={TESTS}", sys.executable, pathlib.Path(__file__).resolve(), *command]))
    path.write_text(f'#!/bin/sh\n{first}\nexec {words} "$@"\n')
    path.chmod(0o755)
    return path


def value(text, key):
    return re.search(rf"^\s*{key}\s*=\s*(.*?)\s*$", text, re.MULTILINE).group(1)


def join(text, folder):
    """Configurations of three members, the first one with the port and the data of the text."""
    members = folder / "members"
    if not members.exists():  # the ensemble is started again with its ports
        members.write_text("".join(f"server.{n}=127.0.0.1:{free_port()}:{free_port()}\n" for n in (1, 2, 3)))
    common = text + "\n" + LIMITS + members.read_text()
    files = []
    for number in (1, 2, 3):
        data = pathlib.Path(value(text, "dataDir")) if number == 1 else folder / str(number)
        data.mkdir(parents=True, exist_ok=True)
        (data / "myid").write_text(str(number))
        files.append(folder / f"{number}.cfg")
        files[-1].write_text(common if number == 1 else
                             f"{common}dataDir={data}\ndataLogDir={data}\nclientPort={free_port()}\nadmin.enableServer=false\n")
    return files


def main(*words):
    *command, config = words
    text = pathlib.Path(config).read_text()
    if not re.search(r"^\s*(server\.\d|dynamicConfigFile)", text, re.MULTILINE):
        folder = pathlib.Path(value(text, "dataDir")).with_suffix(".trio")
        folder.mkdir(parents=True, exist_ok=True)
        config, *others = join(text, folder)
        me = os.getpid()
        for other in others:
            if os.fork() == 0:
                ctypes.CDLL(None).prctl(SET_PARENT_DEATH_SIGNAL, signal.SIGKILL)
                if os.getppid() != me:
                    os._exit(0)
                os.execvp(command[0], [*command, other])
    os.execvp(command[0], [*command, config])


if __name__ == "__main__":
    main(*sys.argv[1:])
