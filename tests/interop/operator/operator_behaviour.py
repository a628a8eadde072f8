#!/usr/bin/env python3
"""What the operator decides beside the ordinary life of a cluster: refused and impossible wishes, changes during changes, its own
sudden death, clusters that go and come back, names that meet.

Usage: operator_behaviour.py OPERATOR [STEP…]; without steps all of them. Speaks to the embedded API server with kubectl and to brokers with kcat; without either it is
skipped (77).
"""
import json
import os
import pathlib
import signal
import subprocess
import sys
import time

from harness.cluster_life import READY_SECONDS, is_ready
from harness.operator_cluster import delete_topic, run_steps
from harness.waiting import eventually

DATA = pathlib.Path(__file__).resolve().parent / "data" / "local_cluster.yaml"


def named(kind, name, spec, space="default"):
    return {"kind": kind, "metadata": {"name": name, "namespace": space}, "spec": spec}


def pool(name, cluster, replicas=1, space="default", **more):
    return named("BrokerPool", name, {"clusterRef": {"name": cluster}, "replicas": replicas, **more}, space)


def topic(name, cluster="demo", **more):
    return named("KafkaTopic", name, {"clusterRef": {"name": cluster}, **more})


def on_demo(name, **more):
    return named("KafkaCluster", name, {"ensembleRef": {"name": "demo"}, **more})


