#!/usr/bin/env python3
"""SASL on two brokers that log in at each other by SCRAM: librdkafka, kafka-python, our tools and single frames. Then three
brokers with SASL_SSL and the authorizer.

Usage: broker_sasl.py BIN_DIRECTORY
"""
import contextlib
import os
import pathlib
import re
import ssl
import struct
import sys
import tempfile
import time

import kafka

from harness import rdkafka
from harness.clients.kafka_python_tokens import Tokens
from harness.free_port import free_port
from harness.kafka_servers import Checks, require
from harness.kafka_wire import API_VERSIONS, Wire, array, fetch, text
from harness.sasl_cluster import PACKAGE, Provider, client_file, created_token, jaas, mechanism_line, openssl, run, sasl_broker
from harness.secure_cluster import MECHANISM, SecureCluster
from harness.waiting import eventually, holds_within
from harness.zk_servers import Server

METADATA = 3, 1, array([])
UNSUPPORTED_MECHANISM, BAD_STATE, LOGIN_FAILED = 33, 34, 58
INVALID_REQUEST, POLICY_VIOLATION, THROTTLED = 42, 44, 89
SCRAMS = "SCRAM-SHA-256", "SCRAM-SHA-512"
checks = Checks("broker_sasl")


class Cluster:
    def __init__(self, stack, binaries):
        self.binaries = pathlib.Path(binaries)
        self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="broker-sasl-")))
        self.provider = Provider(self.folder)
        self.zookeeper = Server([self.binaries / "millrace-coordinator"], self.folder / "zk", self.folder / "zk/data", [])
        stack.callback(self.zookeeper.kill)
        self.zookeeper.start()
        made = run(self.binaries / "kafka-configs.sh", "--zookeeper", self.zookeeper.address, "--alter", "--user", "broker",
                   "--add-config", "SCRAM-SHA-512=[password=broker-secret]")
        checks.check("a credential is stored before any broker runs", "entity: user-principal 'broker'." in made.stdout, made)
        settings = ["sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
                    "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512", "delegation.token.secret.key=key-secret",
                    "delegation.token.expiry.check.interval.ms=200", "connection.failed.authentication.delay.ms=50",
                    mechanism_line("PLAIN", "sasl.jaas.config", jaas("PLAIN", user_ann="ann-secret", user_bob="bob-secret")),
                    mechanism_line("PLAIN", "connections.max.reauth.ms", 3600000),
                    mechanism_line("SCRAM-SHA-512", "sasl.jaas.config", jaas("SCRAM-SHA-512", username="broker", password="broker-secret")),
                    *self.provider.broker_lines()]
        self.brokers = [sasl_broker(self.binaries / "millrace-broker", self.folder, self.zookeeper.address, i, settings) for i in (0, 1)]
        self.add_tls(self.brokers[0])
        for broker in self.brokers:
            stack.callback(broker.kill)
            broker.start()
        self.first = self.brokers[0]
        self.ann = client_file(self.folder, "ann", "PLAIN", username="ann", password="ann-secret")
        self.bob = client_file(self.folder, "bob", "PLAIN", username="bob", password="bob-secret")

    def add_tls(self, broker):
        """A third listener, with SASL_SSL on network threads. Its users are in a JAAS file, named where many tutorials name it."""
        self.pem, port = self.folder / "broker.pem", free_port()
        self.tls = f"localhost:{port}"
        self.pem.write_bytes(openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "-",
                                     "-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:localhost"))
        (self.folder / "jaas.conf").write_text(f"tls.KafkaServer {{ {jaas('PLAIN', user_tim='tim-secret')} }};\n"
                                               f"KafkaClient {{ {jaas('PLAIN', username='tim', password='tim-secret')} }};\n")
        os.environ.pop("KAFKA_OPTS", None)
        os.environ["KAFKA_HEAP_OPTS"] = f"-Xmx1G -Djava.security.auth.login.config={self.folder}/jaas.conf"
        for line, more in enumerate((f",TLS://127.0.0.1:{port}", f",TLS://{self.tls}", ",TLS:SASL_SSL")):
            broker.settings[line] += more
        broker.settings += ["listener.name.tls.sasl.enabled.mechanisms=PLAIN,SASL_SSL", "ssl.keystore.type=PEM", f"ssl.keystore.location={self.pem}",
                            "num.network.threads=1"]

    def tool(self, name, *words, user=None, broker=0):
        return run(self.binaries / f"kafka-{name}.sh", "--bootstrap-server", self.brokers[broker].secure,
                   "--command-config", user or self.ann, *words)

    def admits(self, user):
        """Whether both brokers let the user in."""
        return all(self.tool("topics", "--list", user=user, broker=broker).returncode == 0 for broker in (0, 1))

    def refuses(self, user):
        return all("SASL_AUTHENTICATION_FAILED" in done.stdout + done.stderr
                   for done in (self.tool("topics", "--list", user=user, broker=broker) for broker in (0, 1)))

    def kcat(self, mechanism, user, password, *words, stdin=""):
        return run("kcat", "-b", self.first.secure, "-X", "security.protocol=SASL_PLAINTEXT", "-X", f"sasl.mechanism={mechanism}",
                   "-X", f"sasl.username={user}", "-X", f"sasl.password={password}", *words, stdin=stdin)

    def metric(self, name):
        return float(re.search(rf'metrics_{name}{{listener="SECURE"}} (\S+)', self.first.admin("/metrics"))[1])


