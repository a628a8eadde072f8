#!/usr/bin/env python3
"""What probes, check scripts and clients ask of the members of an ensemble: four-letter words, pages of the AdminServer, and the
configuration node, with and without a quorum.

Usage: ensemble_probes.py COORDINATOR
"""
import json
import sys
import urllib.request

from harness.ensemble import Ensemble
from harness.free_port import free_port
from harness.kafka_servers import Checks
from harness.waiting import holds_within
from harness.zk_client import GET, Client, read, word

NOT_SERVING = "This ZooKeeper instance is not currently serving requests"


class Pages:
    def __init__(self, port):
        self.port = port

    def get(self, command):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.port}/commands/{command}", timeout=5) as answer:
            return json.load(answer)


def without_a_quorum(member, pages, checks):
    """A liveness probe must not end a server that waits for the others."""
    checks.check("a member alone answers", holds_within(lambda: member.status().strip() == NOT_SERVING))
    for name, answer in (("ruok", "imok"), ("isro", "null"), ("gtmk", "306")):
        checks.equal(f"{name} without a quorum", word(member.port, name), answer)
    checks.check("envi without a quorum", "zookeeper.version=" in word(member.port, "envi"))
    checks.equal("zabstate without a quorum", pages.get("zabstate")["zabstate"], "election")


def with_a_quorum(ensemble, leader, pages, checks):
    with Client(leader.port) as client:
        client.open()  # a transaction
    figures = {member: dict(line.split("\t", 1) for line in word(member.port, "mntr").splitlines()) for member in ensemble}
    states = sorted(figures[member]["zk_peer_state"] for member in ensemble)
    checks.equal("zk_peer_state", states, ["following - broadcast", "following - broadcast", "leading - broadcast"])
    of_leader = figures[leader]
    checks.equal("the leader's followers", (of_leader["zk_synced_followers"], of_leader["zk_quorum_size"]), ("2", "3"))
    checks.equal("and what waits", of_leader["zk_pending_syncs"], "0")
    checks.equal("only a leader shows them", sum("zk_synced_followers" in shown for shown in figures.values()), 1)
    checks.check("elections are counted", all(int(shown["zk_looking_count"]) > 0 and int(shown["zk_cnt_election_time"]) > 0
                                              for shown in figures.values()))
    checks.check("learners that the leader brought up to date", int(of_leader["zk_diff_count"]) + int(of_leader["zk_snap_count"]) >= 2, of_leader)
    checks.check("its proposals, and how long a quorum takes", 0 < int(of_leader["zk_cnt_quorum_ack_latency"]) <= int(of_leader["zk_proposal_count"]),
                 of_leader)
    checks.check("srvr of the leader", "Proposal sizes last/min/max: " in word(leader.port, "srvr"), word(leader.port, "srvr"))
    checks.equal("isro", word(leader.port, "isro"), "rw")

    answer = pages.get("leader")
    checks.equal("/commands/leader", (answer["is_leader"], answer["leader_id"]), (leader.number == 1, leader.number))
    checks.equal("/commands/voting_view", list(pages.get("voting_view")["current_config"]), ["1", "2", "3"])
    checks.equal("/commands/zabstate", (pages.get("zabstate")["myid"], pages.get("zabstate")["zabstate"]), (1, "broadcast"))
    with urllib.request.urlopen(f"http://127.0.0.1:{pages.port}/commands/", timeout=5) as listed:
        checks.check("/commands/ lists them", b"zabstate" in listed.read())
    checks.equal("the address for clients", pages.get("zabstate")["client_address"], f"0.0.0.0:{list(ensemble)[0].port}")
    checks.equal("/commands/observers", pages.get("observers")["synced_observers"], 0)

    conf = word(leader.port, "conf")
    with Client(leader.port) as client:
        client.open()
        shown = client.ask(GET, read("/zookeeper/config"))[2].decode(errors="replace")
    for where, text in (("conf", conf), ("/zookeeper/config", shown)):
        checks.check(f"{where} names the members", all(f"server.{number}=127.0.0.1:" in text for number in (1, 2, 3)) and
                     "version=0" in text, text)


def main(coordinator):
    checks = Checks("ensemble_probes")
    port = free_port()
    settings = ["4lw.commands.whitelist=*", "admin.enableServer=true", "admin.serverAddress=127.0.0.1", f"admin.serverPort={port}"]
    pages = Pages(port)
    with Ensemble(["ours"] * 3, coordinator, settings) as ensemble:
        first = ensemble.members[0]  # has the port of the AdminServer
        first.spawn()
        without_a_quorum(first, pages, checks)
        with_a_quorum(ensemble, ensemble.start(), pages, checks)
        if checks.failures:
            print(ensemble.report())
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
