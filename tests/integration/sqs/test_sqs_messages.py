"""Messages through boto3, and Kafka records as messages, on three brokers."""

import base64
import gzip
import itertools
import json
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster import eventually
from confluent_kafka import Producer
from servers.mirrors import write_transactions
from servers.sqs_clients import bodies, counts, error_of, receive, redrive_policy
from servers.sqs_cluster import SqsCluster
from wire import Connection, recent_batch

MIB = 1 << 20
NUMBERS = itertools.count()
ATTRIBUTES = {"text": {"DataType": "String", "StringValue": "grüß"},
              "number": {"DataType": "Number.int", "StringValue": "7"},
              "bytes": {"DataType": "Binary", "BinaryValue": b"plain"},
              "flotilla-cancel": {"DataType": "String", "StringValue": "0-0"}}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with SqsCluster(tmp_path_factory.mktemp("sqs") / "cluster", 1, 3) as started:
        yield started


@pytest.fixture(scope="module")
def sqs(cluster):
    return cluster.sqs()


@pytest.fixture
def queue(sqs):
    name = f"queue-{next(NUMBERS)}"
    sqs.create_queue(QueueName=name)
    return name


def entries(rows):
    return [{"Id": str(number), **row} for number, row in enumerate(rows)]


def handles(messages, **more):
    return entries({"ReceiptHandle": message["ReceiptHandle"], **more} for message in messages)


def encoding(message):
    return message.get("MessageAttributes", {}).get("flotilla.encoding", {}).get("StringValue")


def produce(cluster, topic, records, **settings):
    errors = []
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True, "linger.ms": 100,
                         **{name.replace("_", "."): value for name, value in settings.items()}})
    for record in records:
        producer.produce(topic, **record, on_delivery=lambda error, _: errors.append(error))
    assert (producer.flush(120), set(errors)) == (0, {None})


def adopt(cluster, name, *options):
    cluster.flotilla("topic", "create", name, "--wait", *options)
    cluster.flotilla("topic", "config", name, "--set", f"flotilla.queue.group={name}-workers")
    eventually("it is a queue", lambda: not error_of(cluster.sqs().get_queue_url, QueueName=name))


def test_three_brokers_send_receive_and_delete_one_message(cluster, sqs, queue):
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(receive, cluster.sqs("broker2"), queue, WaitTimeSeconds=20)
        sent = sqs.send_message(QueueUrl=queue, MessageBody='a "job"\r\n😀', MessageAttributes=ATTRIBUTES)
        (message,) = waiting.result()
    assert (message["Body"], message["MessageAttributes"]) == ('a "job"\r\n😀', ATTRIBUTES)
    assert [message[key] for key in ("MessageId", "MD5OfBody", "MD5OfMessageAttributes")] == [
        sent[key] for key in ("MessageId", "MD5OfMessageBody", "MD5OfMessageAttributes")]
    assert "Messages" not in sqs.receive_message(QueueUrl=queue)
    assert counts(sqs, queue) == (0, 1, 0)
    for _ in range(2):
        cluster.sqs("broker3").delete_message(QueueUrl=queue, ReceiptHandle=message["ReceiptHandle"])
    assert counts(sqs, queue) == (0, 0, 0)
    assert "not available for visibility" in error_of(sqs.change_message_visibility, QueueUrl=queue,
                                                      ReceiptHandle=message["ReceiptHandle"], VisibilityTimeout=1)


def test_a_late_change_of_visibility_succeeds_and_leaves_the_later_lease(sqs, queue):
    sqs.send_message(QueueUrl=queue, MessageBody="slow")
    (first,) = receive(sqs, queue, VisibilityTimeout=0)
    receive(sqs, queue)
    sqs.change_message_visibility(QueueUrl=queue, ReceiptHandle=first["ReceiptHandle"], VisibilityTimeout=0)
    assert counts(sqs, queue) == (0, 1, 0)


