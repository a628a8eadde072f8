#!/usr/bin/env python3
"""The registry with a hanging writer, with brokers that are down or have no transactions, and with Confluent's settings.

Usage: registry_operation.py BIN [PART...]
"""
import signal
import sys
import time
import urllib.request

from harness.kafka_tls import Authority
from harness.servers.registry_process import PLAIN, SECONDS, Registry
from harness.servers.rig import run_parts
from harness.servers.tiered_site import wait

NEW_SCHEMA = "POST /subjects/a/versions", {"schema": '"int"'}


class FromFile(Registry):
    """Its options are the lines of a file, which is saved as Windows does."""

    def words(self, brokers, options):
        file = self.log.with_suffix(".properties")
        lines = [f"listeners={self.url}", f"kafkastore.bootstrap.servers=PLAINTEXT://{brokers}", "host.name=127.0.0.1", *options]
        file.write_text("\r\n".join(lines), encoding="utf-8-sig")
        return ["schema-registry-start", file]


def hanging_writer(rig):
    site, _ = rig.on_directory()
    writer, other = (Registry(rig.stack, rig.binaries, rig.folder, site.addresses) for _ in range(2))
    writer.register("a", '"int"')
    other.register("b", '"long"')
    writer.process.send_signal(signal.SIGSTOP)
    began = time.monotonic()
    rig.checks.equal("a forwarded registration reaches the next writer", other.register("c", '"float"'), 3)
    rig.checks.check("as soon as it is elected", time.monotonic() - began < 15)
    other.ask("DELETE /subjects/c")
    writer.process.send_signal(signal.SIGCONT)
    rig.checks.equal("the old writer goes on with the next id", writer.register("d", '"double"'), 4)
    rig.checks.equal("and has not repeated the change", writer.ask("GET /subjects"), ["a", "b", "d"])
    other.stop()
    writer.register("e", '"bytes"')
    late = {"X-Millrace-Forwarded": "/", "X-Millrace-Generation": "2"}
    _, answer = writer.call("POST /subjects/c/versions", {"schema": '"float"'}, headers=late)
    rig.checks.equal("nor does it when it is elected again", answer.get("error_code"), 50004)


def stopping_writer(rig):
    site, _ = rig.on_directory()
    writer = Registry(rig.stack, rig.binaries, rig.folder, site.addresses)
    writer.register("a", '"int"')
    # Without an answer from the broker, it takes seconds to leave its group.
    broker = site.brokers[0].process
    broker.send_signal(signal.SIGSTOP)
    rig.stack.callback(broker.send_signal, signal.SIGCONT)
    writer.process.terminate()
    wait(lambda: writer.call("GET /")[0] == 503, "the writer is stopping")
    _, answer = writer.call(*NEW_SCHEMA, headers={"X-Millrace-Forwarded": "/"})
    rig.checks.equal("a stopping writer sends a forwarded change on to the next one", answer.get("error_code"), 50004)


def other_context_without_brokers(rig):
    site, _ = rig.on_directory()
    registry = Registry(rig.stack, rig.binaries, rig.folder, site.addresses)
    registry.ask("POST /subjects/:.team:a/versions", {"schema": '"int"'})
    site.brokers[0].stop()
    rig.checks.equal("a schema of another context is served without brokers", registry.call("GET /schemas/ids/1?subject=a")[0], 200)


def brokers_down(rig):
    site, _ = rig.on_directory(3)
    site.commit("readers", site.create("orders"), 0)
    site.brokers[2].stop()
    registry = Registry(rig.stack, rig.binaries, rig.folder, site.addresses)
    _, message = registry.refusal(*NEW_SCHEMA)
    rig.checks.check("the topic waits for the missing broker", "with 3 replicas" in message and "_schemas" not in site.topics(), message)
    site.start()
    wait(site.is_in_sync, "the broker is back")
    registry.ask(*NEW_SCHEMA)
    rig.checks.equal("and then gets three replicas", len(site.topics()["_schemas"]["partitions"][0]["replica_nodes"]), 3)


