#!/usr/bin/env python3
"""The image as people's compose files use it: each container is the image's root file system with the variables, volumes and commands
of one service, and all share a network.

Usage: image.py BIN_DIRECTORY. Exit 77 (skipped) where this user may not change the root.
"""
import contextlib
import hashlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tarfile
import tempfile
import time

from harness import bare_machine
from harness.kafka_servers import Checks
from harness.paths import ROOT
from harness.sbom import check_sbom

BIN = pathlib.Path(sys.argv[1]).resolve()
LIMIT_KIB = 48 * 1024
SECONDS = 20
HOSTS = "127.0.0.1 localhost zookeeper zoo1 kafka broker controller\n127.0.0.2 schema-registry\n"
ZOOKEEPER_COMMAND = ["zkServer.sh", "start-foreground"]
# What the images that do not start from Kafka's sample file need for consumer groups on one broker. It also spares the test 3 s of waiting.
ONE_REPLICA = {"KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1", "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0"}
# The start script of Testcontainers for Python and Go, for a KRaft node of cp-kafka.
TESTCONTAINERS = """
    cp -r /etc/confluent/docker /tmp && sed -i '/KAFKA_ZOOKEEPER_CONNECT/d' /tmp/docker/configure
    echo 'kafka-storage format --ignore-formatted -t "$(kafka-storage random-uuid)" -c /etc/kafka/kafka.properties' >> /tmp/docker/configure
    export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092
    . /etc/confluent/docker/bash-config
    /tmp/docker/configure && rm -r /tmp/docker
    exec /etc/confluent/docker/launch"""
REGISTRY_HEALTH = r"""set -ex
    cub sr-ready schema-registry 8081 20
    curl --output /dev/null --silent --head --fail http://schema-registry:8081/subjects
    [ "$(curl -fail -o /dev/null -s -w '%{http_code}\n' localhost:8081/nothing; echo $?)" = "$(printf '404\n22')" ]
    [ "$(curl -sm5 localhost:8082; echo $?; curl https://localhost:8081; echo $?)" = "$(printf '7\n2')" ]
    echo '{"schema": "\"int\""}' | curl -fsS -XPOST -H 'Content-Type: application/json' -d @- localhost:8081/subjects/a/versions
    [ "$(curl -f --retry 3 http://localhost:8081/subjects)" = '["a"]' ]"""

