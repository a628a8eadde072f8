"""An ensemble whose servers are killed or stopped while clients write and read."""
import subprocess

from harness.zk_workload import Workload

SETTINGS = ["tickTime=200", "syncLimit=5", "snapCount=1000"]  # who stands still is given up after a second
WRITERS = 4  # of zk_load, whose writes are under way all at once
WRITES_BETWEEN = 150  # at most


class Faults:
    def __init__(self, ensemble, load, chance):
        self.ensemble = ensemble
        self.load = load
        self.chance = chance
        self.counts = {}

    def victim(self):
        """The leader every other time."""
        running = self.ensemble.running()
        leading = [member for member in running if member.mode() == "leader"]
        return self.chance.choice(leading if leading and self.chance.random() < 0.5 else running)

    def round(self):
        self.load.wait_for(self.chance.randrange(1, WRITES_BETWEEN))
        fault = self.chance.choices([self.kill, self.kill_all, self.stand_still], [16, 2, 2])[0]
        self.counts[fault.__name__] = self.counts.get(fault.__name__, 0) + 1
        fault()

    def kill(self):
        """The others go on. It often comes back into the next fault before it has caught up."""
        victim = self.victim()
        victim.kill()
        if self.chance.random() < 0.5:
            self.load.wait_for(self.chance.randrange(1, WRITES_BETWEEN))
        victim.spawn()
        if self.chance.random() < 0.5:
            self.ensemble.settle()

    def kill_all(self):
        for member in self.ensemble:
            member.kill()
        self.ensemble.start()

    def stand_still(self):
        """Long enough that the others give it up, or not."""
        victim = self.victim()
        victim.pause()
        self.load.wait_for(self.chance.choice([1, WRITES_BETWEEN]))
        victim.resume()


def under_load(ensemble, zk_load, rounds, chance, checks, kind=Faults):
    written = ensemble.folder / "acknowledged"
    servers = ",".join(member.address for member in ensemble)
    pipelined = subprocess.Popen([zk_load, "write", servers, written, str(WRITERS)])
    try:
        with Workload(ensemble.ports()) as load:
            load.judges_syncs = all(member.kind == "ours" for member in ensemble)
            faults = kind(ensemble, load, chance)
            for _ in range(rounds):
                faults.round()
            ensemble.settle()
            load.wait_for(WRITES_BETWEEN)
        checks.equal("the client with many writes under way kept its session", pipelined.poll(), None)
    finally:
        pipelined.terminate()
        pipelined.wait()
    print(f"-- {rounds} rounds: {faults.counts}, {len(load.acknowledged)} writes acknowledged")
    checks.equal("what clients saw is as promised", load.check()[:5], [])
    load.close()
    found = subprocess.run([zk_load, "verify", servers, written], stdout=subprocess.PIPE, text=True)
    checks.check(f"of many writes under way: {found.stdout.splitlines()[-1]}", found.returncode == 0, found.stdout[:1000])
