"""The losses that Kafka's defaults allow and Flotilla's do not: one test for each row of the README's table.

The same steps run against both, with librdkafka's defaults. A test fails if Flotilla loses anything, and also if
Kafka does not. No timeout counts as a loss: a reader goes on until it gets a record that was written afterwards."""

import contextlib
import os
import re
import subprocess
import time

import pytest
from cluster import ROOT, eventually
from confluent_kafka import (
    OFFSET_BEGINNING,
    OFFSET_END,
    AcknowledgeType,
    Consumer,
    KafkaException,
    Producer,
    ShareConsumer,
    TopicPartition,
)
from confluent_kafka.admin import AdminClient, NewPartitions, NewTopic
from default_clusters import DefaultFlotilla, DefaultKafka, brokers_of, is_on_a_disk
from hosts.power_cut import cut_power, mounted_disk
from release_data import set_clock_ahead
from sources import TIMEOUT_S

DAY_MS = 24 * 3600 * 1000
EARLIER, LATER = "an earlier record", "a later record"
ORDERS = [f"paid order {number}" for number in range(100)]


@pytest.fixture(params=[DefaultKafka, DefaultFlotilla], ids=["kafka", "flotilla"])
def new_cluster(request, tmp_path):
    return request.param(tmp_path / "cluster")


@pytest.fixture
def cluster(new_cluster):
    with new_cluster:
        yield new_cluster


def client(cluster, settings=None):
    return {"bootstrap.servers": cluster.bootstrap, "log_level": 0, **(settings or {})}


def partitions_of(cluster, topic):
    return AdminClient(client(cluster)).list_topics(timeout=TIMEOUT_S).topics[topic].partitions


def create(cluster, topic, partitions=1, **options):
    admin = AdminClient(client(cluster))
    admin.create_topics([NewTopic(topic, partitions, **options)])[topic].result(TIMEOUT_S)
    eventually("all replicas are in sync", lambda: all(
        len(row.isrs) == len(row.replicas) for row in partitions_of(cluster, topic).values()), TIMEOUT_S)


def write(cluster, topic, values, timeout_s=TIMEOUT_S, **options):
    """Returns the values that were acknowledged."""
    acknowledged = []
    producer = Producer(client(cluster, {"message.timeout.ms": timeout_s * 1000}))
    for value in values:
        producer.produce(topic, value, **options,
                         on_delivery=lambda error, message: error or acknowledged.append(message.value().decode()))
    producer.flush()
    return acknowledged


def consumer_of(cluster, group, settings=None):
    return contextlib.closing(Consumer(client(cluster, {"group.id": group, **(settings or {})})))


def read_past_the_end(cluster, consumer, topic, partition=0):
    """Returns what the consumer gets before a record that is written from now on."""
    values = []

    def has_later_record():
        write(cluster, topic, [LATER], partition=partition)
        values.extend(message.value().decode() for message in consumer.consume(1000, 1) if not message.error())
        return LATER in values

    eventually("a later record arrives", has_later_record, TIMEOUT_S)
    return values[:values.index(LATER)]


def read_all(cluster, topic):
    with consumer_of(cluster, "reader", {"enable.auto.commit": False}) as consumer:
        consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
        return read_past_the_end(cluster, consumer, topic)


def lose_disk(broker):
    broker.kill()
    broker.wipe()


def wait_for_a_retention_check(cluster):
    """Every broker deletes a record that is due."""
    create(cluster, "brief", 3, replica_assignment=[[1], [2], [3]], config={"retention.ms": "1"})
    with consumer_of(cluster, "reader") as consumer:
        for partition in range(3):
            assert write(cluster, "brief", [EARLIER], partition=partition)
        eventually("retention has run", lambda: all(
            consumer.get_watermark_offsets(TopicPartition("brief", partition), TIMEOUT_S)[0] > 0
            for partition in range(3)), TIMEOUT_S, 0.5)


@pytest.mark.skipif(os.geteuid() != 0, reason="mounting needs root")
def test_all_brokers_lose_power(new_cluster, tmp_path):
    with mounted_disk(tmp_path / "disk") as disk:
        brokers = brokers_of(new_cluster)
        for broker in brokers:
            broker.folder.mkdir(parents=True)
            (disk / str(broker.number)).mkdir(mode=0o700)
            broker.data.symlink_to(disk / str(broker.number))
        with new_cluster as cluster:
            create(cluster, "orders", replication_factor=3)
            assert write(cluster, "orders", [EARLIER])
            subprocess.run(["sync", "--file-system", disk], check=True)  # as the kernel does within half a minute
            assert write(cluster, "orders", ORDERS) == ORDERS
            cut_power(disk, *brokers)
            for broker in brokers:
                broker.start()
            cluster.wait_settled()
            assert read_all(cluster, "orders") == [EARLIER, *([] if cluster.is_kafka else ORDERS)]


def test_a_topic_without_a_replication_factor_loses_one_disk(cluster):
    create(cluster, "orders")
    assert write(cluster, "orders", ORDERS) == ORDERS
    assert is_on_a_disk(cluster, ORDERS[-1])
    lose_disk(cluster[f"broker{partitions_of(cluster, 'orders')[0].leader}"])
    if cluster.is_kafka:
        assert not is_on_a_disk(cluster, ORDERS[-1])
    else:
        assert read_all(cluster, "orders") == ORDERS


