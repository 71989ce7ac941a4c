"""CreatePartitions of a Kafka client, for a compacted topic that has records."""

import pytest
from cluster import TestCluster
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, NewPartitions


def test_only_mirror_maker_may_grow_a_compacted_topic_with_records(shared_cluster: TestCluster) -> None:
    def grow(client_id: str, *, validate_only: bool = False) -> None:
        admin = AdminClient({"bootstrap.servers": shared_cluster.bootstrap, "client.id": client_id})
        results = admin.create_partitions([NewPartitions("prices", 2)], validate_only=validate_only)
        results["prices"].result(120)

    shared_cluster.flotilla("topic", "create", "prices", "--partitions", 1, "--config", "cleanup.policy=compact", "-w")
    shared_cluster.flotilla("produce", "prices", "--key", ":", stdin="ann:1\n")
    for validate_only in (True, False):
        with pytest.raises(KafkaException, match=r"POLICY_VIOLATION.*flotilla topic grow prices 2 --yes"):
            grow("terraform", validate_only=validate_only)
    grow("there->here|MirrorSourceConnector|replication-target-admin")
