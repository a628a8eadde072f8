#!/usr/bin/env python3
"""Kerberos between the servers of an ensemble, and of their clients, with a KDC of MIT's.

Usage: ensemble_kerberos.py BIN_DIRECTORY [KINDS]. KINDS as "java,ours,ours"; with a Java member, Java's shell logs in at ours too.
Exit 77 (skipped) without krb5kdc and kadmin.local.
"""
import os
import pathlib
import subprocess
import sys
import tempfile

from harness.ensemble import Ensemble
from harness.kafka_servers import Checks, require
from harness.servers.kdc import REALM, key_distribution_center
from harness.waiting import holds_within
from harness.zk_security import SASL_PROVIDER
from harness.zk_servers import java_command, java_jars, java_logging


def write_jaas(folder, name, learner):
    sections = {"Server": "zookeeper/localhost", "Client": "kafka/elsewhere", "QuorumServer": "zkquorum/localhost", "QuorumLearner": learner}
    (folder / name).write_text("".join(
        f'{section} {{ com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true keyTab="{folder}/keytab" '
        f'principal="{principal}@{REALM}"; }};\n' for section, principal in sections.items()))
    return f"java.security.auth.login.config={folder / name}"


def main(binaries, kinds="ours,ours,ours"):
    require("krb5kdc", "kadmin.local", "kdb5_util")
    binaries, kinds = pathlib.Path(binaries).resolve(), kinds.split(",")
    checks = Checks("ensemble_kerberos")
    with tempfile.TemporaryDirectory(prefix="ensemble-kerberos-") as name, key_distribution_center(folder := pathlib.Path(name)):
        files = [write_jaas(folder, "jaas", "zkquorum/localhost"), f"java.security.krb5.conf={folder}/krb5.conf"]
        flags = [f"-D{line}" for line in files]
        settings = [SASL_PROVIDER, *files, "kerberos.removeHostFromPrincipal=true", "kerberos.removeRealmFromPrincipal=true",
                    "quorum.auth.kerberos.servicePrincipal=zkquorum/_HOST",
                    *(f"quorum.auth.{key}=true" for key in ("enableSasl", "learnerRequireSasl", "serverRequireSasl"))]
        with Ensemble(kinds, str(binaries / "millrace-coordinator"), settings, java_options=flags, hosts=["localhost"] * len(kinds)) as ensemble:
            ensemble.start()
            shells = [(f"our shell at {member}", [binaries / "zkCli.sh"], member) for member in ensemble]
            *_, witness, stranger = (member for member in ensemble if member.kind == "ours")
            if "java" in kinds:
                java = java_command(java_jars(), "org.apache.zookeeper.ZooKeeperMain", *flags, java_logging(folder, "WARN"))
                shells.append((f"Java's shell at {witness}", java, witness))
            for what, command, member in shells:
                shown = subprocess.run([*command, "-server", member.address, "whoami"], capture_output=True, text=True, timeout=120,
                                       env={**os.environ, "CLIENT_JVMFLAGS": " ".join(flags)})
                checks.check(f"{what} is known without host and realm", "sasl: kafka\n" in shown.stdout, shown.stdout + shown.stderr)
            for principal in "alice", "kafka/elsewhere":
                stranger.kill()
                stranger.config.write_text(stranger.config.read_text() + write_jaas(folder, "stranger", principal) + "\n")
                stranger.spawn()
                checks.check(f"{principal} has a ticket, but is no server",
                             holds_within(lambda: f"{principal}@{REALM} is not of the host" in witness.log_text(1 << 20), 60), witness.last_lines())
                checks.equal("and stays out", stranger.answers() and stranger.mode(), "")
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
