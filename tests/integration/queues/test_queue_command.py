"""flotilla queue shows SQS queues and share groups by their own names, and changes them."""

import pytest
from cluster import TestCluster, eventually
from servers.mirrors import SMALL
from servers.sqs_clients import attributes, counts, receive, redrive_policy
from servers.sqs_cluster import SqsCluster

STATES = ("waiting", "in_flight", "delayed", "failed", "dead_letters")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with SqsCluster(tmp_path_factory.mktemp("queue") / "cluster", 1, 3) as started:
        started.wait_settled()
        yield started


def wait_states(cluster, expected, *words):
    def described():
        row = cluster.ask("queue", "describe", *words)
        return tuple(row[key] for key in STATES) == expected and row

    return eventually(f"{words} has {expected}", described, 90)


def share_group(cluster, group, topic):
    cluster.flotilla("group", "reset", group, topic, "--share", "--to", "beginning")


def test_a_created_queue_is_the_one_that_sqs_creates_and_shows_every_state(cluster):
    sqs = cluster.sqs()
    cluster.flotilla("queue", "create", "reports", "--dead-letters", "reports-failed", "--max-attempts", 1,
                     "--visibility-timeout", "2m")
    given = {"VisibilityTimeout": "120", **redrive_policy("reports-failed", 1)}
    eventually("every broker knows both queues", lambda: all(
        len(cluster.sqs(f"broker{n}").list_queues(QueueNamePrefix="reports").get("QueueUrls", [])) == 2
        for n in (1, 2, 3)))
    sqs.create_queue(QueueName="reports", Attributes=given)
    assert given.items() <= attributes(sqs, "reports").items()

    sqs.send_message(QueueUrl="reports", MessageBody="always fails")
    receive(sqs, "reports", VisibilityTimeout=0)
    eventually("it is a dead letter", lambda: sqs.receive_message(QueueUrl="reports") and
               counts(sqs, "reports-failed")[0] == 1, 90)
    for delay in (0, 0, 0, 900):
        sqs.send_message(QueueUrl="reports", MessageBody="job", DelaySeconds=delay)
    receive(sqs, "reports")
    row = wait_states(cluster, (2, 1, 1, 0, 1), "reports")
    assert (row["dead_letter_queue"], row["max_attempts"]) == ("reports-failed", 1)
    assert row["oldest_age_ms"] > 0
    assert "1 in reports-failed" in cluster.flotilla("queue", "describe", "reports")
    assert ".sqs" not in cluster.flotilla("queue", "list")
    eventually("the age is a metric", lambda: any(
        value > 0 for n in (1, 2, 3) for name, value in cluster.metrics(f"broker{n}").items()
        if name.startswith("queue_oldest_message_age_seconds") and 'topic="reports"' in name))

    assert "4 messages" in cluster.flotilla("queue", "purge", "reports", "--dry-run")
    assert counts(sqs, "reports") == (2, 1, 1)
    cluster.flotilla("queue", "purge", "reports")
    assert wait_states(cluster, (0, 0, 0, 0, 1), "reports")["oldest_age_ms"] == 0
    cluster.flotilla("queue", "delete", "reports")
    eventually("the queue is gone", lambda: cluster.run("queue", "describe", "reports").returncode == 4)
    eventually("its staging topic is gone", lambda: "reports.sqs" not in cluster.flotilla("topic", "list"), 90)


def test_a_share_group_adds_up_its_topics_and_its_purge_reaches_no_other_group(cluster):
    for topic, partitions in (("photos", 3), ("videos", 1)):
        cluster.flotilla("topic", "create", topic, "--partitions", partitions, "--wait")
        cluster.flotilla("produce", topic, stdin="job\n" * 5)
        share_group(cluster, "resizers", topic)
    share_group(cluster, "indexers", "photos")
    assert wait_states(cluster, (10, 0, 0, 0, 0), "resizers")["topics"] == ["photos", "videos"]
    cluster.flotilla("queue", "purge", "resizers")
    wait_states(cluster, (0, 0, 0, 0, 0), "resizers")
    wait_states(cluster, (5, 0, 0, 0, 0), "indexers")
    cluster.flotilla("queue", "delete", "resizers")
    eventually("the group is gone", lambda: cluster.run("queue", "describe", "resizers").returncode == 4)
    assert cluster.flotilla("consume", "videos") == "job\n" * 5


def test_an_sqs_queue_and_a_share_group_of_one_name_stay_apart(cluster):
    cluster.flotilla("queue", "create", "mail")
    cluster.flotilla("produce", "mail", stdin="job\n")
    share_group(cluster, "mail", "mail")
    wait_states(cluster, (1, 0, 0, 0, 0), "mail", "--share-group")
    for verb in ("describe", "purge", "delete"):
        refused = cluster.run("queue", verb, "mail")
        assert (refused.returncode, "add --sqs or --share-group" in refused.stderr) == (2, True)
    cluster.flotilla("group", "config", "mail", "--dead-letters", "dlq.mail")
    eventually("the refusal", lambda: "have that name" in cluster.run("queue", "redrive", "mail", "--dry-run").stderr)
    cluster.flotilla("queue", "purge", "mail", "--share-group")
    wait_states(cluster, (0, 0, 0, 0, 0), "mail", "--share-group")
    wait_states(cluster, (1, 0, 0, 0, 0), "mail", "--sqs")
    cluster.run("queue", "delete", "mail", "--sqs")
    eventually("it is gone", lambda: "there is no queue" in cluster.run("queue", "delete", "mail", "--sqs").stderr)
    assert cluster.ask("queue", "describe", "mail")["type"] == "share"


@pytest.mark.parametrize(("words", "status", "cause"), [
    ("create a.b --dead-letters left", 1, "alphanumeric"),
    ("create jobs --max-attempts 3", 2, "--dead-letters"),
    ("create jobs --delay 1500ms", 2, "whole seconds"),
    ("create jobs --retention 1s", 2, "1s is not in the range 1m to 14d"),
    ("create jobs --dead-letters jobs", 1, "its own dead-letter queue"),
    pytest.param("create " + "x" * 17000, 1, "16 KiB", id="create with a huge name"),
    ("purge absent", 4, "no queue absent"),
])
def test_a_mistake_names_its_cause_and_creates_nothing(cluster, words, status, cause):
    done = cluster.run("queue", *words.split())
    assert (done.returncode, cause in done.stderr) == (status, True), done.stderr
    assert not {"left", "jobs"} & {row["topic"] for row in cluster.ask("topic", "list")}


def test_a_queue_needs_no_http_listener_and_is_unknown_while_its_leader_is_down(tmp_path):
    with TestCluster(tmp_path / "cluster", 1, 2, [*SMALL, "controllers:default.replication.factor=1"]) as cluster:
        cluster.wait_settled()
        cluster.flotilla("queue", "create", "jobs")
        cluster.flotilla("produce", "jobs", stdin="job\n")
        wait_states(cluster, (1, 0, 0, 0, 0), "jobs")
        assert cluster.run("queue", "create", "jobs", "--delay", "5s").returncode == 5
        cluster[f"broker{cluster.topic('jobs')['partitions'][0]['leader']}"].kill()
        eventually("the other broker says so", lambda: cluster.ask("queue", "describe", "jobs")["waiting"] is None, 90)
        assert cluster.flotilla("queue", "list").splitlines()[1].split()[:4] == ["jobs", "sqs", "unknown", "unknown"]