# Services of compose files as people have them, each with the image that they name. health: the health check of the service.
CASES = {
    "no variables, as a user without rights": [
        {"user": "10001:10001", "health": "nc -z localhost 9092 && nc -z localhost 2181"}],
    "apache/kafka, one node": [
        {"environment": {
            "KAFKA_NODE_ID": "1", "KAFKA_PROCESS_ROLES": "broker,controller",
            "KAFKA_LISTENERS": "PLAINTEXT://0.0.0.0:9092,CONTROLLER://0.0.0.0:9093",
            "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:9092", "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
            "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
            "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@broker:9093", "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
            "KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR": "1", "KAFKA_TRANSACTION_STATE_LOG_MIN_ISR": "1",
            "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0", "KAFKA_NUM_PARTITIONS": "3", "CLUSTER_ID": "MkU3OEVBNTcwNTJENDM2Qk",
            "KAFKA_LOG_DIRS": "/var/lib/kafka/data"},
         "volume": "/var/lib/kafka/data",
         "health": "/opt/kafka/bin/kafka-topics.sh --bootstrap-server localhost:9092 --list || exit 1"}],
    "confluentinc/cp-kafka without ZooKeeper": [
        {"environment": {
            "KAFKA_NODE_ID": "1", "KAFKA_PROCESS_ROLES": "broker,controller", "CLUSTER_ID": "MkU3OEVBNTcwNTJENDM2Qk",
            "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
            "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://broker:29092,PLAINTEXT_HOST://localhost:9092",
            "KAFKA_LISTENERS": "PLAINTEXT://broker:29092,CONTROLLER://broker:29093,PLAINTEXT_HOST://0.0.0.0:9092",
            "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@broker:29093", "KAFKA_INTER_BROKER_LISTENER_NAME": "PLAINTEXT",
            "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER", "KAFKA_LOG_DIRS": "/tmp/kraft-combined-logs"},
         "health": "nc -z broker 29092 || exit 1"}],
    "apache/kafka, controller and broker apart": [
        {"environment": {
            "KAFKA_NODE_ID": "1", "KAFKA_PROCESS_ROLES": "controller", "KAFKA_LISTENERS": "CONTROLLER://:9093",
            "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER", "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@controller:9093"}},
        {"environment": {
            "KAFKA_NODE_ID": "2", "KAFKA_PROCESS_ROLES": "broker", "KAFKA_LISTENERS": "PLAINTEXT://:19092,PLAINTEXT_HOST://:9092",
            "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://broker:19092,PLAINTEXT_HOST://localhost:9092",
            "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
            "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER", "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@controller:9093",
            "KAFKA_INTER_BROKER_LISTENER_NAME": "PLAINTEXT", **ONE_REPLICA}}],
    "confluentinc/cp-zookeeper and cp-kafka": [
        {"environment": {"ZOOKEEPER_CLIENT_PORT": "2181", "ZOOKEEPER_TICK_TIME": "2000"}, "volume": "/var/lib/zookeeper/data",
         "health": "echo srvr | nc localhost 2181 || exit 1"},
        {"command": ["/etc/confluent/docker/run"], "volume": "/var/lib/kafka/data",
         "environment": {
             "KAFKA_BROKER_ID": "1", "KAFKA_ZOOKEEPER_CONNECT": "zookeeper:2181",
             "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://broker:29092,PLAINTEXT_HOST://localhost:9092",
             "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
             "KAFKA_INTER_BROKER_LISTENER_NAME": "PLAINTEXT", **ONE_REPLICA,
             "KAFKA_JMX_PORT": "9101", "KAFKA_JMX_HOSTNAME": "localhost", "KAFKA_HEAP_OPTS": "-Xmx512M"},
         "health": "cub zk-ready zookeeper:2181/new 20 && cub kafka-ready -b broker:29092 1 20 && cub kafka-ready 1 20 -z zookeeper:2181 && "
                   "! cub kafka-ready -b broker:29092 2 0 && dub wait broker 9092 5 && dub ensure KAFKA_BROKER_ID && ! dub ensure ABSENT && "
                   "kafka-topics --bootstrap-server broker:29092 --list"}],
    "cp-schema-registry, on one broker that has no transactions": [
        {"environment": {"ZOOKEEPER_CLIENT_PORT": "2181"}},
        {"environment": {"KAFKA_ZOOKEEPER_CONNECT": "zookeeper:2181", "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://kafka:9092", **ONE_REPLICA}},
        {"environment": {"SCHEMA_REGISTRY_HOST_NAME": "schema-registry", "SCHEMA_REGISTRY_KAFKASTORE_CONNECTION_URL": "zookeeper:2181",
                         "SCHEMA_REGISTRY_LISTENERS": "http://schema-registry:8081,http://localhost:8081",
                         "SCHEMA_REGISTRY_PORT": "tcp://127.0.0.2:8081"},
         "prints": "Server started, listening for requests", "health": REGISTRY_HEALTH}],
    "Testcontainers with cp-kafka": [
        {"command": ["sh", "-c", TESTCONTAINERS], "prints": "Transitioning from RECOVERY to RUNNING.\nKafka Server started",
         "environment": {"KAFKA_NODE_ID": "2000", "KAFKA_PROCESS_ROLES": "broker,controller", "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
                         "KAFKA_LISTENERS": "PLAINTEXT://0.0.0.0:9092,CONTROLLER://0.0.0.0:9094",
                         "KAFKA_CONTROLLER_QUORUM_VOTERS": "2000@localhost:9094"}}],
    "debezium/kafka": [
        {"image": "zookeeper"},
        {"command": ["start"], "environment": {"ZOOKEEPER_CONNECT": "zookeeper:2181", "ADVERTISED_HOST_NAME": "kafka", "NODE_ID": "4"},
         "volume": "/kafka/data",
         "health": "/docker-entrypoint.sh create-topic -p 2 made; /docker-entrypoint.sh list-topics | grep -qx made && test -d /kafka/data/4/made-1 "
                   "&& /kafka/bin/kafka-topics.sh --version"}],
    "cp-zookeeper and cp-kafka with three listeners": [
        {"environment": {"ZOOKEEPER_CLIENT_PORT": "2181", "ZOOKEEPER_SERVER_ID": "1", "ZOOKEEPER_SERVERS": "zoo1:2888:3888"}},
        {"environment": {
            "KAFKA_ADVERTISED_LISTENERS": "INTERNAL://kafka:19092,EXTERNAL://127.0.0.1:9092,DOCKER://localhost:29092",
            "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT,DOCKER:PLAINTEXT",
            "KAFKA_INTER_BROKER_LISTENER_NAME": "INTERNAL", "KAFKA_ZOOKEEPER_CONNECT": "zoo1:2181", "KAFKA_BROKER_ID": "1",
            "KAFKA_LOG4J_LOGGERS": "kafka.controller=INFO,state.change.logger=INFO", **ONE_REPLICA,
            "KAFKA_JMX_PORT": "9999"}}],
    "bitnami/zookeeper and bitnami/kafka": [
        {"environment": {"ALLOW_ANONYMOUS_LOGIN": "yes"}, "volume": "/bitnami/zookeeper",
         "command": ["/opt/bitnami/scripts/zookeeper/entrypoint.sh", "/opt/bitnami/scripts/zookeeper/run.sh"],
         "health": "/opt/bitnami/scripts/zookeeper/healthcheck.sh && echo mntr | nc localhost 2181 | grep zk_server_state"},
        {"environment": {"KAFKA_CFG_ZOOKEEPER_CONNECT": "zookeeper:2181", "ALLOW_PLAINTEXT_LISTENER": "yes",
                         "KAFKA_CFG_LISTENERS": "INTERNAL://:29092,EXTERNAL://:9092",
                         "KAFKA_CFG_ADVERTISED_LISTENERS": "INTERNAL://kafka:29092,EXTERNAL://localhost:9092",
                         "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP": "INTERNAL:PLAINTEXT,EXTERNAL:PLAINTEXT",
                         "KAFKA_CFG_INTER_BROKER_LISTENER_NAME": "INTERNAL", "KAFKA_CFG_GROUP_INITIAL_REBALANCE_DELAY_MS": "0"},
         "volume": "/bitnami/kafka", "health": "/opt/bitnami/kafka/bin/kafka-topics.sh --list --bootstrap-server localhost:9092"}],
    "wurstmeister/zookeeper and wurstmeister/kafka": [
        {"image": "zookeeper", "volume": "/opt/zookeeper-3.4.13/data",
         "health": "echo ruok | nc localhost 2181 | grep imok && test -d /opt/zookeeper-3.4.13/data/version-2"},
        {"environment": {"KAFKA_ADVERTISED_HOST_NAME": "localhost", "KAFKA_ZOOKEEPER_CONNECT": "zookeeper:2181",
                         "CUSTOM_INIT_SCRIPT": "export KAFKA_CREATE_TOPICS=made:2:1"},
         "command": ["start-kafka.sh"], "volume": "/kafka",
         "health": "bash -c '</dev/tcp/localhost/9092' && until kafka-topics.sh --bootstrap-server kafka:9092 --list | grep -qx made; "
                   "do sleep 0.05; done"}],
    "an image FROM zookeeper with a zoo.cfg of its own, and wurstmeister/kafka with a line of shell for the host name": [
        {"image": "zookeeper", "zoo.cfg": "dataDir=/data\nclientPort=2183\n", "volume": "/data", "health": "zkServer.sh status"},
        {"environment": {"HOSTNAME_COMMAND": "echo localhost", "KAFKA_ZOOKEEPER_CONNECT": "zookeeper:2183",
                         "KAFKA_LISTENERS": "INSIDE://:9094,OUTSIDE://:9092",
                         "KAFKA_ADVERTISED_LISTENERS": "INSIDE://kafka:9094,OUTSIDE://_{HOSTNAME_COMMAND}:9092",
                         "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT",
                         "KAFKA_INTER_BROKER_LISTENER_NAME": "INSIDE"}}],
    "zookeeper and cp-kafka": [
        {"environment": {"ZOO_MY_ID": "1", "ZOO_SERVERS": "server.1=zoo1:2888:3888;2182",
                         "ZOO_CFG_EXTRA": "reconfigEnabled=true standaloneEnabled=false"}, "command": ZOOKEEPER_COMMAND,
         "volume": "/data", "health": "zkServer.sh status | grep -x 'Mode: leader'"},
        {"environment": {"KAFKA_ZOOKEEPER_CONNECT": "zoo1:2182", "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:9092", **ONE_REPLICA}}],
}
SEND_AND_READ = """
    kafka-topics.sh --bootstrap-server localhost:9092 --create --if-not-exists --topic test
    echo hello | kafka-console-producer.sh --bootstrap-server localhost:9092 --topic test
    kafka-console-consumer.sh --bootstrap-server localhost:9092 --topic test --group readers --from-beginning --max-messages 1"""


