#!/usr/bin/env python3
"""Client quotas: their APIs, their znodes, and what they do to clients.

Usage: broker_quotas.py BROKER COORDINATOR [java]. Quotas are altered through one broker and met at another. With `java` the same checks
run with Apache Kafka in each of the two roles; exit 77 (skipped) without it.
"""
import io
import json
import struct
import sys
import time

from harness import zk_client
from harness.clients.kafka_asker import BAD_REQUEST, BAD_VERSION, EXISTS, Asker, batch, int16
from harness.kafka_servers import Broker, Checks, JavaBroker, kafka_jars, kafka_logging, pair
from harness.kafka_wire import API_VERSIONS, SECONDS, Wire, array, fetch, is_served, produce, text
from harness.waiting import holds_within
from harness.zk_servers import SKIPPED

EXACT, DEFAULT, ANY = 0, 1, 2
QUOTA_EXCEEDED = 89
ZK_CREATE, ZK_GET_DATA = 1, 4


class Fields(io.BytesIO):
    def number(self, form):
        return struct.unpack(">" + form, self.read(struct.calcsize(form)))[0]

    def text(self):
        size = self.number("h")
        return None if size < 0 else self.read(size).decode()

    def each(self):
        return range(self.number("i"))


def int32(data, at):
    return struct.unpack_from(">i", data, at)[0]


def compact(name):
    return bytes([len(name) + 1]) + name.encode()


