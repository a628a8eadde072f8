"""The metrics that short-lived servers on the loopback interface serve."""
import contextlib
import dataclasses
import pathlib
import re
import subprocess
import sys
import tempfile
import time
import urllib.request

from harness.free_port import free_port
from harness.kafka_servers import Broker
from harness.zk_servers import Server

from reference_parts.inputs import output_of, sources
from reference_parts.markdown_text import code, prose, table

# The labels of the metrics that have no series on a healthy single server. All other labels are read from the series.
RARE_LABELS: dict[str, set[str]] = {
    "kafka_server_fetcherlagmetrics_consumerlag": {"clientId", "topic", "partition"},
    "kafka_server_sharegroupmetrics_deadletterqueuefailedproducerequests_total": {"group"},
    "kafka_server_sharegroupmetrics_deadletterqueuerecordcount_total": {"group"},
    "kafka_server_sharegroupmetrics_deadletterqueuetotalproducerequests_total": {"group"},
    "millrace_backup_all_read_timestamp_seconds": set(),
    "millrace_backup_key_info": {"fingerprint"},
    "millrace_backup_restorable_from_timestamp_seconds": set(),
    "millrace_backup_restorable_until_timestamp_seconds": set(),
    "millrace_backup_verified_timestamp_seconds": set(),
    "millrace_broker_link_topic_late_records": {"link", "topic", "state"},
    "millrace_backup_restore_done_bytes": {"restore", "topic"},
    "millrace_backup_restore_size_bytes": {"restore", "topic"},
    "millrace_backup_restore_state": {"restore", "state", "topic"},
    "millrace_backup_restore_time_left_seconds": {"restore", "topic"},
    "millrace_broker_log_damage_position_bytes": {"topic", "partition", "file"},
    "millrace_broker_retention_hold_compaction_bytes": set(),
    "millrace_broker_retention_hold_retention_bytes": set(),
    "millrace_broker_share_dead_letters_without_copy_total": {"group"},
    "quota_exceeded_error_per_namespace": {"key"}}
# The topic is never ready, and the ensemble has a node with a certificate.
RESOURCES = """
{apiVersion: millrace.dev/v1alpha1, kind: KafkaTopic, metadata: {name: t}, spec: {clusterRef: {name: absent}}}
---
{apiVersion: millrace.dev/v1alpha1, kind: BrokerPool, metadata: {name: p}, spec: {clusterRef: {name: absent}}}
---
{apiVersion: millrace.dev/v1alpha1, kind: CoordinatorEnsemble, metadata: {name: e}, spec: {members: 1, tls: Required}}
"""
WAIT_SECONDS = 20


@dataclasses.dataclass
class Metric:
    help: str
    type: str = "untyped"
    labels: set[str] | None = None  # None until a series has been seen.


def parse(page: str) -> dict[str, Metric]:
    metrics: dict[str, Metric] = {}
    for block in re.split(r"(?m)^# HELP ", page)[1:]:
        first, *lines = block.splitlines()
        name, _, text = first.partition(" ")
        metric = metrics[name] = Metric(text, labels=RARE_LABELS.get(name))
        for line in filter(None, lines):
            if line.startswith("# TYPE "):
                metric.type = line.split()[-1]
            else:
                metric.labels = (metric.labels or set()) | set(re.findall(r'[{,](\w+)="', line)) - {"quantile", "le"}
    return metrics


def scrape(port: int, root: pathlib.Path, program: str) -> dict[str, Metric]:
    """Waits until every metric has a series, and until every metric named millrace_PROGRAM_* in the program's source is served."""
    declared = set(re.findall(rf'"(millrace_{program}_\w*[a-z])"', "".join(sources(root, program).values())))
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    deadline = time.monotonic() + WAIT_SECONDS
    while True:
        try:
            with opener.open(f"http://127.0.0.1:{port}/metrics", timeout=WAIT_SECONDS) as response:
                metrics = parse(response.read().decode())
            missing = sorted({name for name in declared | set(metrics) if name not in metrics or metrics[name].labels is None})
            if metrics and not missing:
                return metrics
            problem = f"has no series of {missing}. Make {__file__} cause one, or add the metric to RARE_LABELS there"
        except OSError as error:
            problem = f"does not serve /metrics: {error}"
        if time.monotonic() > deadline:
            sys.exit(f"The {program} {problem}.")
        time.sleep(0.05)


