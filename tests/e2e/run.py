#!/usr/bin/env python3
"""The operator on a real Kubernetes, from nothing to nothing. Prints a line for each step, the figures, and "N passed, N failed"; takes the
cluster down again, however it ends. What a run left to look at lies in build/e2e.

Needs root and the binaries of `make build`; `make e2e` does all of it.
"""
import argparse
import os
import shutil
import signal
import sys

from balance import Balance
from gitops import GitOps
from harness.manifests.strimzi_files import import_files
from links import Links
from logins import Logins
from machines import Machines
from network import Network
from one_release import OneRelease
from operator_log import OperatorLog
from previous_release import PreviousRelease
from production import Production
from quickstart import Quickstart
from registry import Registry
from release import Release
from restore import Restore
from take_over import BitnamiTakeOver, StrimziTakeOver, ZooKeeperTakeOver
from templates import Templates
from teams import Teams
from testbed import CLUSTER, KEPT, PROGRAMS, ROOT, Testbed
from tiered import Tiered
from volume_backup import VolumeBackup
from walk import Walk, named_steps, steps_of_parts


def check_import(testbed):
    """The real API server accepts what `millrace import strimzi` prints."""
    files = sorted((ROOT / "tests" / "interop" / "operator" / "data").glob("strimzi*.yaml"))
    accepted, refused = import_files(PROGRAMS, files, testbed.kubectl)
    assert accepted > 0 and not refused, refused


def all_parts(testbed):
    """The steps of each part, in their order."""
    release = Release(testbed)
    parts = {"setup": testbed.steps(),
             "chart": [("install", release.install), ("rights", release.check_rights), ("helm-test", release.test),
                       ("ip-family", testbed.check_ip_family)],
             "machines": Machines(testbed).steps(),
             "balance": Balance(testbed, release).steps(),
             "production": Production(testbed, release).steps(),
             "import": [("strimzi", lambda: check_import(testbed))],
             "from-strimzi": StrimziTakeOver(testbed).steps(),
             "from-bitnami": BitnamiTakeOver(testbed).steps(),
             "from-zookeeper": ZooKeeperTakeOver(testbed).steps(),
             "logins": Logins(testbed).steps(),
             "registry": Registry(testbed).steps(),
             "teams": Teams(testbed).steps(),
             "links": Links(testbed).steps(),
             "tiered": Tiered(testbed).steps(),
             "network": Network(testbed).steps(),
             "templates": Templates(testbed).steps(),
             "volume-backup": VolumeBackup(testbed).steps(),
             "restore": Restore(testbed).steps(),
             "gitops": GitOps(testbed).steps(),
             # This part leaves the operator with one namespace.
             "quickstart": Quickstart(testbed, release).steps(),
             "end": [("uninstall", release.uninstall)],
             "one-release": OneRelease(testbed, release).steps(),
             "previous-release": PreviousRelease(testbed, release).steps()}
    return parts


def print_figures(figures):
    """They depend on the machine and on what else it does, so none of them fails a run."""
    if figures:
        print(f"\n{'figure':<56}{'here':<24}target, at most")
        print("".join(f"{what:<56}{measured:<24}{target}\n" for what, measured, target in figures))


class Terminated(BaseException):
    """Ends the run, and not only a step."""


def terminate(*_):
    raise Terminated


def main():
    parser = argparse.ArgumentParser(description="The operator on a real Kubernetes.")
    parser.add_argument("steps", nargs="*", metavar="STEP", help="only these steps (production/rebalance) or parts (setup); the cluster stays")
    parser.add_argument("--parts", nargs="+", metavar="PART", help="only these parts, with the setup and the chart that they need")
    parser.add_argument("--keep", action="store_true", help="leave the cluster running, and stop at the first step that breaks off")
    parser.add_argument("--list", action="store_true", help="print the names of the steps")
    options = parser.parse_args()
    if options.steps and options.parts:
        parser.error("give either steps or --parts")
    testbed = Testbed()
    parts = all_parts(testbed)
    try:
        chosen = named_steps(parts, options.steps) or steps_of_parts(parts, options.parts or parts)
    except ValueError as error:
        parser.error(str(error))
    if options.list:
        print("\n".join(chosen))
        return 0
    if os.geteuid() != 0:
        sys.exit("run.py: the nodes of the cluster are namespaces with networks of their own: root is needed")
    shutil.rmtree(KEPT, ignore_errors=True)
    KEPT.mkdir(parents=True)
    signal.signal(signal.SIGTERM, terminate)
    stays = options.keep or options.steps
    try:
        with testbed.servers, OperatorLog(testbed.directory, KEPT / "operator.log") as log:
            walk = Walk(parts, KEPT, testbed.keep_logs, log.warnings_after)
            walk.run(chosen, goes_on=not stays)
    except Terminated:
        return 128 + signal.SIGTERM
    finally:
        if stays:
            print(f"The cluster stays up: export KUBECONFIG={testbed.directory}/kubeconfig; {CLUSTER}/down.sh --wipe ends it")
        else:
            testbed.take_down()
    print_figures(testbed.figures)
    return walk.report()


if __name__ == "__main__":
    sys.exit(main())
