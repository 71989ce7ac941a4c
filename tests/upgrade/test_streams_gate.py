"""Streams groups start only at feature level 5, and asking for one earlier does not prevent a rollback."""

import pytest
import release
from cluster import build_bin, eventually
from streams_wire import Member, settle, subtopology
from test_rolling_upgrade import PATIENCE_S, finalize
from test_transaction_gate import SETTINGS, restart_all
from wire import Connection

pytestmark = pytest.mark.full

STREAMS_APIS = {88, 89, 93}
TOPOLOGY = [subtopology("0", "orders")]


def advertised(c):
    return {api["key"] for api in c.ask("ApiVersions", 0)["api_keys"]} & STREAMS_APIS


def test_streams_groups_are_rejected_at_level_4_and_work_after_finalization(start_cluster):
    old = release.binaries(release.V0_4)
    cluster = start_cluster(binaries=old, settings=SETTINGS)
    cluster.flotilla("topic", "create", "orders", "--wait", "--timeout", "100s")
    restart_all(cluster, build_bin())
    with Connection(cluster.bootstrap) as c:
        assert advertised(c) == set()
        assert "--finalize" in Member(c, "job", "a", TOPOLOGY).send()["error_message"]
    assert "--finalize" in cluster.run("group", "config", "job", "--set", "streams.num.standby.replicas=1").stderr
    restart_all(cluster, old)
    restart_all(cluster, build_bin())

    finalize(cluster)
    with Connection(cluster.bootstrap) as c:
        eventually("the broker advertises streams groups", lambda: advertised(c) == STREAMS_APIS, PATIENCE_S)
        settle(Member(c, "job", "a", TOPOLOGY))
