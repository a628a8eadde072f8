#!/usr/bin/env python3
"""TLS and SASL of a single coordinator: with kazoo, with bytes by hand, with our tools and with our broker.

Usage: coordinator_security.py BIN_DIRECTORY [java]. With java, the server is Java's, and what both have in common is checked.
Needs kazoo and pure-sasl (tests/requirements.txt); exit 77 (skipped) without them.
"""
import contextlib
import http.client
import json
import logging
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import urllib.error
import urllib.request

from harness.free_port import free_port
from harness.kafka_servers import Broker, Checks
from harness.waiting import eventually, holds_within
from harness.zk_client import AUTH_FAILED, CREATE, EXISTS, GET, GET_ACL, WHO_AM_I, Client, acl, create, read, text, word
from harness.zk_security import SASL_PROVIDER, STORE_PASSWORD, Authority, jaas_file
from harness.zk_servers import SKIPPED, Server, java_command, java_jars, java_logging

try:
    import puresasl  # noqa: F401
    from kazoo.client import KazooClient
    from kazoo.exceptions import InvalidACLError, NoAuthError
    from kazoo.security import make_acl
except ImportError:
    print("skipped: kazoo or pure-sasl is not installed")
    sys.exit(SKIPPED)

SASL, NO_AUTH, LOGIN_REQUIRED = 102, -102, -124
USERS = {"alice": "alice-secret", "bob": "böb-secret", "root": "root-secret", "kafka": "kafka-secret"}


def raises(error, action):
    try:
        action()
    except error:
        return True
    return False


def gets_no_session(connect):
    try:
        with connect() as client:
            return client.open() is None
    except OSError:
        return True


class Rig:
    def __init__(self, binaries, folder, is_java):
        self.binaries, self.folder, self.is_java = binaries, folder, is_java
        self.checks = Checks("coordinator_security")
        self.ca = Authority(folder / "ca")
        self.own, self.carol, self.boss = (self.ca.issue(name) for name in ("server", "carol", "boss"))
        self.jaas = jaas_file(folder / "server.jaas", Server={f"user_{name}": password for name, password in USERS.items()})
        self.secure = free_port()
        self.server = None

    @contextlib.contextmanager
    def serving(self, name, *settings):
        login = f"-Djava.security.auth.login.config={self.jaas}"
        command = [str(self.binaries / "millrace-coordinator"), login]
        if self.is_java:
            command = java_command(java_jars(), "org.apache.zookeeper.server.quorum.QuorumPeerMain", login, java_logging(self.folder, "INFO"))
        self.server = Server(command, self.folder / name, self.folder / name / "data", [
            SASL_PROVIDER, "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory", f"secureClientPort={self.secure}",
            *self.ca.settings("ssl.", self.own), "superUser=root", "X509AuthenticationProvider.superUser=CN=boss", *settings])
        failures = self.checks.failures
        try:
            yield self.server.start()
            if not self.is_java:
                log = self.server.log_text(1 << 24)
                self.checks.check("no password is in the log", not any(secret in log for secret in [STORE_PASSWORD, *USERS.values()]))
        finally:
            self.server.kill()
            if self.checks.failures > failures:
                print(self.server.log_text())

    def logs(self, piece):
        return self.is_java or holds_within(lambda: piece in self.server.log_text(1 << 20))

    @contextlib.contextmanager
    def kazoo(self, user=None):
        login = user and {"mechanism": "DIGEST-MD5", "username": user, "password": USERS[user]}
        client = KazooClient(self.server.address, sasl_options=login)
        client.start(30)
        try:
            yield client
        finally:
            client.stop()
            client.close()

    def tool(self, *words, **variables):
        done = subprocess.run([self.binaries / words[0], *map(str, words[1:])], capture_output=True, text=True, timeout=60,
                              stdin=subprocess.DEVNULL, env={**os.environ, **variables})
        return done.returncode, done.stdout + done.stderr

    def login_flag(self, user, password=None):
        file = jaas_file(self.folder / f"{user}.jaas", Client={"username": user, "password": password or USERS[user]})
        return f"-Djava.security.auth.login.config={file}"

    def kafka_tls_lines(self):
        return ["zookeeper.ssl.client.enable=true", "zookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty",
                f"zookeeper.ssl.keystore.location={self.carol.with_suffix('.p12')}", f"zookeeper.ssl.keystore.password={STORE_PASSWORD}",
                f"zookeeper.ssl.truststore.location={self.ca.file}"]