def error_of(answer):
    return struct.unpack_from(">h", answer)[0]


def log_in(wire, mechanism, token):
    """The answer to SaslAuthenticate version 1, which ends with the lifetime of the session."""
    wire.ask(17, 1, text(mechanism))
    return wire.ask(36, 1, struct.pack(">i", len(token)) + token)


def credentials(cluster):
    name = "carol, the=/third"
    both = "SCRAM-SHA-256=[iterations=8192,password=carol-secret],SCRAM-SHA-512=[password=carol-secret]"
    checks.equal("SCRAM credentials are added", cluster.tool("configs", "--alter", "--user", name, "--add-config", both, broker=1).stdout,
                 f"Completed updating config for user {name}.\n")
    checks.equal("and described", cluster.tool("configs", "--describe", "--user", name).stdout,
                 f"SCRAM credential configs for user-principal '{name}' are SCRAM-SHA-256=iterations=8192, SCRAM-SHA-512=iterations=4096\n")
    files = [client_file(cluster.folder, mechanism, mechanism, username=name, password="carol-secret") for mechanism in SCRAMS]
    checks.check("both brokers take them", holds_within(lambda: all(map(cluster.admits, files))))
    cluster.tool("configs", "--alter", "--user", name, "--delete-config", "SCRAM-SHA-256")
    checks.check("a deleted one counts no more, the other does", holds_within(lambda: cluster.refuses(files[0])) and cluster.admits(files[1]))
    for words, told in ((("--delete-config", "SCRAM-SHA-256"), "does not exist"),
                        (("--add-config", "SCRAM-SHA-256=[iterations=16385,password=x]"), "Too many iterations")):
        done = cluster.tool("configs", "--alter", "--user", name, *words)
        checks.check(f"refused: {told}", done.returncode == 1 and told in done.stderr, done)
    cluster.tool("configs", "--alter", "--user", "ann", "--add-config", "SCRAM-SHA-256=[password=ann-secret],SCRAM-SHA-512=[password=ann-secret]")
    for mechanism in SCRAMS:
        eventually(lambda: cluster.admits(client_file(cluster.folder, "scram", mechanism, username="ann", password="ann-secret")))


