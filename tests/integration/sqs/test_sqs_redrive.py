"""Dead letters return through SQS's move tasks and the CLI, and finished ones never do."""

import pytest
from cluster import eventually
from confluent_kafka import Consumer, KafkaError, TopicPartition
from servers.sqs_clients import REGION, bodies, counts, error_of, receive, redrive_policy, sqs_client
from servers.sqs_cluster import SqsCluster


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = ["brokers:log.retention.check.interval.ms=300ms"]
    with SqsCluster(tmp_path_factory.mktemp("sqs") / "cluster", 1, 1, settings=settings) as started:
        yield started


@pytest.fixture(scope="module")
def sqs(cluster):
    return cluster.sqs()


def arn(name):
    return f"arn:aws:sqs:{REGION}:000000000000:{name}"


def create(sqs, dead, *queues):
    sqs.create_queue(QueueName=dead)
    for queue in queues:
        sqs.create_queue(QueueName=queue, Attributes=redrive_policy(dead, 1))


def fail(sqs, queue, dead, *texts):
    expected = counts(sqs, dead)[0] + len(texts)
    for text in texts:
        sqs.send_message(QueueUrl=queue, MessageBody=text,
                         MessageAttributes={"n": {"DataType": "Number", "StringValue": "7"}})

    def have_failed():
        sqs.receive_message(QueueUrl=queue, MaxNumberOfMessages=10, VisibilityTimeout=0)
        return counts(sqs, dead)[0] == expected and counts(sqs, queue) == (0, 0, 0)

    eventually("the dead letters", have_failed, 60)


def ended_task(sqs, dead):
    def newest():
        return sqs.list_message_move_tasks(SourceArn=arn(dead))["Results"][0]

    eventually("the task ends", lambda: newest()["Status"] not in ("RUNNING", "CANCELLING"), 60)
    return newest()


def test_a_move_task_returns_each_message_to_its_own_queue(sqs):
    create(sqs, "both-dead", "left", "right")
    fail(sqs, "left", "both-dead", "held")
    receive(sqs, "both-dead")
    fail(sqs, "left", "both-dead", "l1")
    fail(sqs, "right", "both-dead", "r1")
    fail(sqs, "left", "both-dead", "l2")
    sqs.start_message_move_task(SourceArn=arn("both-dead"))
    task = ended_task(sqs, "both-dead")
    assert (task["Status"], task["ApproximateNumberOfMessagesMoved"]) == ("COMPLETED", 3)
    assert task["SourceArn"] == arn("both-dead")
    assert not {"TaskHandle", "DestinationArn", "FailureReason"} & task.keys()
    assert [counts(sqs, name) for name in ("left", "right", "both-dead")] == [(2, 0, 0), (1, 0, 0), (0, 1, 0)]
    assert bodies(receive(sqs, "left", 2)) == ["l1", "l2"]
    (message,) = receive(sqs, "right")
    assert message["MessageAttributes"] == {"n": {"DataType": "Number", "StringValue": "7"}}
    assert message["Attributes"]["ApproximateReceiveCount"] == "1"
    assert "DeadLetterQueueSourceArn" not in message["Attributes"]


def test_a_task_that_waits_for_a_full_queue_excludes_another_and_can_be_cancelled(cluster, sqs):
    create(sqs, "slow-dead", "slow", "elsewhere")
    fail(sqs, "slow", "slow-dead", *"abc")
    cluster.flotilla("topic", "config", "elsewhere", "--set", "retention.bytes=1")
    send = sqs_client(cluster.endpoint(), attempts=1).send_message
    eventually("the queue is full", lambda: "is full" in error_of(send, QueueUrl="elsewhere", MessageBody="x"), 60)
    request = {"SourceArn": arn("slow-dead"), "DestinationArn": arn("elsewhere"), "MaxNumberOfMessagesPerSecond": 1}
    handle = sqs.start_message_move_task(**request)["TaskHandle"]
    (task,) = sqs.list_message_move_tasks(SourceArn=arn("slow-dead"))["Results"]
    assert task.items() >= (request | {"Status": "RUNNING", "TaskHandle": handle,
                                       "ApproximateNumberOfMessagesToMove": 3}).items()
    assert "already a task running" in error_of(sqs.start_message_move_task, **request)
    assert sqs.cancel_message_move_task(TaskHandle=handle)["ApproximateNumberOfMessagesMoved"] == 0
    task = ended_task(sqs, "slow-dead")
    assert (task["Status"], task["ApproximateNumberOfMessagesMoved"]) == ("CANCELLED", 0)
    assert counts(sqs, "slow-dead") == (3, 0, 0)


