"""Reporting a check that this machine cannot run, in a test that goes on without it."""
import os


def report_unchecked(what):
    """Prints which check is left out and why. With CI=true it raises an exception, because nobody reads that line there."""
    if os.environ.get("CI") == "true":
        raise AssertionError(f"not checked: {what}. With CI=true, a check that cannot run is a failure.")
    print(f"not checked: {what}", flush=True)
