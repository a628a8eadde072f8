#!/usr/bin/env python3
"""A topic of one broker is tiered into a directory, read from there after a restart, and brought back to the disk.

Usage: tier_basics.py BIN
"""
import sys

from harness.servers.rig import run_parts
from harness.servers.tiered_site import SWITCHED_OFF, TIERED, remote_segments, wait


def there_and_back(rig):
    site, store = rig.on_directory()
    place = site.create("events", settings=TIERED)
    site.fill(place)
    rig.checks.check("the first records have left the disk", site.await_remote(place) > 0)
    rig.checks.equal("the bucket begins at offset 0", remote_segments(store, site.prefix(place))[0][0], 0)
    site.restart()
    site.assert_whole(place)
    rig.passed("all records are read after a restart")
    site.configure("events", SWITCHED_OFF)
    site.await_local(place)
    wait(lambda: not remote_segments(store, site.prefix(place)), "the objects are deleted")
    site.assert_whole(place)
    rig.passed("all records are back on the disk")


if __name__ == "__main__":
    sys.exit(run_parts("tier_basics", [there_and_back], sys.argv[1], []))
