"""A cluster link between two sites, and the command `millrace link`."""
import pathlib
import re
import shlex
import subprocess

from harness.clients.aged_router import CONTROLLER, PATIENCE_SECONDS, Fault
from harness.scenarios.aged_ledger import split
from harness.waiting import holds_within

EPOCH_DISTANCE = 10_000  # by which a mirror's leader epoch stays above the source's
LINK_FEATURE = "millrace.link.version"


class Link:
    """The link of this name, by which the target copies the source. printed has the output of all its commands. They go to
    another listener of the target if there is an address, and get these options."""

    def __init__(self, binaries, name, source, target, address=None, options=()):
        self.program, self.name, self.source, self.target = pathlib.Path(binaries) / "millrace", name, source, target
        self.options = ["--bootstrap-server", address or target.addresses, *options]
        self.printed = ""

    def command(self, action, *words):
        return [self.program, "link", action, self.name, *self.options, *words]

    def run(self, action, *words, status=0):
        """The output of a command that has to exit with this status."""
        done = subprocess.run(self.command(action, *words), capture_output=True, text=True, timeout=2 * PATIENCE_SECONDS, check=False)
        output = done.stdout + done.stderr
        self.printed += output
        assert done.returncode == status, f"millrace link {action} {self.name} exits with status {done.returncode}:\n{output}"
        return output

    def create(self, topics, *words, through=None, status=0):
        """through is another address of the source."""
        return self.run("create", "--source", through or self.source.addresses, "--topics", topics, "--quiet-time", "500", *words,
                        status=status)

    def describe(self, with_check=False):
        return self.target.router.call(CONTROLLER, "DescribeLinks", 0, name=self.name, with_partitions=True,
                                       with_check=with_check)["links"][0]

    def topic(self, name):
        return next((topic for topic in self.describe()["topics"] if topic["name"] == name), {})

    def partition(self, place):
        name, index = split(place)
        return next((each for each in self.topic(name).get("partitions", []) if each["index"] == index), {})

    def wait(self, holds, what):
        """Returns the first true result. The error after the time-out has the status of the link."""
        if result := holds_within(holds, PATIENCE_SECONDS, 0.2):
            return result
        raise Fault(f"not within {PATIENCE_SECONDS} s: {what}\n{self.run('status', '--partitions')}")

    def await_copy(self, *places):
        """Waits until the fetches of both sides return the same bytes."""
        for place in places:
            self.wait(lambda place=place: self.partition(place) and self.target.batches(place) == self.source.batches(place),
                      f"the copy of {place} equals the source")

    def await_offsets(self, group, offsets):
        self.wait(lambda: self.target.committed(group) == offsets, f"the offsets of {group} are {offsets}")

    def await_status(self, pattern):
        """Waits until `millrace link status` prints a problem or a stop that matches, and returns its line."""
        line = re.compile(rf"^(?:Problem|Stopped) \(.*?\): .*(?:{pattern}).*", re.IGNORECASE | re.MULTILINE)
        return self.wait(lambda: line.search(self.run("status")), f"the status has '{pattern}'")[0]

    def await_stop(self, place):
        """Returns the message of the stop."""
        return self.wait(lambda: (found := self.partition(place)).get("is_stopped") and found["problem"], f"{place} is stopped")

    def follow(self, place, remedy):
        """Runs the command that the status prints for a stopped partition. remedy is its last option, or "failover"."""
        problem = self.wait(lambda: remedy in (found := self.await_stop(place)) and found, f"the stop of {place} names {remedy}")
        named = re.findall("`(millrace link .*?)`", problem)
        if f"give {remedy} instead" in problem:
            named = [f"{named[0].rpartition(' ')[0]} {remedy}"]
        chosen = [command for command in named if remedy in command.split()]
        assert chosen, f"the stop of {place} names no command with {remedy}: {problem}"
        assert problem in self.run("status"), f"the status does not print: {problem}"
        _, _, action, name, *words = shlex.split(chosen[0])
        assert name == self.name, problem
        return self.run(action, *words)