def check_archive(checks, folder):
    """What scripts/image.sh writes is an archive that `docker load` takes, and both of its images have their layer."""
    archive = folder / "image.tar"
    made = subprocess.run([ROOT / "scripts/image.sh", "test/millrace:1", BIN, archive], capture_output=True, text=True, check=False)
    checks.equal("packed", made.returncode, 0) or print(made.stdout, made.stderr)
    with tarfile.open(archive) as image:
        image.extractall(folder)
    manifest = json.loads((folder / "manifest.json").read_text())
    checks.equal("its names", [entry["RepoTags"] for entry in manifest], [["test/millrace:1"], ["test/millrace:1-zookeeper"]])
    layer = hashlib.sha256((folder / "layer.tar").read_bytes()).hexdigest()
    configs = [json.loads((folder / entry["Config"]).read_text()) for entry in manifest]
    checks.equal("its layer", {config["rootfs"]["diff_ids"][0] for config in configs}, {f"sha256:{layer}"})
    return {"millrace": configs[0]["config"], "zookeeper": configs[1]["config"]}


def check_files(checks, root):
    size = int(subprocess.run(["du", "-sk", "--apparent-size", root], capture_output=True, text=True, check=True).stdout.split()[0])
    checks.check(f"{size // 1024} MiB unpacked", size <= LIMIT_KIB)
    paths = [path for path in root.rglob("*") if not path.is_symlink()]
    checks.equal("nothing gives rights", [str(path) for path in paths if path.stat().st_mode & 0o6000], [])
    checks.equal("not everybody may write", [str(path) for path in paths if path.stat().st_mode & 0o002 and path != root / "tmp"], [])
    check_sbom(checks, root)


