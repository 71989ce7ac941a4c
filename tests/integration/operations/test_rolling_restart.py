"""The documented rolling restart is safe and leaves leaders balanced; new topics appear with leaders."""

import collections

import pytest
from cluster import eventually
from wire import Connection

LEADER_NOT_AVAILABLE = 5


def metadata(broker, topic):
    with Connection(broker.address("kafka")) as connection:
        return connection.ask("Metadata", 9, topics=[{"name": topic}], allow_auto_topic_creation=False)["topics"][0]


def leader_counts(cluster, topic):
    return collections.Counter(p["leader"] for p in cluster.topic(topic)["partitions"])


def log_bytes(broker):
    return sum(path.stat().st_size for path in (broker.data / "partitions").glob("*/*.log"))


def test_a_new_topic_is_unavailable_until_each_partition_has_had_a_leader(start_cluster):
    cluster = start_cluster(brokers=2)
    cluster.wait_settled()
    cluster["broker2"].stop()
    with Connection(cluster["broker1"].address("kafka")) as connection:
        assignments = [{"partition": 0, "broker_ids": [1]}, {"partition": 1, "broker_ids": [2]}]
        connection.ask("CreateTopics", 5, timeout_ms=1000, topics=[
            {"name": "fresh", "num_partitions": -1, "replication_factor": -1, "assignments": assignments}])
    eventually("the topic exists but is unavailable",
               lambda: metadata(cluster["broker1"], "fresh")["error_code"] == LEADER_NOT_AVAILABLE)
    cluster["broker2"].start()
    eventually("both partitions have leaders",
               lambda: [p["leader_id"] for p in metadata(cluster["broker1"], "fresh")["partitions"]] == [1, 2])


@pytest.mark.full
def test_check_fails_until_a_restarted_broker_has_caught_up(start_cluster):
    cluster = start_cluster(brokers=3)
    cluster.flotilla("topic", "create", "big", "--place", "1,2,3", "--wait")
    cluster["broker2"].stop()
    cluster.flotilla("produce", "big", "-b", cluster["broker1"].address("kafka"), "-t", "2m",
                     stdin=("x" * 10_000 + "\n") * 10_000)
    cluster["broker2"].start()
    eventually("the check passes", lambda: cluster.run("cluster", "status", "--check").returncode == 0,
               seconds=120, pause=0.01)
    assert log_bytes(cluster["broker2"]) >= 100_000_000


@pytest.mark.full
def test_leaders_are_balanced_after_a_rolling_restart(start_cluster):
    cluster = start_cluster(brokers=3)
    cluster.flotilla("topic", "create", "orders", "--partitions", 12, "--replication", 3, "--wait")
    for broker in cluster.brokers():
        broker.stop()
        broker.start()
        cluster.wait_settled()
    eventually("each broker leads a third", lambda: leader_counts(cluster, "orders") == {1: 4, 2: 4, 3: 4}, seconds=90)
