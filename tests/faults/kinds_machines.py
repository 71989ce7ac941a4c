"""kinds_machines -- what is done to machines with networks, disks and clocks of their own (world.py).

As in kinds.py: a function a kind, one call a round, and the harness heals.
"""
import contextlib
import os
import re
import shutil
from cluster import eventually
from harness import Wrong
from wire import Connection
from world import CLIENTS, CLOCK_JUMP_MAX_S

# ---- the network --------------------------------------------------------------------------------------


def _hold(trial, number, old):
    """While it lasts others lead, and writes go on."""
    trial.leader_of(number, but=old.name)
    trial.load.wait_more(300)
    trial.a_while(0.5, 4)


def _all_are_written(trial, though):
    """A sum of acknowledgements does not miss one partition of six."""
    eventually(f"every partition is written to though {though}", lambda: trial.load.silent_ms < 500, 10)


def cut(trial):
    """a leader's machine is partitioned from the network: from the others, or from their clients, too"""
    number, net = trial.any_partition(), trial.stage.network
    old = trial.leader_of(number)
    trial.strike(old)
    net.part([old.number], [*net.machines, *trial.dice.choice(([], [CLIENTS]))])
    _hold(trial, number, old)


def cut_one_way(trial):
    """a leader's machine cannot receive, or cannot send: it hears the others and is not heard, or is heard and hears nobody"""
    number, net = trial.any_partition(), trial.stage.network
    old = trial.leader_of(number)
    trial.strike(old)
    ways = ([old.number], net.machines)
    net.cut(*trial.dice.choice((ways, ways[::-1])))
    _hold(trial, number, old)


def cut_alone(trial):
    """a leader's machine cannot receive, and a client has no other connection: it is sent to the others"""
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
    """two machines of five are partitioned from the other three, and clients reach all: where two of three replicas are
    among the two, the partition is led there"""
    net = trial.stage.network
    few = trial.dice.sample(net.machines, 2)
    net.part(few, [n for n in net.machines if n not in few])
    trial.a_while(1, 4)
    _all_are_written(trial, "two machines are cut off")


def cut_bridge(trial):
    """two machines cannot reach each other, and both reach the third"""
    number, net = trial.any_partition(), trial.stage.network
    old = trial.leader_of(number)
    other = trial.dice.choice([n for n in net.machines if n != old.number])
    net.part([old.number], [other])
    trial.a_while(1, 4)
    _all_are_written(trial, "two machines do not see each other")


# ---- disks --------------------------------------------------------------------------------------------

# Each way to sync has a broker; the third chooses by itself. On an ext4 of their own, where syncfs may be used.
# Without its journal, broker 2 calls syncfs in nearly every round.
SYNCS = {"machines": True, "disk_mib": 4096,
         "settings": ("broker1:sync=file", "broker2:sync=filesystem", "broker2:journal_size=0")}


def slow(trial):
    """syncs of one broker take a fifth of a second: the others do not wait for it"""
    trial.stage.ills[trial.deal(("broker1", "broker2", "broker3"))].sync_ms = 200
    gaps = []

    def is_brisk():
        gaps.append(trial.load.take_gap())
        trial.load.wait_more(3000)
        return max(trial.load.gap_longest, trial.load.silent_ms) < 150
    eventually("no partition waits for the slow one", is_brisk, 30)
    trial.load.gap_longest = max(trial.load.gap_longest, *gaps)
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
        ends(trial, old, "disk is unresponsive", 60)


def ends(trial, node, why, seconds):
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
    ends(trial, node, "sync", 30)
    trial.load.wait_more(300)


