"""Questions for answers.py about share groups. Case names begin with "share_"."""

import base64
import uuid
from typing import Any

from cluster import eventually
from questions import Kafka, case
from txn_wire import PATIENCE_S, find_coordinator
from wire import Connection, recent_batch

Answers = dict[str, Any]
GROUP_CONFIG = 32
ACCEPT, RELEASE, REJECT, RENEW = 1, 2, 3, 4
RETRIABLE = (14, 15, 16)
# The number of rebalances differs, and so does the first leader epoch.
UNCOMPARED = ("member_epoch", "epoch", "assignment_epoch", "leader_epoch", "current_leader", "client_host")


def plain(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: plain(item) for key, item in value.items() if key not in UNCOMPARED}
    return [plain(item) for item in value] if isinstance(value, list) else value


def raw(k: Kafka, api: str, version: int, **fields: Any) -> Answers:
    def served() -> Answers | None:
        with Connection(k.address, seconds=PATIENCE_S) as connection:
            response: Answers = connection.ask(api, version, **fields)
        return None if response.get("error_code") in RETRIABLE else response

    response: Answers = eventually(f"{api} is served", served, PATIENCE_S)
    return response


def ask(k: Kafka, api: str, version: int, **fields: Any) -> Any:
    return plain(k.even(raw(k, api, version, **fields)))


def member_id(number: int) -> str:
    """Kafka's share sessions need the text form of a UUID."""
    return base64.urlsafe_b64encode(uuid.UUID(int=number + 100).bytes).decode().rstrip("=")


def begin(k: Kafka, name: str, partitions: int = 1) -> str:
    """Creates a topic with five records in partition 0, and returns its name, which is also the group's."""
    k.create(name, partitions)
    find_coordinator(k.address, k.name(name), 0)
    assert k.produce(name, recent_batch([b"v"] * 5))["error_code"] == 0
    return k.name(name)


def beat(k: Kafka, group: str, epoch: int, member: str = member_id(1), **more: Any) -> Answers:
    return raw(k, "ShareGroupHeartbeat", 1, group_id=group, member_id=member, member_epoch=epoch, **more)


def join(k: Kafka, group: str) -> Answers:
    """Kafka assigns nothing until the partitions are initialized."""

    def assigned() -> Answers | None:
        response = beat(k, group, 0, subscribed_topic_names=[group])
        return response if response["assignment"]["topic_partitions"] else None

    response: Answers = eventually("the member gets its partitions", assigned, PATIENCE_S)
    for topic in response["assignment"]["topic_partitions"]:
        topic["partitions"].sort()
    return response


def offsets(k: Kafka, group: str, topics: Any, version: int = 1) -> Any:
    return ask(k, "DescribeShareGroupOffsets", version, groups=[{"group_id": group, "topics": topics}])["groups"]


def reset(k: Kafka, group: str, topic: str, partition: int, offset: int) -> Any:
    wanted = [{"name": topic, "partitions": [{"index": partition, "start_offset": offset}]}]
    return ask(k, "AlterShareGroupOffsets", 0, group_id=group, topics=wanted)


def delete_offsets(k: Kafka, group: str, topic: str) -> Any:
    return ask(k, "DeleteShareGroupOffsets", 0, group_id=group, topics=[{"name": topic}])


def describe(k: Kafka, group: str) -> Any:
    groups = ask(k, "ShareGroupDescribe", 1, group_ids=[group])["groups"]
    for member in groups[0]["members"]:
        for topic in member["assignment"]["topic_partitions"]:
            topic["partitions"].sort()
    return groups


def listed(k: Kafka, group: str, **filters: Any) -> Any:
    return [row for row in ask(k, "ListGroups", 5, **filters)["groups"] if k.name(row["group_id"]) == group]


@case
def share_membership(k: Kafka) -> Answers:
    group = begin(k, "members", 2)
    topics = {"subscribed_topic_names": [group]}
    out = {
        "unknown group": beat(k, group, 1)["error_code"],
        "describe unknown": describe(k, group),
        "describe no id": describe(k, ""),
        "no group id": beat(k, "", 0, **topics)["error_code"],
        "no member id": beat(k, group, 0, "", **topics)["error_code"],
        "no topics": [beat(k, group, 0, subscribed_topic_names=names)["error_code"] for names in (None, [])],
        "empty rack": beat(k, group, 0, rack_id="", **topics)["error_code"],
        "epoch -2": beat(k, group, -2)["error_code"],
    }
    joined = join(k, group)
    epoch = joined["member_epoch"]
    return out | {
        "joined": plain(k.even(joined)),
        "steady": plain(k.even(beat(k, group, epoch))),
        "future epoch": beat(k, group, epoch + 9)["error_code"],
        "unknown member": [beat(k, group, e, member_id(2))["error_code"] for e in (1, -1)],
        "described": describe(k, group),
        "listed": [
            listed(k, group),
            listed(k, group, types_filter=["Share"]),
            listed(k, group, types_filter=["classic"]),
        ],
        "left": k.even(beat(k, group, -1)),
        "described empty": describe(k, group),
    }


