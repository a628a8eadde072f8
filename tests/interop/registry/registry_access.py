#!/usr/bin/env python3
"""Two replicas of the registry with TLS and logins, on a broker with ACLs. The registry has only the rights that it must have.

Usage: registry_access.py BIN
"""
import contextlib
import functools
import json
import pathlib
import ssl
import sys
import tempfile
import time

from harness.cli_runs import BIN, run
from harness.kafka_servers import Checks
from harness.kafka_tls import Authority
from harness.sasl_cluster import client_file, encoded, jaas, mechanism_line, sasl_broker
from harness.servers.plain_cluster import plain_cluster
from harness.servers.registry_process import Registry, avro_record
from harness.servers.sites import site_settings
from harness.waiting import eventually, holds_within

MECHANISM = "SCRAM-SHA-512"
WRITER = "millrace-registry-_schemas"
SHOP, BILLING, ADMIN = "shop:shop-secret", "billing:billing-secret", "admin:admin-secret"


def tool(*words):
    done = run(*words)
    assert done.returncode == 0, done


def secured_broker(stack, folder):
    coordinator, _ = stack.enter_context(plain_cluster(BIN, 0))
    broker = sasl_broker(BIN / "millrace-broker", folder, coordinator.address, 0, [
        *site_settings(1), "inter.broker.listener.name=OPEN", f"sasl.enabled.mechanisms={MECHANISM},OAUTHBEARER",
        mechanism_line("OAUTHBEARER", "sasl.jaas.config", jaas("OAUTHBEARER", unsecuredLoginStringClaim_sub="broker")),
        mechanism_line(MECHANISM, "sasl.jaas.config", jaas(MECHANISM)), "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
        "super.users=User:ANONYMOUS;User:admin"])
    stack.callback(broker.kill)
    broker.start()
    for user in "registry", "shop", "billing", "admin":
        tool("kafka-configs.sh", "--bootstrap-server", broker.address, "--alter", "--entity-type", "users", "--entity-name", user,
             "--add-config", f"{MECHANISM}=[password={user}-secret]")
    return broker


def change_acl(broker, user, operations, *resource, action="--add", permission="allow"):
    tool("kafka-acls.sh", "--bootstrap-server", broker.address, action, "--force", f"--{permission}-principal", f"User:{user}", *resource,
         *(word for operation in operations.split() for word in ("--operation", operation)))


def references_and_names(checks, registry):
    def add(subject, name, refers=None, login=ADMIN):
        body = {"schema": avro_record(name, *([{"name": "part", "type": refers}] if refers else [])),
                "references": [{"name": refers, "subject": refers, "version": 1}] if refers else []}
        return registry.call(f"POST /subjects/{subject}/versions", body, login=login)[0]

    def read(*versions):
        return [registry.call(f"GET /subjects/{subject}/versions/{number}", login=BILLING)[0] for subject, number in versions]

    assert {add("Unit", "Unit"), add("Money", "Money", "Unit"), add("Money", "Money"), add("Salary", "Salary"),
            add("shop.orders-key", "Key", "Money"), add("shop.orders-eu", "Other"), add("shop.orders-eu-a.Paid", "a.Paid"),
            add("shop.orders-a.Sent", "a.Sent"), add("a.Sent", "a.Sent")} == {200}
    checks.equal("references and record names are readable", read(("Money", 1), ("Unit", 1), ("shop.orders-a.Sent", 1), ("a.Sent", 1)),
                 [200] * 4)
    checks.equal("other versions, subjects and topics are not",
                 read(("Money", 2), ("Money", "latest"), ("Salary", 1), ("shop.orders-eu", 1), ("shop.orders-eu-a.Paid", 1)), [403] * 5)
    checks.equal("a serializer repeats an import, but neither changes one nor opens another by a reference",
                 [add("Unit", "Unit", login=SHOP), add("Unit", "Own", login=SHOP), add("shop.x-value", "X", "Salary", login=SHOP)],
                 [200, 403, 403])


def keys_off_the_loop(checks, registry):
    def nanoseconds():
        """The CPU time of the loop, and that of all threads."""
        used = {int(one.parent.name): int(one.read_text().split()[0])
                for one in pathlib.Path(f"/proc/{registry.process.pid}/task").glob("*/schedstat")}
        return used[registry.process.pid], sum(used.values())

    before = nanoseconds()
    for number in range(20):
        registry.refusal("GET /subjects", login=f"shop:wrong{number}")
    loop, whole = (now - then for now, then in zip(nanoseconds(), before, strict=True))
    checks.check(f"keys are derived off the loop, which has used {loop} of {whole} ns", loop < 0.9 * whole)


def bearer(user, seconds=600):
    parts = {"alg": "none"}, {"sub": user, "iat": int(time.time()) - 1000, "exp": int(time.time()) + seconds}
    return {"Authorization": "Bearer " + "".join(encoded(json.dumps(part).encode()) + "." for part in parts)}


