"""No setting and no dead letter deletes the only copy of a job that no worker has done."""

import pytest
from cluster import TestCluster, eventually
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, ConfigResource
from servers.mirrors import SMALL

KEEPS = "flotilla.queue.retention"
TAKES_DEAD_LETTERS = "errors.deadletterqueue.group.enable=true"
SETTINGS = [*SMALL, "broker:log.retention.check.interval.ms=200", "broker:transaction.state.log.num.partitions=1",
            "broker:errors.deadletterqueue.auto.create.topics.enable=true"]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with TestCluster(tmp_path_factory.mktemp("jobs") / "cluster", 1, 1, SETTINGS) as started:
        yield started


def create(cluster, topic, *settings, jobs="job\n"):
    options = (f"--config={each}" for each in (f"{KEEPS}=true", *settings))
    cluster.flotilla("topic", "create", topic, "--partitions", 1, "--wait", *options)
    if jobs:
        cluster.flotilla("produce", topic, stdin=jobs)


def work(cluster, topic, ack="accept"):
    """Each topic's group has its name."""
    return cluster.flotilla("consume", topic, "--share", topic, "--follow", "--count", 1, "--ack", ack).strip()


def assert_kept_and_reported(cluster, topic, code):
    def is_reported():
        return any(p["code"] == code and topic in str(p) for p in cluster.ask("cluster", "status")["problems"])

    eventually(code, lambda: is_reported() or not cluster.flotilla("consume", topic), 60, 0.3)
    assert cluster.flotilla("consume", topic)


def setting(cluster, topic, name):
    return next(row["value"] for row in cluster.ask("topic", "config", topic) if row["name"] == name)


def test_removing_the_dead_letter_topic_discards_nothing(cluster):
    create(cluster, "unset", "flotilla.queue.group=unset")
    cluster.flotilla("group", "config", "unset", "--dead-letters", "dlq.unset", "--set=share.delivery.count.limit=1")
    cluster.flotilla("group", "config", "unset", "--unset=errors.deadletterqueue.topic.name")
    work(cluster, "unset", "release")
    assert_kept_and_reported(cluster, "unset", "queue_records_exhausted")


def test_a_delivery_limit_discards_nothing(cluster):
    create(cluster, "limited")
    cluster.flotilla("group", "config", "limited", "--set=share.delivery.count.limit=1")
    work(cluster, "limited", "release")
    assert_kept_and_reported(cluster, "limited", "queue_records_exhausted")
    cluster.flotilla("group", "config", "limited", "--set=share.delivery.count.limit=2")
    assert work(cluster, "limited") == "job"


def test_a_job_that_is_rejected_in_its_own_dead_letter_topic_stays(cluster):
    create(cluster, "dlq.own", TAKES_DEAD_LETTERS)
    cluster.flotilla("group", "config", "dlq.own", "--dead-letters", "dlq.own")
    work(cluster, "dlq.own", "reject")
    assert_kept_and_reported(cluster, "dlq.own", "queue_records_exhausted")
    cluster.flotilla("group", "config", "dlq.own", "--set=share.delivery.count.limit=-1")
    assert work(cluster, "dlq.own") == "job"


def test_a_job_stays_where_its_cycle_of_dead_letters_ends(cluster):
    create(cluster, "dlq.a", TAKES_DEAD_LETTERS)
    create(cluster, "dlq.b", TAKES_DEAD_LETTERS, jobs="")
    for source, target in (("dlq.a", "dlq.b"), ("dlq.b", "dlq.a"), ("dlq.a", "dlq.b")):
        cluster.flotilla("group", "config", source, "--dead-letters", target)
        work(cluster, source, "reject")
    assert_kept_and_reported(cluster, "dlq.a", "forwarding_stalled")
    cluster.flotilla("topic", "trim", "dlq.a", "--to", 2, "--yes")
    cluster.flotilla("produce", "dlq.a", stdin="next\n")
    work(cluster, "dlq.a", "reject")
    eventually("dead letters move again", lambda: "next" in cluster.flotilla("consume", "dlq.b"), 60)


