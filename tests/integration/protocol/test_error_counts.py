"""request_errors_total counts each error of a response once, whichever path encodes the response."""

import contextlib

import pytest
from cluster import eventually
from wire import Connection, WireError, recent_batch

UNKNOWN_TOPIC_OR_PARTITION = 3
TOPIC_ALREADY_EXISTS = 36
MISSING = [{"name": "missing", "partitions": [{"index": 0, "records": recent_batch()}]}]


def errors(cluster, node, api):
    prefix = f'request_errors_total{{api="{api}",code="'
    return {int(key[len(prefix):-2]): n for key, n in cluster.metrics(node).items() if key.startswith(prefix)}


@pytest.mark.parametrize("acks", [0, -1])
def test_failed_produce_is_counted_with_or_without_a_response(shared_cluster, acks):
    before = errors(shared_cluster, "broker1", "Produce").get(UNKNOWN_TOPIC_OR_PARTITION, 0)
    with Connection(shared_cluster["broker1"].address("kafka")) as connection, contextlib.suppress(WireError):
        connection.ask("Produce", 9, acks=acks, timeout_ms=30000, topics=MISSING)
    expected = {UNKNOWN_TOPIC_OR_PARTITION: before + 1}
    eventually("the error is counted", lambda: errors(shared_cluster, "broker1", "Produce") == expected)


def test_each_failed_partition_of_a_fetch_is_counted_once(shared_cluster):
    partitions = [{"index": index, "fetch_offset": 0, "max_bytes": 1000} for index in range(3)]
    with Connection(shared_cluster["broker1"].address("kafka")) as connection:
        connection.ask("Fetch", 12, topics=[{"name": "missing", "partitions": partitions}])
    counted = eventually("the errors are counted", lambda: errors(shared_cluster, "broker1", "Fetch"))
    assert counted == {UNKNOWN_TOPIC_OR_PARTITION: 3}


def test_forwarded_request_is_counted_by_the_controller(shared_cluster):
    shared_cluster.flotilla("topic", "create", "twice")
    topics = [{"name": "twice", "num_partitions": 1, "replication_factor": 1}]
    with Connection(shared_cluster["broker1"].address("kafka")) as connection:
        connection.ask("CreateTopics", 7, topics=topics, timeout_ms=30000)
    counted = eventually("the error is counted", lambda: errors(shared_cluster, "controller1", "Forward"))
    assert counted == {TOPIC_ALREADY_EXISTS: 1}