class Quotas:
    def __init__(self, checks, zookeeper, writer, enforcer):
        self.check, self.equal = checks.check, checks.equal
        self.zookeeper, self.writer, self.enforcer = zookeeper, writer, enforcer

    def alter(self, entity, validate=False, **values):
        """A value of None is removed. Returns the error code."""
        names = array([text(kind) + text(name) for kind, name in entity.items()])
        ops = array([text(key) + struct.pack(">d?", value or 0, value is None) for key, value in values.items()])
        with Wire(self.writer.port) as wire:
            return int16(wire.ask(49, 0, array([names + ops]) + bytes([validate])), 8)

    def describe(self, *components, strict=False):
        """The error code, or {(user, client id, address): values} with "" for what is absent."""
        with Wire(self.enforcer.port) as wire:
            answer = Fields(wire.ask(48, 0, array([text(kind) + bytes([how]) + text(name) for kind, how, name in components]) + bytes([strict])))
        _, error, _ = answer.number("i"), answer.number("h"), answer.text()
        found = {}
        for _ in answer.each():
            names = {answer.text(): answer.text() for _ in answer.each()}
            found[tuple(names.get(kind, "") for kind in ("user", "client-id", "ip"))] = {answer.text(): answer.number("d") for _ in answer.each()}
        return error or found

    def ask_zookeeper(self, op, body):
        with zk_client.Client(self.zookeeper.port, SECONDS) as client:
            client.open()
            client.request(op, body)
            return client.frame()[16:]

    def znode(self, entity):
        """Its settings; None when it is not there."""
        answer = self.ask_zookeeper(ZK_GET_DATA, zk_client.read("/config/" + entity))
        return json.loads(answer[4:4 + int32(answer, 0)])["config"] if answer else None

    def refusals(self):
        for entity, values in (({}, {}), ({"group": "g"}, {}), ({"user": ""}, {}), ({"user": "u", "ip": "10.0.0.1"}, {}),
                               ({"user": "u"}, {"nope": 1}), ({"user": "u"}, {"connection_creation_rate": 1}),
                               ({"ip": None}, {"producer_byte_rate": 1}), ({"user": "u"}, {"producer_byte_rate": 1.5}),
                               ({"user": "u"}, {"producer_byte_rate": 1e30}), ({"ip": None}, {"connection_creation_rate": 2**31}),
                               ({"ip": "no address"}, {"connection_creation_rate": 1})):
            self.equal(f"altering {entity} by {values} is refused", self.alter(entity, **values), BAD_REQUEST)
        self.equal("a negative connection rate is refused", self.alter({"ip": None}, connection_creation_rate=-1), BAD_REQUEST)
        for kinds, code in ((["group"], BAD_VERSION), ([""], BAD_REQUEST), (["user", "user"], BAD_REQUEST), (["user", "ip"], BAD_REQUEST)):
            self.equal(f"a filter of {kinds} is refused", self.describe(*((kind, ANY, None) for kind in kinds)), code)
        self.equal("validating changes nothing", (self.alter({"user": "u"}, True, producer_byte_rate=1), self.describe()), (0, {}))

    def entities(self):
        user, both, default = ("CN=a b", "", ""), ("CN=a b", "<default>/*", ""), ("", None, "")
        entities = [{"user": both[0], "client-id": both[1]}, {"user": user[0]}, {"client-id": None}]
        for entity in entities:
            self.equal(f"{entity} gets quotas", self.alter(entity, producer_byte_rate=1e10, request_percentage=250), 0)
        values = {"producer_byte_rate": 1e10, "request_percentage": 250}
        self.equal("another broker describes them at once", self.describe(), {user: values, both: values, default: values})
        self.equal("the znode is Kafka's", self.znode("users/CN%3Da%20b/clients/%3Cdefault%3E%2F%2A"),
                   {"producer_byte_rate": "10000000000", "request_percentage": "250.0"})
        for component, strict, wanted in ((("user", EXACT, user[0]), False, {user, both}), (("user", ANY, None), True, {user}),
                                          (("client-id", DEFAULT, None), False, {default}),
                                          (("client-id", ANY, None), False, {both, default}), (("ip", ANY, None), False, set())):
            self.equal(f"the filter {component}, strict={strict}", set(self.describe(component, strict=strict)), wanted)
        for entity in reversed(entities):
            self.alter(entity, producer_byte_rate=None, request_percentage=None)
        self.equal("quotas are removed", self.describe(), {})
        self.check("and their znodes too", holds_within(lambda: self.znode("users/CN%3Da%20b") is None, SECONDS))

    def credentials(self):
        stored = {"SCRAM-SHA-512": "salt=cw==,stored_key=cw==,server_key=cw==,iterations=8192"}
        self.ask_zookeeper(ZK_CREATE, zk_client.create("/config/users/ann", json.dumps({"version": 1, "config": stored}).encode()))
        self.alter({"user": "ann"}, producer_byte_rate=5)
        self.alter({"user": "ann"}, producer_byte_rate=None)
        self.equal("credentials outlive the quotas beside them", (self.znode("users/ann"), self.describe()), (stored, {}))
        with Wire(self.enforcer.port) as wire:
            answer = wire.ask(50, 0, bytes(3))
        self.check("and are described", compact("ann") in answer and struct.pack(">bi", 2, 8192) in answer, answer)

    def set_up_clients(self):
        with Wire(self.enforcer.port) as wire:
            Asker(wire, "", None).create(("t", -1, -1, [(0, [self.enforcer.id])], []))
            self.check("a topic has a record", holds_within(lambda: Asker(wire, "", None).produce("t", batch(value=bytes(6000))) == 0, SECONDS))
        self.alter({"user": "ANONYMOUS", "client-id": "writer"}, producer_byte_rate=1000)
        self.alter({"client-id": "reader"}, consumer_byte_rate=1000)
        self.alter({"user": None, "client-id": "busy"}, request_percentage=1e-7)
        self.alter({"client-id": "creator"}, controller_mutation_rate=0.001)
        self.alter({"ip": "127.0.0.9"}, connection_creation_rate=0)
        # Notifications are taken in order: with the last quota all are in force.
        self.check("an address above its connection rate is closed", holds_within(lambda: not is_served(self.enforcer.port, "127.0.0.9"), SECONDS))
        self.check("another address is served", is_served(self.enforcer.port, "127.0.0.8"))

    def producers(self):
        request = produce("t", batch(value=bytes(10_400)))
        with Wire(self.enforcer.port, "writer") as wire, Wire(self.enforcer.port) as other:
            begin = time.monotonic()
            wire.send(request, API_VERSIONS)
            error, _, _, throttle = struct.unpack(">hqqi", wire.answer()[-22:])
            self.check("a producer above its quota is accepted and told to wait", error == 0 and 400 < throttle < 600, (error, throttle))
            wire.answer()
            self.check("its connection is muted for that time", time.monotonic() - begin > 0.4)
            self.equal("another producer is not throttled", int32(other.ask(*request), -4), 0)

    def consumers(self):
        with Wire(self.enforcer.port, "reader") as wire, Wire(self.enforcer.port, "reader") as second:
            wire.send(fetch("t", limit=6100), fetch("t"))
            first, throttled = wire.answer(), wire.answer()
            self.check("a consumer within its quota gets records", int32(first, 0) == 0 and len(first) > 6000, first[:40])
            self.check("above it, a throttle time and no partition", int32(throttled, 0) > 0 and int32(throttled, 4) == 0, throttled[:40])
            self.check("its other connections share the quota", holds_within(lambda: int32(second.ask(*fetch("t")), 0) > 0, SECONDS))

    def request_time(self):
        with Wire(self.enforcer.port, "busy") as wire, Wire(self.enforcer.port, "busy") as follower:
            self.check("request time throttles for one sample", holds_within(lambda: int32(wire.ask(*API_VERSIONS), -4) == 1000, SECONDS))
            self.equal("but not the fetch of a follower", int32(follower.ask(*fetch("t", replica=self.writer.id)), 0), 0)

    def mutations(self):
        def outcome(key, version, name, rest):
            """Error code and whether there is a throttle time, of a flexible request about one topic."""
            with Wire(self.enforcer.port, "creator") as wire:
                answer = wire.ask(key, version, b"\0\2" + compact(name) + rest)
            return int16(answer, 7 + len(name)), int32(answer, 1) > 0

        timeout = struct.pack(">i", 30000)
        creation = struct.pack(">ih", 2, 1) + b"\1\1\0" + timeout + b"\0\0"
        self.equal("a topic that exists costs no mutations", outcome(19, 6, "t", creation), (EXISTS, False))
        self.equal("the first topic may overdraw the quota", outcome(19, 6, "a", creation), (0, False))
        self.equal("the next one is refused", outcome(19, 6, "b", creation), (QUOTA_EXCEEDED, True))
        self.equal("so are more partitions", outcome(37, 3, "a", struct.pack(">i", 3) + b"\0\0" + timeout + b"\0\0"), (QUOTA_EXCEEDED, True))
        self.equal("and a deletion", outcome(20, 5, "a", timeout + b"\0"), (QUOTA_EXCEEDED, True))
        self.equal("an older client is only throttled", outcome(19, 5, "b", creation), (0, True))

    def restart(self):
        before = self.describe()
        self.enforcer.stop()
        self.enforcer.start()
        self.equal("quotas are read at the start", (len(before), self.describe()), (5, before))
        self.alter({"ip": "127.0.0.9"}, connection_creation_rate=None)
        self.check("a removed quota ends", holds_within(lambda: is_served(self.enforcer.port, "127.0.0.9"), SECONDS))


def run(checks, jars=None, java_id=None):
    settings = ["zookeeper.session.timeout.ms=30000"]
    with pair(sys.argv[2], sys.argv[1], "broker-quotas", settings, ["maxSessionTimeout=30000"]) as (folder, zookeeper, first):
        brokers = [first, Broker([sys.argv[1]], folder / "second", zookeeper.address, 1, settings)]
        try:
            if jars:
                brokers[java_id].stop()
                brokers[java_id] = JavaBroker(jars, brokers[java_id], kafka_logging(folder))
            for broker in brokers:
                if broker.process is None:
                    broker.start()
            quotas = Quotas(checks, zookeeper, writer=brokers[1], enforcer=brokers[0])
            for part in (quotas.refusals, quotas.entities, quotas.credentials, quotas.set_up_clients, quotas.producers, quotas.consumers,
                         quotas.request_time, quotas.mutations, quotas.restart):
                part()
        finally:
            for broker in brokers:
                broker.kill()


def main():
    checks = Checks("broker_quotas")
    if len(sys.argv) < 4:
        run(checks)
    elif jars := kafka_jars():
        for java_id in (0, 1):
            run(checks, jars, java_id)
    else:
        print("skipped: Java's broker cannot be had on this machine")
        return SKIPPED
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main())
