"""An exactly-once Kafka Streams job with a backlog loses no input when its cluster is lost.

The copy of the job's output falls behind, while the job goes on committing and purging its repartition topic.
"""

import contextlib

from applications import JavaApplication
from cluster import eventually
from servers.buckets import BucketCluster, FakeStore, error
from servers.mirrors import PATIENCE, SMALL

RECORDS = 40_000
MIDDLE = "job-middle-repartition"
TIMEOUT_S = 300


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
