#!/usr/bin/env python3
"""millrace backup on a cluster with a tiered topic, and millrace verify on the cluster that is restored from it.

Usage: backup_command.py BIN_DIRECTORY
"""
import contextlib
import json
import pathlib
import re
import subprocess
import tempfile

from harness.cli_runs import BIN, run
from harness.kafka_cluster import Cluster
from harness.kafka_servers import Checks
from harness.waiting import eventually

SECONDS = 60
RECORDS = 270  # more than a page has segments
LINES = "".join(f"{number:01000}\n" for number in range(RECORDS))
checks = Checks("backup_command")


def site(folder, bucket, count, *settings):
    return Cluster(BIN, folder, count=count, settings=[
        "min.insync.replicas=1", f"default.replication.factor={count}", "offsets.topic.replication.factor=1",
        "zookeeper.session.timeout.ms=4000", "remote.log.storage.system.enable=true", f"millrace.bucket.url=file://{bucket}",
        "remote.log.manager.task.interval.ms=100", "millrace.tier.delete.delay.ms=100", "millrace.backup.secret=sixteen-characters",
        "millrace.backup.interval.ms=200", *settings])


def expect(what, status, texts, *words, stdin=""):
    done = run("millrace", *words, stdin=stdin, timeout=SECONDS)
    printed = done.stdout + done.stderr
    checks.check(what, done.returncode == status and all(str(text) in printed for text in texts), f"{done.returncode}: {printed}")
    return done.stdout


def backup(cluster, *words):
    return "backup", *words, "--bootstrap-server", cluster.addresses


def read(cluster, topic):
    return cluster.tool("kafka-console-consumer.sh", "--topic", topic, "--from-beginning", "--max-messages", str(RECORDS)).stdout


@contextlib.contextmanager
def missing(*files):
    before = {file: file.read_bytes() for file in files}
    for file in files:
        file.unlink()
    yield
    for file, data in before.items():
        file.write_bytes(data)


def fill(original):
    """Returns the status of a backup that has both topics."""
    original.start()
    tiered = ("remote.storage.enable=true", "segment.bytes=1500", "local.retention.bytes=1500")
    original.topics("--create", "--topic", "t", *(f"--config={setting}" for setting in tiered)).check_returncode()
    for topic in "t", "plain":
        original.kcat("-P", "-t", topic, "-X", "batch.num.messages=1", lines=LINES).check_returncode()
    eventually(lambda: original.tool("kafka-get-offsets.sh", "--topic", "t", "--time", "earliest-local").stdout == f"t:0:{RECORDS - 2}\n",
               SECONDS, 0.1, what="the old records are only in the bucket")
    return json.loads(expect("the backup catches up", 0, [], *backup(original, "status", "--wait", "--json")))


def check_without_cluster(bucket, status):
    url = f"--url=file://{bucket}"
    listed = json.loads(expect("list needs only the bucket", 0, [], "backup", "list", url, "--json"))["backups"]
    checks.equal("it has both topics", [(one["cluster_id"], sorted(topic["name"] for topic in one["topics"])) for one in listed],
                 [(status["cluster_id"], ["plain", "t"])])
    cut = listed[0]["cuts"][-2]
    for option in f"--time={cut['time']}", f"--time={cut['time_ms']}", f"--cut={cut['number']}":
        expect(f"{option} chooses its cut", 0, [f"cut {cut['number']} of {cut['time']}: no damage"], "backup", "verify", url, option)
    expect("an unknown backup is refused", 1, ["nobody"], "backup", "verify", url, "--from=nobody")
    expect("a topic that exists is not purged", 1, ["plain"], "backup", "purge", url, "--topic=plain", "--force")
    segment = min(bucket.glob("*/0/topics/*/0/segments/*"))
    with missing(segment):
        expect("a missing object is damage", 1, ["DAMAGE: ", segment.name], "backup", "verify", url, "--quick")
        checks.check("JSON has it too", json.loads(expect("with the same status", 1, [], "backup", "verify", url, "--json"))["faults"])


