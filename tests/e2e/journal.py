"""What `kubectl get --watch` shows during a step: every change of pods, Events and our resources, with its columns."""
import dataclasses
import json
import re
import socket
import threading
import time

from harness.cluster_life import STALE_STATUS_SECONDS, is_ready, is_running
from harness.waiting import eventually
from namespace import name_of
from testbed import KEPT, PATIENCE

TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io"
# The kinds that are watched, and their columns that go into the transcript.
TOLD = {"pods": ("Ready", "Status", "Node"), "events": ("Type", "Reason", "Object", "Message"), "cens": ("Ready", "Status", "Leader", "Rollout"),
        "kcl": ("Ready", "Status", "Controller", "URP", "Rollout"), "bpl": ("Ready", "Node IDs", "Draining"), "cnode": ("Phase",),
        "rbl": ("Phase", "Status")}


@dataclasses.dataclass
class Change:
    at: float  # time.monotonic()
    kind: str
    is_deletion: bool
    thing: dict
    columns: dict


@dataclasses.dataclass
class Turn:
    """From the moment in which a pod stops serving to the one in which all serve again."""
    pods: set
    began: float
    ended: float = None


class Journal:
    """For a with statement, at whose end the changes are appended to the run's transcript.txt."""

    def __init__(self, space, title):
        self.space = space
        self.title = title
        self.changes = []
        self.watches = []
        self.began = None

    def __enter__(self):
        api = self.space.testbed.api
        for kind in TOLD:
            table = api.ask("GET", f"{self.space.path(kind)}?limit=1", accept=TABLE)
            connection = api.connect(None)
            connection.request("GET", f"{self.space.path(kind)}?watch=1&includeObject=Object&timeoutSeconds=7200"
                                      f"&resourceVersion={table['metadata']['resourceVersion']}", headers={"Accept": TABLE})
            headings = [column["name"] for column in table["columnDefinitions"]]
            thread = threading.Thread(target=self.follow, args=(kind, headings, connection.getresponse()), daemon=True)
            thread.start()
            self.watches.append((connection, thread))
        self.began = time.monotonic()
        return self

    def __exit__(self, *_):
        for connection, thread in self.watches:
            socket.socket.shutdown(connection.sock, socket.SHUT_RDWR)  # below TLS, which the thread is reading
            thread.join()
            connection.close()
        with open(KEPT / "transcript.txt", "a", encoding="utf-8") as file:
            file.write(f"\n--- {self.title}\n")
            file.writelines(self.lines())

    def follow(self, kind, headings, answer):
        try:
            for line in answer:
                event = json.loads(line)
                for row in event["object"]["rows"]:
                    columns = dict(zip(headings, row["cells"]))
                    self.changes.append(Change(time.monotonic(), kind, event["type"] == "DELETED", row["object"], columns))
        except (OSError, ValueError):
            pass  # the step is over

    def lines(self):
        last = {}
        for change in self.changes:
            if change.kind == "events" and change.columns["Type"] == "Normal" and not is_ours(change):
                continue
            name = "" if change.kind == "events" else name_of(change.thing)
            text = "deleted" if change.is_deletion else " | ".join(str(change.columns.get(column)) for column in TOLD[change.kind])
            if last.get((change.kind, name)) != text:
                last[change.kind, name] = text
                yield f"{change.at - self.began:6.1f}  {change.kind} {name}: {text}\n"

    def of(self, kind):
        return [change for change in self.changes[:] if change.kind == kind]

    def events(self, reason):
        return [change.thing["message"] for change in self.of("events") if is_ours(change) and change.thing["reason"] == reason]

    def expect_event(self, reason, pattern=""):
        eventually(lambda: any(re.search(pattern, message) for message in self.events(reason)), PATIENCE, 0.1,
                   what=f"an Event {reason} says '{pattern}'")

    def expect_column(self, kind, column, pattern):
        """The first change in which the column says so."""
        return eventually(lambda: next((change for change in self.of(kind) if re.search(pattern, str(change.columns[column]))), None),
                          PATIENCE, 0.1, what=f"the column {column} of a {kind} says '{pattern}'")

    def warnings(self):
        return {f"{change.thing['reason']}: {change.thing['message']}" for change in self.of("events")
                if is_ours(change) and change.thing["type"] == "Warning"}

    def turns(self, pods):
        """Waits until each of these pods has a successor that serves, and tells who was away together."""
        def replayed():
            away, replaced, turns = set(), {}, []  # replaced: when each successor first served
            for change in self.of("pods"):
                name, meta = name_of(change.thing), change.thing["metadata"]
                if name not in pods:
                    continue
                is_leaving = change.is_deletion or "deletionTimestamp" in meta
                if name in replaced and change.at < replaced[name] + STALE_STATUS_SECONDS and not is_leaving and is_running(change.thing):
                    continue
                if is_leaving or not is_ready(change.thing):
                    if not away:
                        turns.append(Turn(set(), change.at))
                    away.add(name)
                    turns[-1].pods.add(name)
                elif name in away:
                    away.remove(name)
                    turns[-1].ended = change.at
                    if meta["uid"] != pods[name]["metadata"]["uid"]:
                        replaced.setdefault(name, change.at)
            return turns if replaced.keys() == pods.keys() and not away else None

        return eventually(replayed, PATIENCE, 0.1, what=f"{', '.join(pods)} are replaced")

    def end_of_roll(self, last_turn):
        """When the KafkaCluster said that its roll was over."""
        return eventually(lambda: next((change.at for change in self.of("kcl") if change.at > last_turn.began
                                        and change.thing["status"]["rollout"]["phase"] == "Idle"), None),
                          PATIENCE, 0.1, what="the roll is over")


def is_ours(change):
    """Whether the operator wrote this Event."""
    return change.thing.get("source", {}).get("component") == "millrace-operator"