def no_transactions(rig):
    site, _ = rig.on_directory(1, ["transaction.state.log.replication.factor=3"])
    strict = Registry(rig.stack, rig.binaries, rig.folder, site.addresses)
    _, message = strict.refusal(*NEW_SCHEMA)
    rig.checks.check("the refusal names the broker's setting", "transaction.state.log.replication.factor is 3" in message, message)
    strict.stop()
    registry = FromFile(rig.stack, rig.binaries, rig.folder, site.addresses)
    rig.checks.equal("with Confluent's settings it writes", [registry.register(name, f'"{name}"') for name in ("int", "long")], [1, 2])
    rig.checks.check("and warns", "run only one replica" in registry.log.read_text())
    site.restart("transaction.state.log.replication.factor=1")
    rig.checks.equal("it goes on when the cluster gets transactions", registry.register("float", '"float"'), 3)
    rig.checks.check("and then uses them", "__transaction_state" in site.topics())


def keystores(rig):
    site, _ = rig.on_directory()
    authority = Authority(rig.folder / "authority")
    key = authority.issue("registry", names="IP:127.0.0.1")
    lines = [*authority.properties(), f"ssl.keystore.location={authority.pkcs12('registry', 'secret')}", "ssl.keystore.password=secret",
             "ssl.client.authentication=REQUIRED", "schema.compatibility.level=none", "debug=true"]
    first, second = (FromFile(rig.stack, rig.binaries, rig.folder, site.addresses, *lines, tls=authority.client(key)) for _ in range(2))
    rig.checks.equal("replicas forward with client certificates, at the file's level",
                     [first.register("a", '"int"'), second.register("a", '"string"'), second.ask("GET /config")],
                     [1, 2, {"compatibilityLevel": "NONE"}])
    rig.checks.equal("only the unused setting is named", [line for line in first.log.read_text().splitlines() if "no effect" in line],
                     ["millrace schema-registry-start: the setting debug has no effect"])
    first.tls = authority.client()
    try:
        rig.checks.check("a caller needs a certificate", False, first.call("GET /subjects"))
    except OSError:
        rig.passed("a caller needs a certificate")


def web_pages(rig):
    site, _ = rig.on_directory()
    page = {"Origin": "http://ui.example"}
    registry = FromFile(rig.stack, rig.binaries, rig.folder, site.addresses, f"access.control.allow.origin={page['Origin']}")
    with PLAIN.open(urllib.request.Request(registry.url + "/subjects/a/versions", None, page, method="OPTIONS"), timeout=SECONDS) as answer:
        rig.checks.equal("a browser gets the permission", answer.headers["Access-Control-Allow-Origin"], page["Origin"])
    other, form = {"Origin": "http://other.example"}, {"Content-Type": "text/plain; x=json"}
    rig.checks.equal("another page gets none, and only what its own proxy passes on is taken",
                     [registry.call(*NEW_SCHEMA, headers=page | form)[0], registry.call("OPTIONS /subjects/a", headers=other | form)[0],
                      registry.call(*NEW_SCHEMA, headers=other | form)[0], registry.call(*NEW_SCHEMA, headers=other)[0]],
                     [200, 403, 403, 200])


def standby(rig):
    site, _ = rig.on_directory()
    registry = FromFile(rig.stack, rig.binaries, rig.folder, site.addresses, "leader.eligibility=false", "mode.mutability=false")
    rig.checks.equal("it neither writes nor changes modes",
                     [registry.refusal(*NEW_SCHEMA)[0], registry.refusal("PUT /mode", {"mode": "IMPORT"})[0]], [50004, 42205])
    FromFile(rig.stack, rig.binaries, rig.folder, site.addresses)
    wait(lambda: registry.call(*NEW_SCHEMA)[0] == 200, "it forwards to an eligible replica")
    rig.checks.check("and has never written", "This replica writes" not in registry.log.read_text())


if __name__ == "__main__":
    parts = [hanging_writer, stopping_writer, other_context_without_brokers, brokers_down, no_transactions, keystores, web_pages, standby]
    sys.exit(run_parts("registry_operation", parts, sys.argv[1], sys.argv[2:]))