def full(trial):
    """the disks of one or all brokers fill up, sometimes completely, and are freed again"""
    nodes = trial.dice.choice((trial.stage.brokers(), [trial.leader_of(trial.any_partition())]))
    ballast = [node.data / "ballast" for node in nodes]
    left = trial.dice.choice((0, 0, 8 << 20))
    for path in ballast:
        fill(path, left)
    if len(nodes) == 1:
        trial.a_while(6, 7)  # it has looked at its disk by then
        _all_are_written(trial, "one broker has no room")
        trial.load.wait_more(2000)
    trial.a_while(2, 8)
    if ended := [node for node in nodes if node.state() != "running"]:
        raise Wrong(f"{ended[0].name} ended on a full disk:{ended[0].log_tail()}")
    for path in ballast:
        path.unlink()
    trial.load.wait_more(2000, 20)


def fill(path, left):
    """The file grows until so much is left on its disk; if that is nothing, until no byte more fits."""
    with open(path, "ab", buffering=0) as file, contextlib.suppress(OSError):
        most = shutil.disk_usage(path).free - max(left, 1 << 20)
        if most > 0:
            os.posix_fallocate(file.fileno(), file.tell(), most)
        while not left:
            file.write(bytes(1 << 16))


# ---- folders of the past --------------------------------------------------------------------------------

OLD_COPY = r"is an outdated copy|from a copy of its data directory|from copies of one data directory"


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
    trial.stage.wipe(node)
    shutil.move(old, node.data)
    said = len(list(trial.stage.log_lines(node.name)))
    node.start()
    eventually(f"{node.name}, whose folder is an old copy, is refused", lambda: any(
        re.search(OLD_COPY, text) for _, _, text in list(trial.stage.log_lines(node.name))[said:]), 30)
    trial.load.wait_more(300)
    node.kill()
    trial.stage.wipe(node)
    node.start()


def rollback_broker(trial):
    """an outdated copy of a broker's data directory is restored: it is refused, and comes back with an empty one"""
    node = trial.dice.choice(trial.stage.brokers())
    _roll_back(trial, node)
    trial.stage.wait_held(node)
    trial.stage.replace(node)


def rollback_controller(trial):
    """an outdated copy of a controller's data directory is restored: it is refused, and comes back with an empty one"""
    node = trial.dice.choice(trial.stage.controllers())
    _roll_back(trial, node)
    trial.stage.replace(node)


# ---- clocks -------------------------------------------------------------------------------------------


def clock(trial):
    """the wall clocks of some machines jump, by up to 50 minutes, and back, many times: nobody is elected for it"""
    before, stalls = _terms(trial), trial.stage.stalls()
    for _ in range(trial.dice.randint(1, 20)):
        for node in trial.dice.sample(list(trial.stage.nodes.values()), 2):
            trial.stage.ills[node.name].ahead_ms = trial.dice.randint(-CLOCK_JUMP_MAX_S, CLOCK_JUMP_MAX_S) * 1000
        trial.a_while(0, 0.3)
    trial.load.wait_more(300)
    after = _terms(trial)
    # After an earlier fault, a partition may still return to its preferred leader, which takes one term.
    is_elected = any(new != old and (old[0] == preferred or new != (preferred, old[1] + 1))
                     for old, new, preferred in zip(before, after, _preferred_leaders(trial), strict=True))
    if is_elected and trial.stage.stalls() == stalls:
        raise Wrong(f"clocks jumped, and leaders changed from {before} to {after}")


def _preferred_leaders(trial):
    with Connection(trial.stage.bootstrap.split(",")[0]) as connection:
        partitions = connection.ask("Metadata", 9, topics=[{"name": trial.topic}])["topics"][0]["partitions"]
    return [row["replica_nodes"][0] for row in sorted(partitions, key=lambda row: row["index"])]


def _terms(trial):
    return [(p["leader"], p["leader_term"]) for p in trial.stage.topic(trial.topic)["partitions"]]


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
    "clock": {"act": clock, "stage": MACHINES, "strikes": (3, ("clock_wrong",))},
    "rollback-broker": {"act": rollback_broker},
    "rollback-controller": {"act": rollback_controller},
    "full": {"act": full, "stage": {"disk_mib": 256, "settings": ("brokers:low_disk=16MiB",)}},
}
