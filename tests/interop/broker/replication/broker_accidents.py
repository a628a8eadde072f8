"""An accident of one replica does not spread: broker_accidents.py BINARIES [SCENE...]

Log directories go back to a copy, a leader lacks committed records with and without an unclean election, and a disk hangs.
The scenes java_leader, java_controller and java_restart need Apache Kafka, and run only if they are named."""
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time

from harness.kafka_cluster import Cluster
from harness.kafka_servers import Checks, kafka_jars
from harness.rdkafka import Producer
from harness.servers.plain_cluster import call
from harness.unchecked import report_unchecked
from harness.waiting import eventually, holds_within
from harness.zk_servers import SKIPPED

SETTINGS = ["min.insync.replicas=1", "auto.leader.rebalance.enable=false", "zookeeper.session.timeout.ms=4000",
            "replica.lag.time.max.ms=3000", "log.segment.bytes=100", "log.cleaner.backoff.ms=200"]
SECONDS = 25
ALARM = "has gone back in time"
HISTORY = "/cluster/millrace_history"


def settle(cluster, topic, leader, isr):
    eventually(lambda: cluster.partitions(topic) == [(leader, isr)], SECONDS, 0.1, what=f"{topic} is led by {leader} with the ISR {isr}")


def create(cluster, topic, *replicas):
    cluster.topics("--create", "--topic", topic, "--replica-assignment", ":".join(map(str, replicas))).check_returncode()
    settle(cluster, topic, replicas[0], set(replicas))
    write(cluster, topic, "old")


def running(cluster):
    return ",".join(broker.address for broker in cluster.brokers if broker.process)


def write(cluster, topic, *records):
    """Each record gets a segment of its own."""
    for record in records:
        cluster.kcat("-b", running(cluster), "-P", "-t", topic, "-Xacks=all", lines=f"{record}\n").check_returncode()


def values(cluster, topic):
    return cluster.kcat("-b", running(cluster), "-C", "-t", topic, "-e", "-q").stdout.split()


def metric(broker, name):
    return sum(map(float, re.findall(rf"^millrace_broker_{name}\S* (\S+)$", broker.admin("/metrics"), re.M)))


def set_aside(broker, topic):
    files = sorted(broker.data.glob(f"{topic}-0.*-stray/*"))
    return re.findall(r"old|new\d", "".join(file.read_text("latin-1") for file in files))


def snapshot(directory):
    """A running broker renames files, so the copy may need a second try."""
    eventually(lambda: shutil.copytree(directory, directory.with_suffix(".copy"), dirs_exist_ok=True), ignore=shutil.Error)


def restore(directory):
    shutil.rmtree(directory)
    directory.with_suffix(".copy").rename(directory)


def add_disk(broker):
    broker.stop()
    broker.settings.append(f"log.dirs={broker.data},{broker.folder / 'second'}")
    broker.start()


def old_volume(cluster, checks):
    """One of two directories goes back to a copy from the same run, and its broker stops last and starts first."""
    _, intact, restored = cluster.brokers
    add_disk(restored)
    for topic, replicas in (("shared", (1, 2)), ("beside", (1, 2)), ("single", (2,))):
        create(cluster, topic, *replicas)
    snapshot(restored.data)
    write(cluster, "shared", "new1")
    intact.stop()
    restored.stop()
    restore(restored.data)
    cluster.shell("setAcl", HISTORY, "world:anyone:cdwa")
    restored.spawn()
    checks.equal("a broker that may not read the history does not start", restored.process.wait(SECONDS), 3)
    checks.check("it names the znode", f"reading {HISTORY} failed with NoAuth" in restored.log_text())
    # The file that shows the loss has to be replaced without the help of the coordinators.
    cluster.shell("setAcl", HISTORY, "world:anyone:ra")
    restored.start()
    write(cluster, "single", "new1")
    restored.kill()
    cluster.shell("setAcl", HISTORY, "world:anyone:cdrwa")
    restored.start()
    settle(cluster, "single", 2, {2})
    settle(cluster, "beside", 2, {2})
    checks.equal("only the old directory is reported, and only once", restored.log_text(1 << 30).count(ALARM), 1)
    checks.equal("its replica waits, also after a restart", cluster.partitions("shared"), [(None, {2})])
    intact.start()
    settle(cluster, "shared", 1, {1, 2})
    checks.equal("the complete replica leads", values(cluster, "shared"), ["old", "new1"])
    intact.kill()
    intact.start()
    checks.check("a crash raises no alarm", not re.search(f"{ALARM}|is a copy", intact.log_text(1 << 30)))
    settle(cluster, "shared", 2, {1, 2})
    for action in (snapshot, restore):
        for broker in (intact, restored):
            broker.stop()
            action(broker.data)
        cluster.start()
        settle(cluster, "shared", 2, {1, 2})
    checks.equal("when all disks go back, the partition is served", values(cluster, "shared"), ["old", "new1"])
    intact.stop()
    shutil.rmtree(intact.data)
    intact.start()
    create(cluster, "fresh", 1)
    checks.check("a wiped directory has its history before it gets records", (intact.data / "millrace-history").exists())
    cluster.shell("setAcl", HISTORY, "world:anyone:cdwa")
    intact.process.send_signal(signal.SIGSTOP)
    eventually(lambda: "[0, 2]" in cluster.shell("ls", "/brokers/ids"), SECONDS, what="the session expires")
    intact.process.send_signal(signal.SIGCONT)
    checks.equal("without that right, a broker does not serve in a new session either", intact.process.wait(SECONDS), 3)