def clients(cluster):
    created = cluster.tool("topics", "--create", "--topic", "t", "--replication-factor", "2", "--config", "min.insync.replicas=2")
    checks.equal("a topic with two replicas is made", created.returncode, 0)
    for mechanism in "PLAIN", *SCRAMS:
        sent = cluster.kcat(mechanism, "ann", "ann-secret", "-P", "-t", "t", "-X", "acks=all", stdin=mechanism + "\n")
        checks.check(f"librdkafka writes by {mechanism}, and the follower fetches", sent.returncode == 0, sent)
    refused = cluster.kcat("SCRAM-SHA-256", "ann", "wrong-secret", "-P", "-t", "t", "-X", "message.timeout.ms=2000", stdin="x\n")
    checks.check("not with a wrong password", refused.returncode != 0, refused)

    # With this api_version, kafka-python sends its tokens in bare frames.
    for mechanism in "PLAIN", *SCRAMS, "OAUTHBEARER":
        consumer = kafka.KafkaConsumer("t", bootstrap_servers=cluster.first.secure, security_protocol="SASL_PLAINTEXT", api_version=(0, 11),
                                       sasl_mechanism=mechanism, sasl_plain_username="ann", sasl_plain_password="ann-secret",
                                       sasl_oauth_token_provider=Tokens(cluster.provider.token), auto_offset_reset="earliest",
                                       consumer_timeout_ms=30000)
        checks.equal(f"kafka-python reads by {mechanism}", [next(consumer).value.decode() for _ in range(3)], ["PLAIN", *SCRAMS])
        consumer.close()
    read = run(cluster.binaries / "kafka-console-consumer.sh", "--bootstrap-server", cluster.first.secure, "--consumer.config", cluster.ann,
               "--topic", "t", "--from-beginning", "--max-messages", "1")
    checks.equal("our consumer reads in a group", read.stdout, "PLAIN\n")
    wrong = client_file(cluster.folder, "wrong", "PLAIN", username="ann", password="wrong-secret")
    for kind in "producer", "consumer":
        done = run(cluster.binaries / f"kafka-console-{kind}.sh", "--bootstrap-server", cluster.first.secure, f"--{kind}.config", wrong,
                   "--topic", "t", stdin="x\n")
        checks.check(f"our {kind} ends with a refused login", done.returncode == 1 and "Invalid username or password" in done.stderr, done)


def over_tls(cluster):
    file = cluster.folder / "tls.properties"
    file.write_text(f"security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nssl.truststore.type=PEM\nssl.truststore.location={cluster.pem}\n")
    created = run(cluster.binaries / "kafka-topics.sh", "--bootstrap-server", cluster.tls, "--command-config", file,
                  "--create", "--topic", "large", "--replica-assignment", "0")
    checks.check("a tool logs in over TLS, by the JAAS file", created.returncode == 0, created)
    sent = cluster.kcat("PLAIN", "tim", "tim-secret", "-b", cluster.tls, "-X", "security.protocol=SASL_SSL", "-X", f"ssl.ca.location={cluster.pem}",
                        "-P", "-t", "large", stdin="x" * 900_000 + "\n")
    checks.check("librdkafka sends more there than a login may have", sent.returncode == 0, sent.stderr)
    checks.check("the users of one listener are not those of another",
                 cluster.refuses(client_file(cluster.folder, "tim", "PLAIN", username="tim", password="tim-secret")))


def states(cluster):
    port = cluster.first.secure_port
    failed = cluster.metric("failed_authentication_total")
    with Wire(port) as wire:
        checks.check("ApiVersions is served before a login, Metadata is not", wire.ask(*API_VERSIONS) and wire.ask(*METADATA) is None)
    with Wire(port) as wire:
        answer = wire.ask(17, 1, text("GSSAPI"))
        checks.check("another mechanism is refused with the list", error_of(answer) == UNSUPPORTED_MECHANISM and b"PLAIN" in answer and
                     wire.answer() is None)
    with Wire(port) as wire:
        wire.ask(17, 1, text("PLAIN"))
        began = time.monotonic()
        wire.send((36, 1, struct.pack(">i", 17) + b"\0ann\0wrong-secret"), METADATA)
        checks.check("a wrong password is answered late, and nothing behind it",
                     error_of(wire.answer()) == LOGIN_FAILED and time.monotonic() - began >= 0.04 and not wire.is_served())
    checks.equal("failures are counted", cluster.metric("failed_authentication_total") - failed, 3)
    with Wire(port) as wire:
        wire.socket.sendall(struct.pack(">i", 600_000))
        with contextlib.suppress(ConnectionError):
            wire.socket.sendall(bytes(600_000))
        checks.check("a large frame before the login ends the connection", not wire.is_served())
    with Wire(port) as wire:
        checks.equal("the lifetime of a session is told", log_in(wire, "PLAIN", b"\0ann\0ann-secret")[-8:], struct.pack(">q", 3600000))
        checks.check("a large frame after it is served", wire.ask(3, 1, array([text("t" + "x" * 30_000)] * 30)))
        wire.send(fetch("t", 3, wait=100), (17, 1, text("PLAIN")), (36, 1, struct.pack(">i", 15) + b"\0ann\0ann-secret"), METADATA)
        order = [wire.answer() and wire.correlation for _ in range(4)]
        checks.equal("a re-authentication is answered in its turn", order, [3, 4, 5, 6])
        checks.equal("and counted", cluster.metric("successful_reauthentication_total"), 1)
    with Wire(cluster.first.port) as wire:
        checks.equal("the listener without SASL refuses a handshake", error_of(wire.ask(17, 1, text("PLAIN"))), BAD_STATE)


