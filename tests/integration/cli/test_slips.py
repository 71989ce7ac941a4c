"""Commands that are valid, but probably not what the operator meant."""

import os
import subprocess

import pytest
from cluster import TestCluster, build_bin, eventually
from confirmations import open_question
from confluent_kafka import Consumer
from terminal import Terminal


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = ["brokers:offsets.topic.num.partitions=1", "brokers:group.initial.rebalance.delay.ms=0"]
    with TestCluster(tmp_path_factory.mktemp("slips") / "cluster", 1, 1, settings=settings) as c:
        fill(c, "orders")
        fill(c, "archive", "--config", "retention.ms=-1")
        fill(c, "table", "--config", "cleanup.policy=compact", "--config", "retention.ms=1ms")
        c.flotilla("group", "reset", "billing", "orders", "--to", 100)
        c.flotilla("group", "reset", "packers", "orders", "--share", "--to", 250)
        yield c


def fill(cluster, topic, *options):
    cluster.flotilla("topic", "create", topic, "--partitions", 1, "--wait", *options)
    cluster.flotilla("produce", topic, "--fixed-key", "k", stdin="".join(f"{i}\n" for i in range(300)))


def command(cluster, line):
    return [os.path.join(build_bin(), "flotilla"), *line.split(), "--bootstrap", cluster.bootstrap]


def on_terminal(cluster, line, answer):
    with Terminal() as terminal:
        terminal.type(answer + "\n")
        done = subprocess.run(command(cluster, line), stdin=terminal.device, stderr=terminal.device, check=False)
        return done.returncode, terminal.screen()


def retention(cluster, topic):
    return next(row["value"] for row in cluster.ask("topic", "config", topic) if row["name"] == "retention.ms")


@pytest.mark.parametrize("line", [
    "topic config orders --set retention.ms=7ms", "topic config orders --set retention.bytes=1",
    "cluster config set log.retention.ms 7ms", "topic delete orders", "topic trim orders --to end",
])
def test_whatever_deletes_records_names_the_unread_ones_and_asks(cluster, line):
    before = cluster.ask("topic", "config", "orders")
    status, screen = on_terminal(cluster, line, "no")
    dry = cluster.run(*line.split(), "--dry-run")
    assert (status, dry.returncode) == (1, 0)
    for said in (screen, dry.stderr):
        assert "200 records that consumer group billing has not read" in said
        assert "50 jobs that share group packers has not finished" in said
        assert "archive" not in said
    assert cluster.ask("topic", "config", "orders") == before
    assert len(cluster.flotilla("consume", "orders").splitlines()) == 300


@pytest.mark.parametrize(("change", "deletes"), [
    ("orders --set retention.ms=1d", False), ("orders --set retention.bytes=1GiB", False),
    ("orders --set segment.ms=1d", False), ("archive --unset retention.ms", False),
    ("table --set retention.bytes=1", False), ("table --unset cleanup.policy", True),
    ("orders --set cleanup.policy=compact", True), ("orders --set retention.bytes=1KiB", True),
])
def test_preview_follows_the_effective_settings(cluster, change, deletes):
    assert cluster.ask("topic", "config", *change.split(), "--dry-run")["may_delete_records"] == deletes


def test_harmless_confirmed_and_scripted_changes_are_made(cluster):
    fill(cluster, "scratch")
    line = "topic config scratch --set retention.ms="
    for value, answer, stored in (("1h", "no", "3600000"), ("9ms", "yes", "9"), ("8ms --yes", "no", "8")):
        assert on_terminal(cluster, line + value, answer)[0] == 0
        assert retention(cluster, "scratch") == stored
    cluster.flotilla(*(line + "7ms").split())
    assert retention(cluster, "scratch") == "7"


@pytest.mark.parametrize(("line", "warning"), [
    ("group reset biling archive --dry-run", "group biling does not exist"),
    ("group config pakcers --set share.delivery.count.limit=3", "group pakcers does not exist"),
    ("group config billing --dead-letters dlq.billing", "billing is not a share group"),
    ("group config packers --set share.delivery.count.limit=3", None),
    ("topic create orders --if-not-exists --partitions 6", "exists with --partitions 1, not 6"),
    ("topic create orders --if-not-exists --config cleanup.policy=compact", "exists without cleanup.policy=compact"),
    ("topic create archive --if-not-exists --partitions 1 --replication 1 --config retention.ms=-1", None),
])
def test_doubtful_command_warns_and_succeeds(cluster, line, warning):
    done = cluster.run(*line.split())
    assert done.returncode == 0, done.stderr
    assert warning in done.stderr if warning else done.stderr == ""


def test_dry_run_of_a_reset_warns_of_members(cluster):
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "busy"})
    consumer.subscribe(["archive"])
    eventually("an assignment", lambda: consumer.poll(0.1) or consumer.assignment())
    assert "has members" in cluster.run("group", "reset", "busy", "archive", "--dry-run").stderr
    consumer.close()


@pytest.mark.parametrize("line", ["topic delete {}", "topic config {} --set retention.bytes=1",
                                  "group reset readers {} --to end"])
