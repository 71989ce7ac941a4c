"""An exactly-once Kafka Streams job with a backlog loses no input when its cluster is lost.

The copy of the job's output falls behind, while the job goes on committing and purging its repartition topic.
"""

import contextlib
import shutil

import pytest
from applications import JavaApplication
from cluster import eventually
from confluent_kafka import Producer
from loads.streams_job import PARTITIONS, Process, Traffic
from servers.buckets import BucketCluster, FakeStore, error
from servers.mirrors import PATIENCE, SMALL, wait_topic

RECORDS = 40_000
MIDDLE = "job-middle-repartition"
TIMEOUT_S = 300
GAP = 10_000_000


@contextlib.contextmanager
def running_job(directory, cluster, pause_ms, settings=None):
    job = JavaApplication(directory, {
        "application.id": "job", "bootstrap.servers": cluster.bootstrap, "state.dir": directory / "state",
        "processing.guarantee": "exactly_once_v2", "transaction.timeout.ms": 60_000, "commit.interval.ms": 500,
        "repartition.purge.interval.ms": 1000, "num.stream.threads": 2, "max.poll.records": 100,
        "second.stage.pause.ms": pause_ms, **(settings or {})})
    job.words = ["TwoStages", job.properties]
    job.start()
    try:
        yield job
    finally:
        job.abandon()


def create_topics(cluster, *options):
    for topic in ("in", "out"):
        cluster.flotilla("topic", "create", topic, "--partitions", 1, "--wait", *options)
    cluster.flotilla("produce", "in", stdin="".join(f"{number}\n" for number in range(RECORDS)))


def purged(cluster):
    return int(cluster.run("consume", MIDDLE, "--count", 1, "--format", "%o").stdout or 0)


def await_purges(cluster, records):
    target = purged(cluster) + records
    eventually("the job purges its repartition topic", lambda: purged(cluster) >= target, TIMEOUT_S, pause=1)


def await_first_stage(cluster):
    """Afterwards, only the repartition topic can bring the backlog back."""
    await_purges(cluster, 1)

    def has_read_all():
        return any((row["topic"], row["committed"]) == ("in", RECORDS)
                   for row in cluster.ask("group", "describe", "job")["partitions"])

    eventually("the group exists", lambda: cluster.run("group", "describe", "job").returncode == 0, TIMEOUT_S, pause=1)
    eventually("the first stage has committed all input", has_read_all, TIMEOUT_S, pause=1)


def results(cluster):
    return set(map(int, cluster.flotilla("consume", "out", "--isolation", "committed").split()))


def expect_every_result(directory, cluster):
    assert 0 < len(results(cluster)) < RECORDS, "the cluster was to be lost in the middle of the backlog"
    with running_job(directory, cluster, 0) as job:
        eventually("the job ends", lambda: job.check() or RECORDS - 1 in results(cluster), TIMEOUT_S, pause=2)
    lost = len(set(range(RECORDS)) - results(cluster))
    assert lost == 0


def test_the_job_loses_nothing_across_a_failover(start_cluster, tmp_path):
    source, standby = start_cluster(settings=SMALL), start_cluster(settings=SMALL)
    create_topics(source)
    standby.flotilla("mirror", "create", "east", source.bootstrap, "--standby", "--wait", *PATIENCE)
    with running_job(tmp_path / "before", source, 5):
        await_first_stage(standby)
        standby.flotilla("mirror", "pause", "east", "out")
        await_purges(source, 2000)
        source["broker1"].kill()
    standby.flotilla("mirror", "failover", "east", *PATIENCE)
    expect_every_result(tmp_path / "after", standby)


@contextlib.contextmanager
def word_count(directory, cluster):
    job = Process(directory, cluster.bootstrap, "job",
                  {"processing.guarantee": "exactly_once_v2", "commit.interval.ms": 300})
    try:
        yield job
        job.stop()  # writes the checkpoints
    finally:
        job.kill()


def notices_stale_store(stale, directory, cluster):
    shutil.copytree(stale, directory, ignore=shutil.ignore_patterns("log"))
    with word_count(directory, cluster) as job:
        eventually("the job runs", lambda: "REBALANCING to RUNNING" in job.log.read_text(), TIMEOUT_S, pause=1)
    return "out of range for partition job-counts-changelog" in job.log.read_text()


