"""The program write_floor in the place of three brokers, for the load at the full rate."""
import contextlib
import subprocess

from broker_cluster import TIED, sync_file_system, temporary_folder
from harness.free_port import free_port
from kafka_load import produce_frame, record_batch
from processes import Meter, take_peak_rss_mib
from testbed import LoadTarget


class FloorBed(LoadTarget):
    """Has the methods of Testbed that the row at the full rate uses."""

    is_java = False
    has_state_loop = False
    disk = None  # its bytes are not counted

    def __init__(self, stack, options, disk):
        super().__init__(options, temporary_folder(stack, disk and disk.folder), 3)
        self.port = None
        self.process = None
        self.peak_rss_mib = 0

    @contextlib.contextmanager
    def scratch(self, name, *_):
        """Each measurement has a process of its own, whose end frees its files."""
        self.port = free_port()
        with subprocess.Popen([*TIED, self.options.tools / "write_floor", str(self.port), self.logs], stdout=subprocess.PIPE) as process:
            try:
                self.process = process
                process.stdout.readline()
                yield [name]
                self.peak_rss_mib = take_peak_rss_mib(process.pid)
            finally:
                process.kill()
        self.write_back()

    def streams(self, topics, messages, _batches, connections, **batch_options):
        return [(self.port, [produce_frame(topics[0], [0], record_batch(messages, **batch_options))])] * connections

    def meter(self):
        return Meter([self.process.pid])

    def write_back(self):
        sync_file_system(self.logs)

    def journal_bytes(self):
        return 0

    def take_peak_rss_mib(self):
        return self.peak_rss_mib