def confirmed_write(cluster, broker):
    history = json.loads(re.search(r'\{.*"writes".*\}', cluster.shell("get", HISTORY))[0])
    return next(entry["stored"][0] for entry in history["writes"] if entry["broker"] == broker.id)


def recent_copy(cluster, checks):
    """All brokers are killed just after the copy. It is known by the times of its files, or else by a write of the history."""
    _, intact, restored = cluster.brokers
    history = restored.data / "millrace-history"
    copied_history = restored.data.with_suffix(".copy") / history.name
    for topic in ("files", "device"):
        if topic == "files" and subprocess.check_output(["stat", "-c", "%W", restored.data]).strip() == b"0":
            report_unchecked("recognizing a copy needs a file system with creation times")
            continue
        create(cluster, topic, 2, 1)
        eventually(lambda: history.exists() and time.time() - history.stat().st_mtime > 1.5, what="the history rests")
        snapshot(restored.data)
        write(cluster, topic, "new1")
        if topic == "device":
            copied_history.touch()
            eventually(lambda: confirmed_write(cluster, restored) > json.loads(copied_history.read_text())["write"], 10,
                       what="a write of the history follows the append")
        for broker in cluster.brokers:
            broker.kill()
        if topic == "files":
            shutil.copy2(history, history.with_suffix(".new")).replace(copied_history)
            copied_history.with_name("meta.properties").touch()  # as the replay of a journal does
        restore(restored.data)
        eventually(lambda: "[]" in cluster.shell("ls", "/brokers/ids"), what="the sessions end")
        restored.start()
        checks.check(f"{topic}: the old replica waits", holds_within(lambda: metric(restored, "partitions_awaiting_replicas") > 0, 10))
        cluster.start()
        settle(cluster, topic, intact.id, {1, 2})
        checks.equal(f"{topic}: all records are served", values(cluster, topic), ["old", "new1"])


def java_leader(cluster, checks):
    """Kafka loses old segments. Our replica of "behind" has ended before the first one that is left."""
    _, ours, java = cluster.brokers
    topics = ("kept", "behind", "ordered")

    def stored(topic):
        return re.findall(r"old|new\d", "".join(path.read_text("latin-1") for path in sorted(ours.data.glob(f"{topic}-0/*.log*"))))

    def delete_records(topic, offset):
        order = [{"name": topic, "partitions": [{"partition_index": 0, "offset": offset}]}]
        return call(java, "DeleteRecords", 1, topics=order, timeout_ms=15000)["topics"][0]["partitions"][0]["low_watermark"]

    for topic in topics:
        create(cluster, topic, 2, 1)
    write(cluster, "kept", "new1", "new2")
    write(cluster, "ordered", "new1", "new2")
    ours.stop()
    write(cluster, "behind", "new1", "new2")
    delete_records("ordered", 1)
    java.stop()
    for path in [path for topic in topics[:2] for base in (0, 1) for path in java.data.glob(f"{topic}-0/{base:020}.*")]:
        path.unlink()
    java.start()
    ours.settings += ["log.retention.check.interval.ms=200", "log.initial.task.delay.ms=0", "log.segment.delete.delay.ms=0"]
    ours.start()
    for topic in topics:
        settle(cluster, topic, 2, {1, 2})
    checks.equal("DeleteRecords is answered", delete_records("ordered", 2), 2)
    eventually(lambda: stored("ordered") == ["new2"], SECONDS, ignore=FileNotFoundError, what="it frees all space")
    checks.equal("the intact copies stay", [stored("kept"), stored("behind")], [["old", "new1", "new2"], ["old", "new2"]])
    checks.check("the broker warns", "may have lost them" in ours.log_text(1 << 30))
    java.stop()
    ours.stop()
    starts = ours.data / "log-start-offset-checkpoint"
    starts.write_text(starts.read_text().replace("kept 0 2", "kept 0 0"))
    ours.start()
    settle(cluster, "kept", 1, {1})
    checks.equal("the steps of the manual serve them again", values(cluster, "kept"), ["old", "new1", "new2"])


