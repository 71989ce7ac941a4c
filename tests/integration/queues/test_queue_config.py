"""flotilla queue changes a queue, shows its messages and redrives chosen ones, all by the queue's name."""

import pytest
from cluster import eventually
from servers.mirrors import PATIENCE, SMALL
from servers.sqs_clients import attributes, bodies, counts, receive
from servers.sqs_cluster import SqsCluster


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with SqsCluster(tmp_path_factory.mktemp("config") / "cluster", 1, 1) as started:
        yield started


def settings(cluster, queue):
    shown = cluster.ask("queue", "config", queue)
    return tuple(map(shown.get, ("dead_letter_queue", "max_attempts", "visibility_timeout_ms", "retention_ms")))


def peek(cluster, queue, state, *options):
    return {m["value"]: m for m in cluster.ask("queue", "peek", queue, "--state", state, *options)["messages"]}


def test_an_existing_queue_gets_changes_and_loses_its_dead_letter_queue_and_its_period(cluster):
    cluster.flotilla("queue", "create", "jobs")
    assert settings(cluster, "jobs") == (None, None, 30000, None)
    cluster.flotilla("queue", "config", "jobs", "--dead-letters", "failed", "--max-attempts", 3, "--retention", "4d",
                     "--visibility-timeout", "2m", "--lag-limit", "2h")
    assert settings(cluster, "jobs") == ("failed", 3, 120000, 345600000)
    assert attributes(cluster.sqs(), "jobs")["MessageRetentionPeriod"] == "345600"
    text = cluster.flotilla("queue", "config", "jobs")
    assert "flotilla.lag.limit.ms=7200000" in text and ".sqs" not in text
    cluster.flotilla("queue", "config", "jobs", "--dead-letters", "parked")
    assert settings(cluster, "jobs")[:2] == ("parked", 3)
    assert "queue config" in cluster.run("queue", "create", "jobs", "--retention", "1d").stderr
    cluster.flotilla("queue", "config", "jobs", "--no-dead-letters", "--retention", "never")
    assert settings(cluster, "jobs") == (None, None, 120000, None)
    for words in (["--max-attempts", 2], ["--no-dead-letters", "--dead-letters", "x"], ["--delay", "1500ms"]):
        assert cluster.run("queue", "config", "jobs", *words).returncode == 2


def test_a_share_group_is_changed_and_looked_at_like_a_queue(cluster):
    cluster.flotilla("topic", "create", "mail", "--partitions", 2, "--wait")
    cluster.flotilla("group", "reset", "mailers", "mail", "--share", "--to", "beginning")
    for partition in (0, 1):
        cluster.flotilla("produce", "mail", "--partition", partition, stdin=f"mail{partition}\n")
    cluster.flotilla("queue", "config", "mailers", "--dead-letters", "dlq.mail", "--max-attempts", 2)
    assert settings(cluster, "mailers")[:2] == ("dlq.mail", 2)
    assert list(peek(cluster, "mailers", "waiting")) == ["mail0", "mail1"]
    assert cluster.run("queue", "config", "mailers", "--retention", "1d").returncode == 2
    cluster.flotilla("queue", "config", "mailers", "--max-attempts", 1)
    cluster.flotilla("queue", "config", "mailers", "--no-dead-letters")
    assert settings(cluster, "mailers")[:2] == (None, None)
    refused = cluster.run("queue", "config", "mailers", "--max-attempts", 1)
    assert refused.returncode == 2 and "needs --dead-letters" in refused.stderr
    work = ("consume", "mail", "--share", "mailers", "--follow", "--count", 2)
    cluster.flotilla(*work, "--ack", "release")
    assert sorted(cluster.flotilla(*work).split()) == ["mail0", "mail1"]


def test_peek_names_the_topics_of_a_group_that_reads_several(cluster):
    for topic in ("north", "south"):
        cluster.flotilla("topic", "create", topic, "--partitions", 1, "--wait")
        cluster.flotilla("produce", topic, stdin="job\n")
        cluster.flotilla("group", "reset", "both", topic, "--share", "--to", "beginning")
    rows = [line.split()[:2] for line in cluster.flotilla("queue", "peek", "both").splitlines()[1:3]]
    assert sorted(rows) == [["north", "0-0"], ["south", "0-0"]]


