"""DescribeConfigs reports the values that are in force, and a resource's own settings as they were set."""

import pytest
from cluster import TestCluster, eventually
from wire import Connection

TOPIC, BROKER = 2, 4
OF_TOPIC, OF_CLUSTER, DEFAULT = 1, 3, 5
MIN_ISR = "min.insync.replicas"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with TestCluster(tmp_path_factory.mktemp("effective") / "cluster", 1, 3) as started:
        yield started


@pytest.fixture
def broker(cluster):
    with Connection(cluster["broker1"].address("kafka")) as connection:
        yield connection


def by_name(result):
    assert result["error_code"] == 0
    return {row["name"]: (row["value"], row["source"]) for row in result["configs"]}


def described(connection, kind, name):
    resources = [{"type": kind, "name": name, "keys": None}]
    return by_name(connection.ask("DescribeConfigs", 4, resources=resources)["results"][0])


def create(connection, name, replicas, own=None):
    configs = [{"name": MIN_ISR, "value": own}] if own else []
    topic = {"name": name, "num_partitions": 2, "replication_factor": replicas, "configs": configs}
    return by_name(connection.ask("CreateTopics", 7, topics=[topic], timeout_ms=60000)["topics"][0])


@pytest.mark.parametrize(("replicas", "majority"), [(1, "1"), (2, "2"), (3, "2")])
def test_min_insync_replicas_is_the_majority_by_default(cluster, broker, replicas, majority):
    name = f"replicas-{replicas}"
    assert create(broker, name, replicas)[MIN_ISR] == (majority, DEFAULT)
    assert described(broker, TOPIC, name)[MIN_ISR] == (majority, DEFAULT)
    with Connection(cluster["controller1"].address("control")) as controller:
        assert described(controller, TOPIC, name)[MIN_ISR] == (majority, DEFAULT)


@pytest.mark.parametrize("own", ["1", "3", "7"])
def test_a_topics_own_value_reads_as_it_was_set(broker, own):
    assert create(broker, f"own-{own}", 3, own)[MIN_ISR] == (own, OF_TOPIC)
    eventually("it is in sync", lambda: described(broker, TOPIC, f"own-{own}")[MIN_ISR] == (own, OF_TOPIC))


def test_an_own_value_below_the_majority_does_not_hide_the_loss_of_the_spare_replica(start_cluster):
    cluster = start_cluster(brokers=3)
    with Connection(cluster["broker1"].address("kafka")) as broker:
        create(broker, "lenient", 3, "1")
        eventually("it is in sync", lambda: described(broker, TOPIC, "lenient")[MIN_ISR] == ("1", OF_TOPIC))
        cluster["broker3"].stop(60)
        eventually("the majority shows", lambda: described(broker, TOPIC, "lenient")[MIN_ISR] == ("2", OF_TOPIC))


def test_a_cluster_default_is_capped_at_the_replicas_of_each_topic(cluster, broker):
    cluster.flotilla("cluster", "config", "set", MIN_ISR, "3")
    try:
        for replicas, expected in (1, ("1", DEFAULT)), (3, ("3", OF_CLUSTER)):
            assert create(broker, f"capped-{replicas}", replicas)[MIN_ISR] == expected
            assert described(broker, TOPIC, f"capped-{replicas}")[MIN_ISR] == expected
        cluster.flotilla("cluster", "config", "set", MIN_ISR, "1")
        eventually("the default arrives", lambda: described(broker, BROKER, "")[MIN_ISR] == ("1", OF_CLUSTER))
        assert described(broker, TOPIC, "capped-3")[MIN_ISR] == ("2", DEFAULT)
    finally:
        cluster.flotilla("cluster", "config", "--unset", MIN_ISR)


def test_a_broker_reports_what_a_new_topic_would_get(cluster, broker):
    cluster.flotilla("cluster", "config", "set", "log.retention.ms", "5h")
    eventually("the hours follow", lambda: described(broker, BROKER, "1")["log.retention.hours"][0] == "5")
    values = {name: value for name, (value, _) in described(broker, BROKER, "1").items()}
    assert values[MIN_ISR] == values["transaction.state.log.min.isr"] == "2"
    for prefix in "default", "offsets.topic", "transaction.state.log":
        assert values[f"{prefix}.replication.factor"] == "3"


def test_the_retention_in_force_is_reported_although_one_brokers_file_differs(start_cluster):
    differing = start_cluster(1, 3, settings=["broker:log.retention.ms=30d", "broker3:log.retention.ms=1h"])
    differing.flotilla("topic", "create", "ledger", "--wait", "--timeout", "100s")
    with Connection(differing["broker3"].address("kafka")) as odd:
        eventually("broker 3 reports it", lambda: described(odd, BROKER, "3")["log.retention.ms"][0] == "2592000000")
        # AlterConfigs deletes every setting that it does not name.
        whole = {"type": BROKER, "name": "", "configs": [{"name": "log.roll.ms", "value": "5000"}]}
        assert odd.ask("AlterConfigs", 2, resources=[whole])["responses"][0]["error_code"] == 0
        eventually("the change arrives", lambda: described(odd, BROKER, "3")["log.roll.ms"][0] == "5000")
        assert described(odd, TOPIC, "ledger")["retention.ms"][0] == "2592000000"
    assert "2592000000" in differing.flotilla("topic", "config", "ledger")
    assert "2592000000" in differing.flotilla("cluster", "config", "get", "log.retention.ms", "--broker", 3)
    status = differing.flotilla("cluster", "status", "--wait", "--check", "--timeout", "100s")
    assert "the file of broker 3 has log.retention.ms=3600000" in " ".join(status.split())
