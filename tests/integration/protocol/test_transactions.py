"""Transactions on real processes, with librdkafka, the flotilla command and the example program."""

import subprocess
import sys

import pytest
from cluster import ROOT, TestCluster, eventually
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from loads import txn_pipeline
from test_manual import Page
from txn_wire import PATIENCE_S, RawProducer, find_coordinator

SETTINGS = ["brokers:offsets.topic.num.partitions=1", "brokers:transaction.state.log.num.partitions=2"]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with TestCluster(tmp_path_factory.mktemp("transactions") / "cluster", 1, 1, SETTINGS) as running:
        yield running


def create(cluster, topic, partitions=1):
    cluster.flotilla("topic", "create", topic, "--partitions", partitions, "--wait", "--timeout", "100s")


def consume(cluster, topic, *options):
    return cluster.flotilla("consume", topic, "--timeout", "100s", *options).split()


def consume_incompletely(cluster, topic):
    done = cluster.run("consume", topic, "--timeout", "5s")
    assert done.returncode == 3 and "behind an open transaction" in done.stderr, done.stderr
    return done.stdout.split()


def wait_for_markers(cluster):
    def states():
        return {row["state"] for row in cluster.ask("transaction", "list")}

    eventually("all markers are written", lambda: not states() & {"PrepareCommit", "PrepareAbort"}, PATIENCE_S)


def producer(cluster, transactional_id):
    settings = {"transactional.id": transactional_id, "transaction.timeout.ms": 600_000, "log_level": 0}
    created = Producer({"bootstrap.servers": cluster.bootstrap, **settings})
    created.init_transactions(PATIENCE_S)
    created.list_topics(timeout=PATIENCE_S)
    return created


def begin(writer, topic, value, partitions=1):
    writer.begin_transaction()
    for partition in range(partitions):
        writer.produce(topic, value, partition=partition)
    assert writer.flush(PATIENCE_S) == 0


def raw_producer(cluster, transactional_id, **options):
    created = RawProducer(find_coordinator(cluster.bootstrap, transactional_id), transactional_id)
    assert created.init(**options) == 0
    return created


def test_librdkafka_commits_aborts_and_is_fenced(cluster):
    create(cluster, "mixed", 2)
    zombie = producer(cluster, "mixed")
    for value in ("aborted", "committed", "aborted"):
        begin(zombie, "mixed", value, 2)
        (zombie.commit_transaction if value == "committed" else zombie.abort_transaction)(PATIENCE_S)
    begin(zombie, "mixed", "fenced", 2)
    cluster.flotilla("produce", "mixed", "--partition", 0, stdin="plain\n")
    assert consume_incompletely(cluster, "mixed") == ["committed"] * 2

    producer(cluster, "mixed")
    with pytest.raises(KafkaException) as raised:
        zombie.commit_transaction(PATIENCE_S)
    assert raised.value.args[0].code() == KafkaError._FENCED

    everything = ["aborted", "committed", "aborted", "fenced", "plain"]
    assert consume(cluster, "mixed", "--partition", 0, "--isolation", "uncommitted") == everything
    assert consume(cluster, "mixed", "--partition", 0) == ["committed", "plain"]
    assert consume(cluster, "mixed", "--partition", 0, "--from", 3) == ["plain"]
    kcat = ["kcat", "-C", "-b", cluster.bootstrap, "-t", "mixed", "-p", "0", "-e", "-q"]
    assert subprocess.check_output(kcat, text=True, timeout=PATIENCE_S).split() == ["committed", "plain"]

    def has_counted():
        metrics = cluster.metrics("broker1")
        outcomes = [metrics[f'transactions_total{{outcome="{name}"}}'] for name in ("commit", "abort", "fenced")]
        return all(outcomes) and metrics["transaction_commit_seconds_count"] and metrics["transactional_ids"]

    eventually("the metrics count each outcome", has_counted, PATIENCE_S)


def test_librdkafka_commits_offsets_only_with_their_transaction(cluster):
    create(cluster, "consumed")
    writer = producer(cluster, "offsets")
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "readers"})
    for offset, end in ((3, writer.commit_transaction), (9, writer.abort_transaction)):
        writer.begin_transaction()
        offsets = [TopicPartition("consumed", 0, offset)]
        writer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), PATIENCE_S)
        end(PATIENCE_S)
    wait_for_markers(cluster)
    assert consumer.committed([TopicPartition("consumed", 0)], PATIENCE_S)[0].offset == 3
    consumer.close()


def test_the_manual_tries_the_example(start_cluster):
    cluster = start_cluster(settings=SETTINGS)
    with Page("../transactions", cluster, sections=["Try it"]) as page:
        page.replacements["examples/exactly_once.py"] = (
            f"{sys.executable} -B examples/exactly_once.py --bootstrap {cluster.bootstrap}")
        page.run("exactly_once.py", prelude="trap 'kill $! 2> /dev/null || true' EXIT")