def bearer_tokens(cluster):
    def is_taken(token):
        with Wire(cluster.first.secure_port) as wire:
            return b"invalid_token" not in log_in(wire, "OAUTHBEARER", f"n,,\1auth=Bearer {token}\1\1".encode()) and wire.ask(*METADATA)

    provider = cluster.provider
    for algorithm in "RS256", "PS256", "ES256":
        token = provider.token(algorithm)
        forged = provider.token(algorithm, sub="root").rsplit(".", 1)[0] + "." + token.rsplit(".", 1)[1]
        checks.check(f"a token signed by {algorithm} is taken, a forged one is not", is_taken(token) and not is_taken(forged))
    checks.check("nor one for another audience", not is_taken(provider.token(aud="web")))
    checks.check("our tools log in by client credentials", cluster.admits(provider.client_file(cluster.folder)))
    done = cluster.tool("topics", "--list", user=provider.client_file(cluster.folder, "wrong-secret"))
    checks.check("and tell the provider's refusal", done.returncode == 1 and "401 'invalid_client'" in done.stdout + done.stderr, done)


def private_authorities(cluster):
    """The trust store in a JAAS entry, and the one that KAFKA_OPTS names."""
    store = cluster.folder / "trust.p12"
    openssl("pkcs12", "-export", "-nokeys", "-in", cluster.pem, "-out", store, "-passout", "pass:word")
    flags = f"KAFKA_OPTS=-Djavax.net.ssl.trustStore={store} -Djavax.net.ssl.trustStorePassword=word"

    def listed(address, file, *variables):
        return run("env", *variables, cluster.binaries / "kafka-topics.sh", "--list", "--bootstrap-server", address, "--command-config", file)

    file = cluster.folder / "bare.properties"
    file.write_text("security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n")
    checks.equal("a tool trusts the store of KAFKA_OPTS", [listed(cluster.tls, file, *more).returncode == 0 for more in ([flags], [])], [True, False])

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(cluster.pem)
    (cluster.folder / "idp").mkdir()
    provider = Provider(cluster.folder / "idp", context)
    provider.token = cluster.provider.token  # the brokers know those keys

    def logs_in(host, *variables, **options):
        file = client_file(cluster.folder, "https", "OAUTHBEARER", f"sasl.oauthbearer.token.endpoint.url=https://{host}:{provider.server_port}/token",
                           f"sasl.login.callback.handler.class={PACKAGE}.oauthbearer.OAuthBearerLoginCallbackHandler",
                           *([] if host == "localhost" else ["sasl.login.retry.backoff.max.ms=0", "default.api.timeout.ms=1000", "request.timeout.ms=1000"]),
                           clientId="app", clientSecret="app-secret", **options)
        return listed(cluster.first.secure, file, *variables)

    in_entry = {"ssl.truststore.location": store, "ssl.truststore.password": "word"}
    checks.equal("a provider is trusted by a PKCS12 store in the JAAS entry", logs_in("localhost", **in_entry).returncode, 0)
    checks.equal("or by that of KAFKA_OPTS", logs_in("localhost", flags).returncode, 0)
    checks.equal("but only under its name", logs_in("127.0.0.1", flags).returncode, 1)


