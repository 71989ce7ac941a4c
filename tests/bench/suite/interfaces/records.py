"""Writing, reading, searching and following records."""

import contextlib
import itertools
import json
import select
import statistics
import subprocess
import time
from collections.abc import Callable, Iterable, Sequence

from cluster import ClusterError
from web import record_search
from wire import recent_batch

from suite import topics
from suite.interfaces.site import TIMEOUT_MS, Site
from suite.interfaces.trial import Action, Feature, Record, Shape, Side, Trial, expect, new_names

KEYED = Shape(partitions=100, keys=5000)
SPREAD = Shape(partitions=12, keys=1000)
LARGE = Shape(partitions=3, keys=100, note_bytes=100_000)
KIB = Shape(note_bytes=940)
REST_RECORDS, REST_BYTES = 10_000, 1_000_000  # in one write
PLACES = ("1,2,3", "2,3,1", "3,1,2")
QUIET_FOLLOWERS = 5
FOLLOW_PAUSE_S = 0.02


def lines(records: Iterable[Record]) -> bytes:
    return b"".join(b"%s=%s\n" % record if record.key else record.value + b"\n" for record in records)


def values(trial: Trial) -> list[bytes]:
    return [record.value for record in trial.records]


def expect_values(trial: Trial, found: Iterable[bytes]) -> None:
    expect("records", sorted(found), sorted(values(trial)))


def expect_stored(trial: Trial, topic: str) -> None:
    expect("number of records", trial.site.count_records(topic), trial.size)
    expect_values(trial, trial.site.kcat("-C -X fetch.wait.max.ms=10 -t", topic, "-c", trial.size).splitlines())


def compact(value: object) -> bytes:
    return json.dumps(value, separators=(",", ":")).encode()


# -- writing --


def kcat_write(trial: Trial, topic: str, options: str = "") -> None:
    trial.site.kcat(f"-P -X enable.idempotence=true {options} -t", topic, *["-K="] * bool(trial.shape.keys),
                    stdin=lines(trial.records))


def cli_write(trial: Trial, topic: str, options: str = "") -> None:
    trial.site.cli(f"produce {options}", topic, *["--key", "="] * bool(trial.shape.keys), stdin=lines(trial.records))


def cli_write_json(trial: Trial) -> None:
    objects = (json.dumps({"key": key.decode() or None, "value": value.decode()}) for key, value in trial.records)
    trial.site.cli("produce --input json", trial.name, stdin="\n".join(objects).encode())


def rest_write(trial: Trial, count: int = REST_RECORDS) -> None:
    """Each request is about as large as a batch of kcat."""
    fitting = REST_BYTES // (trial.shape.note_bytes * 3 // 2 + 70)
    for batch in itertools.batched(trial.records, min(count, fitting), strict=False):
        trial.site.rest("POST", f"/topics/{trial.name}", {"records": [
            {"value": json.loads(value)} | ({"key": key.decode()} if key else {}) for key, value in batch]})


def produce(site: Site, leader: str, topic: str, batch: Sequence[bytes]) -> None:
    site.ask_at(leader, "Produce", 7, acks=-1, timeout_ms=TIMEOUT_MS,
                topics=[{"name": topic, "partitions": [{"index": 0, "records": recent_batch(batch)}]}])


def raw_write(trial: Trial, count: int) -> None:
    leader = topics.leader_address(trial.site.bootstrap, trial.name)
    for batch in itertools.batched(values(trial), count, strict=False):
        produce(trial.site, leader, trial.name, batch)


def new_topic(trial: Trial) -> None:
    trial.site.create_topics([trial.name], trial.shape.partitions)


def writes(action: Action, prepare: Action = new_topic) -> Side:
    """The action writes the trial's records to the topic of its name."""
    def side(trial: Trial) -> None:
        prepare(trial)
        with trial.timed():
            action(trial)
        expect_stored(trial, trial.name)

    return side


