#!/usr/bin/env python3
"""IPv6 and dual stack. The test has a network of its own, in which the only address besides loopback is an IPv6 one, as in an IPv6 pod.

Usage: dual_stack.py BIN_DIRECTORY. Exits with status 77 (skipped) without IPv6, or if this user cannot create a network namespace.
"""
import fcntl
import pathlib
import socket
import struct
import subprocess
import sys
import tempfile

from harness import bare_machine, zk_client
from harness.cli_runs import BIN, run
from harness.ensemble import Ensemble
from harness.faults.host_names import HostNames
from harness.free_port import free_port
from harness.kafka_servers import Broker, Checks
from harness.kafka_wire import Wire, array, is_served, text
from harness.waiting import eventually, holds_within
from harness.zk_servers import SKIPPED, java_jars

ADDRESS, JAVA_ADDRESS = "fd00:1::5", "fd00:1:0:0:0:0:0:5"
SET_INTERFACE_ADDRESS = 0x8916  # SIOCSIFADDR
METADATA, TOPIC_AUTHORIZATION_FAILED = 3, 29
NO_AUTH = -102
SHARED_PORT = 9095


class WildcardBroker(Broker):
    """Listens as the operator's brokers do, and advertises its address as $(HOST_IP):PORT expands: without brackets."""

    def lines(self):
        return [*self.common_lines(), f"listeners=PLAINTEXT://0.0.0.0:{self.port},FOUR://0.0.0.0:{SHARED_PORT},SIX://[::]:{SHARED_PORT}",
                "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,FOUR:PLAINTEXT,SIX:PLAINTEXT",
                f"advertised.listeners=PLAINTEXT://::1:{self.port}",
                f"millrace.admin.listener=0.0.0.0:{self.admin_port}", "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
                "allow.everyone.if.no.acl.found=true"]

    def tool(self, name, *words, **options):
        done = run(name, "--bootstrap-server", f"[{ADDRESS}]:{self.port}", *words, **options)
        assert done.returncode == 0, done
        return done.stdout


def enter_ipv6_network():
    bare_machine.own_network()
    try:
        with socket.socket(socket.AF_INET6) as any_socket:
            request = struct.pack("16sIi", socket.inet_pton(socket.AF_INET6, ADDRESS), 128, socket.if_nametoindex("lo"))
            fcntl.ioctl(any_socket, SET_INTERFACE_ADDRESS, request)
    except OSError as error:
        print(f"skipped: this machine has no IPv6: {error}")
        sys.exit(SKIPPED)


