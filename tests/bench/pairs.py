"""The order in which the systems of a row are measured."""
import time

from host_probe import PROBE, STALL, STALL_MILLIS, wait_for_quiet
from processes import QUIET_PERCENT, STOLEN


def is_disturbed(figures):
    return figures.get(STOLEN, 0) >= QUIET_PERCENT or figures.get(STALL, 0) >= STALL_MILLIS


def alternating_pairs(title, rounds, options):
    """rounds: an iterator of figures for each system. Yields their figures by system, measured in one order and then in the opposite one.
    While the row has patience left, a pair that the host has disturbed is measured again for all systems."""
    patience, count = options.patience, 0
    while count < options.pairs:
        began = time.monotonic()
        pair = {system: PROBE.next_figures(rounds[system]) for system in (reversed(rounds) if count % 2 else rounds)}
        if any(map(is_disturbed, pair.values())) and time.monotonic() < began + patience:
            print(f"({title}: the host disturbed a pair, which is measured again)", flush=True)
            wait_for_quiet(began + patience)
            patience -= time.monotonic() - began
        else:
            count += 1
            yield {system: pair[system] for system in rounds}
