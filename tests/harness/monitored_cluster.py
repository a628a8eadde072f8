"""The quickstart's cluster with a Prometheus that scrapes it as the chart's PodMonitors say."""
import itertools
import math
import re

from harness.manifests.dashboard_panels import BOARDS, filled
from harness.manifests.helm_chart import MONITORING, by_kind, find_helm
from harness.paths import ROOT
from harness.servers.prometheus import Prometheus
from harness.waiting import eventually, holds_within

SECONDS = 120
# These depend on the machine that runs the test.
MAY_HOLD = {"MillraceDiskFilling", "MillraceCoordinatorSlowDisk", "MillraceBrokerBusy"}
# The series of these alerts exist only while a segment is damaged, a resource is not ready or blocked, or a certificate is in use.
# broker_damage.py, operator_access.py and unit tests check them.
WITHOUT_SERIES = {"MillraceSegmentDamaged", "MillraceResourceNotReady", "MillraceCertificateExpiring", "MillraceCertificateExpiresToday",
                  "MillraceVolumeCannotGrow", "MillracePoolCannotScale"}
# The quickstart has no cluster link. link_views.py checks the expressions that have this prefix.
OF_LINKS = "millrace_broker_link_"
# Nor has it a bucket. tier_views.py checks the expressions that match this.
OF_TIER = re.compile("millrace_broker_tier_|brokertopicmetrics_(build)?remote")
# Nor a registry. operator_registry.py checks the expressions that match this.
OF_REGISTRY = re.compile('millrace_registry_|kind="Registry"')
# backup_views.py checks the expressions that have this prefix.
OF_BACKUP, OF_ENSEMBLE_BACKUP = "millrace_backup_", "millrace_coordinator_backup_"


def job_of(monitor, endpoint, pods):
    """The scrape job that the Prometheus Operator makes of a PodMonitor's endpoint, with the discovery of pods done here."""
    targets = []
    for pod in pods:
        meta = pod["metadata"]
        ports = [port["containerPort"] for port in pod["spec"]["containers"][0].get("ports", []) if port["name"] == endpoint["port"]]
        if ports and monitor["spec"]["selector"]["matchLabels"].items() <= meta["labels"].items():
            labels = {f"__meta_kubernetes_pod_{part}_" + re.sub(r"\W", "_", name): value
                      for part in ("label", "annotation") for name, value in meta.get(part + "s", {}).items()}
            labels |= {"__meta_kubernetes_pod_name": meta["name"], "pod": meta["name"], "namespace": meta["namespace"]}
            targets.append({"targets": [f"{pod['status']['podIP']}:{ports[0]}"], "labels": labels})
    return {"job_name": f"{monitor['metadata']['name']}/{endpoint['port']}", "static_configs": targets,
            "tls_config": {"insecure_skip_verify": endpoint.get("tlsConfig", {}).get("insecureSkipVerify", False)},
            "relabel_configs": [{key.replace("Label", "_label"): value for key, value in rule.items()} for rule in endpoint["relabelings"]]}


def queries_of(board):
    for variable in board["templating"]["list"]:
        if variable["type"] == "query":
            yield filled(re.sub(r"label_values\((.*)}, (\w+)\)", r'\1,\2!=""}', variable["query"]))
    # A list of the highest values leaves out zeros, which are data here.
    yield from (filled(re.sub(r"^(topk.*) > 0\)$", r"\1)", target["expr"])) for panel in board["panels"] for target in panel["targets"])


def series_of(rule):
    """Lists of labels aside, the words that are neither functions nor operators, with their matchers."""
    bare = re.sub(r'\b(by|on) \(.*?\)|\[\w+\]|\b(and|or|unless)\b|"\w+", "\$1", "\w+"', "", rule["expr"])
    return re.findall(r"\b[a-z_]+\b(?! *\()(?:{.*?})?", bare)


class Monitored:
    def __init__(self, operator, cluster, port):
        self.operator, self.cluster, self.port = operator, cluster, port
        self.chart = by_kind(find_helm(), *MONITORING)
        self.rules = self.chart["PrometheusRule"][0]["spec"]["groups"][0]["rules"]
        self.retention = itertools.count(10**9)

    def start(self):
        self.cluster.kubectl("apply", "-f", ROOT / "examples" / "quickstart.yaml")
        for kind, name in (("cens", "zoo"), ("bpl", "brokers"), ("ktp", "demo")):
            eventually(lambda: self.cluster.ready(kind, name), SECONDS, 0.1, what=f"{kind} {name} is ready")

    def jobs(self):
        own = self.chart["Deployment"][0]["spec"]["template"]
        own["metadata"] |= {"name": "operator", "namespace": "ops"}
        own["spec"]["containers"][0]["ports"][0]["containerPort"] = self.port
        pods = [*self.cluster.items("pods"), {**own, "status": {"podIP": "127.0.0.1"}}]
        return [job_of(one, endpoint, pods) for one in self.chart["PodMonitor"] for endpoint in one["spec"]["podMetricsEndpoints"]]

    def load(self):
        """Work for every role: records, a commit, an error, a changed setting."""
        self.cluster.kcat("-P", "-t", "demo", text_in="record\n" * 100)
        self.cluster.kcat("-G", "readers", "-X", "auto.offset.reset=earliest", "-c", "50", "demo")
        self.cluster.kcat("-L", "-t", "not a name")
        self.cluster.patch("ktp", "demo", {"spec": {"config": {"retention.ms": str(next(self.retention))}}})

    def check(self, prometheus):
        empty = {query for board in BOARDS.values() for query in queries_of(board)}
        empty |= {"sum(up) == 7", *(series for rule in self.rules if rule["alert"] not in WITHOUT_SERIES for series in series_of(rule))}
        empty = {query for query in empty if not OF_TIER.search(query) and not OF_REGISTRY.search(query)
                 and not any(prefix in query for prefix in (OF_LINKS, OF_BACKUP, OF_ENSEMBLE_BACKUP))}
        print(f"{len(empty)} expressions")

        def all_have_data():
            self.load()
            empty.difference_update([query for query in empty if any(map(math.isfinite, prometheus.values(query)))])
            return not empty
        assert holds_within(all_have_data, SECONDS, 1), "without data:\n" + "\n".join(sorted(empty)) + "\n" + prometheus.log_text()
        for rule in self.rules:
            if rule["alert"] not in MAY_HOLD:
                eventually(lambda: prometheus.values(f"absent({rule['expr']})") == [1], SECONDS, 0.1, what=f"{rule['alert']} does not hold")

    def scrape(self):
        prometheus = Prometheus(self.operator.directory.parent / "prometheus", self.jobs())
        try:
            self.check(prometheus)
        finally:
            prometheus.stop()
