#!/usr/bin/env python3
"""What the operator keeps to itself: its files, its local directory, its embedded API server and the tree of an ensemble.

Usage: operator_privacy.py BIN. The test of other users needs root.
"""
import contextlib
import json
import os
import pathlib
import shlex
import shutil
import signal
import socket
import stat
import subprocess
import sys
import tempfile
import unittest
import urllib.error
import urllib.request

from harness.cluster_life import READY_SECONDS
from harness.operator_cluster import SKIPPED, Cluster, Operator
from harness.unchecked import report_unchecked
from harness.waiting import eventually

BIN = pathlib.Path(sys.argv[1]).resolve()
SECRET = "not-for-strangers"
NOBODY = 65534
PROVIDERS = "org.apache.kafka.common.config.provider."
SECURITY = "org.apache.kafka.common.security."
SECRETS = "/api/v1/namespaces/default/secrets"

# Sends the request on standard input to a port of loopback. "close" ends the connection without waiting for the response.
CLIENT = """
import encodings.idna, os, socket, sys
os.setuid(int(sys.argv[4]))  # after the imports, because this user may be unable to read Python's files
with socket.create_connection((sys.argv[1], int(sys.argv[2])), 10) as link:
    link.sendall(sys.stdin.buffer.read())
    if sys.argv[3] != "close":
        sys.stdout.buffer.write(link.makefile("rb").read())
"""


def resource(kind, name, **spec):
    return {"kind": kind, "metadata": {"name": name}, "spec": spec}


def provider(name, value):
    return {"config.providers": "p", "config.providers.p.class": PROVIDERS + name, "num.partitions": value}


def mode_of(path):
    return stat.S_IMODE(path.stat().st_mode)


class InDirectory(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="privacy-")))


class IsolatedCheck(InDirectory):
    """The settings name a pipe without a writer, so a check that opened it would never end."""

    def setUp(self):
        super().setUp()
        self.pipe = self.folder / "pipe"
        os.mkfifo(self.pipe)

    def check(self, program, settings):
        file = self.folder / "settings"
        file.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        return subprocess.run([BIN / program, "--check-config", "--isolated", file], capture_output=True, text=True, timeout=20,
                              env={"TOKEN": SECRET}, check=False)

    def expect(self, program, base, accepted, refused):
        for settings in accepted:
            with self.subTest(settings):
                done = self.check(program, base | settings)
                self.assertEqual(done.returncode, 0, done.stderr)
        for key, value in refused.items():
            with self.subTest(key):
                done = self.check(program, base | accepted[0] | {key: value})
                self.assertEqual(done.returncode, 2, done.stderr)
                self.assertIn(key, done.stderr)

    def test_broker(self):
        pipe = self.pipe
        server = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        server.setblocking(False)
        tls = {"listeners": "PLAINTEXT://:9092,SSL://:9093"}
        own = "listener.name.sasl_plaintext.oauthbearer.sasl."
        oauth = {"listeners": "PLAINTEXT://:9092,SASL_PLAINTEXT://:9093", "sasl.enabled.mechanisms": "OAUTHBEARER",
                 own + "jaas.config": SECURITY + "oauthbearer.OAuthBearerLoginModule required;",
                 own + "server.callback.handler.class": SECURITY + "oauthbearer.OAuthBearerValidatorCallbackHandler"}
        self.expect("millrace-broker", {"zookeeper.connect": "localhost:2181"}, [
            provider("FileConfigProvider", f"${{p:{pipe}:key}}"),
            provider("DirectoryConfigProvider", f"${{p:{self.folder}:pipe}}"),
            provider("EnvVarConfigProvider", "${p:TOKEN}"),
            {"millrace.admin.ssl.keystore.location": pipe, "millrace.admin.ssl.truststore.location": pipe},
            {"zookeeper.ssl.client.enable": "true", "zookeeper.ssl.truststore.location": pipe},
            {"zookeeper.ssl.client.enable": "true", "zookeeper.ssl.keystore.location": pipe},
            tls | {"ssl.keystore.location": pipe},
            tls | {"millrace.ssl.crl.location": pipe},
            # These are complete only with the value that the check skips.
            tls | {"ssl.keystore.key": "${p:KEY}", "ssl.keystore.certificate.chain": "certificate"},
            tls | {"ssl.keystore.location": "${p:STORE}"},
            tls | {"password.encoder.secret": "${p:SECRET}"},
            {"zookeeper.connect": "${p:CONNECT}"},
            oauth | {"sasl.oauthbearer.jwks.endpoint.url": f"file://{pipe}"},
            oauth | {"sasl.oauthbearer.jwks.endpoint.url": f"http://127.0.0.1:{server.getsockname()[1]}/keys"},
        ], {"log.retention.hours": "never", "zookeeper.set.acl": "true"})
        self.assertRaises(BlockingIOError, server.accept)

    def test_coordinator(self):
        pipe = self.pipe
        os.mkfifo(self.folder / "myid")
        os.mkfifo(self.folder / "settings.dynamic.next")
        tls = {"secureClientPort": 2281, "ssl.keyStore.type": "PEM", "ssl.keyStore.location": pipe}
        self.expect("millrace-coordinator", {"dataDir": self.folder, "clientPort": 2181}, [
            {"java.security.auth.login.config": pipe},
            {"dynamicConfigFile": pipe},
            {"reconfigDir": self.folder},
            tls,
            tls | {"ssl.keyStore.passwordPath": pipe},
            tls | {"ssl.trustStore.type": "PEM", "ssl.trustStore.location": pipe, "ssl.crl.location": pipe},
        ], {"tickTime": "soon", "minSessionTimeout": 10_000_000})


