"""examples/registry.yaml, as its users meet it. The same steps run on the embedded API server and on a real Kubernetes."""
import base64
import contextlib
import http.client
import json
import socket
import ssl
import subprocess
import tempfile

from harness.paths import ROOT
from harness.waiting import eventually

EXAMPLE = ROOT / "examples" / "registry.yaml"
REPLICAS = ("demo-registry-0", "demo-registry-1")
PODS = {*REPLICAS, "demo-console", "demo-main-0", "zoo-coordinator-1"}
VIEWER = "viewer:a-password-for-the-console"
PRODUCE = ('file=$(mktemp); printf %s "$1" >"$file"; printf "$2" | "$3" --bootstrap-server "$4" --topic orders --producer.config "$file"; '
           'status=$?; rm "$file"; exit $status')


class RegistryScenario:
    """space has the methods kubectl, get, items and patch for the namespace `name`. run(*words) runs a command where the brokers can
    be reached, and producer is the path of kafka-console-producer.sh there."""

    def __init__(self, space, name, run, producer, patience):
        self.space, self.name, self.run, self.producer, self.patience = space, name, run, producer, patience

    def steps(self):
        return [("apply", self.apply), ("logins", self.check_logins), ("console", self.decode), ("certificates", self.use_certificates),
                ("stop", self.stop), ("start", self.start)]

    def wait(self, what, holds):
        return eventually(holds, self.patience, 0.2, what=what, ignore=(OSError, http.client.HTTPException))

    def wait_reason(self, kind, name, reason, condition="Ready"):
        def holds():
            found = self.space.get(kind, name)
            return any((one["type"], one["reason"], one["observedGeneration"]) == (condition, reason, found["metadata"]["generation"])
                       for one in found.get("status", {}).get("conditions", []))

        try:
            self.wait(f"{kind} {name} says {reason}", holds)
        except AssertionError as error:
            raise AssertionError(f"{error}: {self.space.get(kind, name).get('status')}") from None

    def wait_serving(self):
        self.wait_reason("kcl", "demo", "RegistryServing", "Registry")
        self.wait_reason("kafkaschemas", "orders-value", "Registered")
        self.wait_reason("kafkausers", "shop", "Ready")
        self.wait_reason("ktp", "orders", "InSync")
        self.wait_reason("kcl", "demo", "ConsoleServing", "Console")

    def secret(self, name, entry):
        return base64.b64decode(self.space.get("secret", name)["data"][entry]).decode()

    def ask(self, pod, path, login, body=None, *, key=None):
        """Calls a pod under the name of its Service, which does not resolve on this machine. Returns the status and the text.
        key is a KafkaUser whose certificate is presented."""
        is_registry = pod in REPLICAS
        host, port = (f"demo-registry.{self.name}.svc", 8081) if is_registry else (pod, 8080)
        address = (self.space.get("pod", pod) or {}).get("status", {}).get("podIP")
        if not address:
            raise ConnectionRefusedError(f"{pod} has no address")
        headers = {"Content-Type": "application/json"}
        if login:
            headers["Authorization"] = login if login.startswith("Bearer ") else "Basic " + base64.b64encode(login.encode()).decode()
        with contextlib.closing(http.client.HTTPConnection(host, port)) as connection:
            trusted = self.secret("demo-cluster-ca-cert", "ca.crt") if is_registry else self.secret("web", "tls.crt")
            context = ssl.create_default_context(cadata=trusted)
            if key:
                with tempfile.NamedTemporaryFile("w", encoding="ascii") as file:
                    print(self.secret(key, "user.key"), self.secret(key, "user.crt"), sep="\n", file=file, flush=True)
                    context.load_cert_chain(file.name)
            connection.sock = context.wrap_socket(socket.create_connection((address, port), 40), server_hostname=host)
            connection.request("POST" if body else "GET", path, body and json.dumps(body), headers)
            answer = connection.getresponse()
            return answer.status, answer.read().decode()

    def create_console_secrets(self):
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=web", "-keyout", "key", "-out", "crt",
                            "-addext", "subjectAltName=DNS:demo-console,DNS:schemas.example.org"],
                           cwd=folder, check=True, capture_output=True)
            self.space.kubectl("create", "secret", "tls", "web", f"--key={folder}/key", f"--cert={folder}/crt")
        self.space.kubectl("create", "secret", "generic", "viewers", f"--from-literal=logins={VIEWER}")

    def apply(self):
        self.create_console_secrets()
        self.space.kubectl("apply", "-f", EXAMPLE)
        self.space.patch("kcl", "demo", {"spec": {"console": {"service": {"loginSecretName": "viewers", "tlsSecretName": "web"}}}})
        self.wait_serving()
        assert self.space.get("kcl", "demo")["status"]["registry"]["url"].startswith("https://")

    def check_logins(self):
        """Each replica registers a new version, so one of them forwards it to the other."""
        shop = "shop:" + self.secret("shop", "password")
        for pod, kind in zip(REPLICAS, ("int", "long"), strict=True):
            for login in (None, "shop:mistyped", "millrace-operator:mistyped"):
                assert self.ask(pod, "/subjects", login)[0] == 401, login
            schema = {"schema": json.dumps(kind)}
            assert self.ask(pod, "/subjects/money/versions", shop, schema)[0] == 403
            answer = self.ask(pod, "/subjects/orders-key/versions", shop, schema)
            assert answer[0] == 200, answer
            assert "FULL" in self.ask(pod, "/config/orders-value", shop)[1]

    def decode(self):
        settings = {"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512", "ssl.truststore.type": "PEM",
                    "sasl.jaas.config": self.secret("shop", "sasl.jaas.config"),
                    "ssl.truststore.certificates": self.secret("demo-cluster-ca-cert", "ca.crt").replace("\n", "\\n")}
        schema_id = self.space.get("kafkaschemas", "orders-value")["status"]["id"]
        record = b"\0" + schema_id.to_bytes(4, "big") + b"\x06tea\x54\n"
        self.run("bash", "-c", PRODUCE, "-", "".join(f"{key}={value}\n" for key, value in settings.items()),
                 "".join(f"\\x{byte:02x}" for byte in record), self.producer,
                 self.space.get("kcl", "demo")["status"]["listeners"][0]["bootstrap"])
        self.wait_decoded()

    def wait_decoded(self):
        """Only the referenced schema has the name cents."""
        self.wait("the console decodes the record", lambda: "cents" in self.ask("demo-console", "/api/records?topic=orders", VIEWER)[1])

    def shake_hands(self, host, trusted):
        with socket.create_connection((self.space.get("pod", REPLICAS[0])["status"]["podIP"], 8081), 40) as connection:
            ssl.create_default_context(cadata=trusted).wrap_socket(connection, server_hostname=host).close()

    def add_key_user(self):
        rights = {"acls": [{"resource": {"type": "topic", "name": "orders"}, "operations": ["Read", "Write"]}]}
        self.space.kubectl("apply", "-f", "-", text_in=json.dumps({
            "apiVersion": "millrace.dev/v1alpha1", "kind": "KafkaUser", "metadata": {"name": "till"},
            "spec": {"clusterRef": {"name": "demo"}, "authentication": {"type": "tls"}, "authorization": rights}}))
        self.wait_reason("kafkausers", "till", "Ready")

    def use_certificates(self):
        """A certificate whose Secret is missing restarts nothing. Then each replica registers for a caller with a certificate."""
        self.add_key_user()
        before = self.uids("pods")
        self.space.patch("kcl", "demo", {"spec": {"registry": {"certificate": {"secretName": "mistyped"}}}})
        self.wait_reason("kcl", "demo", "RegistryStarting", "Registry")
        self.wait_reason("kcl", "demo", "Serving")
        assert self.uids("pods") == before and self.ask(REPLICAS[0], "/subjects", None, key="till")[0] == 401
        self.space.patch("kcl", "demo", {"spec": {"registry": {
            "certificate": {"secretName": "web"}, "clientCertificates": True, "alternativeNames": ["other.example.org"]}}})
        self.wait_serving()
        self.shake_hands("schemas.example.org", self.secret("web", "tls.crt"))
        self.shake_hands("other.example.org", self.secret("demo-cluster-ca-cert", "ca.crt"))
        for pod, kind in zip(REPLICAS, ("float", "double"), strict=True):
            schema = {"schema": json.dumps(kind)}
            assert self.ask(pod, "/subjects/money/versions", None, schema, key="till")[0] == 403
            answer = self.ask(pod, "/subjects/orders-key/versions", None, schema, key="till")
            assert answer[0] == 200, answer
            assert "millrace_registry_ready 1" in self.ask(pod, "/metrics", None)[1]

    def uids(self, *kinds):
        return {one["metadata"]["uid"] for kind in kinds for one in self.space.items(kind)}

    def pods(self):
        return {pod["metadata"]["name"] for pod in self.space.items("pods")} & PODS

    def stop(self):
        kept = self.uids("pvc", "services", "clusternodes")
        self.space.patch("kcl", "demo", {"spec": {"stopped": True}})
        for kind, name in (("kcl", "demo"), ("cens", "zoo"), ("bpl", "main"), ("ktp", "orders"), ("kafkausers", "shop"),
                           ("kafkaschemas", "money")):
            self.wait_reason(kind, name, "ClusterStopped")
        assert not self.pods(), self.pods()
        assert self.uids("pvc", "services", "clusternodes") == kept

    def start(self):
        """All pods start with new certificates, and the operator gets a new password."""
        self.space.kubectl("delete", "secret", "demo-main-0-tls", "demo-registry-tls", "zoo-coordinator-1-tls")
        self.space.patch("kcl", "demo", {"spec": {"stopped": None}})
        self.wait_serving()
        self.wait_decoded()