def check_root_certificates(checks, root):
    """OpenSSL's default file has Debian's public authorities, and none that were added to the building machine."""
    public = [path.read_text().strip() for path in pathlib.Path("/usr/share/ca-certificates/mozilla").glob("*.crt")]
    bundle = root.run("cat", "/usr/lib/ssl/cert.pem").stdout
    checks.check("the public root certificates", bool(public) and all(certificate in bundle for certificate in public))
    checks.equal("and no others", bundle.count("BEGIN CERTIFICATE"), len(public))


def check_kerberos(checks, root):
    """The image has Kerberos, so it is Kerberos itself that misses the keytab."""
    settings = {"listeners": "SASL_PLAINTEXT://localhost:9092", "security.inter.broker.protocol": "SASL_PLAINTEXT",
                "sasl.kerberos.service.name": "kafka", "listener.name.sasl_plaintext.gssapi.sasl.jaas.config":
                    'com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true keyTab="/none" principal="kafka/localhost@TEST";'}
    words = [word for name, value in settings.items() for word in ("--override", f"{name}={value}")]
    shown = root.run("/opt/kafka/bin/millrace-broker", "/opt/kafka/config/server.properties", "--check-config", *words)
    checks.check("GSSAPI looks for the keytab", shown.returncode != 0 and "Key table file '/none' not found" in shown.stdout, shown.stdout)


def check_unused_data(checks, root, folder):
    """A broker that would start empty beside another directory's data stops, and has changed nothing."""
    (folder / "old").mkdir(parents=True)
    (folder / "old/meta.properties").write_text("version=0\nbroker.id=1\n")
    scripts = root.path / "docker-entrypoint-initdb.d"
    scripts.mkdir()
    (scripts / "once.sh").write_text("echo the script ran; export MILLRACE_IGNORE_DATA=/kafka\n")
    shown = root.run("/docker-entrypoint.sh", mounts=[(folder, "/kafka")], seconds=SECONDS,
                     environment={"PATH": "/usr/bin", "KAFKA_ZOOKEEPER_CONNECT": "localhost:2181"})
    shutil.rmtree(scripts)
    checks.check("an init script runs, and what it exports does not count", "the script ran" in shown.stdout and shown.returncode == 1, shown.stdout)
    checks.check("unused data stops the start", shown.returncode == 1 and "/kafka/old holds data" in shown.stdout, shown.stdout)
    checks.equal("the volume is as it was", [(path.name, path.stat().st_uid) for path in folder.iterdir()], [("old", 0)])


def check_interrupted_id(checks, root, folder):
    """A later start writes myid only if it is missing, so an empty one would stay."""
    folder.mkdir()
    shown = root.run("bash", "-c", "trap '' XFSZ; ulimit -f 0; exec /docker-entrypoint.sh", mounts=[(folder, "/var/lib/zookeeper/data")],
                     seconds=SECONDS, environment={"PATH": "/usr/bin", "ZOOKEEPER_CLIENT_PORT": "2181", "ZOOKEEPER_SERVER_ID": "1"})
    checks.check("a failed write of myid is reported, and leaves none",
                 shown.returncode == 1 and "myid" in shown.stdout and not (folder / "myid").exists(), shown.stdout)


