#!/usr/bin/env python3
"""Two replicas of the registry with TLS and logins, on a broker with SCRAM and ACLs. The registry has only the rights that the guide lists.

Usage: registry_access.py BIN
"""
import contextlib
import ssl
import sys
import tempfile

from harness.cli_runs import BIN, run
from harness.kafka_servers import Checks
from harness.kafka_tls import Authority
from harness.sasl_cluster import client_file, jaas, mechanism_line, sasl_broker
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
        *site_settings(1), "inter.broker.listener.name=OPEN", f"sasl.enabled.mechanisms={MECHANISM}",
        mechanism_line(MECHANISM, "sasl.jaas.config", jaas(MECHANISM)), "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
        "super.users=User:ANONYMOUS;User:admin"])
    stack.callback(broker.kill)
    broker.start()
    for user in "registry", "shop", "billing", "admin":
        tool("kafka-configs.sh", "--bootstrap-server", broker.address, "--alter", "--entity-type", "users", "--entity-name", user,
             "--add-config", f"{MECHANISM}=[password={user}-secret]")
    return broker


def main():
    checks = Checks("registry_access")
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="registry-access-"))
        broker = secured_broker(stack, folder)

        def acl(user, operations, *resource, action="--add"):
            tool("kafka-acls.sh", "--bootstrap-server", broker.address, action, "--force", "--allow-principal", f"User:{user}", *resource,
                 *(word for operation in operations.split() for word in ("--operation", operation)))

        acl("registry", "Read Write Create DescribeConfigs", "--topic", "_schemas")
        acl("registry", "Read", "--group", WRITER)
        acl("registry", "Describe", "--group", "schema-registry")
        acl("registry", "Write", "--transactional-id", WRITER)
        acl("shop", "Write", "--topic", "shop.", "--resource-pattern-type", "prefixed")
        acl("billing", "Read", "--topic", "shop.orders")
        authority = Authority(f"{folder}/authority")
        authority.issue("registry", names="IP:127.0.0.1")
        options = ["--command-config", client_file(folder, "registry", MECHANISM, username="registry", password="registry-secret"),
                   "--login-mechanism", MECHANISM, "--tls-ca", authority.certificate,
                   "--tls-certificate", authority.folder / "registry.crt", "--tls-key", authority.folder / "registry.key"]
        trust = ssl.create_default_context(cafile=authority.certificate)
        first, second = (Registry(stack, BIN, folder, broker.secure, *options, tls=trust) for _ in range(2))

        checks.equal("a probe needs no login", first.ask("GET /"), {})
        for login in None, "shop:wrong", "nobody:shop-secret", "shop:":
            checks.equal(f"the login {login} is refused", first.refusal("GET /subjects", login=login)[0], 40101)
        checks.equal("a producer registers for its topic", first.register("shop.orders-value", avro_record("Order"), login=SHOP), 1)
        checks.equal("also through the other replica", second.register("shop.carts-value", avro_record("Cart"), login=SHOP), 2)
        checks.equal("but not for another topic", second.refusal("POST /subjects/pay-value/versions", {"schema": '"int"'}, login=SHOP),
                     (40301, "The user lacks the right Write on the topic pay"))
        checks.equal("a consumer sees its subjects only", second.ask("GET /subjects", login=BILLING), ["shop.orders-value"])
        checks.equal("and their schemas only", [second.call(f"GET /schemas/ids/{n}", login=BILLING)[0] for n in (1, 2)], [200, 403])
        for line, body in ("DELETE /subjects/shop.orders-value", None), ("PUT /config", {"compatibility": "NONE"}):
            checks.equal(f"{line} needs its own right", [second.call(line, body, login=who)[0] for who in (SHOP, ADMIN)], [403, 200])
        acl("billing", "Read", "--topic", "shop.orders", action="--remove")
        checks.check("a removed right ends", holds_within(lambda: second.call("GET /schemas/ids/1", login=BILLING)[0] == 403, 40, 0.5))
        checks.check("no log has a password", all("secret" not in each.log.read_text() for each in (first, second)))

        unprotected = Registry(stack, BIN, folder, broker.address, "--login-mechanism", MECHANISM)
        eventually(lambda: unprotected.call("GET /")[0] == 200)
        checks.check("a listener without SASL lets nobody in", unprotected.call("GET /subjects", login="admin:wrong")[0] != 200)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
