"""The output of `flotilla cluster upgrade`."""

import release_data
from cluster import eventually
from release import NEWEST_LEVEL, PREVIOUS_LEVEL, V0_1


def test_a_new_cluster_is_at_the_newest_level(start_cluster):
    cluster = start_cluster()
    status = cluster.ask("cluster", "upgrade")
    assert status["feature_level"] == status["newest_feature_level"] == NEWEST_LEVEL
    assert not status["can_finalize"]
    assert [change["level"] for change in status["history"]] == [NEWEST_LEVEL]
    assert cluster.ask("cluster", "upgrade", "--finalize")["history"] == status["history"]


def test_finalize_names_a_broker_that_is_down(tmp_path):
    with release_data.restore(tmp_path / "cluster", V0_1) as cluster:
        eventually("all are connected", lambda: cluster.ask("cluster", "upgrade")["can_finalize"], 90)
        cluster["broker2"].kill()
        down = {"role": "broker", "node_id": 2, "feature_level_max": None, "problem": "not connected"}
        eventually("broker 2 is shown as down", lambda: down in cluster.ask("cluster", "upgrade")["processes"], 90)
        assert ["broker", "2", "-", "not", "connected"] in map(
            str.split, cluster.flotilla("cluster", "upgrade").split("\n")
        )

        done = cluster.run("cluster", "upgrade", "--finalize")
        assert done.returncode == 1
        assert "broker 2 is not connected" in done.stderr
        assert cluster.ask("cluster", "upgrade")["feature_level"] == PREVIOUS_LEVEL