def test_a_message_without_a_redrive_policy_is_never_discarded(sqs, queue):
    sqs.send_message(QueueUrl=queue, MessageBody="job")
    for number in range(1, 9):
        (message,) = receive(sqs, queue)
        assert message["Attributes"]["ApproximateReceiveCount"] == str(number)
        sqs.change_message_visibility_batch(QueueUrl=queue, Entries=handles([message], VisibilityTimeout=0))


def test_a_message_keeps_its_id_and_attributes_through_a_delay_and_a_redrive(sqs, queue):
    sqs.create_queue(QueueName="source", Attributes={"DelaySeconds": "1", **redrive_policy(queue, 2)})
    began = time.time()
    sent = sqs.send_message(QueueUrl="source", MessageBody="job", MessageAttributes=ATTRIBUTES)
    first, _ = receive(sqs, "source", 2, VisibilityTimeout=0)
    assert time.time() - began > 0.99
    assert "Messages" not in sqs.receive_message(QueueUrl="source")
    (dead,) = receive(sqs, queue)
    assert (dead["MessageId"], dead["Body"], dead["MessageAttributes"]) == (sent["MessageId"], "job", ATTRIBUTES)
    assert dead["Attributes"]["SentTimestamp"] == first["Attributes"]["SentTimestamp"]
    assert dead["Attributes"]["DeadLetterQueueSourceArn"].endswith(":source")
    (url,) = sqs.list_dead_letter_source_queues(QueueUrl=queue)["queueUrls"]
    assert url.endswith("/source")


