#!/usr/bin/env python3
"""Scripted heartbeats of streams groups. Run as a program, it records Apache Kafka's answers in
tests/golden/kafka/streams.answers, with which tests/integration/protocol/test_streams_answers.py compares Flotilla's.

    streams_answers.py      needs Java and Maven, and takes about a minute
"""

import json
import sys
import tempfile
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from cluster import eventually  # noqa: E402
from servers.apache_kafka import ApacheKafka  # noqa: E402
from streams_wire import (  # noqa: E402
    Fields,
    Member,
    configure,
    create_topic,
    partition_count,
    settle,
    subtopology,
    task_lists,
)
from wire import ROOT, Connection  # noqa: E402

RECORDED = ROOT / "tests/golden/kafka/streams.answers"
Answers = Iterator[tuple[str, Any]]
PLAIN = [subtopology("0", "four")]


def error(member: Member, **fields: Any) -> int:
    return member.send(**fields)["error_code"]


def counts(*members: Member) -> list[list[int]]:
    return [[len(tasks) for tasks in member.tasks.values()] for member in members]


def running(c: Connection, group: str, topology: list[Fields] = PLAIN, **metadata: Any) -> Member:
    configure(c, group)
    member = Member(c, group, "a", topology, **metadata)
    settle(member)
    return member


def requests(c: Connection, group: str) -> Answers:
    joins: dict[str, Fields] = {
        "no topology": {"topology": None},
        "no rebalance timeout": {"rebalance_timeout_ms": -1},
        "no group id": {"group_id": ""},
        "no member id": {"member_id": ""},
        "empty instance id": {"instance_id": ""},
        "empty rack": {"rack_id": ""},
        "join with tasks": task_lists({"active": ["0_0"]}),
        "one null list": {"warmup_tasks": None},
        "epoch -3": {"member_epoch": -3},
        "epoch -2 without instance": {"member_epoch": -2},
        "unknown group": {"member_epoch": 5},
    }
    for name, fields in joins.items():
        yield name, error(Member(c, group, "a", PLAIN), **fields)
    a = running(c, group)
    yield "later topology", error(a, topology=a.join["topology"])
    yield "later null list", error(a, standby_tasks=None)
    yield "unknown member", error(a, member_id="b")
    yield "unknown member leaves", error(a, member_id="b", member_epoch=-1)
    yield "future epoch", error(a, member_epoch=a.epoch + 1)
    yield "unknown subtopology", error(a, **task_lists({"active": ["9_0"]}))
    yield "unknown partition", error(a, **task_lists({"active": ["0_9"]}))
    a.beat()
    for a.version in (0, 1):
        yield f"idle v{a.version}", {key: value for key, value in a.beat().items() if not key.endswith("epoch")}
    yield (
        "description update",
        c.ask("StreamsGroupTopologyDescriptionUpdate", 0, group_id=group, member_id="a")["error_code"],
    )
    yield "leave", a.beat(member_epoch=-1)


def topologies(c: Connection, group: str) -> Answers:
    for name, topology in {
        "pattern": [subtopology("0", source_topic_regex=["f.*"])],
        "invalid name": [subtopology("0", "a b")],
        "offsets topic": [subtopology("0", "__consumer_offsets")],
        "changelog with a count": [subtopology("0", "four", state_changelog_topics=[{"name": "x", "partitions": 4}])],
        "no writer": [subtopology("0", reads=["x"])],
        "repeated id": PLAIN * 2,
        "copartition index": [subtopology("0", "four", copartition_groups=[{"source_topics": [1]}])],
        "cycle": [subtopology("0", reads=["x"], writes=["y"]), subtopology("1", reads=["y"], writes=["x"])],
        "no subtopology": [],
    }.items():
        yield name, error(Member(c, f"{group} {name}", "a", topology))
    a, b = running(c, group), Member(c, group, "b", [subtopology("0", "two")])
    yield "changed with members", error(b)
    a.beat(member_epoch=-1)
    yield "changed when empty", error(b)