def entries(client, path):
    return [(entry.perms, entry.id.scheme, entry.id.id) for entry in client.get_acls(path)[0]]


def sasl_users(rig):
    checks = rig.checks
    with rig.kazoo("alice") as alice, rig.kazoo("root") as root, rig.kazoo() as nobody:
        alice.create("/alice", b"hers", acl=[make_acl("auth", "", all=True)])
        checks.equal("auth stands for the SASL user", entries(alice, "/alice"), [(31, "sasl", "alice")])
        checks.check("who has not logged in may not read it", raises(NoAuthError, lambda: nobody.get("/alice")))
        checks.equal("superUser may", root.get("/alice")[0], b"hers")
        root.create("/root", acl=[make_acl("auth", "", all=True)])
        checks.equal("being the super user is no entry of a list", entries(root, "/root"), [(31, "sasl", "root")])
        checks.check("one user is not another", raises(NoAuthError, lambda: alice.get("/root")))
        for scheme, name in ("sasl", "a@b@c"), ("x509", "no name"):
            checks.check(f"{name} is no id of {scheme}",
                         raises(InvalidACLError, lambda: nobody.create("/bad", acl=[make_acl(scheme, name, all=True)])))
    with Client(rig.server.port) as client:
        client.open()
        checks.check("the challenge has ZooKeeper's realm", b'realm="zk-sasl-md5"' in client.ask(SASL, text(b""))[2])
        checks.equal("nonsense in place of a response is refused", client.ask(SASL, text(b'username="alice'))[1:], (AUTH_FAILED, text(None)))
        checks.check("and the connection is closed", client.closed())


def certificates(rig):
    checks = rig.checks
    with rig.ca.client(rig.secure, rig.carol) as carol, rig.ca.client(rig.secure, rig.boss) as boss, Client(rig.server.port) as plain:
        for client in carol, boss, plain:
            client.open()
        checks.check("the subject is the identity", text("x509") + text("CN=carol") in carol.ask(WHO_AM_I)[2])
        carol.ask(CREATE, create("/carol", entries=[(31, "auth", "")]))
        checks.check("auth stands for it", carol.ask(GET_ACL, text("/carol"))[2].startswith(acl([(31, "x509", "CN=carol")])))
        checks.equal("a plain client may not read that node", plain.ask(GET, read("/carol"))[1], NO_AUTH)
        checks.equal("the super user of x509 may", boss.ask(GET, read("/carol"))[1], 0)
    with rig.ca.client(rig.secure, rig.carol) as client:
        client.raw(b"ruok")
        checks.equal("a four-letter word over TLS", client.exactly(4), b"imok")
    stranger = Authority(rig.folder / "other-ca").issue("boss")
    checks.check("no session without a certificate", gets_no_session(lambda: rig.ca.client(rig.secure)))
    checks.check("nor with one of another authority", gets_no_session(lambda: rig.ca.client(rig.secure, stranger)))
    checks.check("nor in plain text", gets_no_session(lambda: Client(rig.secure)))
    checks.check("the log says why", rig.logs("TLS handshake failed"))


def bad_handshakes(rig):
    checks = rig.checks
    checks.check("no TLS on the plain port", gets_no_session(lambda: rig.ca.client(rig.server.port, rig.carol)))
    checks.check("the log says where it is", rig.logs("needs secureClientPort"))
    with contextlib.ExitStack() as stack:
        for hello in [b"", b"\x16", b"\x16\x03\x01\x02\x00\x01\x00", b"\x16\x03\x01\xff\xff" + bytes(70_000)] * 25:
            stack.enter_context(Client(rig.secure)).raw(hello)
        with rig.ca.client(rig.secure, rig.carol) as carol:
            checks.check("broken handshakes keep nobody out", carol.open() is not None)
    with Client(rig.server.port) as client:
        client.open()
        checks.equal("a huge token is refused", client.ask(SASL, text(bytes(500_000)))[1], AUTH_FAILED)
    checks.check("failed handshakes are counted", "zk_unsuccessful_handshake\t0\n" not in word(rig.server.port, "mntr"))
    checks.check("conf shows the secure port", f"secureClientPort={rig.secure}\n" in word(rig.server.port, "conf"))
    with rig.kazoo("bob") as bob:
        checks.check("a password beyond ASCII, as pure-sasl hashes it", bob.exists("/") is not None)


