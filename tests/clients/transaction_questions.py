"""Questions for answers.py about transactions. Case names begin with "txn_"."""

import copy
import time
from typing import Any

from cluster import eventually
from group_questions import fetched
from questions import NOBODY, Kafka, case, pick
from txn_wire import PATIENCE_S, RawProducer, find_coordinator
from wire import Connection, recent_batch

TOPIC = "txn"
Answers = dict[str, Any]


def producer(k: Kafka, name: str, timeout_ms: int = 600_000) -> RawProducer:
    k.create(TOPIC, 2)
    p = RawProducer(find_coordinator(k.address, k.name(name)), k.name(name))
    assert p.init(timeout_ms=timeout_ms) == 0
    return p


def changed(p: RawProducer, **fields: Any) -> RawProducer:
    """Another process that uses the producer's identity, or a variation of it."""
    other = copy.deepcopy(p)
    vars(other).update(fields)
    return other


def ask(k: Kafka, api: str, version: int, **fields: Any) -> Any:
    """Like k.ask, for requests that wait for replication."""
    with Connection(k.address, seconds=PATIENCE_S) as connection:
        return k.even(connection.ask(api, version, **fields))


def describe(k: Kafka, p: RawProducer) -> Answers:
    """The id's state, once no markers are being written."""

    def settled() -> Answers | None:
        row = ask(k, "DescribeTransactions", 0, transactional_ids=[p.transactional_id])["transactions"][0]
        return None if row["state"].startswith("Prepare") else row

    row = eventually("the markers are written", settled, PATIENCE_S, 0.02)
    return {**row, "producer_id": row["producer_id"] == p.producer_id, "start_time_ms": row["start_time_ms"] > 0}


def begin(k: Kafka, p: RawProducer) -> None:
    assert p.add_partition(k.name(TOPIC)) == 0


@case
def txn_init(k: Kafka) -> Answers:
    first = producer(k, "init")
    out = {"new": describe(k, first)}
    for version in range(6):
        p = RawProducer(k.address, first.transactional_id)
        out[f"version {version}"] = [p.init(version), p.epoch, p.producer_id == first.producer_id]
    for name in ("bump", "repeated bump"):
        retry = changed(p)
        out[name] = [retry.init(), retry.epoch]
    out["fenced"] = [changed(first).init(version) for version in (3, 4)]
    out["another id"] = changed(retry, producer_id=retry.producer_id + 1).init()
    out["timeouts"] = [RawProducer(k.address, k.name("x")).init(timeout_ms=ms) for ms in (0, -1, 2**31 - 1)]
    return out


@case
def txn_fencing(k: Kafka) -> Answers:
    zombie = producer(k, "fencing")
    begin(k, zombie)
    zombie.produce(k.name(TOPIC), version=9)
    find_coordinator(k.address, k.name("g"), 0)
    successor = producer(k, "fencing")
    place = {"name": k.name(TOPIC)}
    return {
        "successor": describe(k, successor),
        "AddPartitionsToTxn": [zombie.add_partition(k.name(TOPIC), version=v) for v in range(4)],
        "AddOffsetsToTxn": [zombie.add_offsets(k.name("g"), v) for v in range(5)],
        "EndTxn": [zombie.end(True, v) for v in range(6)],
        "Produce": [zombie.produce(k.name(TOPIC), partition=i, version=v) for v in (9, 12) for i in (0, 1)],
        "TxnOffsetCommit": [zombie.commit_offset(k.name("g"), place, 1, v) for v in range(6)],
    }


@case
def txn_unknown_producer(k: Kafka) -> Answers:
    p = producer(k, "known")
    strangers = {
        "unknown id": changed(p, transactional_id=k.name("unknown")),
        "wrong producer": changed(p, producer_id=2**40),
    }
    find_coordinator(k.address, k.name("g"), 0)
    out = {
        name: [s.add_partition(k.name(TOPIC)), s.add_offsets(k.name("g")), s.end(True, 3), s.end(False, 5),
               s.produce(k.name(TOPIC), version=9), s.produce(k.name(TOPIC)),
               s.commit_offset(k.name("g"), {"name": k.name(TOPIC)}, 1)]
        for name, s in strangers.items()
    }  # fmt: skip
    empty = changed(p, transactional_id="")
    return {**out, "empty id": [empty.add_partition(k.name(TOPIC)), empty.add_offsets(k.name("g")), empty.end(True)]}


@case
def txn_enrolment(k: Kafka) -> Answers:
    p = producer(k, "enrolment")
    find_coordinator(k.address, k.name("g"), 0)
    topics = [{"name": k.name(TOPIC), "partitions": [0, 7]}, {"name": k.name("none"), "partitions": [0]}]
    answer = ask(k, "AddPartitionsToTxn", 3, transactional_id=p.transactional_id, topics=topics, **p.identity())
    out = {
        "unknown partitions": sorted([t["name"], *r.values()] for t in answer["topics"] for r in t["partitions"]),
        "produce without": [p.produce(k.name(TOPIC), version=v) for v in (3, 10, 11)],
        "commit offset without": [p.commit_offset(k.name("g"), {"name": k.name(TOPIC)}, 1, v) for v in range(5)],
        "before": describe(k, p),
        "implicit": [p.produce(k.name(TOPIC), partition=1), describe(k, p)],
    }
    plain = recent_batch(base_sequence=1, **p.identity())
    out["plain batch inside"] = pick(k.produce(TOPIC, plain, partition=1), "error_code")
    p.end(False)
    return out


