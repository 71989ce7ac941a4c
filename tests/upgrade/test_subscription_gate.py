"""Subscriptions, SNS topics and policies wait until the upgrade from 0.7.0 is finalized."""

import pytest
from cluster import build_bin, eventually
from release import V0_7, binaries
from servers.sqs_cluster import SqsCluster

pytestmark = pytest.mark.full


def test_nothing_of_fan_out_is_stored_before_the_upgrade_is_finalized(tmp_path):
    commands = (("queue", "subscribe", "jobs", "orders"),
                ("topic", "config", "jobs", "--set", "flotilla.queue.sqs.policy={}"),
                ("topic", "create", "news.sns", "--partitions", 1, "--config", "flotilla.queue.sns.created.ms=1"))
    with SqsCluster(tmp_path / "cluster", 1, 1, binaries=binaries(V0_7)) as cluster:
        cluster.flotilla("queue", "create", "jobs")
        cluster.flotilla("topic", "create", "orders", "--wait")
        cluster.down()
        cluster.change(binaries=build_bin())
        cluster.up()
        for command in commands:
            assert "needs feature level 8" in cluster.run(*command).stderr
        eventually("the upgrade is finalized", lambda: cluster.ask("cluster", "upgrade", "--finalize"), 90)
        for command in commands:
            eventually(command[1], lambda command=command: cluster.run(*command).returncode == 0)
        cluster.flotilla("produce", "orders", stdin="first\n")
        assert cluster.flotilla("consume", "jobs", "--follow", "--count", 1, "--timeout", "90s") == "first\n"
