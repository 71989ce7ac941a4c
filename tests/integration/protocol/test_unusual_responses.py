"""Responses that are legal, but that Kafka never gives and that real clients cannot handle."""

import subprocess

import pytest
from cluster import TestCluster, eventually
from wire import Connection, batches, crc32c, recent_batch

CONTROL = 0x20
COMPACT_AT_ONCE = [
    "cleanup.policy=compact",
    "delete.retention.ms=1",
    "segment.ms=100",
    "min.cleanable.dirty.ratio=0.01",
]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = ["brokers:log.cleaner.backoff.ms=100ms", "brokers:log.retention.check.interval.ms=100ms"]
    with TestCluster(tmp_path_factory.mktemp("unusual") / "cluster", 1, 1, settings) as started:
        yield started


@pytest.fixture
def broker(cluster):
    with Connection(cluster["broker1"].address("kafka")) as connection:
        yield connection


def kcat(cluster, *words, stdin=None):
    command = ["kcat", "-b", cluster.bootstrap, "-q", *words]
    return subprocess.run(command, input=stdin, text=True, capture_output=True, check=True, timeout=60).stdout


def fetch(broker, topic, offset, isolation_level=0, **partition):
    partitions = [{"index": 0, "fetch_offset": offset, "max_bytes": 1 << 20, **partition}]
    topics = [{"name": topic, "partitions": partitions}]
    return broker.ask("Fetch", 12, isolation_level=isolation_level, topics=topics)["topics"][0]["partitions"][0]


def fetch_batches(broker, topic, offset, **options):
    return list(batches(fetch(broker, topic, offset, **options)["records"] or b""))


def write_and_compact(cluster, broker, topic, batches_of_lines, records_left):
    """Each line is key:value, and an empty value is a tombstone. Only the first `records_left` survive."""
    cluster.flotilla("topic", "create", topic, "--wait", *(w for s in COMPACT_AT_ONCE for w in ("--config", s)))
    for lines in batches_of_lines:
        kcat(cluster, "-P", "-t", topic, "-K:", "-Z", "-X", "linger.ms=200", stdin=lines)

    def is_compacted():
        return all(b["count"] == 0 or b["attributes"] & CONTROL for b in fetch_batches(broker, topic, records_left))

    eventually(f"{topic} is compacted to {records_left} records", is_compacted, seconds=90)


@pytest.mark.parametrize(
    ("topic", "written", "left"),
    [
        ("tail-gone", ["a:1\nb:2\nc:3\n", "d:4\nd:5\nd:\n"], "a b c "),
        ("all-gone", ["d:1\nd:2\nd:3\nd:4\nd:5\nd:\n"], ""),
    ],
)
def test_consumers_reach_the_end_of_a_log_whose_last_batch_is_empty(cluster, broker, topic, written, left):
    kept, end = len(left.split()), 6
    write_and_compact(cluster, broker, topic, written, kept)

    for offset in range(end):
        found = fetch_batches(broker, topic, offset, isolation_level=offset % 2)
        assert found
        assert all(b["count"] > 0 for b in found)
    for offset in range(kept, end):
        data = fetch(broker, topic, offset, max_bytes=1)["records"]
        [gap] = batches(data)
        assert (gap["base_offset"], gap["count"], gap["attributes"] & CONTROL) == (offset - 1, 1, CONTROL)
        assert gap["base_offset"] + gap["last_offset_delta"] + 1 == end
        assert gap["crc"] == crc32c(data[21:])

    assert kcat(cluster, "-C", "-t", topic, "-e", "-f", "%k ", "-X", "check.crcs=true") == left
    assert len(cluster.flotilla("consume", topic).splitlines()) == kept

    kcat(cluster, "-P", "-t", topic, "-K:", stdin="e:6\n")
    assert [(b["base_offset"], b["count"]) for b in fetch_batches(broker, topic, kept)] == [(end, 1)]


def test_leader_epoch_0_is_neither_a_truncation_nor_fenced(cluster, broker):
    cluster.flotilla("topic", "create", "epoch", "--wait")
    topics = [{"name": "epoch", "partitions": [{"index": 0, "records": recent_batch([b"v"] * 10)}]}]

    def produce():
        return broker.ask("Produce", 9, acks=-1, timeout_ms=30000, topics=topics)["topics"][0]["partitions"][0]

    eventually("the records are written", lambda: produce()["error_code"] == 0)

    asked = [{"name": "epoch", "partitions": [{"index": 0, "current_leader_epoch": 0, "leader_epoch": 0}]}]
    [end] = broker.ask("OffsetForLeaderEpoch", 4, topics=asked)["topics"][0]["partitions"]
    assert (end["error_code"], end["leader_epoch"], end["end_offset"]) == (0, 0, 10)

    result = fetch(broker, "epoch", 5, current_leader_epoch=0, last_fetched_epoch=0)
    assert result["error_code"] == 0
    assert [b["count"] for b in batches(result["records"])] == [10]

    asked = [{"name": "epoch", "partitions": [{"index": 0, "current_leader_epoch": 0, "timestamp": -1}]}]
    [latest] = broker.ask("ListOffsets", 4, replica_id=-1, topics=asked)["topics"][0]["partitions"]
    assert (latest["error_code"], latest["offset"]) == (0, 10)
