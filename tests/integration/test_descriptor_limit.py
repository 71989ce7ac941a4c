"""A broker hosts more partitions than it has file descriptors, and still accepts clients."""

import contextlib
import resource

import pytest
from wire import Connection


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
