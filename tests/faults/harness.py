"""harness -- a cluster, a load on it, a reader along the way, and the judge at the end.

    with Stage(folder, "release", brokers=5) as stage:      # a cluster, for one kind of fault after the other
        with Trial(stage, "leader", dice) as trial:         # a topic of its own; load and reader run
            trial.stage["broker1"].kill()
            ...
            trial.heal()                                    # all run again, the load gets through
        trial.verdict                                       # after the end: what the judge says

What is written is never kept in Python: load, readers and judge are the C programs of this folder.
"""
import collections
import datetime
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.dont_write_bytecode = True
ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/lib"))
import world  # noqa: E402
from cluster import ClusterError, TestCluster, build_bin, eventually  # noqa: E402

TOOLS = "release"  # the build of the C programs here, whatever is tested
PARTITIONS, REPLICATION = 6, 3
STALL_S_MAX = 60  # twice the longest back-off of a request to the bucket or to a mirror's source


class Wrong(Exception):
    """The product did what it must not do."""


def tool(name):
    return str(build_bin(TOOLS) / f"faults_{name}")


# ---- the clients ------------------------------------------------------------------------------------


class Load:
    """faults_load, running. `acked` grows; `result` is there after stop()."""

    def __init__(self, bootstrap, topic, out, rate=4000, producers=2, **more):
        # librdkafka's threads spin while they wait for a slow broker. As its equals they would take the processors
        # from it, and it would never be quick again.
        words = ["nice", "-n", "10", tool("load"), "--bootstrap", bootstrap, "--topic", topic,
                 "--partitions", str(PARTITIONS), "--producers", str(producers), "--rate", str(rate), "--out", str(out)]
        for name, value in more.items():
            words += [f"--{name.replace('_', '-')}"] + ([] if value is True else [str(value)])
        self.out, self.rate, self.acked, self.gap_longest, self.result = out, rate, 0, 0, None
        self.silent_ms = 0  # of the partition that has acknowledged nothing for longest
        with open(f"{out}.stderr", "w", encoding="utf-8") as errors:
            self.process = subprocess.Popen(words, stdout=subprocess.PIPE, stderr=errors, text=True)
        self.listener = threading.Thread(target=self._listen, daemon=True)
        self.listener.start()

    def _listen(self):
        for line in self.process.stdout:
            word, _, rest = line.partition(" ")
            if word == "progress":
                self.acked, self.silent_ms = map(int, rest.split())
            elif word == "gap":
                self.gap_longest = max(self.gap_longest, int(rest))
            else:
                self.result = json.loads(line)
                self.acked = self.result["acked"]

    def take_gap(self):
        """The longest silence of one partition, in ms, since this was asked last."""
        gap, self.gap_longest = self.gap_longest, 0
        return gap

    def wait_more(self, count, seconds=60):
        """Until so many more are acknowledged."""
        begun = self.acked
        until = time.monotonic() + seconds
        while self.acked < begun + count:
            if self.process.poll() is not None:
                raise Wrong(f"the load ended by itself: {self.words()}")
            if time.monotonic() > until:
                raise Wrong(f"{self.acked - begun} of {count} records acknowledged in {seconds:.0f} s")
            time.sleep(0.02)

    def stop(self):
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGTERM)
        return self.finish()

    def finish(self, seconds=150):
        """Waits for one that ends by itself."""
        self.process.wait(seconds)
        self.listener.join(10)
        if self.result is None:
            raise Wrong(f"the load left no result: {self.words()}")
        return self.result

    def abandon(self):
        if self.process.poll() is None:
            self.process.kill()
            self.process.wait()

    def words(self):
        return Path(f"{self.out}.stderr").read_text(encoding="utf-8").strip()[-500:]


class Follower:
    """faults_read, reading along from the start until stop()."""

    def __init__(self, bootstrap, topic, out):
        self.out = out
        with open(f"{out}.stderr", "w", encoding="utf-8") as errors:
            self.process = subprocess.Popen(
                [tool("read"), "--bootstrap", bootstrap, "--topic", topic, "--partitions", str(PARTITIONS), "--out",
                 str(out), "--follow"], stdout=subprocess.DEVNULL, stderr=errors)

    def stop(self):
        self.process.terminate()
        if self.process.wait(60) != 0:
            raise Wrong("a reader along the way gave up: "
                        + Path(f"{self.out}.stderr").read_text(encoding="utf-8").strip()[-500:])

    def abandon(self):
        if self.process.poll() is None:
            self.process.kill()
            self.process.wait()


def read_to_end(bootstrap, topic, out, seconds=120):
    done = subprocess.run([tool("read"), "--bootstrap", bootstrap, "--topic", topic, "--partitions", str(PARTITIONS),
                           "--out", str(out), "--timeout", str(seconds)],
                          text=True, capture_output=True, timeout=seconds + 60, check=False)
    if done.returncode != 0:
        raise Wrong(f"the last reader ended with {done.returncode}: {done.stderr.strip()[-500:]}")


