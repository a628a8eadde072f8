#!/usr/bin/env python3
"""millrace import strimzi: the API server takes what it prints, and it names what it leaves out.

Usage: operator_strimzi.py BIN PAGE. The shell blocks of PAGE are one of the steps.
"""
import base64
import os
import pathlib
import re
import subprocess
import sys

import yaml

from harness.access_scenario import resource, secret
from harness.cluster_life import READY_SECONDS
from harness.manifests.strimzi_files import import_files
from harness.operator_cluster import run_steps, type_page
from harness.sasl_cluster import openssl
from harness.scenarios.hand_back import remove_marks, selected_by_uninstall
from harness.waiting import eventually

BIN = pathlib.Path(sys.argv[1]).resolve()
DATA = pathlib.Path(__file__).parent / "data"
SOURCE = (DATA / "strimzi.yaml").read_text()
NOTED = {"Kafka bank": {"metadata.annotations.strimzi.io/pause-reconciliation", "spec.zookeeper", "spec.zookeeper.replicas",
                        "spec.kafka.listeners", "spec.kafka.listeners[3]", "spec.kafka.config.advertised.listeners", "spec.kafka.authorization.type",
                        "spec.kafka.authorization.url", "spec.kafka.config.log.dir", "spec.kafka.config.authorizer.class.name",
                        "spec.kafka.version", "spec.clientsCa.validityDays", "spec.entityOperator.userOperator"},
         "KafkaNodePool data": {"spec.storage.volumes[0].size", "spec.storage.volumes[1].class", "status.nodeIds"},
         "KafkaNodePool votes": {"it has no brokers; the CoordinatorEnsemble of its Kafka takes its place"},
         "KafkaUser teller": {"spec.quotas.controllerMutationRate"}, "KafkaTopic stray": {"left out"}, "KafkaConnect feeds": {"left out"}}


def imported(text, *files):
    return subprocess.run([BIN / "millrace", "import", "strimzi", *(files or ["-"])], input=text, text=True, capture_output=True, timeout=60)


def decisions(cluster):
    done = imported(SOURCE)
    noted = {}
    for line in done.stderr.splitlines():
        title, path = line.split(": ")[:2]
        noted.setdefault(title, set()).add(path)
    assert done.returncode == 0 and noted == NOTED, done.stderr
    cluster.kubectl("apply", "--dry-run=server", "--validate=strict", "-f", "-", text_in=done.stdout)
    with_link = re.sub(r"(?m)^# ", "", done.stdout)
    cluster.kubectl("apply", "--dry-run=server", "--validate=strict", "-f", "-", text_in=with_link)
    assert next(yaml.safe_load_all(with_link))["spec"]["source"]["tls"]["certificate"]["secretName"] == "bank-link"
    ensemble, kafka, pool, user = (one["spec"] for one in yaml.safe_load_all(done.stdout))
    assert ensemble["members"] == 3 and ensemble["storage"]["size"] == "5Gi" and ensemble["networkPolicyPeers"] == []
    assert ensemble["tls"] == "Required"
    inside, ports, web, tokens = kafka["listeners"]
    assert tokens["authentication"] == {"type": "oauth", "validIssuerUri": "https://login.example.org", "audiences": ["kafka"],
                                        "jwksEndpointUri": "https://login.example.org/keys",
                                        "trustedCertificate": {"secretName": "login-ca", "certificate": "tls.crt"}}
    assert inside["authentication"] == {"type": "tls"} and inside["networkPolicyPeers"]
    assert ports["brokers"] == [{"id": 0, "host": "b0.example.org", "nodePort": 31001}] and ports["certificate"]["key"] == "key.pem"
    assert web["type"] == "ingress" and web["advertised"] == {"hostTemplate": "web-{nodeId}.example.org"}
    assert web["routes"] == {"bootstrapHost": "web.example.org"} and kafka["rack"] == {"topologyKey": "zone"}
    assert kafka["authorization"] == {"type": "simple", "superUsers": ["CN=root"]} and kafka["paused"]
    assert kafka["config"] == {"auto.create.topics.enable": "false", "num.partitions": "6", "zookeeper.connection.timeout.ms": "6000"}
    assert kafka["certificates"] == {"clusterCa": {"expirationPolicy": "ReplaceKey"}, "clientsCa": {"generate": False}, "validityDays": 90,
                                     "keyAlgorithm": "RSA"}
    assert pool["replicas"] == 4 and pool["storage"]["size"] == "1536Gi" and pool["volumes"] == [{"id": 1, "size": "200Gi"}]
    assert pool["resources"] == {"requests": {"memory": "2Gi"}}
    assert pool["podTemplate"] == {"priorityClassName": "high", "terminationGracePeriodSeconds": 120}
    assert [acl["operations"] for acl in user["authorization"]["acls"]] == [["Read"], ["IdempotentWrite"]]
    assert user["authorization"]["acls"][1]["type"] == "deny" and user["quotas"] == {"producerByteRate": 1000, "controllerMutationRate": 1}