def test_the_example_copies_each_committed_record_once(cluster):
    create(cluster, "words")
    create(cluster, "shouts")
    writer = raw_producer(cluster, "words")
    for value, commit in ((b"hello", True), (b"aborted", False), (b"world", True)):
        assert (writer.produce("words", value), writer.end(commit)) == (0, 0)
    command = [sys.executable, "-B", ROOT / "examples/exactly_once.py", "words", "shouts"]
    with subprocess.Popen([*command, "--bootstrap", cluster.bootstrap, "--timeout-ms", "600000"]) as example:
        try:
            eventually("both records are copied", lambda: consume(cluster, "shouts") == ["HELLO", "WORLD"], PATIENCE_S)
        finally:
            example.terminate()
    assert example.returncode == 0
    wait_for_markers(cluster)


def test_list_and_describe_show_an_open_transaction(cluster):
    create(cluster, "shown", 2)
    writer = raw_producer(cluster, "shown")
    assert writer.produce("shown", partition=1) == 0
    described = cluster.ask("transaction", "describe", "shown")
    assert (described["state"], described["partitions"]) == ("Ongoing", ["shown-1"])
    assert (described["producer_id"], described["timeout_ms"]) == (writer.producer_id, 600_000)
    assert "shown" in [row["transactional_id"] for row in cluster.ask("transaction", "list", "--open")]
    assert cluster.ask("transaction", "list", "--older-than", "1h") == []
    (row,) = cluster.ask("transaction", "list", "--topic", "shown")
    assert (row["partition"], row["producer_id"], row["first_offset"]) == (1, writer.producer_id, 0)

    done = cluster.run("transaction", "abort", "--topic", "shown", "-p", 1, "--producer-id", writer.producer_id)
    assert done.returncode == 1 and "flotilla transaction abort shown" in done.stderr
    assert writer.end(True) == 0
    wait_for_markers(cluster)
    assert cluster.ask("transaction", "abort", "shown")["is_fenced"] is False
    assert consume(cluster, "shown") == ["v"]


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["describe", "nobody"], "no such transactional id"),
        (["abort", "nobody"], "no such transactional id"),
        (["abort"], "give either a transactional id"),
        (["abort", "id", "--partition", "0"], "give either a transactional id"),
        (["list", "--topic", "t", "--older-than", "1s"], "cannot be combined"),
    ],
)
def test_a_wrong_command_names_the_cause(cluster, words, message):
    done = cluster.run("transaction", *words)
    assert done.returncode != 0 and message in done.stderr


def test_the_manual_finds_and_aborts_open_and_orphaned_transactions(start_cluster):
    cluster = start_cluster(settings=SETTINGS)
    create(cluster, "orders")
    assert cluster.ask("transaction", "list") == []
    writer = raw_producer(cluster, "billing-1")
    assert writer.produce("orders", b"fenced") == 0
    with Page("../transactions", cluster, sections=["When read_committed consumers stop advancing"]) as page:
        assert "orders-0" in page.run("transaction describe")
        page.run("transaction abort billing-1")
        assert writer.end(True) == 90

        orphan = raw_producer(cluster, "billing-2")
        assert orphan.produce("orders", b"orphaned") == 0
        cluster.flotilla("produce", "orders", stdin="behind\n")
        cluster.flotilla("topic", "delete", "__transaction_state", "--wait", "--timeout", "100s")
        cluster["broker1"].stop()
        cluster.change(settings=["brokers:transaction.max.timeout.ms=1"])
        cluster["broker1"].start()
        line = "orders-0: a transaction has been open for"
        eventually("the status names the partition", lambda: line in cluster.flotilla("cluster", "status"), PATIENCE_S)
        eventually("the check fails", lambda: line in cluster.run("cluster", "status", "--check").stderr, PATIENCE_S)
        assert consume_incompletely(cluster, "orders") == []

        page.replacements["4001"] = orphan.producer_id
        page.run("--producer-id")
    assert consume(cluster, "orders") == ["behind"]
    eventually("the status is clean", lambda: line not in cluster.flotilla("cluster", "status"), PATIENCE_S)


@pytest.mark.full
def test_a_pipeline_is_exactly_once_while_brokers_and_workers_fail(start_cluster, tmp_path):
    cluster = start_cluster(1, 3, settings=txn_pipeline.SETTINGS)
    counts = txn_pipeline.run(cluster, tmp_path, transactions=400, workers_n=2, seed=1)
    assert counts["broker kills"] and counts["aborted transactions"]