def rotated_authority(cluster):
    """A broker reads the PEM file that it trusts for a provider again, without a restart."""
    folder = cluster.folder / "rotation"
    folder.mkdir()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(cluster.pem)
    provider, trusted = Provider(folder, context), folder / "trusted.pem"
    provider.url = f"https://localhost:{provider.server_port}"
    trusted.write_bytes(openssl("req", "-x509", "-key", provider.files["EC"], "-subj", "/CN=former"))
    entry = jaas("OAUTHBEARER", **{"ssl.truststore.type": "PEM", "ssl.truststore.location": trusted})
    broker = sasl_broker(cluster.binaries / "millrace-broker", folder, cluster.zookeeper.address + "/rotation", 0,
                         ["sasl.enabled.mechanisms=OAUTHBEARER", "inter.broker.listener.name=OPEN", *provider.broker_lines(),
                          mechanism_line("OAUTHBEARER", "sasl.jaas.config", entry)])

    def is_taken():
        with Wire(broker.secure_port) as wire:
            return b"invalid_token" not in log_in(wire, "OAUTHBEARER", f"n,,\1auth=Bearer {provider.token()}\1\1".encode())

    try:
        broker.start()
        checks.check("an untrusted provider gives no keys", holds_within(lambda: "not trusted" in broker.log_text(10 ** 6)) and not is_taken())
        trusted.write_bytes(openssl("x509", "-in", cluster.pem))
        checks.check("until the file names its authority", holds_within(is_taken))
    finally:
        broker.kill()


def quotas(cluster):
    def throttle_of(user):
        """A throttled fetch is not counted, so one is as good as the next."""
        with Wire(cluster.brokers[leader].secure_port) as wire:
            log_in(wire, "PLAIN", f"\0{user}\0{user}-secret".encode())
            return struct.unpack_from(">i", wire.ask(*fetch("t")))[0]

    leader = int(re.search(r"Leader: (\d)", cluster.tool("topics", "--describe", "--topic", "t").stdout)[1])
    cluster.tool("configs", "--alter", "--user", "bob", "--add-config", "consumer_byte_rate=1")
    checks.check("a user's quota holds for that user alone", holds_within(lambda: throttle_of("bob") > 0) and throttle_of("ann") == 0)


def delegation(cluster):
    def tokens(*words, user=None):
        return cluster.tool("delegation-tokens", *words, user=user)

    def refused(done, exception):
        return done.returncode == 1 and exception in done.stderr

    token_id, hmac = created_token(tokens("--create", "--max-life-time-period", "-1").stdout)
    holder = client_file(cluster.folder, "holder", "SCRAM-SHA-256", username=token_id, password=hmac, tokenauth="true")
    checks.check("both brokers take a delegation token", holds_within(lambda: cluster.admits(holder)))
    checks.check("its holder gets no other", refused(tokens("--create", "--max-life-time-period", "-1", user=holder), "UnsupportedByAuth"))
    checks.check("a stranger cannot renew it",
                 refused(tokens("--renew", "--hmac", hmac, "--renew-time-period", "-1", user=cluster.bob), "OwnerMismatch"))
    checks.equal("its owner can", tokens("--renew", "--hmac", hmac, "--renew-time-period", "-1").returncode, 0)
    checks.check("it is listed for its owner only", token_id in tokens("--describe", "--owner-principal", "User:ann").stdout and
                 token_id not in tokens("--describe", "--owner-principal", "User:bob").stdout)
    with Wire(cluster.first.secure_port) as wire:
        log_in(wire, "PLAIN", b"\0ann\0ann-secret")
        checks.check("versions without a requester are served", error_of(wire.ask(38, 1, array([]) + struct.pack(">q", -1))) == 0 and
                     token_id.encode() in wire.ask(41, 1, array(None)))
    cluster.brokers[1].stop()
    cluster.brokers[1].start()
    checks.check("it outlives a restart", cluster.admits(holder))
    tokens("--expire", "--hmac", hmac, "--expiry-time-period", "-1")
    checks.check("once expired, no broker takes it", holds_within(lambda: cluster.refuses(holder)))
    brief = created_token(tokens("--create", "--max-life-time-period", "1").stdout)[0]
    checks.check("the controller removes what has expired", holds_within(lambda: brief not in tokens("--describe").stdout))
    checks.check("the brokers' logs have no HMAC", all(hmac not in broker.log_text(10 ** 8) for broker in cluster.brokers))