def subject_at(rig, port):
    with rig.ca.client(port, rig.carol) as client:
        return client.socket.getpeercert()["subject"][0][0][1]


def renew(rig, name):
    rig.ca.issue(name).with_suffix(".p12").replace(rig.own.with_suffix(".p12"))


def renewal(rig):
    with rig.ca.client(rig.secure, rig.carol) as before:
        before.open()
        renew(rig, "renewed")
        rig.checks.check("a renewed certificate is used without a restart", holds_within(lambda: subject_at(rig, rig.secure) == "renewed", 30, 0.1))
        rig.checks.equal("and open connections stay", before.ask(EXISTS, read("/"))[1], 0)


def tools(rig):
    checks, plain, secure = rig.checks, rig.server.address, f"localhost:{rig.secure}"
    code, shown = rig.tool("zkCli.sh", "-server", plain, "get", "/alice", CLIENT_JVMFLAGS=rig.login_flag("alice"))
    checks.check("zkCli.sh logs in", code == 0 and "hers" in shown, shown)
    code, shown = rig.tool("zkCli.sh", "-server", plain, "ls", "/", CLIENT_JVMFLAGS=rig.login_flag("alice", "wrong"))
    checks.check("and fails with a wrong password", code == 1 and "AuthFailed" in shown, shown)
    checks.check("the log names the user", rig.logs("the password of user 'alice' is wrong"))
    properties = ["zookeeper.client.secure=true", *rig.ca.settings("zookeeper.ssl.", rig.carol)]
    file = rig.folder / "client.properties"
    file.write_text("\n".join(properties))
    code, shown = rig.tool("zkCli.sh", "-server", secure, "-client-configuration", file, "whoami", JVMFLAGS=rig.login_flag("alice"))
    checks.check("-client-configuration, with a login", "x509: CN=carol" in shown and "sasl: alice" in shown, shown)
    file.write_text("\n".join(rig.kafka_tls_lines()))
    code, shown = rig.tool("zookeeper-shell.sh", secure, "-zk-tls-config-file", file, "getAcl", "/carol")
    checks.check("-zk-tls-config-file", code == 0 and "CN=carol" in shown, shown)
    code, shown = rig.tool("zkCli.sh", "-server", plain, "ls", "/", JVMFLAGS=f"-Djava.security.auth.login.config={rig.folder}/absent")
    checks.check("zkCli.sh does without a JAAS file that it cannot read", code == 0 and "without a SASL login" in shown, shown)
    code, shown = rig.tool("zkCli.sh", "-server", plain, "whoami", ZOO_ENABLE_AUTH="yes", ZOO_CLIENT_USER="alice",
                           ZOO_CLIENT_PASSWORD=USERS["alice"])
    checks.check("and logs in by the variables of bitnami/zookeeper", "sasl: alice" in shown, shown)
    only_secure = rig.folder / "status.cfg"
    only_secure.write_text(f"dataDir={rig.folder}\nsecureClientPort={rig.secure}\n")
    code, shown = rig.tool("zkServer.sh", "status", only_secure, CLIENT_JVMFLAGS=" ".join(f"-D{line}" for line in properties))
    checks.check("zkServer.sh status on the secure port", "Client SSL: true" in shown and "Mode: standalone" in shown, shown)


def required_login(rig):
    checks = rig.checks
    with rig.kazoo("alice") as alice:
        checks.check("a user of SASL is served", alice.exists("/") is not None)
    with rig.ca.client(rig.server.port, rig.carol) as carol:
        carol.open()
        checks.equal("so is a certificate, on the unified port", carol.ask(EXISTS, read("/"))[1], 0)
    with rig.ca.client(rig.secure) as client:
        client.open()
        checks.equal("clientAuth=want lets in without one, to no avail", client.ask(EXISTS, read("/"))[1], LOGIN_REQUIRED)
    with Client(rig.server.port) as client:
        client.open()
        checks.equal("a plain client is told why not", client.ask(CREATE, create("/x"))[1], LOGIN_REQUIRED)
        checks.check("and closed", client.closed())
    with Client(rig.server.port) as client:
        client.open()
        client.ask(SASL, text(b""))
        checks.equal("a failed login is not forgiven where one is required", client.ask(SASL, text(b"x"))[1], LOGIN_REQUIRED)