LISTENER = {"name": "plain", "port": 9092}
# What the API itself refuses: schema first, then rules, then what may not change in the objects of local_cluster.yaml.
REFUSED = [
    (named("CoordinatorEnsemble", "x", {"members": 4}), "members must be 1, 3, 5 or 7"),
    (named("CoordinatorEnsemble", "x", {"members": 0}), "spec.members"),
    (named("CoordinatorEnsemble", "x", {"members": "one"}), "spec.members"),
    (named("CoordinatorEnsemble", "x", {"observers": 101}), "spec.observers"),
    (named("CoordinatorEnsemble", "x", {"members": 1, "observers": 1, "storage": {"type": "Ephemeral"}}), "observers need members"),
    (named("CoordinatorEnsemble", "x", {"config": {"dataDir": "/x"}}), "config holds a key that the operator sets"),
    (named("CoordinatorEnsemble", "x", {"config": {"reconfigEnabled": "true"}}), "config holds a key that the operator sets"),
    (named("CoordinatorEnsemble", "x", {"config": {"server.1": "a:1:2"}}), "config holds a key that the operator sets"),
    (named("CoordinatorEnsemble", "x", {"config": {"": "a"}}), "config holds an empty key"),
    (named("CoordinatorEnsemble", "x", {"storage": {"size": "0Gi"}}), "spec.storage.size"),
    (named("CoordinatorEnsemble", "x", {"storage": {"type": "Tape"}}), "spec.storage.type"),
    (named("CoordinatorEnsemble", "x", {"image": "a b"}), "spec.image"),
    (named("CoordinatorEnsemble", "x", {"podTemplate": {"labels": {"millrace.dev/observer": "no"}}}), "under millrace.dev/"),
    (named("CoordinatorEnsemble", "9x", {}), "begin with a letter"),
    (named("CoordinatorEnsemble", "x.y", {}), "begin with a letter"),
    (named("CoordinatorEnsemble", "x" * 41, {}), "at most 40"),
    (named("KafkaCluster", "x", {}), "exactly one of ensembleRef and coordinator"),
    (named("KafkaCluster", "x", {"ensembleRef": {"name": ""}}), "spec.ensembleRef.name"),
    (named("KafkaCluster", "x", {"ensembleRef": {}}), "spec.ensembleRef.name"),
    (named("KafkaCluster", "x", {"ensembleRef": {"name": "a"}, "coordinator": {"connect": "a:1"}}), "exactly one"),
    (named("KafkaCluster", "x", {"coordinator": {}}), "spec.coordinator.connect"),
    (named("KafkaCluster", "x", {"coordinator": {"connect": "zoo:2181/path"}}), "spec.coordinator.connect"),
    (on_demo("x", chroot="kafka"), "spec.chroot"),
    (on_demo("x", chroot="/a//b"), "spec.chroot"),
    (on_demo("x", chroot="/a/../b"), "spec.chroot"),
    (on_demo("x", chroot="/zookeeper/x"), "belongs to the coordinators"),
    (on_demo("x", config={"broker.id": "7"}), "config holds a key that the operator sets"),
    (on_demo("x", config={"listeners": "PLAINTEXT://:1"}), "config holds a key that the operator sets"),
    (on_demo("x", config={"millrace.admin.listener": ":1"}), "config holds a key that the operator sets"),
    (on_demo("x", config={"broker.id": 7}), "spec.config[broker.id]"),
    (on_demo("x", listeners=[LISTENER, {"name": "other", "port": 9092}]), "each listener needs a port of its own"),
    (on_demo("x", listeners=[LISTENER, LISTENER]), "Duplicate value"),
    (on_demo("x", listeners=[{"name": "plain", "port": 80}]), "spec.listeners[0].port"),
    (on_demo("x", listeners=[{"name": "plain", "port": 9404}]), "admin listener"),
    (on_demo("x", listeners=[{"name": "Plain", "port": 9092}]), "spec.listeners[0].name"),
    (on_demo("x", listeners=[{"name": "plain", "port": 9092, "type": "mesh"}]), "spec.listeners[0].type"),
    (on_demo("x", listeners=[{**LISTENER, "authentication": {"type": "tls"}}]), "needs tls: true"),
    (on_demo("x", listeners=[{**LISTENER, "services": {"bootstrapNodePort": 32100}}]), "has no Services of its own"),
    (on_demo("x", rollout={"stallTimeoutSeconds": 1}), "spec.rollout.stallTimeoutSeconds"),
    (pool("x", "demo", -1), "spec.replicas"),
    (pool("x", "demo", 101), "spec.replicas"),
    (pool("x", ""), "spec.clusterRef.name"),
    (named("BrokerPool", "x", {"replicas": 1}), "spec.clusterRef"),
    (pool("x", "demo", nodeIdRange={"start": 5, "end": 4}), "end must not be below start"),
    (topic("x", partitions=0), "spec.partitions"),
    (topic("x", replicas=40000), "spec.replicas"),
    (topic("x", topicName="a b"), "spec.topicName"),
    (topic("x", topicName=".."), "must not be '.' or '..'"),
    (topic("x", topicName="t" * 250), "spec.topicName"),
    (topic("x", deletionPolicy="Perhaps"), "spec.deletionPolicy"),
    (topic("x", nosuch=1), "unknown field"),
    # Immutable, or only in one direction.
    (named("CoordinatorEnsemble", "demo", {"storage": {"type": "Ephemeral"}}), "storage.type cannot change"),
    (named("KafkaCluster", "demo", {"ensembleRef": {"name": "other"}}), "ensembleRef cannot change"),
    (on_demo("demo", chroot="/elsewhere"), "chroot cannot change"),
    (pool("main", "other"), "clusterRef cannot change"),
    (pool("main", "demo", storage={"type": "Ephemeral"}), "storage.type cannot change"),
    (pool("main", "demo", storage={"storageClass": "fast"}), "storageClass cannot change"),
    (topic("orders", partitions=3), "partitions cannot be taken away"),
    (topic("orders", partitions=6, topicName="other"), "topicName cannot change"),
    (topic("orders", "other", partitions=6), "clusterRef cannot change"),
]


def refuse_at_apply(cluster):
    wrong = []
    for thing, says in REFUSED:
        try:
            cluster.refused(thing, says)
        except AssertionError as error:
            wrong.append(str(error))
    assert not wrong, "\n".join(wrong)


def uids(cluster, space="default"):
    """Of the pods that are there to stay."""
    return {p["metadata"]["name"]: p["metadata"]["uid"] for p in cluster.items("pods", space)
            if "deletionTimestamp" not in p["metadata"]}


