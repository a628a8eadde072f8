#!/usr/bin/env python3
"""A member that its leader refuses backs off, so that it does not fill the logs of both.

Usage: ensemble_refusal.py COORDINATOR
"""
import sys
import time

from harness.ensemble import SETTLED_SECONDS, Ensemble
from harness.kafka_servers import Checks
from harness.waiting import holds_within

ATTEMPTS = 15
SECONDS_MIN = 1.5  # with a tick of 500 ms, each attempt from the ninth on waits for 250 ms


def main(coordinator):
    checks = Checks("ensemble_refusal")
    with Ensemble(["ours"] * 3, coordinator) as ensemble:
        leader = ensemble.start()
        member = next(member for member in ensemble if member is not leader)
        member.stop()
        (member.data / "version-2/acceptedEpoch").write_text(str(2**31 - 1))
        began = time.monotonic()
        member.spawn()
        keeps_trying = holds_within(lambda: leader.log_text(1 << 20).count("which is out of range") >= ATTEMPTS, SETTLED_SECONDS)
        seconds = time.monotonic() - began
        checks.check("the refused member keeps trying", keeps_trying, ensemble.report())
        checks.check("it waits between its attempts", seconds >= SECONDS_MIN, f"{ATTEMPTS} attempts took {seconds:.2f} s")
    return checks.exit_code()


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