def token_limits(cluster):
    @contextlib.contextmanager
    def session(user, broker):
        with Wire(broker.secure_port) as wire:
            log_in(wire, "PLAIN", f"\0{user}\0{user}-secret".encode())
            yield wire

    def create(wire, renewers=0):
        return wire.ask(38, 1, array([text("User") + text("r" * 30_000)] * renewers) + struct.pack(">q", -1))

    def set_expiry(wire, created, period):
        """The answer to a creation ends with the HMAC and the throttle time."""
        return error_of(wire.ask(40, 1, created[-72:-4] + struct.pack(">q", period)))

    with session("bob", cluster.first) as bob:
        checks.equal("a token of 90 kB is refused", error_of(create(bob, 3)), INVALID_REQUEST)
        large = [create(bob, 2) for _ in range(18)]
        checks.equal("a user's tokens take 1 MiB at most", list(map(error_of, large)), [0] * 17 + [POLICY_VIOLATION])
    checks.equal("the log says so once", cluster.first.log_text(10 ** 8).count("delegation tokens of bob are refused"), 1)
    for broker in cluster.brokers:
        broker.stop()
        broker.settings.append("delegation.token.expiry.check.interval.ms=3600000")  # each check reads all notices
        broker.start()
    with session("bob", cluster.brokers[1]) as bob, session("ann", cluster.brokers[1]) as ann:
        checks.equal("also at another broker, after a restart", error_of(create(bob, 2)), POLICY_VIOLATION)
        checks.equal("a removal makes room", (set_expiry(bob, large[0], -1), error_of(create(bob, 2))), (0, 0))
        small = create(bob)
        checks.equal("a user makes 1,000 changes at most", [set_expiry(bob, small, 600_000) for _ in range(999)], [0] * 998 + [THROTTLED])
        checks.equal("then no creation, but a removal", (error_of(create(bob)), set_expiry(bob, small, -1)), (THROTTLED, 0))
        checks.equal("other users go on", error_of(create(ann, 2)), 0)


def checked_settings(cluster):
    def check_config(*settings):
        return run(*cluster.first.command, "--check-config", cluster.first.config, *(f"--override={each}" for each in settings))

    for what, *settings in (["as they are"], ["while the provider is down", f"sasl.oauthbearer.jwks.endpoint.url=http://127.0.0.1:{free_port()}/"]):
        done = check_config(*settings)
        checks.check(f"--check-config takes the settings {what}", done.returncode == 0, done)
    for setting, told in (("sasl.enabled.mechanisms=SCRAM-SHA-1", "no SASL mechanism 'SCRAM-SHA-1'"),
                          ("sasl.mechanism.inter.broker.protocol=GSSAPI", "must be one of sasl.enabled.mechanisms"),
                          (mechanism_line("PLAIN", "sasl.jaas.config", jaas("PLAIN", user_ann="ann-secret")[:-1]), "sasl.jaas.config: line 1"),
                          (mechanism_line("SCRAM-SHA-512", "sasl.jaas.config", jaas("SCRAM-SHA-512")), "needs username and password"),
                          ("zookeeper.set.acl=true", "zookeeper.set.acl")):
        done = check_config(setting)
        checks.check(f"--check-config says: {told}", done.returncode == 2 and told in done.stderr and "-secret" not in done.stderr, done)


def all_security(binaries):
    def read():
        return sorted(cluster.kcat("-C", "-t", "t", "-e", "-q", "-X", "fetch.wait.max.ms=20").stdout.split())

    os.environ.pop("KAFKA_HEAP_OPTS")  # names the JAAS file of the other cluster
    with tempfile.TemporaryDirectory(prefix="broker-sasl-ssl-") as folder, SecureCluster(binaries, folder, [
            "zookeeper.session.timeout.ms=5000", "transaction.state.log.num.partitions=1"]) as cluster:
        cluster.start(controller=0)
        checks.check("SASL_SSL: a topic is made, and all replicas are in sync", holds_within(
            lambda: cluster.topics("--create", "--if-not-exists", "--topic", "t", "--partitions", "3").returncode == 0) and cluster.in_sync("t", cluster.all))
        refused = cluster.kcat("-L", "-t", "t")
        checks.check("a user without ACLs is refused", "Topic authorization failed" in refused.stdout, refused)
        cluster.allow("t")
        checks.check("with them kcat writes", holds_within(lambda: cluster.kcat("-P", "-t", "t", "-X", "acks=all", lines="0\n").returncode == 0))
        producer = rdkafka.Producer(cluster.addresses, "id", more=cluster.client_settings)
        producer.begin("t", 3, [1, 2, 3])
        producer.commit()
        checks.check("a transaction spans the brokers", holds_within(lambda: read() == list("0123")), read())
        checks.check("a broker hands over when it stops", cluster.brokers[2].stop() == 0 and cluster.in_sync("t", {0, 1}))
        consumer = kafka.KafkaConsumer("t", bootstrap_servers=cluster.addresses.split(",")[0], security_protocol="SASL_SSL", api_version=(2, 5),
                                       ssl_context=cluster.authority.client(), sasl_mechanism=MECHANISM, sasl_plain_username="app",
                                       sasl_plain_password="app-secret", auto_offset_reset="earliest", consumer_timeout_ms=30000)
        checks.check("kafka-python reads", next(consumer).value.decode() in list("0123"))
        consumer.close()
        logs = "".join(broker.log_text(10 ** 8) for broker in cluster.brokers)
        checks.equal("no broker was denied anything", re.findall(r"User:broker is Denied.*", logs), [])