def judge(histories):
    """(verdict, what it says of the first few)"""
    done = subprocess.run([tool("check"), "--json", *map(str, histories)], text=True, capture_output=True, timeout=600,
                          check=False)
    if done.returncode not in (0, 1):
        raise Wrong(f"the histories cannot be judged: {done.stderr.strip()[-500:]}")
    return json.loads(done.stdout), done.stderr.strip()


# ---- the cluster ------------------------------------------------------------------------------------


class Stage(TestCluster):
    """A cluster on which one kind of fault is tried after the other."""

    COMPLAINT = re.compile(r".*(?:Sanitizer: |runtime error: ).*")

    def __init__(self, folder, preset, brokers=3, lossdisk=False, machines=False, disk_mib=0, mutation=None, settings=()):
        super().__init__(folder, brokers=brokers, binaries=build_bin(preset),
                         settings=[*settings, "insecure=true", f"allow={world.NET}"] if machines else settings)
        self.journal = self.folder.with_name(f"{self.folder.name}-journal")
        self.network = None
        self.ills = {}  # by node
        self.small_disks = {node.name: node.folder / "disk" if lossdisk else node.data  # where they are mounted
                            for node in self.brokers() if disk_mib}
        self.decks = {}  # what is left of each (Trial.deal)
        self.node_environment = {name: {} for name in self.nodes}
        if mutation:
            self.environment = {"FLOTILLA_MUTATION": mutation}
        if machines:
            self._give_machines()
        for disk in self.small_disks.values():
            world.make_disk(disk, disk_mib)
        if lossdisk:
            self._give_lossdisks()

    @staticmethod
    def _preloaded(name):
        return str(build_bin(TOOLS).parent / f"lib/{name}.so")

    def _give_machines(self):
        """Broker N and controller N share machine N, which has a network and ills of its own."""
        self.network = world.Network(max(node.number for node in self.nodes.values()))
        for node in self.nodes.values():
            node.host, node.enter = world.address(node.number), self.network.enter(node.number)
            path = self.folder / f"{node.name}.ills"
            self.ills[node.name] = world.Ills(path)
            self.node_environment[node.name] = {"LD_PRELOAD": self._preloaded("ailing"), "AILING": str(path)}

    def _give_lossdisks(self):
        """Each node's folder is a disk of its own that forgets. lossdisk stands behind ailing."""
        self.journal.mkdir()
        for node in self.nodes.values():
            disks, journal = self.folder, self.journal
            if node.name in self.small_disks:
                disks, journal = self._onto_small_disk(node)
            own = self.node_environment[node.name]
            own |= {"LD_PRELOAD": f"{own.get('LD_PRELOAD', '')} {self._preloaded('lossdisk')}".strip(),
                    "LOSSDISK_ROOT": f"{disks}/*", "LOSSDISK_JOURNAL": str(journal)}

    def _onto_small_disk(self, node):
        """lossdisk keeps removed files by links, so on that disk, and must go on when it is full: its journal lies
        outside, and the folder of the links is made large beforehand (those of ext4 never shrink)."""
        disk = self.small_disks[node.name]
        node.data, journal = disk / node.name / "data", disk / "journal"
        node.data.parent.mkdir()
        kept = journal / f"{node.name}.kept"
        kept.mkdir(parents=True)
        (journal / f"{node.name}.journal").symlink_to(self.journal / f"{node.name}.journal")
        for change in Path.touch, Path.unlink:
            for number in range(4000):
                change(kept / f"{number:0250}")
        return disk, journal

    def workloads(self, name, folder):
        """What a trial runs beside its own load. A stage with more features has some (features.py)."""
        return []

    def get_well(self):
        """Nothing is cut, nothing ails."""
        if self.network:
            self.network.heal()
        for ills in self.ills.values():
            ills.end()

    def hits(self):
        """How many syncs were delayed and have failed, and how often a wrong clock was read, on all machines."""
        return collections.Counter({hit: sum(getattr(ills, hit) for ills in self.ills.values()) for hit in world.Ills.HITS})

    def _leave_world(self):
        if self.network:
            self.network.close()
        for disk in self.small_disks.values():
            world.drop_disk(disk)

    def __enter__(self):
        try:
            return super().__enter__()
        except BaseException:
            self._leave_world()
            raise

    def __exit__(self, kind, *more):
        self.get_well()
        try:
            super().__exit__(kind, *more)
        finally:
            self._leave_world()
        if kind is None:
            self.refuse_complaints()

    def refuse_complaints(self):
        """What sanitizers said, also at the end of a process (leaks)."""
        for node in self.nodes.values():
            if said := next((line for _, level, line in self.log_lines(node.name)
                             if level is None and self.COMPLAINT.match(line)), None):
                raise Wrong(f"{node.log}: {said}")

    def stalls(self):
        """How often the machine let somebody wait so long that others may elect without a better reason."""
        return sum(text.startswith("event loop stalled") or "is not responding" in text
                   for node in self.nodes.values() for _, _, text in self.log_lines(node.name))

    def insist(self, *words, done_before=()):
        """The flotilla command, again while it cannot say whether it was done: a leader of the controllers
        was lost meanwhile, or waiting ran out. done_before: exit statuses that then say that it was."""
        unknown, until = 3, time.monotonic() + 180
        done = self.run(*words, "--wait", "--timeout", "60s")
        while done.returncode == unknown and time.monotonic() < until:
            done = self.run(*words, "--wait", "--timeout", "60s")
            if done.returncode in done_before:
                self.wait_settled(120)
                return
        if done.returncode != 0:
            raise Wrong(f"flotilla {' '.join(map(str, words))} ended with {done.returncode}: {done.stderr.strip()}")

    def wait_held(self, node):
        """The controllers have seen that its folder is new."""
        eventually(f"{node.name}, whose folder is new, is held", lambda: any(
            b["node_id"] == node.number and b["state"] == "held" for b in self.cluster_status()["brokers"]), 30)

    def wipe(self, node):
        """Its folder is lost, and with it what lossdisk has noted of it."""
        if "LOSSDISK_ROOT" in self.node_environment[node.name]:
            self.forget_unsynced([node], "--all")
        node.wipe()

    def replace(self, node):
        """What a person does for one that runs with an empty folder (a broker: once it is held).
        If that is refused, it was done before."""
        if node.role == "broker":
            self.insist("broker", "replace", node.number, "--force", done_before=(1,))
        else:
            self.insist("controller", "add", f"{node.number}@{node.address('control')}", "--replaces", node.number,
                        done_before=(1,))

    def make_topic(self, name, partitions=2):
        self.insist("topic", "create", name, "--partitions", partitions, "--replication", REPLICATION, "--if-not-exists")

    def drop_topic(self, name):
        self.insist("topic", "delete", name, "--if-exists")

    def kill_at_once(self, nodes):
        """All of them within a millisecond or two."""
        for pid in [node.pid() for node in nodes]:
            os.kill(pid, signal.SIGKILL)
        for node in nodes:
            node.wait_gone(10)

    def start_all(self, seconds=90):
        """Everything runs, and is as wanted."""
        until = time.monotonic() + seconds
        for node in self.nodes.values():
            if node.state() == "exited":
                raise Wrong(f"{node.name} ended by itself:{node.log_tail()}")
        self.up(wait=False)
        for node in self.nodes.values():
            node.wait_ready(max(1, until - time.monotonic()))
        self.wait_settled(max(1, until - time.monotonic()))

    def lose_power(self, nodes, *how):
        """They die at once and their disks forget what was not synced; each of it or not by the dice
        (--seed N), or all of it (--all). What each disk lost, as the tool tells it."""
        self.kill_at_once(nodes)
        return self.forget_unsynced(nodes, *how)

    def forget_unsynced(self, nodes, *how):
        """The same for those that are dead."""
        lost = []
        for node in nodes:
            own = self.node_environment[node.name]
            done = subprocess.run([tool("power_loss"), "--root", own["LOSSDISK_ROOT"], "--journal", own["LOSSDISK_JOURNAL"], "--disk",
                                   node.name, *map(str, how)], text=True, capture_output=True, timeout=120, check=False)
            if done.returncode != 0:
                raise ClusterError(f"power_loss: {done.stderr.strip()}")
            lost += [json.loads(line) for line in done.stdout.splitlines()]
        return lost

    def write_back(self):
        """What was written up to now has reached the disks, as it does after some time without any sync."""
        self.kill_at_once(list(self.nodes.values()))
        shutil.rmtree(self.journal)
        self.journal.mkdir()
        self.start_all()


