"""Questions for answers.py that are sent back to back on one connection. Case names begin with "pipelined_".

Each request must observe the effects of all earlier requests on its connection.
"""

from typing import Any

from group_questions import coordinate
from questions import Kafka, case, one, pick, topics_of
from wire import APIS, Connection, record_batch, request_header, response_body

Request = tuple[str, int, dict[str, Any]]
REPEATS = 10


def pipeline(k: Kafka, requests: list[Request]) -> list[Any]:
    """Sends all requests in one write, then reads their responses."""
    frames = [
        request_header(APIS[api], v, i) + APIS[api].encode("request", v, fields)
        for i, (api, v, fields) in enumerate(requests)
    ]
    with Connection(k.address) as c:
        c.send_raw(b"".join(len(frame).to_bytes(4, "big") + frame for frame in frames))
        return [
            k.even(APIS[api].decode("response", v, response_body(APIS[api], v, c.receive())[1]))
            for api, v, fields in requests
            if fields.get("acks") != 0
        ]


def partition(k: Kafka, topic: str, **fields: Any) -> list[dict[str, Any]]:
    return [{"name": k.name(topic), "partitions": [fields]}]


def produce(k: Kafka, topic: str, records: bytes, acks: int = -1) -> Request:
    return "Produce", 9, {"acks": acks, "timeout_ms": 30000, "topics": partition(k, topic, index=0, records=records)}


def list_offsets(k: Kafka, topic: str, timestamp: int) -> Request:
    return "ListOffsets", 7, {"replica_id": -1, "topics": partition(k, topic, index=0, timestamp=timestamp)}


@case
def pipelined_produce_then_read(k: Kafka) -> dict[str, Any]:
    out = {}
    for acks in (-1, 1, 0):
        topic = f"behind{acks}"
        k.create(topic)
        write = produce(k, topic, record_batch(), acks)
        fetch = (
            "Fetch",
            12,
            {"max_wait_ms": 0, "max_bytes": 1 << 20, "topics": partition(k, topic, index=0, max_bytes=1 << 20)},
        )
        answers = [one(answer) for answer in pipeline(k, [write, list_offsets(k, topic, -1), write, fetch] * REPEATS)]
        out[f"acks {acks}"] = [
            answer.get("offset", answer.get("high_watermark")) for answer in answers if "base_offset" not in answer
        ]
    return out


@case
def pipelined_produce_with_recompression(k: Kafka) -> list[Any]:
    """Large batches take longer to compress than the small ones that follow them."""
    k.create("ordered", configs={"compression.type": "gzip"})
    values = [bytes(range(256)) * (400 if i % 2 == 0 else 1) for i in range(REPEATS)]
    sent = [record_batch([value], producer_id=5, producer_epoch=0, base_sequence=i) for i, value in enumerate(values)]
    return [
        pick(one(answer), "error_code", "base_offset")
        for answer in pipeline(k, [produce(k, "ordered", records) for records in sent])
    ]


@case
def pipelined_delete_records(k: Kafka) -> list[Any]:
    k.create("trimmed")
    trim = "DeleteRecords", 2, {"timeout_ms": 30000, "topics": partition(k, "trimmed", index=0, offset=-1)}
    answers = pipeline(k, [produce(k, "trimmed", record_batch()), trim, list_offsets(k, "trimmed", -2)] * REPEATS)
    return [one(answer)["offset"] for answer in answers[2::3]]


@case
def pipelined_commit_then_fetch(k: Kafka) -> list[Any]:
    coordinate(k)
    k.create("committed")
    group = k.name("pipelined")
    fetch = "OffsetFetch", 7, {"group_id": group, "topics": [{"name": k.name("committed"), "partition_indexes": [0]}]}
    requests: list[Request] = []
    for offset in range(REPEATS):
        rows = partition(k, "committed", partition_index=0, committed_offset=offset)
        requests += [("OffsetCommit", 8, {"group_id": group, "topics": rows}), fetch]
    requests += [("DeleteGroups", 2, {"groups_names": [group]}), fetch]
    return [one(answer)["committed_offset"] for answer in pipeline(k, requests)[1::2]]


@case
def pipelined_topic_changes(k: Kafka) -> list[Any]:
    name = k.name("recreated")
    create = (
        "CreateTopics",
        7,
        {"timeout_ms": 30000, "topics": [{"name": name, "num_partitions": 1, "replication_factor": 1}]},
    )
    grow = "CreatePartitions", 3, {"timeout_ms": 30000, "topics": [{"name": name, "count": 2, "assignments": None}]}
    delete = "DeleteTopics", 5, {"timeout_ms": 30000, "topic_names": [name]}
    return [
        topics_of(answer)[0][1]
        for answer in pipeline(k, [create, create, grow, grow, delete, delete, create, grow, delete])
    ]