def test_a_message_without_a_source_stays_and_fails_the_task(cluster, sqs):
    create(sqs, "mixed-dead", "mixed")
    sqs.send_message(QueueUrl="mixed-dead", MessageBody="direct")
    fail(sqs, "mixed", "mixed-dead", "job")
    sqs.start_message_move_task(SourceArn=arn("mixed-dead"))
    task = ended_task(sqs, "mixed-dead")
    assert task["Status"] == "FAILED"
    assert "Name a destination" in task["FailureReason"]
    unmoved = cluster.run("queue", "redrive", "mixed", "--yes")
    assert (unmoved.returncode, "no known source" in unmoved.stderr) == (1, True)
    sqs.start_message_move_task(SourceArn=arn("mixed-dead"), DestinationArn=arn("mixed"))
    assert bodies(receive(sqs, "mixed", 2)) == ["direct", "job"]
    tasks = sqs.list_message_move_tasks(SourceArn=arn("mixed-dead"), MaxResults=10)["Results"]
    assert ["DestinationArn" in task for task in tasks] == [True, False, False]


def test_bad_requests_name_their_cause(sqs):
    create(sqs, "bad-dead", "bad")
    start, source = sqs.start_message_move_task, {"SourceArn": arn("bad-dead")}
    for operation, parameters, expected in [
        (start, {}, "SourceArn"),
        (start, {"SourceArn": "bad-dead"}, "InvalidParameterValue"),
        (start, {"SourceArn": arn("missing")}, "ResourceNotFoundException"),
        (start, {"SourceArn": arn("bad")}, "must be configured as a Dead Letter Queue"),
        (start, source | {"DestinationArn": arn("missing")}, "DestinationArn parameter doesn't exist"),
        (start, source | {"DestinationArn": arn("bad-dead")}, "must be another topic"),
        (start, source | {"MaxNumberOfMessagesPerSecond": 501}, "MaxNumberOfMessagesPerSecond"),
        (sqs.list_message_move_tasks, source | {"MaxResults": 11}, "MaxResults"),
        (sqs.cancel_message_move_task, {"TaskHandle": "nonsense"}, "TaskHandle"),
    ]:
        assert expected in error_of(operation, **parameters)
    assert not sqs.list_message_move_tasks(**source)["Results"]


def test_a_dry_run_refuses_a_staging_topic_as_its_destination(cluster, sqs):
    create(sqs, "dry-dead", "dry")
    cluster.flotilla("topic", "create", "dry-later", "--config", "flotilla.deliver.to=dry", "--wait")
    refused = cluster.run("queue", "redrive", "dry", "--to", "dry-later", "--dry-run")
    assert refused.returncode != 0
    assert "staging topic" in refused.stderr


def test_a_message_in_flight_finishes_when_it_leaves_the_log(cluster, sqs):
    sqs.create_queue(QueueName="gone")
    sqs.send_message(QueueUrl="gone", MessageBody="job")
    (message,) = receive(sqs, "gone")
    sqs.change_message_visibility(QueueUrl="gone", ReceiptHandle=message["ReceiptHandle"], VisibilityTimeout=900)
    cluster.flotilla("topic", "trim", "gone", "--to", "end", "--yes")
    eventually("it no longer counts", lambda: counts(sqs, "gone") == (0, 0, 0), 60)
    sqs.delete_message(QueueUrl="gone", ReceiptHandle=message["ReceiptHandle"])


