"""A broker hosts more partitions than it has file descriptors, and still accepts clients."""

import contextlib
import resource

import pytest
from cluster import eventually
from wire import Connection, recent_batch, record_batch


@pytest.mark.parametrize(("limit", "partitions"), [(256, 150), pytest.param(1024, 600, marks=pytest.mark.full)])
def test_more_partitions_than_descriptors_leave_room_for_connections(start_cluster, limit, partitions):
    cluster = start_cluster()
    broker = cluster["broker1"]
    resource.prlimit(broker.pid(), resource.RLIMIT_NOFILE, (limit, limit))
    cluster.flotilla("topic", "create", "many", "--partitions", partitions, "--timeout", "110s")
    cluster.wait_settled(seconds=120)

    with contextlib.ExitStack() as stack:
        for _ in range(limit // 4):
            connection = stack.enter_context(Connection(broker.address("kafka")))
            assert connection.ask("ApiVersions", 0)["error_code"] == 0

    for partition in (0, partitions - 1):
        cluster.flotilla("produce", "many", "--partition", partition, stdin=f"to {partition}\n")
        assert cluster.flotilla("consume", "many", "--partition", partition) == f"to {partition}\n"


def test_partitions_start_and_accept_writes_while_connections_use_most_descriptors(start_cluster):
    limit, connections_n, partitions = 512, 380, 100
    cluster = start_cluster()
    broker = cluster["broker1"]
    resource.prlimit(broker.pid(), resource.RLIMIT_NOFILE, (limit, limit))
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(Connection(broker.address("kafka"), 60)) for _ in range(connections_n)]
        for connection in connections:
            connection.ask("ApiVersions", 0)
        cluster.flotilla("topic", "create", "many", "--partitions", partitions, "--timeout", "60s")

        def produce_to_all():
            batches = [{"index": p, "records": recent_batch()} for p in range(partitions)]
            topics = [{"name": "many", "partitions": batches}]
            response = connections[0].ask("Produce", 7, transactional_id=None, acks=-1, timeout_ms=30000, topics=topics)
            return all(p["error_code"] == 0 for p in response["topics"][0]["partitions"])

        eventually("every partition accepts a record", produce_to_all, seconds=60)
        with Connection(broker.address("kafka")) as another:
            assert another.ask("ApiVersions", 0)["error_code"] == 0


def test_control_listener_accepts_while_clients_use_all_of_their_descriptors(start_cluster):
    limit = 256
    cluster = start_cluster()
    broker = cluster["broker1"]
    resource.prlimit(broker.pid(), resource.RLIMIT_NOFILE, (limit, limit))
    with contextlib.ExitStack() as stack:
        for _ in range(limit):
            stack.enter_context(Connection(broker.address("kafka")))
        cluster.wait_line("broker1", "cannot accept connections.*")
        with Connection(broker.address("control"), 60) as peer:
            assert peer.ask("Hello", 0, me={"role": "client"})["error_code"] != 0


@pytest.mark.full
def test_retention_reaches_every_partition_of_a_large_topic(start_cluster):
    partitions = 260  # More than one round of the retention check.
    cluster = start_cluster(settings=["broker:log.retention.check.interval.ms=2s"])
    broker = cluster["broker1"]
    resource.prlimit(broker.pid(), resource.RLIMIT_NOFILE, (256, 256))
    cluster.flotilla("topic", "create", "many", "--partitions", partitions, "--config", "retention.ms=1000",
                     "--timeout", "110s")
    unwritten = set(range(partitions))

    def produce_expired_records():
        batches = [{"index": p, "records": record_batch([b"expired"], times=[1])} for p in unwritten]
        topics = [{"name": "many", "partitions": batches}]
        with Connection(broker.address("kafka"), 120) as connection:
            response = connection.ask("Produce", 7, transactional_id=None, acks=-1, timeout_ms=60000, topics=topics)
        unwritten.difference_update(p["index"] for p in response["topics"][0]["partitions"] if p["error_code"] == 0)
        return not unwritten

    def are_erased():
        with contextlib.suppress(FileNotFoundError):
            return not any(b"expired" in path.read_bytes() for path in broker.data.rglob("*.log"))
        return False

    eventually("every partition has a record", produce_expired_records, seconds=120)
    eventually("the records are erased", are_erased, seconds=180, pause=0.5)
