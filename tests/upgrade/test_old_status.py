"""Controllers before 0.5.0 send no problems, so the CLI finds them itself."""

import pytest
from cluster import build_bin, eventually
from release import V0_4, binaries

pytestmark = pytest.mark.full


def test_the_cli_finds_the_problems_of_an_old_cluster(start_cluster):
    cluster = start_cluster(1, 3, binaries=binaries(V0_4))
    cluster.change(binaries=build_bin())  # the running nodes stay old
    cluster.flotilla("topic", "create", "orders", "--replication", 3, "--wait")
    status = cluster.ask("cluster", "status", "--wait", "--check", "--timeout", "100s")
    assert (status["feature_level"], status["is_healthy"], status["problems"]) == (4, True, [])

    cluster["broker3"].stop()
    eventually("the status names the broker and its partitions",
               lambda: {problem["code"] for problem in cluster.cluster_status()["problems"]}
               == {"broker_offline", "partition_degraded"}, seconds=90)
    assert cluster.run("cluster", "status", "--check").returncode == 1
