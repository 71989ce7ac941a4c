"""Finalizing converts the periods that 0.7.0 has stored as retention.ms."""

import pytest
from cluster import build_bin, eventually
from release import V0_7, binaries
from servers.sqs_clients import attributes, counts
from servers.sqs_cluster import SqsCluster

pytestmark = pytest.mark.full

PERIOD = "flotilla.queue.period.ms"


def test_an_older_period_is_converted_and_retention_ms_then_deletes_no_message(tmp_path):
    def own(topic):
        return {row["name"]: row["value"] for row in cluster.ask("topic", "config", topic)}

    with SqsCluster(tmp_path / "cluster", 1, 1, binaries=binaries(V0_7)) as cluster:
        for queue, retention in (("daily", "1d"), ("history", "-1")):
            cluster.flotilla("queue", "create", queue, "--retention", "4d")
            cluster.flotilla("topic", "config", queue, "--set", f"retention.ms={retention}", "--yes")
            cluster.sqs().send_message(QueueUrl=queue, MessageBody="job")
        cluster.down()
        cluster.change(binaries=build_bin())
        cluster.up()
        assert own("daily")["flotilla.queue.retention"] == "false"
        assert PERIOD in cluster.run("topic", "config", "daily", "--set", "retention.ms=1", "--yes").stderr

        eventually("the upgrade is finalized", lambda: cluster.ask("cluster", "upgrade", "--finalize"), 90)
        eventually("the period is converted", lambda: own("daily").get(PERIOD) == "86400000", 90)
        cluster.flotilla("topic", "config", "daily", "--set", "retention.ms=1", "--yes")
        assert PERIOD in cluster.run("topic", "config", "history", "--set", "retention.ms=1", "--yes").stderr
        for queue, period in (("daily", "86400"), ("history", "1209600")):
            eventually("the job is there", lambda queue=queue: counts(cluster.sqs(), queue) == (1, 0, 0), 90)
            assert attributes(cluster.sqs(), queue)["MessageRetentionPeriod"] == period