def test_streams_notices_a_store_that_is_newer_than_its_changelog_after_a_failover(start_cluster, tmp_path):
    """The store's checkpoint is inside the changelog's gap, where other consumers wait for new records."""
    source, standby = start_cluster(settings=SMALL), start_cluster(settings=SMALL)
    for topic in ("in", "labels", "out"):
        source.flotilla("topic", "create", f"job-{topic}", "--partitions", PARTITIONS, "--wait")
    standby.flotilla("mirror", "create", "east", source.bootstrap, "--wait", *PATIENCE)
    with word_count(tmp_path / "stale", source), contextlib.closing(Traffic(source.bootstrap, "job")) as traffic:
        traffic.await_output()
        traffic.expect_exact()
        copied_rounds = traffic.rounds
        eventually("everything is copied", lambda: standby.flotilla("mirror", "verify", "east"), TIMEOUT_S, pause=1)
        standby.flotilla("mirror", "pause", "east")
        wait_topic(standby, "east", "job-counts-changelog", state="paused")
        traffic.is_writing = True
        eventually("more input is written", lambda: traffic.rounds >= copied_rounds + 30, TIMEOUT_S)
        traffic.expect_exact()
    source["broker1"].kill()
    standby.flotilla("mirror", "failover", "east", *PATIENCE)

    assert notices_stale_store(tmp_path / "stale", tmp_path / "first", standby)
    with word_count(tmp_path / "empty", standby), \
            contextlib.closing(Traffic(standby.bootstrap, "job", copied_rounds)) as traffic:
        traffic.await_output()
        traffic.expect_exact()
    for topic in ("job-in", "job-counts-changelog"):
        assert max(map(int, standby.flotilla("consume", topic, "--format", r"%o\n").split())) > GAP
    assert notices_stale_store(tmp_path / "stale", tmp_path / "late", standby)  # after another instance has written


def write_tables(cluster, value, key="k"):
    producer = Producer({"bootstrap.servers": cluster.bootstrap})
    for topic in ("prices", "rates"):
        producer.produce(topic, value, key)
    assert producer.flush(TIMEOUT_S) == 0


def await_tables(directory, cluster, guarantee, value):
    """Starts the job again if it exits, because Streams stops after it has discarded a global store."""
    job = JavaApplication(directory, {
        "application.id": "tables", "bootstrap.servers": cluster.bootstrap, "state.dir": directory.parent / "state",
        "processing.guarantee": guarantee, "commit.interval.ms": 300, "consumer.session.timeout.ms": 10_000})
    job.words = ["Tables", job.properties]

    def has_value():
        if job.process.poll() is not None:
            job.start()
        return f"{value} {value}" in (directory / "output").read_text()

    job.start()
    try:
        eventually(f"both tables have the value {value}", has_value, TIMEOUT_S, pause=1)
        job.stop()  # writes the checkpoints
    finally:
        job.abandon()


@pytest.mark.full
@pytest.mark.parametrize(("guarantee", "is_written"), [("at_least_once", True), ("exactly_once_v2", False)])
def test_tables_without_a_changelog_drop_a_lost_value(start_cluster, tmp_path, guarantee, is_written):
    source, standby = start_cluster(settings=SMALL), start_cluster(settings=SMALL)
    for topic in ("prices", "rates"):
        source.flotilla("topic", "create", topic, "--partitions", 1, "--wait", "--config", "cleanup.policy=compact")
    write_tables(source, "copied")
    standby.flotilla("mirror", "create", "east", source.bootstrap, "--wait", *PATIENCE)
    standby.flotilla("mirror", "pause", "east")
    for topic in ("prices", "rates"):
        wait_topic(standby, "east", topic, state="paused")
    write_tables(source, "lost")
    await_tables(tmp_path / "before", source, guarantee, "lost")
    source["broker1"].kill()
    standby.flotilla("mirror", "failover", "east", *PATIENCE)
    if is_written:
        write_tables(standby, "opens the gap", key="other")
    await_tables(tmp_path / "after", standby, guarantee, "copied")


def test_the_job_loses_nothing_across_a_restore(tmp_path):
    options = {"remote": {"upload_every": "3s"}, "settings": SMALL}
    with FakeStore(tmp_path / "store") as store:
        with BucketCluster(tmp_path / "lost", store, **options) as lost:
            create_topics(lost, "--config", "remote.storage.enable=true")
            output = lost.topic("out")["topic_id"]
            with running_job(tmp_path / "before", lost, 5, {"topic.remote.storage.enable": "true"}):
                await_first_stage(lost)
                lost.flotilla("remote", "upload", *PATIENCE)
                store.intercept = lambda _, key: error(503, "SlowDown") if key.startswith(output) else None
                await_purges(lost, 2000)
                lost["broker1"].kill()
        store.intercept = lambda *_: None
        with BucketCluster(tmp_path / "new", store, **options) as new:
            new.flotilla("cluster", "restore", "--yes", *PATIENCE)
            expect_every_result(tmp_path / "after", new)