# ---- one kind of fault ------------------------------------------------------------------------------


class Trial:
    """Some rounds of one kind of fault, with a topic, a load and a judgement of their own."""

    LEADS = re.compile(r"became leader replica=(\d+)/")

    def __init__(self, stage, name, dice, does_follow=True, **load):
        self.stage, self.topic, self.dice = stage, name, dice
        self.does_follow, self.load_options = does_follow, load
        self.folder = stage.folder.with_name(f"{stage.folder.name}-{name}")
        self.folder.mkdir()
        self.loads, self.followers, self.workloads = [], [], []
        self.stalls_s = collections.defaultdict(float)  # by workload: its longest wait after a round had healed
        self.verdict = self.said = self.result = None
        self.lost = []  # what each disk lost, of every power loss
        self.struck = None
        self.strikes = collections.Counter()  # what has really happened, by name
        self.hits_before = stage.hits()

    def __enter__(self):
        try:
            self.stage.make_topic(self.topic, PARTITIONS)
            self.load = self.add_load(self.stage.bootstrap, **self.load_options)
            if self.does_follow:
                self.add_follower(self.stage.bootstrap)
            for workload in self.stage.workloads(self.topic, self.folder):
                self.workloads.append(workload)
                workload.start()
            self.load.wait_more(500)
            self.await_workloads()
            self.load.take_gap()
        except BaseException:
            self._abandon()
            raise
        return self

    def __exit__(self, kind, *_):
        try:
            if kind is None:
                self._judge()
                self.stage.drop_topic(self.topic)
        finally:
            self._abandon()

    def _abandon(self):
        for client in self.loads + self.followers + self.workloads:
            client.abandon()

    def add_load(self, bootstrap, **more):
        self.loads.append(Load(bootstrap, self.topic, self.folder / f"load{len(self.loads)}", **more))
        return self.loads[-1]

    def add_follower(self, bootstrap):
        self.followers.append(Follower(bootstrap, self.topic, self.folder / f"follower{len(self.followers)}"))
        return self.followers[-1]

    def _judge(self):
        """The load ends, everybody reads to the end, the judge compares."""
        begun = time.monotonic()
        self.strikes += self.stage.hits() - self.hits_before
        self.result = self.load.stop()
        for follower in self.followers:
            follower.stop()
        for workload in self.workloads:
            self.strikes.update(workload.finish())
        last = self.folder / "last"
        read_to_end(self.stage.bootstrap, self.topic, last)
        self.verdict, self.said = judge([client.out for client in self.loads + self.followers] + [last])
        self.verdict["judged_in_s"] = round(time.monotonic() - begun, 1)

    # -- what faults are made of --

    def deal(self, cards):
        """One of them, and none again before all have had their turn on this stage."""
        if not self.stage.decks.get(cards):
            self.stage.decks[cards] = self.dice.sample(cards, len(cards))
        return self.stage.decks[cards].pop()

    def any_partition(self):
        return self.dice.randrange(PARTITIONS)

    def partition(self, number):
        return next(p for p in self.stage.topic(self.topic)["partitions"] if p["partition"] == number)

    def leader_of(self, number, but=None, seconds=30):
        """The node that leads, once one does that is not `but`."""
        def look():
            leader = self.partition(number)["leader"]
            return leader if leader and leader > 0 and f"broker{leader}" != but else None
        return self.stage[f"broker{eventually(f'a leader of {self.topic}-{number}', look, seconds)}"]

    def strike(self, node):
        """Something happens to it now: from here on it counts until others lead what it led."""
        groups = {str(p["raft_group"]) for p in self.stage.topic(self.topic)["partitions"] if p["leader"] == node.number}
        self.struck = (time.time(), node, groups)

    def succeeded_ms(self):
        """After how many ms others led each partition of the one that was struck last, as their logs say."""
        begun, struck, groups = self.struck or (0, None, ())
        self.struck, first = None, {}
        for node in self.stage.brokers() if groups else ():
            for at, _, text in self.stage.log_lines(node.name) if node != struck else ():
                if (m := self.LEADS.match(text)) and m[1] in groups:
                    ms = round((datetime.datetime.fromisoformat(at.replace("Z", "+00:00")).timestamp() - begun) * 1000)
                    if ms > 0:
                        first[m[1]] = min(ms, first.get(m[1], ms))
        return sorted(first.values())

    def a_while(self, low=0.2, high=1.5):
        time.sleep(self.dice.uniform(low, high))

    def heal(self):
        """Everything runs, everything is as wanted, and records get through."""
        self.stage.get_well()
        self.stage.start_all()
        self.load.wait_more(500)
        self.await_workloads()

    def await_workloads(self):
        """On a healthy cluster every workload makes progress."""
        begun, waiting = time.monotonic(), {workload: workload.progress() for workload in self.workloads}
        while waiting:
            waited_s = time.monotonic() - begun
            for workload in [workload for workload, before in waiting.items() if workload.progress() > before]:
                self.stalls_s[workload.title] = max(self.stalls_s[workload.title], round(waited_s, 1))
                del waiting[workload]
            if waiting and waited_s > STALL_S_MAX:
                titles = ", ".join(workload.title for workload in waiting)
                raise Wrong(f"no progress for {STALL_S_MAX} s on a healthy cluster: {titles}")
            time.sleep(0.1)


FAULTS = ("lost", "changed", "forked", "doubled", "reordered", "phantom", "risen", "vanished", "skipped", "backward",
          "twice_sent", "unjudged")


def wrongs(verdict):
    return {name: verdict[name] for name in FAULTS if verdict[name]}