@case
def txn_end(k: Kafka) -> Answers:
    out: Answers = {}
    for version in (3, 5):
        for commit in (True, False):
            name = f"version {version}, {'commit' if commit else 'abort'}"
            p = producer(k, f"end-{version}-{commit}")
            out[f"{name}, empty"] = [p.end(commit, version), p.epoch, describe(k, p)["state"]]
            begin(k, p)
            before = changed(p)
            out[name] = [p.end(commit, version), p.epoch, describe(k, p)]
            retry = changed(before)
            out[f"{name}, repeated"] = [retry.end(commit, version), retry.epoch]
            out[f"{name}, opposite"] = changed(before).end(not commit, version)
            out[f"{name}, repeated in the other version"] = changed(before).end(commit, 8 - version)
    return out


@case
def txn_delayed_end(k: Kafka) -> Answers:
    p = producer(k, "delayed")
    begin(k, p)
    delayed = changed(p)
    p.end(True)
    p.produce(k.name(TOPIC))
    out = {"end": delayed.end(True), "state": describe(k, p)["state"]}
    p.end(False)
    return out


@case
def txn_timeout(k: Kafka) -> Answers:
    p = producer(k, "timeout", timeout_ms=1)
    begin(k, p)
    eventually("the transaction times out", lambda: describe(k, p)["state"] != "Ongoing", PATIENCE_S)
    out = {"state": describe(k, p), "enrol": p.add_partition(k.name(TOPIC))}
    for version in (3, 5):
        out[f"commit, version {version}"] = changed(p).end(True, version)
        out[f"abort, version {version}"] = changed(p).end(False, version)
    return {**out, "bump": [p.init(), p.epoch]}


@case
def txn_offsets(k: Kafka) -> Answers:
    p, group = producer(k, "offsets"), k.name("txn-group")
    find_coordinator(k.address, group, 0)
    by_name, by_id = {"name": k.name(TOPIC)}, {"topic_id": k.create(TOPIC)[0]}

    def seen() -> list[Any]:
        return [
            fetched(k, group, 7, wanted, require_stable=stable)
            for stable in (False, True)
            for wanted in ([(TOPIC, [0, 1])], None)
        ]

    out = {"no such group": [p.commit_offset(group, place, 1, v, generation_id_or_member_epoch=1, member_id="m")
                             for v, place in ((5, by_name), (6, by_id))],
           "unknown topic id": p.commit_offset(group, {"topic_id": NOBODY}, 1, 6)}  # fmt: skip
    for offset, commit in ((5, True), (6, False)):
        out[f"{offset} pending"] = [p.commit_offset(group, by_id, offset, 6), seen()]
        out[f"{offset} ended"] = [p.end(commit), describe(k, p)["state"], seen()]
    out["no such member"] = p.commit_offset(group, by_name, 1, generation_id_or_member_epoch=1, member_id="m")
    p.end(False)
    return out


@case
def txn_reading(k: Kafka) -> Answers:
    p = producer(k, "reading")
    k.create("txn-read")
    for commit in (True, False):
        p.produce(k.name("txn-read"))
        p.end(commit)
    p.produce(k.name("txn-read"))
    out: Answers = {}
    for level in (0, 1):
        answer = k.fetch("txn-read", 0, isolation_level=level)
        out[f"fetch {level}"] = {
            "ends": [answer["last_stable_offset"], answer["high_watermark"]],
            "aborted": [t["first_offset"] for t in answer["aborted_transactions"]],
            "attributes": [batch["attributes"] for batch in answer["records"]],
        }
        out[f"latest {level}"] = k.offsets("txn-read", -1, isolation_level=level)["offset"]
    topics = [{"name": k.name("txn-read"), "partitions": [0]}]
    (row,) = ask(k, "DescribeProducers", 0, topics=topics)["topics"][0]["partitions"][0]["producers"]
    out["producer"] = [row["producer_epoch"], row["last_sequence"], row["txn_start_offset"]]
    p.end(False)
    return out


@case
def txn_listing(k: Kafka) -> Answers:
    idle, busy = producer(k, "list-idle"), producer(k, "list-busy")
    begin(k, busy)
    time.sleep(0.01)

    def listed(version: int = 2, **filters: Any) -> list[Any]:
        answer = ask(
            k, "ListTransactions", version, **{"producer_id_filters": [idle.producer_id, busy.producer_id], **filters}
        )
        rows = sorted([t["transactional_id"], t["state"]] for t in answer["transactions"])
        return [answer["error_code"], answer["unknown_state_filters"], rows]

    out = {
        **{f"version {v}": listed(v) for v in range(3)},
        "states": listed(state_filters=["Ongoing", "Dead", "Nonsense"]),
        "only an unknown state": listed(state_filters=["ongoing"]),
        "producer": listed(producer_id_filters=[idle.producer_id]),
        "durations": [listed(duration_filter_ms=ms) for ms in (0, 3_600_000)],
        "patterns": [listed(transactional_id_pattern=p) for p in (".*-idle", "idle", "", "(")],
        "describe unknown": ask(k, "DescribeTransactions", 0, transactional_ids=[k.name("nobody"), ""]),
    }
    busy.end(False)
    return out
