"""Runs Kafka's Java command-line tools against a broker."""
import re
import subprocess

from harness.kafka_servers import kafka_logging
from harness.zk_servers import java_command

CONFIGS = "kafka.admin.ConfigCommand"


class Java:
    """The tools of one version, with brokers to talk to."""

    def __init__(self, jars, folder, addresses, checks):
        self.jars = jars
        self.logging = kafka_logging(folder)
        self.addresses = addresses
        self.checks = checks

    def start(self, main_class, arguments, stdin=None):
        command = java_command(self.jars, main_class, self.logging)
        return subprocess.run([*command, "--bootstrap-server", self.addresses, *map(str, arguments)], input=stdin,
                              capture_output=True, text=True, timeout=60)

    def fail(self, main_class, *arguments):
        """What the tool said; its exit code must not be 0."""
        done = self.start(main_class, arguments)
        if done.returncode == 0:
            raise RuntimeError(f"{main_class} {' '.join(map(str, arguments))} ended with 0:\n{done.stdout[-800:]}")
        return done.stdout + done.stderr

    def run(self, main_class, *arguments, stdin=None):
        """All that the tool printed; its exit code must be 0 and nothing may be logged as an error."""
        done = self.start(main_class, arguments, stdin)
        if done.returncode != 0 or re.search(r"^(ERROR|FATAL|Error)", done.stderr, re.MULTILINE):
            raise RuntimeError(f"{main_class} {' '.join(map(str, arguments))} ended with {done.returncode}:\n"
                               f"{done.stdout[-800:]}{done.stderr[-1500:]}")
        return done.stdout

    def table(self, main_class, *arguments):
        """Rows of a table as dictionaries by the heading."""
        rows = [line.split() for line in self.run(main_class, *arguments).splitlines() if line.strip()]
        return [dict(zip(rows[0], row, strict=False)) for row in rows[1:]]