def refuse_later(cluster):
    """What no rule can see is said in the status, with an Event, and nothing that runs is touched."""
    before = uids(cluster)
    cluster.apply(named("KafkaCluster", "lost", {"ensembleRef": {"name": "nowhere"}}), pool("lost", "lost"),
                  pool("alone", "nowhere"), topic("alone", "nowhere"), on_demo("empty"),
                  on_demo("twin", chroot="/default-demo"), pool("twin", "twin"),
                  pool("narrow", "demo", 2, nodeIdRange={"start": 500, "end": 500}),
                  on_demo("bad", config={"log.retention.hours": "never"}), pool("bad", "bad"),
                  named("CoordinatorEnsemble", "bad", {"config": {"tickTime": "fast"}}),
                  pool("p" * 40, "c" * 30), on_demo("c" * 30),
                  topic("second", topicName="orders", partitions=6), topic("wide", replicas=9),
                  topic("odd", config={"retention.ms": "long"}), topic("typo", config={"no.such.setting": "1"}))
    cluster.wait_reason("kcl", "lost", "EnsembleMissing")
    cluster.wait_reason("bpl", "lost", "EnsembleMissing")
    cluster.wait_reason("bpl", "alone", "ClusterMissing")
    cluster.wait_reason("ktp", "alone", "ClusterMissing")
    cluster.wait_reason("kcl", "empty", "NoBrokerPool")
    assert "KafkaCluster default/demo" in cluster.wait_reason("kcl", "twin", "ChrootTaken")["message"]
    assert "nodeIdRange 500-500" in cluster.wait_reason("bpl", "narrow", "NoFreeId")["message"]
    for kind in ("kcl", "bpl"):
        assert "log.retention.hours: 'never'" in cluster.wait_reason(kind, "bad", "ConfigRefused")["message"]
    assert "tickTime" in cluster.wait_reason("cens", "bad", "ConfigRefused")["message"]
    assert "at most 63" in cluster.wait_reason("bpl", "p" * 40, "NameTooLong")["message"]
    assert "belongs to KafkaTopic orders" in cluster.wait_reason("ktp", "second", "TopicOwned")["message"]
    cluster.wait_reason("ktp", "wide", "InvalidReplicationFactor")
    cluster.wait_reason("ktp", "odd", "InvalidConfig")
    cluster.wait_reason("ktp", "typo", "InvalidConfig")
    for name, reason in (("lost", "EnsembleMissing"), ("twin", "ChrootTaken"), ("bad", "ConfigRefused"),
                         ("second", "TopicOwned"), ("wide", "InvalidReplicationFactor")):
        eventually(lambda: reason in cluster.events(name), READY_SECONDS, 0.1, what=f"an Event of {name} says {reason}")
    after = uids(cluster)
    assert {name: after.get(name) for name in before} == before, "a refused wish touched what runs"
    assert set(after) - set(before) == {"demo-narrow-500"}, set(after) - set(before)
    # The one broker that came up has got partitions, and the deletion of a pool drains nothing.
    cluster.kubectl("scale", "bpl/narrow", "--replicas=0")
    eventually(lambda: not cluster.get("bpl", "narrow")["status"].get("nodeIds"), READY_SECONDS, 0.1,
               what="its broker is drained and removed")
    for kind, names in (("ktp", "alone second wide odd typo"), ("bpl", f"lost alone twin narrow bad {'p' * 40}"),
                        ("kcl", f"lost empty twin bad {'c' * 30}"), ("cens", "bad")):
        cluster.kubectl("delete", kind, *names.split(), "--timeout=20s")
    eventually(lambda: uids(cluster) == before, READY_SECONDS, 0.1, what="only the first pods are left")
    cluster.wait_ready()


def bad_setting(operator, cluster):
    """A setting that brokers would refuse reaches no broker; one that dies meanwhile comes back with the settings it had."""
    before = uids(cluster)
    cluster.patch("kcl", "demo", {"spec": {"config": {"num.io.threads": "many"}}})
    assert "num.io.threads" in cluster.wait_reason("kcl", "demo", "ConfigRefused")["message"]
    cluster.kubectl("delete", "pod", "demo-main-2", "--wait=false")  # kubectl may miss a pod that is back at once
    eventually(lambda: uids(cluster) != before and is_ready(cluster.get("pod", "demo-main-2") or {"status": {}}), READY_SECONDS, 0.1,
               what="the pod is made again and serves")
    after = uids(cluster)
    assert [name for name in before if before[name] != after[name]] == ["demo-main-2"]
    cluster.patch("kcl", "demo", {"spec": {"config": {"num.io.threads": None}}})
    cluster.wait_ready()
    assert uids(cluster) == after, "taking a refused setting back restarted something"