def start_coordinator(binaries: pathlib.Path, scratch: pathlib.Path, cleanup: contextlib.ExitStack) -> tuple[str, int]:
    """Starts an ensemble of one, which also has the metrics of a leader. Returns its client address and its admin port."""
    port, data = free_port(), scratch / "coordinator/data"
    data.mkdir(parents=True)
    (data / "myid").write_text("1\n")
    server = Server([binaries / "millrace-coordinator"], data.parent, data, [
        "admin.enableServer=true", "admin.serverAddress=127.0.0.1", f"admin.serverPort={port}", "standaloneEnabled=false",
        "millrace.backup.enable=true", "millrace.backup.name=zoo", "millrace.backup.secret=sixteen characters",
        f"millrace.bucket.url=file://{data.parent}", "initLimit=10", "syncLimit=5", f"server.1=127.0.0.1:{free_port()}:{free_port()}"])
    cleanup.callback(server.kill)
    return server.start().address, port


def start_broker(binaries: pathlib.Path, scratch: pathlib.Path, coordinator: str, cleanup: contextlib.ExitStack) -> int:
    """Starts a broker with a SASL_SSL listener, a tiered topic, a backup, a consumer group and a link, which all add metrics.

    Returns its admin port.
    """
    store = scratch / "broker.pem"
    store.write_text(output_of("openssl", "req", "-x509", "-newkey", "ed25519", "-noenc", "-subj", "/CN=localhost", "-keyout", "-"))
    (scratch / "bucket").mkdir()
    plain = f"127.0.0.1:{free_port()}"
    broker = Broker([binaries / "millrace-broker"], scratch / "broker", coordinator, settings=[
        f"listeners=PLAINTEXT://{plain},SASL_SSL://127.0.0.1:{free_port()}", "ssl.keystore.type=PEM", f"ssl.keystore.location={store}",
        "sasl.enabled.mechanisms=PLAIN", "offsets.topic.num.partitions=1",
        "remote.log.storage.system.enable=true", f"millrace.bucket.url=file://{scratch}/bucket",
        "millrace.backup.enable=true", "millrace.backup.secret=only-for-this-page", "millrace.backup.interval.ms=200",
        'listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_a="a";'])
    cleanup.callback(broker.kill)
    broker.start()
    topic = ("--bootstrap-server", plain, "--topic", "t")
    output_of(binaries / "millrace", "topics", *topic, "--create", "--config", "remote.storage.enable=true")
    output_of(binaries / "millrace", "produce", *topic, stdin="one\n")
    output_of(binaries / "millrace", "consume", *topic, "--group", "g", "--from-beginning", "--max-messages", "1")
    source = Broker([binaries / "millrace-broker"], scratch / "source", f"{coordinator}/source")
    cleanup.callback(source.kill)
    source.start()
    output_of(binaries / "millrace", "topics", "--bootstrap-server", source.address, "--topic", "copied", "--create")
    output_of(binaries / "millrace", "link", "create", "l", "--bootstrap-server", plain, "--source", source.address, "--topics", "copied")
    return int(broker.admin_port)


def start_operator(binaries: pathlib.Path, scratch: pathlib.Path, cleanup: contextlib.ExitStack) -> int:
    port, manifest = free_port(), scratch / "resources.yaml"
    manifest.write_text(RESOURCES)
    operator = cleanup.enter_context(subprocess.Popen(
        [binaries / "millrace-operator", "--admin", f"127.0.0.1:{port}", "--local", scratch / "operator", "--apply", manifest],
        stderr=subprocess.DEVNULL))
    cleanup.callback(operator.terminate)  # SIGKILL would leave its pod running.
    return int(port)


def metric_table(metrics: dict[str, Metric]) -> str:
    return table(("Metric", "Type", "Labels", "Description"),
                 [(code(name), metric.type, ", ".join(map(code, sorted(metric.labels or ()))), prose(metric.help))
                  for name, metric in sorted(metrics.items())])


def regions(binaries: pathlib.Path, root: pathlib.Path) -> dict[str, str]:
    with tempfile.TemporaryDirectory() as directory, contextlib.ExitStack() as cleanup:
        scratch = pathlib.Path(directory)
        ports = {"operator": start_operator(binaries, scratch, cleanup)}
        address, ports["coordinator"] = start_coordinator(binaries, scratch, cleanup)
        ports["broker"] = start_broker(binaries, scratch, address, cleanup)
        served = {program: scrape(port, root, program) for program, port in ports.items()}
    shared = {name: metric for name, metric in served["broker"].items() if all(name in metrics for metrics in served.values())}
    own = {program: {name: metric for name, metric in metrics.items() if name not in shared} for program, metrics in served.items()}
    return {name: metric_table(metrics) for name, metrics in {"shared": shared, **own}.items()}
