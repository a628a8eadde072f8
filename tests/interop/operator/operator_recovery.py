#!/usr/bin/env python3
"""What can go wrong around the backup of a KafkaCluster, on the embedded API server with real servers.

Usage: operator_recovery.py BIN [STEP...]. Each step has a cluster of its own.
"""
import base64
import concurrent.futures
import pathlib
import subprocess
import sys
import tempfile
import threading

from harness.cluster_life import READY_SECONDS
from harness.operator_cluster import run_steps
from harness.servers.azurite import Azurite
from harness.servers.object_stores import Minio
from harness.waiting import eventually

BIN = pathlib.Path(sys.argv[1]).resolve()
KEY = "the first key of the backup"


def wait(holds, what):
    return eventually(holds, READY_SECONDS, 0.1, what=what)


class Recovery:
    def __init__(self, folder, operator, cluster):
        self.folder, self.operator, self.cluster = folder, operator, cluster
        self.apply("CoordinatorEnsemble", "zoo", members=1, keepRunning=True)

    def steps(self):
        steps = (self.same_name, self.own_chroot, self.lost_bucket, self.new_key, self.typo, self.azure, self.set_aside,
                 self.skip_damaged, self.without_key)
        return [(step.__name__, step) for step in steps if step.__name__ in sys.argv[2:] or not sys.argv[2:]]

    def apply(self, kind, name, **spec):
        self.cluster.apply({"kind": kind, "metadata": {"name": name}, "spec": spec})

    def secret(self, name, **entries):
        self.cluster.apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": entries})

    def create(self, name, brokers=1, interval=1, **spec):
        (self.folder / name).mkdir(exist_ok=True)
        self.secret(name, key=KEY)
        usual = {"bucket": {"url": f"file://{self.folder / name}"}, "backup": {"key": {"secretName": name}, "intervalSeconds": interval}}
        self.apply("KafkaCluster", name, ensembleRef={"name": "zoo"}, **usual | spec)
        self.apply("BrokerPool", name, clusterRef={"name": name}, replicas=brokers)

    def change(self, name, **spec):
        self.cluster.patch("kcl", name, {"spec": spec})

    def status(self, name):
        return self.cluster.get("kcl", name).get("status", {})

    def told(self, name, condition, reason):
        try:
            return self.cluster.wait_reason("kcl", name, reason, condition)["message"]
        except AssertionError as error:
            raise AssertionError(f"{error}: {self.status(name)}") from None

    def wait_healthy(self, name):
        self.told(name, "Ready", "Serving")
        wait(lambda: not any(self.cluster.condition("kcl", name, kind) for kind in ("Stalled", "Reconciling")), f"{name} is healthy")

    def kcat(self, name, *words, text_in=None):
        return self.cluster.kcat(*words, text_in=text_in, bootstrap=self.cluster.bootstrap(name))

    def fill(self, name, *topics):
        self.wait_healthy(name)
        for topic in topics:
            self.kcat(name, "-P", "-t", topic, text_in="first\n")
        self.told(name, "BackedUp", "BackupCurrent")
        return self.status(name)["clusterId"]

    def stop(self, name):
        self.change(name, stopped=True)
        return self.told(name, "Stopped", "ClusterStopped")

    def pods(self, name):
        return [pod for pod in self.cluster.items("pods") if pod["metadata"]["name"].startswith(name)]

    def delete(self, name, kinds="kcl,bpl", claims=True):
        self.cluster.kubectl("delete", kinds, name)
        wait(lambda: not self.pods(name), "the brokers have stopped")
        if claims:
            self.cluster.kubectl("delete", "pvc", f"--selector=millrace.dev/cluster={name}")

    def stop_under_load(self, name):
        """Returns the records that were acknowledged."""
        command = ["kcat", "-b", self.cluster.bootstrap(name), "-P", "-t", "orders", "-X", "message.timeout.ms=500"]
        acknowledged, ended = [], threading.Event()

        def write():
            while not ended.is_set():
                value = str(len(acknowledged))
                if subprocess.run(command, input=value, text=True, capture_output=True, check=False).returncode == 0:
                    acknowledged.append(value)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            writer = pool.submit(write)
            try:
                wait(lambda: acknowledged, "a record is acknowledged")
                assert "has all records" in self.stop(name), self.status(name)
            finally:
                ended.set()
            writer.result()
        return acknowledged

    def same_name(self):
        """The pool outlives its cluster, with the settings and the ClusterNodes of the former brokers."""
        self.create("same", 3, 3600, config={"default.replication.factor": 3})
        source = {"clusterId": self.fill("same", "orders", "logs"), "excludeTopics": ["logs"]}
        acknowledged = self.stop_under_load("same")
        self.delete("same", "kcl")
        self.create("same", 3, restoreFrom=source)
        self.wait_healthy("same")
        assert set(self.kcat("same", "-C", "-e", "-t", "orders").split()) >= {"first", *acknowledged}
        assert '"logs"' not in self.kcat("same", "-L")
        assert "logs" in " ".join(self.status("same")["restore"]["report"])
        restored = self.status("same")["clusterId"]
        assert restored != source["clusterId"]

        self.delete("same", claims=False)
        self.create("same", 3, restoreFrom=source)
        self.wait_healthy("same")
        assert self.status("same")["clusterId"] == restored
        self.change("same", restoreFrom={"cut": 1})
        assert source["clusterId"] in self.told("same", "Stalled", "RestoreIgnored")
        self.delete("same")

    def own_chroot(self):
        self.create("own", chroot="/kafka")
        source = {"clusterId": self.fill("own", "orders")}
        self.stop("own")
        self.cluster.kubectl("delete", "pvc", "own-own-0-data")
        self.change("own", stopped=False, restoreFrom=source)
        assert "only a new cluster" in self.told("own", "Stalled", "RestoreIgnored") and not self.pods("own")
        self.delete("own")
        self.create("own", chroot="/kafka", restoreFrom=source)
        assert "another spec.chroot" in self.told("own", "Stalled", "RestoreFailed") and not self.pods("own")
        self.delete("own")
        former = (self.folder / "own").rename(self.folder / "former")
        self.create("own", chroot="/other", restoreFrom=source | {"readOnly": True},
                    config={"millrace.restore.bucket.url": f"file://{former}"})
        self.wait_healthy("own")
        assert self.kcat("own", "-C", "-e", "-t", "orders") == "first\n"
        self.delete("own")

    def restore_with(self, name, source, field, **spec):
        """The restore fails and names the field, with which it then succeeds."""
        self.delete(name)
        self.create(name, restoreFrom=source, **spec)
        assert f"spec.restoreFrom.{field}" in self.told(name, "Stalled", "RestoreFailed"), self.status(name)
        self.change(name, restoreFrom={field: True})
        self.wait_healthy(name)

    def skip_damaged(self):
        self.create("damaged")
        source = {"clusterId": self.fill("damaged", "orders")}
        self.kcat("damaged", "-P", "-t", "logs", text_in="doomed record\n")
        self.stop("damaged")
        files = [file for file in (self.folder / "damaged").rglob("*") if file.is_file() and b"doomed record" in file.read_bytes()]
        assert files
        for file in files:
            file.write_bytes(file.read_bytes().replace(b"doomed record", b"broken record"))
        self.restore_with("damaged", source, "skipDamaged")
        assert [self.kcat("damaged", "-C", "-e", "-t", topic) for topic in ("orders", "logs")] == ["first\n", ""]
        assert "offsets 0 to 0 of logs-0" in " ".join(self.status("damaged")["restore"]["report"]), self.status("damaged")
        self.delete("damaged")

    def without_key(self):
        def users(*words):
            return subprocess.check_output([BIN / "kafka-configs.sh", "--bootstrap-server", self.cluster.bootstrap("keyless"),
                                            "--entity-type=users", *words], text=True)

        self.create("keyless")
        source = {"clusterId": self.fill("keyless", "orders")}
        users("--alter", "--entity-name=ann", "--add-config=SCRAM-SHA-512=[password=secret]")
        wait(lambda: "ann" in users("--describe"), "the user exists")
        self.stop("keyless")
        self.secret("another", key="this is not the key of the backup")
        self.restore_with("keyless", source, "withoutKey", backup={"key": {"secretName": "another"}})
        assert self.kcat("keyless", "-C", "-e", "-t", "orders") == "first\n" and "ann" not in users("--describe")
        self.delete("keyless")

    def lost_bucket(self):
        self.create("lost")
        self.fill("lost", "orders")
        (self.folder / "lost").rename(self.folder / "elsewhere")
        self.kcat("lost", "-P", "-t", "orders", text_in="second\n")
        self.told("lost", "BucketWarning", "BucketFailing")
        wait(lambda: self.cluster.condition("kcl", "lost", "BackedUp")["status"] == "False", "the backup is not called current")
        self.change("lost", bucket={"url": f"file://{self.folder}"})
        self.told("lost", "Stalled", "BucketInUse")
        assert "no last cut" in self.stop("lost") and "LastCutFailed" in self.cluster.events("lost")
        self.delete("lost")

    def new_key(self):
        self.create("keyed")
        self.fill("keyed", "orders")
        former = self.status("keyed")["backup"].get("keyFingerprint")
        self.secret("keyed", key="the second key of the backup")
        assert KEY not in self.told("keyed", "BackupWarning", "BackupKeyChanged")
        assert KEY in base64.b64decode(self.cluster.get("secret", "keyed-bucket-access")["data"]["replaced-keys"]).decode()
        wait(lambda: self.status("keyed")["backup"].get("keyFingerprint", former) != former, "the broker has the new key")
        self.told("keyed", "BackedUp", "BackupCurrent")
        backup = self.status("keyed")["backup"]
        assert backup["restorableFrom"] >= backup["keyChangedAt"], backup
        self.delete("keyed")

    def typo(self):
        """The keys are temporary ones, and a topic is tiered before the bucket is right."""
        with Minio(self.folder / "minio") as store:
            names = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN")
            self.secret("s3", **dict(zip(names, store.temporary_keys(), strict=True)))
            self.create("typo", 2, bucket={"url": "s3://mistyped", "endpoint": store.endpoint, "keys": {"secretName": "s3"}})
            self.apply("KafkaTopic", "tiered", clusterRef={"name": "typo"}, config={"remote.storage.enable": True})
            self.cluster.wait_reason("ktp", "tiered", "InSync")
            assert "does not exist" in self.told("typo", "BucketWarning", "BucketFailing")
            self.change("typo", bucket={"url": f"s3://{store.bucket}"})
            self.fill("typo", "tiered")
            wait(lambda: not self.cluster.condition("kcl", "typo", "BucketWarning"), "the warning ends")
            self.delete("typo")

    def azure(self):
        with Azurite(self.folder / "azurite") as store:
            self.secret("account", AZURE_STORAGE_KEY=store.key, **{"ca.crt": pathlib.Path(store.issuer.certificate).read_text()})
            self.create("azure", bucket={"url": f"az://{store.bucket}/demo", "endpoint": store.endpoint, "azureAccount": store.account,
                                         "keys": {"secretName": "account"}, "trustedCertificate": {"secretName": "account"}})
            self.fill("azure", "orders")
            assert store.objects("demo/")
            self.delete("azure")

    def set_aside(self):
        """A log appears that belongs to no partition."""
        self.create("aside")
        self.fill("aside", "unique")
        self.stop("aside")
        log, = self.operator.directory.glob("**/unique-0")
        subprocess.run(["cp", "-r", log, log.with_name("unknown-0")], check=True)
        (log.with_name("unknown-0") / "partition.metadata").unlink()
        self.change("aside", stopped=False)
        self.told("aside", "RecordsWarning", "RecordsSetAside")
        self.kcat("aside", "-P", "-t", "unique", text_in="after the start\n")
        self.delete("aside")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="operator-recovery-") as directory:
        run_steps(BIN / "millrace-operator", [], lambda *both: Recovery(pathlib.Path(directory), *both).steps())
