"""Queue retention with real producers, and across a failover and a restore."""

import itertools

import pytest
from cluster import eventually
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, ConfigResource
from servers.buckets import BucketCluster, FakeStore
from servers.mirrors import PATIENCE, SMALL

SETTINGS = [*SMALL, "broker:log.retention.check.interval.ms=200"]
TIERED = "remote.storage.enable"


def create_queue(cluster, *settings, retention="1"):
    settings = ("flotilla.queue.retention=true", f"retention.ms={retention}", *settings)
    cluster.flotilla("topic", "create", "jobs", "--partitions", 1, "--wait", *(f"--config={each}" for each in settings))


def work(cluster, count):
    return cluster.flotilla("consume", "jobs", "--share", "workers", "--follow", "--count", count).split()


def await_problem(cluster, code):
    def is_listed():
        return code in {each["code"] for each in cluster.ask("cluster", "status")["problems"]}

    eventually(code, is_listed, 120, 0.2)


def await_log(cluster, *values):
    eventually(f"the log has {values}", lambda: cluster.flotilla("consume", "jobs").split() == list(values), 120, 0.2)


@pytest.mark.parametrize("is_idempotent", [True, False])
def test_a_producer_waits_at_a_full_queue_and_each_job_arrives_once(start_cluster, is_idempotent):
    cluster = start_cluster(settings=SETTINGS)
    create_queue(cluster, "retention.bytes=4000")
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": is_idempotent,
                         "batch.num.messages": 5})
    jobs, errors = [f"{n:0100}" for n in range(100)], []
    for job in jobs:
        producer.produce("jobs", job, on_delivery=lambda error, _: errors.append(error))
    await_problem(cluster, "queue_full")
    assert producer.flush(0) >= 60
    refusal = cluster.run("produce", "jobs", "--timeout", "2s", stdin="refused\n").stderr
    assert "The queue is full" in refusal and "raise that limit. 0 records were written" in refusal
    done = work(cluster, len(jobs))
    assert (done if is_idempotent else sorted(done)) == jobs
    assert (producer.flush(120), errors) == (0, [None] * len(jobs))
    await_log(cluster)


def test_an_idempotent_producer_goes_on_after_its_records_have_timed_out(start_cluster):
    cluster = start_cluster(settings=SETTINGS)
    create_queue(cluster, "retention.bytes=1")
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True,
                         "message.timeout.ms": 2000})

    def is_stored(job):
        errors = []
        producer.produce("jobs", job, on_delivery=lambda error, _: errors.append(error))
        assert producer.flush(120) == 0
        return errors[0] is None

    for job in ("first", "second"):
        eventually(job, lambda job=job: is_stored(job) or cluster.flotilla("consume", "jobs").split() == [job], 120)
        assert not is_stored("refused")
        assert work(cluster, 1) == [job]


def leave_two_old_jobs(cluster, *settings):
    create_queue(cluster, *settings)
    cluster.flotilla("produce", "jobs", stdin="done\n")
    assert work(cluster, 1) == ["done"]
    cluster.flotilla("produce", "jobs", stdin="a\nb\n")


def assert_old_jobs_are_kept_until_done(cluster):
    cluster.flotilla("group", "config", "workers", "--lag-limit", "10s")
    eventually("the jobs are listed",
               lambda: "queue_unattended" in [f["code"] for f in cluster.cluster_status()["findings"]], 120)
    assert work(cluster, 2) == ["a", "b"]


def test_ending_the_hold_of_a_restored_queue_warns_of_its_deletions(start_cluster):
    cluster = start_cluster(settings=SETTINGS)
    create_queue(cluster, "cleanup.policy=")
    done = cluster.run("topic", "config", "jobs", "--set", "cleanup.policy=delete", "--dry-run")
    assert "the records that all groups have finished" in done.stderr


