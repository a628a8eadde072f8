#!/usr/bin/env python3
"""A source whose responses are wrong, late or missing: a proxy falsifies those of a real broker. The link says so in its status, its
memory stays bounded, local topics are served, and nothing copied is lost. Also the links that are refused by name.

Usage: link_bad_sources.py BIN kafka|millrace [PART...]. Exits with status 77 (skipped) if Kafka is wanted and there is no JDK or Maven.
"""
import itertools
import pathlib
import re
import struct
import sys
import threading

from harness.clients.aged_router import CONTROLLER
from harness.faults.kafka_proxy import KafkaProxy, each_partition, framed
from harness.free_port import free_port
from harness.sasl_cluster import run
from harness.servers.link_sites import LINK_FEATURE
from harness.servers.rig import run_parts
from harness.servers.sites import kraft_site, millrace_site, split_batches

MEBIBYTE = 1 << 20
MEMORY_LIMIT_MIB = 200
THROTTLE_SECONDS = 2
INVALID_REQUEST, INVALID_CONFIG, CLUSTER_AUTHORIZATION_FAILED = 42, 40, 31
UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER = 3, 6


class Copy:
    """A link through a proxy that has copied one batch, to a target that also has a topic of its own."""

    def __init__(self, rig, topic, *words):
        self.checks, self.source, self.link = rig.checks, rig.source, rig.new_link()
        self.target = self.link.target
        self.proxy = rig.stack.enter_context(KafkaProxy(self.source.brokers[0].port))
        self.place, self.local = self.source.create(topic), self.target.create("local")
        self.source.write(self.place, "first")
        (rig.folder / "source.properties").write_text("request.timeout.ms=3000\n")
        self.link.create(topic, "--source-config", rig.folder / "source.properties", *words, through=self.proxy.address)
        self.link.await_copy(self.place)
        self.copied = self.target.batches(self.place)

    def falsify(self, edit=None, deliver=None):
        """Then the source gets two more batches, which only a falsified response can bring."""
        self.proxy.edits, self.proxy.deliver = {"Fetch": edit}, deliver
        self.source.write(self.place, "second")
        self.source.write(self.place, "third")

    def check_withstands(self, what, pattern):
        line = self.link.await_status(pattern)
        self.checks.check(f"{what}: the copy is unchanged, and the status has: {line.strip()}",
                          self.target.batches(self.place) == self.copied)
        self.checks.equal("a local topic is served", [self.target.write(self.local, "a"), self.target.values(self.local)], [0, ["a"]])
        status = pathlib.Path(f"/proc/{self.target.brokers[0].process.pid}/status").read_text()
        peak = int(re.search(r"VmHWM:\s*(\d+)", status)[1]) // 1024
        self.checks.check(f"the broker has never had more than {MEMORY_LIMIT_MIB} MiB", peak <= MEMORY_LIMIT_MIB, peak)

    def check_recovers(self):
        self.proxy.mend()
        self.link.await_copy(self.place)
        self.link.run("status", "--wait")
        self.checks.equal("the copy goes on by itself when the source is sound again",
                          self.target.values(self.place), ["first", "second", "third"])


def edit_new_batches(edit):
    """An edit of a Fetch response that replaces each batch after the first of the log."""
    def replace(partition):
        partition["records"] = b"".join(batch if b"first" in batch else edit(batch) for batch in split_batches(partition["records"] or b""))
    return each_partition(replace)


def wrong_checksum(rig):
    copy = Copy(rig, "checksum")
    copy.falsify(edit_new_batches(lambda batch: batch[:-2] + b"?" + batch[-1:]))
    copy.check_withstands("a wrong checksum", "wrong checksum")
    copy.check_recovers()


def offsets_go_back(rig):
    copy = Copy(rig, "backwards")
    copy.falsify(edit_new_batches(lambda batch: struct.pack(">q", 0) + batch[8:]))
    copy.check_withstands("offsets that go back", "sent the offsets 0 to 0")
    copy.check_recovers()


def falsify_frames(copy, send):
    """send(frame, client) sends each response to a fetch, and the connection is closed after it."""
    def deliver(name, frame, client):
        if name != "Fetch":
            return client.sendall(frame)
        send(frame, client)
        raise ConnectionError("closed on purpose")
    copy.falsify(deliver=deliver)


