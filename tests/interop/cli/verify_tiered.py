#!/usr/bin/env python3
"""millrace verify and millrace recover on a tiered partition, and on its bucket after each kind of damage. Usage: verify_tiered.py BIN"""
import contextlib
import pathlib
import shutil
import subprocess
import sys
import tempfile

from harness.kafka_servers import Checks
from harness.servers.tiered_cluster import SECONDS, TieredCluster
from harness.waiting import eventually

RECORDS = 270  # more than a page has segments


def flipped(position):
    def change(data):
        changed = bytearray(data)
        changed[position(data) if callable(position) else position] ^= 1
        return changed
    return change


@contextlib.contextmanager
def changed(change, *files):
    """Without a change, the files are missing."""
    before = {file: file.read_bytes() if file.exists() else b"" for file in files}
    created = [file for file in files if not file.exists()]
    for file, data in before.items():
        if change:
            file.write_bytes(change(data))
        else:
            file.unlink()
    yield
    for file, data in before.items():
        file.write_bytes(data)
    for file in created:
        file.unlink()


class Verification:
    def __init__(self, cluster, checks):
        self.cluster, self.checks = cluster, checks
        self.bucket = ("--config", cluster.broker.config)
        self.mark = cluster.directory / "millrace-tiered"

    def run(self, *words):
        return subprocess.run([self.cluster.binaries / "millrace", *words], capture_output=True, text=True, timeout=SECONDS, check=False)

    def expect(self, what, status, texts, *options, directory=None):
        done = self.run("verify", directory or self.cluster.broker.data, *options)
        printed = done.stdout + done.stderr
        self.checks.check(what, done.returncode == status and all(str(text) in printed for text in texts), f"{done.returncode}: {printed}")

    def offsets(self):
        return [self.cluster.offset(time) for time in ("earliest", "earliest-local", "latest-tiered", "earliest-pending-upload", "-6")]

    def crash(self):
        cluster = self.cluster
        cluster.start()
        cluster.create_topic()
        cluster.write(RECORDS)
        cluster.wait_for_bucket(RECORDS)
        offsets = [0, RECORDS - 2, RECORDS - 2, RECORDS - 1, RECORDS - 1]
        self.checks.equal("kafka-get-offsets.sh knows every kind of offset", self.offsets(), offsets)
        cluster.broker.kill()
        mark = self.mark.read_bytes()
        self.expect("a crash is no damage", 0, [], *self.bucket)
        self.run("recover", cluster.broker.data).check_returncode()
        self.checks.equal("recover keeps the mark", self.mark.read_bytes(), mark)
        cluster.start()
        cluster.wait_for_bucket(RECORDS)
        self.checks.equal("the log keeps its start", self.offsets(), offsets)
        cluster.broker.stop()

    def directory(self):
        directory = self.cluster.directory
        self.expect("a note says that the bucket was not checked", 0, ["no damage found, 1 note", "--config"])
        self.expect("all segments count", 0, [f"Checked {RECORDS + 1} data files", "no damage found."], *self.bucket, "--read-records")
        with changed(lambda _: b"half", directory / f"{5:020}.log.returning", directory / f"{5:020}.index.returning",
                     directory / f"{7:020}.log", directory / f"{9:020}.index"):
            self.expect("what the broker removes at its start is no damage", 0, ["no damage found."], *self.bucket)
        for name, change in ("an altered", flipped(4)), ("an empty", lambda _: b""):
            with changed(change, self.mark):
                self.expect(f"{name} mark", 1, [f"DAMAGE: {self.mark}", "Do not delete", "in 1 place."], *self.bucket)
        with changed(None, self.mark):
            self.expect("a missing mark", 1, [f"{self.mark}: the file is missing"], *self.bucket)
        with changed(lambda _: b"0\n1\n9 0\n", directory / "leader-epoch-checkpoint"):
            self.expect("other epochs", 1, ["from offset 0 on, its leader epochs are not those"], *self.bucket)
        copy = shutil.copytree(directory, self.cluster.folder / "copy/t-0")
        self.expect("a copy needs the cluster id", 2, ["Give --cluster-id"], *self.bucket, directory=copy)
        cluster_id = next(self.cluster.bucket.glob("*/0")).parent.name
        self.expect("with it, the copy is checked", 0, ["no damage found."], *self.bucket, f"--cluster-id={cluster_id}", directory=copy)

    def objects(self):
        segments, manifests, (page,) = (self.cluster.objects(kind) for kind in ("segments", "manifests", "pages"))
        for what, file, change, text in (
                ("a missing segment of a page", segments[3], None, "is missing; it holds the offsets 3 to 3"),
                ("a short segment", segments[-1], lambda data: data[:-1], "bytes, and the manifest says"),
                ("another segment", segments[4], lambda _: segments[5].read_bytes(), "the index: "),
                ("an altered index", segments[4], flipped(lambda data: data.index(b"MILLINDX") + 40), "the index: "),
                ("an altered state", segments[4], flipped(lambda data: data.index(b"MILLPROD") + 32), "the state of the producers: "),
                ("an altered label", segments[4], flipped(-20), "the label: "),
                ("an altered size of a label", segments[4], flipped(-1), "the label: "),
                ("a missing page", page, None, "is missing; it holds the offsets 0 to 255"),
                ("an altered page", page, flipped(100), "Restore the object"),
                ("an altered manifest", manifests[-1], flipped(100), "builds it again")):
            with changed(change, file):
                self.expect(what, 1, [f"DAMAGE: file://{file}: ", text, "in 1 place."], *self.bucket)
        with changed(flipped(500), segments[4]):
            self.expect("records are not read by default", 0, [], *self.bucket)
            self.expect("altered records", 1, [segments[4], "the checksum", "below offset 5"], *self.bucket, "--read-records")
        with changed(None, *segments[:100]):
            self.expect("the findings have a limit", 1, ["80 more objects", "in 21 places."], *self.bucket)
        with changed(None, *manifests[1:]):
            self.expect("an old manifest", 1, [manifests[0], f"to {RECORDS - 3} are neither in the bucket nor"], *self.bucket)
        with changed(None, *manifests):
            self.expect("no manifest", 1, [f"needs the bucket for the offsets 0 to {RECORDS - 3}"], *self.bucket)

    def options(self):
        self.expect("a bucket that is not there", 2, ["UNREADABLE", "was not checked"], f"--url=file://{self.cluster.folder}/absent")
        self.expect("a wrong setting", 2, ["millrace.bucket.url"], "--url=ftp://records")
        self.expect("an option without a bucket", 2, ["--read-records needs a bucket"], "--read-records")

    def stale_replica(self):
        """The advice for a lost mark and for a lost object works. The copy of the directory does not know of the deletion."""
        cluster = self.cluster
        cluster.objects("segments")[3].unlink()
        self.mark.write_text("")
        cluster.start()
        self.checks.equal("an empty mark keeps the start of the log", cluster.offset("earliest"), 0)
        order = cluster.folder / "delete.json"
        order.write_text('{"version": 1, "partitions": [{"topic": "t", "partition": 0, "offset": 4}]}')
        cluster.tool("kafka-delete-records.sh", "--offset-json-file", order).check_returncode()
        cluster.write(3)
        cluster.wait_for_bucket(RECORDS + 3)
        self.checks.check("the mark is written again", self.mark.read_text() != "")
        self.expect("a replica that is behind a running leader", 0, ["no damage found."], *self.bucket,
                    f"--cluster-id={cluster.status()['clusterId']}", directory=cluster.folder / "copy/t-0")

    def unclean_election(self):
        """The new leader's log parts from the bucket in the middle of a remote segment."""
        cluster = self.cluster
        first, second = cluster.brokers
        cluster.start()
        cluster.create_topic("--replica-assignment", "0:1", "--config", "unclean.leader.election.enable=true")
        cluster.write(6, 300)
        eventually(lambda: cluster.offset("latest-tiered") == 3, SECONDS, 0.05, what="the first segment is uploaded")
        first.stop()
        cluster.write(1, 300)
        second.stop()
        first.start()
        cluster.write(2, 300)
        cluster.write(5)
        cluster.wait_for_bucket(13)
        first.stop()
        second.start()
        eventually(lambda: cluster.offset("latest-tiered") == 5, SECONDS, 0.05, what="the bucket is cut back")
        cluster.write(3)
        cluster.wait_for_bucket(10)
        self.expect("the former leader", 0, ["has set aside records", "no damage found, 1 note."], *self.bucket, "--read-records")
        second.stop()
        self.expect("the new leader", 0, ["no damage found."], *self.bucket, "--read-records", directory=second.data)


def main(binaries):
    checks = Checks("verify_tiered")
    for count, steps in (1, ("crash", "directory", "objects", "options", "stale_replica")), (2, ("unclean_election",)):
        with tempfile.TemporaryDirectory(prefix="verify-") as folder, TieredCluster(binaries, pathlib.Path(folder), count) as cluster:
            for step in steps:
                getattr(Verification(cluster, checks), step)()
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1]).resolve()))
