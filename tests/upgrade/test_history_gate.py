"""Below feature level 6, the history leaves only an empty marker, which 0.5.0 ignores."""

import pytest
from cluster import build_bin
from release import V0_5, binaries

pytestmark = pytest.mark.full


def test_the_release_starts_after_a_crash_of_this_build(start_cluster):
    cluster = start_cluster(1, 1, binaries=binaries(V0_5))
    cluster.flotilla("topic", "create", "orders", "--partitions", 1, "--wait")
    cluster.flotilla("produce", "orders", stdin="kept\n")
    for programs in (build_bin(), binaries(V0_5)):
        for node in cluster.nodes.values():
            node.kill()
        cluster.change(binaries=programs)
        cluster.up()
        assert cluster.ask("cluster", "status", "--wait", "--check", "--timeout", "100s")["problems"] == []
    assert "findings" not in cluster.cluster_status()
    assert cluster.flotilla("consume", "orders") == "kept\n"
    for node in cluster.nodes.values():
        assert [path.name for path in node.data.glob("history*")] == ["history.open"]
        assert "history.open" not in node.log_tail(1000)