def test_the_cli_skips_purged_deleted_and_redriven_dead_letters(cluster, sqs):
    create(sqs, "cli-dead", "cli")
    cluster.flotilla("topic", "config", "cli-dead", "--set", "cleanup.policy=")  # It keeps finished records.
    fail(sqs, "cli", "cli-dead", "purged")
    sqs.purge_queue(QueueUrl="cli-dead")
    fail(sqs, "cli", "cli-dead", "waiting", "deleted")
    for message in receive(sqs, "cli-dead", 2):
        handle = {"QueueUrl": "cli-dead", "ReceiptHandle": message["ReceiptHandle"]}
        if message["Body"] == "deleted":
            sqs.delete_message(**handle)
        else:
            sqs.change_message_visibility(**handle, VisibilityTimeout=0)
    eventually("the originals are gone", lambda: not cluster.flotilla("consume", "cli"), 60, 0.3)
    assert cluster.ask("dlq", "list", "cli")["total"] == 1
    assert cluster.ask("queue", "redrive", "cli", "--dry-run")["at_most"] == 1
    assert cluster.ask("dlq", "replay", "cli.sqs", "--to", "cli")["written"] == 1
    assert cluster.ask("dlq", "replay", "cli")["replayed"] == 0
    assert [cluster.ask("queue", "redrive", name)["moved"] for name in ("cli", "cli-dead")] == [0, 0]
    assert cluster.ask("dlq", "list", "cli")["total"] == 0
    assert counts(sqs, "cli") == (1, 0, 0)
    assert bodies(receive(sqs, "cli")) == ["waiting"]
    assert cluster.run("queue", "redrive", "missing").returncode == 4


def test_a_dead_letter_returns_once_after_its_queue_gets_another_group(cluster, sqs):
    def use_group(name):
        cluster.flotilla("group", "config", name, "--set=errors.deadletterqueue.topic.name=named-dead",
                         "--set=share.delivery.count.limit=1")
        cluster.flotilla("topic", "config", "named", "--set", f"flotilla.queue.group={name}")
        eventually("the broker knows it", lambda: cluster.ask("queue", "describe", "named")["group"] == name)
        sqs.purge_queue(QueueUrl="named")

    create(sqs, "named-dead", "named")
    cluster.flotilla("topic", "config", "named-dead", "--set", "cleanup.policy=")
    use_group("blue")
    fail(sqs, "named", "named-dead", "job")
    use_group("green")
    assert cluster.ask("dlq", "list", "named")["total"] == 1
    assert cluster.ask("queue", "redrive", "named")["moved"] == 1
    cluster.flotilla("group", "reset", "named-dead.sqs", "named-dead", "--share", "--to", "beginning")
    assert counts(sqs, "named-dead") == (0, 0, 0)
    assert cluster.ask("queue", "redrive", "named")["moved"] == 0
    assert bodies(receive(sqs, "named")) == ["job"]
    eventually("alerts can tell a dead-letter queue",
               lambda: 'dead_letter_topic_info{group="green",topic="named-dead"}' in cluster.metrics("broker1"))


def test_a_consumer_group_skips_what_is_redriven_to_a_share_group(cluster):
    cluster.flotilla("topic", "create", "orders", "--partitions", 4, "--wait")
    cluster.flotilla("topic", "create", "dlq.orders", "--partitions", 2, "--wait",
                     "--config", "errors.deadletterqueue.group.enable=true")
    cluster.flotilla("group", "config", "mailers", "--dead-letters", "dlq.orders",
                     "--set=share.auto.offset.reset=earliest")
    cluster.flotilla("produce", "orders", "--partition", 3, stdin="order\n")
    work = ("consume", "orders", "--share", "mailers", "--follow", "--count", 1, "--timeout", "2m")
    cluster.flotilla(*work, "--ack", "reject")
    eventually("the dead letter", lambda: cluster.ask("dlq", "list", "mailers")["total"] == 1, 60)
    assert cluster.ask("queue", "redrive", "mailers")["moved"] == 1
    assert cluster.flotilla(*work).split() == ["order"]
    assert cluster.flotilla("consume", "orders", "--partition", 3).split() == ["order"] * 2
    assert cluster.flotilla("consume", "orders", "--group", "audit", "--from", "beginning",
                            "--timeout", "2m").split() == ["order"]

    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "billing", "enable.partition.eof": True})
    consumer.assign([TopicPartition("orders", 3, 0)])
    first, end = consumer.poll(120), consumer.poll(120)
    consumer.close()
    assert first.value() == b"order"
    assert (end.error().code(), end.offset()) == (KafkaError._PARTITION_EOF, 2)


