#!/usr/bin/env python3
"""TLS and SASL between the servers of an ensemble: switched on one server after the other while it serves, and closed to strangers.

Usage: ensemble_security.py BIN_DIRECTORY [KINDS]. KINDS as "java,ours,ours"; with a Java member, Java's shell logs in at ours too.
"""
import os
import pathlib
import subprocess
import sys
import tempfile

from harness.ensemble import Ensemble
from harness.free_port import free_port
from harness.kafka_servers import Checks
from harness.waiting import holds_within
from harness.zk_client import CREATE, EXISTS, SYNC, Client, create, read, text
from harness.zk_security import SASL_PROVIDER, Authority, jaas_file
from harness.zk_servers import java_command, java_jars, java_logging

# What every server is given, one after the other. Later lines win.
STEPS = [
    ["portUnification=true", "quorum.auth.enableSasl=true"],
    ["sslQuorum=true", "quorum.auth.learnerRequireSasl=true"],
    ["portUnification=false", "quorum.auth.serverRequireSasl=true"],
]
# Without it Java's 3.9 does not log in by DIGEST-MD5, and checks no host names between servers.
NO_FIPS = "-Dzookeeper.fips-mode=false"


def write_jaas(path, password):
    return jaas_file(path, Server={"user_alice": "secret"}, Client={"username": "alice", "password": "secret"},
                     QuorumServer={"user_member": "member-secret"}, QuorumLearner={"username": "member", "password": password})


def restart(member, lines):
    member.kill()
    member.config.write_text(member.config.read_text() + "\n".join(lines) + "\n")
    member.spawn()


def all_get_a_write(ensemble, through, path):
    """Asked again where a member is in an election."""
    def attempt():
        try:
            for member in [through, *ensemble]:
                with Client(member.endpoint, 20) as client:
                    if client.open() is None or (member is through and client.ask(CREATE, create(path)) is None):
                        return False
                    if client.ask(SYNC, text(path)) is None or (client.ask(EXISTS, read(path)) or (0, 1))[1] != 0:
                        return False
        except OSError:
            return False
        return True

    return holds_within(attempt, 60, 0.1)


def switch_on(checks, ensemble):
    for number, lines in enumerate(STEPS):
        for member in ensemble:
            restart(member, lines)
            ensemble.settle()
            checks.check(f"{' '.join(lines)} on {member}", all_get_a_write(ensemble, member, f"/step-{number}-{member.number}"))


def identities_travel(checks, ensemble, binaries, login):
    """Whoever leads checks the list, by what the member of the client has passed on."""
    for member in ensemble:
        path = f"/owned-{member.number}"
        typed = f"create {path} one auth::cdrwa\nset {path} two\ngetAcl {path}\nget {path}\n"
        shown = subprocess.run([binaries / "zkCli.sh", "-server", member.address], input=typed, capture_output=True, text=True, timeout=60,
                               env={**os.environ, "CLIENT_JVMFLAGS": login})
        checks.check(f"a SASL user writes through {member}, a {member.mode()}", "'sasl,'alice" in shown.stdout and "\ntwo\n" in shown.stdout,
                     shown.stdout + shown.stderr)


def java_client(checks, ensemble, ca, login):
    member = next(member for member in ensemble if member.kind == "ours")
    port = free_port()
    restart(member, [f"secureClientPort={port}", *ca.settings("ssl.", ca.issue("server"))])
    ensemble.settle()
    options = ["zookeeper.client.secure=true", "zookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty",
               *ca.settings("zookeeper.ssl.", ca.issue("carol"))]
    for address, flags, wanted in (member.address, [], "sasl: alice"), (f"localhost:{port}", options, "x509: CN=carol"):
        command = java_command(java_jars(), "org.apache.zookeeper.ZooKeeperMain", login, NO_FIPS, java_logging(ensemble.folder, "WARN"),
                               *(f"-D{flag}" for flag in flags))
        shown = subprocess.run([*command, "-server", address, "whoami"], capture_output=True, text=True, timeout=120)
        checks.check(f"Java's shell is {wanted}", wanted in shown.stdout and "sasl: alice" in shown.stdout, shown.stdout + shown.stderr)


def strangers(checks, ensemble, ca, folder):
    """One of ours comes back with something wrong, and stays out; the one of ours that it meets says why."""
    *_, witness, member = (member for member in ensemble if member.kind == "ours" and not member.observes)
    good = member.config.read_text()
    cases = [
        ("no login", ["quorum.auth.serverRequireSasl=false", "quorum.auth.learnerRequireSasl=false"], "it does not log in"),
        ("a wrong password", [f"java.security.auth.login.config={write_jaas(folder / 'wrong.jaas', 'guess')}"], "password of user 'member'"),
        ("a certificate for another host", ca.settings("ssl.quorum.", ca.issue("elsewhere", "DNS:example.org")), "'CN=elsewhere' names neither"),
        ("no TLS", ["sslQuorum=false"], "plain text"),
    ]
    for what, lines, reason in cases:
        before = len(witness.log_text(1 << 24))
        member.config.write_text(good)
        restart(member, lines)
        checks.check(f"{what}: the log says so", holds_within(lambda: reason in witness.log_text(1 << 24)[before:], 60), witness.last_lines())
        checks.equal(f"{what}: the server has no part in the ensemble", member.answers() and member.mode(), "")
    member.config.write_text(good)
    restart(member, [])
    ensemble.settle()


def main(binaries, kinds="ours,ours,ours,ours:observer"):
    binaries, kinds = pathlib.Path(binaries).resolve(), kinds.split(",")
    checks = Checks("ensemble_security")
    with tempfile.TemporaryDirectory(prefix="ensemble-security-") as name:
        folder = pathlib.Path(name)
        ca = Authority(folder / "ca")
        setting = f"java.security.auth.login.config={write_jaas(folder / 'jaas', 'member-secret')}"
        login = f"-D{setting}"
        with Ensemble(kinds, str(binaries / "millrace-coordinator"), [SASL_PROVIDER, setting, *ca.settings("ssl.quorum.", ca.issue("member"))],
                      java_options=[login, NO_FIPS, "-XX:+UseSerialGC"]) as ensemble:
            ensemble.start()
            switch_on(checks, ensemble)
            identities_travel(checks, ensemble, binaries, login)
            if "java" in kinds:
                java_client(checks, ensemble, ca, login)
            if kinds.count("ours") > 1:
                strangers(checks, ensemble, ca, folder)
            if checks.failures:
                print(ensemble.report())
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
