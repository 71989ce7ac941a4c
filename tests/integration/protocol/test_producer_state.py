"""A broker bounds the state of idempotent producers across all of its partitions."""

import pytest
from cluster import eventually
from wire import Connection, recent_batch

PARTITIONS, PRODUCERS = 20, 1500  # 30,000 entries; a quarter of 16 MiB holds 13,800


def produce(connection, producer_id):
    """Writes the producer's first batch to every partition. The offsets, or None after any error."""
    batch = recent_batch(producer_id=producer_id, producer_epoch=0, base_sequence=0)
    topics = [{"name": "t", "partitions": [{"index": i, "records": batch} for i in range(PARTITIONS)]}]
    results = connection.ask("Produce", 9, acks=-1, timeout_ms=30000, topics=topics)["topics"][0]["partitions"]
    return None if any(r["error_code"] for r in results) else {r["base_offset"] for r in results}


@pytest.mark.full
def test_the_longest_unused_producers_are_forgotten_through_the_log(start_cluster):
    cluster = start_cluster(settings=["brokers:memory=16MiB"])
    broker = cluster["broker1"]
    cluster.flotilla("topic", "create", "t", "--partitions", PARTITIONS, "--wait")
    with Connection(broker.address("kafka"), seconds=60) as c:
        for producer_id in range(PRODUCERS):
            assert eventually("the batches are written", lambda i=producer_id: produce(c, i)) == {producer_id}
    assert not any("on this broker only" in text for _, _, text in cluster.log_lines("broker1"))

    broker.kill()
    broker.start()
    broker.wait_ready()
    with Connection(broker.address("kafka"), seconds=60) as c:
        recent = PRODUCERS - 300
        assert eventually("the retry is answered", lambda: produce(c, recent), 120) == {recent}
        assert eventually("the retry is answered", lambda: produce(c, 0)) == {PRODUCERS}
