"""Queue retention, leases, durable locks and unlimited deliveries need feature level 5."""

import release_data
from cluster import eventually
from release import V0_4

KEEPS = "flotilla.queue.retention"
CHANGES = [
    ("topic", "create", "gated", "--config", f"{KEEPS}=true"),
    ("topic", "config", "plain", "--set", f"{KEEPS}=true"),
    ("topic", "config", "plain", "--set", "flotilla.queue.group=leasing"),
    ("group", "config", "gated", "--set", "share.record.lock.durable=true"),
    ("group", "config", "gated", "--set", "share.delivery.count.limit=-1"),
]


def test_the_settings_of_queues_are_rejected_until_the_upgrade_is_finalized(tmp_path):
    with release_data.restore(tmp_path / "cluster", V0_4) as cluster:
        cluster.flotilla("topic", "create", "plain", "--wait", "--timeout", "100s")
        for change in CHANGES:
            done = cluster.run(*change)
            assert (done.returncode, "--finalize" in done.stderr) == (1, True), (change, done.stderr)
        cluster.flotilla("group", "config", "gated", "--dead-letters", "dlq.gated")
        assert not any(row["name"] == KEEPS and row["value"] == "true"
                       for row in cluster.ask("topic", "config", "dlq.gated"))
        done = cluster.run("queue", "redrive", "gated")
        assert (done.returncode, "--finalize" in done.stderr) == (1, True), done.stderr
        assert cluster.ask("dlq", "list", "gated")["total"] == 0
        eventually("the upgrade is finalized", lambda: cluster.ask("cluster", "upgrade", "--finalize"), 90)
        for change in CHANGES:
            cluster.flotilla(*change)
