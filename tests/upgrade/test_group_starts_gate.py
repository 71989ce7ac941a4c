"""The records that say where a group starts in a new partition need feature level 8."""

import release_data
from cluster import eventually
from confluent_kafka import Consumer, KafkaException, TopicPartition
from release import V0_7

PATIENCE_S = 90


def repeated(call):
    """librdkafka reports that the coordinator has moved, as it does after the cluster's start."""
    def attempt():
        try:
            return call()
        except KafkaException:
            return None

    return eventually("the coordinator responds", attempt, PATIENCE_S)


def start_in_added_partition(cluster, topic):
    cluster.flotilla("topic", "create", topic, "-p", 1, "--wait", "--timeout", "90s")
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "growing", "log_level": 0})
    try:
        repeated(lambda: consumer.commit(offsets=[TopicPartition(topic, 0, 0)], asynchronous=False))
        cluster.flotilla("topic", "grow", topic, 2, "--wait", "--timeout", "90s")
        cluster.flotilla("produce", topic, "--partition", 1, stdin="added\n")
        return repeated(lambda: consumer.committed([TopicPartition(topic, 1)], PATIENCE_S))[0].offset
    finally:
        consumer.close()


def test_starts_are_stored_once_the_upgrade_is_finalized(tmp_path):
    with release_data.restore(tmp_path / "cluster", V0_7) as cluster:
        assert start_in_added_partition(cluster, "before") < 0
        eventually("the upgrade is finalized", lambda: cluster.ask("cluster", "upgrade", "--finalize"), PATIENCE_S)
        assert start_in_added_partition(cluster, "after") == 0