def test_a_confirmation_does_not_apply_to_a_topic_that_was_created_during_the_question(cluster, line):
    topic = "replaced-" + line.split()[1]
    fill(cluster, topic)
    with Terminal() as terminal, subprocess.Popen(command(cluster, line.format(topic)), stdin=terminal.device,
                                                  stderr=terminal.device) as asking:
        try:
            terminal.wait_for("[y/N]")
            cluster.flotilla("topic", "delete", topic, "--wait")
            fill(cluster, topic)
        finally:
            terminal.type("y\n")
        assert asking.wait() == 1
        assert "deleted and created again" in terminal.screen()
    assert len(cluster.flotilla("consume", topic).split()) == 300


@pytest.mark.parametrize("noun", ["topic", "queue"])
def test_a_deletion_is_refused_for_records_where_none_were_shown_but_not_for_more_of_them(cluster, noun):
    name = f"filling-{noun}"
    cluster.flotilla(noun, "create", name)
    with open_question(cluster, f"{noun} delete {name}", 1):
        cluster.flotilla("produce", name, stdin="a\n")
    with open_question(cluster, f"{noun} delete {name}", 0) as screen:
        cluster.flotilla("produce", name, stdin="b\n")
    assert {"topic": "had up to 2 records", "queue": "had 2 messages"}[noun] in screen[0]


def test_a_group_that_is_created_again_during_the_question_is_not_deleted(cluster):
    cluster.flotilla("group", "reset", "reborn", "orders", "--to", 1)
    with open_question(cluster, "group delete reborn", 1):
        cluster.flotilla("group", "delete", "reborn")
        cluster.flotilla("group", "reset", "reborn", "archive", "--to", 1)
    assert on_terminal(cluster, "group delete reborn", "y")[0] == 0


def test_the_preview_of_a_trim_fails_for_a_compacted_topic(cluster):
    result = cluster.run("topic", "trim", "table", "--to", "end", "--dry-run")
    assert result.returncode == 1 and "cleanup.policy does not include delete" in result.stderr


def waiting(cluster, queue, state="waiting"):
    return [message["value"] for message in cluster.ask("queue", "peek", queue, "--state", state)["messages"]]


@pytest.mark.parametrize("queue", ["purged", "purged.fifo", "purged-share"])
def test_a_purge_leaves_the_messages_that_arrive_during_the_question(cluster, queue):
    def send(value):
        cluster.flotilla("produce", queue, "--fixed-key", "k", stdin=value + "\n")
        if queue == "purged":
            cluster.flotilla("produce", "purged.sqs-delayed", "--delay", "10m", stdin=value + "\n")

    if queue == "purged-share":
        cluster.flotilla("topic", "create", queue, "--partitions", 2, "--wait")
        cluster.flotilla("group", "reset", queue, queue, "--share")
    else:
        cluster.flotilla("queue", "create", queue, *(["--deduplicate-by", "content"] if "fifo" in queue else []))
    send("shown")
    with open_question(cluster, f"queue purge {queue}", 0):
        send("later")
    assert waiting(cluster, queue) == ["later"]
    assert waiting(cluster, queue, "delayed") == (["later"] if queue == "purged" else [])


def test_deleting_the_topic_of_a_queue_deletes_its_staging_topic(cluster):
    cluster.flotilla("queue", "create", "doomed")
    assert "doomed.sqs-delayed" in cluster.run("topic", "delete", "doomed", "--dry-run").stderr
    assert "doomed.sqs-delayed" in cluster.flotilla("topic", "list")
    assert cluster.ask("topic", "delete", "doomed", "--wait")["topic"] == "doomed"
    eventually("both are gone", lambda: "doomed" not in cluster.flotilla("topic", "list"))
    cluster.flotilla("queue", "create", "doomed")


def test_a_subject_that_gets_a_version_during_the_question_is_not_deleted(cluster, tmp_path):
    def register(symbols):
        (tmp_path / "e.avsc").write_text(f'{{"type": "enum", "name": "E", "symbols": [{symbols}]}}')
        cluster.flotilla("schema", "register", tmp_path / "e.avsc", "--subject", "colors")

    register('"A"')
    with open_question(cluster, "schema delete colors", 1):
        register('"A", "B"')
    assert "colors" in cluster.flotilla("schema", "list")
    assert on_terminal(cluster, "schema delete colors", "y")[0] == 0


@pytest.mark.full
@pytest.mark.parametrize("verb", ["failover", "promote"])
def test_a_mirror_that_is_created_again_during_the_question_keeps_copying(cluster, tmp_path, verb):
    with TestCluster(tmp_path / "source", 1, 1) as source:
        def create():
            cluster.flotilla("mirror", "create", verb, source.bootstrap, "--topic", "none", "--group", "none",
                             "--no-acls", "--no-quotas")

        create()
        with open_question(cluster, f"mirror {verb} {verb}", 1):
            cluster.flotilla("mirror", "delete", verb)
            create()
        assert not cluster.ask("mirror", "status", verb)["state"].startswith("promot")
        cluster.flotilla("mirror", "delete", verb)