def java_controller(cluster, checks):
    """Kafka's controller elects the last member of the ISR, which has lost records. Both remedies in its message keep them."""
    intact, harmed, java = cluster.brokers
    followers = {"wiped": 2, "short": 2, "compared": 0}
    for topic, follower in followers.items():
        create(cluster, topic, 1, follower)
        write(cluster, topic, "new1", "new2")
    for broker in (java, intact, harmed):
        broker.stop()
    for topic in ("wiped", "compared"):
        shutil.rmtree(harmed.data / f"{topic}-0")
    for path in harmed.data.glob(f"short-0/{2:020}.*"):
        path.unlink()
    java.start()
    harmed.start()
    intact.start()
    eventually(lambda: re.search("refuses to lead.*--election-type unclean", harmed.log_text(1 << 30)), SECONDS, what="the broker refuses")
    for topic in followers:
        settle(cluster, topic, None, {1})
    for topic in ("wiped", "short"):
        cluster.tool("kafka-leader-election.sh", "--election-type", "unclean", "--topic", topic, "--partition", "0").check_returncode()
        settle(cluster, topic, 2, {1, 2})
    java.stop()
    settle(cluster, "compared", 0, {0, 1})
    intact.stop()
    for topic in followers:
        settle(cluster, topic, 1, {1})
        checks.equal(f"{topic}: the replica has all records again", values(cluster, topic), ["old", "new1", "new2"])


def java_restart(cluster, checks):
    """A broker without its log stays in the ISR, because it registers before Kafka's controller starts. It catches up, and may lead."""
    other, wiped, java = cluster.brokers
    create(cluster, "member", 2, 1)
    write(cluster, "member", "new1", "new2")
    for broker in (wiped, other, java):
        broker.kill()
    shutil.rmtree(wiped.data / "member-0")
    eventually(lambda: "[]" in cluster.shell("ls", "/brokers/ids"), SECONDS, what="all sessions expire")
    cluster.shell("create", "/controller", '{"version":1,"brokerid":9}')
    java.spawn()
    wiped.spawn()
    eventually(lambda: "[1, 2]" in cluster.shell("ls", "/brokers/ids"), SECONDS, what="both brokers register")
    wiped.process.send_signal(signal.SIGSTOP)
    cluster.shell("delete", "/controller")
    eventually(lambda: '"brokerid":2' in cluster.shell("get", "/controller"), SECONDS, 0.05, what="Kafka controls")
    wiped.process.send_signal(signal.SIGCONT)
    eventually(lambda: (wiped.data / f"member-0/{2:020}.log").exists(), SECONDS, what="the log is copied")
    eventually(lambda: not any("member 0" in path.read_text() for path in wiped.data.glob("millrace-suspect-checkpoint")), SECONDS,
               what="the log is no longer suspect")
    state = cluster.shell("get", "/brokers/topics/member/partitions/0/state")
    checks.check("the controller has not removed the member", '"leader_epoch":0' in state, state)
    java.kill()
    settle(cluster, "member", 1, {1})
    checks.equal("the member leads with all records", values(cluster, "member"), ["old", "new1", "new2"])


def unnoticed_loss(cluster, checks):
    """The directory has the latest millrace-history, like a snapshot of the device from just before a crash."""
    _, intact, restored = cluster.brokers
    for topic in ("quiet", "crashed", "busy"):
        create(cluster, topic, 1, 2)
    snapshot(restored.data)
    for topic in ("quiet", "crashed", "busy"):
        write(cluster, topic, "new1", "new2")
    intact.stop()
    restored.stop()
    # What a kill before the checkpoint of "crashed" would have left.
    (intact.data / ".kafka_cleanshutdown").unlink()
    (intact.data / "replication-offset-checkpoint").write_text("0\n2\nquiet 0 3\nbusy 0 3\n")
    shutil.copy(restored.data / "millrace-history", restored.data.with_suffix(".copy"))
    restore(restored.data)
    restored.start()
    settle(cluster, "quiet", 2, {2})
    write(cluster, "busy", "other")
    intact.start()
    for topic in ("quiet", "crashed"):
        settle(cluster, topic, 1, {1, 2})
        checks.equal(f"without new writes the records of {topic} come back", values(cluster, topic), ["old", "new1", "new2"])
    checks.check("otherwise the follower keeps them", holds_within(lambda: metric(intact, "replica_kept_records") == 2))
    checks.equal("and stays out of sync", cluster.partitions("busy"), [(2, {2})])
    command = re.search(r"busy-0: .* run (kafka-configs.sh [^,]*),", intact.log_text(1 << 30))[1]
    cluster.tool(*command.split()).check_returncode()
    settle(cluster, "busy", 2, {1, 2})
    checks.equal("the command in its message sets them aside", set_aside(intact, "busy"), ["new1", "new2"])
    checks.equal("the metrics follow", [metric(intact, name) for name in ("replica_kept_records", "log_directory_stray_logs")], [0, 1])


