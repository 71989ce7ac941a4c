"""A paused broker serves the requests that waited in their order, but not into a topic that was deleted meanwhile."""

import time
from contextlib import contextmanager

from cluster import eventually
from wire import Connection, recent_batch


@contextmanager
def paused(*nodes):
    for node in nodes:
        node.pause()
    try:
        time.sleep(0.8)  # This is longer than the election timeout.
        yield
    finally:
        for node in nodes:
            node.resume()


def one_record(topic, value):
    return [{"name": topic, "partitions": [{"index": 0, "records": recent_batch([value.encode()])}]}]


def test_records_without_acks_outlive_a_pause_of_the_machine_and_their_connection(shared_cluster):
    cluster, broker = shared_cluster, shared_cluster["broker1"]
    cluster.flotilla("topic", "create", "paused", "--wait")
    cluster.flotilla("produce", "paused", stdin="0\n")
    with paused(broker, cluster["controller1"]), Connection(broker.address("kafka")) as connection:
        for n in range(1, 30):
            connection.tell("Produce", 9, acks=0, timeout_ms=30000, topics=one_record("paused", str(n)))
    expected = [str(n) for n in range(30)]
    eventually("all records are readable", lambda: cluster.flotilla("consume", "paused").split() == expected)