def changed_logins(cluster):
    """Both brokers get another login among themselves, and the second one other users."""
    def alter(broker, *settings, how="--add-config"):
        return run(cluster.binaries / "kafka-configs.sh", "--bootstrap-server", broker.address, "--alter", "--broker", broker.id, how, ",".join(settings))

    def users(*names):
        entry = jaas("PLAIN", username="peer", password="peer-secret", **{f"user_{name}": f"{name}-secret" for name in ("peer", *names)})
        return mechanism_line("PLAIN", "sasl.jaas.config", f"[{entry}]")

    def is_taken(user):
        with Wire(second.secure_port) as wire:
            return error_of(log_in(wire, "PLAIN", f"\0{user}\0{user}-secret".encode())) == 0

    def is_offered(mechanism):
        with Wire(second.secure_port) as wire:
            return error_of(wire.ask(17, 1, text(mechanism))) == 0

    first, second = cluster.brokers
    for broker in cluster.brokers:
        broker.stop()
        broker.settings.append("password.encoder.secret=encoder-secret")
        broker.start()
    with Wire(second.secure_port) as session, Wire(second.secure_port) as begun:
        log_in(session, "PLAIN", b"\0bob\0bob-secret")
        begun.ask(17, 1, text("PLAIN"))
        changed = [alter(broker, users("ann", "cy")) for broker in cluster.brokers]
        checks.check("kafka-configs.sh changes the users of PLAIN", holds_within(lambda: is_taken("cy")) and not is_taken("bob"), changed)
        checks.check("a session goes on, and so does a login that has begun",
                     session.ask(*METADATA) and error_of(begun.ask(36, 1, struct.pack(">i", 15) + b"\0bob\0bob-secret")) == 0)
    for setting, told in ((mechanism_line("PLAIN", "sasl.jaas.config", "[com.sun.security.auth.module.JndiLoginModule required;]"), "needs a JAAS entry of"),
                          ("listener.name.secure.sasl.enabled.mechanisms=PLAIN", "must be one of sasl.enabled.mechanisms"),
                          (mechanism_line("OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url", "file:/etc/passwd"), "at start only")):
        done = alter(second, setting)
        checks.check(f"a change is refused: {told}", told in done.stdout + done.stderr and is_taken("cy"), done)
    for setting in "sasl.mechanism.inter.broker.protocol=PLAIN", "listener.name.secure.sasl.enabled.mechanisms=PLAIN":
        changed = [alter(broker, setting) for broker in cluster.brokers]
    checks.check("a mechanism is switched off", holds_within(lambda: not is_offered("SCRAM-SHA-512")), changed)
    second.stop()
    second.settings.append(mechanism_line("PLAIN", "sasl.jaas.config", ""))
    second.start()
    checks.check("what is stored holds after a start, without an entry in the file", is_taken("cy") and not is_offered("SCRAM-SHA-512"))
    checks.check("the broker that ran on logs in by its new mechanism",
                 cluster.kcat("PLAIN", "cy", "cy-secret", "-P", "-t", "t", "-X", "acks=all", "-X", "retry.backoff.ms=20", stdin="x\n").returncode == 0)
    second.settings.pop()
    for broker in first, second:
        alter(broker, "listener.name.secure.sasl.enabled.mechanisms", "sasl.mechanism.inter.broker.protocol", how="--delete-config")
    checks.check("the file counts again for what is deleted", holds_within(lambda: is_offered("SCRAM-SHA-512")))
    second.stop()
    second.start()
    alter(second, mechanism_line("PLAIN", "sasl.jaas.config", "")[:-1], how="--delete-config")
    checks.check("also its users", holds_within(lambda: is_taken("bob")))


