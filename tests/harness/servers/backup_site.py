"""The backup of a cluster, through the APIs of lib/kafka/backup.schema."""
import math
import time

from harness.clients.aged_router import CONTROLLER, PATIENCE_SECONDS, Fault
from harness.waiting import holds_within

SECRET = "the-secret-of-the-backup"
WITH_SECRET = [f"millrace.backup.secret={SECRET}"]
BACKUP = [*WITH_SECRET, "millrace.backup.enable=true", "millrace.backup.interval.ms=300"]
EXPECTS_RESTORE = [*WITH_SECRET, "millrace.restore.expected=true"]
ACTIONS = ["list", "verify", "purge", "unpin", "restore", "confirm", "resume", "plan", "cancel", "attest", "retire", "seal", "unseal"]
SERVING = "unconfirmed", "done"
EPOCH_DISTANCE = 10_000  # by which a restore raises the leader epochs
REQUEST_TIMED_OUT, NOT_CONTROLLER = 7, 41
FINAL_ERRORS = set(range(-1, 200)) - {REQUEST_TIMED_OUT, NOT_CONTROLLER}


def now_millis():
    return math.ceil(time.time() * 1000)


class Backups:
    """router is a Router of aged_router.py. A request is a set of fields of RunBackupCommand."""

    def __init__(self, router):
        self.router = router

    def describe(self):
        return self.router.call(CONTROLLER, "DescribeBackup", 0)

    def wait(self, holds, what, pause=0.05):
        """Returns the first true result of holds(description)."""
        if result := holds_within(lambda: holds(self.describe()), self.router.patience, pause):
            return result
        raise Fault(f"not within {self.router.patience} s: {what}: {self.describe()}")

    def await_cut(self):
        """Returns the last whole cut, when it has everything that was acknowledged before this call."""
        began = now_millis()
        return self.wait(lambda found: found["whole_at_ms"] > began and found["last_whole_cut"], "a whole cut is taken")

    def answer(self, action, **request):
        """The last response, which may have an error."""
        def attempt():
            ticket, deadline = 0, time.monotonic() + PATIENCE_SECONDS
            while time.monotonic() < deadline:
                answer = self.router.once(CONTROLLER, "RunBackupCommand", 0, action=ACTIONS.index(action), ticket=ticket,
                                          expect=FINAL_ERRORS, **request)
                if answer["error_code"] or not (ticket := answer["ticket"]):
                    return answer
            raise Fault(f"{action} {request} has not ended within {PATIENCE_SECONDS} s")
        return self.router.until(f"{action} {request} is answered", attempt)

    def run(self, action, **request):
        answer = self.answer(action, **request)
        if answer["error_code"]:
            raise Fault(f"{action} {request} is refused with the error {answer['error_code']}: {answer['error_message']}")
        return answer

    def listing(self, source, **request):
        return next(backup for backup in self.run("list", source=source, **request)["backups"] if backup["cluster_id"] == source)

    def await_restore(self, restore_id, *states):
        """Returns its description, when it has one of these states or has failed."""
        def reached(found):
            return next((each for each in found["restores"] if each["id"] == restore_id and each["state"] in (*states, "failed")), None)
        return self.wait(reached, f"restore {restore_id} is {' or '.join(states)}", 0.01)

    def await_service(self, restore_id):
        if (restore := self.await_restore(restore_id, *SERVING))["state"] == "failed":
            raise Fault(f"the restore has failed: {restore}")
        return restore

    def restore(self, **request):
        """Returns its description, when clients are served."""
        return self.await_service(self.run("restore", **request)["restore_id"])

    def refusal(self, action, **request):
        """The message of a command that has to fail. A restore may also fail after it was accepted."""
        answer = self.answer(action, **request)
        if answer["error_code"]:
            return answer["error_message"]
        if action == "restore" and (answer := self.await_restore(answer["restore_id"], *SERVING))["state"] == "failed":
            return answer["problem"]
        raise Fault(f"{action} {request} is not refused: {answer}")

    def confirm(self):
        self.run("confirm")
        self.wait(lambda found: all(each["state"] != "unconfirmed" for each in found["restores"]), "the restore is confirmed")


def restore_target(rig, store, count=1, settings=()):
    """A running cluster that expects a restore, and its Backups."""
    site = rig.new_site(store.properties(), count, [*EXPECTS_RESTORE, *settings]).start()
    return site, Backups(site.router)


def backed_up(rig, store, count=1, settings=()):
    """A running cluster with a backup, and its Backups."""
    site = rig.new_site(store.properties(), count, [*BACKUP, *settings]).start()
    return site, Backups(site.router)