def bitnami_broker(rig):
    """On a server that requires a login and has TLS on its client port."""
    variables = ["KAFKA_ZOOKEEPER_PROTOCOL=SASL_SSL", "KAFKA_ZOOKEEPER_USER=kafka", f"KAFKA_ZOOKEEPER_PASSWORD={USERS['kafka']}",
                 f"KAFKA_ZOOKEEPER_TLS_TRUSTSTORE_FILE={rig.ca.file}"]
    broker = Broker([shutil.which("env"), *variables, str(rig.binaries / "millrace-broker")], rig.folder / "bitnami",
                    f"localhost:{rig.secure}/bitnami", 0, ["zookeeper.set.acl=true"])
    try:
        broker.start()
        with rig.kazoo("root") as root:
            rig.checks.check("a broker takes TLS and its login from the variables of bitnami/kafka",
                             (31, "sasl", "kafka") in entries(root, "/bitnami/brokers"))
    finally:
        broker.kill()


def without_trust_store(rig):
    file = rig.folder / "untrusting.cfg"
    file.write_text(f"dataDir={rig.folder}\nsecureClientPort=0\nssl.keyStore.location={rig.own}\n")
    code, shown = rig.tool("millrace-coordinator", "--check-config", file)
    rig.checks.check("the system's authorities do not vouch for clients", code == 2 and "ssl.trustStore.location" in shown, shown)


def admin_server(rig, port):
    def status(command, identity, scheme="https", **headers):
        request = urllib.request.Request(f"{scheme}://localhost:{port}/commands/{command}", headers=headers)
        try:
            with urllib.request.urlopen(request, timeout=20, context=rig.ca.context(identity)) as answer:
                return answer.status if command != "ruok" else json.load(answer)["command"]
        except urllib.error.HTTPError as error:
            return error.code
        except (OSError, http.client.HTTPException):
            return None

    if not rig.is_java:
        rig.checks.equal("an open root gives no snapshot to who would not be served",
                         [status("snapshot", rig.carol, Authorization=login) for login in ("ip", "digest any:body")], [403, 403])
    with rig.kazoo("alice") as alice:
        alice.set_acls("/", [make_acl("x509", "CN=carol", all=True), make_acl("world", "anyone", read=True)])
    rig.checks.equal("the AdminServer has TLS, wants a certificate, and has no plain HTTP",
                     [status("ruok", rig.carol), status("ruok", None), status("ruok", None, "http")], ["ruok", None, None])
    rig.checks.equal("a certificate is the login for a snapshot",
                     [status("snapshot", who, Authorization="x509") for who in (rig.own, rig.carol)], [403, 200])
    if not rig.is_java:
        renew(rig, "for-admin")
        rig.checks.check("the AdminServer takes a renewed certificate", holds_within(lambda: subject_at(rig, port) == "for-admin", 30, 0.1))


def forgiven_login(rig):
    with Client(rig.server.port) as client:
        client.open()
        client.ask(SASL, text(b""))
        rig.checks.equal("allowSaslFailedClients: no token, no error", client.ask(SASL, text(b"x"))[1:], (0, text(None)))
        rig.checks.equal("and the client goes on as nobody", client.ask(GET, read("/alice"))[1], NO_AUTH)