def test_a_replay_copies_a_record_of_a_client_only_to_a_named_topic(cluster, sqs):
    create(sqs, "claimed-dead", "claimed")
    fail(sqs, "claimed", "claimed-dead", "real")
    eventually("the original is gone", lambda: not cluster.flotilla("consume", "claimed"), 60, 0.3)
    letter = cluster.flotilla("consume", "claimed-dead", "-o", "json")
    cluster.flotilla("produce", "claimed-dead", "--input", "json", stdin=letter)
    done = cluster.run("dlq", "replay", "claimed")
    assert done.returncode == 0 and "skipped 1 record" in done.stderr
    assert counts(sqs, "claimed") == (1, 0, 0)
    assert cluster.ask("dlq", "replay", "claimed", "--to", "claimed")["written"] == 1


def test_cancelling_by_the_name_of_a_queue_spares_the_redrive_of_another(cluster, sqs):
    create(sqs, "pair-dead", "pair-a", "pair-b")
    fail(sqs, "pair-b", "pair-dead", "job")
    sqs.send_message(QueueUrl="pair-b", MessageBody="fills it")
    cluster.flotilla("topic", "config", "pair-b", "--set", "retention.bytes=1")
    eventually("the queue is full", lambda: cluster.run("produce", "pair-b", "--timeout", "1s", stdin="x\n").returncode)
    cluster.flotilla("queue", "redrive", "pair-b", "--no-wait")
    assert "other dead letters" in cluster.run("queue", "redrive", "pair-a", "--cancel").stderr
    cluster.flotilla("queue", "redrive", "pair-b", "--cancel")


def test_each_replay_runs_a_job_once_however_often_its_copies_have_failed(cluster, sqs):
    def have_failed():
        sqs.receive_message(QueueUrl="again", MaxNumberOfMessages=10, VisibilityTimeout=0)
        return counts(sqs, "again-dead")[0] == 2

    create(sqs, "again-dead", "again")
    cluster.flotilla("produce", "again", stdin="same\nsame\n")
    for _ in range(2):
        eventually("the dead letters", have_failed, 60)
        eventually("the originals are gone", lambda: not cluster.flotilla("consume", "again"), 60, 0.3)
        assert cluster.ask("dlq", "replay", "again", "--dry-run")["matched"] == 2
        assert cluster.ask("dlq", "replay", "again")["replayed"] == 2
    assert not any(message.get("MessageAttributes") for message in receive(sqs, "again", 2))


def test_a_replay_by_the_name_of_a_queue_spares_another_queue_of_its_group(cluster, sqs):
    create(sqs, "twins-dead", "twin-a")
    sqs.create_queue(QueueName="twin-b")
    cluster.flotilla("topic", "config", "twin-b", "--set", "flotilla.queue.group=twin-a.sqs")
    for queue in ("twin-a", "twin-b"):
        fail(sqs, queue, "twins-dead", queue)
    assert [cluster.ask("dlq", "list", name)["total"] for name in ("twin-a", "twin-a.sqs")] == [1, 2]
    assert cluster.ask("dlq", "replay", "twin-a")["replayed"] == 1
    assert counts(sqs, "twin-b") == (0, 0, 0)


def test_a_replay_does_not_take_another_message_with_the_same_body_for_the_original(cluster, sqs):
    create(sqs, "recreated-dead", "recreated")
    fail(sqs, "recreated", "recreated-dead", "bill")
    sqs.delete_queue(QueueUrl="recreated")
    eventually("its name is free",
               lambda: not error_of(sqs.create_queue, QueueName="recreated",
                                    Attributes=redrive_policy("recreated-dead", 1)))
    sqs.send_message(QueueUrl="recreated", MessageBody="bill")
    assert cluster.ask("dlq", "replay", "recreated")["replayed"] == 1
    messages = receive(sqs, "recreated", 2)
    assert sorted(bool(message.get("MessageAttributes")) for message in messages) == [False, True]