@case
def share_offsets(k: Kafka) -> Answers:
    group = begin(k, "shareoffsets")
    named, missing = ([{"name": name, "partitions": [0]}] for name in (group, k.name("missing")))
    out = {
        "unknown group, all": offsets(k, group, None),
        "unknown group, named": offsets(k, group, named),
        "unknown group, deleted": delete_offsets(k, group, group)["error_code"],
        "reset creates": reset(k, group, group, 0, 2),
        "all": [offsets(k, group, None, version) for version in (0, 1)],
        "unknown topic": offsets(k, group, missing),
        "reset unknown topic": reset(k, group, k.name("missing"), 0, 0),
        "reset unknown partition": reset(k, group, group, 1, 0),
        "no group id": [reset(k, "", group, 0, 0)["error_code"], delete_offsets(k, "", group)["error_code"]],
    }
    join(k, group)
    out["with a member"] = [
        reset(k, group, group, 0, 0)["error_code"],
        delete_offsets(k, group, group)["error_code"],
        ask(k, "DeleteGroups", 2, groups_names=[group])["results"],
    ]
    beat(k, group, -1)
    return out | {
        "delete unknown topic": delete_offsets(k, group, k.name("missing")),
        "deleted": delete_offsets(k, group, group),
        "deleted again": delete_offsets(k, group, group),
        "all after deletion": offsets(k, group, None),
        "group deleted": ask(k, "DeleteGroups", 2, groups_names=[group])["results"],
        "described after deletion": describe(k, group),
    }


@case
def share_other_protocols(k: Kafka) -> Answers:
    share, other = begin(k, "taken"), k.name("taken-by-consumers")
    partition = [
        {"name": share, "partitions": [{"partition_index": 0, "committed_offset": 1, "committed_metadata": ""}]}
    ]
    classic = {"session_timeout_ms": 30000, "protocol_type": "consumer", "protocols": [{"name": "range"}]}
    consumer = {
        "member_id": "m",
        "rebalance_timeout_ms": 1000,
        "subscribed_topic_names": [share],
        "topic_partitions": [],
    }
    join(k, share)
    find_coordinator(k.address, other, 0)
    return {
        "OffsetCommit": [ask(k, "OffsetCommit", v, group_id=share, topics=partition) for v in (8, 9)],
        "OffsetFetch": ask(k, "OffsetFetch", 8, groups=[{"group_id": share, "topics": None}]),
        "OffsetDelete": ask(k, "OffsetDelete", 0, group_id=share, topics=[])["error_code"],
        "JoinGroup": ask(k, "JoinGroup", 9, group_id=share, **classic)["error_code"],
        "Heartbeat": ask(k, "Heartbeat", 4, group_id=share, member_id="m", generation_id=1)["error_code"],
        "ConsumerGroupHeartbeat": ask(k, "ConsumerGroupHeartbeat", 1, group_id=share, **consumer)["error_code"],
        "ConsumerGroupDescribe": ask(k, "ConsumerGroupDescribe", 1, group_ids=[share])["groups"][0]["error_code"],
        "DescribeGroups": ask(k, "DescribeGroups", 6, groups=[share])["groups"][0]["error_code"],
        "a consumer group": ask(k, "OffsetCommit", 8, group_id=other, topics=partition),
        "ShareGroupHeartbeat": beat(k, other, 0, subscribed_topic_names=[share])["error_code"],
        "ShareGroupDescribe": describe(k, other),
        "AlterShareGroupOffsets": reset(k, other, share, 0, 0)["error_code"],
        "DeleteShareGroupOffsets": delete_offsets(k, other, share)["error_code"],
    }


