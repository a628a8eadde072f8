#!/usr/bin/env python3
"""Three servers whose processes are killed or stand still at random moments, while clients write and read: nothing acknowledged is
lost, and nobody is told what is no longer so.

Usage: ensemble_faults.py COORDINATOR ZK_LOAD [ROUNDS] [SEED] [KINDS]. KINDS are members as tests/harness/ensemble.py knows them.
"""
import random
import re
import sys
from functools import partial

from harness.ensemble import Ensemble
from harness.faults.host_names import HostNames
from harness.kafka_servers import Checks
from harness.scenarios.ensemble_load import SETTINGS, under_load
from harness.zk_client import CREATE, GET, SET, SYNC, Client, create, read, set_data, text
from harness.zk_workload import Workload


def stands_still(ensemble, checks):
    """A leader stops, is replaced, and goes on: what it was asked meanwhile it must not answer from the past."""
    leader = ensemble.settle()
    others = [member for member in ensemble if member is not leader]
    with Client(leader.port) as writer, Client(leader.port) as reader:
        writer.open()
        reader.open()
        writer.ask(CREATE, create("/told", "before"))
        leader.pause()
        writer.request(CREATE, create("/claimed"))
        reader.request(SYNC, text("/told"))
        reader.request(GET, read("/told"))
        with Workload([member.port for member in others], "/others") as load:
            load.wait_for(10)
        load.sessions[0].insist(SET, set_data("/told", "after"))
        load.close()
        leader.resume()
        claimed = writer.reply()
        synced, told = reader.reply(), reader.reply()
    new = ensemble.settle()
    checks.check(f"{leader}, which stood still, follows {new}", leader is not new)
    checks.check("what it was asked to write is not acknowledged, or is there", claimed is None or claimed[1] != 0 or
                 exists(new, "/claimed"), claimed)
    if leader.kind == "ours":  # Java's answers before it has looked whether it still leads
        checks.check("what it shows after a sync is not of the past", told is None or b"after" in told[2], (synced, told))
    checks.equal("what other clients saw is as promised", load.faults[:5], [])


def exists(member, path):
    with Client(member.port) as client:
        client.open()
        client.ask(SYNC, text(path))
        return client.ask(GET, read(path))[1] == 0


def changing_addresses(coordinator, checks):
    """The name of a member is unknown at first, and two members return at other addresses (ZOOKEEPER-1506)."""
    with Ensemble(["ours"] * 3, coordinator) as ensemble:
        names = HostNames(ensemble.folder)
        if not names.is_possible():
            return
        for member in ensemble:
            member.command = [*names.prefix, *member.command]
            member.config.write_text(re.sub(r"server\.(\d)=127.0.0.1", r"server.\1=member-\1.test", member.config.read_text()))
        late, *others = ensemble
        names.set({"member-2.test": "127.0.0.2", "member-3.test": "127.0.0.3"})
        with Client(ensemble.start(*others).port) as client:
            client.open()
            client.ask(CREATE, create("/kept"))
        names.set({"member-1.test": "127.0.0.1", "member-2.test": "127.0.0.2", "member-3.test": "127.0.0.3"})
        ensemble.start(late)
        checks.check("a member joins once its name is known", exists(late, "/kept"))
        # Member 3 stays, because the member with the larger id opens the connections of an election.
        for member in ensemble.members[:2]:
            member.kill()
        names.set({"member-1.test": "127.0.0.4", "member-2.test": "127.0.0.5", "member-3.test": "127.0.0.3"})
        ensemble.start()
        checks.check("members that return at other addresses are found", all(exists(member, "/kept") for member in ensemble))


def main(coordinator, zk_load, rounds=50, seed=None, kinds="ours,ours,ours"):
    seed = int(seed or random.randrange(1 << 32))
    print(f"seed {seed}", flush=True)
    checks = Checks("ensemble_faults")
    with Ensemble(kinds.split(","), coordinator, SETTINGS) as ensemble:
        ensemble.start()
        ensemble.go_through(checks, partial(stands_still, ensemble, checks),
                            partial(under_load, ensemble, zk_load, int(rounds), random.Random(seed), checks))
    changing_addresses(coordinator, checks)
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