def by_zookeeper(cluster):
    """Quotas, and the settings of a stopped broker, written without a broker."""
    def configs(*words):
        done = run(cluster.binaries / "kafka-configs.sh", "--zookeeper", cluster.zookeeper.address, *words)
        return done.stdout + done.stderr

    pair = "--entity-type", "clients", "--entity-name", "app", "--entity-type", "users", "--entity-name", "new user"
    title = "user-principal 'new user', client-id 'app'"
    checks.check("a quota is stored", f"entity: {title}." in configs("--alter", *pair, "--add-config", "producer_byte_rate=1024"))
    checks.check("and listed", f"{title} are producer_byte_rate=1024" in configs("--describe", "--entity-type", "users", "--entity-type", "clients"))
    checks.check("brokers take it", holds_within(lambda: "producer_byte_rate=1024" in cluster.tool("configs", "--describe", *pair).stdout))
    checks.check("its user can get a credential", "Completed" in configs("--alter", "--user", "new user", "--add-config", "SCRAM-SHA-256=[password=p]"))
    for wrong in "producer_byte_rate=1.5", "request_percentage=0", "SCRAM-SHA-256=[password=p]":
        checks.check(f"{wrong} is no quota", "Invalid" in configs("--alter", *pair, "--add-config", wrong))

    broker = cluster.brokers[1]
    entry = mechanism_line("PLAIN", "sasl.jaas.config", f"[{jaas('PLAIN', user_zoe='zoe-secret')}]")
    alter = "--alter", "--broker", "1", "--add-config"
    checks.check("not for a broker that runs", "broker 1 is running" in configs(*alter, entry))
    broker.stop()
    checks.check("a password needs the secret", "password.encoder.secret must be" in configs(*alter, entry))
    checks.check("only what changes at run time", "Cannot update" in configs(*alter, "log.dirs=/x"))
    checks.check("it is stored", "entity: brokers '1'." in configs(*alter, f"{entry},password.encoder.secret=zk-secret"))
    checks.check("without a secret in the clear", "-secret" not in configs("--describe", "--broker", "1"))
    broker.settings.append("password.encoder.secret=zk-secret")
    broker.start()
    zoe = client_file(cluster.folder, "zoe", "PLAIN", username="zoe", password="${directory:%s:zoe.txt}" % cluster.folder)
    (cluster.folder / "zoe.txt").write_text("zoe-secret")
    with open(zoe, "a") as file:
        file.write("\nconfig.providers=directory\nconfig.providers.directory.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider")
    checks.equal("the broker reads it; a tool reads its password from a file", cluster.tool("topics", "--list", user=zoe, broker=1).returncode, 0)
    cluster.tool("configs", "--alter", "--broker", "1", "--delete-config", entry.partition("=")[0], user=zoe, broker=1)


def entry_for_scram(cluster):
    broker = cluster.brokers[1]
    broker.stop()
    broker.settings.append(mechanism_line("PLAIN", "sasl.jaas.config", jaas("SCRAM-SHA-256", user_ann="ann-secret")))
    broker.start()
    with Wire(broker.secure_port) as wire:
        checks.equal("PLAIN with an entry for SCRAM lets nobody in", error_of(log_in(wire, "PLAIN", b"\0ann\0ann-secret")), LOGIN_FAILED)


def main(binaries):
    require("kcat", "openssl")
    with contextlib.ExitStack() as stack:
        cluster = Cluster(stack, binaries)
        for part in (credentials, clients, over_tls, states, bearer_tokens, private_authorities, quotas, delegation, token_limits, checked_settings,
                     changed_logins, by_zookeeper, entry_for_scram, rotated_authority):
            part(cluster)
        log = cluster.first.log_text(10 ** 8)
        checks.check("the log names user and reason", "wrong password for user 'ann'" in log)
        checks.check("and a name that is no mechanism", "listener TLS leaves out 'SASL_SSL'" in log)
        checks.equal("and no secret, nor do the metrics", re.findall(r"\w+-secret|eyJ\w+", log + cluster.first.admin("/metrics")), [])
    all_security(binaries)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