def missed_election(cluster, checks):
    """The former leader returns when the ISR has grown again after an administrator's unclean election."""
    first, second, former = cluster.brokers
    create(cluster, "risky", 2, 0, 1)
    cluster.tool("kafka-configs.sh", "--alter", "--topic", "risky", "--add-config", "segment.bytes=100000").check_returncode()
    first.stop()
    second.stop()
    write(cluster, "risky", "new1", "new2")
    former.stop()
    first.start()
    second.start()
    cluster.tool("kafka-leader-election.sh", "--election-type", "unclean", "--topic", "risky", "--partition", "0").check_returncode()
    settle(cluster, "risky", 0, {0, 1})
    former.start()
    settle(cluster, "risky", 0, {0, 1, 2})
    checks.equal("the records that the election gave up are set aside", set_aside(former, "risky"), ["new1", "new2"])


def emptied_replica(cluster, checks):
    """The last leader loses its disk. Of the other replicas, one has no records any more, and the other one ends earlier."""
    short, emptied, wiped = cluster.brokers
    topics = ("stale", "unclean", "unknown", "anew")
    for topic in topics:
        create(cluster, topic, 2, 1, 0)
    short.stop()
    for topic in topics:
        write(cluster, topic, "new1", "new2", "new3")
    order = emptied.folder / "deletion.json"
    order.write_text(json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": 0, "offset": 4} for topic in topics]}))
    cluster.tool("kafka-delete-records.sh", "--offset-json-file", order).check_returncode()
    emptied.stop()
    shutil.rmtree(emptied.data / "anew-0")
    emptied.start()
    eventually(lambda: (emptied.data / "anew-0/leader-epoch-checkpoint").read_text().endswith(" 4\n"), ignore=OSError,
               what="the replica that has started anew notes its leader's epoch")
    emptied.stop()
    wiped.stop()
    short.start()
    cluster.tool("kafka-leader-election.sh", "--election-type", "unclean", "--topic", "unclean", "--partition", "0").check_returncode()
    write(cluster, "unclean", "later")
    short.stop()
    # The state is as Kafka's controller leaves it, with a last leader that has caught up since the election.
    path = "/brokers/topics/unclean/partitions/0/state"
    state = json.loads(re.search(r'\{.*"isr".*\}', cluster.shell("get", path))[0])
    state = {"controller_epoch": state["controller_epoch"], "leader": -1, "version": 1, "leader_epoch": state["leader_epoch"] + 1,
             "isr": [2]}
    cluster.shell("set", path, json.dumps(state, separators=(",", ":")))
    (emptied.data / "unknown-0/leader-epoch-checkpoint").write_text("0\n0\n")
    shutil.rmtree(wiped.data)
    emptied.start()
    emptied.stop()
    cluster.start()
    settle(cluster, "stale", 1, {0, 1, 2})
    settle(cluster, "anew", 1, {0, 1, 2})
    checks.equal("deleted records do not come back", values(cluster, "stale") + values(cluster, "anew"), [])
    settle(cluster, "unclean", 0, {0, 1, 2})
    checks.equal("records from after an unclean election stay", values(cluster, "unclean"), ["old", "later"])
    said = eventually(lambda: re.search(r"unknown-0: .* has no usable leader epoch.*\((kafka-leader-election.sh .* --partition 0)",
                                        "".join(broker.log_text(1 << 30) for broker in cluster.brokers)), what="the wait is logged")
    cluster.tool(*said[1].split()).check_returncode()
    settle(cluster, "unknown", 0, {0, 1, 2})
    checks.equal("without an epoch, the command in the message keeps the records", values(cluster, "unknown"), ["old"])


def compacted_tail(cluster, checks):
    """An unclean election gives up a record, and a commit marker, because of which the former leader has compacted a value away."""
    short, _, former = cluster.brokers
    topics = ("plain", "marked")

    def put(topic, record):
        cluster.kcat("-b", running(cluster), "-P", "-t", topic, "-K:", "-Xacks=all", lines=f"{record}\n").check_returncode()

    def has_old(topic):
        return "old" in cluster.kcat("-b", running(cluster), "-C", "-t", topic, "-e", "-q", "-Xisolation.level=read_uncommitted").stdout

    for topic in topics:
        cluster.topics("--create", "--topic", topic, "--replica-assignment", "2:0", "--config", "cleanup.policy=compact",
                       "--config", "min.cleanable.dirty.ratio=0", "--config", "unclean.leader.election.enable=true").check_returncode()
        settle(cluster, topic, 2, {0, 2})
        put(topic, "key:old")
    producer = Producer(running(cluster), "marked")
    producer.begin("marked", 1, [1], "key")
    short.stop()
    producer.commit()
    put("plain", "key:new1")
    put("plain", "other:new2")
    eventually(lambda: not any(map(has_old, topics)), SECONDS, 0.1, what="compaction removes the old values")
    former.stop()
    short.start()
    for topic in topics:
        settle(cluster, topic, 0, {0})
    former.start()
    for topic in topics:
        settle(cluster, topic, 0, {0, 2})
    short.stop()
    for topic in topics:
        settle(cluster, topic, 2, {2})
        checks.check(f"the replica of {topic} has the old value again", has_old(topic))
    checks.equal("all of its records are set aside", set_aside(former, "plain"), ["new1", "new2"])


def hanging_disk(cluster, checks):
    """The sync of one segment hangs until strace ends."""
    if not shutil.which("strace") or subprocess.run(["strace", "-o", os.devnull, "true"], capture_output=True, check=False).returncode:
        report_unchecked("a disk that hangs needs strace")
        return
    hung = cluster.brokers[2]
    for topic, replicas in (("led", (2, 1)), ("followed", (1, 2)), ("single", (2,))):
        create(cluster, topic, *replicas)
    hung.stop()
    # Where only a parent may trace, strace has to start the broker.
    hung.command = ["strace", "-D", "-I1", "-f", "-qq", "-o", os.devnull, "-e", "trace=fdatasync",
                    "-e", "inject=fdatasync:delay_enter=600s", "-P", hung.data / "led-0" / f"{1:020}.log", *hung.command]
    hung.settings.append("millrace.journal.enable=false")
    add_disk(hung)
    with open(f"/proc/{hung.process.pid}/status") as status:
        tracer = int(re.search(r"TracerPid:\s*([1-9]\d*)", status.read())[1])
    try:
        create(cluster, "beside", 2, 1)
        settle(cluster, "led", 1, {1, 2})
        elect = ["kafka-leader-election.sh", "--election-type", "preferred", "--topic", "led", "--partition", "0"]
        cluster.tool(*elect)
        settle(cluster, "led", 2, {1, 2})
        write(cluster, "led", "new1")
        settle(cluster, "followed", 1, {1})
        write(cluster, "followed", "new1")
        write(cluster, "beside", "new1")
        cluster.tool(*elect)
        checks.equal("it gives up only the replicated partitions of that disk",
                     [cluster.partitions(topic)[0] for topic in ("led", "single", "beside")], [(1, {1}), (2, {2}), (2, {1, 2})])
        checks.check("the broker warns", f"{hung.data} has not finished a write or sync" in hung.log_text(1 << 30))
        checks.check("a metric has the age", metric(hung, "log_directory_oldest_write_seconds") > 3)
    finally:
        os.kill(tracer, signal.SIGKILL)
    for topic in ("led", "followed"):
        settle(cluster, topic, 1, {1, 2})


def main(binaries, *names):
    checks = Checks("broker_accidents")
    scenes = (old_volume, recent_copy, unnoticed_loss, missed_election, emptied_replica, compacted_tail, hanging_disk)
    for scene in [scene for scene in (*scenes, java_leader, java_controller, java_restart) if scene.__name__ in names] or scenes:
        java, jars = ([2], kafka_jars()) if scene not in scenes else ([], "")
        if jars is None:
            return SKIPPED
        with tempfile.TemporaryDirectory(prefix="accidents-") as folder, Cluster(binaries, folder, SETTINGS, java, jars) as cluster:
            cluster.start(controller=0)
            try:
                scene(cluster, checks)
            except (AssertionError, subprocess.SubprocessError) as error:
                checks.check(scene.__name__, False, f"{error}\n{cluster.report()}")
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
