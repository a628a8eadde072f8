"""The warnings and errors of every operator of a run, and the steps that explain them."""
import contextlib
import re
import threading

from walk import INSTALL

# `helm uninstall` removes the operator's Role while its pod still runs. An installed operator without this right would fail every step.
LEASE_FORBIDDEN = "millrace/millrace-operator could not be .*leases.coordination.k8s.io .* is forbidden"
# What a step makes the operator warn of. A pattern holds from its step on, because a warning may come after the step has ended. So it
# has to name the step's namespace or object.
EXPLAINED = {
    # The step corrects the directory with which the operator has marked the claim.
    "from-zookeeper/take-over": ["from-zookeeper/data-zk-zookeeper-0: taking back fields.*millrace.dev/directory"],
    # Restored objects have the names of their former namespace.
    "volume-backup/page": [r"Secret copy/\S+: taking back fields.*kubectl-create"],
    "volume-backup/as-velero": [r"(Secret|ConfigMap) mapped/\S+: taking back fields.*kubectl-create"],
    # These namespaces are deleted with their resources in them.
    "teams/withdraw": ["in namespace checkout because it is being terminated"],
    "restore/namespace-deleted": ["in namespace lost because it is being terminated"],
    "gitops/default-status": ["topic/gitops/bad: Invalid value soon"],
    "end/uninstall": [LEASE_FORBIDDEN],
    "one-release/kafka": [LEASE_FORBIDDEN],
    # The step starts today's operator on earlier definitions. An operator that kept waiting would not be ready, and fail the next steps.
    "previous-release/replace-operator": [LEASE_FORBIDDEN, r"waiting for the definition \S+: it is older than this operator"],
}
ENTRY = re.compile(r'\{"time":"[^"]*","level":"(\w+)".*')


class OperatorLog:
    """For a with statement. The kubelet deletes the log of a pod with the pod, so each file is opened as soon as it appears."""

    def __init__(self, cluster_directory, copy, explained=EXPLAINED):
        self.directory, self.copy, self.explained = cluster_directory, copy, explained
        self.files, self.patterns = {}, []
        self.lock, self.ended = threading.Lock(), threading.Event()
        self.thread = threading.Thread(target=self.watch, daemon=True)

    def __enter__(self):
        self.new_lines()  # These belong to an earlier run on the same cluster.
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        self.thread.join()
        for file in self.files.values():
            file.close()

    def watch(self):
        while not self.ended.wait(0.5):
            self.open_files()

    def open_files(self):
        with self.lock:
            with contextlib.suppress(FileNotFoundError):
                for path in self.directory.glob("node*/log/pods/*/operator/*.log"):
                    if path not in self.files:
                        self.files[path] = path.open("rb")
            return list(self.files.values())

    def new_lines(self):
        lines = []
        for file in self.open_files():
            *whole, begun = file.read().split(b"\n")
            file.seek(-len(begun), 1)
            lines += [line.decode(errors="replace") for line in whole]
        return lines

    def warnings_after(self, step):
        """Returns those since the last call that no step so far explains."""
        self.patterns += self.explained.get(step, [])
        lines = self.new_lines()
        with self.copy.open("a", encoding="utf-8") as copy:
            copy.writelines(f"{step} {line}\n" for line in lines)
        entries = [found for found in map(ENTRY.search, lines) if found]
        if step == INSTALL and not entries:
            return [f"(no line in the known format was found below {self.directory}, so warnings would go unnoticed)"]
        warnings = [entry.group() for entry in entries if entry.group(1) not in ("debug", "info")]
        return [line for line in warnings if not any(re.search(pattern, line) for pattern in self.patterns)]