class LocalMode(InDirectory):
    def start(self, mode=None):
        """Starts an operator, in a directory that exists with this mode if one is given."""
        directory = self.folder / "cluster"
        if mode is not None:
            directory.mkdir()
            directory.chmod(mode)
        operator = Operator(BIN / "millrace-operator", directory)
        self.addCleanup(operator.kill_all)
        operator.start()
        cluster = Cluster(operator)
        eventually(lambda: cluster.kubectl("get", "cens,kcl,bpl", check=False).returncode == 0, READY_SECONDS, 0.1,
                   what="the definitions are there")
        return directory, cluster

    def test_check_reads_no_file_of_the_operator(self):
        (self.folder / "token").write_text(SECRET)
        _, cluster = self.start()
        config = provider("DirectoryConfigProvider", f"${{p:{self.folder}:token}}") | {"log.retention.hours": "never"}
        cluster.apply(resource("BrokerPool", "main", clusterRef={"name": "demo"}, replicas=1),
                      resource("KafkaCluster", "demo", coordinator={"connect": "localhost:2181"}, config=config))
        self.assertIn("log.retention.hours", cluster.wait_reason("kcl", "demo", "ConfigRefused")["message"])
        self.assertNotIn(SECRET, cluster.kubectl("get", "kcl,bpl,events", "-o", "json").stdout)

    def test_directory_of_an_earlier_release_becomes_private(self):
        directory, _ = self.start(0o755)
        self.assertEqual(mode_of(directory), 0o700)

    def test_shared_directory_keeps_its_mode(self):
        directory, _ = self.start(0o1777)
        self.assertEqual(mode_of(directory), 0o1777)
        self.assertEqual({mode_of(path) for path in directory.iterdir() if path.is_dir()}, {0o700})

    def test_api_server_refuses_other_users(self):
        if os.getuid() != 0:
            report_unchecked("requests of other users, because that needs root")
            self.skipTest("only root can act as another user")
        directory, cluster = self.start()
        port = (directory / "api-server.url").read_text().strip().rsplit(":", 1)[1]

        def post(name, user, host="127.0.0.1", ending="wait"):
            body = json.dumps({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}})
            request = (f"POST {SECRETS} HTTP/1.1\r\nHost: 127.0.0.1:{port}\r\nConnection: close\r\n"
                       f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n{body}")
            return subprocess.run([sys.executable, "-c", CLIENT, host, port, ending, str(user)], input=request, cwd="/",
                                  capture_output=True, text=True, timeout=20, check=True).stdout

        refusal = post("foreign", NOBODY)
        self.assertIn("403", refusal.splitlines()[0])
        self.assertIn(f"the client runs as user {NOBODY}", refusal)
        # The kernel may report a closed socket as root's. The server sees this request only after the close.
        pid = int((directory / "operator.pid").read_text())
        with stopped(pid):
            post("closed", NOBODY, ending="close")
        self.assertIn("201", post("own", 0).splitlines()[0])
        if os.path.exists("/proc/net/tcp6"):  # as Java connects
            self.assertIn("201", post("mapped", 0, "::ffff:127.0.0.1").splitlines()[0])
        self.assertFalse({"foreign", "closed"} & {secret["metadata"]["name"] for secret in cluster.items("secrets")})

    def test_admin_port_keeps_the_tree(self):
        _, cluster = self.start()
        wish = {"admin.snapshot.enabled": "true"}
        cluster.apply(resource("CoordinatorEnsemble", "closed", members=1, networkPolicyPeers=[], config=wish),
                      resource("CoordinatorEnsemble", "plain", members=1),
                      resource("CoordinatorEnsemble", "backed-up", members=1, config=wish))
        for name, has_snapshot in (("closed", False), ("plain", False), ("backed-up", True)):
            eventually(lambda name=name: cluster.ready("cens", name), READY_SECONDS, 0.1, what=f"{name} is ready")
            self.assertEqual(cluster.get("cens", name)["status"]["usedIds"], [1])
            admin = f"http://{cluster.get('pod', name + '-coordinator-1')['status']['podIP']}:8080"
            self.assertEqual(ask(admin + "/metrics")[0], 200)
            status, snapshot = ask(admin + "/commands/snapshot")
            self.assertEqual(status == 200, has_snapshot, name)
            self.assertEqual(b"admin.snapshot.enabled" in snapshot, not has_snapshot, name)
            self.assertIn(b"admin.restore.enabled", ask(admin + "/commands/restore", b"x")[1])


class DirectoryOption(InDirectory):
    def test_empty_directory_is_named(self):
        for command in ("up", "status", "down", "dev"):
            done = subprocess.run([BIN / "millrace", command, "--dir", ""], cwd=self.folder, capture_output=True, text=True,
                                  timeout=20, check=False)
            self.assertEqual(done.returncode, 2, done.stderr)
            self.assertIn("--dir is empty", done.stderr)

    def test_hints_quote_the_directory(self):
        name = "it's a $dir"
        file = self.folder / "ensemble.yaml"
        file.write_text("apiVersion: millrace.dev/v1alpha1\nkind: CoordinatorEnsemble\nmetadata:\n  name: zoo\nspec:\n  members: 1\n")
        hints = []
        with subprocess.Popen([BIN / "millrace", "up", "--dir", name, file], cwd=self.folder, stdout=subprocess.PIPE, text=True) as up:
            try:
                for line in up.stdout:
                    hints += [shlex.split(line.split("--dir")[1])] if "--dir" in line else []
                    if "Ctrl-C" in line:
                        break
            finally:
                up.terminate()
                up.communicate()
        self.assertEqual(hints, [[name], [name]])
        self.assertEqual(mode_of(self.folder / name), 0o700)


@contextlib.contextmanager
def stopped(pid):
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def ask(url, body=None):
    """Status and body of the response to a client that has made up its credentials."""
    request = urllib.request.Request(url, body, {"Authorization": "digest any:thing"})
    try:
        with urllib.request.urlopen(request, timeout=20) as response:
            return response.status, response.read()
    except urllib.error.HTTPError as refusal:
        return refusal.code, refusal.read()


if __name__ == "__main__":
    if shutil.which("kubectl") is None:
        print("skipped: kubectl is not installed")
        sys.exit(SKIPPED)
    unittest.main(argv=[sys.argv[0], *sys.argv[2:]])
