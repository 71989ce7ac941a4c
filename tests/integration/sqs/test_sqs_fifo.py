"""FIFO queues with Amazon's SDK, in the JSON and the Query protocol, and with the CLI."""

import hashlib
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster import eventually
from servers.sqs_clients import attributes, counts, error_of, receive, redrive_policy
from servers.sqs_cluster import SqsCluster
from servers.sqs_query_client import query_client

ARN = "arn:aws:sqs:us-east-1:000000000000:"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with SqsCluster(tmp_path_factory.mktemp("fifo") / "cluster", 1, 1) as started:
        started.sqs().create_queue(QueueName="standard")
        yield started


@pytest.fixture(params=["json", "query"])
def sqs(request, cluster):
    return cluster.sqs() if request.param == "json" else query_client(cluster.endpoint())


@pytest.fixture
def name(request):
    return hashlib.sha256(request.node.name.encode()).hexdigest()[:12] + ".fifo"


def create(sqs, name, **more):
    wanted = {"FifoQueue": "true", "ContentBasedDeduplication": "true", **more}
    return sqs.create_queue(QueueName=name, Attributes=wanted)["QueueUrl"]


def send(sqs, url, *texts):
    """The first letter of each body is its group."""
    entries = [{"Id": str(i), "MessageBody": text, "MessageGroupId": text[0]} for i, text in enumerate(texts)]
    response = sqs.send_message_batch(QueueUrl=url, Entries=entries)
    assert not response.get("Failed")
    return response["Successful"]


def in_order(messages):
    return " ".join(message["Body"] for message in messages)


def poll(sqs, url, **parameters):
    return sqs.receive_message(QueueUrl=url, MaxNumberOfMessages=10, **parameters).get("Messages", [])


