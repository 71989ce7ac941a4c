"""Brokers under a CPU quota replace the leaders of a killed broker, and no others."""

import pytest
from cluster import eventually
from cpu_quota import cpu_quota
from wire import Connection

pytestmark = pytest.mark.full

PARTITIONS, SHARE, PATIENCE_S = 900, 0.03, 240
ELECTIONS_PER_LOSS_MAX = 3


def leaders(broker):
    """The leader and its epoch, by partition."""
    with Connection(broker.address("kafka"), PATIENCE_S) as connection:
        topic = connection.ask("Metadata", 9, topics=[{"name": "t"}])["topics"][0]
    return {p["index"]: (p["leader_id"], p["leader_epoch"]) for p in topic["partitions"]}


def total(cluster, brokers, metric):
    return sum(cluster.metrics(broker.name)[metric] for broker in brokers)


def test_starved_brokers_hold_elections_only_for_lost_leaders_and_become_healthy(start_cluster):
    cluster = start_cluster(1, 3)
    victim, *survivors = brokers = cluster.brokers()
    cluster.flotilla("topic", "create", "t", "-p", PARTITIONS, "-r", 3, "--wait", "--timeout", "100s")
    cluster.wait_settled(PATIENCE_S)
    eventually("all groups sleep", lambda: total(cluster, brokers, "raft_replicas_asleep") >= 3 * PARTITIONS,
               PATIENCE_S)
    kept = {p: leader for p, leader in leaders(survivors[0]).items() if leader[0] != victim.number}
    elections = total(cluster, survivors, "raft_elections_total")

    def all_have_surviving_leaders():
        return {leader for leader, _ in leaders(survivors[0]).values()} == {b.number for b in survivors}

    with cpu_quota(brokers, SHARE):
        victim.kill()
        eventually("the survivors lead all partitions", all_have_surviving_leaders, PATIENCE_S, pause=2)
        victim.start()
        eventually("the cluster is healthy", lambda: cluster.run("cluster", "status", "--check").returncode == 0,
                   PATIENCE_S, pause=2)

    assert kept.items() <= leaders(survivors[0]).items()
    lost = PARTITIONS - len(kept)
    assert lost <= total(cluster, survivors, "raft_elections_total") - elections <= ELECTIONS_PER_LOSS_MAX * lost