def test_a_job_that_is_too_large_for_a_dead_letter_stays(cluster):
    create(cluster, "large", jobs="")
    cluster.flotilla("group", "config", "large", "--dead-letters", "dlq.large")
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "compression.type": "zstd",
                         "message.max.bytes": 32 << 20})
    producer.produce("large", b"x" * (17 << 20))
    assert producer.flush(60) == 0
    work(cluster, "large", "reject")
    assert_kept_and_reported(cluster, "large", "forwarding_stalled")


def test_a_dead_letter_topic_that_the_broker_creates_keeps_its_jobs(cluster):
    create(cluster, "auto")
    cluster.flotilla("group", "config", "auto", "--set=errors.deadletterqueue.topic.name=dlq.auto")
    work(cluster, "auto", "reject")
    eventually("the dead letter", lambda: cluster.run("consume", "dlq.auto").stdout, 60)
    assert setting(cluster, "dlq.auto", KEEPS) == "true"


def test_a_dead_letter_topic_that_the_command_creates_keeps_its_jobs(cluster):
    create(cluster, "named")
    cluster.flotilla("group", "config", "named", "--dead-letters", "dlq.named")
    assert setting(cluster, "dlq.named", KEEPS) == "true"


def test_every_new_dead_letter_topic_has_queue_retention_and_only_a_queue_needs_it(cluster):
    create(cluster, "read")
    cluster.flotilla("group", "reset", "reader", "read", "--share", "--to", "beginning")
    for group in ("reader", "other"):
        cluster.flotilla("group", "config", group, "--dead-letters", f"dlq.{group}")
        assert KEEPS in cluster.flotilla("topic", "config", f"dlq.{group}")
    cluster.flotilla("topic", "create", "dlq.unrelated", "--wait")
    done = cluster.run("group", "config", "reader", "--dead-letters", "dlq.unrelated")
    assert "warning: topic dlq.unrelated has ordinary retention" in done.stderr
    assert not cluster.run("group", "config", "reader", "--dead-letters", "dlq.reader").stderr
    assert cluster.run("dlq", "replay", "reader", "--to", "missing", "--dry-run", "--timeout", "2s").returncode == 4


def test_a_trim_warns_of_the_unfinished_jobs_that_it_deletes(cluster):
    create(cluster, "purged", jobs="a\nb\nc\n")
    trim = ("topic", "trim", "purged", "--to")
    assert "only copies of up to 3 unfinished jobs" in cluster.run(*trim, "end", "--dry-run").stderr
    cluster.flotilla("topic", "config", "purged", f"--set={KEEPS}=false", "--set=retention.ms=-1",
                     "--set=retention.bytes=-1")
    cluster.flotilla("group", "reset", "trimmer", "purged", "--share", "--offsets", "0=1")
    assert "job" not in cluster.run(*trim, 1, "--dry-run").stderr
    for option in ("--dry-run", "--yes"):
        assert "up to 2 jobs that share group trimmer has not finished" in cluster.run(*trim, "end", option).stderr


def test_a_replay_needs_no_originals(cluster):
    create(cluster, "partial", jobs="gone\nleft\n")
    cluster.flotilla("group", "reset", "partial", "partial", "--share", "--to", "beginning")
    cluster.flotilla("group", "reset", "slow", "partial", "--share", "--offsets", "0=1")
    cluster.flotilla("group", "config", "partial", "--dead-letters", "dlq.partial")
    cluster.flotilla("consume", "partial", "--share", "partial", "--follow", "--count", 2, "--ack", "reject")
    eventually("one original is left", lambda: cluster.flotilla("consume", "partial").split() == ["left"], 60)
    eventually("both dead letters", lambda: cluster.ask("dlq", "list", "partial")["total"] == 2, 60)
    assert cluster.ask("dlq", "replay", "partial")["replayed"] == 2
    assert cluster.ask("group", "describe", "partial")["lag"] == 2


