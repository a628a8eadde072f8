"""Kafka's Java tools as background processes."""
import json
import subprocess

from harness.zk_servers import java_command

TOOLS = "org.apache.kafka.tools."
PATIENCE_SECONDS = 60


class Background:
    """A tool that runs on, and what it prints. For a with statement."""

    def __init__(self, java, folder, tool, *arguments):
        self.file = folder / tool
        self.command = [*java_command(java.jars, TOOLS + tool, java.logging), *arguments]
        self.process = None

    def __enter__(self):
        with open(self.file, "wb") as output:
            self.process = subprocess.Popen(self.command, stdout=output, stderr=output)
        return self

    def __exit__(self, *_):
        self.stop()

    def stop(self):
        """What is under way comes to its end, and is printed."""
        self.process.terminate()
        self.process.wait(PATIENCE_SECONDS)

    def text(self):
        return self.file.read_text(errors="replace")

    def count(self, event):
        return self.text().count(f'"name":"{event}"')

    def events(self, name):
        """The whole lines that tell of this event."""
        events = (json.loads(line) for line in self.text().split("\n")[:-1] if line.startswith("{"))
        return [each for each in events if each["name"] == name]

    def values(self, event):
        return [each["value"] for each in self.events(event)]
