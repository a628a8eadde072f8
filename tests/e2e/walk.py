"""Chooses the steps of a run, walks through them, and goes on after a failure. It knows nothing of Kubernetes.

`parts` maps the name of each part to its (name, step) pairs. A step fails by whatever it raises, and a text that it returns is printed.
"""
import time
import traceback

SETUP, INSTALL, UNINSTALL = "setup", "chart/install", "end/uninstall"


def part_of(name):
    return name.partition("/")[0]


def names_of(parts, *wanted):
    return [f"{part}/{name}" for part, steps in parts.items() if part in wanted for name, _ in steps]


def needs_chart(parts, part):
    """The parts after UNINSTALL install releases of their own."""
    order = list(parts)
    return order.index(part_of(INSTALL)) < order.index(part) <= order.index(part_of(UNINSTALL))


def steps_of_parts(parts, wanted):
    """The steps of these parts and those that they need, in the order of a whole run."""
    if unknown := [part for part in wanted if part not in parts]:
        raise ValueError(f"there is no part {unknown[0]}; the parts are: {' '.join(parts)}")
    chosen = set(names_of(parts, SETUP, *wanted))
    if INSTALL in chosen or any(needs_chart(parts, part) for part in wanted):
        chosen |= {INSTALL, UNINSTALL}
    return [name for name in names_of(parts, *parts) if name in chosen]


def named_steps(parts, words):
    """Only these steps or parts, in the order given."""
    chosen = []
    for word in words:
        named = [name for name in names_of(parts, *parts) if word in (name, part_of(name))]
        if not named:
            raise ValueError(f"there is no step {word}; --list names them")
        chosen += named
    return chosen


class Walk:
    """keep_logs(folder) saves the state of the cluster. warnings_after(step) returns the new warnings that nothing explains."""

    def __init__(self, parts, kept, keep_logs, warnings_after):
        self.parts, self.kept, self.keep_logs, self.warnings_after = parts, kept, keep_logs, warnings_after
        self.steps = {f"{part}/{name}": step for part, steps in parts.items() for name, step in steps}
        self.passed, self.failed, self.not_run = [], [], []

    def run(self, names, goes_on):
        """A failed step ends its part. It may have left anything behind, so the next part gets a new cluster."""
        rest = list(names)
        while rest:
            name = rest.pop(0)
            if self.take(name):
                continue
            while rest and part_of(rest[0]) == part_of(name):
                self.not_run.append(rest.pop(0))
            is_futile = part_of(name) == SETUP or name == INSTALL or rest in ([], [UNINSTALL])
            if not goes_on or is_futile or not self.start_again(part_of(rest[0])):
                break
        self.not_run += rest

    def start_again(self, part):
        print(f"The part {part} gets a new cluster.", flush=True)
        names = names_of(self.parts, SETUP) + ([INSTALL] if needs_chart(self.parts, part) else [])
        return all(self.take(name, counts=False) for name in names)

    def take(self, name, counts=True):
        """Returns whether the step came to its end. A warning fails it, but does not keep the next one from running."""
        began, remark, problems, trace = time.monotonic(), None, [], ""
        try:
            remark = self.steps[name]()
        except (Exception, SystemExit) as error:  # The harness exits when it cannot install a server.
            problems, trace = [repr(error)], traceback.format_exc()
        problems += [f"no step explains this warning of the operator: {line}" for line in self.warnings_after(name)]
        line = f"{name:<44}{time.monotonic() - began:6.1f} s"
        if problems:
            print(f"FAIL  {line}", *problems, sep="\n", flush=True)
            self.record_failure(name, trace + "\n".join(problems))
        else:
            print(f"ok    {line}" + (f"   {remark}" if isinstance(remark, str) else ""), flush=True)
            self.passed += [name] if counts else []
        return not trace

    def record_failure(self, name, text):
        self.failed.append(name)
        folder = self.kept / name
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "failure.txt").write_text(text + "\n", encoding="utf-8")
        try:
            self.keep_logs(folder)
        except Exception as error:
            print(f"Some logs of {name} could not be kept: {error!r}", flush=True)

    def report(self):
        """Returns the exit status."""
        for title, names in (("failed", self.failed), ("not run", self.not_run)):
            if names:
                print(f"{title}: {' '.join(names)}")
        more = f", {len(self.not_run)} not run; see {self.kept}" if self.failed else ""
        print(f"{len(self.passed)} passed, {len(self.failed)} failed{more}")
        return 1 if self.failed else 0
