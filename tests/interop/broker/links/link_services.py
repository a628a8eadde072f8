#!/usr/bin/env python3
"""What managed services need of a link: large trust stores, the system's authorities and the IAM login of Amazon MSK. Also what a
source can cost. The service is a mock on loopback, which verifies signatures with botocore's signer.

Usage: link_services.py BIN [PART...]
"""
import contextlib
import json
import os
import pathlib
import re
import socket
import ssl
import struct
import sys
import threading
from unittest import mock

from botocore.auth import SigV4QueryAuth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from harness.faults.kafka_proxy import NAMES, KafkaProxy, framed, read_frame
from harness.kafka_tls import Authority
from harness.sasl_cluster import jaas
from harness.servers.rig import run_parts

SECRET = "password.encoder.secret=secret-of-the-target"
KEYS = {"LINK": ("link/secret", "a+token/="), "BROKER": ("broker-secret", None), "BUCKET": ("bucket-secret", None)}
REGION = "eu-west-1"
SASL_AUTHENTICATION_FAILED = 58
MEBIBYTE = 1 << 20


def is_signed(payload):
    key = payload["x-amz-credential"].partition("/")[0]
    signer = SigV4QueryAuth(Credentials(key, *KEYS[key]), "kafka-cluster", REGION, 900)
    request = AWSRequest("GET", "https://127.0.0.1/?Action=kafka-cluster%3AConnect")
    request.context["timestamp"] = payload["x-amz-date"]
    signer._modify_request_before_signing(request)
    wanted = {"version": "2020_10_22", "host": "127.0.0.1", "user-agent": "millrace", "action": "kafka-cluster:Connect",
              "x-amz-algorithm": "AWS4-HMAC-SHA256", "x-amz-credential": signer.scope(request), "x-amz-date": payload["x-amz-date"],
              "x-amz-expires": "900", "x-amz-signedheaders": "host", "x-amz-security-token": KEYS[key][1],
              "x-amz-signature": signer.signature(signer.string_to_sign(request, signer.canonical_request(request)), request)}
    return payload == {name: value for name, value in wanted.items() if value}


class Service(KafkaProxy):
    """Puts TLS and a login before a broker. signers has the ids of the keys that it has seen."""

    def __init__(self, rig):
        self.rig, self.site, self.authority, self.signers = rig, rig.new_site().start(), Authority(rig.folder / "ca"), set()
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(self.authority.issue("service"))
        super().__init__(self.site.brokers[0].port, {"SaslAuthenticate": 1})
        rig.stack.enter_context(self)

    def carry(self, client):
        with (contextlib.suppress(OSError), self.tls.wrap_socket(client, server_side=True) as secured,
              socket.create_connection(("127.0.0.1", self.target_port)) as server,
              secured.makefile("rb") as requests, server.makefile("rb") as responses):
            while request := read_frame(requests):
                key, version, _, id_size = struct.unpack_from(">hhih", request)
                if NAMES.get(key) == "SaslHandshake":
                    answer = request[4:8] + struct.pack(">hi", 0, 0)
                elif NAMES.get(key) == "SaslAuthenticate":
                    error, token = self.authenticate(request[14 + id_size:])
                    answer = request[4:8] + struct.pack(">hh", error, -1) + framed(token) + struct.pack(">q", 1000)
                else:
                    server.sendall(framed(request))
                    answer = self.edited(NAMES.get(key), version, read_frame(responses))
                secured.sendall(framed(answer))

    def authenticate(self, token):
        if token.startswith(b"n,,"):
            return 0, b"r=" + token.partition(b",r=")[2] + b",s=c2FsdA==,i=200000"
        if token.startswith(b"c="):
            return SASL_AUTHENTICATION_FAILED, b""
        payload = json.loads(token)
        self.signers.add(payload["x-amz-credential"].partition("/")[0])
        return (0, b'{"version":"2020_10_22","request-id":"1"}') if is_signed(payload) else (SASL_AUTHENTICATION_FAILED, b"")

    def iam(self, options=""):
        return ["security.protocol=SASL_SSL", *self.authority.properties(), "sasl.mechanism=AWS_MSK_IAM",
                f'sasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required awsRegion="{REGION}" {options};',
                "sasl.client.callback.handler.class=software.amazon.msk.auth.iam.IAMClientCallbackHandler"]

    def link(self, target, name, lines, status=0):
        link, file = self.rig.new_link(name, self.site, target), self.rig.folder / "source.properties"
        file.write_text("\n".join(lines))
        link.create(name, "--source-config", file, through=self.address, status=status)
        return link

    def check_copies(self, target, name, lines):
        self.site.write(self.site.create(name), name)
        link = self.link(target, name, lines)
        link.await_copy(f"{name}-0")
        self.rig.passed(f"the link {name} copies")
        return link

    def check_refused(self, target, lines, named):
        printed = self.link(target, "refused", lines, status=1).printed
        self.rig.checks.check(f"a refusal names {named}", named in printed, printed)


