"""The lag limit while brokers of 0.6.0 lead partitions or coordinate groups, and after a rollback."""

import pytest
from cluster import build_bin, eventually
from release import V0_6, binaries

pytestmark = pytest.mark.full

PATIENCE_S = 120
GROUPS = [f"g{i}" for i in range(8)]


def restart(cluster, programs, *names):
    cluster.change(binaries=programs)
    for name in names:
        cluster[name].stop()
        cluster[name].start()
        cluster[name].wait_ready(PATIENCE_S)
    cluster.wait_settled(PATIENCE_S)


def test_an_upgraded_coordinator_lists_a_group_whose_partitions_an_old_broker_leads(start_cluster):
    settings = ["broker:offsets.topic.num.partitions=4", "broker:offsets.topic.replication.factor=1"]
    cluster = start_cluster(1, 2, settings=settings, binaries=binaries(V0_6))
    restart(cluster, build_bin(), "controller1", "broker2")
    cluster.flotilla("topic", "create", "t", "-p", 2, "-r", 1, "--wait")
    for partition in range(2):
        cluster.flotilla("produce", "t", "--partition", partition, stdin="x\n")
    for group in GROUPS:
        cluster.flotilla("group", "reset", group, "t")
        cluster.flotilla("group", "config", group, "--lag-limit", "1s")
    rows = cluster.ask("group", "list")
    assert {row["coordinator"] for row in rows} == {1, 2}
    upgraded = {row["group"] for row in rows if row["coordinator"] == 2}
    assert all(row["lag"] == 2 and (row["wait"] is not None) == (row["group"] in upgraded) for row in rows)

    def is_over_limit_everywhere(group):
        return all(p["wait"]["is_over_limit"] for p in cluster.ask("group", "describe", group)["partitions"])

    eventually("both partitions are measured", lambda: is_over_limit_everywhere(min(upgraded)), PATIENCE_S, 1)
    eventually("the findings", lambda: {f["group"] for f in cluster.cluster_status()["findings"]} == upgraded,
               PATIENCE_S, 1)
    restart(cluster, binaries(V0_6), "broker2", "controller1")
    assert not (cluster["broker2"].data / "arrivals").exists()
    assert [row["lag"] for row in cluster.ask("group", "list")] == [2] * len(GROUPS)
