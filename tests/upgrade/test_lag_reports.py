"""A broker that lags reports that to its peers. Brokers of each release must drop those reports."""

import pytest
from cluster import build_bin, eventually
from hosts.cpu_quota import cpu_quota
from release import RELEASES, binaries

pytestmark = pytest.mark.full

PARTITIONS, PATIENCE_S = 6, 120


def complaints(cluster, broker):
    return [text for _, level, text in cluster.log_lines(broker.name)
            if level == "ERROR" or "connection to peer lost" in text or "connection closed" in text]


def write_to_every_partition(cluster, value):
    for partition in range(PARTITIONS):
        cluster.flotilla("produce", "t", "--partition", partition, "--timeout", "100s", stdin=f"{value}\n")


@pytest.mark.parametrize("release", RELEASES, ids=str)
def test_an_old_broker_replicates_with_brokers_that_lag_and_elects_with_them(start_cluster, release):
    cluster = start_cluster(1, 3, binaries=binaries(release))
    old, *upgraded = cluster.brokers()
    cluster.change(binaries=build_bin())
    for broker in upgraded:
        broker.stop()
        broker.start()
        broker.wait_ready(PATIENCE_S)
    cluster.flotilla("topic", "create", "t", "-p", PARTITIONS, "-r", 3, "--wait", "--timeout", "100s")
    cluster.wait_settled(PATIENCE_S)
    before = complaints(cluster, old)

    with cpu_quota(upgraded, share=0.1):
        for broker in upgraded:
            eventually(f"{broker.name} lags", lambda b=broker: cluster.metrics(b.name)["raft_lag_seconds"] > 0,
                       PATIENCE_S)
        write_to_every_partition(cluster, "all")
        assert complaints(cluster, old) == before
        upgraded[0].kill()
        write_to_every_partition(cluster, "two")
        upgraded[0].start()
        cluster.wait_settled(PATIENCE_S)

    assert sorted(cluster.flotilla("consume", "t").split()) == ["all"] * PARTITIONS + ["two"] * PARTITIONS