def scale_down(cluster):
    """No broker would remain: a warning, and everything goes on."""
    before = uids(cluster)
    cluster.kubectl("scale", "bpl/main", "--replicas=0")
    warned = cluster.wait_reason("bpl", "main", "DrainBlocked", "Draining")
    assert "no broker would remain" in warned["message"], warned
    assert cluster.ready("bpl", "main") and cluster.ready("kcl", "demo") and uids(cluster) == before
    eventually(lambda: "DrainBlocked" in cluster.events("main"), READY_SECONDS, 0.1, what="an Event says so")
    cluster.kubectl("scale", "bpl/main", "--replicas=3")
    eventually(lambda: cluster.ready("bpl", "main") and not cluster.condition("bpl", "main", "Draining"), READY_SECONDS, 0.1,
               what="the warning is gone")


def settings_of(operator, pod):
    """Empty while the pod is being replaced."""
    try:
        return (operator.directory / "pods" / f"default_{pod}" / "volumes/config/server.properties").read_text()
    except FileNotFoundError:
        return ""


def watch_roll(cluster, before, done):
    """Follows until done(); never may more than one broker be away."""
    def look():
        pods = {p["metadata"]["name"]: p for p in cluster.items("pods") if "-main-" in p["metadata"]["name"]}
        away = [name for name in before if name not in pods or not is_ready(pods[name])]
        assert len(away) <= 1, f"{away} are away at the same time"
        return not away and done(pods)

    eventually(look, 60, 0.1, what="the roll is over")


def roll_interrupted(operator, cluster):
    """A second change and the operator's death in the middle of a roll: the next operator finishes it, one broker at a time."""
    before = {name: uid for name, uid in uids(cluster).items() if "-main-" in name}
    cluster.patch("kcl", "demo", {"spec": {"config": {"log.retention.hours": "48"}}})
    eventually(lambda: uids(cluster) != {**uids(cluster), **before}, READY_SECONDS, 0.1, what="the first broker is restarted")
    cluster.patch("kcl", "demo", {"spec": {"config": {"log.retention.hours": "47"}}})
    operator.kill()
    operator.start()
    watch_roll(cluster, before, lambda pods: all(
        "log.retention.hours=47" in settings_of(operator, name) and pods[name]["metadata"]["uid"] != before[name] for name in before))
    cluster.wait_ready()
    eventually(lambda: "RollCompleted" in cluster.events("demo"), READY_SECONDS, 0.1, what="the roll is announced as complete")


def kill_when_started(operator, pod):
    """As soon as the process of a pod is there: before its operator can have written down anything about it."""
    deadline = time.monotonic() + 30
    while pod not in operator.processes():
        assert time.monotonic() < deadline, f"{pod} was never started"
    operator.kill()
    return operator.processes()[pod]


def grow_interrupted(operator, cluster):
    """The operator dies while it creates brokers, again and again: the next one goes on with those that run, creates what is
    missing, and no id is given twice or skipped."""
    cluster.kubectl("scale", "bpl/main", "--replicas=6")
    for pod in ("demo-main-3", "demo-main-4", "demo-main-5"):
        process = kill_when_started(operator, pod)
        operator.start()
        eventually(lambda: is_ready(cluster.get("pod", pod) or {}), READY_SECONDS, 0.1, what=f"{pod} is ready")
        assert operator.processes()[pod] == process, f"{pod} ran already and was started again"
        assert cluster.get("pod", pod)["status"]["containerStatuses"][0]["restartCount"] == 0
    cluster.wait_ready()
    assert cluster.get("bpl", "main")["status"]["nodeIds"] == [0, 1, 2, 3, 4, 5]
    assert "NodeCreated" in cluster.events("main")


