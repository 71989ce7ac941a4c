"""Redrives in a chain of queues: jobs has the dead-letter queue retry, which has the dead-letter queue parked."""

import pytest
from cluster import eventually
from servers.sqs_clients import bodies, counts, receive
from servers.sqs_cluster import SqsCluster


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with SqsCluster(tmp_path_factory.mktemp("chain") / "cluster", 1, 1) as started:
        yield started


def fail_one(sqs, queue, dead_letter_queue):
    eventually("the dead letter", lambda: sqs.receive_message(QueueUrl=queue, VisibilityTimeout=0)
               and counts(sqs, queue) == (0, 0, 0) and counts(sqs, dead_letter_queue)[0] == 1)


def test_the_advised_redrive_moves_the_messages_that_stayed_and_no_others(cluster):
    sqs = cluster.sqs()
    for queue, dead_letter_queue in (("retry", "parked"), ("jobs", "retry")):
        cluster.flotilla("queue", "create", queue, "--dead-letters", dead_letter_queue, "--max-attempts", 1)
    sqs.send_message(QueueUrl="jobs", MessageBody="hopeless")
    fail_one(sqs, "jobs", "retry")
    fail_one(sqs, "retry", "parked")
    sqs.send_message(QueueUrl="retry", MessageBody="wanted")
    advice = cluster.run("queue", "redrive", "jobs", "--yes").stderr.strip().partition("run flotilla ")[2]
    assert advice == "queue redrive --from retry --to QUEUE"
    assert cluster.ask(*advice.replace("QUEUE", "jobs").split())["moved"] == 1
    assert bodies(receive(sqs, "jobs")) == ["wanted"]
    assert counts(sqs, "parked") == (1, 0, 0)


@pytest.mark.parametrize("words", [(), ("jobs", "--from", "retry")])
def test_a_redrive_needs_exactly_one_name(cluster, words):
    done = cluster.run("queue", "redrive", *words)
    assert (done.returncode, "either QUEUE or --from" in done.stderr) == (2, True)


def test_a_redrive_does_not_repeat_a_replayed_job(cluster):
    sqs = cluster.sqs()
    cluster.flotilla("queue", "create", "tried", "--dead-letters", "tried-dead", "--max-attempts", 1)
    sqs.send_message(QueueUrl="tried", MessageBody="job")
    fail_one(sqs, "tried", "tried-dead")
    assert [cluster.ask("dlq", "replay", "tried")["replayed"] for _ in range(2)] == [1, 0]
    assert cluster.ask("queue", "redrive", "tried")["moved"] == 0
    assert counts(sqs, "tried") == (1, 0, 0)


def test_a_job_whose_copy_from_a_replay_of_0_7_0_has_failed_too_returns_once(cluster):
    sqs = cluster.sqs()
    cluster.flotilla("queue", "create", "old", "--dead-letters", "old-dead", "--max-attempts", 1)
    cluster.flotilla("produce", "old", stdin="job\n")
    copy = '{"value": "job", "headers": [{"key": "sqs:replay-of", "value": "0-0"}]}\n'
    cluster.flotilla("produce", "old", "--input", "json", stdin=copy)
    cluster.flotilla("consume", "old", "--share", "old.sqs", "--follow", "--count", 2, "--ack", "reject",
                     "--timeout", "2m")
    eventually("both dead letters", lambda: counts(sqs, "old-dead")[0] == 2, 60)
    assert cluster.ask("queue", "redrive", "old")["moved"] == 1
    assert (counts(sqs, "old"), counts(sqs, "old-dead")) == ((1, 0, 0), (0, 0, 0))


def test_deleting_the_first_message_of_a_fifo_group_lets_the_next_one_go(cluster):
    sqs = cluster.sqs()
    cluster.flotilla("queue", "create", "stuck.fifo", "--deduplicate-by", "content", "--visibility-timeout", "1h")
    for body in ("poison", "unwanted", "next"):
        sqs.send_message(QueueUrl="stuck.fifo", MessageBody=body, MessageGroupId="g")
    cluster.flotilla("queue", "delete-message", "stuck.fifo", "0-1", "--state=waiting")
    eventually("it is received", lambda: "Messages" in sqs.receive_message(QueueUrl="stuck.fifo"), 60)
    delete = ("queue", "delete-message", "stuck.fifo", "0-0")
    assert "missing --state" in cluster.run(*delete).stderr
    assert "(poison)" in cluster.flotilla(*delete, "--state=in-flight", "--dry-run")
    assert "(poison)" in cluster.flotilla(*delete, "--state=in-flight")
    assert bodies(receive(sqs, "stuck.fifo")) == ["next"]


def test_a_job_returns_from_the_end_of_a_chain_to_its_first_queue(cluster):
    sqs = cluster.sqs()
    for queue, dead_letter_queue in (("second", "third"), ("first", "second")):
        cluster.flotilla("queue", "create", queue, "--dead-letters", dead_letter_queue, "--max-attempts", 1)
    sqs.send_message(QueueUrl="first", MessageBody="job")
    fail_one(sqs, "first", "second")
    fail_one(sqs, "second", "third")
    assert cluster.ask("queue", "redrive", "second")["moved"] == 1
    assert [m["value"] for m in cluster.ask("queue", "peek", "first", "--state", "dead")["messages"]] == ["job"]
    assert cluster.ask("queue", "redrive", "first")["moved"] == 1
    assert bodies(receive(sqs, "first")) == ["job"]
    assert counts(sqs, "second") == counts(sqs, "third") == (0, 0, 0)
