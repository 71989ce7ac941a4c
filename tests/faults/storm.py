"""storm -- the kind that mixes the others.

A round is all of WEATHER and one of HARMS, shuffled, with up to a second between two strikes; what a strike does
lasts while the next ones come. A strike returns true if it has really happened, and only then it is counted.

Weather takes nothing that was synced, so it may hit everybody at once. A harm destroys data. What the product does
not promise (ARCHITECTURE.md) is left out:

- A second harm before the first is mended. No record need survive the loss of a majority of its disks, and what
  has rotted cannot be mended from a folder that is gone.
- The end of the victim's fellows (the other brokers, or the other controllers) in a round with an old copy, and a
  copy younger than seven seconds. Only processes that have met the later folder need know the copy for old; with
  one that does not, it is a majority that has forgotten records. They are still cut off, paused, slow and full.
- Rot in bytes that are not sealed. That is a torn tail to who finds it, and is cut.
- A full disk under a wiped folder. Where nothing can be written no node can begin; that needs a person.
"""
import datetime
import re
import shutil
import time
from cluster import ClusterError, eventually
from harness import Wrong
from kinds_machines import OLD_COPY, SYNCS, ends, fill
from world import CLIENTS, CLOCK_JUMP_MAX_S, byte_at


class Round:
    def __init__(self, trial, harm):
        self.trial, self.stage, self.dice, self.harm = trial, trial.stage, trial.dice, harm
        self.nodes = list(self.stage.nodes.values())
        fellows = self.stage.controllers() if harm.endswith("controller") else self.stage.brokers()
        self.victim = self.dice.choice(fellows)
        self.mortals = [node for node in self.nodes if node == self.victim or node not in fellows or "rollback" not in harm]
        self.topic_id = self.stage.topic(trial.topic)["topic_id"]
        self.copy = self.victim.folder / "old"
        self.said = 0  # lines in the victim's log before the harm
        self.log_bytes = {}  # of each node before its last start
        self.flipped = None  # path, position, the byte that was there

    def one(self, nodes, *states):
        """Any of them that is in such a state, or None."""
        return self.dice.choice([node for node in nodes if node.state() in states] or [None])

    def ills(self, node):
        return self.stage.ills[node.name]

    def ballast(self, node):
        return self.stage.small_disks[node.name] / "ballast"

    def is_troubled(self):
        return self.stage.network.cuts or any(node.state() == "paused" for node in self.nodes)

    def start(self, node):
        if node.state() not in ("running", "paused"):
            self.log_bytes[node.name] = node.log.stat().st_size
        node.start()

    def strike(self, act):
        if act(self):
            self.trial.strikes[act.__name__] += 1
        with open(self.trial.folder / "strikes", "a", encoding="utf-8") as diary:  # for who looks for a cause
            print(datetime.datetime.now(datetime.timezone.utc).time(), f"{self.harm} of {self.victim.name}: {act.__name__};",
                  f"acked {self.trial.load.acked}, cuts {sorted(self.stage.network.cuts)}",
                  *(f"{node.name} {node.state()}" for node in self.nodes if node.state() != "running"), file=diary)
        self.trial.a_while(0, 1)
        for node in [node for node in self.nodes if node.state() == "exited"]:
            self.bear_refused_start(node)

    def bear_refused_start(self, node):
        """P9: on a disk without a byte a start needs the reserve, or says what to do. Any other end is wrong."""
        last_start = node.log.read_bytes()[self.log_bytes.get(node.name, 0):]
        had_reserve = (node.data / "reserve").exists() or b"`reserve`" in last_start
        if had_reserve or not re.search("cannot start: .*[Nn]o space left.*; free a few MiB", node.log_tail(1)):
            raise Wrong(f"{node.name} ended by itself:{node.log_tail()}")
        node.wait_gone(1)
        self.trial.strikes["start_without_room"] += 1


# ---- weather ------------------------------------------------------------------------------------------


def kill(now):
    if node := now.one(now.mortals, "running", "paused"):
        node.kill()
    return node


def stop(now):
    """Not where the disk hangs: a clean end would wait for many a sync."""
    if node := now.one([node for node in now.mortals if now.ills(node).sync_ms < 1000], "running"):
        node.stop()
    return node


def pause(now):
    if node := now.one(now.nodes, "running"):
        node.pause()
    return node


def come_back(now):
    if node := now.one(now.nodes, "stopped", "paused"):
        now.start(node)
    return node


def cut(now):
    net = now.stage.network
    one = now.dice.choice(net.machines)
    others = now.dice.sample([n for n in (*net.machines, CLIENTS) if n != one], now.dice.randint(1, 2))
    now.dice.choice((net.part, net.cut, lambda a, b: net.cut(b, a)))([one], others)
    return True


def join(now):
    cuts = now.stage.network.cuts
    now.stage.network.heal()
    return cuts


def clock(now):
    now.ills(now.dice.choice(now.nodes)).ahead_ms = now.dice.randint(-CLOCK_JUMP_MAX_S, CLOCK_JUMP_MAX_S) * 1000
    return True


def slow_disk(now):
    """Counted by ailing, for each sync that it hits."""
    now.ills(now.dice.choice(now.nodes)).sync_ms = now.dice.choice((20, 200))


def hung_disk(now):
    if node := now.one(now.nodes, "running"):
        now.ills(node).sync_ms = 7000
    return node