def trust_stores(rig):
    service, bundle = Service(rig), rig.folder / "bundle.pem"
    with mock.patch.dict(os.environ, SSL_CERT_FILE=str(service.authority.certificate)):
        service.check_copies(rig.new_site().start(), "system", ["security.protocol=SSL"])
    target = rig.new_site().start()
    service.check_refused(target, ["security.protocol=SSL"], "certificate")
    bundle.write_text(pathlib.Path("/etc/ssl/certs/ca-certificates.crt").read_text() + service.authority.certificate.read_text())
    lines = ["security.protocol=SSL", "ssl.truststore.type=PEM", f"ssl.truststore.location={bundle}"]
    links = [service.check_copies(target, f"large{number}", lines) for number in range(6)]
    links[0].run("failover")
    links[0].run("delete")
    target.brokers[0].stop()
    target.start()
    service.site.write("large5-0", "again")
    links[5].await_copy("large5-0")
    rig.passed("the store outlives the first link that had it")


def own_keys(rig):
    service, target = Service(rig), rig.new_site(settings=[SECRET]).start()
    keys = 'awsAccessKeyId="LINK" awsSecretAccessKey="{}" awsSessionToken="{}"'
    service.check_refused(target, service.iam(keys.format("wrong", KEYS["LINK"][1])), "SASL_AUTHENTICATION_FAILED")
    service.check_refused(target, service.iam('awsProfileName="broker"'), "awsProfileName")
    service.check_refused(target, [*service.iam(), "sasl.mechanism=PLAIN"], "PlainLoginModule")
    link, file = service.check_copies(target, "own", service.iam(keys.format(*KEYS["LINK"]))), rig.folder / "source.properties"
    link.run("promote")
    target.write("own-0", "back")
    link.run("copy-back", "--source-config", file)
    rig.checks.equal("copy-back logs in with the same file", service.site.values("own-0"), ["own", "back"])
    file.write_text("\n".join(service.iam()))
    rig.checks.check("it asks for missing keys", "needs awsAccessKeyId" in link.run("copy-back", "--source-config", file, status=1))


def brokers_keys(rig):
    service, file = Service(rig), rig.folder / "credentials"
    bucket = [SECRET, "millrace.bucket.access.key.id=BUCKET", "millrace.bucket.secret.access.key=bucket-secret"]
    for hosts in "", "*.example.invalid":
        target = rig.new_site(settings=[*bucket, f"millrace.link.iam.hosts={hosts}"]).start()
        service.check_refused(target, service.iam(), "millrace.link.iam.hosts")
    allowed = [*bucket, "millrace.link.iam.hosts=127.0.0.1"]
    target = rig.new_site(settings=allowed).start()
    service.check_refused(target, [*service.iam(), "ssl.endpoint.identification.algorithm="], "verified TLS")
    other = rig.new_site(settings=[*bucket, "millrace.link.iam.hosts=*.0.0.1", "millrace.link.aws.credentials=file",
                                   f"millrace.link.aws.credentials.file={file}"]).start()
    service.check_refused(other, service.iam(), "millrace.link.aws.credentials.file")
    rig.checks.equal("nothing was signed unasked", service.signers, set())
    service.check_copies(target, "bucket", service.iam())
    file.write_text("[default]\naws_access_key_id=BROKER\naws_secret_access_key=broker-secret\n")
    other.brokers[0].stop()
    service.check_copies(other.start(), "broker", service.iam())
    rig.checks.equal("each has signed with its keys", service.signers, {"BUCKET", "BROKER"})


def derived_keys(rig):
    service, target = Service(rig), rig.new_site(settings=[SECRET, "password.encoder.iterations=200000"]).start()
    pid = target.brokers[0].process.pid

    def ticks():
        """The CPU time of the loop's thread, and of all threads."""
        return [int(pathlib.Path(path).read_text().rpartition(")")[2].split()[11])
                for path in (f"/proc/{pid}/task/{pid}/stat", f"/proc/{pid}/stat")]

    before = ticks()
    login = ["sasl.mechanism=SCRAM-SHA-512", "sasl.jaas.config=" + jaas("SCRAM-SHA-512", username="a", password="b")]
    service.check_refused(target, [*service.iam(), *login], "cannot use the source")
    loop, whole = (after - first for after, first in zip(ticks(), before, strict=True))
    rig.checks.check("other threads derive the keys", loop < whole / 4, (loop, whole))


def shared_memory(rig):
    source, released, sent = rig.new_site().start(), threading.Event(), []
    proxy, link = rig.stack.enter_context(KafkaProxy(source.brokers[0].port)), rig.new_link(source=source)
    rig.stack.callback(released.set)

    def deliver(name, frame, client):
        if name != "Fetch":
            return client.sendall(frame)
        try:
            client.sendall(struct.pack(">i", 61 * MEBIBYTE))
            for _ in range(60):
                client.sendall(bytes(MEBIBYTE))
        finally:
            sent.append(name)
        return released.wait()

    source.write(source.create("wide", 64), "a")
    proxy.deliver = deliver
    link.create("wide", "--connections", "8", through=proxy.address)
    link.wait(lambda: len(sent) >= 8, "every connection has got most of a large response")
    status = pathlib.Path(f"/proc/{link.target.brokers[0].process.pid}/status").read_text()
    peak = int(re.search(r"VmHWM:\s*(\d+)", status)[1]) // 1024
    rig.checks.check("the connections share one budget", peak < 256, peak)
    proxy.mend()
    link.await_copy("wide-0")


if __name__ == "__main__":
    sys.exit(run_parts("link_services", [trust_stores, own_keys, brokers_keys, derived_keys, shared_memory], sys.argv[1], sys.argv[2:]))
