"""Operations and transfer rates are stored in formats of feature level 2, so they wait for --finalize."""

import release_data
from cluster import eventually

GATED = [
    ("cluster", "rebalance"),
    ("cluster", "throttle", "1MiB"),
    ("broker", "decommission", 1),
    ("broker", "maintenance", 1),
    ("partition", "cancel", "--all"),
]


def test_operations_are_rejected_until_the_upgrade_is_finalized(tmp_path):
    with release_data.restore(tmp_path / "cluster") as cluster:
        eventually("all are connected", lambda: cluster.ask("cluster", "upgrade")["can_finalize"], 90)
        for words in GATED:
            done = cluster.run(*words)
            assert done.returncode == 1 and "flotilla cluster upgrade --finalize" in done.stderr, words
        assert cluster.ask("cluster", "operations") == []

        cluster.flotilla("cluster", "upgrade", "--finalize")
        cluster.flotilla("cluster", "rebalance", "--wait", "--timeout", "100s")
        assert [(o["kind"], o["state"]) for o in cluster.ask("cluster", "operations")] == [("rebalance", "done")]
