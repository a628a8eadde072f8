"""Operators as processes apart from the embedded API server, as in a real Kubernetes, and a proxy between them that can meddle."""
import concurrent.futures
import contextlib
import dataclasses
import http.client
import http.server
import json
import os
import pathlib
import re
import socket
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request

from harness.free_port import free_port
from harness.operator_cluster import Operator
from harness.servers.api_server import Server
from harness.waiting import eventually

GROUPS = {"leases": "/apis/coordination.k8s.io/v1", "poddisruptionbudgets": "/apis/policy/v1", "networkpolicies": "/apis/networking.k8s.io/v1",
          **dict.fromkeys(("pods", "services", "configmaps", "secrets", "persistentvolumeclaims", "events"), "/api/v1")}
CLIENTS = 32  # of in_parallel; each waits for its answer


def output_of(*command, text_in=None):
    return subprocess.run(command, input=text_in, text=True, stdout=subprocess.PIPE, timeout=300, check=True).stdout


class Api:
    """One namespace of the API server, without the cost of a kubectl for each call. Kinds go by their plural."""

    def __init__(self, address, space, programs):
        self.address, self.space, self.programs = address, space, programs
        self.own = threading.local()

    def call(self, method, path, body=None, form="application/json"):
        """None for what is not found."""
        for is_last in (False, True):
            if is_last or not hasattr(self.own, "connection"):  # the server closes idle ones
                self.own.connection = http.client.HTTPConnection(self.address, timeout=120)
            try:
                self.own.connection.request(method, path, body and json.dumps(body).encode(), {"Content-Type": form})
                answer = self.own.connection.getresponse()
                break
            except ConnectionError:
                if is_last:
                    raise
        text = answer.read()
        assert answer.status < 300 or answer.status == 404, f"{method} {path}: {text}"
        return json.loads(text) if answer.status < 300 else None

    def path(self, plural, name=""):
        return f"{GROUPS.get(plural, '/apis/millrace.dev/v1alpha1')}/namespaces/{self.space}/{plural}/{name}".rstrip("/")

    def get(self, plural, name):
        return self.call("GET", self.path(plural, name))

    def status(self, plural, name):
        return (self.get(plural, name) or {}).get("status", {})

    def items(self, plural):
        return self.call("GET", self.path(plural))["items"]

    def create(self, kind, name, **spec):
        made = {"apiVersion": "millrace.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec}
        assert self.call("POST", self.path(kind.lower() + "s"), made), f"{kind} is not served"

    def patch(self, plural, name, **spec):
        assert self.call("PATCH", self.path(plural, name), {"spec": spec}, "application/merge-patch+json"), f"there is no {name}"

    def delete(self, plural, name):
        self.call("DELETE", self.path(plural, name))

    def create_cluster(self, name, members=1, brokers=1):
        """An ensemble, a cluster and a pool, all of this name."""
        self.create("CoordinatorEnsemble", name, members=members)
        self.create("KafkaCluster", name, ensembleRef={"name": name})
        self.create("BrokerPool", name, clusterRef={"name": name}, replicas=brokers)

    def unsettled(self):
        """The resources that are not ready for their present spec, or roll."""
        return [f"{plural}/{one['metadata']['name']}" for plural in ("coordinatorensembles", "kafkaclusters", "brokerpools", "kafkatopics", "kafkausers")
                for one in self.items(plural) if not is_settled(one)]

    def wait_settled(self, seconds=120):
        try:
            eventually(lambda: not self.unsettled() or time.sleep(0.2), seconds, 0.1, what=f"all of {self.space} is ready")
        except AssertionError as error:
            told = [f"{name}: {self.status(*name.split('/')).get('conditions')}" for name in self.unsettled()[:10]]
            raise AssertionError("\n".join([str(error), *told])) from None

    def bootstrap(self, cluster):
        return self.status("kafkaclusters", cluster)["listeners"][0]["bootstrap"]

    def kcat(self, cluster, *words, text_in=None):
        return output_of("kcat", "-b", self.bootstrap(cluster), *words, text_in=text_in)

    def settings(self, cluster, entities):
        """Of all brokers, topics or users, as kafka-configs.sh prints them."""
        return output_of(self.programs / "kafka-configs.sh", "--bootstrap-server", self.bootstrap(cluster), "--describe", "--entity-type", entities)

    def topics(self, cluster):
        """The number of replicas of each partition, by topic."""
        told = json.loads(self.kcat(cluster, "-L", "-J"))["topics"]
        return {one["topic"]: [len(partition["replicas"]) for partition in one["partitions"]] for one in told}


def is_settled(resource):
    status = resource.get("status", {})
    return status.get("rollout", {}).get("phase", "Idle") == "Idle" and "deletionTimestamp" not in resource["metadata"] and any(
        (one["type"], one["status"], one.get("observedGeneration")) == ("Ready", "True", resource["metadata"]["generation"])
        for one in status.get("conditions", []))


def in_parallel(work, count):
    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(work, range(count)))


@dataclasses.dataclass
class Call:
    method: str
    path: str
    body: bytes
    form: str

    @property
    def is_watch(self):
        return "watch=" in self.path

    @property
    def is_write(self):
        """Of something else than a Lease or an Event."""
        return self.method != "GET" and not re.search(r"/leases|/events|dryRun=", self.path)


