"""Clients of an ensemble that write and read all the time, move to another server when theirs is gone, and hold what they are told
against what ZooKeeper promises."""
import random
import struct
import threading
import time

from harness.waiting import holds_within
from harness.zk_client import (CHILDREN, CLOSE, CREATE, DELETE, EPHEMERAL, EVENT_XID, GET, SESSION_MOVED, SET, SET_WATCHES, SET_WATCHES_XID,
                               SYNC, Client, create, number, read, set_data, set_watches, text, word)

SESSION_MS = 30_000
PATIENCE = 3  # seconds for an answer; then another server is tried
PROGRESS_SECONDS = 60
WATCHED_SECONDS = 1  # at most, before a watched node is changed


class Lost(Exception):
    """The connection ended before the answer came: the request was done, or it was not."""


class Session:
    """Stays the same on whichever server. Notes in faults what no server may tell it."""

    def __init__(self, ports, faults, chance):
        self.ports = ports
        self.faults = faults
        self.chance = chance
        self.client = None
        self.port = None  # of the latest server
        self.id, self.password = 0, bytes(16)
        self.seen = 0  # zxid
        self.shown = {}  # by path: the value that this session wrote or read last

    def connect(self):
        """One try with one server."""
        try:
            self.port = self.chance.choice(tuple(self.ports))
            self.client = Client(self.port, PATIENCE)
            answer = self.client.open(timeout=SESSION_MS, seen=self.seen, session=self.id, password=self.password)
        except OSError:
            answer = None
        if answer is None:
            self.leave()
            time.sleep(0.02)
            raise Lost
        if answer[1] == 0:
            self.faults.append(f"session {self.id:#x} has run out")
            self.id, self.password = 0, bytes(16)
            self.leave()
            raise Lost
        _, self.id, self.password = answer

    def ask(self, op, body=b""):
        """(error, body)"""
        if self.client is None:
            self.connect()
        try:
            answer = self.client.ask(op, body)
        except OSError:
            answer = None
        if answer is None or answer[1] == SESSION_MOVED:
            self.leave()
            raise Lost
        if self.client.zxid < self.seen:
            self.faults.append(f"session {self.id:#x} was told zxid {self.client.zxid:#x} after {self.seen:#x}")
        self.seen = self.client.zxid
        return answer[1:]

    def insist(self, op, body=b""):
        """Asks until there is an answer."""
        deadline = time.monotonic() + PROGRESS_SECONDS
        while True:
            try:
                return self.ask(op, body)
            except Lost:
                if time.monotonic() > deadline:
                    raise RuntimeError(f"no answer in {PROGRESS_SECONDS} s") from None

    def value(self, path):
        """The number in a node. It never falls for a session."""
        error, body = self.ask(GET, read(path))
        if error:
            self.faults.append(f"{path} was refused to a reader with {error}")
            raise Lost
        value = number_in(body)
        if value < self.shown.get(path, 0):
            self.faults.append(f"session {self.id:#x} read {value} in {path} after {self.shown[path]}")
        self.shown[path] = value
        return value

    def is_told(self, path):
        """Waits for the event of a node whose data this session has watched since its last answer. A server that it moves to is asked for
        it."""
        deadline = time.monotonic() + PROGRESS_SECONDS
        told, owed = False, 0  # answers beside the event
        while not told or owed:
            try:
                if self.client is None:
                    if told or time.monotonic() > deadline:
                        return told
                    self.connect()
                    self.client.request(SET_WATCHES, set_watches(self.seen, path), SET_WATCHES_XID)
                    owed = 1
                answer = self.client.reply()
            except (OSError, Lost):
                answer = None
            if answer is None:
                self.leave()
            elif answer[0] == EVENT_XID:
                told = True
            else:
                owed = 0
        return True

    def leave(self):
        """Drops the connection; the session lives on."""
        if self.client is not None:
            self.client.socket.close()
        self.client = None