def partitions(c: Connection, group: str) -> Answers:
    joined = [{"source_topics": [0], "repartition_source_topics": [0]}]
    for name, topology in {
        "widest": [subtopology("0", "two", "four", writes=["w"]), subtopology("1", reads=["w"], logs=["w-log"])],
        "declared": [
            subtopology("0", "four", writes=["d"]),
            subtopology("1", logs=["d-log"], repartition_source_topics=[{"name": "d", "partitions": 3}]),
        ],
        "joined": [
            subtopology("0", "four", writes=["j1"]),
            subtopology("1", "two", reads=["j1"], writes=["j2"], logs=["j-log"], copartition_groups=joined),
            subtopology("2", reads=["j2"]),
        ],
        "only repartitions": [
            subtopology("0", "two", writes=["r1"]),
            subtopology("1", "four", writes=["r2"]),
            subtopology("2", reads=["r1", "r2"], copartition_groups=[{"repartition_source_topics": [0, 1]}]),
        ],
        "foreign key": [
            subtopology("0", "two", reads=["f1"], writes=["f2", "f3"], copartition_groups=joined),
            subtopology("1", "four", reads=["f2"], writes=["f1"], copartition_groups=joined),
            subtopology("2", reads=["f3"]),
        ],
    }.items():
        a = running(c, f"{group} {name}", topology)
        internal = [t["name"] for s in topology for t in s["repartition_source_topics"] + s["state_changelog_topics"]]
        yield name, [counts(a), {t: eventually(f"{t} has leaders", partial(partition_count, c, t)) for t in internal}]


def statuses(c: Connection, group: str) -> Answers:
    for name, one in {
        "missing source": subtopology("0", "absent"),
        "unequal sources": subtopology("0", "two", "four", copartition_groups=[{"source_topics": [0, 1]}]),
        "narrow changelog": subtopology("0", "four", logs=["two"]),
        "too many replicas": subtopology("0", "four", state_changelog_topics=[{"name": "x", "replication_factor": 5}]),
    }.items():
        configure(c, name)
        a = Member(c, name, "a", [one])
        a.beat()
        yield name, [sorted(a.statuses.keys() - {5}), counts(a), a.describe()["state"]]
    a = running(c, group, [subtopology("0", create_topic(c, "grows", 1), logs=["grows-log"])])
    c.ask("CreatePartitions", 3, topics=[{"name": "grows", "count": 2, "assignments": None}], timeout_ms=60_000)
    a.await_status(2)
    yield "grown source", a.describe()["state"]
    configure(c, "tags", rack_aware_assignment_tags="zone")
    for version in (0, 1):
        b = Member(c, "tags", f"b{version}", PLAIN, version)
        b.beat()
        yield f"missing tag v{version}", 6 in b.statuses


def reconciliation(c: Connection, group: str) -> Answers:
    a, b = running(c, group), Member(c, group, "b", PLAIN)
    first = a.epoch
    b.beat()
    while len(a.tasks["active"]) == 4:
        a.beat()
    b.beat()
    yield "revoking", [counts(a, b), a.epoch - first, a.describe()["state"]]
    a.beat()
    yield "revoked", a.epoch - first
    b.send()
    b.beat()
    yield "lost response", counts(b)
    kept = int(a.tasks["active"][0][2:])
    moved = min(p for p in range(4) if f"0_{p}" not in a.tasks["active"])
    yield "previous epoch", error(a, member_epoch=first)
    yield "previous epoch with a moved task", error(a, member_epoch=first, **task_lists({"active": [f"0_{moved}"]}))
    for name, epoch in {"old": first, "current": a.epoch, "future": a.epoch + 1}.items():
        yield f"commit, {name} epoch", [a.commit("four", p, generation_id_or_member_epoch=epoch) for p in (kept, moved)]
        asked = {"group_id": group, "member_id": "a", "member_epoch": epoch, "topics": None}
        yield f"fetch, {name} epoch", c.ask("OffsetFetch", 9, groups=[asked])["groups"][0]["error_code"]
    yield "commit without a member", a.commit("four", 0, member_id="", generation_id_or_member_epoch=-1)


def standbys(c: Connection, group: str) -> Answers:
    topology = [subtopology("0", "four", logs=["standby-log"])]
    configure(c, group, num_standby_replicas=1)
    a, b = (Member(c, group, name, topology, 0, user_endpoint={"host": name, "port": 1}) for name in "ab")
    settle(a)
    yield "alone", counts(a)
    settle(a, b)
    yield "two processes", counts(a, b)
    yield "endpoints", sorted([row["user_endpoint"]["host"], len(row["active_partitions"][0]["partitions"]),
                               len(row["standby_partitions"][0]["partitions"])] for row in a.endpoints)
    a, b = running(c, "scale", topology), Member(c, "scale", "b", topology)
    settle(a, b)
    yield "scale out", counts(a, b)


def static_members(c: Connection, group: str) -> Answers:
    a = running(c, group, instance_id="i")
    epoch = a.epoch
    b = Member(c, group, "b", PLAIN, instance_id="i", process_id="process-a")
    yield "second join", error(b)
    yield "temporary leave", a.send(member_epoch=-2)["member_epoch"]
    b.beat()
    yield "return", [counts(b), b.describe()["epoch"] - epoch]
    yield "replaced", error(a)
    b.beat(member_epoch=-2)
    Member(c, group, "c", PLAIN, instance_id="i").beat()
    yield "return in another process", b.describe()["epoch"] - epoch


