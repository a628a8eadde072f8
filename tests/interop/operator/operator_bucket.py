#!/usr/bin/env python3
"""spec.bucket on the embedded API server, with real brokers and MinIO over TLS.

Usage: operator_bucket.py BIN PAGE. The shell blocks of PAGE, which is docs/kubernetes/bucket.md, are among the steps.
"""
import contextlib
import os
import pathlib
import re
import secrets
import subprocess
import sys
import tempfile

from harness.cluster_life import READY_SECONDS
from harness.kafka_tls import Authority
from harness.operator_cluster import run_steps
from harness.servers.object_stores import Minio, MockSts
from harness.waiting import eventually

BIN, PAGE = pathlib.Path(sys.argv[1]).resolve(), pathlib.Path(sys.argv[2])
RECORDS, RECORD_BYTES = 200, 10_000


def resource(kind, name, **spec):
    return {"kind": kind, "metadata": {"name": name}, "spec": spec}


def wait(holds, what):
    return eventually(holds, READY_SECONDS, 0.1, what=what)


class Bucket:
    def __init__(self, servers, store, operator, cluster):
        self.servers, self.store, self.operator, self.cluster = servers, store, operator, cluster
        self.blocks = re.findall(r"```sh\n(.*?)```", PAGE.read_text(encoding="utf-8"), re.DOTALL)
        self.written = ""

    def steps(self):
        steps = (self.create, self.name_bucket, self.tier, self.rotate_keys, self.refusals, self.rebalance, self.replace_disk,
                 self.use_web_identity, self.leave)
        return [(step.__name__, step) for step in steps]

    def shell(self, script):
        store = self.store
        variables = {"KUBECONFIG": str(self.cluster.kubeconfig), "PATH": f"{BIN}:{os.environ['PATH']}", "CA_FILE": store.authority,
                     "KEY_ID": store.access_key_id, "SECRET_KEY": store.secret_access_key, "BUCKET": store.bucket,
                     "ENDPOINT": store.endpoint, "BOOTSTRAP": self.cluster.bootstrap()}
        done = subprocess.run(["bash", "-euo", "pipefail", "-c", script], env={**os.environ, **variables}, text=True, capture_output=True,
                              timeout=200, check=False)
        assert done.returncode == 0, done
        return done.stdout

    def type_next_block(self):
        self.shell(self.blocks.pop(0))

    def wait_for_rollout(self, before):
        def is_over():
            now = self.operator.processes()
            restarted = all(now.get(pod, pid) != pid for pod, pid in before.items() if "-main-" in pod)
            return restarted and self.cluster.ready("kcl", "demo") and not self.cluster.condition("kcl", "demo", "Reconciling")

        wait(is_over, "all brokers are restarted")

    def local_start(self):
        return int(self.shell('kafka-get-offsets.sh --bootstrap-server "$BOOTSTRAP" --topic-partitions history:0 --time -4').split(":")[2])

    def write(self):
        count = self.written.count("\n")
        lines = "".join(f"{number}".ljust(RECORD_BYTES, ".") + "\n" for number in range(count, count + RECORDS))
        self.cluster.kcat("-P", "-t", "history", "-p", "0", text_in=lines)
        self.written += lines

    def write_to_bucket(self):
        self.write()
        wait(lambda: self.local_start() == self.written.count("\n"), "all records are only in the bucket")

    def check_records(self):
        assert self.cluster.kcat("-C", "-e", "-t", "history", "-p", "0") == self.written

    def create(self):
        config = {"remote.log.manager.task.interval.ms": 200, "millrace.tier.delete.delay.ms": 500}
        self.cluster.apply(resource("CoordinatorEnsemble", "zoo", members=1),
                           resource("KafkaCluster", "demo", ensembleRef={"name": "zoo"}, config=config, features="All"),
                           resource("BrokerPool", "main", clusterRef={"name": "demo"}, replicas=2))
        self.cluster.wait_reason("kcl", "demo", "Serving")
        bucket = {"url": "s3://a", "endpoint": self.store.endpoint, "keys": {"secretName": "s3"}}
        self.cluster.patch("kcl", "demo", {"spec": {"bucket": bucket}})
        assert "there is no Secret s3" in self.cluster.wait_reason("kcl", "demo", "BucketSecret", "BucketRefused")["message"]
        self.cluster.patch("kcl", "demo", {"spec": {"bucket": None}})
        for bucket in ({"url": "s3://me:secret@a"}, {"url": "s3://a", "endpoint": "https://me:secret@127.0.0.1"}):
            self.cluster.refused(resource("KafkaCluster", "other", ensembleRef={"name": "zoo"}, bucket=bucket), "spec.bucket")

    def name_bucket(self):
        before = self.operator.processes()
        self.type_next_block()
        self.wait_for_rollout(before)

    def tier(self):
        self.type_next_block()
        self.cluster.patch("ktp", "history", {"spec": {"config": {"local.retention.ms": 1}}})
        self.write_to_bucket()
        assert sum(self.store.objects("demo/").values()) > RECORDS * RECORD_BYTES
        assert not any((self.operator.directory / "bucket").iterdir())
        self.check_records()
        wait(lambda: self.cluster.get("kcl", "demo")["status"]["features"]["tierVersion"] == 1, "the status shows the level")
        assert self.cluster.condition("kcl", "demo", "ChangingFeatures") is None

    def rotate_keys(self):
        before, former = self.operator.processes(), self.store.secret_access_key
        self.store.stop()
        self.store.secret_access_key = secrets.token_hex(32)
        self.store.s3 = self.store.client("s3")
        self.store.start()
        self.shell('kubectl create secret generic s3 --from-file=ca.crt="$CA_FILE" --from-literal=AWS_ACCESS_KEY_ID="$KEY_ID" '
                   '--from-literal=AWS_SECRET_ACCESS_KEY="$SECRET_KEY" --dry-run=client -o json | kubectl replace -f -')
        self.write_to_bucket()
        assert self.operator.processes() == before
        logs = (self.operator.directory.with_suffix(".log"), *self.operator.directory.glob("logs/*.log"))
        shown = self.shell("kubectl get configmaps,pods,events,kcl,bpl -o yaml") + "".join(log.read_text() for log in logs)
        assert former not in shown and self.store.secret_access_key not in shown

    def refusals(self):
        before, bucket = self.operator.processes(), self.cluster.get("kcl", "demo")["spec"]["bucket"]
        for change in ({"url": "s3://other"}, None):
            self.cluster.patch("kcl", "demo", {"spec": {"bucket": change}})
            self.cluster.wait_reason("kcl", "demo", "BucketInUse", "BucketRefused")
            self.cluster.wait_reason("kcl", "demo", "BucketInUse", "Stalled")
        assert self.operator.processes() == before
        self.cluster.kubectl("delete", "pod", "demo-main-0")
        self.wait_for_rollout({"demo-main-0": before["demo-main-0"]})
        self.check_records()
        self.cluster.patch("kcl", "demo", {"spec": {"bucket": bucket, "config": {"millrace.bucket.region": "north"}}})
        assert "millrace.bucket.region" in self.cluster.wait_reason("kcl", "demo", "ConfigRefused")["message"]
        self.cluster.patch("kcl", "demo", {"spec": {"config": {"millrace.bucket.region": None}}})
        self.cluster.wait_reason("kcl", "demo", "Serving")

    def rebalance(self):
        """Two thirds of the partition are only in the bucket when it gets a second replica."""
        self.cluster.patch("ktp", "history", {"spec": {"config": {"local.retention.ms": 3_600_000}}})
        self.cluster.wait_reason("ktp", "history", "InSync")
        self.write()
        self.cluster.apply(resource("Rebalance", "copy", clusterRef={"name": "demo"}, mode="Replicas", topic="history", replicas=2))
        proposal = wait(lambda: self.cluster.get("rbl", "copy").get("status", {}).get("proposal", {}).get("bytes"), "there is a proposal")
        local = RECORDS * RECORD_BYTES
        assert local < proposal < 1.1 * local, proposal
        self.cluster.patch("rbl", "copy", {"spec": {"approvedRevision": 1}})
        wait(lambda: self.cluster.get("rbl", "copy")["status"]["phase"] == "Completed", "the partition is copied")
        assert self.stored_bytes() == [proposal, proposal], self.stored_bytes()

    def stored_bytes(self):
        replicas = self.operator.directory.glob("volumes/*/kafka/history-0")
        return [sum(log.stat().st_size for log in folder.glob("*.log")) for folder in replicas]

    def replace_disk(self):
        """The new disk gets the local third of the partition."""
        before, claim = self.operator.processes(), self.cluster.get("pvc", "demo-main-1-data")["metadata"]["uid"]
        copied = self.stored_bytes()
        self.cluster.kubectl("delete", "pvc", "demo-main-1-data", "--wait=false")
        self.cluster.kubectl("delete", "pod", "demo-main-1")
        self.wait_for_rollout({"demo-main-1": before["demo-main-1"]})
        assert self.cluster.get("pvc", "demo-main-1-data")["metadata"]["uid"] != claim
        wait(lambda: self.stored_bytes() == copied, "both disks have the local part and no more")
        self.check_records()

    def use_web_identity(self):
        """The test writes the token, as a real kubelet would. Records are written all the while, so only segment.ms closes a segment."""
        def has_uploaded():
            for folder in self.operator.directory.glob("pods/*/volumes/millrace-token"):
                (folder / "token").write_text(sts.token)
            self.cluster.kcat("-P", "-t", "history", "-p", "0", text_in="more\n")
            self.written += "more\n"
            return self.local_start() > end

        sts = self.servers.enter_context(MockSts(self.store.temporary_keys(), "token"))
        before = self.operator.processes()
        identity = {"serviceAccountName": "brokers", "roleArn": sts.role_arn, "stsEndpoint": sts.endpoint}
        self.cluster.patch("kcl", "demo", {"spec": {"bucket": {"keys": None, "webIdentity": identity}}})
        self.wait_for_rollout(before)
        wait(lambda: self.cluster.get("secret", "demo-bucket-access")["data"].keys() == {"ca.crt"}, "the copy has no keys")
        end = self.written.count("\n")
        self.cluster.patch("ktp", "history", {"spec": {"config": {"local.retention.ms": 2000, "segment.ms": 1000}}})
        wait(has_uploaded, "new records are only in the bucket")
        self.check_records()

    def leave(self):
        before = self.operator.processes()
        self.type_next_block()
        self.type_next_block()
        assert not self.blocks and not self.store.objects()
        self.wait_for_rollout(before)
        wait(lambda: not self.cluster.get("secret", "demo-bucket-access"), "the copy of the keys is deleted")
        assert "url" not in self.cluster.get("kcl", "demo")["status"].get("bucket", {})
        assert min(self.stored_bytes()) > len(self.written)
        self.check_records()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="operator-bucket-") as name, contextlib.ExitStack() as stack:
        minio = stack.enter_context(Minio(pathlib.Path(name, "minio"), Authority(pathlib.Path(name, "authority"))))
        run_steps(BIN / "millrace-operator", [], lambda *both: Bucket(stack, minio, *both).steps())