def test_a_reset_warns_of_skipped_jobs_and_cannot_be_undone_once_they_are_deleted(cluster):
    create(cluster, "skipped")
    reset = ("group", "reset", "skipped", "skipped", "--share")
    assert "queue retention" not in cluster.run(*reset, "--to", "beginning", "--dry-run").stderr
    for options in (["--dry-run"], []):
        assert "skips up to 1 unfinished record" in cluster.run(*reset, "--to", "end", *options).stderr
    eventually("the job is deleted", lambda: not cluster.flotilla("consume", "skipped"), 60)
    done = cluster.run(*reset, "--offsets", "0=0")
    assert (done.returncode, "now starts at offset 1" in done.stderr) == (1, True)


@pytest.mark.parametrize(("topic", "change"), [("off", f"--set={KEEPS}=false"), ("default", f"--unset={KEEPS}")])
def test_turning_the_setting_off_needs_both_limits(cluster, topic, change):
    create(cluster, topic, "retention.ms=1")
    assert "unfinished" in cluster.run("topic", "config", topic, change, "--set=retention.ms=1d").stderr
    assert setting(cluster, topic, KEEPS) == "true"
    cluster.flotilla("topic", "config", topic, change, "--set=retention.ms=1d", "--set=retention.bytes=-1")
    assert cluster.flotilla("consume", topic).split() == ["job"]


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_a_tool_that_replaces_all_settings_cannot_turn_it_off_by_omission(cluster):
    create(cluster, "replaced")
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    limits = {"retention.ms": "1", "retention.bytes": "1000"}
    (future,) = admin.alter_configs([ConfigResource("topic", "replaced", limits)]).values()
    assert "unfinished" in str(future.exception(60))


def test_deleting_a_group_warns_that_its_jobs_cannot_be_restored(cluster):
    create(cluster, "deleted")
    cluster.flotilla("group", "reset", "deleted", "deleted", "--share", "--to", "beginning")
    for command in (("delete-offsets", "deleted", "deleted", "--dry-run"), ("delete", "deleted")):
        assert "queue retention" in cluster.run("group", *command).stderr


@pytest.mark.parametrize("keeps", ["true", "false"])
def test_a_group_without_workers_passes_a_transaction_marker_but_no_job(cluster, keeps):
    topic = f"marker-{keeps}"
    cluster.flotilla("topic", "create", topic, "--partitions", 1, "--wait", f"--config={KEEPS}={keeps}")
    cluster.flotilla("group", "reset", topic, topic, "--share", "--to", "beginning")
    cluster.flotilla("group", "config", topic, "--set=share.isolation.level=read_uncommitted")
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": topic})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce(topic, "job")
    assert producer.flush(60) == 0
    assert work(cluster, topic) == "job"
    producer.commit_transaction(60)
    producer.begin_transaction()
    producer.produce(topic, "next")
    assert producer.flush(60) == 0
    eventually("the marker is passed", lambda: cluster.ask("group", "describe", topic)["lag"] == 1, 30, 0.3)
    assert work(cluster, topic) == "next"
    producer.commit_transaction(60)


def test_a_trimmed_job_that_had_failed_holds_no_later_job_back(cluster):
    create(cluster, "trimmed")
    cluster.flotilla("group", "config", "trimmed", "--set=share.delivery.count.limit=1")
    work(cluster, "trimmed", "release")
    cluster.flotilla("topic", "trim", "trimmed", "--to", "end")
    cluster.flotilla("produce", "trimmed", stdin="next\n")
    assert work(cluster, "trimmed") == "next"
    eventually("the finished job is deleted", lambda: not cluster.flotilla("consume", "trimmed"), 30, 0.3)