class Proxy(http.server.ThreadingHTTPServer):
    """Hands calls on to the API server. meddle(call) may take their place: it returns None to let one pass, (status, body) or
    (status, body, headers) as the answer, or DROP to close the connection."""

    DROP = (0, b"")
    daemon_threads = True
    request_queue_size = 128

    def __init__(self, upstream):
        super().__init__(("127.0.0.1", 0), Handler)
        self.upstream, self.address = upstream, f"127.0.0.1:{self.server_port}"
        self.meddle = lambda call: None
        self.calls = []
        self.watches = set()
        self.endings = 0  # calls of end_watches
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def send(self, call):
        connection = http.client.HTTPConnection(self.upstream, timeout=400)
        connection.request(call.method, call.path, call.body, {"Content-Type": call.form})
        return connection

    def end_watches(self):
        """Also those that have passed meddle and are still being handed on."""
        self.endings += 1
        for watch in list(self.watches):
            with contextlib.suppress(OSError):
                watch.shutdown(socket.SHUT_RDWR)


class Handler(http.server.BaseHTTPRequestHandler):
    def handle(self):
        with contextlib.suppress(OSError, http.client.HTTPException):  # one side has gone
            super().handle()

    def handle_any(self):
        call = Call(self.command, self.path, self.rfile.read(int(self.headers.get("content-length", 0))), self.headers.get("content-type", ""))
        self.server.calls.append(call)
        endings = self.server.endings
        instead = self.server.meddle(call)
        if instead is None:
            self.hand_on(call, endings)
        elif instead != Proxy.DROP:
            self.begin(instead[0], *instead[2:])
            self.wfile.write(instead[1])

    def begin(self, status, headers=None):
        self.send_response(status)
        for name, value in {"content-type": "application/json", **(headers or {})}.items():
            self.send_header(name, value)
        self.end_headers()

    def hand_on(self, call, endings):
        with contextlib.closing(self.server.send(call)) as upstream:
            link = upstream.sock
            if call.is_watch:
                self.server.watches.add(link)
            try:
                if call.is_watch and endings != self.server.endings:
                    return
                answer = upstream.getresponse()
                self.begin(answer.status)
                while piece := answer.read1(65536):
                    self.wfile.write(piece)
            finally:
                self.server.watches.discard(link)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = handle_any

    def log_message(self, *_):
        pass


class Running(subprocess.Popen):
    """An operator."""

    def __init__(self, command, **more):
        self.port = free_port()
        super().__init__([*command, f"--admin=127.0.0.1:{self.port}"], **more)

    def metric(self, name, *labels):
        """The sum of the series that have these texts among their labels; 0 while the operator does not listen."""
        with contextlib.suppress(OSError), urllib.request.urlopen(f"http://127.0.0.1:{self.port}/metrics", timeout=60) as page:
            return sum(float(line.split()[-1]) for line in page.read().decode().splitlines()
                       if re.match(rf"millrace_operator_{name}\b", line) and all(label in line for label in labels))
        return 0

    def count(self, kind, ready="true"):
        return self.metric("resources", f'kind="{kind}"', f'ready="{ready}"')


class Installation(contextlib.ExitStack):
    """The API server, with the definitions. All that was started ends with it; after a failure the operators' log is shown."""

    def __init__(self, binary, api_server, runs_pods=True):
        super().__init__()
        self.binary, self.api_server, self.runs_pods = pathlib.Path(binary).resolve(), api_server, runs_pods
        self.operators = []

    def __enter__(self):
        with contextlib.ExitStack() as failure:
            failure.push(self)
            self.folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="operator-apart-")))
            self.server = Server(self.api_server, self.folder)
            self.server.command[2:] = [str(self.binary.parent)] if self.runs_pods else []
            self.pods = Operator(None, self.folder / "state")
            self.callback(self.server.log.close)
            self.push(self.end)
            self.server.start()
            self.address = re.search(r"http://(\S+)", self.server.kubeconfig.read_text()).group(1)
            definitions = subprocess.run([self.binary, "--print-crds"], stdout=subprocess.PIPE, check=True).stdout
            for definition in definitions.split(b"---\n")[1:]:
                urllib.request.urlopen(urllib.request.Request(f"http://{self.address}/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
                                                              definition, {"Content-Type": "application/yaml"})).close()
            failure.pop_all()
        return self

    def end(self, error, *_):
        for process in filter(None, (*self.operators, self.server.process)):
            process.kill()
            process.wait()
        while self.pods.processes():  # one for each name, which several namespaces may have
            with contextlib.suppress(ProcessLookupError):
                self.pods.kill_all()
        if error and self.operators:
            sys.stderr.write((self.folder / "operator.log").read_text(errors="replace")[-6000:])

    def api(self, space="default"):
        made = Api(self.address, space, self.binary.parent)
        if space != "default":
            made.call("POST", "/api/v1/namespaces", {"metadata": {"name": space}})
        return made

    def proxy(self):
        made = Proxy(self.address)
        self.callback(made.server_close)
        self.callback(made.shutdown)
        return made

    def operator(self, *arguments, through=None, **variables):
        with open(self.folder / "operator.log", "ab") as log:
            self.operators.append(Running([self.binary, f"--server=http://{(through or self).address}", "--no-dns", *arguments],
                                          stderr=log, env={**os.environ, "TMPDIR": str(self.folder), **variables}))
        return self.operators[-1]
