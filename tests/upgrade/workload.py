"""Producers and group members that send single requests, so that a test controls their state exactly."""

import struct
import uuid
from typing import Any

from cluster import TestCluster, eventually
from wire import Connection, WireError, record_batch

Fields = dict[str, Any]

UNKNOWN_TOPIC_OR_PARTITION = 3
LEADER_NOT_AVAILABLE = 5
NOT_LEADER_OR_FOLLOWER = 6
REQUEST_TIMED_OUT = 7
COORDINATOR_LOAD_IN_PROGRESS = 14
COORDINATOR_NOT_AVAILABLE = 15
NOT_COORDINATOR = 16
RETRIABLE = {
    UNKNOWN_TOPIC_OR_PARTITION,
    LEADER_NOT_AVAILABLE,
    NOT_LEADER_OR_FOLLOWER,
    REQUEST_TIMED_OUT,
    COORDINATOR_LOAD_IN_PROGRESS,
    COORDINATOR_NOT_AVAILABLE,
    NOT_COORDINATOR,
}
SESSION_TIMEOUT_MS = 30 * 60 * 1000  # the highest that brokers accept by default
# Broker settings under which neither members nor offsets expire.
GROUP_SETTINGS = (
    "brokers:offsets.topic.num.partitions=2",
    "brokers:offsets.retention.minutes=2147483647",
    "brokers:group.consumer.session.timeout.ms=1d",
)


def error_codes(value: Any) -> set[int]:
    """All error codes in a response, at any depth."""
    if isinstance(value, list):
        return set().union(*map(error_codes, value))
    if isinstance(value, dict):
        return {value.get("error_code", 0)}.union(*map(error_codes, value.values()))
    return set()


def ask(cluster: TestCluster, api: str, version: int, **fields: Any) -> Fields:
    """Sends the request to one broker after another, until a response has no retriable error."""

    def attempt() -> Fields | None:
        for broker in cluster.brokers():
            try:
                with Connection(broker.address("kafka")) as connection:
                    response = connection.ask(api, version, **fields)
            except WireError:
                continue
            if not error_codes(response) & RETRIABLE:
                return response
        return None

    return eventually(f"a broker serves {api}", attempt, seconds=90)


def ask_ok(cluster: TestCluster, api: str, version: int, **fields: Any) -> Fields:
    response = ask(cluster, api, version, **fields)
    assert error_codes(response) == {0}, response
    return response


def produce(cluster: TestCluster, topic: str, batch: bytes) -> Fields:
    """Appends to partition 0 and returns that partition's result."""
    topics = [{"name": topic, "partitions": [{"index": 0, "records": batch}]}]
    return ask(cluster, "Produce", 9, acks=-1, timeout_ms=30000, topics=topics)["topics"][0]["partitions"][0]


def new_producer_id(cluster: TestCluster) -> int:
    return ask_ok(cluster, "InitProducerId", 4, transaction_timeout_ms=60000)["producer_id"]


def idempotent_batch(producer_id: int, sequence: int) -> bytes:
    return record_batch([b"payment %d" % sequence], producer_id=producer_id, producer_epoch=0, base_sequence=sequence)


def _topic_list(topic: str) -> bytes:
    """The start of a version 0 subscription or assignment that has one topic."""
    return struct.pack(">hih", 0, 1, len(topic)) + topic.encode()


def join_classic(cluster: TestCluster, group: str, topic: str, partitions: list[int]) -> Fields:
    """Makes a stable group of the classic protocol with one member, and returns the member."""
    ask_ok(cluster, "FindCoordinator", 3, key=group)
    no_user_data = struct.pack(">i", -1)
    joined = ask_ok(
        cluster,
        "JoinGroup",
        3,
        group_id=group,
        session_timeout_ms=SESSION_TIMEOUT_MS,
        rebalance_timeout_ms=60000,
        protocol_type="consumer",
        protocols=[{"name": "range", "metadata": _topic_list(topic) + no_user_data}],
    )
    member_id, generation = joined["member_id"], joined["generation_id"]
    assignment = _topic_list(topic) + struct.pack(f">i{len(partitions)}i", len(partitions), *partitions) + no_user_data
    assignments = [{"member_id": member_id, "assignment": assignment}]
    ask_ok(
        cluster, "SyncGroup", 3, group_id=group, generation_id=generation, member_id=member_id, assignments=assignments
    )
    return {"group": group, "member_id": member_id, "epoch": generation}


def join_consumer_protocol(cluster: TestCluster, group: str, topic: str) -> Fields:
    """Makes a stable group of the consumer protocol (KIP-848) with one member, and returns the member."""
    ask_ok(cluster, "FindCoordinator", 3, key=group)
    member_id = str(uuid.uuid4())

    def heartbeat(**fields: Any) -> Fields:
        return ask_ok(cluster, "ConsumerGroupHeartbeat", 1, group_id=group, member_id=member_id, **fields)

    response = heartbeat(
        member_epoch=0, rebalance_timeout_ms=60000, subscribed_topic_names=[topic], topic_partitions=[]
    )

    def assigned() -> list[Fields]:
        nonlocal response
        if not (response["assignment"] and response["assignment"]["topic_partitions"]):
            response = heartbeat(member_epoch=response["member_epoch"])
        return response["assignment"] and response["assignment"]["topic_partitions"]

    owned = eventually(f"the member of {group} has an assignment", assigned, seconds=90)
    response = heartbeat(member_epoch=response["member_epoch"], topic_partitions=owned)
    return {"group": group, "member_id": member_id, "epoch": response["member_epoch"]}


def commit(cluster: TestCluster, member: Fields, topic: str, offsets: list[int]) -> None:
    """Commits offsets[i] for partition i."""
    partitions = [
        {"partition_index": i, "committed_offset": offset, "committed_metadata": f"note {i}"}
        for i, offset in enumerate(offsets)
    ]
    ask_ok(
        cluster,
        "OffsetCommit",
        9,
        group_id=member["group"],
        member_id=member["member_id"],
        generation_id_or_member_epoch=member["epoch"],
        topics=[{"name": topic, "partitions": partitions}],
    )