def restore(target, bucket):
    target.start()
    order = backup(target, "restore")
    with missing(*bucket.glob("*/0/backup/packs/*")):
        expect("a damaged cut is not restored", 1, ["has failed"], *order)
    with subprocess.Popen([BIN / "millrace", *order], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as waiting:
        try:
            number = re.match(r"Restore (\d+) ", waiting.stdout.readline())[1]
            controller = target.brokers[eventually(lambda: (found := target.controller()) in target.all and [found], SECONDS, 0.02)[0]]
            controller.kill()
            expect("a second command attaches to the restore", 0, [f"Restore {number} "], *order, "--no-wait")
            controller.start()
            printed = waiting.communicate(timeout=SECONDS)[0]
        finally:
            waiting.kill()
    checks.check("the first one outlasts the controller", waiting.returncode == 0 and "millrace backup confirm --" in printed, printed)
    expect("the report can be had again", 0, [f"Restore {number} ", "Restored the cluster"], *order)
    expect("status fails without a backup, and shows the restore", 1, [": off", "unconfirmed"], *backup(target, "status"))
    checks.check("both topics are back", read(target, "t") == read(target, "plain") == LINES)
    expect("the restore is confirmed", 0, [], *backup(target, "confirm"))


def check_origins(target, bucket, original_id):
    for broker in target.brokers:
        broker.stop()
    verify = ("verify", *(broker.data for broker in target.brokers), "--config", target.brokers[0].config)
    expect("millrace verify finds the segments of the original", 0, [f"Checked {RECORDS + 1} data files", "no damage found."],
           *verify, "--read-records")
    for kind in "segments", "pages":
        file = max(bucket.glob(f"{original_id}/0/topics/*/0/{kind}/*"))
        with missing(file):
            expect(f"it misses one of its {kind}", 1, [f"DAMAGE: file://{file}: ", "was restored from a backup"], *verify)


def check_unpin(bucket, original_id):
    def pins():
        listed = json.loads(run("millrace", "backup", "list", *chosen, "--json").stdout)["backups"]
        return [pin["owner"] for one in listed for pin in one["pins"]]

    chosen = (f"--url=file://{bucket}", f"--from={original_id}")
    owner = pins()[0]
    expect("unpin asks first", 1, ["nothing was changed"], "backup", "unpin", *chosen, f"--owner={owner}", stdin="\n")
    checks.check("the pin stays", owner in pins())
    expect("an unknown owner is refused", 1, ["nobody"], "backup", "unpin", *chosen, "--owner=nobody", "--force")
    expect("unpin goes on after a yes", 0, [], "backup", "unpin", *chosen, f"--owner={owner}", stdin="y\n")
    checks.equal("the pin is gone", pins(), [])


def check_kept_objects(original):
    """The cuts keep the objects of a topic that is no longer tiered."""
    original.start()
    original.tool("kafka-configs.sh", "--alter", "--topic", "t", "--add-config", "remote.storage.enable=false").check_returncode()
    broker = original.brokers[0]
    eventually(lambda: not (broker.data / "t-0/millrace-tiered").exists(), SECONDS, 0.1, what="the records are back on the disk")
    broker.stop()
    expect("what only the backup keeps is no finding", 0, ["no damage found."], "verify", broker.data, "--config", broker.config)


def main():
    with tempfile.TemporaryDirectory(prefix="backup-command-") as name:
        folder = pathlib.Path(name)
        bucket = folder / "bucket"
        bucket.mkdir()
        with site(folder / "original", bucket, 1, "millrace.backup.enable=true") as original:
            status = fill(original)
            original.brokers[0].stop()
            check_without_cluster(bucket, status)
            with site(folder / "target", bucket, 2, "millrace.restore.expected=true") as target:
                restore(target, bucket)
                check_origins(target, bucket, status["cluster_id"])
            check_unpin(bucket, status["cluster_id"])
            check_kept_objects(original)
    return checks.exit_code()


if __name__ == "__main__":
    raise SystemExit(main())