def survive(operator, cluster):
    """A pod that outlived its operator is the next one's in every respect. What belongs to no pod any more is killed."""
    container = {"name": "c", "image": "i", "command": ["sleep", "1000"], "env": [{"name": "WORD", "value": "yes"}],
                 "readinessProbe": {"exec": {"command": ["sh", "-c", "test $WORD = yes"]}, "periodSeconds": 1},
                 "volumeMounts": [{"name": "notes", "mountPath": "/notes"}]}
    spec = {"containers": [container], "volumes": [{"name": "notes", "configMap": {"name": "notes"}}]}
    note = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "notes"}, "data": {"note": "one"}}
    cluster.apply(note, {"apiVersion": "v1", **named("Pod", "survivor", spec)})
    eventually(lambda: is_ready(cluster.get("pod", "survivor") or {}), READY_SECONDS, 0.1, what="the pod is ready")
    operator.kill()
    mark = {"directory": str(operator.directory), "uid": "gone", "container": "c"}
    stray = subprocess.Popen(["sleep", "1000"], env={**os.environ, "MILLRACE_CONTAINER": json.dumps(mark)}, start_new_session=True)
    operator.start()
    assert stray.wait(timeout=10) == -signal.SIGKILL
    eventually(lambda: is_ready(cluster.get("pod", "survivor")), READY_SECONDS, 0.1, what="the pod is ready again")
    assert cluster.get("pod", "survivor")["status"]["containerStatuses"][0]["restartCount"] == 0
    cluster.patch("configmap", "notes", {"data": {"note": "two"}})
    file = operator.directory / "pods" / "default_survivor" / "volumes" / "notes" / "note"
    eventually(lambda: file.read_text() == "two", 5, 0.1, what="the file has changed")
    cluster.kubectl("delete", "pod/survivor", "configmap/notes", "--grace-period=1", "--timeout=20s")


def mend_all(cluster):
    """Every broker of a cluster waits for coordinators that are not there. A spec that is mended reaches all of them."""
    address = cluster.get("cens", "demo")["status"]["clientEndpoint"]
    wrong = {"coordinator": {"connect": "127.0.0.1:1"}, "chroot": "/mended"}
    cluster.apply(named("KafkaCluster", "mended", wrong), pool("mended", "mended", 2))
    eventually(lambda: len([n for n in uids(cluster) if n.startswith("mended-")]) == 2, READY_SECONDS, 0.1,
               what="both brokers run and wait")
    assert not cluster.ready("kcl", "mended")
    cluster.patch("kcl", "mended", {"spec": {"coordinator": {"connect": address}}})
    eventually(lambda: cluster.ready("kcl", "mended"), READY_SECONDS, 0.1, what="the cluster serves")
    cluster.kubectl("delete", "kcl,bpl", "mended", "--timeout=20s")


def crash_loop(operator, cluster):
    """A broker that cannot start says why: in the pod, in its log, in the status of its pool."""
    cluster.apply(on_demo("full", chroot="/full"), pool("full", "full"))
    eventually(lambda: cluster.ready("kcl", "full"), READY_SECONDS, 0.1, what="the cluster serves")
    claim = next((operator.directory / "volumes").glob("default_full-full-0-data_*"))
    os.kill(operator.processes()["full-full-0"], signal.SIGSTOP)
    (claim / "kafka" / "meta.properties").write_text("version=0\nbroker.id=77\n")
    os.kill(operator.processes()["full-full-0"], signal.SIGKILL)
    eventually(lambda: "CrashLoopBackOff" in cluster.kubectl("get", "pod", "full-full-0").stdout, READY_SECONDS, 0.1,
               what="the pod is held back")
    told = cluster.wait_reason("bpl", "full", "Starting")["message"]
    assert "CrashLoopBackOff" in told and "meta.properties" in told, told
    assert "meta.properties" in cluster.kubectl("logs", "full-full-0", "--previous").stdout + cluster.kubectl("logs", "full-full-0").stdout
    assert "meta.properties" in cluster.kubectl("describe", "pod", "full-full-0").stdout
    assert cluster.get("cnode", "full-full-0")["status"]["phase"] == "Stuck"
    cluster.kubectl("delete", "kcl,bpl", "full", "--timeout=20s")