def sync_error(now):
    """Counted by ailing. It may outlive one that hits its mending or its start (P8): then it is killed."""
    if node := now.one(now.mortals, "running"):
        ills = now.ills(node)
        ills.sync_ms, ills.errors = 0, 1
        try:
            eventually("its end", lambda: node.state() == "exited", 2, pause=0.02)
        except ClusterError:
            node.kill()
            ills.errors = ills.fooled = 0
        else:
            ends(now.trial, node, "sync", 1)


def full_disk(now):
    node = now.dice.choice([node for node in now.stage.brokers() if node != now.victim or "wipe" not in now.harm])
    fill(now.ballast(node), left=now.dice.choice((0, 0, 8 << 20)))
    return shutil.disk_usage(now.ballast(node)).free < 16 << 20


def _lose_power(now, nodes):
    """And it comes back. Full disks have room meanwhile, for putting back the past takes some."""
    full = [now.ballast(node) for node in nodes if node.role == "broker" and now.ballast(node).exists()]
    now.stage.kill_at_once([node for node in nodes if node.pid()])
    for path in full:
        path.unlink()
    lost = now.stage.forget_unsynced(nodes, *now.dice.choice((("--seed", now.dice.randrange(1 << 31)), ("--all",))))
    now.trial.lost += lost
    for path in full:
        fill(path, left=0)
    for node in nodes:
        now.start(node)
    return any(disk["taken_back"] + disk["names_taken_back"] for disk in lost)


def power_one(now):
    machine = now.dice.choice(now.mortals).number
    return _lose_power(now, [node for node in now.mortals if node.number == machine])


def power_all(now):
    return now.mortals == now.nodes and _lose_power(now, now.nodes)


# ---- harm ---------------------------------------------------------------------------------------------


def prepare(now):
    """While all is well. A clean end seals what is to rot; what is to come back is copied, and grows old."""
    node = now.victim
    if "wipe" in now.harm:
        return
    now.trial.load.wait_more(3000)
    node.stop()
    if "rollback" in now.harm:
        shutil.copytree(node.data, now.copy)
    now.trial.heal()
    time.sleep(8 if "rollback" in now.harm else 0)


def wipe(now):
    """A new disk, which has room: empty, or with the old copy."""
    now.victim.kill()
    if now.victim.role == "broker":  # First, because a wipe undoes the unsynced writes, which takes space.
        now.ballast(now.victim).unlink(missing_ok=True)
    now.stage.wipe(now.victim)
    if now.copy.exists():
        shutil.move(now.copy, now.victim.data)
    now.said = len(list(now.stage.log_lines(now.victim.name)))
    now.start(now.victim)


def rot(now):
    path = min(now.victim.data.glob(f"partitions/{now.topic_id}-{now.trial.any_partition()}-*/*.log"))
    position = now.dice.randrange(8192)
    now.flipped = (path, position, byte_at(path, position, flip=1 << now.dice.randrange(8)))


def mend(now):
    """The harm is noticed, which is how it counts, and what a person must do about it is done."""
    stage, node = now.stage, now.victim
    if now.flipped:
        path, position, was = now.flipped
        eventually(f"byte {position} of {path} is mended", lambda: byte_at(path, position) == was, 180)
        return
    if "rollback" in now.harm:
        eventually(f"{node.name}, whose folder is an old copy, is refused", lambda: any(
            re.search(OLD_COPY, text) for _, _, text in list(stage.log_lines(node.name))[now.said:]), 30)
        wipe(now)
    if node.role == "broker":
        stage.wait_held(node)
    stage.replace(node)


# ---- a round ------------------------------------------------------------------------------------------

HARMS = {"wipe-broker": wipe, "wipe-controller": wipe, "rollback-broker": wipe, "rollback-controller": wipe, "rot": rot}
WEATHER = (kill, kill, stop, pause, pause, *[come_back] * 6, cut, cut, join, join, join, clock, slow_disk, slow_disk, hung_disk,
           sync_error, full_disk, full_disk, power_one, power_all)
GRAVE = (wipe, rot, full_disk, power_one, power_all)  # never without a cut or a pause


def storm(trial):
    """all faults at once: nodes die, hang and stop, machines are cut off, disks are slow, hang, fail and fill up, power
    fails, clocks jump, and amid that one folder is wiped, rolled back or rots"""
    now = Round(trial, trial.deal(tuple(HARMS)))
    prepare(now)
    # Each broker syncs in another way. Later in the round, a slow disk may meet no write.
    now.ills(trial.stage[trial.deal(("broker1", "broker2", "broker3"))]).sync_ms = 20
    trial.load.wait_more(3000)
    strikes = [*WEATHER, HARMS[now.harm]]
    trial.dice.shuffle(strikes)
    for act in strikes:
        if act in GRAVE and not now.is_troubled():
            now.strike(trial.dice.choice((cut, pause)))
        now.strike(act)
    trial.stage.get_well()
    for node in trial.stage.brokers():
        now.ballast(node).unlink(missing_ok=True)
    trial.stage.up(wait=False)  # a folder that is refused is never ready
    mend(now)
    trial.strikes[now.harm] += 1


STAGE = SYNCS | {"lossdisk": True, "settings": (*SYNCS["settings"], "brokers:scrub_every=1s")}
STRIKES = ("kill", "stop", "pause", "cut", "clock", "hung_disk", "full_disk", "power_one", "power_all", "fdatasync_delayed",
           "syncfs_delayed", "fdatasync_failed", "clock_wrong", *HARMS)
KINDS = {"storm": {"act": storm, "stage": STAGE, "strikes": (2 * len(HARMS), STRIKES)}}
