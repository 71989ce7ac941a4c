"""kinds -- what is done to a cluster under load, a function a kind; one call is one round.

After a round the harness heals: everything runs again, is as it should be, and records get through.
What must not be is lost, doubled or forked records, and those the judge finds at the end of all rounds.
"""
import subprocess
import threading
import time
from cluster import TestCluster, build_bin, eventually, free_ports
import features
import kinds_machines
import storm
from harness import PARTITIONS, Load, Trial, Wrong
from world import byte_at

# ---- brokers ----------------------------------------------------------------------------------------


def leader(trial):
    """kill -9 of a partition's leader: the others elect one and go on; it comes back"""
    number = trial.any_partition()
    old = trial.leader_of(number)
    trial.strike(old)
    old.kill()
    trial.leader_of(number, but=old.name)
    trial.load.wait_more(300)
    trial.a_while()


def follower(trial):
    """kill -9 of a follower, which must not change the leader"""
    number, stalls = trial.any_partition(), trial.stage.stalls()
    before = trial.partition(number)
    others = [r["broker"] for r in before["replicas"] if r["broker"] != before["leader"]]
    trial.stage[f"broker{trial.dice.choice(others)}"].kill()
    trial.load.wait_more(300)
    after = trial.partition(number)
    is_same = (after["leader"], after["leader_term"]) == (before["leader"], before["leader_term"])
    may_rebalance = before["leader"] != before["replicas"][0]["broker"]
    if not is_same and not may_rebalance and trial.stage.stalls() == stalls:
        raise Wrong(f"a follower died and {trial.topic}-{number} changed its leader from broker {before['leader']} in term "
                    f"{before['leader_term']} to {after['leader']} in {after['leader_term']}")
    trial.a_while()


def brokers(trial):
    """kill -9 of all brokers at once"""
    trial.stage.kill_at_once(trial.stage.brokers())
    trial.a_while(0, 1)


def pause(trial):
    """a leader is paused (SIGSTOP) for some seconds and resumes as a stale leader"""
    number = trial.any_partition()
    old = trial.leader_of(number)
    trial.strike(old)
    old.pause()
    trial.leader_of(number, but=old.name)
    trial.load.wait_more(300)
    trial.a_while(0, 3)
    old.resume()


def restart(trial):
    """rolling restart of the brokers with SIGTERM"""
    for node in trial.stage.brokers():
        node.stop()
        if node.child.returncode != 0:
            raise Wrong(f"{node.name} ended with {node.child.returncode} on SIGTERM:{node.log_tail()}")
        node.start()
        node.wait_ready()
        trial.stage.wait_settled(60)
        trial.load.wait_more(200)