class Case:
    """The services of one compose file."""

    def __init__(self, root, configs, services, folder):
        self.root, self.configs, self.services, self.folder = root, configs, services, folder
        self.running = []

    def environment(self, service):
        image = dict(pair.split("=", 1) for pair in self.configs[service.get("image", "millrace")]["Env"])
        return image | service.get("environment", {})

    def words(self, service):
        config = self.configs[service.get("image", "millrace")]
        return [*config["Entrypoint"], *service.get("command", config["Cmd"])]

    def own(self, service):
        return self.folder / str(self.services.index(service))

    def mounts(self, service):
        """What a container may write, and the names of the others."""
        own = self.own(service)
        mounts = [(own / "home", "/var/lib/millrace"), (own / "tmp", "/tmp"), (own / "conf", "/conf"), (own / "hosts", "/etc/hosts")]
        return mounts + ([(own / "volume", service["volume"])] if "volume" in service else [])

    def start(self):
        for service in self.services:
            own = self.own(service)
            shutil.copytree(self.root.path / "conf", own / "conf")
            (own / "hosts").write_text(HOSTS)
            if "zoo.cfg" in service:
                (own / "conf/zoo.cfg").write_text(service["zoo.cfg"])
            mounts = self.mounts(service)
            for here, _ in mounts:
                if not here.exists():
                    here.mkdir()
                if "user" in service and here.is_dir():
                    here.chmod(0o777)
            command = self.root.command(self.words(service), user=service.get("user", "0:0"), mounts=mounts, read_only=True)
            with open(own / "log", "wb") as log:
                self.running.append(subprocess.Popen(command, env=self.environment(service), stdout=log, stderr=log, cwd=own / "home"))

    def healthy(self, service, seconds=SECONDS):
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            shown = self.root.run("sh", "-c", service["health"], environment=self.environment(service), mounts=self.mounts(service))
            if shown.returncode == 0:
                return ""
        return f"the health check exits with status {shown.returncode}: {shown.stdout}"

    def owners(self):
        """Users who have written to the volumes."""
        return {path.stat().st_uid for name in ("home", "volume", "tmp") for path in self.folder.glob(f"*/{name}/*")}

    def logs(self):
        return "".join(log.read_text()[-1500:] for log in sorted(self.folder.glob("*/log")))

    def stop(self):
        """As an engine does: TERM to the first process of each container, the last service first."""
        codes = []
        for process in reversed(self.running):
            with contextlib.suppress(ProcessLookupError, FileNotFoundError):
                for child in pathlib.Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split():
                    os.kill(int(child), 15)
            codes.append(process.wait(SECONDS))
        return codes


def main():
    bare_machine.need_chroot()
    bare_machine.own_network()
    checks = Checks("image")
    with tempfile.TemporaryDirectory(prefix="image-") as name:
        folder = pathlib.Path(name)
        folder.chmod(0o755)
        configs = check_archive(checks, folder)
        root_folder = folder / "root"
        with tarfile.open(folder / "layer.tar") as layer:
            layer.extractall(root_folder, numeric_owner=True, filter="fully_trusted")
        check_files(checks, root_folder)
        root = bare_machine.Root(root_folder)
        (root_folder / "etc/hosts").write_text(HOSTS)
        shown = root.run("sh", "-c", "whoami; chown zookeeper /conf && touch /conf/zoo.cfg && rm /conf/zoo.cfg", user="1000:0")
        checks.equal("the user of the official image writes /conf", (shown.returncode, shown.stdout), (0, "zookeeper\n"))
        programs = ["millrace", "millrace-broker", "millrace-coordinator", "millrace-operator"]
        checks.equal("each name runs its own program", [root.run(name, "--version").stdout.split()[0] for name in programs], programs)
        statistics = [root.run("sh", "-c", f"MALLOC_CONF=stats_print:true {name} --version 2>&1").stdout for name in programs]
        checks.equal("only the operator runs without the allocator's caches", ["opt.tcache: false" in text for text in statistics],
                     [name == "millrace-operator" for name in programs])
        check_root_certificates(checks, root)
        check_kerberos(checks, root)
        check_unused_data(checks, root, folder / "unused")
        check_interrupted_id(checks, root, folder / "interrupted")
        for number, (what, services) in enumerate(CASES.items()):
            case = Case(root, configs, services, folder / f"case{number}")
            case.start()
            ill = [case.healthy(service) for service in services if "health" in service]
            read = root.run("bash", "-c", SEND_AND_READ, environment=case.environment(services[-1])).stdout
            codes = case.stop()
            ill += [service["prints"] for service in services if service.get("prints", "") not in (case.own(service) / "log").read_text()]
            checks.check(what, not any(ill) and "hello\n" in read and not any(codes) and case.owners() == {10001},
                         f"{ill} {read} {codes} {case.owners()}\n{case.logs()}")
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
