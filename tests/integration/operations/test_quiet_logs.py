"""Normal work logs no warnings, so that an operator can alert on them."""

import pytest
from cluster import eventually

# These are true statements about the test machine.
OF_THE_MACHINE = ("is slow", "event loop stalled", "is not responding", "descriptor limit", "unsafe file system")


def warnings(cluster):
    return [f"{name}: {text}" for name in cluster.nodes for _, level, text in cluster.log_lines(name)
            if level in ("WARN", "ERROR") and not any(phrase in text for phrase in OF_THE_MACHINE)]


@pytest.mark.full
def test_starting_creating_moving_restarting_deleting_and_stopping_log_no_warnings(start_cluster):
    cluster = start_cluster(3, 4, settings=["brokers:erase_grace=1s"])
    cluster.flotilla("topic", "create", "orders", *["--place", "1,2,3"] * 12, "--wait")
    cluster.flotilla("produce", "orders", stdin="order\n" * 100)
    cluster.flotilla("cluster", "rebalance", "--wait", "--timeout", "2m")
    for node in cluster.nodes.values():
        node.stop()
        node.start()
        node.wait_ready()
        cluster.flotilla("cluster", "status", "--wait", "--check", "--timeout", "2m")
    cluster.flotilla("topic", "create", "wide", "--partitions", "1320", "--wait", "--timeout", "2m")
    cluster.flotilla("topic", "delete", "wide", "orders", "--wait", "--timeout", "2m")
    eventually("all replicas are gone",
               lambda: not any(cluster.replica_folders(broker.name) for broker in cluster.brokers()), 120)
    for node in (*cluster.brokers(), *cluster.controllers()):
        node.stop()
    assert warnings(cluster) == []