def test_peek_lists_each_state_without_finished_messages_and_receives_none(cluster):
    sqs = cluster.sqs()
    cluster.flotilla("queue", "create", "scans", "--visibility-timeout", "1h")
    cluster.flotilla("produce", "scans", stdin="held\ndone\n")
    assert list(peek(cluster, "scans", "waiting")) == ["held", "done"]
    receive(sqs, "scans")
    sqs.delete_message(QueueUrl="scans", ReceiptHandle=receive(sqs, "scans")[0]["ReceiptHandle"])
    cluster.flotilla("produce", "scans", stdin="first\nsecond\n")
    sqs.send_message(QueueUrl="scans", MessageBody="later", DelaySeconds=900)
    assert list(peek(cluster, "scans", "waiting")) == ["first", "second"]
    assert list(peek(cluster, "scans", "waiting", "--count", 1)) == ["first"]
    assert peek(cluster, "scans", "in-flight")["held"]["attempts"] == 1
    later = peek(cluster, "scans", "delayed")["later"]
    assert later["due_ms"] > later["timestamp_ms"]
    assert peek(cluster, "scans", "dead") == peek(cluster, "scans", "failed") == {}
    assert "2 waiting messages" in cluster.flotilla("queue", "peek", "scans")
    assert counts(sqs, "scans") == (2, 1, 1)


def test_a_chosen_dead_letter_returns_once_and_a_deletion_names_the_dependents(cluster):
    sqs = cluster.sqs()
    cluster.flotilla("queue", "create", "bills", "--dead-letters", "unpaid", "--max-attempts", 1)
    cluster.flotilla("produce", "bills", stdin="a\nb\nc\n")
    eventually("all have failed", lambda: sqs.receive_message(QueueUrl="bills", VisibilityTimeout=0)
               and counts(sqs, "unpaid")[0] == 3)
    chosen = peek(cluster, "bills", "dead")["b"]["id"]
    assert cluster.ask("queue", "redrive", "bills", "--id", chosen, "--id", chosen)["moved"] == 1
    assert bodies(receive(sqs, "bills", VisibilityTimeout=3600)) == ["b"]
    assert sorted(peek(cluster, "bills", "dead")) == ["a", "c"]
    for given, status, text in ((chosen, 1, "0 of 1"), ("7-0", 1, "no such partition"), ("b", 2, "invalid --id")):
        done = cluster.run("queue", "redrive", "bills", "--id", given)
        assert (done.returncode, text in done.stderr) == (status, True), done.stderr
    assert cluster.ask("queue", "redrive", "--from", "unpaid", "--id", peek(cluster, "unpaid", "waiting")["c"]["id"])
    assert cluster.ask("queue", "redrive", "bills")["moved"] == 1
    assert cluster.ask("queue", "delete", "unpaid", "--dry-run")["dependents"] == ["bills"]
    assert "dead-letter queue of bills" in cluster.run("queue", "delete", "unpaid").stderr


def test_dead_letters_with_ordinary_retention_are_no_reason_to_warn_if_the_queue_has_a_period(cluster):
    for queue, options, warns in (("timed", ["--retention", "1d"], False), ("kept", [], True)):
        cluster.flotilla("queue", "create", queue, *options)
        cluster.flotilla("topic", "create", f"dlq.of-{queue}", "--wait")
        done = cluster.run("group", "config", f"{queue}.sqs", "--dead-letters", f"dlq.of-{queue}")
        assert (done.returncode, "ordinary retention" in done.stderr) == (0, warns), done.stderr


def test_a_standby_has_the_period_of_its_queue(start_cluster):
    source, standby = start_cluster(settings=SMALL), start_cluster(settings=SMALL)
    source.flotilla("queue", "create", "jobs", "--retention", "4d")
    standby.flotilla("mirror", "create", "east", source.bootstrap, "--standby", "--wait", *PATIENCE)
    eventually("the copy has the period", lambda: settings(standby, "jobs")[3] == 345600000, 120)
    source.flotilla("queue", "config", "jobs", "--retention", "never")
    eventually("the copy has no period", lambda: settings(standby, "jobs")[3] is None, 120)