def huge_response(rig):
    def send(frame, client):
        client.sendall(struct.pack(">i", 2000 * MEBIBYTE) + frame[4:])
        for _ in range(2 * MEMORY_LIMIT_MIB):
            client.sendall(bytes(MEBIBYTE))

    copy = Copy(rig, "huge")
    falsify_frames(copy, send)
    copy.check_withstands("a response of 2,000 MiB", "but the limit is")
    copy.check_recovers()


def cut_response(rig):
    copy = Copy(rig, "cut")
    falsify_frames(copy, lambda frame, client: client.sendall(frame[:-10]))
    copy.check_withstands("a connection that ends inside a response", "closed the connection")
    copy.check_recovers()


def short_response(rig):
    copy = Copy(rig, "short")
    falsify_frames(copy, lambda frame, client: client.sendall(framed(frame[4:12])))
    copy.check_withstands("a response that ends inside a field", "does not follow its format")
    copy.check_recovers()


def hanging_source(rig):
    copy, released = Copy(rig, "hanging"), threading.Event()
    rig.stack.callback(released.set)
    copy.falsify(deliver=lambda *_: released.wait())
    copy.check_withstands("a source that hangs", "did not answer")
    copy.link.wait(lambda: copy.link.describe()["lag_records"] != 0 and copy.link.describe()["lag_ms"] != 0, "the lag is no longer zero")
    rig.checks.check("a promotion does not complete", "hanging" in copy.link.run("promote", "--timeout", "3", status=1), copy.link.printed)
    copy.link.run("resume")
    copy.link.wait(lambda: copy.link.topic("hanging")["state"] == "mirroring", "the promotion is called off")
    released.set()
    copy.check_recovers()


def replaced_source(rig):
    copy, other = Copy(rig, "replaced"), rig.new_site().start()
    other.create("replaced")
    for value in "wxyz":
        other.write(copy.place, value)
    copy.proxy.lead_to(other.brokers[0].port)
    copy.falsify()
    copy.check_withstands("another cluster at the source's address", "Another cluster answers")
    refusal = copy.link.run("update", "--source", other.addresses, "--topics", "replaced", status=1)
    rig.checks.check("an update cannot name that cluster either", other.cluster_id() in refusal, refusal)
    copy.proxy.lead_to(rig.source.brokers[0].port)
    copy.check_recovers()


def stale_metadata(rig):
    """The operator deletes or detaches a mirror when source_change is set. Here the proxy is a broker that has missed the topic."""
    copy, rounds = Copy(rig, "stale"), []
    rig.source.create("unlinked")  # Only the controller asks for all topics, once in each round.

    def await_rounds():
        rounds.clear()
        copy.link.wait(lambda: len(rounds) >= 2, "the controller has looked at the source")

    def count(response):
        rounds.extend(topic for topic in response["topics"] if topic["name"] == "unlinked")

    def forget(response):
        count(response)
        leader = response["brokers"][0]
        response["brokers"] = [leader | {"node_id": 7}, *(leader | {"port": port} for port in leader_ports)]
        for topic in response["topics"]:
            topic.update(error_code=UNKNOWN_TOPIC_OR_PARTITION, partitions=[])

    copy.proxy.edits, leader_ports = {"Metadata": count}, []
    await_rounds()
    copy.proxy.edits = {"Metadata": forget, "Fetch": each_partition(lambda one: one.update(error_code=NOT_LEADER_OR_FOLLOWER))}
    copy.proxy.disconnect()
    for what, ports in ("is unknown to it", []), ("does not answer", [free_port()]):
        leader_ports[:] = ports
        await_rounds()
        copy.link.await_stop(copy.place)
        rig.checks.equal(f"one broker proves no deletion if the leader {what}", copy.link.topic("stale").get("source_change", ""), "")
    copy.falsify()
    copy.check_recovers()
    rig.source.delete("stale")
    copy.link.wait(lambda: copy.link.topic("stale").get("source_change") == "deleted", "a real deletion is confirmed")


def throttling(rig):
    copy = Copy(rig, "throttled")

    def fetches():
        return [request for request in copy.proxy.requests[seen:] if request.name == "Fetch"]

    copy.falsify(lambda response: response.update(throttle_time_ms=1000 * THROTTLE_SECONDS))
    seen = len(copy.proxy.requests)
    copy.link.wait(lambda: len(fetches()) >= 3, "the link goes on fetching")
    pauses = [later.time - earlier.time for earlier, later in itertools.pairwise(fetches())]
    rig.checks.check("the link waits as long as the source asks", min(pauses) >= 0.95 * THROTTLE_SECONDS, pauses)
    rig.checks.check("the status says so", copy.link.await_status("throttl"))
    copy.check_recovers()