def check_operator(checks, folder):
    port = free_port()
    with subprocess.Popen([BIN / "millrace-operator", "--local", folder / "operator", "--admin", f"0.0.0.0:{port}"],
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as operator:
        try:
            eventually(lambda: run("millrace-operator", "--probe", f"127.0.0.1:{port}").returncode == 0, what="the operator is ready")
            probed = run("millrace-operator", "--probe", f"[{ADDRESS}]:{port}")
            checks.check("the operator's port on 0.0.0.0 answers over IPv6", probed.returncode == 0, probed.stderr)
        finally:
            operator.terminate()


def as_seen_by(member):
    """What a member shows of IPv6 addresses: the ensemble's configuration, a client's identity, and its line in `cons`."""
    with zk_client.Client(member.endpoint) as client:
        client.open()
        config = client.ask(zk_client.GET, zk_client.read("/zookeeper/config"))[2]
        connection = f"/[{JAVA_ADDRESS}]:{client.socket.getsockname()[1]}["
        return {"servers": [line for line in config[4:].split(b"\n") if line.startswith(b"server.")],
                "identity": client.ask(zk_client.WHO_AM_I)[2], "is in cons": connection in zk_client.word(member.endpoint, "cons")}


def check_ensemble(checks, ours, java):
    wanted = as_seen_by(java)
    checks.check("Java writes all eight groups", JAVA_ADDRESS.encode() in wanted["servers"][0] and wanted["is in cons"], wanted)
    checks.equal("a coordinator shows addresses as Java does", as_seen_by(ours), wanted)
    with zk_client.Client(ours.endpoint) as client:
        client.open()
        for number, (network, error) in enumerate((("fd00:1::/64", 0), ("fd00:2::/64", NO_AUTH), ("0.0.0.0/0", NO_AUTH))):
            client.ask(zk_client.CREATE, zk_client.create(f"/ip{number}", entries=[(31, "ip", network)]))
            checks.equal(f"an ip ACL for {network}", client.ask(zk_client.GET, zk_client.read(f"/ip{number}"))[1], error)


def may_describe(broker, source, topic):
    with Wire(broker.port, source=source) as wire:
        return struct.pack(">h", TOPIC_AUTHORIZATION_FAILED) + text(topic) not in wire.ask(METADATA, 1, array([text(topic)]))


def check_acl_hosts(checks, broker):
    for topic, host, allowed in (("four", "127.0.0.1", [True, False]), ("six", "0:0:0:0:0:0:0:1", [False, True])):
        broker.tool("kafka-acls.sh", "--add", "--allow-principal", "User:*", "--allow-host", host, "--operation", "All", "--topic", topic)
        checks.check(f"an ACL for the host {host} admits only that host", holds_within(
            lambda topic=topic, allowed=allowed: [may_describe(broker, source, topic) for source in ("127.0.0.1", "::1")] == allowed))


def check_group_host(checks, broker):
    broker.tool("kafka-console-producer.sh", "--topic", "open", stdin="hello\n")
    with subprocess.Popen([BIN / "kafka-console-consumer.sh", "--bootstrap-server", f"::1:{broker.port}", "--topic", "open", "--group",
                           "g", "--from-beginning"], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as consumer:
        try:
            checks.equal("a record is written and read over IPv6", consumer.stdout.readline(), "hello\n")
            members = broker.tool("kafka-consumer-groups.sh", "--describe", "--group", "g", "--members")
            checks.check("a member's host is shown as Java shows it", " /0:0:0:0:0:0:0:1 " in members, members)
        finally:
            consumer.terminate()


def check_names(checks, broker, folder):
    names = HostNames(folder)
    if not names.is_possible():
        return
    names.hosts.write_text(f"127.0.0.1 only-a\n{ADDRESS} only-aaaa\n198.18.0.9 both\n{ADDRESS} both\n")
    for name in ("only-a", "only-aaaa", "both"):
        done = subprocess.run([*names.prefix, BIN / "kafka-topics.sh", "--bootstrap-server", f"{name}:{broker.port}", "--list"],
                              capture_output=True, text=True, check=False)
        checks.check(f"a client reaches the name {name}", "open" in done.stdout, done.stderr)


def check_limits(checks, broker):
    broker.tool("kafka-configs.sh", "--alter", "--entity-type", "ips", "--entity-name", "127.0.0.3",
                "--add-config", "connection_creation_rate=1")
    checks.check("the quota of an IPv4 address applies", holds_within(lambda: not is_served(broker.port, "127.0.0.3"), pause=0))
    broker.tool("kafka-configs.sh", "--alter", "--entity-type", "brokers", "--entity-name", "0",
                "--add-config", f"max.connections.per.ip.overrides=[127.0.0.2:0,{JAVA_ADDRESS}:0]")
    checks.check("connection limits apply to addresses of both families", holds_within(
        lambda: [is_served(broker.port, source) for source in ("127.0.0.2", ADDRESS, "127.0.0.1", "::1")] == [False, False, True, True]))


def main():
    java_jars()  # It may need the network.
    enter_ipv6_network()
    checks = Checks("dual_stack")
    with tempfile.TemporaryDirectory(prefix="dual-stack-") as name, \
            Ensemble(["ours", "ours", "java"], BIN / "millrace-coordinator", hosts=[f"[{ADDRESS}]"] * 3) as ensemble:
        folder = pathlib.Path(name)
        check_operator(checks, folder)
        ensemble.start()
        ours, _, java = ensemble
        check_ensemble(checks, ours, java)
        broker = WildcardBroker([BIN / "millrace-broker"], folder / "broker", f"{ADDRESS}:{ours.port}")
        try:
            broker.start()
            checks.check("an IPv4 and an IPv6 listener share a port", is_served(SHARED_PORT) and is_served(SHARED_PORT, "::1"))
            check_acl_hosts(checks, broker)
            check_group_host(checks, broker)
            check_names(checks, broker, folder)
            check_limits(checks, broker)
        finally:
            broker.kill()
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
