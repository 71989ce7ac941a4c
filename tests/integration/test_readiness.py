"""A broker's /readyz, as an orchestrator sees it."""

from cluster import eventually

PARTITIONS = 200


def test_restarted_broker_is_ready_only_when_its_partitions_serve(start_cluster):
    cluster = start_cluster()
    cluster.flotilla("topic", "create", "many", "--partitions", PARTITIONS, "--wait", "--timeout", "100s")
    broker = cluster["broker1"]
    broker.stop()
    cluster["controller1"].kill()
    broker.start()
    eventually("the broker is ready", lambda: broker.not_ready() is None, seconds=100, pause=0.005)
    assert cluster.metrics("broker1")["partitions_serving"] == PARTITIONS


def test_removed_broker_is_not_ready(start_cluster):
    cluster = start_cluster(brokers=2)
    cluster.flotilla("broker", "remove", 2, "--yes")
    eventually("/readyz names the removal", lambda: "removed" in (cluster["broker2"].not_ready() or ""))
    assert cluster["broker1"].not_ready() is None