def impatient(trial):
    """leaders are killed, paused and stopped, and the producer does not retry: what was refused is in no log"""
    load = trial.add_load(trial.stage.bootstrap, rate=trial.load.rate // 2, plain=True, impatient=True)
    load.wait_more(200)
    trial.deal((leader, pause, restart))(trial)
    result = load.stop()
    trial.strikes.update({f"record {outcome}": result[outcome] for outcome in ("refused", "unknown") if result[outcome]})


def wipe_broker(trial):
    """a broker loses its data directory: it is held, and replaced on command"""
    node = trial.dice.choice(trial.stage.brokers())
    node.kill()
    trial.stage.wipe(node)
    trial.load.wait_more(300)
    node.start()
    trial.stage.wait_held(node)
    trial.load.wait_more(300)
    trial.stage.replace(node)


def _twin(trial, node, data):
    """A second process with the configuration of a node, but ports and perhaps data of its own."""
    port = free_ports(len(node.describe()["addresses"]))
    text = node.configuration()
    for i, address in enumerate(node.describe()["addresses"].values()):
        text = text.replace(address, f"127.0.0.1:{port + i}")
    config = trial.folder / "twin.yaml"
    config.write_text(text.replace(str(node.data), str(data)))
    log = trial.folder / f"twin{time.monotonic_ns()}.log"
    with open(log, "w", encoding="utf-8") as out:
        return subprocess.Popen([node.command()[0], "--config", str(config)], stdout=out, stderr=out), log


def twins(trial):
    """two processes on one data directory, two live brokers with one id: the second is refused"""
    node = trial.dice.choice(trial.stage.brokers())
    pid = node.pid()
    for data, why, ends in ((node.data, "another process uses this data directory", True),
                            (trial.folder / f"twin{time.monotonic_ns()}",
                             f"broker {node.number} is already running with another data directory: two processes have one node id", False)):
        twin, log = _twin(trial, node, data)
        try:
            eventually(f"the second {node.name} on {data} is refused", lambda: why in log.read_text(encoding="utf-8"), 30)
            if ends and twin.wait(30) == 0:
                raise Wrong(f"the second process on {data} ended as if all were well")
            trial.load.wait_more(300)
        finally:
            twin.kill()
            twin.wait()
    if node.pid() != pid:
        raise Wrong(f"{node.name} ended because of its twin")


def upkeep(trial):
    """a broker loses its data directory during rolling, compaction, retention and disk reads"""
    stage, loads = trial.stage, []
    topics = {"compacted": ("cleanup.policy=compact", "compaction finished"), "trimmed": ("retention.ms=1000", "offset partition=trimmed")}

    def said(words):
        return sum(words in text for node in stage.brokers() for _, _, text in stage.log_lines(node.name))

    try:
        for name, (config, words) in topics.items():
            before = said(words)
            stage.insist("topic", "create", name, "--partitions", PARTITIONS, "--if-not-exists", "--config", config, "--config", "segment.ms=300")
            loads.append(Load(stage.bootstrap, name, trial.folder / name, rate=trial.load.rate // 8, linger_ms=0))
            eventually(f"a log is {name}", lambda: said(words) > before, 90)
        wipe_broker(trial)
        trial.heal()
        stage.flotilla("consume", "compacted")
    finally:
        for load in loads:
            load.abandon()
    for name in topics:
        stage.drop_topic(name)


def rot(trial):
    """bits flip in the logs of two replicas of three, one running, one stopped: they are mended in place"""
    trial.load.wait_more(3000)
    prefix = f"{trial.stage.topic(trial.topic)['topic_id']}-{trial.any_partition()}-"
    running, stopped = trial.dice.sample(trial.stage.brokers(), 2)
    stopped.stop()
    flipped = []
    for node in running, stopped:
        path, position = min(node.data.glob(f"partitions/{prefix}*/*.log")), trial.dice.randrange(8192)
        eventually(f"{path} has its records from the journal", lambda path=path: path.stat().st_size >= 8192, 90)
        flipped.append((path, position, byte_at(path, position, flip=1 << trial.dice.randrange(8))))
    stopped.start()
    for path, position, was in flipped:
        eventually(f"byte {position} of {path} is mended", lambda: byte_at(path, position) == was, 90)


# ---- controllers ------------------------------------------------------------------------------------


def same_hashes(trial):
    """At equal applied index the controllers' states are equal. A question is an entry of its own and the
    followers hear of it later, so what is compared was seen at different times."""
    seen, wanted = {}, {node.number for node in trial.stage.controllers()}

    def look():
        for row in trial.stage.ask("controller", "verify"):
            if row.get("state_hash"):
                seen.setdefault(row["applied_index"], {}).setdefault(row["state_hash"], set()).add(row["node_id"])
        for index, hashes in seen.items():
            if len(hashes) > 1:
                raise Wrong(f"controllers differ at applied index {index}: {hashes}")
        compared = [nodes for hashes in seen.values() for nodes in hashes.values() if len(nodes) > 1]
        return wanted <= set().union(*compared)
    eventually(f"states of all controllers at equal indexes ({seen})", look, 30)


def controller(trial):
    """kill -9 of the leading controller: the next takes over, topics can be made; it comes back"""
    trial.stage.leading_controller().kill()
    name = f"made-{time.monotonic_ns()}"
    trial.stage.make_topic(name)
    trial.load.wait_more(300)
    trial.stage.start_all()
    same_hashes(trial)
    trial.stage.drop_topic(name)


def wipe_controller(trial):
    """a controller loses its data directory: it comes back as a newcomer that replaces its old self"""
    node = trial.dice.choice(trial.stage.controllers())
    node.kill()
    trial.stage.wipe(node)
    trial.load.wait_more(300)
    node.start()
    trial.stage.replace(node)
    same_hashes(trial)


def _outsider(trial):
    """A partition, and a broker without a replica of it."""
    part = trial.partition(trial.any_partition())
    outside = {node.number for node in trial.stage.brokers()} - {r["broker"] for r in part["replicas"]}
    return part, trial.stage[f"broker{trial.dice.choice(sorted(outside))}"]


def _new_clients(trial, node):
    """Clients that know only this broker, idempotent and not, write and read; the judge hears them, too."""
    reader = trial.add_follower(node.address("kafka"))
    writers = [trial.add_load(node.address("kafka"), rate=500, producers=1, records=1000, **way)
               for way in ({}, {"plain": True})]
    for writer in writers:
        result = writer.finish()
        if result["acked"] != 1000:
            raise Wrong(f"a new client of {node.name} got only {result}: {writer.words()}")
    eventually("a new reader reads", lambda: reader.out.stat().st_size > 100_000, 30)


def controllers(trial):
    """kill -9 of all controllers, on 5 brokers: while they are gone a leader is killed, a broker restarts, new
    clients that know only a broker without a replica write and read; a topic asked for meanwhile is made later"""
    part, outsider = _outsider(trial)
    trial.stage.kill_at_once(trial.stage.controllers())
    trial.load.wait_more(300)
    with_replica = [r["broker"] for r in part["replicas"] if r["broker"] != part["leader"]]
    for number in (part["leader"], trial.dice.choice(with_replica)):
        node = trial.stage[f"broker{number}"]
        node.kill()
        trial.load.wait_more(300)
        node.start()  # without a controller: from its own folder
        node.wait_ready()
    _new_clients(trial, outsider)

    name, outcome = f"waited-{time.monotonic_ns()}", []

    def create():
        try:
            outcome.append(trial.stage.make_topic(name))
        except Wrong as error:
            outcome.append(error)
    asking = threading.Thread(target=create)
    asking.start()
    trial.a_while(0.5, 1)
    if not asking.is_alive():
        raise Wrong(f"without controllers, topic create ended: {outcome[0]}")
    for node in trial.stage.controllers():
        node.start()
    asking.join()
    if outcome[0] is not None:
        raise outcome[0]
    trial.stage.drop_topic(name)


def birth(folder, preset, dice):
    """a fresh cluster started with one controller missing: it waits, says for whom, and is founded when
    that one comes"""
    cluster = TestCluster(folder, brokers=1, binaries=build_bin(preset))
    missing = dice.choice(cluster.controllers())
    present = [node for node in cluster.nodes.values() if node != missing]
    try:
        for node in present:
            node.start()
        for node in present:
            if node.role == "controller":
                cluster.wait_line(node.name, rf".*the cluster is not bootstrapped yet: (controller \d@\S+ .*; )?controller "
                                             rf"{missing.number}@{missing.address('control')} does not respond.*")
        refused = cluster.run("topic", "list", "--timeout", "1s", "--controllers", present[0].address("control"))
        if refused.returncode == 0 or "is waiting for the cluster to be bootstrapped" not in refused.stderr:
            raise Wrong(f"a cluster that is not founded: {refused}")
        missing.start()
        for node in cluster.nodes.values():
            node.wait_ready()
        cluster.flotilla("topic", "create", "born", "--wait")
        cluster.flotilla("produce", "born", stdin="first\n")
        if (read := cluster.flotilla("consume", "born")) != "first\n":
            raise Wrong(f"a new cluster reads {read!r}")
    finally:
        cluster.down(5)


# ---- all of it --------------------------------------------------------------------------------------


def chaos(trial):
    """nodes are killed, stopped, paused and started, several at once"""
    until = time.monotonic() + trial.dice.uniform(5, 10)
    while time.monotonic() < until:
        node = trial.dice.choice(list(trial.stage.nodes.values()))
        state = node.state()
        if state == "running":
            act = trial.dice.choice((node.kill, node.kill, node.pause, node.stop))
            act()
        elif state == "paused":
            trial.dice.choice((node.resume, node.kill))()
        else:
            node.start()
        trial.a_while(0, 1)


def power(trial):
    """power fails everywhere at once: no disk keeps what was not synced (tests/lib/lossdisk)"""
    how = trial.dice.choice((("--seed", trial.dice.randrange(1 << 31)), ("--all",)))
    trial.lost += trial.stage.lose_power(list(trial.stage.nodes.values()), *how)
    trial.stage.start_all()
    for broker in trial.stage.brokers():
        replayed = trial.stage.metrics(broker.name)['log_recoveries_total{found="journal_replayed"}']
        trial.strikes["log restored from the journal"] += int(replayed)


def power_bulk(trial: Trial) -> None:
    """power fails everywhere while batches of 16 KiB are journaled and larger ones are appended in parallel"""
    # The limit ends a generator that is too slow for its rate.
    loads = [trial.add_load(trial.stage.bootstrap, rate=60, records=300, producers=1, bytes=16_000),
             trial.add_load(trial.stage.bootstrap, rate=60, records=300, producers=1, bytes=60_000, linger_ms=400)]
    eventually("both sizes are acknowledged", lambda: all(load.acked >= 60 for load in loads), 120)
    power(trial)
    for load in loads:
        load.stop()


def power_one(trial):
    """power fails at one broker: what it promised it still has"""
    node = trial.dice.choice(trial.stage.brokers())
    trial.lost += trial.stage.lose_power([node], "--seed", trial.dice.randrange(1 << 31))
    trial.load.wait_more(300)


def forget(trial):
    """power fails, and all is gone that no sync covers (for the build that does not sync)"""
    trial.stage.write_back()
    trial.load.wait_more(2000)  # replicas that are late sync what they begin with, and with it all that is there
    trial.load.wait_more(4000)
    trial.lost += trial.stage.lose_power(list(trial.stage.nodes.values()), "--all")


# name: what is done, on what. chief: three rounds in tests/run. Kinds with equal stages share a cluster.
# strikes: within so many rounds each of these must have been counted (Trial.strikes).
BUSY = {"settings": ("brokers:scrub_every=1s", "brokers:log.retention.check.interval.ms=300ms", "brokers:log.cleaner.backoff.ms=300ms",
                     "brokers:erase_grace=1s", "brokers:io_threads=2")}
KINDS = {
    "leader": {"act": leader, "chief": True},
    "follower": {"act": follower, "chief": True},
    "brokers": {"act": brokers, "chief": True},
    "pause": {"act": pause},
    "restart": {"act": restart},
    "impatient": {"act": impatient, "strikes": (9, ("record refused", "record unknown"))},
    "twins": {"act": twins, "chief": True},
    "controller": {"act": controller, "chief": True},
    "wipe-controller": {"act": wipe_controller, "chief": True},
    "wipe-broker": {"act": wipe_broker, "chief": True},
    "upkeep": {"act": upkeep, "stage": BUSY},
    "rot": {"act": rot, "stage": BUSY},
    "chaos": {"act": chaos},
    "controllers": {"act": controllers, "chief": True, "stage": {"brokers": 5}},
    "birth": {"act": birth, "chief": True, "stage": None},
    "power": {"act": power, "stage": {"lossdisk": True}, "strikes": (3, ("log restored from the journal",))},
    "power-bulk": {"act": power_bulk, "stage": {"lossdisk": True}, "strikes": (3, ("log restored from the journal",))},
    "power-one": {"act": power_one, "stage": {"lossdisk": True}},
    **kinds_machines.KINDS,
    **storm.KINDS,
    **features.KINDS,
}
# The mutants build, with a mistake made: what shows it, and what the judge must find. An idempotent producer and
# a reader along the way give up when records are gone: the judge shall say it.
MUTANTS = {
    "mutant-nosync": {"act": forget, "stage": {"lossdisk": True}, "clients": {"plain": True, "does_follow": False}, "mutation": "SKIP_SYNC",
                      # Records that are written after the restart can take the offsets of all lost ones.
                      "must": "lost", "or": "forked"},
    "mutant-nodedup": {"act": leader, "mutation": "NO_DEDUP", "must": "doubled"},
}
