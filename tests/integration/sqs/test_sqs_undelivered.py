"""A message that reaches no worker stays available, and a failing one is never dropped."""

import json
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing

import pytest
from cluster import eventually
from confluent_kafka import Producer
from servers.http_api import Response, create_topic, http_api_of
from servers.sqs_clients import attributes, bodies, counts, receive, redrive_policy
from servers.sqs_cluster import SqsCluster


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with SqsCluster(tmp_path_factory.mktemp("sqs") / "cluster", 1, 1) as started:
        yield started


@pytest.fixture(scope="module")
def sqs(cluster):
    return cluster.sqs()


def start_receives(cluster, queue, count, has_left=False):
    """The broker is paused meanwhile, so it finds all requests at once, and any closed sockets with them."""
    api = http_api_of(cluster).with_header("X-Amz-Target", "AmazonSQS.ReceiveMessage")
    body = json.dumps({"QueueUrl": queue, "VisibilityTimeout": 3600}).encode()
    cluster["broker1"].pause()
    try:
        connections = [api.send("POST", "/", body) for _ in range(count)]
        for connection in connections if has_left else ():
            connection.sock.shutdown(socket.SHUT_WR)
        return connections
    finally:
        cluster["broker1"].resume()


def messages_of(connection):
    with closing(connection):
        return Response.of(connection).body.get("Messages", [])


def exhaust(sqs, queue):
    assert bodies(receive(sqs, queue, VisibilityTimeout=0)) == ["job"]
    assert "Messages" not in sqs.receive_message(QueueUrl=queue, WaitTimeSeconds=1)


def test_a_client_that_gave_up_on_a_stalled_broker_hides_no_message(cluster, sqs):
    sqs.create_queue(QueueName="stalled")
    sqs.send_message(QueueUrl="stalled", MessageBody="job")
    messages_of(*start_receives(cluster, "stalled", 1, has_left=True))
    assert counts(sqs, "stalled") == (1, 0, 0)
    assert receive(sqs, "stalled")[0]["Attributes"]["ApproximateReceiveCount"] == "1"


def test_a_receive_that_is_refused_for_memory_hides_no_message(cluster, sqs):
    sqs.create_queue(QueueName="packed")
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "compression.type": "zstd", "linger.ms": 60000,
                         "batch.size": 32 << 20, "message.max.bytes": 32 << 20, "enable.idempotence": True})
    producer.list_topics("packed", 120)
    for _ in range(100):
        producer.produce("packed", "x" * 200_000)
    assert producer.flush(120) == 0
    with ThreadPoolExecutor() as pool:
        delivered = sum(map(len, pool.map(messages_of, start_receives(cluster, "packed", 24))))
    assert counts(sqs, "packed") == (100 - delivered, delivered, 0)


def test_a_request_without_room_for_its_response_has_no_effect(cluster, sqs):
    sqs.create_queue(QueueName="large")
    sqs.send_message(QueueUrl="large", MessageBody="x" * 500_000)
    api = http_api_of(cluster)
    with ExitStack() as stalled_uploads:
        for body in (b" " * 3_000_000, b" " * 100_000):
            while api.request("POST", "/topics/large", body).code != 50301:
                upload = api.with_header("Content-Length", str(len(body) + 1)).send("POST", "/topics/large", body)
                stalled_uploads.enter_context(closing(upload))
        delivered = len(messages_of(*start_receives(cluster, "large", 1)))
        written = 4000 if api.write("large", *[{"value": 1}] * 4000).status == 200 else 0
    assert counts(sqs, "large") == (1 + written - delivered, delivered, 0)


def test_two_copies_of_a_message_come_in_separate_responses_and_can_be_deleted_by_id(cluster, sqs):
    sqs.create_queue(QueueName="twins")
    http_api_of(cluster).write("twins", *({"value": 1, "headers": {"sqs:id": name}} for name in "aba")).ok()
    for names in ("ab", "a"):
        messages = sqs.receive_message(QueueUrl="twins", MaxNumberOfMessages=10, WaitTimeSeconds=20,
                                       VisibilityTimeout=3600)["Messages"]
        entries = [{"Id": message["MessageId"], "ReceiptHandle": message["ReceiptHandle"]} for message in messages]
        deleted = sqs.delete_message_batch(QueueUrl="twins", Entries=entries)["Successful"]
        assert [entry["Id"] for entry in deleted] == list(names)
    assert counts(sqs, "twins") == (0, 0, 0)


def test_messages_that_do_not_fit_in_a_response_stay_available(cluster, sqs):
    sqs.create_queue(QueueName="inflated")
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "compression.type": "zstd", "linger.ms": 60000,
                         "batch.size": 32 << 20, "message.max.bytes": 32 << 20, "enable.idempotence": True})
    producer.list_topics("inflated", 120)
    for _ in range(6):
        producer.produce("inflated", "x" * 2_000_000)
    assert producer.flush(120) == 0
    messages = receive(sqs, "inflated", 6)
    assert {message["Attributes"]["ApproximateReceiveCount"] for message in messages} == {"1"}


def test_a_message_survives_a_cycle_of_redrive_policies(sqs):
    sqs.create_queue(QueueName="retry")
    sqs.create_queue(QueueName="work", Attributes=redrive_policy("retry", 1))
    sqs.set_queue_attributes(QueueUrl="retry", Attributes=redrive_policy("work", 1))
    sqs.send_message(QueueUrl="work", MessageBody="job")

    def has_moved(source, target):
        sqs.receive_message(QueueUrl=source, VisibilityTimeout=0)
        return (counts(sqs, source), counts(sqs, target)) == ((0, 0, 0), (1, 0, 0))

    for _ in range(2):
        eventually("the message is set aside", lambda: has_moved("work", "retry"))
        eventually("the message returns", lambda: has_moved("retry", "work"))


def test_a_dead_letter_queue_with_the_group_of_its_source_discards_nothing(cluster, sqs):
    for name in ("orders", "failed"):
        create_topic(cluster, name, "--config", "flotilla.queue.group=workers")
    cluster.flotilla("group", "config", "workers", "--set", "errors.deadletterqueue.topic.name=failed",
                     "--set", "share.delivery.count.limit=1")
    eventually("the policy is set", lambda: "RedrivePolicy" in attributes(sqs, "orders"))
    assert "RedrivePolicy" not in attributes(sqs, "failed")
    sqs.send_message(QueueUrl="orders", MessageBody="job")
    exhaust(sqs, "orders")
    assert bodies(receive(sqs, "failed", 3, VisibilityTimeout=0)) == ["job"] * 3


def test_a_message_that_waits_for_a_deleted_dead_letter_queue_is_counted(sqs):
    sqs.create_queue(QueueName="deleted")
    sqs.create_queue(QueueName="waiting", Attributes=redrive_policy("deleted", 1))
    sqs.delete_queue(QueueUrl="deleted")
    sqs.send_message(QueueUrl="waiting", MessageBody="job")
    exhaust(sqs, "waiting")
    eventually("it counts as invisible", lambda: counts(sqs, "waiting") == (0, 1, 0))
