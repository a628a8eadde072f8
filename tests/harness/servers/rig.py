"""The cluster fixture for tests of links, tiering, backups and the registry, in any combination."""
import contextlib
import pathlib
import subprocess
import tempfile
import traceback

from harness.kafka_servers import Checks
from harness.servers.kraft import kafka_4_jars
from harness.servers.link_sites import Link
from harness.servers.sites import millrace_site
from harness.servers.tiered_site import Directory, TieredSite
from harness.zk_servers import SKIPPED


class Rig:
    """What a part of a test gets. Its sites end with it. source is a running site that all parts share, or None."""

    def __init__(self, stack, checks, binaries, folder, source):
        self.stack, self.checks, self.binaries, self.folder, self.source = stack, checks, binaries, folder, source
        self.sites = []

    def new_site(self, bucket=None, count=1, settings=()):
        """A cluster that is not started yet. With the settings of a bucket, it has tiered storage."""
        folder = self.folder / f"site-{len(self.sites)}"
        if bucket is None:
            site = millrace_site(self.stack, self.binaries, folder, count, settings)
        else:
            site = TieredSite(self.binaries, folder, bucket, count, settings)
            self.stack.callback(site.kill)
        self.sites.append(site)
        return site

    def new_link(self, name="old", source=None, target=None):
        """A link that is not created yet, with a running target."""
        return Link(self.binaries, name, source or self.source, target or self.new_site().start())

    def on_directory(self, count=1, settings=()):
        """A running cluster and its bucket."""
        store = Directory(self.folder / "bucket")
        return self.new_site(store.properties(), count, settings).start(), store

    def passed(self, what):
        """Counts what the waits and assertions before it have shown."""
        self.checks.check(what, True)


def run_parts(name, parts, binaries, chosen, make_source=None, kind="millrace"):
    """Calls each chosen part, or all, with a Rig, and returns the exit status of the test. make_source(stack, folder, jars) returns
    the shared source, and gets jars only if kind is "kafka"."""
    binaries, checks, known = pathlib.Path(binaries).resolve(), Checks(name), {part.__name__: part for part in parts}
    jars = kafka_4_jars() if kind == "kafka" else None
    if kind == "kafka" and jars is None:
        print("skipped: Apache Kafka cannot be had here")
        return SKIPPED
    with tempfile.TemporaryDirectory(prefix="source-") as shared, contextlib.ExitStack() as outer:
        source = make_source and make_source(outer, pathlib.Path(shared) / "source", jars)
        for each in chosen or known:
            print(f"-- {each}", flush=True)
            failures = checks.failures
            with tempfile.TemporaryDirectory(prefix="part-") as folder, contextlib.ExitStack() as stack:
                rig = Rig(stack, checks, binaries, pathlib.Path(folder), source and source.start())
                try:
                    known[each](rig)
                except (AssertionError, RuntimeError, subprocess.SubprocessError):
                    checks.check(f"{each} comes to its end", False, traceback.format_exc())
                if checks.failures > failures:
                    print(*(site.report() for site in rig.sites), sep="\n", flush=True)
    return checks.exit_code()