class Workload:
    """Each client has a node whose number it raises, and creates and deletes children of that. One more watches a node that another one
    changes. For a with statement, at whose end everybody stops; check() then compares with what the servers have."""

    def __init__(self, ports, root="/load", clients=6, seed=1):
        self.ports = ports
        self.root = root
        self.faults = []
        self.judges_syncs = True  # a Java leader that stood still answers a sync before it notices that it leads no more
        self.lock = threading.Lock()
        self.acknowledged = []  # the times
        self.greatest = 0  # zxid of an acknowledged write
        self.known = {}  # by path: the greatest number that was acknowledged, or read by anybody
        # For each client, by the name of a child: whether it exists; None when the answer was lost.
        self.children = [{} for _ in range(clients)]
        self.stopping = False
        self.sessions = [Session(ports, self.faults, random.Random(f"{seed} {index}")) for index in range(clients)]
        self.watching, self.changing = (Session(ports, self.faults, random.Random(f"{seed} {name}")) for name in ("watching", "changing"))
        self.threads = [*(threading.Thread(target=self.run, args=(index,), daemon=True) for index in range(clients)),
                        threading.Thread(target=self.watch, daemon=True)]

    def __enter__(self):
        self.sessions[0].insist(CREATE, create(self.root))
        for index, session in enumerate(self.sessions):
            self.known[self.node(index)] = 0
            session.insist(CREATE, create(self.node(index), "0"))
            session.insist(CREATE, create(self.witness(index), flags=EPHEMERAL))
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stopping = True
        for thread in self.threads:
            thread.join()

    def node(self, index):
        return f"{self.root}/{index}"

    def witness(self, index):
        """The ephemeral node of a client."""
        return f"{self.root}/alive-{index}"

    def run(self, index):
        session = self.sessions[index]
        value = 0
        while not self.stopping:
            value += 1
            try:
                self.write(index, value)
                session.value(self.node(index))
                self.read_after_sync(session, self.node(session.chance.randrange(len(self.sessions))))
            except Lost:
                pass
            except Exception as error:  # a thread that ends in silence would be a client less
                self.faults.append(f"a client ended: {error!r}")
                return

    def watch(self):
        """The servers have some time to go away between the watch and the change."""
        path = f"{self.root}/watched"
        self.changing.insist(CREATE, create(path))
        self.watching.seen = self.changing.seen
        while not self.stopping:
            self.watching.insist(GET, read(path, watch=True))
            time.sleep(self.watching.chance.random() * WATCHED_SECONDS)
            self.changing.insist(SET, set_data(path, "again"))
            if not self.watching.is_told(path):
                self.faults.append(f"session {self.watching.id:#x} was not told of a change that it waited for")

    def write(self, index, value):
        session, path, children = self.sessions[index], self.node(index), self.children[index]
        children[value] = None
        self.change(session, CREATE, create(f"{path}/{value}", str(value)))
        children[value] = True
        self.change(session, SET, set_data(path, str(value)))
        session.shown[path] = value
        self.learn(path, value)
        if value % 3 == 0 and children[value - 1]:
            children[value - 1] = None
            self.change(session, DELETE, text(f"{path}/{value - 1}") + number(-1))
            children[value - 1] = False

    def change(self, session, op, body):
        before = self.greatest
        error, _ = session.ask(op, body)
        if error:
            self.faults.append(f"a write of session {session.id:#x} was refused with {error}: {body[:60]}")
            raise Lost
        if session.seen <= before:
            self.faults.append(f"a write got zxid {session.seen:#x}; {before:#x} had been acknowledged before it began")
        with self.lock:
            self.greatest = max(self.greatest, session.seen)
            self.acknowledged.append(time.monotonic())

    def learn(self, path, value):
        with self.lock:
            self.known[path] = max(self.known[path], value)

    def read_after_sync(self, session, path):
        before = self.known[path]
        session.ask(SYNC, text(path))
        value = session.value(path)
        if value < before and self.judges_syncs and not is_java_leader(session.port):
            self.faults.append(f"after a sync on {session.port} session {session.id:#x} read {value} in {path}; "
                               f"{before} had been there before it")
        self.learn(path, value)

    def wait_for(self, count):
        """Until so many further writes are acknowledged."""
        wanted = len(self.acknowledged) + count
        if not holds_within(lambda: len(self.acknowledged) >= wanted, PROGRESS_SECONDS, 0.005):
            raise RuntimeError(f"{wanted - len(self.acknowledged)} of {count} writes are not acknowledged in {PROGRESS_SECONDS} s")

    def longest_pause(self, since):
        """The most seconds from one acknowledgement to the next, from a moment on."""
        times = [since, *(at for at in self.acknowledged if at > since)]
        return max(after - before for before, after in zip(times, times[1:]))

    def check(self):
        """What was wrong, and what a server lacks that was acknowledged, or still has though its end was acknowledged."""
        for port in self.ports:
            reader = Session([port], self.faults, random.Random())
            reader.insist(SYNC, text("/"))
            for index in range(len(self.sessions)):
                self.check_node(reader, index)
            reader.insist(CLOSE)
        return self.faults

    def check_node(self, reader, index):
        where, path = f"port {reader.ports[0]}", self.node(index)
        error, body = reader.insist(CHILDREN, read(path))
        if error:
            self.faults.append(f"{where}: {path} is lost ({error})")
            return
        found = names(body)
        wrong = [name for name, exists in self.children[index].items() if exists is not None and exists != (str(name) in found)]
        if wrong:
            self.faults.append(f"{where}: {len(wrong)} children of {path} are lost, or back, the first one is {wrong[0]}")
        if (value := number_in(reader.insist(GET, read(path))[1])) < self.known[path]:
            self.faults.append(f"{where}: {path} has fallen from {self.known[path]} to {value}")
        error, body = reader.insist(GET, read(self.witness(index)))
        if error or struct.pack(">q", self.sessions[index].id) not in body:
            self.faults.append(f"{where}: {self.witness(index)} is gone, though its session lives ({error})")

    def close(self):
        """Ends the sessions."""
        for session in [*self.sessions, self.watching, self.changing]:
            session.insist(CLOSE)
            session.leave()


def is_java_leader(port):
    """ZooKeeper's leader sends a commit to its followers before it applies it (Leader.tryToCommit), and answers a sync of its own
    clients at once (CommitProcessor.needCommit). Such a client can therefore miss a write that a follower has acknowledged."""
    try:
        status = word(port, "srvr", PATIENCE)
    except OSError:
        return False
    return "Mode: leader" in status and "millrace" not in status.lower()


def number_in(body):
    """The data of a node, from an answer."""
    size, = struct.unpack_from(">i", body)
    return int(body[4:4 + size])


def names(body):
    """The children in an answer."""
    found, at = set(), 4
    for _ in range(struct.unpack_from(">i", body)[0]):
        size, = struct.unpack_from(">i", body, at)
        found.add(body[at + 4:at + 4 + size].decode())
        at += 4 + size
    return found
