#!/usr/bin/env python3
"""Two replicas of the registry on one broker: writing, forwarding, catching up, and a restart.

Usage: registry_basics.py BIN
"""
import base64
import subprocess
import sys

from harness.servers.registry_process import Registry, avro_record
from harness.servers.rig import run_parts

PROTO = 'syntax = "proto3"; package shop; message Order { string item = 1; }'


def two_replicas(rig):
    site, _ = rig.on_directory()
    equal = rig.checks.equal
    first, second = (Registry(rig.stack, rig.binaries, rig.folder, site.addresses) for _ in range(2))
    equal("an unknown id is refused", second.refusal("GET /schemas/ids/1")[0], 40403)
    equal("reading creates no topic", list(site.topics()), [])
    equal("ids count from 1", first.register("orders-value", avro_record("Order")), 1)
    equal("the other replica knows the id at once", second.ask("GET /schemas/ids/1/subjects"), ["orders-value"])
    added = second.ask("POST /subjects/shop%2Forder.proto/versions?normalize=False", {"schema": PROTO, "schemaType": "PROTOBUF"})
    equal("a forwarded subject keeps its slash", (added["id"], added["subject"]), (2, "shop/order.proto"))
    serialized = first.ask("GET /schemas/ids/2?format=serialized")["schema"]
    rig.checks.check("Protobuf is also served as a descriptor", b"\x12\x04shop" in base64.b64decode(serialized), serialized)
    equal("and found by it", first.ask("POST /subjects/shop%2Forder.proto", {"schema": serialized, "schemaType": "PROTOBUF"})["id"], 2)
    code, message = second.refusal("POST /subjects/orders-value/versions", {"schema": avro_record("Order", {"name": "tip", "type": "int"})})
    rig.checks.check("an incompatible schema is refused with its field", code == 40901 and "tip" in message, message)
    equal("web pages change nothing", first.refusal("DELETE /subjects/orders-value", headers={"Origin": "http://example.com"})[0], 40301)
    equal("and read nothing under their own name", first.refusal("GET /subjects", headers={"Host": "example.com:80"})[0], 40301)
    for query in "", "?permanent=true":
        second.ask(f"DELETE /subjects/shop%2Forder.proto{query}")
    equal("a replica exits with status 0", first.stop(), 0)
    first.start()
    equal("the other one takes over, and a deleted id does not return", second.register("more-value", '"int"'), 3)
    equal("a restarted replica has everything", first.ask("GET /schemas/ids/3/versions"), [{"subject": "more-value", "version": 1}])
    for words, remedy in ([], "--login-mechanism"), (["--login-mechanism", "PLAIN"], "--tls-certificate"):
        done = subprocess.run([*first.command, "--listen", "0.0.0.0", *words], capture_output=True, text=True, timeout=30, check=False)
        rig.checks.check(f"listening beyond loopback asks for {remedy}", done.returncode == 2 and remedy in done.stderr, done)


if __name__ == "__main__":
    sys.exit(run_parts("registry_basics", [two_replicas], sys.argv[1], []))