def release(sqs, url, *messages):
    for message in messages:
        sqs.change_message_visibility(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"], VisibilityTimeout=0)


def test_attributes_read_back_and_change_except_for_the_type(cluster, sqs, name):
    url = sqs.create_queue(QueueName=name, Attributes={"FifoQueue": "True"})["QueueUrl"]
    presets = {"FifoQueue": "true", "ContentBasedDeduplication": "false", "DeduplicationScope": "queue",
               "FifoThroughputLimit": "perQueue"}
    assert presets.items() <= attributes(sqs, url).items()
    assert not presets.keys() & attributes(sqs, "standard").keys()
    changed = {"FifoQueue": "true", "ContentBasedDeduplication": "true", "DeduplicationScope": "messageGroup",
               "FifoThroughputLimit": "perMessageGroupId"}
    sqs.set_queue_attributes(QueueUrl=url, Attributes=changed)
    assert changed.items() <= attributes(sqs, url).items()
    assert sqs.create_queue(QueueName=name, Attributes=changed)["QueueUrl"] == url
    assert "QueueAlreadyExists" in error_of(sqs.create_queue, QueueName=name, Attributes=presets)
    assert [row["topic"] for row in cluster.ask("topic", "list") if name in row["topic"]] == [name]
    sqs.delete_queue(QueueUrl=url)
    assert "NonExistentQueue" in error_of(sqs.get_queue_url, QueueName=name)


def test_refused_requests_have_amazons_errors_and_store_nothing(cluster, sqs, name):
    url = create(sqs, name, ContentBasedDeduplication="false")
    before, fifo = attributes(sqs, url), {"FifoQueue": "true"}
    for code, queue, wanted in [
        ("InvalidParameterValue", "never.fifo", {}),
        ("InvalidParameterValue", "never.fifo", {"FifoQueue": "false"}),
        ("InvalidParameterValue", "never", fifo),
        ("InvalidParameterValue", "never.a.fifo", fifo),
        ("InvalidParameterValue", "never" + "x" * 71 + ".fifo", fifo),
        ("InvalidParameterValue", "never.fifo", fifo | redrive_policy("standard", 1)),
        ("InvalidParameterValue", "never", redrive_policy(name, 1)),
        ("InvalidAttributeName", "never", {"ContentBasedDeduplication": "true"}),
        ("InvalidAttributeName", "never", {"DeduplicationScope": "queue"}),
        ("InvalidAttributeValue", "never.fifo", fifo | {"DeduplicationScope": "all"}),
        ("InvalidAttributeValue", "never.fifo", fifo | {"FifoThroughputLimit": "perMessageGroupId"}),
    ]:
        assert error_of(sqs.create_queue, QueueName=queue, Attributes=wanted).startswith(f"{code}:"), (queue, wanted)
    assert "never" not in cluster.flotilla("topic", "list")
    for code, queue, wanted in [
        ("InvalidAttributeValue", url, {"FifoQueue": "false", "VisibilityTimeout": "1"}),
        ("InvalidParameterValue", url, {**redrive_policy("standard", 1), "VisibilityTimeout": "1"}),
        ("InvalidAttributeName", "standard", fifo),
    ]:
        assert error_of(sqs.set_queue_attributes, QueueUrl=queue, Attributes=wanted).startswith(f"{code}:"), wanted
    assert attributes(sqs, url) == before
    ids = {"MessageGroupId": "a", "MessageDeduplicationId": "1"}
    for code, queue, parameters in [
        ("MissingParameter", url, {"MessageDeduplicationId": "1"}),
        ("InvalidParameterValue", url, {"MessageGroupId": "a"}),
        ("InvalidParameterValue", url, ids | {"DelaySeconds": 1}),
        ("InvalidParameterValue", url, ids | {"MessageGroupId": "a b"}),
        ("InvalidParameterValue", url, ids | {"MessageDeduplicationId": "x" * 129}),
        ("InvalidParameterValue", "standard", ids),
    ]:
        error = error_of(sqs.send_message, QueueUrl=queue, MessageBody="never", **parameters)
        assert error.startswith(f"{code}:"), parameters
    assert counts(sqs, url) == counts(sqs, "standard") == (0, 0, 0)
    sqs.send_message(QueueUrl=url, MessageBody="stored", DelaySeconds=0, **ids)
    assert in_order(receive(sqs, url)) == "stored"


@pytest.mark.parametrize("missing", ["MessageGroupId", "MessageDeduplicationId"])
def test_a_batch_with_an_entry_that_lacks_an_id_is_refused_as_a_whole(sqs, name, missing):
    url = create(sqs, name, ContentBasedDeduplication="false")
    entries = [{"Id": x, "MessageBody": x, "MessageGroupId": "a", "MessageDeduplicationId": x} for x in "123"]
    del entries[1][missing]
    error = error_of(sqs.send_message_batch, QueueUrl=url, Entries=entries) or ""
    assert error.startswith("InvalidParameterValue:") and missing in error
    assert counts(sqs, url) == (0, 0, 0)


def test_a_receive_takes_one_group_after_the_other_with_its_system_attributes(sqs, name):
    url = create(sqs, name)
    sent = send(sqs, url, "a1", "b1", "a2", "a3")
    assert [row["SequenceNumber"] for row in sent] == [str(10**19 + offset) for offset in range(4)]
    messages = poll(sqs, url, MessageSystemAttributeNames=["All"], MessageAttributeNames=["All"])
    assert in_order(messages) == "a1 a2 a3 b1"
    assert messages[3]["MessageId"] == sent[1]["MessageId"]
    assert "MessageAttributes" not in messages[3]
    assert {"MessageGroupId": "b", "SequenceNumber": sent[1]["SequenceNumber"],
            "MessageDeduplicationId": hashlib.sha256(b"b1").hexdigest()}.items() <= messages[3]["Attributes"].items()
    send(sqs, url, "a4")
    assert not poll(sqs, url)
    release(sqs, url, messages[0], messages[2])
    assert in_order(poll(sqs, url)) == "a1"


def test_ids_count_for_the_queue_or_for_each_group(sqs, name):
    def send_as(body, deduplication_id):
        response = sqs.send_message(QueueUrl=url, MessageBody=body, MessageGroupId=body[0],
                                    MessageDeduplicationId=deduplication_id)
        return response["MessageId"], response["SequenceNumber"]

    url = create(sqs, name)
    assert send_as("a1", "one") == send_as("b1", "one")
    first, _, repeated = send(sqs, url, "a2", "a3", "a2")
    assert first | {"Id": "2"} == repeated
    sqs.set_queue_attributes(QueueUrl=url, Attributes={"DeduplicationScope": "messageGroup"})
    assert send_as("c1", "two") == send_as("c2", "two") != send_as("d1", "two")
    messages = receive(sqs, url, 5)
    assert in_order(messages) == "a1 a2 a3 c1 d1"
    assert messages[4]["Attributes"]["MessageDeduplicationId"] == "two"


def test_an_expired_handle_is_refused_and_does_not_release_the_successor(sqs, name):
    url = create(sqs, name)
    send(sqs, url, "a1", "a2")
    (slow,), (current,) = receive(sqs, url, VisibilityTimeout=0), receive(sqs, url)
    error = error_of(sqs.delete_message, QueueUrl=url, ReceiptHandle=slow["ReceiptHandle"])
    assert error.startswith("InvalidParameterValue:") and "has expired" in error
    assert not poll(sqs, url)
    for _ in range(2):
        sqs.delete_message(QueueUrl=url, ReceiptHandle=current["ReceiptHandle"])
    assert in_order(poll(sqs, url)) == "a2"


def test_the_delay_of_the_queue_holds_messages_until_it_is_lowered(cluster, sqs, name):
    url = create(sqs, name, DelaySeconds="900")
    send(sqs, url, "a1", "a2")
    assert not poll(sqs, url)
    assert counts(sqs, url) == (0, 0, 2)
    row = cluster.ask("queue", "describe", name)
    assert (row["waiting"], row["delayed"]) == (0, 2)
    assert [len(cluster.ask("queue", "peek", name, "--state", state)["messages"])
            for state in ("waiting", "delayed")] == [0, 2]
    sqs.set_queue_attributes(QueueUrl=url, Attributes={"DelaySeconds": "1"})
    assert in_order(receive(sqs, url, 2)) == "a1 a2"


def test_dead_letters_keep_their_order_and_wait_behind_one_that_is_held(sqs, name):
    def move():
        sqs.start_message_move_task(SourceArn=ARN + dead)
        eventually("the task ends", lambda: sqs.list_message_move_tasks(
            SourceArn=ARN + dead)["Results"][0]["Status"] == "COMPLETED", 90)

    dead = f"dead-{name}"
    create(sqs, dead)
    url = create(sqs, name, **redrive_policy(dead, 1))
    sent = send(sqs, url, "a1", "a2", "b1", "a3")
    release(sqs, url, *receive(sqs, url, 4))
    assert not poll(sqs, url)
    eventually("all are dead letters", lambda: counts(sqs, dead) == (4, 0, 0), 90)
    (held,) = receive(sqs, dead)
    assert held["Attributes"]["MessageDeduplicationId"] == held["MessageId"] == sent[0]["MessageId"]
    assert error_of(sqs.start_message_move_task, SourceArn=ARN + dead,
                    DestinationArn=ARN + "standard").startswith("InvalidParameterValue:")
    move()
    assert in_order(poll(sqs, url)) == "b1"
    send(sqs, url, "a4")
    release(sqs, dead, held)
    move()
    assert in_order(receive(sqs, url, 4)) == "a4 a1 a2 a3"


def test_a_redrive_from_a_standard_queue_keeps_the_order_and_says_why_letters_stay(cluster, name):
    sqs = cluster.sqs()
    url, dead = create(sqs, name), name.removesuffix(".fifo")
    sqs.create_queue(QueueName=dead)
    cluster.flotilla("queue", "config", name, "--set", f"errors.deadletterqueue.topic.name={dead}",
                     "--set", "share.delivery.count.limit=1")
    send(sqs, url, "a1", "a2", "a3", "b1")
    eventually("all are dead letters", lambda: not poll(sqs, url, VisibilityTimeout=0)
               and counts(sqs, dead) == (4, 0, 0), 90)
    (held,) = receive(sqs, dead, VisibilityTimeout=3600)
    assert held["Body"] == "a1"
    done = cluster.run("queue", "redrive", name, "--yes")
    assert in_order(poll(sqs, url)) == "b1"
    assert "3 stayed" in done.stderr and "to keep its order" in done.stderr
    release(sqs, dead, held)
    cluster.flotilla("queue", "redrive", name, "--yes")
    assert in_order(receive(sqs, url, 3)) == "a1 a2 a3"


def test_the_cli_warns_that_a_purge_deletes_the_records_of_other_groups(cluster, name):
    create(cluster.sqs(), name)
    for option in ("--dry-run", "--yes"):
        assert "other consumer groups" in cluster.run("queue", "purge", name, option).stderr
    assert not cluster.run("queue", "purge", "standard", "--dry-run").stderr


def test_records_of_kafka_producers_are_grouped_by_their_key(cluster, name):
    sqs = cluster.sqs()
    url = create(sqs, name)
    cluster.flotilla("produce", name, "--key", ":", stdin="a:a1\nnot an id:b1\na:a2\nnot an id:b2\n")
    cluster.flotilla("produce", name, stdin="c1\nd1\n")
    messages = receive(sqs, url, 6)
    assert in_order(messages) == "a1 a2 b1 b2 c1 d1"
    assert len({message["Attributes"]["MessageGroupId"] for message in messages}) == 4
    assert messages[2]["MessageAttributes"]["flotilla.key"]["StringValue"] == "not an id"


def test_the_cli_creates_shows_and_changes_a_fifo_queue(cluster):
    sqs = cluster.sqs()
    cluster.flotilla("queue", "create", "cli.fifo", "--dead-letters", "cli-dead.fifo", "--deduplicate-by", "content")
    assert attributes(sqs, "cli-dead.fifo")["FifoQueue"] == attributes(sqs, "cli.fifo")["ContentBasedDeduplication"]
    cluster.flotilla("queue", "config", "cli.fifo", "--deduplication-scope", "group")
    settings = cluster.ask("queue", "config", "cli.fifo")
    assert (settings["deduplicate_by"], settings["deduplication_scope"]) == ("content", "group")
    assert "SQS FIFO queue" in cluster.flotilla("queue", "describe", "cli.fifo")
    assert not cluster.ask("queue", "describe", "standard")["is_fifo"]
    for words in (("never.fifo", "--dead-letters", "never"), ("never", "--dead-letters", "never.fifo"),
                  ("never", "--deduplicate-by", "content")):
        assert "FIFO" in cluster.run("queue", "create", *words).stderr
    assert "never" not in cluster.flotilla("topic", "list")


def test_the_cli_names_the_group_that_holds_up_the_others(cluster, name):
    sqs = cluster.sqs()
    url = create(sqs, name)
    cluster.flotilla("produce", name, "--key", ":", stdin="small:1\n" + "<deep>:1\n" * 65536 + "last:1\n")
    receive(sqs, url, 2)
    crowd = eventually("the window is full", lambda: not poll(sqs, url) and cluster.ask(
        "queue", "describe", name)["held_up_by"], 90)
    assert (crowd["message_group"], crowd["messages"]) == ("<deep>", 65535)
    assert "message group <deep>" in cluster.flotilla("queue", "describe", name)


def test_order_and_deduplication_survive_the_kill_of_the_leader(tmp_path):
    groups, rounds, runs, lock = "abcd", 40, [], threading.Lock()

    def send_all():
        for number in range(rounds):
            for _ in range(2):
                send(clients[0], url, *(f"{group}{number}" for group in groups))
            if number == rounds // 2:
                cluster[f"broker{leader}"].kill()

    def work(client):
        for message in poll(client, url, WaitTimeSeconds=1):
            with lock:
                runs.append(message["Body"])
            client.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
        return len(runs) >= rounds * len(groups)

    with SqsCluster(tmp_path / "cluster", 1, 3) as cluster:
        url = create(cluster.sqs(), "jobs.fifo", VisibilityTimeout="3600")
        cluster.wait_settled()
        leader = cluster.topic("jobs.fifo")["partitions"][0]["leader"]
        clients = [cluster.sqs(f"broker{leader % 3 + 1}"),
                   query_client(cluster.endpoint(f"broker{(leader + 1) % 3 + 1}"))]
        with ThreadPoolExecutor() as pool:
            workers = [pool.submit(eventually, "all jobs run", lambda c=c: work(c), 180, 0) for c in clients]
            send_all()
            for worker in workers:
                worker.result()
        for group in groups:
            assert [body for body in runs if body[0] == group] == [f"{group}{number}" for number in range(rounds)]
        assert counts(clients[0], url) == (0, 0, 0)