KCAT_WRITES = writes(lambda t: kcat_write(t, t.name))
WRITERS = {"kcat": KCAT_WRITES, "cli": writes(lambda t: cli_write(t, t.name)), "rest": writes(rest_write)}


# -- reading --


def filled(trial: Trial) -> list[str]:
    new_topic(trial)
    kcat_write(trial, trial.name)
    return [trial.name]


def rest_read(trial: Trial) -> list[bytes]:
    found = []
    for end in trial.site.offsets([trial.subject]):
        offset = 0
        while offset < end["offset"]:
            page = trial.site.rest("GET", f"/topics/{trial.subject}/partitions/{end['index']}/records?offset={offset}")
            found += [compact(record["value"]) for record in page]
            offset = page[-1]["offset"] + 1
    return found


def console_read(trial: Trial, topic: str, **query: object) -> list[bytes]:
    found = record_search.search(trial.site, topic=topic, **query)
    return [(record["decoded"]["value"].get("text") or record["value"]).encode() for record in found]


def kcat_read(trial: Trial, options: str = "") -> list[bytes]:
    return trial.site.kcat(f"-C {options} -t", trial.subject, "-c", trial.size).splitlines()


def cli_read(trial: Trial, options: str = "") -> list[bytes]:
    return trial.site.cli(f"consume {options}", trial.subject).splitlines()


def finds(action: Callable[[Trial], list[bytes]], text: bytes = b"", member: str = "") -> Side:
    """The action returns the values that contain `text`, or JSON objects with each in that `member`."""
    def side(trial: Trial) -> None:
        with trial.timed():
            found = action(trial)
        found = [json.loads(line)[member].encode() for line in found] if member else found
        expect("records", sorted(found), sorted(value for value in values(trial) if text in value))

    return side


KCAT_READS = finds(kcat_read)
READERS = {"kcat": KCAT_READS, "cli": finds(cli_read), "rest": finds(rest_read)}


# -- following --


def beside_idle_leaders(count: int, read: Callable[[Trial], bytes], is_shared: bool = False) -> Side:
    """All records are in one partition, and each further partition has another leader."""
    def side(trial: Trial) -> None:
        trial.site.cli("topic create --wait", trial.name, *(f"--place={place}" for place in PLACES[:count + 1]))
        kcat_write(trial, trial.name, "-p 0")
        if is_shared:
            trial.site.cli("group reset --share --to beginning --yes", trial.name, trial.name)
        with trial.timed():
            found = read(trial)
        expect_values(trial, found.splitlines())

    return side


def follow(trial: Trial) -> bytes:
    return trial.site.cli("consume --follow", trial.name, "--count", trial.size)


def share(trial: Trial) -> bytes:
    return trial.site.cli("consume", trial.name, "--share", trial.name, "--count", trial.size)


class Follower:
    """A program that follows a new topic with three leaders, and has printed its first record."""

    def __init__(self, site: Site, stack: contextlib.ExitStack, command: Sequence[str]) -> None:
        self.site, [self.topic] = site, new_names(1)
        site.cli("topic create --wait", self.topic, *(f"--place={place}" for place in PLACES))
        self.leader = topics.leader_address(site.bootstrap, self.topic)
        self.process = stack.enter_context(subprocess.Popen(
            site.command(*command, self.topic), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, env=site.environment))
        stack.callback(self.process.kill)
        self.delay_s(b"first")

    def delay_s(self, value: bytes) -> float:
        """From sending a new record until the program has printed it."""
        assert self.process.stdout
        sent = time.monotonic()
        produce(self.site, self.leader, self.topic, [value])
        if not select.select([self.process.stdout], [], [], topics.TIMEOUT_S)[0]:
            raise ClusterError(f"the reader of {self.topic} printed nothing")
        delay_s = time.monotonic() - sent
        expect("record", self.process.stdout.readline(), value + b"\n")
        return delay_s


