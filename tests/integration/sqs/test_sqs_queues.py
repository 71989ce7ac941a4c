"""Creating, describing and deleting queues through boto3."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster import eventually
from confluent_kafka.admin import AdminClient
from servers.http_api import create_topic, http_api_of
from servers.sqs_clients import attributes, bodies, counts, error_of, receive, redrive_policy
from servers.sqs_cluster import SqsCluster

NO_QUEUE = "AWS.SimpleQueueService.NonExistentQueue"
UNSUPPORTED = "AWS.SimpleQueueService.UnsupportedOperation"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with SqsCluster(tmp_path_factory.mktemp("sqs") / "cluster", 1, 3) as started:
        for broker in ("broker1", "broker2", "broker3"):
            started.sqs(broker).create_queue(QueueName="dead")
        yield started


@pytest.fixture(scope="module")
def sqs(cluster):
    return cluster.sqs()


def topics(cluster, prefix):
    return sorted(word for word in cluster.flotilla("topic", "list").split() if word.startswith(prefix))


def on_all_brokers(cluster, calls):
    """Runs (method, parameters) pairs at the same time, and returns their errors."""
    methods = [getattr(cluster.sqs(f"broker{i % 3 + 1}"), method) for i, (method, _) in enumerate(calls)]
    with ThreadPoolExecutor(len(calls)) as pool:
        return list(pool.map(lambda method, call: error_of(method, **call[1]), methods, calls))


def test_attributes_read_back_and_a_queue_shows_in_the_cli(cluster, sqs):
    url = sqs.create_queue(QueueName="shown")["QueueUrl"]
    assert url == f"{cluster.endpoint()}/000000000000/shown"
    assert attributes(sqs, url)["MessageRetentionPeriod"] == "1209600"
    wanted = {"VisibilityTimeout": "0", "MessageRetentionPeriod": "600", "MaximumMessageSize": "2048",
              "ReceiveMessageWaitTimeSeconds": "1", **redrive_policy("dead", 3)}
    sqs.set_queue_attributes(QueueUrl=url, Attributes=wanted)
    assert wanted.items() <= attributes(sqs, url).items()
    assert sqs.create_queue(QueueName="shown", Attributes=wanted)["QueueUrl"] == url
    assert "DelaySeconds" in error_of(sqs.create_queue, QueueName="shown", Attributes={"DelaySeconds": "1"})

    sqs.send_message(QueueUrl=url, MessageBody="job")
    assert cluster.flotilla("consume", "shown") == "job\n"
    assert [row["lag"] for row in cluster.ask("group", "describe", "shown.sqs")["partitions"]] == [1]
    sqs.delete_queue(QueueUrl=url)
    assert NO_QUEUE in error_of(sqs.send_message, QueueUrl=url, MessageBody="job")
    eventually("its topics are gone", lambda: not topics(cluster, "shown"))
    assert "shown.sqs" not in cluster.flotilla("group", "list")


def test_queues_are_listed_by_prefix_in_pages(sqs):
    urls = [sqs.create_queue(QueueName=f"page-{number}")["QueueUrl"] for number in range(3)]
    pages = sqs.get_paginator("list_queues").paginate(QueueNamePrefix="page-", PaginationConfig={"PageSize": 2})
    assert [page["QueueUrls"] for page in pages] == [urls[:2], urls[2:]]


def test_ordinary_topics_are_neither_taken_nor_deleted(cluster, sqs):
    for name in ("plain", "taken.sqs-delayed"):
        create_topic(cluster, name)
    assert "is not a queue" in error_of(sqs.create_queue, QueueName="plain")
    assert "another topic has it" in error_of(sqs.create_queue, QueueName="taken")
    assert "does not exist" in error_of(sqs.create_queue, QueueName="other", Attributes=redrive_policy("plain", 1))
    for name in ("plain", "taken", "dead.sqs-delayed", "__consumer_offsets"):
        for operation in (sqs.delete_queue, sqs.purge_queue, sqs.receive_message):
            assert NO_QUEUE in error_of(operation, QueueUrl=name)
    assert "QueueUrls" not in sqs.list_queues(QueueNamePrefix="plain")
    assert topics(cluster, ("plain", "taken", "other")) == ["plain", "taken.sqs-delayed"]


@pytest.mark.parametrize("way", ["sqs", "cli", "kafka"])
def test_a_recreated_queue_has_nothing_of_the_old_one(cluster, sqs, way):
    name = f"again-{way}"
    sqs.create_queue(QueueName=name, Attributes={"VisibilityTimeout": "7", **redrive_policy("dead", 1)})
    for delay in (0, 0, 900):
        sqs.send_message(QueueUrl=name, MessageBody="old", DelaySeconds=delay)
    (old,) = receive(sqs, name)
    if way == "sqs":
        sqs.delete_queue(QueueUrl=name)
    else:
        if way == "kafka":  # this leaves the staging topic
            admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
            admin.delete_topics([name])[name].result()
        cluster.flotilla("topic", "delete", name, *(["--wait"] if way == "cli" else ["--if-exists", "--force"]))
        eventually("the queue is gone", lambda: error_of(sqs.get_queue_url, QueueName=name))

    sqs.create_queue(QueueName=name)
    found = attributes(sqs, name)
    assert (found["VisibilityTimeout"], found.get("RedrivePolicy"), counts(sqs, name)) == ("30", None, (0, 0, 0))
    sqs.send_message(QueueUrl=name, MessageBody="new")
    assert bodies(receive(sqs, name)) == ["new"]
    assert "ReceiptHandleIsInvalid" in error_of(sqs.delete_message, QueueUrl=name, ReceiptHandle=old["ReceiptHandle"])


def test_an_interrupted_creation_is_invisible_and_can_be_resumed_or_deleted(cluster, sqs):
    for name in ("half-1", "half-2"):
        create_topic(cluster, name, "--config", "flotilla.queue.sqs.creating=1",
                     "--config", "flotilla.queue.sqs.visibility.ms=9000")
        assert NO_QUEUE in error_of(sqs.send_message, QueueUrl=name, MessageBody="job")
    sqs.create_queue(QueueName="half-1")
    assert attributes(sqs, "half-1")["VisibilityTimeout"] == "9"
    sqs.delete_queue(QueueUrl="half-2")
    eventually("one queue is left", lambda: topics(cluster, "half") == ["half-1", "half-1.sqs-delayed"])


def test_one_of_concurrent_creations_decides_all_attributes(cluster, sqs):
    choices = [{"VisibilityTimeout": str(number), **redrive_policy("dead", number)} for number in (1, 2, 3, 1, 2, 3)]
    errors = on_all_brokers(cluster, [("create_queue", {"QueueName": "race", "Attributes": one}) for one in choices])
    found = attributes(sqs, "race")
    assert errors.count("") == 2
    assert [error.partition(":")[0] for error in errors] == [
        "" if choice.items() <= found.items() else "QueueAlreadyExists" for choice in choices]


def test_concurrent_creations_and_deletions_leave_a_usable_name(cluster, sqs):
    calls = [("create_queue", {"QueueName": "churn"}), ("delete_queue", {"QueueUrl": "churn"})] * 3
    for _ in range(4):
        errors = on_all_brokers(cluster, calls)
        assert errors[::2] == [""] * 3
        assert all(not error or NO_QUEUE in error for error in errors[1::2]), errors
    eventually("the queue exists", lambda: sqs.create_queue(QueueName="churn") and not error_of(
        sqs.send_message, QueueUrl="churn", MessageBody="job", DelaySeconds=1))
    assert bodies(receive(sqs, "churn")) == ["job"]


def test_unsupported_features_say_so_and_create_nothing(cluster, sqs):
    for feature, operation, parameters in [
        ("SqsManagedSseEnabled out, or set it to false", sqs.create_queue,
         {"QueueName": "never", "Attributes": {"SqsManagedSseEnabled": "true"}}),
        ("flotilla acl add", sqs.create_queue, {"QueueName": "never", "Attributes": {"RedriveAllowPolicy": "{}"}}),
        ("encryption", sqs.set_queue_attributes, {"QueueUrl": "dead", "Attributes": {"KmsMasterKeyId": "k"}}),
        ("policies", sqs.add_permission, {"QueueUrl": "dead"}),
    ]:
        error = error_of(operation, **parameters)
        assert UNSUPPORTED in error
        assert feature in error
    assert not topics(cluster, "never")


def test_a_retention_period_does_not_make_a_backlog_limit_delete_messages(cluster, sqs):
    create_topic(cluster, "bounded", "--config", "flotilla.queue.group=bounded.sqs",
                 "--config", "flotilla.queue.retention=true", "--config", "retention.bytes=1000000")
    sqs.set_queue_attributes(QueueUrl="bounded", Attributes={"MessageRetentionPeriod": "1209600"})
    sqs.set_queue_attributes(QueueUrl="bounded", Attributes={"MessageRetentionPeriod": "345600"})
    lines = {tuple(line.split()[:2]) for line in cluster.flotilla("topic", "config", "bounded").splitlines()}
    assert {("flotilla.queue.retention", "true"), ("retention.bytes", "1000000")} <= lines
    assert attributes(sqs, "bounded")["MessageRetentionPeriod"] == "345600"


def test_no_request_changes_the_redrive_policy_of_another_queue(cluster, sqs):
    policy = redrive_policy("dead", 3)
    sqs.create_queue(QueueName="host", Attributes=policy)
    create_topic(cluster, "guest", "--config", "flotilla.queue.group=host.sqs")
    assert "another queue" in error_of(sqs.set_queue_attributes, QueueUrl="host", Attributes={"RedrivePolicy": ""})
    sqs.delete_queue(QueueUrl="host")
    eventually("the name is refused", lambda: "another queue" in error_of(sqs.create_queue, QueueName="host"))
    assert policy.items() <= attributes(sqs, "guest").items()


@pytest.mark.parametrize(("name", "options"), [("consumed", []), ("shared", ["--share"])])
def test_a_deletion_keeps_a_group_that_reads_another_topic(cluster, sqs, name, options):
    create_topic(cluster, f"{name}-log")
    cluster.flotilla("group", "reset", f"{name}.sqs", f"{name}-log", "--yes", *options)
    error_of(sqs.create_queue, QueueName=name)
    sqs.delete_queue(QueueUrl=name)
    assert f"{name}-log" in cluster.flotilla("group", "describe", f"{name}.sqs")


def test_a_queue_that_validates_schemas_rejects_plain_text_at_every_entrance(cluster, sqs):
    create_topic(cluster, "typed", "--config", "flotilla.queue.group=typed.sqs",
                 "--config", "flotilla.value.schema.validation=true")
    sqs.create_queue(QueueName="typed")
    for delay in (0, 900):
        assert "schema id" in error_of(sqs.send_message, QueueUrl="typed", MessageBody="job", DelaySeconds=delay)
    assert http_api_of(cluster).write("typed", {"value": "job"}).code == 42201


def test_internal_and_staging_topics_are_no_queues(cluster, sqs):
    sqs.create_queue(QueueName="inner")
    names = ("inner.sqs-delayed", "__consumer_offsets")
    cluster.flotilla("topic", "config", *names, "--set", "flotilla.queue.group=inner")
    create_topic(cluster, "later")  # The brokers then know the settings too.
    assert all(error_of(sqs.get_queue_url, QueueName=name).startswith(NO_QUEUE) for name in names)


def test_each_response_has_its_own_request_id(sqs):
    assert len({sqs.list_queues()["ResponseMetadata"]["RequestId"] for _ in range(5)}) == 5