def test_the_largest_message_passes_a_delay_and_a_redrive(sqs, queue):
    sqs.create_queue(QueueName="large", Attributes=redrive_policy(queue, 1))
    body = "ä" * (MIB // 2)  # boto3 escapes it to 3 MiB.
    assert "must be shorter" in error_of(sqs.send_message, QueueUrl="large", MessageBody=body + "a")
    sqs.send_message(QueueUrl="large", MessageBody=body, DelaySeconds=1)
    receive(sqs, "large", VisibilityTimeout=0)
    sqs.receive_message(QueueUrl="large")
    assert bodies(receive(sqs, queue)) == [body]


def test_only_the_faulty_entries_of_a_batch_fail(cluster, sqs):
    adopt(cluster, "small", "--config", "max.message.bytes=2000")
    rows = [{"MessageBody": body} for body in ("a", "\x01", "x" * 3000, "b")]
    result = sqs.send_message_batch(QueueUrl="small", Entries=entries(rows))
    assert {row["Id"]: row["Code"] for row in result["Failed"]} == {
        "1": "InvalidMessageContents", "2": "InvalidParameterValue"}
    messages = receive(sqs, "small", 2)
    result = sqs.delete_message_batch(QueueUrl="small", Entries=handles([{"ReceiptHandle": "junk"}, *messages]))
    assert [(row["Id"], row["Code"]) for row in result["Failed"]] == [("0", "ReceiptHandleIsInvalid")]
    assert (bodies(messages), counts(sqs, "small")) == (["a", "b"], (0, 0, 0))


def test_a_purge_removes_available_invisible_and_delayed_messages(sqs, queue):
    rows = [{"MessageBody": "old", "DelaySeconds": delay} for delay in (0, 900, 0)]
    sqs.send_message_batch(QueueUrl=queue, Entries=entries(rows))
    (running,) = receive(sqs, queue)
    assert counts(sqs, queue) == (1, 1, 1)
    sqs.purge_queue(QueueUrl=queue)
    eventually("the queue is empty", lambda: counts(sqs, queue) == (0, 0, 0))
    sqs.delete_message(QueueUrl=queue, ReceiptHandle=running["ReceiptHandle"])
    sqs.send_message(QueueUrl=queue, MessageBody="new", DelaySeconds=1)
    assert bodies(receive(sqs, queue)) == ["new"]


def test_kafka_records_of_every_kind_and_codec_become_messages(cluster, sqs, queue):
    text = json.dumps(["compressible"] * 50)
    for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
        produce(cluster, queue, [{"value": text, "key": "k", "headers": {"trace": "t"}}, {"value": b"\0\xff"},
                                 {"value": None}, {"value": ""}], compression_type=codec)
        messages = receive(sqs, queue, 1) + receive(sqs, queue, 3)
        assert [(message["Body"], encoding(message)) for message in messages] == [
            (text, None), (base64.b64encode(b"\0\xff").decode(), "base64"), ("", "null"), ("", None)]
        assert {name: value["StringValue"] for name, value in messages[0]["MessageAttributes"].items()} == {
            "flotilla.key": "k", "trace": "t"}
        assert len({message["MessageId"] for message in messages}) == 4


def test_aborted_records_are_not_delivered(cluster, sqs, queue):
    write_transactions({"bootstrap.servers": cluster.bootstrap}, queue)
    assert {body.split()[0] for body in bodies(receive(sqs, queue, 20))} == {"first", "second"}
    assert "Messages" not in sqs.receive_message(QueueUrl=queue)


@pytest.mark.parametrize(("codec", "size"), [("none", 3), ("zstd", 30), ("none", 30)])
def test_an_oversized_record_hides_none_of_its_neighbours(cluster, sqs, codec, size):
    name = f"huge-{codec}-{size}"
    adopt(cluster, name, "--partitions", 1, "--config", f"max.message.bytes={32 * MIB}")
    produce(cluster, name, [{"value": value} for value in ("before", "x" * size * MIB, "after")],
            compression_type=codec, message_max_bytes=32 * MIB, batch_size=32 * MIB)
    before, huge, after = receive(sqs, name, 3)
    assert (before["Body"], encoding(huge), after["Body"]) == ("before", "omitted", "after")
    assert f"topic={name} partition=0 offset=1" in huge["Body"]


def test_a_batch_too_large_to_open_does_not_block_the_queue(cluster, sqs, queue):
    cluster.flotilla("topic", "config", queue, "--set", f"max.message.bytes={4 * MIB}")  # admits 120 MiB, decompressed
    batch = recent_batch([bytes(64 * MIB), b"b"], attributes=1, squeeze=lambda plain: gzip.compress(plain, 1))

    def append():
        with Connection(cluster[f"broker{cluster.topic(queue)['partitions'][0]['leader']}"].address("kafka")) as wire:
            answer = wire.ask("Produce", 9, acks=-1, timeout_ms=30000,
                              topics=[{"name": queue, "partitions": [{"index": 0, "records": batch}]}])
        return answer["topics"][0]["partitions"][0]["error_code"] == 0

    eventually("the batch is appended", append)
    sqs.send_message(QueueUrl=queue, MessageBody="good")
    messages = receive(sqs, queue, 3)
    assert [encoding(message) for message in messages] == ["omitted", "omitted", None]
    sqs.delete_message_batch(QueueUrl=queue, Entries=handles(messages))
    assert counts(sqs, queue) == (0, 0, 0)


@pytest.mark.parametrize("partitions", [5, pytest.param(70, marks=pytest.mark.full)])
def test_an_existing_topic_with_several_partitions_becomes_a_queue(cluster, sqs, partitions):
    name = f"orders.{partitions}"
    adopt(cluster, name, "--partitions", partitions)
    produce(cluster, name, [{"value": f"{number:03}", "partition": number // 2} for number in range(2 * partitions)])
    messages = receive(sqs, name, 2 * partitions)
    assert bodies(messages) == [f"{number:03}" for number in range(2 * partitions)]
    assert "Failed" not in sqs.delete_message_batch(QueueUrl=name, Entries=handles(messages[:10]))
    assert counts(sqs, name) == (0, 2 * partitions - 10, 0)

    assert "call CreateQueue" in error_of(sqs.send_message, QueueUrl=name, MessageBody="late", DelaySeconds=1)
    sqs.create_queue(QueueName=name)
    sqs.send_message(QueueUrl=name, MessageBody="late", DelaySeconds=1)
    assert bodies(sqs.receive_message(QueueUrl=name, WaitTimeSeconds=20)["Messages"]) == ["late"]
