"""kinds_machines -- what is done to machines with networks, disks and clocks of their own (world.py).

As in kinds.py: a function a kind, one call a round, and the harness heals.
"""
import re
import shutil
import time
from cluster import eventually
from harness import Wrong
from world import CLIENTS

# ---- the network --------------------------------------------------------------------------------------


def _hold(trial, number, old):
    """While it lasts others lead, and writes go on."""
    trial.leader_of(number, but=old.name)
    trial.load.wait_more(300)
    trial.a_while(0.5, 4)


def cut(trial):
    """the machine of a leader is cut off: from the others, or from their clients, too"""
    number, net = trial.any_partition(), trial.stage.network
    old = trial.leader_of(number)
    trial.strike(old)
    net.part([old.number], [*net.machines, *trial.dice.choice(([], [CLIENTS]))])
    _hold(trial, number, old)


def cut_one_way(trial):
    """the machine of a leader is deaf, or mute: it hears the others and is not heard, or is heard and hears nobody"""
    number, net = trial.any_partition(), trial.stage.network
    old = trial.leader_of(number)
    trial.strike(old)
    ways = ([old.number], net.machines)
    net.cut(*trial.dice.choice((ways, ways[::-1])))
    _hold(trial, number, old)


def cut_alone(trial):
    """the machine of a leader is deaf, and a client is connected to nobody else: it is sent to the others"""
    net, old = trial.stage.network, trial.leader_of(0)
    lonely = trial.add_load(old.address("kafka"), rate=500, producers=1, partitions=1)
    lonely.wait_more(200)
    lonely.take_gap()
    trial.strike(old)
    net.cut(net.machines, [old.number])
    lonely.wait_more(500, 30)
    trial.load.gap_longest = max(trial.load.gap_longest, lonely.take_gap())
    lonely.stop()


def cut_minority(trial):
    """two machines of five are cut off from the other three, and clients reach all: where two of three replicas are
    among the two, the partition is led there"""
    net = trial.stage.network
    few = trial.dice.sample(net.machines, 2)
    net.part(few, [n for n in net.machines if n not in few])
    trial.load.wait_more(2000)
    trial.a_while(0.5, 4)


def cut_bridge(trial):
    """two machines see each other no more, and both see the third"""
    number, net = trial.any_partition(), trial.stage.network
    old = trial.leader_of(number)
    other = trial.dice.choice([n for n in net.machines if n != old.number])
    net.part([old.number], [other])
    trial.load.wait_more(2000)
    trial.a_while(0.5, 4)


# ---- disks --------------------------------------------------------------------------------------------

# Each way to sync has a broker; the third chooses by itself. On an ext4 of their own, where syncfs may be used.
SYNCS = {"machines": True, "disk_mib": 4096, "settings": ("broker1:sync=file", "broker2:sync=filesystem")}


def slow(trial):
    """syncs of one broker take a fifth of a second: the others do not wait for it"""
    trial.stage.ills[trial.deal(("broker1", "broker2", "broker3"))].sync_ms = 200
    trial.load.wait_more(3000)
    trial.a_while()


def hang(trial):
    """a broker's disk hangs: after 5 s others lead; if it stays so, the process ends after 30 s"""
    number = trial.any_partition()
    old = trial.leader_of(number)
    trial.strike(old)
    trial.stage.ills[old.name].sync_ms = 1000000
    trial.leader_of(number, but=old.name)
    trial.load.wait_more(300)
    if trial.dice.random() < 0.2:
        _ends(trial, old, "a sync has been running for 3", 60)


def _ends(trial, node, why, seconds):
    """The process ends by itself, says why, and has synced nothing again that failed."""
    eventually(f"{node.name} ends by itself", lambda: node.state() == "exited", seconds)
    last = node.log_tail(5)
    if why not in last:
        raise Wrong(f"{node.name} ended without saying {why!r}:{last}")
    if fooled := trial.stage.ills[node.name].fooled:
        raise Wrong(f"{node.name} synced {fooled} files again after their sync had failed")
    trial.stage.ills[node.name].end()
    node.wait_gone(1)


def sync_error(trial):
    """a sync fails (EIO): the process ends with the reason and never asks again; it comes back with what it has"""
    name, errors = trial.deal((("broker1", "errors"), ("broker2", "errors_at_syncfs"), (None, "errors")))
    node = trial.stage[name or trial.dice.choice(("broker3", *(node.name for node in trial.stage.controllers())))]
    setattr(trial.stage.ills[node.name], errors, 1)
    _ends(trial, node, "sync", 30)
    trial.load.wait_more(300)


def full(trial):
    """disks fill up while they are written to, of one broker or of all, also to the last byte, and get room again"""
    nodes = trial.dice.choice((trial.stage.brokers(), [trial.leader_of(trial.any_partition())]))
    ballast = [node.data / "ballast" for node in nodes]
    left = trial.dice.choice((0, 0, 8 << 20))
    for path in ballast:
        with open(path, "wb") as file:
            _fill(file, shutil.disk_usage(path).free - left)
    if len(nodes) == 1:
        trial.a_while(6, 7)  # it has looked at its disk by then
        eventually("every partition is written to though one broker has no room", lambda: trial.load.silent_ms < 500, 10)
        trial.load.wait_more(2000)
    trial.a_while(2, 8)
    if ended := [node for node in nodes if node.state() != "running"]:
        raise Wrong(f"{ended[0].name} ended on a full disk:{ended[0].log_tail()}")
    for path in ballast:
        path.unlink()
    trial.load.wait_more(2000, 20)


