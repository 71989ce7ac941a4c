"""Transactions start only at feature level 2, and asking for them earlier does not prevent a rollback."""

import pytest
import release
from cluster import build_bin, eventually
from test_rolling_upgrade import PATIENCE_S, finalize, restart
from txn_wire import TRANSACTIONAL, RawProducer, find_coordinator, first_error
from wire import Connection, recent_batch

pytestmark = pytest.mark.full

TRANSACTION_APIS = {24, 25, 26, 27, 28, 61, 65, 66}
COORDINATOR_NOT_AVAILABLE, NOT_ENOUGH_REPLICAS = 15, 19
SETTINGS = ["brokers:offsets.topic.num.partitions=1"]


def advertised(cluster):
    with Connection(cluster.bootstrap) as connection:
        answer = connection.ask("ApiVersions", 4, client_software_name="test", client_software_version="1")
    features = {f["name"]: f["version_max_level"] for f in answer.get("finalized_features", ())}
    features = {name: level for name, level in features.items() if name in ("share.version", "transaction.version")}
    return {api["key"] for api in answer["api_keys"]} & TRANSACTION_APIS, features


def restart_all(cluster, binaries):
    for node in cluster.nodes.values():
        restart(cluster, node, binaries)
    cluster.wait_settled(PATIENCE_S)
    cluster.flotilla("produce", "orders", "--timeout", "100s", stdin="plain\n")


def assert_transactions_are_rejected(cluster):
    assert advertised(cluster) == (set(), {})
    identity = {"producer_id": 1, "producer_epoch": 0}
    batch = recent_batch(attributes=TRANSACTIONAL, base_sequence=0, **identity)
    topics = [{"name": "orders", "partitions": [{"index": 0, "records": batch}]}]
    with Connection(cluster.bootstrap) as c:
        found = c.ask("FindCoordinator", 3, key="a", key_type=1)
        assert found["error_code"] == COORDINATOR_NOT_AVAILABLE
        assert "flotilla cluster upgrade --finalize" in found["error_message"]
        answer = c.ask("InitProducerId", 4, transactional_id="a", transaction_timeout_ms=1000)
        assert first_error(answer) == COORDINATOR_NOT_AVAILABLE
        assert first_error(c.ask("EndTxn", 5, transactional_id="a", **identity)) == COORDINATOR_NOT_AVAILABLE
        answer = c.ask("Produce", 12, transactional_id="a", acks=-1, timeout_ms=30000, topics=topics)
        assert first_error(answer) == NOT_ENOUGH_REPLICAS
    done = cluster.run("topic", "create", "__transaction_state")
    assert done.returncode != 0 and "flotilla cluster upgrade --finalize" in done.stderr


def test_transactions_are_rejected_at_level_1_and_work_after_finalization(start_cluster):
    old = release.binaries()
    cluster = start_cluster(binaries=old, settings=SETTINGS)
    cluster.flotilla("topic", "create", "orders", "--wait", "--timeout", "100s")
    restart_all(cluster, build_bin())
    assert_transactions_are_rejected(cluster)
    restart_all(cluster, old)
    restart_all(cluster, build_bin())

    finalize(cluster)
    everything = (TRANSACTION_APIS, {"share.version": 2, "transaction.version": 2})
    eventually("the broker advertises transactions", lambda: advertised(cluster) == everything, PATIENCE_S)
    producer = RawProducer(find_coordinator(cluster.bootstrap, "a"), "a")
    assert (producer.init(), producer.produce("orders", b"committed"), producer.end(True)) == (0, 0, 0)
    expected = ["plain"] * 3 + ["committed"]
    eventually("the commit is visible", lambda: cluster.flotilla("consume", "orders").split() == expected, PATIENCE_S)
