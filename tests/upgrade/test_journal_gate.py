"""The journal starts only at feature level 2, so a broker that was killed can be rolled back until then."""

import itertools

import pytest
import release
from cluster import build_bin, eventually
from test_rolling_upgrade import PATIENCE_S, finalize, restart

pytestmark = pytest.mark.full


def test_journal_is_unused_at_level_1_and_starts_without_a_restart(start_cluster):
    old = release.binaries()
    cluster = start_cluster(binaries=old)
    broker, values, numbers = cluster["broker1"], [], itertools.count()

    def produce():
        values.append(f"record-{next(numbers)}")
        cluster.flotilla("produce", "orders", "--timeout", "100s", stdin=values[-1] + "\n")
        return cluster.metrics("broker1")["journal_written_bytes_total"]

    def kill_and_start(binaries):
        broker.kill()
        cluster.change(binaries=binaries)
        broker.start()
        cluster.wait_settled(PATIENCE_S)
        assert cluster.flotilla("consume", "orders", "--timeout", "100s").split() == values

    cluster.flotilla("topic", "create", "orders", "--wait", "--timeout", "100s")
    for node in cluster.nodes.values():
        restart(cluster, node, build_bin())
    assert [produce() for _ in range(5)] == [0] * 5
    assert not list(broker.data.glob("journal.*"))
    kill_and_start(old)
    kill_and_start(build_bin())

    finalize(cluster)
    eventually("records go through the journal", lambda: produce() >= 3 * 4096, PATIENCE_S)
    kill_and_start(build_bin())
