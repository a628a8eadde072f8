"""The commands of docs/kubernetes/links.md on examples/two-sites.yaml, with clients between them: a link, a failover while the source is
down, and the way back. It runs on the embedded API server and on a real Kubernetes."""
import base64
import json
import pathlib
import re

from harness.waiting import eventually

ROOT = pathlib.Path(__file__).resolve().parents[3]
EXAMPLE = ROOT / "examples" / "two-sites.yaml"
MECHANISMS = {"east": "SCRAM-SHA-256", "west": "PLAIN"}


def lines(word, count):
    return [f"{word} {number}" for number in range(count)]


class LinkScenario:
    """A subclass provides shell(script) and tool(site, properties, program, option, *words, text_in). Both return the output, and raise
    if the command fails."""

    def __init__(self, kubectl, patience):
        self.run_kubectl, self.patience = kubectl, patience
        self.blocks = re.findall(r"```sh\n(.*?)```", (ROOT / "docs" / "kubernetes" / "links.md").read_text(encoding="utf-8"), re.DOTALL)
        self.functions = ""

    def steps(self):
        return [("apply", self.apply), ("link", self.link), ("changed-secret", self.change_secret), ("failover", self.fail_over),
                ("way-back", self.go_back), ("delete", self.delete)]

    def type_block(self):
        block = self.blocks.pop(0)
        self.shell(self.functions + block)
        self.functions += "".join(re.findall(r"(?ms)^\w+\(\) \{.*?^\}\n", block))

    def kubectl(self, site, *words, text_in=None):
        return self.run_kubectl("--namespace", site, *words, text_in=text_in).stdout

    def get(self, site, *words):
        return json.loads(self.kubectl(site, "get", *words, "-o", "json"))

    def patch(self, site, name, **spec):
        self.kubectl(site, "patch", name, "--type=merge", "-p", json.dumps({"spec": spec}))

    def entry(self, site, secret, key):
        return base64.b64decode(self.get(site, "secret", secret)["data"][key]).decode()

    def wait(self, holds, what):
        return eventually(holds, self.patience, 0.3, what=what)

    def wait_reason(self, site, name, reason):
        """Returns the status, once it has this reason for the present spec."""
        seen = []

        def holds():
            found = self.get(site, name)
            seen[:] = found["status"].get("conditions", [])
            current = ("Ready", reason, found["metadata"]["generation"])
            return any((one["type"], one["reason"], one["observedGeneration"]) == current for one in seen) and found["status"]

        try:
            return self.wait(holds, f"{name} in {site} says {reason}")
        except AssertionError as error:
            raise AssertionError(f"{error}: {seen}") from None

    def client(self, site, program, option, *words, text_in=None):
        settings = {"security.protocol": "SASL_SSL", "sasl.mechanism": MECHANISMS[site], "ssl.truststore.type": "PEM",
                    "sasl.jaas.config": self.entry(site, "till", "sasl.jaas.config"),
                    "ssl.truststore.certificates": self.entry(site, "shop-cluster-ca-cert", "ca.crt")}
        properties = "".join(key + "=" + value.replace("\n", "\\n") + "\n" for key, value in settings.items())
        address = self.get(site, "kcl/shop")["status"]["listeners"][0]["bootstrap"]
        return self.tool(site, properties, program, option, "--bootstrap-server", address, *words, text_in=text_in)

    def write(self, site, records):
        self.client(site, "kafka-console-producer.sh", "--producer.config", "--topic", "orders", text_in="\n".join(records) + "\n")

    def read(self, site, count, *words):
        """Returns offsets and values."""
        printed = self.client(site, "kafka-console-consumer.sh", "--consumer.config", "--topic", "orders", "--max-messages", str(count),
                              "--timeout-ms", "60000", "--property", "print.offset=true", *words)
        return [(int(offset), value) for offset, value in re.findall(r"Offset:(\d+)\t(.*)", printed)]

    def read_all(self, site, count):
        return self.read(site, count, "--partition", "0", "--offset", "earliest")

    def read_in_group(self, site, count):
        return [value for _, value in self.read(site, count, "--group", "billing", "--from-beginning")]

    def committed(self, site):
        printed = self.client(site, "kafka-consumer-groups.sh", "--command-config", "--describe", "--group", "billing")
        return re.findall(r"billing +orders +0 +(\d+)", printed)

    def apply(self):
        self.run_kubectl("apply", "-f", EXAMPLE)
        for site in MECHANISMS:
            self.wait_reason(site, "kcl/shop", "Serving")
            self.wait_reason(site, "kus/till", "Ready")
        self.wait_reason("east", "ktp/orders", "InSync")

    def link(self):
        self.write("east", lines("first", 10))
        assert self.read_in_group("east", 4) == lines("first", 4)
        self.type_block()
        self.type_block()
        assert self.read_all("west", 10) == list(enumerate(lines("first", 10)))
        self.wait(lambda: self.get("west", "clk/from-east")["status"].get("lagRecords") == 0, "the status shows no lag")
        self.wait(lambda: self.committed("west") == ["4"], "the offset of the group is copied")
        topics = [{"apiVersion": "millrace.dev/v1alpha1", "kind": "KafkaTopic", "metadata": {"name": name},
                   "spec": {"clusterRef": {"name": "shop"}, "config": {"segment.bytes": 10_000_000}}}
                  for name in ("orders", "orders-later")]
        self.kubectl("west", "apply", "-f", "-", text_in=json.dumps({"apiVersion": "v1", "kind": "List", "items": topics}))
        assert self.wait_reason("west", "ktp/orders", "Mirrored")["driftSummary"] == "segment.bytes"
        self.wait_reason("west", "ktp/orders-later", "WaitingForLink")

    def change_secret(self):
        """The source gets a new password, and then the link's Secret does."""
        before = self.get("west", "clk/from-east")["status"]["settingsVersion"]
        version = self.get("east", "kus/link")["status"]["passwordVersion"]
        self.kubectl("east", "delete", "secret", "link")
        self.wait(lambda: self.get("east", "kus/link")["status"]["passwordVersion"] != version, "the source has another password")
        password = self.entry("east", "link", "password")
        self.kubectl("west", "patch", "secret", "east-login", "--type=merge", "-p", json.dumps({"stringData": {"password": password}}))
        self.wait(lambda: self.get("west", "clk/from-east")["status"]["settingsVersion"] != before, "the link has the new password")
        self.write("east", lines("second", 2))
        assert [value for _, value in self.read_all("west", 12)[10:]] == lines("second", 2)
        shown = self.kubectl("west", "get", "clk,kcl,pods,configmaps,events", "-o", "json")
        assert password not in shown and self.entry("west", "shop-password-encoder", "secret") not in shown

    def fail_over(self):
        """The source has records that were not copied. It is down, and the link's Secret is gone."""
        self.patch("west", "clk/from-east", state="Paused")
        self.wait_reason("west", "clk/from-east", "LinkPaused")
        self.write("east", lines("lost", 3))
        self.patch("east", "kcl/shop", paused=True)
        self.kubectl("east", "wait", "--for=condition=Paused", "kcl/shop")
        self.kubectl("east", "delete", "pods", "-l", "millrace.dev/role=broker", "--grace-period=1")
        self.kubectl("west", "delete", "secret", "east-login")
        self.type_block()
        assert "lagRecords" not in self.wait_reason("west", "clk/from-east", "FailedOver")
        self.write("west", lines("third", 5))
        assert self.read_in_group("west", 10) == lines("first", 10)[4:] + lines("second", 2) + lines("third", 2)
        assert self.wait_reason("west", "ktp/orders", "InSync")["adoptedConfig"]["retention.ms"] == "1209600000"
        self.wait_reason("west", "ktp/orders-later", "InSync")
        self.kubectl("west", "delete", "ktp/orders-later")

    def go_back(self):
        self.patch("east", "kcl/shop", paused=False)
        self.wait_reason("east", "kcl/shop", "Serving")
        self.type_block()
        self.wait(lambda: "set aside 3 offsets" in str(self.wait_reason("east", "clk/from-west", "LinkRefused")), "the tail is counted")
        assert [value for _, value in self.read_all("east", 15)[12:]] == lines("lost", 3)
        self.type_block()
        self.wait_reason("east", "ktp/orders", "Mirrored")
        self.type_block()
        assert self.read_all("east", 17) == self.read_all("west", 17)
        self.write("east", lines("fourth", 1))
        assert self.read_in_group("east", 4) == lines("third", 5)[2:] + lines("fourth", 1)
        self.wait_reason("east", "ktp/orders", "InSync")

    def delete(self):
        self.type_block()
        assert not self.blocks, "the page has a block that no step runs"
        assert len(self.read_all("west", 17)) == 17
