"""What processes cost, and programs that print figures."""
import concurrent.futures
import contextlib
import os
import pathlib
import subprocess

TICKS = os.sysconf("SC_CLK_TCK")
PROGRAM_SECONDS = 900  # for one run of a load program


def cpu_seconds(pid):
    """User and system."""
    fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / TICKS


def thread_cpu_seconds(pid):
    """By thread."""
    found = {}
    for thread in os.listdir(f"/proc/{pid}/task"):
        with contextlib.suppress(OSError):  # it has ended meanwhile
            found[thread] = cpu_seconds(f"{pid}/task/{thread}")
    return found


def rss_mib(pid):
    for line in pathlib.Path(f"/proc/{pid}/status").read_text().splitlines():
        if line.startswith("VmRSS"):
            return int(line.split()[1]) / 1024
    return 0.0


def output_of(command):
    """The words that a program prints."""
    done = subprocess.run(command, capture_output=True, text=True, timeout=PROGRAM_SECONDS)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(map(str, command))} ended with {done.returncode}: {done.stderr}")
    return done.stdout.split()


def outputs_of(command, count):
    """The words that each of so many programs prints, which run side by side."""
    with concurrent.futures.ThreadPoolExecutor(count) as threads:
        return list(threads.map(output_of, [command] * count))