def test_the_last_running_replica_of_three_loses_its_disk(cluster):
    last, *others = brokers_of(cluster)
    create(cluster, "orders", replica_assignment=[[1, 2, 3]])
    assert write(cluster, "orders", [EARLIER])
    for broker in others:
        broker.stop()
    acknowledged = write(cluster, "orders", ORDERS, TIMEOUT_S if cluster.is_kafka else 20)
    lose_disk(last)
    if cluster.is_kafka:
        assert acknowledged == ORDERS
        assert is_on_a_disk(cluster, EARLIER) and not is_on_a_disk(cluster, ORDERS[-1])
    else:
        assert acknowledged == []
        for broker in others:
            broker.start()
        assert read_all(cluster, "orders") == [EARLIER]


def test_a_backfill_has_timestamps_from_last_month(cluster):
    create(cluster, "orders", replication_factor=3)
    assert write(cluster, "orders", ORDERS, timestamp=int(time.time() * 1000) - 30 * DAY_MS) == ORDERS
    wait_for_a_retention_check(cluster)
    assert read_all(cluster, "orders") == ([] if cluster.is_kafka else ORDERS)


def test_an_added_partition_gets_records_before_a_group_notices_it(cluster):
    """By default the consumer notices it within five minutes. Here it does so at its next poll."""
    create(cluster, "orders", replication_factor=3)
    with consumer_of(cluster, "billing", {"topic.metadata.refresh.interval.ms": 2000}) as consumer:
        consumer.subscribe(["orders"])
        read_past_the_end(cluster, consumer, "orders")
        consumer.commit(asynchronous=False)
        admin = AdminClient(client(cluster))
        admin.create_partitions([NewPartitions("orders", 2)])["orders"].result(TIMEOUT_S)
        cluster.wait_settled()
        eventually("the partition exists", lambda: partitions_of(cluster, "orders")[1], TIMEOUT_S)
        assert write(cluster, "orders", ORDERS, partition=1) == ORDERS
        values = []

        def is_assigned():
            values.extend(message.value().decode() for message in consumer.consume(1000, 0.5) if message.partition())
            return len(consumer.assignment()) == 2

        eventually("the consumer has the partition", is_assigned, TIMEOUT_S)
        values += read_past_the_end(cluster, consumer, "orders", 1)
    assert values == ([] if cluster.is_kafka else ORDERS)


def committed(cluster, group, topic):
    with consumer_of(cluster, group) as consumer, contextlib.suppress(KafkaException):
        return consumer.committed([TopicPartition(topic, 0)], TIMEOUT_S)[0].offset


def test_a_group_pauses_for_eight_days(cluster):
    """The group `control` has lost its records, so both systems expire its offset once their check has run."""
    for group, topic in (("billing", "orders"), ("control", "clicks")):
        create(cluster, topic, replication_factor=3, config={"retention.ms": str(30 * DAY_MS)})
        with consumer_of(cluster, group) as consumer:
            consumer.subscribe([topic])
            read_past_the_end(cluster, consumer, topic)
            end = consumer.get_watermark_offsets(TopicPartition(topic, 0), TIMEOUT_S)[1]
            eventually("all is read", lambda end=end: (
                consumer.consume(1000, 0.1), consumer.position(consumer.assignment())[0].offset)[1] == end, TIMEOUT_S)
        assert committed(cluster, group, topic) == end
        assert write(cluster, topic, ORDERS) == ORDERS
    admin = AdminClient(client(cluster))
    for result in admin.delete_records([TopicPartition("clicks", 0, OFFSET_END)]).values():
        result.result(TIMEOUT_S)

    for node in (*brokers_of(cluster), cluster.nodes["controller1"]):
        node.stop()
    set_clock_ahead(cluster, 8 * DAY_MS)
    for node in cluster.nodes.values():
        node.start()
    cluster.wait_settled()
    eventually("offsets have expired", lambda: (committed(cluster, "control", "clicks") or 0) < 0, TIMEOUT_S, 1)

    with consumer_of(cluster, "billing") as consumer:
        consumer.subscribe(["orders"])
        assert read_past_the_end(cluster, consumer, "orders") == ([] if cluster.is_kafka else ORDERS)
    assert is_on_a_disk(cluster, ORDERS[-1])


def test_a_job_of_a_share_group_fails_five_times(cluster):
    create(cluster, "jobs", replication_factor=3)
    worker = ShareConsumer(client(cluster, {"group.id": "workers", "share.acknowledgement.mode": "explicit"}))
    deliveries = []

    def work(value=None):
        if value:
            write(cluster, "jobs", [value])
        for message in worker.poll(0.5):
            deliveries.append(message.value().decode())
            fails = deliveries[-1] == "job" and deliveries.count("job") <= 5
            worker.acknowledge(message, AcknowledgeType.RELEASE if fails else AcknowledgeType.ACCEPT)
        worker.commit_sync()
        return deliveries

    with contextlib.closing(worker):
        worker.subscribe(["jobs"])
        eventually("the worker has started", lambda: work(EARLIER), TIMEOUT_S)
        work("job")
        eventually("the job has failed five times", lambda: work().count("job") >= 5, TIMEOUT_S)
        # Kafka has no back-off, so a job that it had kept would come before these.
        eventually("later jobs arrive", lambda: work(LATER).count(LATER) >= 5, TIMEOUT_S)
        if not cluster.is_kafka:
            eventually("the job is retried", lambda: work().count("job") > 5, TIMEOUT_S)
    assert deliveries.count("job") == (5 if cluster.is_kafka else 6)


def test_both_pages_have_the_same_table_with_a_row_for_each_case():
    readme, guide = (re.search(r"^\| What happens \|.*\n.*\n((?:\|.*\n)+)", (ROOT / page).read_text(), re.M)[1]
                     for page in ("README.md", "docs/moving-from-kafka.md"))
    assert readme == guide
    assert len(readme.splitlines()) == sum(name.startswith("test_") for name in globals()) - 1
