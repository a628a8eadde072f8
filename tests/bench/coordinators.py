"""The rows of `make bench` about coordinators: each function measures ours or Java's ZooKeeper, and returns figures by name."""
import contextlib
import itertools
import pathlib
import shutil
import tempfile
import time

from harness.ensemble import Ensemble
from harness.zk_client import CREATE, Client, create
from harness.zk_servers import Server, anywhere, java_logging
from processes import Meter, cpu_seconds, output_of, rss_mib, warm_up

DEFAULTS = ["tickTime=2000", "initLimit=10", "syncLimit=5", "maxSessionTimeout=40000"]
JAVA_WARM_UP_SECONDS = 90  # at most
ZNODES = 1_000_000
CLIENTS = 4_000
CLIENTS_SECONDS = 8  # Java's server would need half a minute for all
WATCHERS = 10_000
NODE_EXISTS = -110  # an answer to this write was lost


class Coordinators:
    def __init__(self, coordinator, jars, load_program, seconds, quick=False):
        self.ours = [coordinator]
        self.jars = jars
        self.program = load_program
        self.seconds = seconds
        self.warm_up_seconds = 0 if quick else JAVA_WARM_UP_SECONDS

    def java(self, folder):
        return ["java", "-Xmx1g", java_logging(folder, "OFF"), "-cp", self.jars + "/*",
                "org.apache.zookeeper.server.quorum.QuorumPeerMain"]

    def load(self, servers, *words):
        """What the load program prints."""
        return [float(word) for word in output_of([self.program, ",".join(server.address for server in servers), *map(str, words)])]

    def work(self, name, servers, operation):
        """Requests per second at full load, and what one costs all servers together."""
        meter = Meter(server.process.pid for server in servers)
        rate = self.load(servers, operation, 32, 16, self.seconds, 100)[0]
        usage = meter.stop()
        requests = rate * usage.seconds
        return {f"{name}/s": rate, f"{name}, cpu us": usage.servers * 1e6 / requests,
                f"{name}, client cpu us": usage.clients * 1e6 / requests} | usage.side_figures()

    def warm_rounds(self, ours, servers, operation):
        """Yields the figures of work() without end. Java first runs the same load until its compilers are done."""
        rounds = (self.work(operation, servers, operation) for _ in itertools.count())
        if not ours:
            warm_up(rounds, self.warm_up_seconds)
        return rounds

    def one_by_one(self, server):
        """The longest one shows how long the machine stalls without any snapshot."""
        _, median, p99, longest = self.load([server], "set", 1, 1, self.seconds, 100)
        return {"one set at a time, p50 us": median, "one set at a time, p99 us": p99, "one set at a time, longest ms": longest / 1000}

    def alone(self, ours):
        with One(self, ours) as server:
            figures = {"start ms": start(server)}
            time.sleep(2)
            before = cpu_seconds(server.process.pid)
            time.sleep(4)
            figures |= {"idle RSS MiB": rss_mib(server.process.pid), "idle cpu %": (cpu_seconds(server.process.pid) - before) / 4 * 100}
            figures |= next(self.warm_rounds(ours, [server], "get")) | next(self.warm_rounds(ours, [server], "set"))
            figures |= self.one_by_one(server)
            figures["RSS after load MiB"] = rss_mib(server.process.pid)
            return self.work("create", [server], "create") | figures  # the compilers' share stays that of the sets

    def many_znodes(self, ours):
        with One(self, ours) as server:
            start(server)
            before = rss_mib(server.process.pid)
            self.load([server], "fill", 32, 16, ZNODES, 100)
            figures = {"RSS, bytes per znode": (rss_mib(server.process.pid) - before) * (1 << 20) / ZNODES}
            # So many sets that snapshots are taken meanwhile.
            figures["longest set at full load ms"] = self.longest_set(server, 32, 16)
            server.stop()
            figures["restart ms"] = start(server)
            server.stop()
            with open(server.config, "a") as config:
                config.write("snapSizeLimitInKb=64\n")  # one snapshot follows the other
            start(server)
            return figures | {"longest set beside snapshots ms": self.longest_set(server, 1, 1)}

    def longest_set(self, server, connections, outstanding):
        return self.load([server], "set", connections, outstanding, self.seconds, 100)[3] / 1000

    def ensemble(self, ours):
        """Three members that are not started yet."""
        ensemble = Ensemble(["ours"] * 3, self.ours[0], DEFAULTS)
        if not ours:
            for member in ensemble:
                member.command = anywhere(self.java(member.folder))
        return ensemble

    def three_sets(self, ours):
        """Yields the figures of durable sets with sessions on all three members, all from one ensemble."""
        with self.ensemble(ours) as ensemble, contextlib.suppress(GeneratorExit):  # closing the generator is no failure to report
            ensemble.start()
            yield from self.warm_rounds(ours, list(ensemble), "set")

    def three(self, ours):
        with self.ensemble(ours) as ensemble:
            leader = ensemble.start()
            members = list(ensemble)
            followers = [member for member in members if member is not leader]
            figures = next(self.warm_rounds(ours, members, "set")) | self.one_by_one(followers[0])
            figures[f"{CLIENTS} clients come, sessions/s"] = self.load(members, "connect", CLIENTS, CLIENTS_SECONDS)[0]
            figures[f"{WATCHERS} watchers, last event ms"] = self.load(members, "watch", WATCHERS)[0] / 1000
            before, began = epoch(leader), time.monotonic()
            leader.kill()
            first_write(followers)
            figures["leader killed, next write ms"] = (time.monotonic() - began) * 1000
            return figures | {"leader killed, elections": epoch(ensemble.settle()) - before}


class One:
    """A server that stands alone, not yet started. For a with statement, whose end is that of its process and files."""

    def __init__(self, coordinators, ours):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="bench-"))
        command = coordinators.ours if ours else coordinators.java(self.folder)
        self.server = Server(command, self.folder, self.folder / "data", DEFAULTS)

    def __enter__(self):
        return self.server

    def __exit__(self, *_):
        self.server.kill()
        shutil.rmtree(self.folder)


def epoch(leader):
    return int(leader.tells("Zxid"), 16) >> 32


def start(server):
    """Returns the milliseconds until it has opened a session."""
    began = time.monotonic()
    server.spawn()
    first_write([server], write=False)
    return (time.monotonic() - began) * 1000


def first_write(servers, write=True):
    """Waits until one of them acknowledges a write. Opening a session is one, too."""
    while True:
        for server in servers:
            try:
                with Client(server.port, 1) as client:
                    if client.open() is not None and (not write or client.ask(CREATE, create("/written"))[1] in (0, NODE_EXISTS)):
                        return
            except (OSError, TypeError):  # refused, or closed before the answer
                pass
            if server.process.poll() is not None:
                raise RuntimeError(f"a server ended with {server.process.returncode}:\n{server.log_text()}")
        time.sleep(0.001)