def shutdown(c: Connection, group: str) -> Answers:
    a, b, late, later = running(c, group), *(Member(c, group, name, PLAIN) for name in "bcd")
    settle(a, b)
    a.beat(member_epoch=-1, shutdown_application=True)
    yield "member and newcomer", [member.beat() and 4 in member.statuses for member in (b, late)]
    b.beat(member_epoch=-1)
    yield "only the newcomer is left", late.beat() and 4 in late.statuses
    late.beat(member_epoch=-1)
    yield "after all have left", later.beat() and 4 in later.statuses


def administration(c: Connection, group: str) -> Answers:
    def listed() -> list[Fields]:
        return [row for row in c.ask("ListGroups", 5)["groups"] if row["group_id"] == group]

    def join_classic() -> Fields:
        return c.ask("JoinGroup", 3, group_id=group, session_timeout_ms=60_000, rebalance_timeout_ms=60_000,
                     protocol_type="other", protocols=[{"name": "stream"}])

    def join_consumer() -> int:
        return c.ask("ConsumerGroupHeartbeat", 1, group_id=group, member_id="x", rebalance_timeout_ms=1000,
                     subscribed_topic_names=["four"], topic_partitions=[])["error_code"]

    def delete() -> int:
        return c.ask("DeleteGroups", 2, groups_names=[group])["results"][0]["error_code"]

    topology = [subtopology("0", "two", writes=["admin"]), subtopology("1", reads=["admin"], logs=["admin-log"])]
    a = running(c, group, topology)
    a.commit("two", 0, 7)
    described = c.ask("StreamsGroupDescribe", 1, group_ids=[group, "absent", ""], include_topology_description=True)[
        "groups"
    ]
    yield (
        "describe errors",
        sorted([row["group_id"], row["error_code"], row["topology_description_status"]] for row in described),
    )
    yield "topology", a.describe()["topology"]
    yield "member", {key: value for key, value in a.describe()["members"][0].items() if key != "member_epoch"}
    yield "listed", listed()
    yield "other describes", [c.ask("ConsumerGroupDescribe", 1, group_ids=[group])["groups"][0]["error_code"],
                              c.ask("DescribeGroups", 6, groups=[group])["groups"][0]["error_code"]]
    topics = [{"name": name, "partitions": [{"partition_index": 0}]} for name in ("two", "admin", "four")]
    yield "delete offsets", {t["name"]: t["partitions"][0]["error_code"]
                             for t in c.ask("OffsetDelete", 0, group_id=group, topics=topics)["topics"]}
    yield "with members", [join_classic()["error_code"], join_consumer(), delete()]
    a.beat(member_epoch=-1)
    yield "empty", [listed(), join_consumer()]
    classic = join_classic()
    yield "to classic", [classic["error_code"], listed()[0]["group_type"], error(a, member_epoch=0)]
    c.ask("LeaveGroup", 1, group_id=group, member_id=classic["member_id"])
    a.beat(member_epoch=0)
    fetched = c.ask("OffsetFetch", 7, group_id=group, topics=None)["topics"]
    yield "and back", [listed()[0]["group_type"], fetched[0]["partitions"][0]["committed_offset"]]
    a.beat(member_epoch=-1)
    yield "deleted", [delete(), listed()]


SCRIPTS = (
    requests,
    topologies,
    partitions,
    statuses,
    reconciliation,
    standbys,
    static_members,
    shutdown,
    administration,
)


def answers_of(address: str, script: Callable[[Connection, str], Answers]) -> dict[str, Any]:
    with Connection(address, seconds=120) as c:
        create_topic(c, "two", 2)
        create_topic(c, "four", 4)
        return {f"{script.__name__}/{name}": answer for name, answer in script(c, script.__name__)}


def main() -> None:
    with (
        tempfile.TemporaryDirectory() as directory,
        ApacheKafka(directory, settings={"offsets.topic.num.partitions": 1}) as kafka,
    ):
        lines = [
            f"{name}\t{json.dumps(answer)}\n"
            for s in SCRIPTS
            for name, answer in answers_of(kafka.bootstrap, s).items()
        ]
    RECORDED.write_text("# Apache Kafka 4.4.0. Written by tests/clients/streams_answers.py.\n" + "".join(lines))


if __name__ == "__main__":
    main()
