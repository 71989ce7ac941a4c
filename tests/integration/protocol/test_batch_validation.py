"""A default topic stores only batches that a consumer can read, and stores all that real producers send."""

import subprocess

import pytest
from odd_batches import MALFORMED, UNUSUAL
from wire import Connection

INVALID_RECORD = 87
MIB = 1 << 20


def kcat(cluster, *words, **more):
    command = ["kcat", "-b", cluster["broker1"].address("kafka"), *map(str, words)]
    return subprocess.run(command, capture_output=True, check=True, timeout=120, **more).stdout


def create(cluster, topic):
    cluster.flotilla("topic", "create", topic, "--partitions", 1, "--wait")


def errors_of(cluster, topic, batches):
    with Connection(cluster["broker1"].address("kafka")) as c:

        def produce(batch):
            topics = [{"name": topic, "partitions": [{"index": 0, "records": batch}]}]
            return c.ask("Produce", 9, acks=-1, timeout_ms=60000, topics=topics)["topics"][0]["partitions"][0]

        return {what: produce(batch)["error_code"] for what, batch in batches.items()}


def test_malformed_batches_are_rejected_and_block_no_consumer(shared_cluster):
    create(shared_cluster, "malformed")
    assert errors_of(shared_cluster, "malformed", MALFORMED) == dict.fromkeys(MALFORMED, INVALID_RECORD)
    kcat(shared_cluster, "-P", "-t", "malformed", input=b"good\n")
    assert kcat(shared_cluster, "-C", "-t", "malformed", "-e", "-f", "%o %s") == b"0 good"


def test_unusual_batches_are_stored_and_read(shared_cluster):
    shared_cluster.flotilla("topic", "create", "unusual", "--partitions", 1, "--config", "retention.ms=-1", "--wait")
    assert errors_of(shared_cluster, "unusual", UNUSUAL) == dict.fromkeys(UNUSUAL, 0)
    assert kcat(shared_cluster, "-C", "-t", "unusual", "-e").split() == [b"odd"] * 2 * len(UNUSUAL)


@pytest.mark.parametrize("codec", ["gzip", "snappy", "lz4", "zstd"])
def test_many_small_compressed_batches_of_one_connection_keep_their_order(shared_cluster, codec):
    create(shared_cluster, codec)
    lines = b"".join(b"%d %s\n" % (i, b"x" * (i % 300)) for i in range(3000))
    kcat(shared_cluster, "-P", "-t", codec, "-z", codec, "-X", "batch.num.messages=2", input=lines)
    assert kcat(shared_cluster, "-C", "-t", codec, "-e") == lines


@pytest.mark.parametrize("codec", ["gzip", "lz4", "zstd"])
def test_a_record_that_decompresses_to_70_mib_needs_a_topic_for_large_batches(shared_cluster, tmp_path, codec):
    topic, value = f"zeros-{codec}", tmp_path / "value"
    create(shared_cluster, topic)
    value.write_bytes(bytes(70 * MIB))
    produce = ["-P", "-z", codec, "-X", f"message.max.bytes={80 * MIB}", value]
    with pytest.raises(subprocess.CalledProcessError) as refusal:
        kcat(shared_cluster, "-t", topic, *produce)
    assert b"too large" in refusal.value.stderr
    topic += "-large"
    shared_cluster.flotilla("topic", "create", topic, "-p", 1, "--config", f"max.message.bytes={3 * MIB}", "--wait")
    kcat(shared_cluster, "-t", topic, *produce)
    read = kcat(shared_cluster, "-C", "-t", topic, "-e", "-f", "%S", "-X", f"receive.message.max.bytes={200 * MIB}")
    assert int(read) == 70 * MIB