def test_on_a_low_disk_workers_can_join_and_an_abandoned_group_can_be_removed(start_cluster):
    cluster = start_cluster(settings=SETTINGS)
    leave_two_old_jobs(cluster)
    cluster.flotilla("topic", "config", "jobs", "--set", "retention.ms=1d")
    cluster.flotilla("group", "reset", "old", "jobs", "--share", "--to", "beginning")
    cluster["broker1"].stop()
    cluster.change(settings=[*SETTINGS, "broker:low_disk=1000TiB"])
    cluster["broker1"].start()
    await_problem(cluster, "broker_disk_full")
    await_problem(cluster, "queue_abandoned")
    assert work(cluster, 2) == ["a", "b"]
    cluster.flotilla("group", "delete-offsets", "old", "jobs")
    await_log(cluster)


def test_finished_jobs_leave_the_disk_although_the_queue_never_runs_empty(start_cluster):
    cluster = start_cluster(settings=SETTINGS)
    create_queue(cluster, retention="1d")
    cluster.flotilla("produce", "jobs", stdin=("x" * 500_000 + "\n") * 120)

    def has_shrunk():
        cluster.flotilla("produce", "jobs", stdin="next\n")
        cluster.flotilla("group", "reset", "workers", "jobs", "--share", "--offsets", f"0={next(last_offsets)}")
        return sum(file.stat().st_size for file in (cluster["broker1"].data / "partitions").rglob("*")) < 30e6

    last_offsets = itertools.count(120)
    eventually("the large jobs have left the disk", has_shrunk, 60, 0.3)


def test_delayed_messages_wait_for_a_full_queue_and_the_check_passes(start_cluster):
    cluster = start_cluster(settings=SETTINGS)
    create_queue(cluster, "retention.bytes=1")
    cluster.flotilla("topic", "create", "later", "--deliver-to", "jobs", "--wait")
    cluster.flotilla("produce", "jobs", stdin="first\n")
    cluster.flotilla("produce", "later", "--delay", "1ms", stdin="delayed\n")
    assert "The queue is full" in cluster.run("produce", "jobs", "--timeout", "6s", stdin="refused\n").stderr
    cluster.flotilla("cluster", "status", "--check")
    assert work(cluster, 2) == ["first", "delayed"]


def test_a_replay_returns_a_job_whose_original_is_deleted(start_cluster):
    cluster = start_cluster(settings=SETTINGS)
    create_queue(cluster)
    cluster.flotilla("group", "config", "workers", "--dead-letters", "dlq.jobs")
    cluster.flotilla("produce", "jobs", stdin="failed\n")
    cluster.flotilla("consume", "jobs", "--share", "workers", "--follow", "--count", 1, "--ack", "reject")
    await_log(cluster)
    cluster.flotilla("dlq", "replay", "workers", "--yes")
    assert work(cluster, 1) == ["failed"]


@pytest.mark.ci
def test_a_mirror_that_missed_only_finished_jobs_reports_no_loss(start_cluster):
    source, standby = start_cluster(settings=SETTINGS), start_cluster(settings=SETTINGS)
    leave_two_old_jobs(source)
    standby.flotilla("mirror", "create", "east", source.bootstrap, "--standby", "--wait", *PATIENCE)
    standby["broker1"].stop()
    source.flotilla("produce", "jobs", stdin="missed\n")
    assert work(source, 3) == ["a", "b", "missed"]
    source.flotilla("produce", "jobs", stdin="waiting\n")
    await_log(source, "waiting")
    standby["broker1"].start()
    await_log(standby, "waiting")
    assert "records were not mirrored" not in standby["broker1"].log.read_text()
    eventually("the check passes", lambda: standby.flotilla("mirror", "status", "east", "--check"), 120, 0.3)


def test_old_jobs_survive_a_failover(start_cluster):
    source, standby = start_cluster(settings=SETTINGS), start_cluster(settings=SETTINGS)
    leave_two_old_jobs(source)
    await_log(source, "a", "b")
    standby.flotilla("mirror", "create", "east", source.bootstrap, "--standby", "--wait", *PATIENCE)
    standby.flotilla("mirror", "verify", "east")
    source["broker1"].kill()
    standby.flotilla("mirror", "failover", "east")
    assert_old_jobs_are_kept_until_done(standby)
    await_log(standby)


