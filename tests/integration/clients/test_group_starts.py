"""A librdkafka consumer with the default auto.offset.reset skips no record of a new or empty partition."""

import pytest
from cluster import eventually
from confluent_kafka import Consumer, Producer, TopicPartition
from kafka import KafkaAdminClient

PATIENCE_S = 120
SETTINGS = ["broker:offsets.topic.num.partitions=1"]


class Job:
    """One run of a consumer of the group "billing"."""

    def __init__(self, cluster, subscription, **settings):
        self.values = []
        self.consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "billing", "log_level": 0,
                                  **settings})
        if isinstance(subscription, str):
            self.consumer.subscribe([subscription])
        else:
            self.consumer.assign(subscription)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.consumer.close()

    def poll(self):
        self.values += [m.value().decode() for m in self.consumer.consume(100, 0.5) if m.error() is None]
        return self.values

    def await_values(self, *values):
        eventually(f"the records {values}", lambda: set(values) <= set(self.poll()), PATIENCE_S)

    def commit_in_partition_0(self, cluster):
        def has_read():
            cluster.flotilla("produce", "orders", "--partition", 0, stdin="first\n")
            return self.poll()

        eventually("a record of partition 0", has_read, PATIENCE_S)
        self.consumer.commit(asynchronous=False)


def start_with_orders(start_cluster, partitions):
    cluster = start_cluster(1, 1, settings=SETTINGS)
    cluster.flotilla("topic", "create", "orders", "-p", partitions, "--wait")
    return cluster


def write(cluster, topic, partition, *values):
    cluster.flotilla("produce", topic, "--partition", partition, stdin="".join(f"{v}\n" for v in values))


def test_a_running_consumer_reads_an_added_partition_and_a_matching_topic_from_their_start(start_cluster):
    cluster = start_with_orders(start_cluster, 1)
    with Job(cluster, "^orders.*", **{"topic.metadata.refresh.interval.ms": 10_000}) as job:
        job.commit_in_partition_0(cluster)
        cluster.flotilla("topic", "grow", "orders", 2, "--wait")
        write(cluster, "orders", 1, "added")
        cluster.flotilla("topic", "create", "orders-eu", "--wait")
        write(cluster, "orders-eu", 0, "matching")
        job.await_values("added", "matching")


def test_a_consumer_that_was_down_reads_new_and_empty_partitions_but_no_history(start_cluster):
    cluster = start_with_orders(start_cluster, 3)
    write(cluster, "orders", 2, "history")
    with Job(cluster, "^orders.*") as job:
        job.commit_in_partition_0(cluster)
    cluster.flotilla("topic", "grow", "orders", 4, "--wait")
    cluster.flotilla("topic", "create", "orders-eu", "--wait")
    write(cluster, "orders", 1, "empty")
    write(cluster, "orders", 3, "added")
    write(cluster, "orders-eu", 0, "matching")
    cluster["broker1"].kill()
    cluster["broker1"].start()
    with Job(cluster, "^orders.*") as job:
        job.await_values("empty", "added", "matching")
        assert job.consumer.committed([TopicPartition("orders", 2)], PATIENCE_S)[0].offset < 0
        assert "history" not in job.values


def test_a_consumer_that_assigns_its_partitions_reads_one_that_was_empty(start_cluster):
    cluster = start_with_orders(start_cluster, 2)
    partitions = [TopicPartition("orders", n) for n in range(2)]
    with Job(cluster, partitions) as job:
        job.commit_in_partition_0(cluster)
    write(cluster, "orders", 1, "empty")
    with Job(cluster, partitions) as job:
        job.await_values("empty")


def test_a_commit_at_a_deleted_marker_resumes_at_the_log_start(start_cluster):
    cluster = start_with_orders(start_cluster, 1)
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "shop", "log_level": 0})
    producer.init_transactions(PATIENCE_S)
    producer.begin_transaction()
    producer.produce("orders", "old")
    producer.commit_transaction(PATIENCE_S)
    with Job(cluster, "orders", **{"enable.auto.commit": False}) as job:
        eventually("the assignment", lambda: job.poll() or job.consumer.assignment(), PATIENCE_S)
        job.consumer.commit(offsets=[TopicPartition("orders", 0, 1)], asynchronous=False)
        eventually("two surveys", lambda: cluster.ask("group", "describe", "billing")["trend"], PATIENCE_S, 1)
        cluster.flotilla("topic", "trim", "orders", "--to", "end", "--yes")
        eventually("the next survey", lambda: job.consumer.committed([TopicPartition("orders", 0)])[0].offset == 2,
                   PATIENCE_S, 1)
    write(cluster, "orders", 0, "new")
    with Job(cluster, "orders") as job:
        job.await_values("new")


def test_a_group_whose_policy_has_skipped_retained_records_resumes_at_the_log_start(start_cluster):
    cluster = start_with_orders(start_cluster, 1)
    write(cluster, "orders", 0, "lost1", "lost2", "retained")
    cluster.flotilla("group", "reset", "billing", "orders", "--to", "beginning", "--yes")
    cluster.flotilla("topic", "trim", "orders", "--partition", 0, "--to", 2, "--yes")
    with Job(cluster, "orders") as job:
        partitions = [TopicPartition("orders", 0)]
        eventually("a survey", lambda: job.poll() or job.consumer.committed(partitions)[0].offset == 2, PATIENCE_S)
        assert job.values == []
    write(cluster, "orders", 0, "meanwhile")
    with Job(cluster, "orders") as job:
        job.await_values("retained", "meanwhile")


def test_a_standby_copies_a_start_which_admin_tools_do_not_list(start_cluster):
    source, standby = start_with_orders(start_cluster, 2), start_cluster(1, 1, settings=SETTINGS)
    with Job(source, "orders") as job:
        job.commit_in_partition_0(source)
    admin = KafkaAdminClient(bootstrap_servers=source.bootstrap)
    assert [p.partition for p in admin.list_group_offsets("billing")["billing"]] == [0]
    admin.close()
    standby.flotilla("mirror", "create", "east", source.bootstrap, "--standby", "--wait", "--timeout", "120s")
    standby.flotilla("mirror", "verify", "east")
    source["broker1"].kill()
    standby.flotilla("mirror", "failover", "east")
    write(standby, "orders", 1, "empty")
    with Job(standby, "orders") as job:
        job.await_values("empty")


@pytest.mark.parametrize("has_commits", [True, False])
def test_a_consumer_that_has_only_prefetched_shows_its_backlog(start_cluster, has_commits):
    cluster = start_with_orders(start_cluster, 2)
    write(cluster, "orders", 1, *range(5000))
    if has_commits:
        outsider = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "billing", "log_level": 0})
        outsider.commit(offsets=[TopicPartition("orders", 0, 0)], asynchronous=False)
        outsider.close()
    cluster.flotilla("group", "config", "billing", "--lag-limit", "1s" if has_commits else "default")

    def described():
        return cluster.ask("group", "describe", "billing")

    with Job(cluster, "orders", **{"auto.offset.reset": "earliest", "enable.auto.commit": False}) as job:
        assert eventually("the first record", lambda: job.consumer.poll(1), PATIENCE_S).error() is None
        eventually("two surveys have seen the member", lambda: described()["trend"], PATIENCE_S, 1)
        assert described()["lag"] == 5000
        assert [f["code"] for f in described()["findings"]] == (["group_stuck"] if has_commits else [])
    assert described()["lag"] == 5000