def tokens_and_certificates(checks, replicas, acl, client):
    """client(name) is an SSLContext with the certificate of that user. One of the replicas forwards its changes."""
    acl("CN=till", "Write", "--topic", "till", "--resource-pattern-type", "prefixed")
    acl("CN=till", "Write", "--topic", "paid")
    acl("CN=till", "All", "--topic", "till.closed", permission="deny")
    for registry in replicas:
        def add(subject, registry=registry, **options):
            return registry.call(f"POST /subjects/{subject}/versions", {"schema": avro_record(f"R{registry.port}")}, **options)[0]

        port, anonymous = registry.port, registry.tls
        checks.equal("a token has its user's rights while it lasts",
                     [add(f"shop.{port}-value", headers=one) for one in (bearer("billing"), bearer("shop", -600), bearer("shop"))],
                     [403, 401, 200])
        registry.tls = client("till")
        checks.equal("a certificate has its user's rights",
                     [add(name) for name in (f"till{port}-value", f"paid-R{port}", "paid-other", "till.closed-value", "shop.x-value")],
                     [200, 200, 403, 403, 403])
        checks.equal("only a replica may name another caller", add("x", headers={"X-Millrace-Caller": "CN=root"}), 401)
        registry.tls = client("root")
        checks.equal("a super user needs no ACL", add(f"any{port}"), 200)
        registry.tls = anonymous


def main():
    checks = Checks("registry_access")
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="registry-access-"))
        broker = secured_broker(stack, folder)
        acl = functools.partial(change_acl, broker)
        acl("registry", "Read Write Create DescribeConfigs", "--topic", "_schemas")
        acl("registry", "Read", "--group", WRITER)
        acl("registry", "Describe", "--group", "schema-registry")
        acl("registry", "Write", "--transactional-id", WRITER)
        acl("registry", "Describe", "--cluster")
        acl("shop", "Write", "--topic", "shop.", "--resource-pattern-type", "prefixed")
        acl("billing", "Read", "--topic", "shop.orders")
        authority = Authority(f"{folder}/authority")
        clients = Authority(f"{folder}/clients")
        authority.issue("registry", names="IP:127.0.0.1")
        options = ["--command-config", client_file(folder, "registry", MECHANISM, username="registry", password="registry-secret"),
                   "--login-mechanism", f"{MECHANISM},OAUTHBEARER", "--tls-ca", authority.certificate,
                   "--tls-client-ca", clients.certificate, "--super-users", "User:CN=root",
                   "--tls-certificate", authority.folder / "registry.crt", "--tls-key", authority.folder / "registry.key"]
        trust = ssl.create_default_context(cafile=authority.certificate)
        first, second = (Registry(stack, BIN, folder, broker.secure, *options, tls=trust) for _ in range(2))

        checks.equal("a probe needs no login", first.ask("GET /"), {})
        for login in None, "shop:wrong", "nobody:shop-secret", "shop:":
            checks.equal(f"the login {login} is refused", first.refusal("GET /subjects", login=login)[0], 40101)
        keys_off_the_loop(checks, first)
        checks.equal("a producer registers for its topic", first.register("shop.orders-value", avro_record("Order"), login=SHOP), 1)
        checks.equal("also through the other replica", second.register("shop.carts-value", avro_record("Cart"), login=SHOP), 2)
        checks.equal("but not for another topic", second.refusal("POST /subjects/pay-value/versions", {"schema": '"int"'}, login=SHOP),
                     (40301, "The user lacks the right Write on the topic pay"))
        checks.equal("a consumer sees its subjects only", second.ask("GET /subjects", login=BILLING), ["shop.orders-value"])
        checks.equal("and their schemas only", [second.call(f"GET /schemas/ids/{n}", login=BILLING)[0] for n in (1, 2)], [200, 403])
        for line, body in ("DELETE /subjects/shop.orders-value", None), ("PUT /config", {"compatibility": "NONE"}):
            checks.equal(f"{line} needs its own right", [second.call(line, body, login=who)[0] for who in (SHOP, ADMIN)], [403, 200])
        references_and_names(checks, second)
        tokens_and_certificates(checks, (first, second), acl, lambda name: authority.client(clients.issue(name)))
        checks.check("without rights on its ledger it warns", "Ids could be given out again" in first.log.read_text())
        checks.check("also by a metric", holds_within(lambda: first.metrics()["topic_healthy"] == 0, 40, 0.5))
        tool("kafka-configs.sh", "--bootstrap-server", broker.address, "--alter", "--topic", "_schemas",
             "--add-config", "cleanup.policy=delete")
        checks.check("and of a policy that it may not mend", holds_within(lambda: "set it to compact" in second.log.read_text(), 40, 0.5))
        first.stop()
        checks.equal("no writer begins on such a topic", second.refusal("PUT /config", {"compatibility": "FULL"}, login=ADMIN)[0], 42205)
        acl("billing", "Read", "--topic", "shop.orders", action="--remove")
        checks.check("a removed right ends", holds_within(lambda: second.call("GET /schemas/ids/1", login=BILLING)[0] == 403, 40, 0.5))
        checks.check("no log has a password", all("secret" not in each.log.read_text() for each in (first, second)))

        unprotected = Registry(stack, BIN, folder, broker.address, "--login-mechanism", MECHANISM)
        eventually(lambda: unprotected.call("GET /")[0] == 200)
        checks.check("a listener without SASL lets nobody in", unprotected.call("GET /subjects", login="admin:wrong")[0] != 200)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