@pytest.mark.full
def test_a_queue_returns_to_a_cluster_that_has_finished_more_jobs(start_cluster):
    east, west = start_cluster(settings=SETTINGS), start_cluster(settings=SETTINGS)
    leave_two_old_jobs(east)
    east.flotilla("topic", "config", "jobs", "--set", "retention.ms=1d")
    west.flotilla("mirror", "create", "east", east.bootstrap, "--wait", *PATIENCE)
    west.flotilla("mirror", "promote", "east", "--yes", "--wait", "--leave-source-writable", *PATIENCE)
    west.flotilla("mirror", "promote", "east", "--group", "workers", "--yes", *PATIENCE)  # or its progress would follow
    assert work(east, 2) == ["a", "b"]
    await_log(east)
    west.flotilla("produce", "jobs", stdin="c\n")
    assert "diverged" in east.run("mirror", "create", "west", west.bootstrap, "--reverse", "--wait", *PATIENCE).stderr
    east.flotilla("mirror", "resume", "west", "jobs", "--recopy", "--yes", *PATIENCE)
    await_log(east, "a", "b", "c")
    east.flotilla("mirror", "promote", "west", "--yes", "--wait", *PATIENCE)
    assert work(east, 3) == ["a", "b", "c"]


def test_old_jobs_and_dead_letters_survive_a_restore(tmp_path):
    with FakeStore(tmp_path / "store") as store:
        with BucketCluster(tmp_path / "lost", store, settings=SETTINGS) as lost:
            lost.flotilla("group", "config", "workers", "--dead-letters", "dlq.jobs")
            lost.flotilla("produce", "dlq.jobs", stdin="failed\n")
            leave_two_old_jobs(lost, f"{TIERED}=true")
            lost.flotilla("remote", "upload", *PATIENCE)
        with BucketCluster(tmp_path / "new", store, settings=SETTINGS) as new:
            assert "retention time has passed" not in new.flotilla("cluster", "restore", "--force", "--yes", *PATIENCE)
            assert new.flotilla("consume", "dlq.jobs").split() == ["failed"]
            assert_old_jobs_are_kept_until_done(new)


def test_a_staging_topic_reports_the_tiering_of_its_target(tmp_path):
    with FakeStore(tmp_path / "store") as store, BucketCluster(tmp_path / "cluster", store, settings=SMALL) as cluster:
        cluster.flotilla("topic", "create", "jobs", "--config", f"{TIERED}=false")
        cluster.flotilla("topic", "create", "later", "--deliver-to", "jobs", "--wait")
        admin = AdminClient({"bootstrap.servers": cluster.bootstrap})

        def reported():
            (future,) = admin.describe_configs([ConfigResource("topic", "later")]).values()
            rows = [line.split() for line in cluster.flotilla("topic", "config", "later").splitlines()]
            return [future.result(120)[TIERED].value, *(row[1] for row in rows if TIERED in row)]

        assert reported() == ["false", "false"]
        cluster.flotilla("topic", "config", "jobs", "--set", f"{TIERED}=true")
        eventually("the broker and the controller report it", lambda: reported() == ["true", "true"], 60)
        done = cluster.run("topic", "config", "later", "--set", "flotilla.queue.retention=true")
        assert "for 'jobs' instead" in done.stderr


def test_jobs_beyond_the_default_retention_stay_on_a_standby_and_block_no_promotion(start_cluster):
    source = start_cluster(settings=[*SETTINGS, "brokers:log.retention.ms=1s"])
    standby = start_cluster(settings=SETTINGS)
    source.flotilla("topic", "create", "jobs", "--partitions", 1, "--wait")
    source.flotilla("group", "reset", "workers", "jobs", "--share", "--to", "beginning")
    source.flotilla("produce", "jobs", stdin="a\nb\n")
    await_problem(source, "queue_abandoned")
    standby.flotilla("mirror", "create", "east", source.bootstrap, "--standby", "--wait", *PATIENCE)
    standby.flotilla("mirror", "promote", "east", "--yes", *PATIENCE)
    await_problem(standby, "queue_abandoned")
    assert work(standby, 2) == ["a", "b"]
    await_log(standby)
