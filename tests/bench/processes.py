"""What processes cost, and programs that print figures."""
import collections
import concurrent.futures
import contextlib
import dataclasses
import os
import pathlib
import resource
import subprocess
import time

from host_probe import PROBE

PROGRAM_SECONDS = 900  # for one run of a load program
KERNEL_THREAD = 0x200000  # PF_KTHREAD
COMPILERS = "compilers, % of CPU"  # the name of a figure
WARM_PERCENT = 5
STOLEN = "stolen by the host, % of a core"  # the name of a figure
QUIET_PERCENT = 5
LASTING_CLIENTS = set()  # the ids of client processes that stay for several measurements


def cpu_seconds(pid):
    """User and system time of all threads, including those that have ended. The clock is that of clock_getcpuclockid(3)."""
    return time.clock_gettime(~pid << 3 | 2)


def threads_of(pid):
    """{thread id: (name, CPU seconds)}."""
    found = {}
    for thread in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(OSError):  # it has ended meanwhile
            found[int(thread.name)] = (thread / "comm").read_text().strip(), int((thread / "schedstat").read_text().split()[0]) / 1e9
    return found


def kernel_threads():
    """{thread id: CPU seconds}. These threads do the write-back. A container sees none of them."""
    found = {}
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with contextlib.suppress(OSError):
            if int(pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[6]) & KERNEL_THREAD:
                found[pid] = cpu_seconds(pid)
    return found


def machine_seconds():
    """The idle time of all processors together, which includes waiting for a disk, and their steal time: the time for which a virtual
    machine had work, but its host ran something else."""
    fields = pathlib.Path("/proc/stat").read_text().split(maxsplit=9)
    ticks = os.sysconf("SC_CLK_TCK")
    return (int(fields[4]) + int(fields[5])) / ticks, int(fields[8]) / ticks


def client_cpu_seconds():
    """Of this process, of the children that it has waited for, and of LASTING_CLIENTS."""
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    return time.process_time() + children.ru_utime + children.ru_stime + sum(map(cpu_seconds, list(LASTING_CLIENTS)))


@dataclasses.dataclass(frozen=True)
class Usage:
    """The CPU seconds of an interval. by_name has the servers' threads, and calls the first thread of each server "main"."""

    seconds: float
    servers: float
    by_name: dict
    kernel: float
    clients: float
    idle: float
    stolen: float

    @property
    def others(self):
        """What is left for the machine's other processes, the slow disk among them. It is exact only to a clock tick."""
        return max(self.seconds * os.cpu_count() - self.idle - self.stolen - self.servers - self.kernel - self.clients, 0)

    @property
    def compilers(self):
        return sum(seconds for name, seconds in self.by_name.items() if name.startswith(("C1 Compiler", "C2 Compiler")))

    @property
    def compiler_percent(self):
        return 100 * self.compilers / self.servers

    @property
    def stolen_percent(self):
        return 100 * self.stolen / self.seconds

    def side_figures(self):
        """What shows whether a rate is that of warm servers on a quiet machine, and not that of their clients."""
        return {COMPILERS: self.compiler_percent, "client, % of a core": 100 * self.clients / self.seconds, STOLEN: self.stolen_percent}


class Meter:
    """Counts CPU time from its creation."""

    def __init__(self, pids):
        self.pids = list(pids)
        self.kernel = kernel_threads()
        self.threads = {tid: seconds for pid in self.pids for tid, (_, seconds) in threads_of(pid).items()}
        self.servers = sum(map(cpu_seconds, self.pids))
        self.clients = client_cpu_seconds()
        self.idle, self.stolen = machine_seconds()
        self.began = time.monotonic()

    def stop(self):
        PROBE.note_measurement(self.began)
        seconds, (idle, stolen), clients = time.monotonic() - self.began, machine_seconds(), client_cpu_seconds() - self.clients
        servers = sum(map(cpu_seconds, self.pids)) - self.servers
        by_name = collections.Counter()
        for pid in self.pids:
            for tid, (name, spent) in threads_of(pid).items():
                by_name["main" if tid == pid else name] += spent - self.threads.get(tid, 0)
        kernel = sum(spent - self.kernel.get(tid, 0) for tid, spent in kernel_threads().items())
        return Usage(seconds, servers, by_name, kernel, clients, idle - self.idle, stolen - self.stolen)


def warm_up(rounds, seconds, quiet_rounds=1):
    """Discards figures from the iterator until the JVM's compilers take less than WARM_PERCENT of its CPU in `quiet_rounds` consecutive
    rounds, or the time is up. Figures without a share of compilers end the warm-up at once."""
    deadline, quiet = time.monotonic() + seconds, 0
    while (percent := next(rounds).get(COMPILERS)) is not None:
        quiet = quiet + 1 if percent < WARM_PERCENT else 0
        if quiet == quiet_rounds or time.monotonic() >= deadline:
            return


def status_mib(pid, field):
    for line in pathlib.Path(f"/proc/{pid}/status").read_text().splitlines():
        if line.startswith(field):
            return int(line.split()[1]) / 1024
    return 0.0


def rss_mib(pid):
    return status_mib(pid, "VmRSS")


def take_peak_rss_mib(pid):
    """The highest resident memory since the last call."""
    peak = status_mib(pid, "VmHWM")
    pathlib.Path(f"/proc/{pid}/clear_refs").write_text("5")
    return peak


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
