"""Waiting for a condition."""
import time


def holds_within(holds, seconds=15, pause=0.02, *, ignore=()):
    """Calls holds() until it returns a true value, and returns that value. Returns False after `seconds`, which the caller must check.

    Sleeps for `pause` seconds between two calls. An exception of a type in `ignore` counts as a false value; any other exception ends
    the wait.
    """
    deadline = time.monotonic() + seconds
    while True:
        try:
            if value := holds():
                return value
        except ignore:
            pass
        if time.monotonic() > deadline:
            return False
        time.sleep(pause)


def eventually(holds, seconds=15, pause=0.02, *, what="the condition holds", error=AssertionError, ignore=()):
    """Waits like holds_within, but raises `error` after `seconds`. Its message names the condition with the words of `what`."""
    if value := holds_within(holds, seconds, pause, ignore=ignore):
        return value
    raise error(f"not within {seconds} s: {what}")