def version_one(cluster):
    """A file of the API version v1, with numbers as Helm writes them and the marks of deployment tools."""
    assert import_files(BIN, [DATA / "strimzi_v1.yaml"], cluster.kubectl) == (1, {})
    done = imported("", "--namespace", "streams", DATA / "strimzi_v1.yaml")
    made = list(yaml.safe_load_all(done.stdout))
    _, kafka, pool, topic, offsets, user = (one["spec"] for one in made)
    assert made[1]["metadata"] == {"name": "depot", "namespace": "streams", "labels": {"team": "freight"},
                                   "annotations": {"argocd.argoproj.io/sync-wave": "2"}}
    assert kafka["config"] == {"replica.fetch.max.bytes": "2097152", "ssl.cipher.suites": "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"}
    assert topic["partitions"] == 12
    assert topic["config"] == {"cleanup.policy": "compact", "retention.ms": "604800000", "segment.ms": "604800000"}
    gateway, outside, ports, tokens = kafka["listeners"]
    assert gateway["advertised"] == {"hostTemplate": "depot-{nodeId}.example.org", "portTemplate": "9100 + {nodeId}"}
    assert gateway["routes"] == {"bootstrapHost": "depot.example.org", "parentRefs": [{"name": "public", "namespace": "gateways"}]}
    assert outside["services"] == {"annotations": {"external-dns.alpha.kubernetes.io/hostname": "b{nodeId}.example.org"},
                                   "allocateLoadBalancerNodePorts": False, "ipFamilyPolicy": "PreferDualStack",
                                   "bootstrapLoadBalancerIP": "192.0.2.1", "bootstrapLabels": {"zone": "public"}}
    assert outside["brokers"] == [{"id": 10, "host": "b10.example.org", "loadBalancerIP": "192.0.2.10"}]
    assert pool["nodeIdRange"]["start"] == 10 and ports["preferredNodePortAddressType"] == "ExternalDNS"
    assert tokens["authentication"] == {"type": "oauth", "validIssuerUri": "https://login.example.org",
                                        "jwksEndpointUri": "https://login.example.org/keys", "userNameClaim": "preferred_username",
                                        "trustedCertificate": {"secretName": "login-ca", "certificate": "tls.crt"}}
    assert kafka["services"] == {"aliases": ["depot-kafka-bootstrap"], "bootstrap": {"labels": {"team": "freight"}}}
    assert kafka["certificates"]["keyAlgorithm"] == "RSA" and kafka["certificates"]["clusterCa"]["secretTemplate"]["annotations"]
    assert pool["claimTemplate"] == {"annotations": {"argocd.argoproj.io/sync-options": "Prune=false"}}
    assert pool["podTemplate"]["logLevel"] == "WARN" and pool["podTemplate"]["volumeMounts"] == [{"name": "login", "mountPath": "/mnt/login"}]
    assert offsets["managementPolicy"] == "Unmanaged" and user["secretTemplate"] == {"labels": {"team": "freight"}}
    for path in ("labels.app.kubernetes.io/instance", "labels.kustomize.toolkit.fluxcd.io/name", "annotations.meta.helm.sh/release-name",
                 "annotations.strimzi.io/pause-reconciliation", "pod.securityContext", "topicOperator.watchedNamespace",
                 "secretKeyRef.optional", "jaas.config.oauth.client.secret"):
        assert f".{path}: " in done.stderr, (path, done.stderr)
    assert "not-for-notes" not in done.stdout + done.stderr


def bad_input():
    for done, says in ((imported("a: [1"), "document 1"), (imported("kind: Pod"), "nothing to import"), (imported("", "/none"), "/none"),
                       (imported(SOURCE.replace("replicas: 4", "replicas: 400")), "error: BrokerPool data: spec.replicas: "),
                       (imported(SOURCE.replace("kind: Kafka\n", "kind: kafka\n")), "error: kafka bank: kind: "),
                       (imported(SOURCE, "--namespace=", "-"), "--namespace is empty")):
        assert done.returncode == 2 and says in done.stderr and not done.stdout, done


def small_kafka(name, **brokers):
    claim = {"replicas": 1, "storage": {"type": "persistent-claim", "size": "1Gi"}}
    return yaml.safe_dump({"apiVersion": "kafka.strimzi.io/v1beta2", "kind": "Kafka", "metadata": {"name": name},
                           "spec": {"kafka": {**claim, "listeners": [{"name": "plain", "port": 9092}], **brokers}, "zookeeper": claim}})