def drift(cluster):
    cluster.apply(topic("report", topicName="Report_It", partitions=1, driftPolicy="Report"))
    eventually(lambda: cluster.topics().get("Report_It") == 1, READY_SECONDS, 0.1, what="the topic is there under its own name")
    eventually(lambda: cluster.ready("ktp", "report"), READY_SECONDS, 0.1, what="the resource is ready")
    delete_topic(cluster.bootstrap(), "Report_It")
    cluster.kubectl("annotate", "ktp", "report", "look=now")
    assert "deleted by somebody else" in cluster.wait_reason("ktp", "report", "TopicMissing")["message"]
    assert "Report_It" not in cluster.topics()
    delete_topic(cluster.bootstrap(), "orders")
    cluster.kubectl("annotate", "ktp", "orders", "look=now", "--overwrite")
    eventually(lambda: cluster.topics().get("orders") == 6, READY_SECONDS, 0.1, what="the topic is there again")
    eventually(lambda: "TopicRecreated" in cluster.events("orders"), READY_SECONDS, 0.1, what="the loss is told")
    cluster.kubectl("delete", "ktp", "report", "--timeout=20s")


def delete_while_away(operator, cluster):
    """A topic whose brokers do not answer keeps its resource until they do."""
    cluster.apply(topic("away", partitions=1))
    eventually(lambda: cluster.ready("ktp", "away"), READY_SECONDS, 0.1, what="the topic is there")
    brokers = [pid for name, pid in operator.processes().items() if "-main-" in name]
    for pid in brokers:
        os.kill(pid, signal.SIGSTOP)
    try:
        eventually(lambda: cluster.get("bpl", "main")["status"].get("readyReplicas", 0) == 0, READY_SECONDS, 0.1, what="no broker is ready")
        cluster.kubectl("delete", "ktp", "away", "--wait=false")
        eventually(lambda: "ClusterUnreachable" in json.dumps(cluster.get("ktp", "away")), READY_SECONDS, 0.1,
                   what="the resource says what it waits for")
    finally:
        for pid in brokers:
            os.kill(pid, signal.SIGCONT)
    cluster.kubectl("wait", "--for=delete", "ktp/away", "--timeout=30s")
    cluster.wait_ready()
    assert "away" not in cluster.topics()


def coordinator_restart(cluster):
    """A changed setting of the coordinator restarts it alone; brokers keep their sessions."""
    before = uids(cluster)
    cluster.patch("cens", "demo", {"spec": {"config": {"tickTime": "1900"}}})
    eventually(lambda: uids(cluster).get("demo-coordinator-1") not in (None, before["demo-coordinator-1"]), READY_SECONDS, 0.1,
               what="the coordinator was restarted")
    cluster.wait_ready()
    after = uids(cluster)
    assert [name for name in before if before[name] != after.get(name)] == ["demo-coordinator-1"]
    cluster.kcat("-t", "orders", "-P", text_in="after\n")
    assert "after" in cluster.kcat("-t", "orders", "-C", "-e", "-q")


def same_names(cluster):
    """One name in two namespaces, and two clusters on one ensemble, know nothing of each other."""
    cluster.kubectl("create", "namespace", "other")
    cluster.apply(named("CoordinatorEnsemble", "demo", {}, "other"),
                  named("KafkaCluster", "demo", {"ensembleRef": {"name": "demo"}}, "other"), pool("main", "demo", 1, "other"),
                  on_demo("beside", chroot="/beside"), pool("beside", "beside"))
    eventually(lambda: cluster.ready("kcl", "demo", "other"), READY_SECONDS, 0.1, what="the other namespace serves")
    eventually(lambda: cluster.ready("kcl", "beside"), READY_SECONDS, 0.1, what="the second cluster serves")
    ids = [cluster.get("kcl", *which)["status"]["clusterId"] for which in (("demo",), ("demo", "other"), ("beside",))]
    assert len(set(ids)) == 3, ids
    cluster.kcat("-t", "only-here", "-P", text_in="x\n", bootstrap=cluster.bootstrap("beside"))
    assert "only-here" not in cluster.topics()
    cluster.kubectl("delete", "namespace", "other", "--timeout=40s")
    cluster.kubectl("delete", "kcl,bpl", "beside", "--timeout=20s")
    cluster.wait_ready()