def _fill(file, size):
    """Until nothing more fits, if so much does not."""
    block = bytes(1 << 20)
    try:
        while size > 0:
            size -= file.write(block[:size])
            file.flush()
    except OSError:
        pass


# ---- folders of the past --------------------------------------------------------------------------------


def _roll_back(trial, node):
    """Its folder is what it was one or two starts ago, and it is started: nobody takes it in."""
    old = node.folder / "old"
    shutil.rmtree(old, ignore_errors=True)
    node.stop()
    shutil.copytree(node.data, old)
    for _ in range(trial.dice.choice((1, 2))):
        node.start()
        node.wait_ready()
        trial.stage.wait_settled(60)
        trial.load.wait_more(500)
        node.kill()
    node.wipe()
    old.rename(node.data)
    said = len(list(trial.stage.log_lines(node.name)))
    node.start()
    eventually(f"{node.name}, whose folder is an old copy, is refused", lambda: any(
        re.search(r"is an old copy|from a copy of its data folder|from copies of one data folder", text)
        for _, _, text in list(trial.stage.log_lines(node.name))[said:]), 30)
    trial.load.wait_more(300)
    node.kill()
    node.wipe()
    node.start()


def rollback_broker(trial):
    """an old copy of a broker's folder is put back: it is refused, and comes back with an empty one"""
    node = trial.dice.choice(trial.stage.brokers())
    _roll_back(trial, node)
    trial.stage.wait_held(node)
    trial.stage.insist("broker", "replace", node.number, done_before=(1,))  # refused: it is held no more


def rollback_controller(trial):
    """an old copy of a controller's folder is put back: it is refused, and comes back with an empty one"""
    node = trial.dice.choice(trial.stage.controllers())
    _roll_back(trial, node)
    trial.stage.insist("controller", "add", f"{node.number}@{node.address('control')}", "--replaces", node.number,
                       done_before=(1,))


# ---- clocks -------------------------------------------------------------------------------------------


def clock(trial):
    """the wall clocks of some machines jump, by up to 50 minutes, and back, many times: nobody is elected for it"""
    before, stalls = _terms(trial), trial.stage.stalls()
    for _ in range(trial.dice.randint(1, 20)):
        for node in trial.dice.sample(list(trial.stage.nodes.values()), 2):
            trial.stage.ills[node.name].ahead_ms = trial.dice.randint(-3000, 3000) * 1000
        trial.a_while(0, 0.3)
    trial.load.wait_more(300)
    if _terms(trial) != before and trial.stage.stalls() == stalls:
        raise Wrong(f"clocks jumped, and leaders changed from {before} to {_terms(trial)}")


def _terms(trial):
    return [(p["leader"], p["leader_term"]) for p in trial.stage.topic(trial.topic)["partitions"]]


# ---- all at once --------------------------------------------------------------------------------------


def storm(trial):
    """all of it at once: nodes die, hang and stop, machines are cut off, disks are slow, hang and fail, clocks jump"""
    until = time.monotonic() + trial.dice.uniform(5, 15)
    while time.monotonic() < until:
        trial.dice.choice(STRIKES)(trial, trial.dice.choice(list(trial.stage.nodes.values())))
        trial.a_while(0, 1)
    for node in trial.stage.nodes.values():
        if node.state() == "exited":  # by an error of its disk, which storms bring
            _ends(trial, node, "sync", 1)


def _strike_process(trial, node):
    state = node.state()
    if state == "running":
        does_hang = trial.stage.ills[node.name].sync_ms > 1000  # a clean end would wait for many a sync
        trial.dice.choice((node.kill, node.pause, node.kill if does_hang else node.stop))()
    elif state == "paused":
        trial.dice.choice((node.resume, node.kill))()
    elif state == "stopped":
        node.start()


def _strike_network(trial, node):
    net = trial.stage.network
    if net.cuts and trial.dice.random() < 0.5:
        net.heal()
        return
    some, others = [node.number], trial.dice.sample([*net.machines, CLIENTS], 2)
    trial.dice.choice((net.part, net.cut, lambda a, b: net.cut(b, a)))(some, others)


def _strike_disk(trial, node):
    ills = trial.stage.ills[node.name]
    ills.sync_ms = trial.dice.choice((0, 0, 20, 200, 7000))
    ills.errors = int(trial.dice.random() < 0.1 and node.state() == "running")


def _strike_clock(trial, node):
    trial.stage.ills[node.name].ahead_ms = trial.dice.randint(-3000, 3000) * 1000


STRIKES = (_strike_process, _strike_process, _strike_process, _strike_network, _strike_network, _strike_disk, _strike_clock)

MACHINES = {"machines": True}
KINDS = {
    "cut": {"act": cut, "stage": MACHINES},
    "cut-one-way": {"act": cut_one_way, "stage": MACHINES},
    "cut-alone": {"act": cut_alone, "stage": MACHINES},
    "cut-bridge": {"act": cut_bridge, "stage": MACHINES},
    "cut-minority": {"act": cut_minority, "stage": {"machines": True, "brokers": 5}},
    "slow": {"act": slow, "stage": SYNCS, "strikes": (3, ("fdatasync_delayed", "syncfs_delayed"))},
    "hang": {"act": hang, "stage": MACHINES},
    "sync-error": {"act": sync_error, "stage": SYNCS, "strikes": (3, ("fdatasync_failed", "syncfs_failed"))},
    "clock": {"act": clock, "stage": MACHINES},
    "rollback-broker": {"act": rollback_broker},
    "rollback-controller": {"act": rollback_controller},
    "full": {"act": full, "stage": {"disk_mib": 256, "settings": ("brokers:low_disk=16MiB",)}},
    "storm": {"act": storm, "stage": MACHINES},
}