def refused_calls(rig):
    """As a managed service refuses them."""
    copy = Copy(rig, "managed", "--groups", "managed", "--quotas")
    calls = {"ListGroups": "groups", "DescribeClientQuotas": "quotas"}
    for offset, (call, kind) in enumerate(calls.items(), 1):
        copy.proxy.edits = {call: lambda response: response.update(error_code=CLUSTER_AUTHORIZATION_FAILED, groups=[], entries=None)}
        copy.link.wait(lambda kind=kind: [each["kind"] for each in copy.link.describe()["problems"]] == [kind], f"only the {kind} fail")
        rig.source.write(copy.place, call)
        rig.source.commit("managed", copy.place, offset)
        copy.link.await_copy(copy.place)
        rig.checks.check(f"a refused {call} is in the status, and records are copied all the same", kind in copy.link.run("status"))
    copy.link.await_offsets("managed", {copy.place: 2})


def level_of(binaries, site):
    """Of the feature of links."""
    shown = run(binaries / "kafka-features.sh", "--bootstrap-server", site.addresses, "describe").stdout
    return re.findall(rf"{LINK_FEATURE}.*FinalizedVersionLevel: (\d+)", shown)


def refused_links(rig):
    link = rig.new_link()
    target = link.target

    def check_refused(what, refusal, *named):
        rig.checks.check(f"{what} is refused: {refusal.strip()}", all(name in refusal for name in named), named)

    for site in rig.source, target:
        site.write(site.create("existing"), f"of {site.addresses}")
    check_refused("a link to the cluster itself", link.create("none", through=target.addresses, status=1), "itself")
    check_refused("a topic that exists here", link.create("exist.*", status=1), "existing")
    rig.checks.equal("that topic is unchanged", target.values("existing-0"), [f"of {target.addresses}"])
    check_refused("a wrong pattern", link.create("a(", status=1), "a(")

    secret = rig.folder / "secret"
    secret.write_text("content-of-a-local-file")
    keytab = f'com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true keyTab="{secret}" principal="link";'
    oauth = 'org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required clientId="a" clientSecret="b";'
    sasl = {"security.protocol": "SASL_PLAINTEXT"}
    for named, settings in {
            "ssl.truststore.location": {"security.protocol": "SSL", "ssl.truststore.location": str(secret)},
            "ssl.keystore.location": {"security.protocol": "SSL", "ssl.keystore.location": str(secret)},
            "millrace.link.keytab.dir": sasl | {"sasl.mechanism": "GSSAPI", "sasl.kerberos.service.name": "kafka",
                                                "sasl.jaas.config": keytab},
            "sasl.oauthbearer.token.endpoint.url": sasl | {"sasl.mechanism": "OAUTHBEARER", "sasl.jaas.config": oauth,
                                                           "sasl.oauthbearer.token.endpoint.url": f"file://{secret}"}}.items():
        # The command reads such files itself, so the request is sent as it is.
        settings |= {"bootstrap.servers": rig.source.addresses, "topics": "none"}
        answer = target.router.call(CONTROLLER, "AlterLink", 0, name="files", expect={INVALID_REQUEST, INVALID_CONFIG},
                                    settings=[dict(name=name, value=value) for name, value in settings.items()])
        check_refused("a setting that names a file", answer["error_message"] or "", named)
        rig.checks.check("nothing of the file is shown", secret.read_text() not in repr(answer))
    rig.checks.equal("a refused link raises no level", level_of(rig.binaries, target), ["0"])

    target.create("round")
    first = rig.new_link("first", source=target)
    first.create("round")
    second = rig.new_link("second", source=first.target)
    second.create("round")
    for each in first, second:
        check_refused("a circle of links", rig.new_link("circle", each.target, target).create("ro.*", status=1), "circle", "round")


PARTS = [wrong_checksum, offsets_go_back, huge_response, cut_response, short_response, hanging_source, replaced_source, stale_metadata,
         throttling, refused_calls, refused_links]


def main(binaries, kind, *chosen):
    def make_source(stack, folder, jars):
        return kraft_site(stack, jars, folder) if jars else millrace_site(stack, binaries, folder)

    return run_parts("link_bad_sources", PARTS, binaries, chosen, make_source, kind)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
