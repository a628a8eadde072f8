#!/usr/bin/env python3
"""spec.backup and spec.restoreFrom on the embedded API server, with real servers and MinIO over TLS.

Usage: operator_backup.py BIN PAGE. The shell blocks of PAGE, which is docs/kubernetes/backup.md, are among the steps.
"""
import contextlib
import os
import pathlib
import sys
import tempfile

from kazoo.client import KazooClient

from harness.cluster_life import READY_SECONDS
from harness.kafka_tls import Authority
from harness.operator_cluster import run_steps
from harness.page_shell import PageShell
from harness.servers.object_stores import Minio
from harness.waiting import eventually

BIN, PAGE = pathlib.Path(sys.argv[1]).resolve(), pathlib.Path(sys.argv[2])
RECORDS = "".join(f"{number}\n" for number in range(200))


def resource(kind, name, **spec):
    return {"kind": kind, "metadata": {"name": name}, "spec": spec}


def secret(name, **entries):
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": entries}


def wait(holds, what):
    return eventually(holds, READY_SECONDS, 0.1, what=what)


class Backup:
    def __init__(self, stack, folder, store, operator, cluster):
        self.folder, self.store, self.operator, self.cluster = folder, store, operator, cluster
        self.bucket = {"url": f"s3://{store.bucket}/demo", "endpoint": store.endpoint, "keys": {"secretName": "s3"},
                       "trustedCertificate": {"secretName": "s3"}}
        self.shell = stack.enter_context(PageShell(
            PAGE, folder, 400, KUBECONFIG=str(cluster.kubeconfig), PATH=f"{BIN}:{os.environ['PATH']}", BUCKET=store.bucket,
            S3_HOST=store.endpoint.removeprefix("https://"), CA_FILE=str(store.authority),
            KEY_ID=store.access_key_id, SECRET_KEY=store.secret_access_key))
        self.blocks = iter(self.shell)

    def steps(self):
        steps = (self.create, self.switch_on, self.restore, self.confirm, self.refusals, self.wrong_key, self.abandon, self.ensemble,
                 self.ensemble_refused)
        return [(step.__name__, step) for step in steps]

    def type_next_block(self):
        try:
            next(self.blocks)
        except RuntimeError:
            print(self.shell.shown()[-3000:], self.cluster.kubectl("get", "kcl,cens", "-A", "-o", "yaml").stdout)
            raise

    def status(self, name="demo", space="default", kind="kcl"):
        return self.cluster.get(kind, name, space).get("status", {})

    def pods(self, space):
        return {pod["metadata"]["name"]: pod["metadata"]["uid"] for pod in self.cluster.items("pods", space)}

    def wait_at_rest(self, name="demo", space="default", kind="kcl"):
        wait(lambda: self.cluster.ready(kind, name, space) and not self.cluster.condition(kind, name, "Reconciling", space), "it rests")

    def read(self, name, space):
        return self.cluster.kcat("-C", "-e", "-t", "orders", "-p", "0", bootstrap=self.cluster.bootstrap(name, space))

    def create(self):
        store = self.store
        self.cluster.apply(secret("s3", AWS_ACCESS_KEY_ID=store.access_key_id, AWS_SECRET_ACCESS_KEY=store.secret_access_key,
                                  **{"ca.crt": pathlib.Path(store.authority).read_text(encoding="utf-8")}),
                           resource("CoordinatorEnsemble", "zoo", members=1),
                           resource("KafkaCluster", "demo", ensembleRef={"name": "zoo"}, bucket=self.bucket),
                           resource("BrokerPool", "main", clusterRef={"name": "demo"}, replicas=2),
                           resource("KafkaTopic", "orders", clusterRef={"name": "demo"}, partitions=2, replicas=2,
                                    config={"retention.ms": 86_400_000}))
        self.cluster.wait_reason("ktp", "orders", "InSync")
        self.cluster.kcat("-P", "-t", "orders", "-p", "0", text_in=RECORDS)
        assert not store.objects() and not self.cluster.condition("kcl", "demo", "BackedUp")

    def switch_on(self):
        self.type_next_block()
        self.wait_at_rest()
        assert self.status()["backup"].keys() == {"lastCut", "lastCutTime", "completeUntil", "checkedAt", "restorableFrom",
                                                  "restorableUntil", "verifiedAt", "keyFingerprint"}, self.status()
        assert self.status()["clusterId"] in self.shell.shown()
        shown = self.cluster.kubectl("get", "configmaps,pods,events,kcl", "-o", "yaml").stdout
        assert (self.folder / "backup.key").read_text().strip() not in shown

    def restore(self):
        self.type_next_block()
        self.cluster.kcat("-P", "-t", "orders", "-p", "0", text_in="too late\n")
        self.type_next_block()
        restore = self.status(space="drill")["restore"]
        assert restore["phase"] == "Unconfirmed" and restore["report"][0] in self.shell.shown(), restore
        assert self.read("demo", "drill") == RECORDS
        self.cluster.wait_reason("ktp", "orders", "InSync", space="drill")
        topic = self.status("orders", "drill", "ktp")
        assert topic["topicId"] == self.status("orders", kind="ktp")["topicId"], topic
        assert topic["adoptedConfig"] == {"retention.ms": "86400000"}, topic
        assert "Restored" in self.cluster.events("demo", "drill")

    def confirm(self):
        before = self.pods("drill")
        held = self.cluster.wait_reason("kcl", "demo", "AwaitingConfirmation", "RetentionHeld", "drill")
        assert "spec.restoreFrom.confirmed" in held["message"], held
        self.type_next_block()
        wait(lambda: "retentionHold" not in self.status(space="drill"), "retention goes on")
        self.cluster.patch("kcl", "demo", {"spec": {"restoreFrom": None, "backup": {"retentionDays": 3}}}, "drill")
        self.cluster.wait_reason("kcl", "demo", "BackupCurrent", "BackedUp", "drill")
        wait(lambda: "SettingsApplied" in self.cluster.events("demo", "drill"), "the broker has the new window")
        self.wait_at_rest(space="drill")
        assert self.pods("drill") == before and self.read("demo", "drill") == RECORDS

    def refusals(self):
        before = self.pods("default")
        self.cluster.patch("kcl", "demo", {"spec": {"restoreFrom": {"clusterId": self.status(space="drill")["clusterId"]}}})
        wait(lambda: "RestoreIgnored" in self.cluster.events("demo"), "the field is ignored")
        self.cluster.wait_reason("kcl", "demo", "RestoreIgnored", "Stalled")
        self.cluster.patch("kcl", "demo", {"spec": {"bucket": {"url": "s3://other"}}})
        assert "the backup is in" in self.cluster.wait_reason("kcl", "demo", "BucketInUse", "BucketRefused")["message"]
        self.cluster.patch("kcl", "demo", {"spec": {"bucket": self.bucket, "backup": {"key": {"secretName": "gone"}}}})
        assert "no Secret gone" in self.cluster.wait_reason("kcl", "demo", "BackupKey", "BackedUp")["message"]
        self.cluster.patch("kcl", "demo", {"spec": {"restoreFrom": None, "backup": {"key": {"secretName": "backup"}}}})
        self.wait_at_rest()
        assert self.pods("default") == before and self.read("demo", "default") == RECORDS + "too late\n"
        other = {"ensembleRef": {"name": "zoo"}, "backup": {"key": {"secretName": "backup"}}}
        self.cluster.refused(resource("KafkaCluster", "other", **other), "backup needs bucket")
        self.cluster.refused(resource("KafkaCluster", "other", **other, bucket=self.bucket, features="None"), "cannot be None")

    def start_restore(self, name, key, **fields):
        restore = {"clusterId": self.status()["clusterId"], "key": {"secretName": key}, **fields}
        self.cluster.apply(resource("KafkaCluster", name, ensembleRef={"name": "zoo"}, bucket=self.bucket, restoreFrom=restore),
                           resource("BrokerPool", name, clusterRef={"name": name}, replicas=1),
                           resource("KafkaTopic", name, clusterRef={"name": name}, topicName="orders"),
                           resource("KafkaUser", name, clusterRef={"name": name}, authentication={"type": "scram-sha-512"}))

    def remove(self, name):
        for kinds in ("ktp,kus", "bpl,kcl"):
            self.cluster.kubectl("delete", kinds, name)

    def wrong_key(self):
        """The Secret is missing at first, then wrong, and then right."""
        self.start_restore("keyed", "late", confirmedFor=self.status(space="drill")["clusterId"])
        wait(lambda: "no Secret late" in self.status("keyed").get("restore", {}).get("problem", ""), "the Secret is named")
        assert not any(pod.startswith("keyed") for pod in self.pods("default"))
        self.cluster.apply(secret("late", key="this is not the key of the backup"))
        assert "secret" in self.cluster.wait_reason("kcl", "keyed", "RestoreFailed", "Stalled")["message"]
        for kind in ("ktp", "kus"):
            self.cluster.wait_reason(kind, "keyed", "WaitingForRestore")
        self.cluster.apply(secret("late", key=(self.folder / "backup.key").read_text()))
        wait(lambda: self.status("keyed")["restore"]["phase"] == "Unconfirmed", "the restore is tried again")
        assert self.read("keyed", "default").startswith(RECORDS)
        self.cluster.wait_reason("ktp", "keyed", "InSync")
        self.cluster.wait_reason("kus", "keyed", "Ready")
        assert self.status("keyed")["restore"]["phase"] == "Unconfirmed", "the confirmation was that of another restore"
        self.remove("keyed")

    def abandon(self):
        self.start_restore("early", "backup", time="2001-01-01T00:00:00Z")
        self.cluster.wait_reason("kcl", "early", "RestoreFailed")
        self.cluster.patch("kcl", "early", {"spec": {"restoreFrom": None}})
        self.cluster.wait_reason("ktp", "early", "InSync")
        self.wait_at_rest("early")
        assert self.status("early")["restore"] == {"phase": "Abandoned"} and self.read("early", "default") == ""
        self.remove("early")

    @contextlib.contextmanager
    def session(self, name, space):
        client = KazooClient(self.status(name, space, "cens")["clientEndpoint"])
        client.start()
        try:
            yield client
        finally:
            client.stop()
            client.close()

    def ensemble(self):
        self.type_next_block()
        self.wait_at_rest("locks", kind="cens")
        with self.session("locks", "default") as client:
            client.create("/leader", b"one")
            before = self.store.objects("locks/").keys()
        # The end of the session is a change too, so there is one more snapshot.
        wait(lambda: any(key.endswith(".snapshot") for key in self.store.objects("locks/").keys() - before), "there is a new snapshot")
        self.type_next_block()
        assert next(self.blocks, None) is None
        pods = self.pods("drill")
        self.wait_at_rest("locks", "drill", "cens")
        with self.session("locks", "drill") as client:
            assert client.get("/leader")[0] == b"one"
        settings = self.cluster.get("configmap", "locks-coordinator-1-config", "drill")["data"]
        assert "millrace.restore" not in str(settings) and self.pods("drill") == pods, settings
        assert "time" in self.status("locks", "drill", "cens")["restore"]

    def ensemble_refused(self):
        spec = self.cluster.get("cens", "locks", "drill")["spec"]
        wrong = {**spec["restoreFrom"], "name": "no"}
        self.cluster.apply(resource("CoordinatorEnsemble", "typo", bucket=spec["bucket"], restoreFrom=wrong))
        self.cluster.wait_reason("cens", "typo", "RestoreFailed")
        self.cluster.patch("cens", "typo", {"spec": {"restoreFrom": spec["restoreFrom"]}})
        self.wait_at_rest("typo", kind="cens")
        with self.session("typo", "default") as client:
            assert client.get("/leader")[0] == b"one"


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="operator-backup-") as name, contextlib.ExitStack() as servers:
        minio = servers.enter_context(Minio(pathlib.Path(name, "minio"), Authority(pathlib.Path(name, "authority"))))
        run_steps(BIN / "millrace-operator", [], lambda *both: Backup(servers, pathlib.Path(name), minio, *both).steps())
