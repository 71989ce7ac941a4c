"""librdkafka asks a former coordinator for its offsets, as it can during a rolling restart."""

import contextlib

from cluster import eventually
from confluent_kafka import Consumer, TopicPartition
from txn_wire import find_coordinator

GROUP = "readers"


def test_a_consumer_starts_although_its_first_offset_fetch_reaches_the_former_coordinator(start_cluster):
    cluster = start_cluster(brokers=3, settings=["broker:offsets.topic.num.partitions=1"])
    cluster.flotilla("topic", "create", "events", "--partitions", 1, "--wait")
    cluster.flotilla("produce", "events", stdin="first\n")
    brokers = {broker.address("kafka"): broker for broker in cluster.brokers()}
    preferred = find_coordinator(cluster.bootstrap, GROUP, 0)
    other = next(address for address in brokers if address != preferred)
    brokers[preferred].stop()
    settings = {"bootstrap.servers": other, "group.id": GROUP, "auto.offset.reset": "earliest",
                "enable.auto.commit": False}
    with contextlib.closing(Consumer(settings)) as consumer:
        consumer.committed([TopicPartition("events", 0)], 120)
        brokers[preferred].start()
        eventually("the coordinator has moved back", lambda: find_coordinator(other, GROUP, 0) == preferred, 120)
        consumer.assign([TopicPartition("events", 0)])
        [message] = eventually("the consumer gets a record or an error", lambda: consumer.consume(1, 0.5), 60)
        assert (message.error(), message.value()) == (None, b"first")
