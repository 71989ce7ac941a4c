"""Brokers before 0.6.0 give no counts, so flotilla queue says unknown until a queue's leaders are upgraded."""

import pytest
from cluster import build_bin, eventually
from release import V0_5, binaries

pytestmark = pytest.mark.full


def test_queues_are_listed_as_unknown_during_the_upgrade(start_cluster):
    def listed():
        return {row["queue"]: row["waiting"] for row in cluster.ask("queue", "list")}

    def upgrade(name):
        cluster[name].stop()
        cluster[name].start()
        cluster.wait_settled(120)

    cluster = start_cluster(1, 2, binaries=binaries(V0_5))
    cluster.flotilla("topic", "create", "jobs", "--partitions", 2, "--replication", 1, "--wait",
                     "--config", "flotilla.queue.group=jobs.sqs")
    cluster.flotilla("produce", "jobs", stdin="job\n" * 3)
    for group in ("jobs.sqs", "workers"):
        cluster.flotilla("group", "reset", group, "jobs", "--share", "--to", "beginning")
    cluster.change(binaries=build_bin())  # the running nodes stay old
    eventually("dlq says why", lambda: "name its group jobs.sqs" in cluster.run("dlq", "list", "jobs").stderr, 90)
    for name in ("controller1", "broker1"):
        eventually("both queues are unknown", lambda: listed() == {"jobs": None, "workers": None}, 90)
        upgrade(name)
    eventually("both queues are still unknown", lambda: listed() == {"jobs": None, "workers": None}, 90)
    upgrade("broker2")
    eventually("both queues are counted", lambda: listed() == {"jobs": 3, "workers": 3}, 90)