def come_back(operator, cluster):
    """A deleted KafkaCluster takes its brokers along and leaves pools and data; the same cluster made again finds both."""
    cluster.kcat("-t", "orders", "-P", text_in="kept\n")
    kept = cluster.get("kcl", "demo")
    cluster.kubectl("delete", "kcl", "demo", "--timeout=20s")
    eventually(lambda: not [name for name in operator.processes() if "-main-" in name], READY_SECONDS, 0.1, what="no broker runs")
    cluster.wait_reason("bpl", "main", "ClusterMissing")
    cluster.wait_reason("ktp", "orders", "ClusterMissing")
    cluster.apply(named("KafkaCluster", "demo", kept["spec"]))
    cluster.wait_ready()
    assert cluster.get("kcl", "demo")["status"]["clusterId"] == kept["status"]["clusterId"]
    assert "kept" in cluster.kcat("-t", "orders", "-C", "-e", "-q").split()


def pause(cluster):
    before = uids(cluster)
    hours = cluster.get("kcl", "demo")["spec"]["config"]["log.retention.hours"]
    cluster.patch("kcl", "demo", {"spec": {"paused": True, "config": {"log.retention.hours": "12"}}})
    cluster.wait_reason("kcl", "demo", "Paused", "Paused")
    time.sleep(1.5)  # longer than an unpaused operator takes to begin a roll
    assert uids(cluster) == before
    cluster.patch("kcl", "demo", {"spec": {"paused": None, "config": {"log.retention.hours": hours}}})
    cluster.wait_ready()
    assert not cluster.condition("kcl", "demo", "Paused") and uids(cluster) == before


def idle(cluster):
    """Settled means settled: over more than a whole period nothing is written."""
    def written():
        return json.loads(cluster.kubectl("get", "--raw", "/api/v1/pods").stdout)["metadata"]["resourceVersion"]

    def quiet():
        before = written()
        time.sleep(11)
        return written() == before

    eventually(quiet, 60, 0.1, what="a period without a write")


def delete_all(operator, cluster):
    """Everything at once, as "kubectl delete -f" does it."""
    cluster.kubectl("delete", "-f", DATA, "--timeout=40s")
    eventually(lambda: not operator.processes(), READY_SECONDS, 0.1, what="no process is left")
    eventually(lambda: not [
        claim for claim in cluster.items("pvc") if claim["metadata"]["name"].startswith(("demo-main-", "demo-coordinator-"))],
               READY_SECONDS, 0.1, what="claims with deleteClaim are gone")


def steps(operator, cluster):
    everything = [("create", cluster.wait_ready), ("idle", lambda: idle(cluster)),
                  ("refuse", lambda: refuse_at_apply(cluster)), ("refuse later", lambda: refuse_later(cluster)),
            ("bad setting", lambda: bad_setting(operator, cluster)), ("scale down", lambda: scale_down(cluster)),
            ("roll interrupted", lambda: roll_interrupted(operator, cluster)), ("drift", lambda: drift(cluster)),
            ("away", lambda: delete_while_away(operator, cluster)),
            ("coordinator", lambda: coordinator_restart(cluster)), ("names", lambda: same_names(cluster)),
            ("mend", lambda: mend_all(cluster)), ("crash", lambda: crash_loop(operator, cluster)),
            ("pause", lambda: pause(cluster)), ("come back", lambda: come_back(operator, cluster)),
            ("survive", lambda: survive(operator, cluster)), ("grow interrupted", lambda: grow_interrupted(operator, cluster)),
            ("delete", lambda: delete_all(operator, cluster))]
    wanted = {"create", "delete", *sys.argv[2:]}
    return [step for step in everything if len(sys.argv) == 2 or step[0] in wanted]


if __name__ == "__main__":
    run_steps(sys.argv[1], ["--apply", DATA], steps)