class Session:
    """A member's share session for partition 0 of the topic."""

    def __init__(self, k: Kafka, connection: Connection, name: str) -> None:
        self.k, self.connection, self.epoch = k, connection, 0
        self.topic_id, self.who = k.create(name)[0], {"group_id": k.name(name), "member_id": member_id(1)}

    def send(
        self, api: str, acknowledgements: list[tuple[int, int, int]], epoch: int | None = None, **more: Any
    ) -> Any:
        """Returns the response's error, or else the partition's errors and acquired ranges."""
        rows = [{"first_offset": first, "last_offset": last, "types": [kind]} for first, last, kind in acknowledgements]
        topics = [{"topic_id": self.topic_id, "partitions": [{"index": 0, "acknowledgements": rows}]}]
        response = self.connection.ask(
            api, 2, **self.who, session_epoch=self.epoch if epoch is None else epoch, topics=topics, **more
        )
        self.epoch += epoch is None
        if response["error_code"] or not response["topics"]:
            return response["error_code"]
        (result,) = response["topics"][0]["partitions"]
        acquired = [list(row.values()) for row in result.get("acquired", [])]
        return [result["error_code"], result.get("acknowledge_error_code", 0), acquired]

    def fetch(self) -> Any:
        """Kafka's first responses can be empty while it loads the partition's state."""

        def acquired() -> Any:
            result = self.send("ShareFetch", [], max_wait_ms=500, min_bytes=1, max_records=10, batch_size=10)
            return result if result and result[2] else None

        return eventually("records are acquired", acquired, PATIENCE_S)

    def acknowledge(self, *acknowledgements: tuple[int, int, int], **more: Any) -> Any:
        return self.send("ShareAcknowledge", list(acknowledgements), **more)


@case
def share_delivery(k: Kafka) -> Answers:
    group = begin(k, "delivery")
    reset(k, group, group, 0, 0)
    join(k, group)
    with Connection(k.address, seconds=PATIENCE_S) as connection:
        s = Session(k, connection, "delivery")
        return {
            "no session": s.acknowledge((0, 0, ACCEPT), epoch=1),
            "acknowledge at epoch 0": s.acknowledge((0, 0, ACCEPT), epoch=0),
            "open with acknowledgements": s.send("ShareFetch", [(0, 0, ACCEPT)], epoch=0, max_records=1),
            "first fetch": s.fetch(),
            "wrong epoch": s.acknowledge((0, 0, ACCEPT), epoch=99),
            "unknown type": s.acknowledge((0, 0, 9)),
            "descending": s.acknowledge((2, 2, ACCEPT), (0, 0, ACCEPT)),
            "renewed": s.acknowledge((0, 4, RENEW), is_renew_ack=True),
            "each type": s.acknowledge((0, 1, ACCEPT), (2, 2, REJECT), (3, 4, RELEASE)),
            "accepted twice": s.acknowledge((3, 3, ACCEPT)),
            "second fetch": s.fetch(),
            "closed": s.acknowledge((3, 4, ACCEPT), epoch=-1),
            "after the close": s.acknowledge((3, 4, ACCEPT)),
        }


@case
def share_settings(k: Kafka) -> Answers:
    group = k.name("settings")
    names = [
        "share.auto.offset.reset",
        "share.delivery.count.limit",
        "share.heartbeat.interval.ms",
        "share.isolation.level",
        "share.partition.max.record.locks",
        "share.record.lock.duration.ms",
        "share.renew.acknowledge.enable",
        "share.session.timeout.ms",
        "errors.deadletterqueue.copy.record.enable",
        "errors.deadletterqueue.topic.name",
    ]

    def described(*keys: str) -> Any:
        resources = [{"type": GROUP_CONFIG, "name": group, "keys": list(keys)}]
        rows = ask(k, "DescribeConfigs", 4, resources=resources)["results"][0]["configs"]
        return {row["name"]: [row["value"], row["source"], row["type"]] for row in rows}

    def altered(name: str, value: str | None, operation: int = 0) -> Any:
        resources = [
            {"type": GROUP_CONFIG, "name": group, "configs": [{"name": name, "operation": operation, "value": value}]}
        ]
        return ask(k, "IncrementalAlterConfigs", 1, resources=resources)["responses"][0]["error_code"]

    out = {"defaults": described(*names)}
    for name, value in (
        ("share.auto.offset.reset", "by_duration:PT1H"),
        ("share.auto.offset.reset", "by_duration:1h"),
        ("share.auto.offset.reset", "none"),
        ("share.isolation.level", "dirty"),
        ("share.delivery.count.limit", "0"),
        ("share.record.lock.duration.ms", "soon"),
        ("share.heartbeat.interval.ms", "50000"),
        ("errors.deadletterqueue.topic.name", "__dlq"),
        ("share.unknown", "1"),
        ("share.delivery.count.limit", "3"),
    ):
        out[f"{name}={value}"] = altered(name, value)
    out["append"] = altered("share.isolation.level", "read_committed", 2)
    eventually("the broker has the change", lambda: described(names[1])[names[1]][0] == "3", PATIENCE_S)
    return out | {"changed": described(*names)}