def kafka_znodes(rig):
    checks, chroot = rig.checks, f"localhost:{rig.secure}/kafka"
    login = rig.login_flag("kafka")
    file = rig.folder / "zk-tls.properties"
    file.write_text("\n".join(rig.kafka_tls_lines()))
    broker = Broker([str(rig.binaries / "millrace-broker")], rig.folder / "broker", chroot, 0, [*rig.kafka_tls_lines(), "zookeeper.set.acl=true"])
    broker.command = [shutil.which("env"), f"KAFKA_OPTS={login}", *broker.command]
    try:
        broker.start()
        rig.tool("kafka-topics.sh", "--bootstrap-server", broker.address, "--create", "--topic", "t")
        rig.tool("kafka-configs.sh", "--bootstrap-server", broker.address, "--alter", "--entity-type", "users", "--entity-name", "u",
                 "--add-config", "producer_byte_rate=1000000")
        rig.tool("kafka-acls.sh", "--authorizer-properties", f"zookeeper.connect={chroot}", "--zk-tls-config-file", file, "--add",
                 "--allow-principal", "User:u", "--topic", "t", KAFKA_OPTS=login)
        prefixed = rig.folder / "authorizer.properties"
        prefixed.write_text("\n".join(f"authorizer.{line}" for line in rig.kafka_tls_lines()))
        for words in ["--zk-tls-config-file", prefixed], [f"--authorizer-properties={line}" for line in rig.kafka_tls_lines()]:
            _, shown = rig.tool("kafka-acls.sh", "--authorizer-properties", f"zookeeper.connect={chroot}", *words, "--list")
            checks.check(f"kafka-acls.sh takes TLS from {words[-1]}", "principal=User:u" in shown, shown)
        owners, reader = {(31, "sasl", "kafka"), (31, "x509", "CN=carol")}, {(1, "world", "anyone")}
        everybody = {(31, "world", "anyone")}
        with rig.kazoo("root") as root:
            def lists(path="/kafka"):
                return {path: set(entries(root, path)), **{k: v for name in root.get_children(path) for k, v in lists(f"{path}/{name}").items()}}

            def unusual(usual):
                return {path.removeprefix("/kafka"): found for path, found in lists().items() if found != usual}

            eventually(lambda: root.exists("/kafka/brokers/topics/t/partitions/0/state"))
            eventually(lambda: root.exists("/kafka/cluster/millrace_history"), what="the last znode that the broker creates")
            checks.check("kafka-acls.sh writes over TLS", root.exists("/kafka/kafka-acl/Topic/t") is not None)
            protected = {"/consumers": everybody, "/config/users": owners, "/config/users/u": owners, "/config/brokers": owners}
            protected.update({"/delegation_token/tokens": owners} if root.exists("/kafka/delegation_token/tokens") else {})
            checks.equal("zookeeper.set.acl: the broker owns every znode, and all may read but credentials", unusual(owners | reader), protected)
            for way, usual, others in ("unsecure", everybody, {}), ("secure", owners | reader, protected):
                code, shown = rig.tool("zookeeper-security-migration.sh", f"--zookeeper.acl={way}", "--zookeeper.connect", chroot,
                                       "--zk-tls-config-file", file, KAFKA_OPTS=login)
                checks.equal(f"zookeeper-security-migration.sh: {way}", (code and shown, unusual(usual)), (0, others))
        code, shown = rig.tool("zookeeper-security-migration.sh", "--zookeeper.acl=unsecure", "--zookeeper.connect",
                               f"{rig.server.address}/kafka", KAFKA_OPTS=rig.login_flag("alice"))
        checks.check("another user cannot open them", code == 1 and "Insufficient permission" in shown, shown)
        broker.kill()
        broker.command[1] = f"KAFKA_OPTS={rig.login_flag('kafka', 'wrong')}"
        broker.spawn()
        checks.equal("a broker whose login is refused ends", broker.process.wait(60), 5)
    finally:
        broker.kill()


def main(binaries, kind="ours"):
    logging.disable(logging.CRITICAL)
    if kind == "java" and java_jars() is None:
        return SKIPPED
    with tempfile.TemporaryDirectory(prefix="coordinator-security-") as folder:
        rig = Rig(pathlib.Path(binaries).resolve(), pathlib.Path(folder), kind == "java")
        with rig.serving("open", "allowSaslFailedClients=false"):
            for part in [sasl_users, certificates, tools, kafka_znodes, *([] if rig.is_java else [bad_handshakes, renewal])]:
                part(rig)
        with rig.serving("open", "allowSaslFailedClients=true"):
            forgiven_login(rig)
        admin = free_port()
        with rig.serving("closed", "enforce.auth.enabled=true", "enforce.auth.schemes=sasl,x509", "allowSaslFailedClients=true",
                         "client.portUnification=true", "ssl.clientAuth=want", "admin.enableServer=true", f"admin.serverPort={admin}",
                         "admin.forceHttps=true", "admin.needClientAuth=true", *rig.ca.settings("ssl.quorum.", rig.own)):
            required_login(rig)
            bitnami_broker(rig)
            admin_server(rig, admin)
        without_trust_store(rig)
        return rig.checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