def delays(command: str, is_quiet: bool = False) -> Side:
    """Its wall time is the median delay. If the topics are quiet first, the size is the seconds of that."""
    def side(trial: Trial) -> None:
        with contextlib.ExitStack() as stack:
            count = QUIET_FOLLOWERS if is_quiet else 1
            followers = [Follower(trial.site, stack, command.split()) for _ in range(count)]
            time.sleep(trial.size * is_quiet)
            found = []
            with trial.timed():
                for follower, value in zip(followers * (1 if is_quiet else trial.size), itertools.cycle(values(trial))):
                    time.sleep(FOLLOW_PAUSE_S)
                    found.append(follower.delay_s(value))
        assert trial.cost
        trial.cost = trial.cost._replace(wall=statistics.median(found))

    return side


KCAT_FOLLOWS = delays("kcat -C -u -t")
FEATURES = (
    Feature("write", 10_000, "records", WRITERS | {"cli-json": writes(cli_write_json)}),
    Feature("write-keyed", 20_000, "records", WRITERS, KEYED),
    Feature("write-large", 20, "records", WRITERS, LARGE),
    Feature("write-zstd", 5000, "records", shape=SPREAD, sides={
        "kcat": writes(lambda t: kcat_write(t, t.name, "-z zstd")),
        "cli": writes(lambda t: cli_write(t, t.name, "--compression zstd"))}),
    Feature("write-singly", 30, "requests", {
        "kafka": writes(lambda t: raw_write(t, 1)),
        "rest": writes(lambda t: rest_write(t, 1)),
        "console": writes(lambda t: [t.site.call("record/produce", topic=t.name, value=v.decode()) for v in values(t)]),
    }),
    Feature("read", 10_000, "records", shape=SPREAD, prepare=filled, sides=READERS | {
        "cli-group": finds(lambda t: cli_read(t, f"--group {t.name} --from beginning"))}),
    Feature("read-large", 20, "records", READERS, LARGE, filled),
    Feature("read-json", 10_000, "records", shape=SPREAD, prepare=filled, sides={
        "kcat": finds(lambda t: kcat_read(t, "-J"), member="payload"),
        "cli": finds(lambda t: cli_read(t, "-o json"), member="value")}),
    Feature("browse", 200, "records", shape=SPREAD, prepare=filled, sides={
        "kcat": KCAT_READS, "console": finds(lambda t: console_read(t, t.subject))}),
    Feature("search", 10_000, "records", shape=SPREAD, prepare=filled, sides={
        "kcat": KCAT_READS,
        "cli": finds(lambda t: cli_read(t, "--grep wanted"), b"wanted"),
        "cli-regex": finds(lambda t: cli_read(t, "--grep-regex w[a-z]+ted"), b"wanted"),
        "cli-field": finds(lambda t: cli_read(t, "--grep-field customer=wanted"), b"wanted"),
        "console": finds(lambda t: console_read(t, t.subject, filter={"grep": "wanted"}), b"wanted")}),
    Feature("follow-idle", 3000, "records", shape=KIB, sides={
        "cli-alone": beside_idle_leaders(0, follow), "cli": beside_idle_leaders(2, follow),
        "kcat": beside_idle_leaders(2, lambda t: t.site.kcat("-C -t", t.name, "-c", t.size))}),
    Feature("share-idle", 2000, "jobs", shape=KIB, sides={
        "cli-alone": beside_idle_leaders(0, share, is_shared=True),
        "cli": beside_idle_leaders(2, share, is_shared=True)}),
    Feature("follow-delay", 5, "records", {"kcat": KCAT_FOLLOWS, "cli": delays("flotilla consume --follow")}),
    Feature("follow-quiet", 6, "quiet seconds", {
        "kcat-busy": KCAT_FOLLOWS, "cli": delays("flotilla consume --follow", is_quiet=True)}),
)
