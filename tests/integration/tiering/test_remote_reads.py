"""Real clients read a tiered topic across its local start offset, also while the bucket fails."""

import contextlib
import re
import time

import pytest
from cluster import eventually
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from servers.buckets import BucketCluster, FakeStore, SeaweedFS, error
from test_manual import Page
from test_remote_commands import FAST, RECORDS, SETTINGS, fill_tiered, needs_seaweedfs
from web.console_client import ConsoleClient
from web.record_search import search

TRANSACTIONS, PER_TRANSACTION = 12, 300
COUNT = TRANSACTIONS * PER_TRANSACTION
PATIENCE_S = 120
TWINS = ("tiered", "plain")
with_the_fake_store = pytest.mark.parametrize("cluster", [FakeStore], indirect=True)


@pytest.fixture(scope="module", params=[FakeStore, pytest.param(SeaweedFS, marks=[needs_seaweedfs, pytest.mark.full])])
def cluster(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("reads")
    settings = [*SETTINGS, "broker:remote.object_bytes=256KiB", "broker:offsets.topic.num.partitions=1",
                "broker:transaction.state.log.num.partitions=1"]
    with request.param(folder / "store") as store, \
            BucketCluster(folder / "cluster", store, remote=FAST, settings=settings) as cluster:
        eventually("the bucket works", lambda: cluster.run("remote", "check").returncode == 0, PATIENCE_S)
        yield cluster


class Twins:
    """The topics `tiered` and `plain` with the same numbered records. Every third transaction is aborted, and so is
    one that begins in the bucket and ends on the disk."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.first_ms = int(time.time() * 1000) + 600_000  # later than the markers, so that a search finds records
        cluster.flotilla("topic", "create", "plain", "--config", "remote.storage.enable=false", "--wait")
        cluster.flotilla("topic", "create", "tiered", "--wait", "--config", "remote.storage.enable=true",
                         "--config", "segment.bytes=1MiB", "--config", "local.retention.bytes=1MiB")
        short, spanning = self.producer("short"), self.producer("spanning")
        spanning.begin_transaction()
        for transaction in range(TRANSACTIONS):
            short.begin_transaction()
            for number in range(transaction * PER_TRANSACTION, (transaction + 1) * PER_TRANSACTION):
                self.produce(short, f"{number:01000}", number)
            short.flush(PATIENCE_S)
            (short.abort_transaction if transaction % 3 == 1 else short.commit_transaction)(PATIENCE_S)
            end = (transaction + 1) * (PER_TRANSACTION + 2) - 1
            eventually("both topics have the marker", lambda end=end: self.end_offsets() == [end, end], PATIENCE_S)
            self.produce(spanning, "spanning", 0)
            spanning.flush(PATIENCE_S)
        spanning.abort_transaction(PATIENCE_S)
        eventually("most records have left the disk", lambda: self.local_start() > COUNT // 4, PATIENCE_S)
        assert self.local_start() < COUNT - PER_TRANSACTION
        self.committed = [number for number in range(COUNT) if number // PER_TRANSACTION % 3 != 1]

    def producer(self, name):
        producer = Producer({"bootstrap.servers": self.cluster.bootstrap, "transactional.id": name,
                             "batch.size": 50_000, "compression.type": "none"})
        producer.init_transactions(PATIENCE_S)
        return producer

    def produce(self, producer, value, number):
        for topic in TWINS:
            producer.produce(topic, value, f"key-{number}", timestamp=self.first_ms + number)

    def end_offsets(self):
        with open_consumer(self.cluster, "plain", "read_uncommitted") as consumer:
            return [consumer.get_watermark_offsets(TopicPartition(topic, 0), PATIENCE_S)[1] for topic in TWINS]

    def local_start(self):
        return partition_status(self.cluster, "tiered")["local_start_offset"] or 0


@pytest.fixture(scope="module")
def twins(cluster):
    return Twins(cluster)


def partition_status(cluster, topic):
    return cluster.ask("remote", "status", topic)["topics"][0]["partitions"][0]


def open_consumer(cluster, topic, isolation):
    """It reports a reset of its position as an error."""
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "unused", "enable.auto.commit": False,
                         "isolation.level": isolation, "auto.offset.reset": "error", "check.crcs": True,
                         "enable.partition.eof": True, "fetch.wait.max.ms": 20, "log_level": 0})
    consumer.assign([TopicPartition(topic, 0, 0)])
    return contextlib.closing(consumer)


def read_to_end(consumer):
    records = []
    while (message := consumer.poll(PATIENCE_S)).error() is None:
        records.append((message.offset(), message.timestamp(), message.key(), message.value()))
    assert message.error().code() == KafkaError._PARTITION_EOF
    return records


@pytest.mark.parametrize("isolation", ["read_committed", "read_uncommitted"])
def test_a_consumer_gets_the_same_records_as_from_a_plain_topic(cluster, twins, isolation):
    with open_consumer(cluster, "tiered", isolation) as tiered, open_consumer(cluster, "plain", isolation) as plain:
        records = read_to_end(tiered)
        assert records == read_to_end(plain)
    assert len(records) == (len(twins.committed) if isolation == "read_committed" else COUNT + TRANSACTIONS)


def test_a_search_by_time_finds_the_same_offset_on_both_sides_of_the_local_start(cluster, twins):
    with open_consumer(cluster, "plain", "read_uncommitted") as consumer:
        for number in (*range(0, COUNT, 97), COUNT - 1):
            found = consumer.offsets_for_times(
                [TopicPartition(topic, 0, twins.first_ms + number) for topic in TWINS], PATIENCE_S)
            assert [answer.offset for answer in found] == [number + number // PER_TRANSACTION * 2] * 2


def test_the_cli_reads_and_searches_across_the_local_start(cluster, twins):
    for words in ([], ["--isolation", "uncommitted"], ["--from", f"@{twins.first_ms + 250}", "--until", COUNT - 1],
                  ["--grep-key-regex", "77$"], ["--from", f"-{COUNT}"]):
        printed = [cluster.flotilla("consume", topic, "--format", "%o %d %k\\n", *words) for topic in TWINS]
        assert printed[0] == printed[1] != ""


def test_a_share_group_gets_the_committed_records_from_the_bucket(cluster, twins):
    cluster.flotilla("group", "config", "workers", "--set", "share.auto.offset.reset=earliest",
                     "--set", "share.isolation.level=read_committed")
    printed = cluster.flotilla("consume", "tiered", "--share", "workers", "--follow", "--count", len(twins.committed))
    assert sorted(map(int, printed.split())) == twins.committed


@pytest.mark.parametrize("newest", [False, True])
def test_the_console_searches_across_the_local_start(cluster, twins, newest):
    console = ConsoleClient.with_token(cluster["controller1"])
    found = search(console, topic="tiered", filter={"grep-key-regex": "77$"}, newest=newest)
    expected = [f"key-{number}" for number in twins.committed if number % 100 == 77]
    assert [record["key"] for record in found] == expected[::-1 if newest else 1]


@pytest.mark.full
@with_the_fake_store
def test_while_the_bucket_fails_readers_get_an_error_or_wait_and_producers_go_on(cluster):
    fill_tiered(cluster, "outage")
    console = ConsoleClient.with_token(cluster["controller1"])
    cluster.store.intercept = lambda method, key: error(503, "SlowDown", "Come back later")
    try:
        with open_consumer(cluster, "outage", "read_committed") as waiting:
            cluster.flotilla("produce", "outage", stdin="during the outage\n")
            assert cluster.flotilla("consume", "outage", "--from", "-1") == "during the outage\n"
            done = cluster.run("consume", "outage", "--timeout", "2s")
            assert (done.returncode, done.stdout, "see flotilla cluster status" in done.stderr) == (3, "", True)
            searched = console.post("record/read", {"topic": "outage", "filter": {"grep": "1"}})
            assert "the end was not reached" in searched.json()["error"]
            eventually("the status has the store's message",
                       lambda: "Come back later" in cluster.flotilla("cluster", "status"), PATIENCE_S)
            cluster.store.intercept = lambda method, key: None
            assert [value.decode() for *_, value in read_to_end(waiting)] == [*RECORDS.split(), "during the outage"]
    finally:
        cluster.store.intercept = lambda method, key: None


@with_the_fake_store
def test_the_page_about_problems_can_be_followed(cluster):
    fill_tiered(cluster, "orders")
    objects = cluster.store.objects
    keys = cluster.store.keys(f"a/b/{cluster.topic('orders')['topic_id']}/0/")
    first_key = min(key for key in keys if "start-" not in key)

    with Page("bucket-problems", cluster) as page:
        cluster.store.intercept = lambda method, key: error(503, "SlowDown", "Please reduce your request rate.")
        try:
            cluster.flotilla("produce", "orders", stdin="later\n")
            page.run("remote status", repeats=True)
        finally:
            cluster.store.intercept = lambda method, key: None
        page.run("remote check", repeats=True)

        saved = objects.pop(first_key)
        shown = page.run("remote status orders", repeats=True)
        eventually("a warning", lambda: "backup_unusable" in cluster.flotilla("cluster", "status"), PATIENCE_S)
        last, key = re.search(r"offsets 0 to (\d+) is missing: (\S+)", shown).groups()
        assert first_key.endswith(key)
        objects[first_key] = saved
        eventually("the object is back", lambda: not partition_status(cluster, "orders")["error"], PATIENCE_S)

        objects[first_key] = bytes(len(saved))
        done = cluster.run("consume", "orders", "--timeout", "2s")
        assert (done.returncode != 0, done.stdout) == (True, "")
        eventually("the corruption is found", lambda: "is corrupt" in cluster.flotilla("remote", "status"), PATIENCE_S)
        page.replacements["2000"] = int(last) + 1
        page.run("topic trim")
        assert cluster.flotilla("consume", "orders").split() == [*RECORDS.split()[int(last) + 1:], "later"]
        eventually("no object is damaged", lambda: partition_status(cluster, "orders")["damaged_objects"] == 0,
                   PATIENCE_S)

        page.run("remote purge orders")
        objects["a/b/q1Sh1ZsxQkGm3vT0mXw9-A/0/1/forgotten"] = b"x"
        eventually("a backup", lambda: cluster.run("cluster", "restore", "--dry-run").returncode == 0, PATIENCE_S)
        assert "lacks topic_id=q1Sh1ZsxQkGm3vT0mXw9-A" in cluster["controller1"].log.read_text()
        page.run("--topic-id")
        eventually("the purge", lambda: "a/b/q1Sh1ZsxQkGm3vT0mXw9-A/0/1/forgotten" not in objects, PATIENCE_S)
