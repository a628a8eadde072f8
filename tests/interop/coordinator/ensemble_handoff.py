#!/usr/bin/env python3
"""A leader that is asked to leaves the lead to a follower that has everything, while clients write; what members tell of the quorum; and a
leader that is not where its name leads.

Usage: ensemble_handoff.py COORDINATOR
"""
import contextlib
import json
import socket
import sys
import time
import urllib.error
import urllib.request

from harness.ensemble import Ensemble
from harness.free_port import free_port
from harness.kafka_servers import Checks
from harness.waiting import holds_within
from harness.zk_client import CHILDREN2, CREATE, SYNC, Client, create, read, text

LOGIN = {"Authorization": "digest operator:secret"}
SETTINGS = ["admin.enableServer=true", "admin.serverAddress=127.0.0.1",
            "DigestAuthenticationProvider.superDigest=operator:7jWRZ6rRChO2XKqMVWLii1hb7YQ="]
SEQUENTIAL = 2
IN_FLIGHT = 200


def ask(member, path, body=None, headers=None):
    """Status and answer."""
    request = urllib.request.Request(f"http://127.0.0.1:{member.admin}{path}", body, headers or {})
    try:
        with urllib.request.urlopen(request, timeout=5) as answer:
            return answer.status, json.load(answer)
    except urllib.error.HTTPError as refused:
        text_of_it = refused.read()
        return refused.code, json.loads(text_of_it) if text_of_it.startswith(b"{") else text_of_it.decode()


def write_until_cut_off(member, hand_over):
    """Writes through this server; so many were acknowledged before it lost its leader."""
    acknowledged = 0
    with Client(member.port) as client:
        client.open()
        client.ask(CREATE, create("/w"))
        for _ in range(IN_FLIGHT):
            client.request(CREATE, create("/w/n", flags=SEQUENTIAL))
        hand_over()
        try:
            while (answer := client.reply()) is not None:
                acknowledged += answer[1] == 0
                client.request(CREATE, create("/w/n", flags=SEQUENTIAL))
        except OSError:
            pass
    return acknowledged


def first_write(member):
    """True once it takes writes again."""
    try:
        with Client(member.port, 2) as client:
            client.open()
            return client.ask(CREATE, create("/after", flags=SEQUENTIAL))[1] == 0
    except (OSError, TypeError, AttributeError):
        return False


@contextlib.contextmanager
def silent(host, port):
    """An address that takes no connections and refuses none, as that of a machine that is gone."""
    with contextlib.ExitStack() as stack:
        listener = stack.enter_context(socket.create_server((host, port), backlog=0))
        for _ in range(3):  # the kernel keeps the first one, and drops what comes after it
            waiting = stack.enter_context(socket.socket())
            waiting.setblocking(False)
            waiting.connect_ex(listener.getsockname())
        yield


def leader_that_has_moved(coordinator, checks):
    """Names of pods that were made anew lead to the former ones for a while. Who has heard from the leader finds it all the same."""
    with Ensemble(["ours"] * 3, coordinator) as ensemble:
        member = ensemble.members[0]
        settings = member.config.read_text()
        line = next(line for line in settings.splitlines() if line.startswith("server.3="))
        member.config.write_text(settings.replace(line, line.replace("127.0.0.1", "127.0.0.99")))
        with silent("127.0.0.99", int(line.split(":")[1])):
            checks.equal("a follower finds a leader that has moved", ensemble.start().number, 3)


def main(coordinator):
    checks = Checks("ensemble_handoff")
    with Ensemble(["ours"] * 3, coordinator, SETTINGS) as ensemble:
        for member in ensemble:
            member.admin = free_port()
            member.config.write_text(member.config.read_text() + f"admin.serverPort={member.admin}\n")
        ensemble.members[0].spawn()
        ensemble.members[0].answers()
        checks.equal("ready without a quorum", ask(ensemble.members[0], "/readyz")[0], 503)
        leader = ensemble.start()
        followers = [member for member in ensemble if member is not leader]
        heir = followers[-1]

        quorum = ask(leader, "/v1/quorum")[1]
        checks.equal("the leader tells", [quorum[name] for name in ("id", "role", "leader", "voters", "ready")],
                     [leader.number, "leader", leader.number, [1, 2, 3], True])
        checks.check("it knows who is in sync", holds_within(lambda: len(ask(leader, "/v1/quorum")[1]["synced"]) == 3), quorum)
        told = ask(heir, "/v1/quorum")[1]
        checks.equal("and a follower", (told["role"], told["leader"], told["ready"]), ("follower", leader.number, True))
        checks.equal("a stranger may not", ask(leader, "/v1/handoff", b"")[0], 401)
        checks.equal("nor who may only write nodes", ask(leader, "/v1/handoff", b"", {"Authorization": "ip"})[0], 403)
        checks.equal("a follower has nothing to leave", ask(heir, "/v1/handoff", b"", LOGIN)[0], 409)

        asked = []

        def hand_over():
            asked.append((time.monotonic(), ask(leader, "/v1/handoff", b"", LOGIN)[0]))

        acknowledged = write_until_cut_off(followers[0], hand_over)
        checks.equal("the leader agrees", asked[0][1], 202)
        checks.check("the next one takes writes", holds_within(lambda: first_write(heir), pause=0.002))
        gap = time.monotonic() - asked[0][0]
        print(f"no writes for {gap * 1000:.0f} ms")
        checks.check("a follower leads now", ensemble.settle() in followers)
        with Client(leader.port) as client:
            client.open()
            client.ask(SYNC, text("/"))
            children = int.from_bytes(client.ask(CHILDREN2, read("/w"))[2][:4], "big")
        checks.check("nothing that was acknowledged is lost", acknowledged <= children <= acknowledged + IN_FLIGHT,
                     f"{acknowledged} were acknowledged, {children} are there")
        if checks.failures:
            print(ensemble.report())
    leader_that_has_moved(coordinator, checks)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
