"""ZooKeeper servers as processes, ours and Java's, for interop tests. Each has a data directory that the test chooses, so that
one kind can take over from the other."""
import os
import pathlib
import shutil
import signal
import subprocess
import time

from harness.foreign_timeout import ForeignTimeout
from harness.free_port import free_port
from harness.paths import SUPPORT
from harness.zk_client import word

SKIPPED = 77
START_SECONDS = 30
LOGGING = """<configuration><appender name="err" class="ch.qos.logback.core.ConsoleAppender"><target>System.err</target>
<encoder><pattern>%d{HH:mm:ss.SSS} %level %logger{0} %msg%n</pattern></encoder></appender>
<logger name="org.apache.zookeeper.server.NIOServerCnxn" level="WARN"/>
<root level="LEVEL"><appender-ref ref="err"/></root></configuration>
"""


def java_jars(product="zookeeper", version=None):
    """The class path of ZooKeeper's server, or of another product, in the usual version or another; None when it cannot be had on this
    machine."""
    environment = os.environ if version is None else {**os.environ, f"{product.partition('-')[0].upper()}_VERSION": version}
    found = subprocess.run([SUPPORT / "java_artifacts.sh", product], stdout=subprocess.PIPE, text=True, env=environment)
    if found.returncode == SKIPPED:
        return None
    found.check_returncode()
    return found.stdout.strip() + "/*"


def anywhere(command):
    """As it can be run in any folder: a process runs in its own, where a relative program would not be found."""
    return [pathlib.Path(shutil.which(command[0])).resolve(), *command[1:]]


class Server:
    """command gets the path of the configuration file as its last word. settings are lines of zoo.cfg."""

    def __init__(self, command, folder, data_dir, settings=(), host="127.0.0.1"):
        self.command = anywhere(command)
        self.folder = pathlib.Path(folder)
        self.folder.mkdir(parents=True, exist_ok=True)
        self.host = host
        self.port = free_port()
        self.process = None
        self.config = self.folder / "zoo.cfg"
        self.config.write_text("\n".join([
            "tickTime=2000", f"dataDir={data_dir}", f"clientPort={self.port}", f"clientPortAddress={host}",
            "maxClientCnxns=0", "admin.enableServer=false", "4lw.commands.whitelist=*",
            "extendedTypesEnabled=true", *settings]) + "\n")

    @property
    def address(self):
        return f"{self.host}:{self.port}"

    @property
    def endpoint(self):
        """For zk_client."""
        return self.host.strip("[]"), self.port

    def spawn(self):
        """Starts the process without waiting for it."""
        with open(self.folder / "log", "ab") as log:
            self.process = subprocess.Popen([*self.command, self.config], stdout=log, stderr=log, cwd=self.folder)

    def start(self):
        self.spawn()
        return self.wait_serving()

    def wait_serving(self):
        deadline = time.monotonic() + START_SECONDS
        while not self.serves():
            if self.process.poll() is not None:
                raise RuntimeError(f"{self.command[0]} ended with {self.process.returncode}:\n{self.log_text()}")
            if time.monotonic() > deadline:
                # A server that answers but does not serve may be waiting for a member of ours.
                if "-cp" in self.command and not self.status():
                    raise ForeignTimeout("the Java server of ZooKeeper did not open its port", self.log_text())
                raise RuntimeError(f"{self.command[0]} does not serve:\n{self.log_text()}")
            time.sleep(0.005)
        return self

    def answers(self):
        """Whether it comes so far as to answer, though it may serve no clients without a quorum."""
        deadline = time.monotonic() + START_SECONDS
        while not self.status():
            if self.process.poll() is not None or time.monotonic() > deadline:
                return False
            time.sleep(0.005)
        return True

    def serves(self):
        return self.mode() != ""

    def mode(self):
        """standalone, leader, follower or observer; "" while it serves nobody."""
        return self.tells("Mode")

    def tells(self, name):
        """The line of srvr with this name; "" while it serves nobody."""
        return self.status().partition(f"{name}: ")[2].partition("\n")[0]

    def status(self):
        """What srvr says; "" when nobody answers."""
        try:
            return word(self.endpoint, "srvr", 1)
        except OSError:
            return ""

    def stop(self, how=signal.SIGTERM):
        if self.process is not None and self.process.poll() is None:
            self.process.send_signal(how)
            self.process.wait(START_SECONDS)
        self.process = None

    def kill(self):
        self.stop(signal.SIGKILL)

    def log_text(self, limit=4000):
        return (self.folder / "log").read_text(errors="replace")[-limit:]


def java_logging(folder, level):
    """The option that makes a Java server log from this level on."""
    file = pathlib.Path(folder) / f"logback-{level}.xml"
    file.write_text(LOGGING.replace("LEVEL", level))
    return f"-Dlogback.configurationFile={file}"


def java_command(jars, main_class, *options):
    return ["java", "-Xmx256m", "-XX:TieredStopAtLevel=1", *options, "-cp", jars, main_class]