def losses():
    """A take-over that loses something prints nothing until every kind of loss is accepted."""
    kafka = small_kafka("shop", tieredStorage={"type": "custom"}, authorization={"type": "opa"})
    for words, says in (("--take-over", "accept them with --accept-loss authorization,tiered-storage"),
                        ("--take-over --accept-loss authorization", "error: Kafka shop: spec.kafka.tieredStorage: "),
                        ("--take-over --accept-loss all", "choose from tiered-storage, "), ("--accept-loss settings", "needs --take-over")):
        done = imported(kafka, *words.split(), "-")
        assert done.returncode == 2 and says in done.stderr and not done.stdout, done
    done = imported(kafka, "--take-over", "--accept-loss", "authorization,settings", "--accept-loss=tiered-storage", "-")
    assert done.returncode == 0 and "takeOver" in done.stdout and "accepted loss (tiered-storage): Kafka shop" in done.stderr, done


def page(cluster):
    eventually(lambda: cluster.kubectl("get", "kafkausers", check=False).returncode == 0, READY_SECONDS, 0.1, what="the kinds are served")
    assert "Kafka shop: spec.kafka.jvmOptions: left out" in type_page(sys.argv[2], BIN, cluster)
    assert '"carts" with 3 partitions' in cluster.kcat("-L", bootstrap=cluster.bootstrap("shop"))


def hand_back(cluster):
    """The guides remove our marks from what was taken over, and clean up only what the operator has created."""
    def shell(script, **variables):
        return subprocess.run(["bash", "-euo", "pipefail", "-c", script], env={**os.environ, "KUBECONFIG": cluster.kubeconfig, **variables},
                              text=True, stdout=subprocess.PIPE, timeout=60, check=True).stdout

    labels = {"strimzi.io/cluster": "old", "strimzi.io/kind": "KafkaUser"}
    claims = ["data-old-zookeeper-0", "data-old-kafka-0"]
    cluster.apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "old-user", "labels": labels}},
                  *({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name, "labels": labels}, "spec": {
                      "accessModes": ["ReadWriteOnce"], "volumeName": name, "resources": {"requests": {"storage": "1Gi"}}}}
                    for name in claims))
    result = imported(small_kafka("old"), "--take-over", "-").stdout.replace("name: brokers", "name: old")
    cluster.kubectl("apply", "-f", "-", text_in=result)
    former = {"secret/old-user", *(f"persistentvolumeclaim/{name}" for name in claims)}
    eventually(lambda: former <= set(shell("kubectl get pvc,secrets -l millrace.dev/cluster=old -o name").split()), READY_SECONDS, 0.1,
               what="the claims and the Secret are taken over")
    cluster.kubectl("delete", "kafkacluster", "old")
    cluster.kubectl("delete", "--ignore-not-found", "-f", "-", text_in=result)
    own = selected_by_uninstall(shell)
    assert {"secret/own-main-0-tls", "persistentvolumeclaim/own-main-0-data"} <= own, own
    remove_marks(shell, former, "old", "old")
    assert cluster.get("secret", "old-user")["metadata"]["labels"] == labels


def own_chain(cluster, folder):
    """Strimzi asks for the whole chain in ca.crt. Brokers must not trust the CAs above their own, but do trust those beside it."""
    def new_ca(name, signer=None):
        issuer = ["-CA", folder / f"{signer}.crt", "-CAkey", folder / f"{signer}.key"] if signer else []
        openssl("req", "-x509", "-newkey", "ed25519", "-nodes", "-days", "90", "-subj", f"/CN={name}", *issuer,
                "-keyout", folder / f"{name}.key", "-out", folder / f"{name}.crt")
        return (folder / f"{name}.crt").read_text()

    root, middle, other = new_ca("root"), new_ca("middle", "root"), new_ca("other")
    brokers, clients = new_ca("brokers", "middle"), new_ca("clients", "middle")
    cluster.apply(secret("own-cluster-ca", **{"ca.key": (folder / "brokers.key").read_text()}),
                  secret("own-cluster-ca-cert", **{"ca.crt": brokers + middle + root}),
                  secret("own-clients-ca-cert", **{"ca.crt": clients + middle + root + other}),
                  resource("KafkaCluster", "own", ensembleRef={"name": "shop"},
                           listeners=[{"name": "tls", "port": 9093, "tls": True, "authentication": {"type": "tls"}}],
                           certificates={"clusterCa": {"generate": False}, "clientsCa": {"generate": False}}),
                  resource("BrokerPool", "main", clusterRef={"name": "own"}, replicas=1))
    eventually(lambda: cluster.ready("kcl", "own"), READY_SECONDS, 0.1, what="the cluster is ready")
    data = cluster.get("secret", "own-main-0-tls")["data"]
    assert [base64.b64decode(data[entry]).decode() for entry in ("cluster-ca.crt", "clients-ca.crt")] == [brokers, clients + other]


if __name__ == "__main__":
    run_steps(BIN / "millrace-operator", [],
              lambda operator, cluster: [("bad input", bad_input), ("losses", losses), ("page", lambda: page(cluster)),
                                         ("decisions", lambda: decisions(cluster)),
                                         ("version v1", lambda: version_one(cluster)),
                                         ("own chain", lambda: own_chain(cluster, operator.directory.parent)),
                                         ("hand-back", lambda: hand_back(cluster))])
