"""SNS's calls with boto3, as docs/reference/sns.md describes them."""

import json

import pytest
from cluster import eventually
from confluent_kafka import Producer
from servers.sns_clients import RAW, policy_for, queue_arn, string_attributes, subscribe, topic_arn
from servers.sqs_clients import attributes, bodies, counts, error_of, receive
from servers.sqs_cluster import SqsCluster

TEXT = '<größe> & "\r\n\U0001f600'
FIFO_TOPIC, FIFO_QUEUE = {"FifoTopic": "true"}, {"FifoQueue": "true"}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with SqsCluster(tmp_path_factory.mktemp("sns") / "cluster") as started:
        yield started


@pytest.fixture(scope="module")
def sqs(cluster):
    return cluster.sqs()


@pytest.fixture(scope="module")
def sns(cluster):
    return cluster.sns()


@pytest.fixture
def name(request, sns, sqs):
    """Of a new topic and a new queue."""
    both = request.node.name[5:60]
    assert sns.create_topic(Name=both)["TopicArn"] == topic_arn(both)
    sqs.create_queue(QueueName=both)
    return both


def test_a_message_arrives_raw_and_in_an_envelope(sns, sqs, name):
    sqs.create_queue(QueueName="raw")
    subscribe(sns, name, name)
    subscribe(sns, name, "raw", **RAW)
    sent = {"n": {"DataType": "Number", "StringValue": "1.50"}, "b": {"DataType": "Binary", "BinaryValue": b"\0\xff"}}
    message_id = sns.publish(TopicArn=topic_arn(name), Message=TEXT, Subject="Hi", MessageAttributes=sent)["MessageId"]
    (raw,), (wrapped,) = receive(sqs, "raw"), receive(sqs, name)
    assert (raw["Body"], raw["MessageAttributes"]) == (TEXT, sent)
    envelope = json.loads(wrapped["Body"])
    assert envelope.pop("Timestamp").endswith("Z")
    assert envelope == {"Type": "Notification", "MessageId": message_id, "TopicArn": topic_arn(name), "Subject": "Hi",
                        "Message": TEXT, "MessageAttributes": {"n": {"Type": "Number", "Value": "1.50"},
                                                               "b": {"Type": "Binary", "Value": "AP8="}}}


def test_filters_select_from_a_batch(sns, sqs, name):
    sqs.create_queue(QueueName="large")
    subscribe(sns, name, name, **RAW, FilterPolicy={"kind": [{"suffix": "9"}, "k0"]})
    subscribe(sns, name, "large", **RAW, FilterPolicyScope="MessageBody",
              FilterPolicy={"o": {"n": [{"numeric": [">", 7]}]}})
    texts = [json.dumps({"o": {"n": n}}) for n in range(10)]
    response = sns.publish_batch(TopicArn=topic_arn(name), PublishBatchRequestEntries=[
        {"Id": str(n), "Message": text, "MessageAttributes": string_attributes(kind=f"k{n}")}
        for n, text in enumerate(texts)])
    assert (len(response["Successful"]), response["Failed"]) == (10, [])
    assert bodies(receive(sqs, name, 2)) == [texts[0], texts[9]]
    assert bodies(receive(sqs, "large", 2)) == texts[8:]
    assert counts(sqs, name) == counts(sqs, "large") == (0, 2, 0)


def test_the_largest_messages_fit_into_their_envelopes(sns, sqs, name):
    subscribe(sns, name, name)
    for text in ('"' * (256 << 10), "\x01" * (128 << 10) + '"' * (128 << 10)):
        sns.publish(TopicArn=topic_arn(name), Message=text)
        assert json.loads(receive(sqs, name)[0]["Body"])["Message"] == text


def test_a_kafka_producer_publishes_too(cluster, sns, sqs, name):
    subscribe(sns, name, name, FilterPolicy={"size": [{"numeric": [">=", 10]}]})
    producer = Producer({"bootstrap.servers": cluster.bootstrap})
    for size in ("9", "10"):
        producer.produce(f"{name}.sns", f"size {size}", headers={"size": size})
    assert producer.flush(60) == 0
    assert json.loads(receive(sqs, name)[0]["Body"])["Message"] == "size 10"


def test_a_fifo_topic_deduplicates_and_keeps_the_order(sns, sqs):
    topic = sns.create_topic(Name="ordered.fifo", Attributes=FIFO_TOPIC)["TopicArn"]
    sqs.create_queue(QueueName="ordered.fifo", Attributes=FIFO_QUEUE)
    subscribe(sns, "ordered.fifo", "ordered.fifo")
    assert "MessageDeduplicationId provided" in error_of(sns.publish, TopicArn=topic, Message="a", MessageGroupId="g")
    sns.set_topic_attributes(TopicArn=topic, AttributeName="ContentBasedDeduplication", AttributeValue="true")
    sent = [sns.publish(TopicArn=topic, Message=text, MessageGroupId="g") for text in "abac"]
    assert sent[2]["MessageId"] == sent[0]["MessageId"]
    received = []
    while len(received) < 3:
        (message,) = receive(sqs, "ordered.fifo")
        assert message["Attributes"]["MessageGroupId"] == "g"
        received.append(json.loads(message["Body"]))
        sqs.delete_message(QueueUrl="ordered.fifo", ReceiptHandle=message["ReceiptHandle"])
    assert [(m["Message"], m["SequenceNumber"]) for m in received] == [
        (text, sent[n]["SequenceNumber"]) for text, n in (("a", 0), ("b", 1), ("c", 3))]


def test_a_subscription_reads_back_repeats_changes_and_ends(sns, sqs, name):
    wanted = {"FilterPolicy": '{"a": ["x;&%"]}',
              "RedrivePolicy": json.dumps({"deadLetterTargetArn": queue_arn("dead")})}
    arn = subscribe(sns, name, name, **wanted, **RAW)

    def read():
        return sns.get_subscription_attributes(SubscriptionArn=arn)["Attributes"]

    assert read().items() >= {**wanted, **RAW, "Endpoint": queue_arn(name), "PendingConfirmation": "false"}.items()
    assert subscribe(sns, name, name) == subscribe(sns, name, name, FilterPolicy='{"a":["x;&%"]}') == arn
    assert "exists" in error_of(sns.subscribe, TopicArn=topic_arn(name), Protocol="sqs", Endpoint=queue_arn(name),
                                Attributes={"RawMessageDelivery": "false"})
    sns.set_subscription_attributes(SubscriptionArn=arn, AttributeName="FilterPolicy", AttributeValue="{}")
    assert "FilterPolicy" not in read()
    assert read()["RawMessageDelivery"] == "true"
    sns.unsubscribe(SubscriptionArn=arn)
    sns.unsubscribe(SubscriptionArn=arn)
    assert error_of(sns.get_subscription_attributes, SubscriptionArn=arn) == "NotFound: Subscription does not exist"


@pytest.mark.parametrize("end", ["Unsubscribe", "DeleteQueue", "DeleteTopic"])
def test_a_new_subscription_gets_no_earlier_message(sns, sqs, end):
    sqs.create_queue(QueueName=end)
    topic = sns.create_topic(Name=end)["TopicArn"]
    arn = subscribe(sns, end, end, **RAW)
    {"Unsubscribe": lambda: sns.unsubscribe(SubscriptionArn=arn), "DeleteQueue": lambda: sqs.delete_queue(QueueUrl=end),
     "DeleteTopic": lambda: sns.delete_topic(TopicArn=topic)}[end]()
    sqs.create_queue(QueueName=end)
    sns.create_topic(Name=end)
    assert sns.list_subscriptions_by_topic(TopicArn=topic)["Subscriptions"] == []
    sns.publish(TopicArn=topic, Message="earlier")
    subscribe(sns, end, end, **RAW)
    sns.publish(TopicArn=topic, Message="later")
    assert bodies(receive(sqs, end)) == ["later"]


def test_a_new_subscription_does_not_resume_progress_that_is_left_over(cluster, sns, sqs, name):
    subscribe(sns, name, name, **RAW)
    cluster.flotilla("topic", "config", name, "--unset", "flotilla.queue.subscriptions")
    eventually("it has ended", lambda: not sns.list_subscriptions_by_topic(TopicArn=topic_arn(name))["Subscriptions"])
    sns.publish(TopicArn=topic_arn(name), Message="between")
    subscribe(sns, name, name, **RAW)
    sns.publish(TopicArn=topic_arn(name), Message="later")
    assert bodies(receive(sqs, name)) == ["later"]


def test_a_delayed_message_outlasts_its_subscription_and_is_counted(sns, sqs, name):
    sqs.set_queue_attributes(QueueUrl=name, Attributes={"DelaySeconds": "900"})
    arn = subscribe(sns, name, name, **RAW)
    sns.publish(TopicArn=topic_arn(name), Message="late")
    sns.unsubscribe(SubscriptionArn=arn)
    eventually("it is forwarded", lambda: attributes(sqs, name)["ApproximateNumberOfMessagesDelayed"] == "1")


def test_a_full_queue_gets_its_backlog_under_the_filter_of_its_time(cluster, sns, sqs, name):
    arn = subscribe(sns, name, name, FilterPolicy='{"v": ["1"]}', **RAW)
    cluster.flotilla("topic", "config", name, "--set", "retention.bytes=1")
    sqs.send_message(QueueUrl=name, MessageBody="full")
    for when in ("before", "after"):
        for v in "12":
            sns.publish(TopicArn=topic_arn(name), Message=when + v, MessageAttributes=string_attributes(v=v))
        sns.set_subscription_attributes(SubscriptionArn=arn, AttributeName="FilterPolicy",
                                        AttributeValue='{"v": ["2"]}')
    # SNS sets one attribute in each call, and the state between the two must not last.
    for attribute, value in (("FilterPolicyScope", "MessageBody"), ("FilterPolicy", '{"w": [3]}'),
                             ("RawMessageDelivery", "false"), ("RawMessageDelivery", "true")):
        sns.set_subscription_attributes(SubscriptionArn=arn, AttributeName=attribute, AttributeValue=value)
    sns.publish(TopicArn=topic_arn(name), Message='{"w": 3}')
    sns.set_subscription_attributes(SubscriptionArn=arn, AttributeName="RawMessageDelivery", AttributeValue="false")
    sns.unsubscribe(SubscriptionArn=arn)
    assert not sns.list_subscriptions_by_topic(TopicArn=topic_arn(name))["Subscriptions"]
    assert sns.get_topic_attributes(TopicArn=topic_arn(name))["Attributes"]["SubscriptionsConfirmed"] == "0"
    cluster.flotilla("topic", "config", name, "--set", "retention.bytes=-1")
    sns.delete_topic(TopicArn=topic_arn(name))
    assert bodies(receive(sqs, name, 4)) == ["after2", "before1", "full", '{"w": 3}']


def test_an_envelope_names_its_topic_after_the_cli_has_subscribed(cluster, sns, sqs, name):
    cluster.flotilla("queue", "subscribe", name, f"{name}.sns", "--delivery", "envelope")
    sns.publish(TopicArn=topic_arn(name), Message="m")
    assert json.loads(receive(sqs, name)[0]["Body"])["TopicArn"] == topic_arn(name)


def test_attributes_and_tags_of_a_topic_read_back(sns):
    wanted = {"DisplayName": "Größe", "Policy": policy_for("q", "t"), "SQSSuccessFeedbackSampleRate": "0"}
    request = {"Name": "described", "Attributes": wanted | {"FifoTopic": "false"}, "Tags": [{"Key": "a", "Value": "1"}]}
    topic = sns.create_topic(**request)["TopicArn"]
    assert sns.create_topic(**request)["TopicArn"] == sns.create_topic(Name="described")["TopicArn"] == topic
    assert sns.get_topic_attributes(TopicArn=topic)["Attributes"].items() >= wanted.items()
    assert "exists" in error_of(sns.create_topic, Name="described", Attributes={"DisplayName": "other"})
    sns.set_topic_attributes(TopicArn=topic, AttributeName="Policy", AttributeValue="")
    assert json.loads(sns.get_topic_attributes(TopicArn=topic)["Attributes"]["Policy"])["Statement"] == []
    sns.tag_resource(ResourceArn=topic, Tags=[{"Key": "b", "Value": ""}])
    sns.untag_resource(ResourceArn=topic, TagKeys=["a"])
    assert sns.list_tags_for_resource(ResourceArn=topic)["Tags"] == [{"Key": "b", "Value": ""}]


def test_a_queues_policy_reads_back_unless_it_denies(sqs):
    policy = policy_for("guarded", "t")
    sqs.create_queue(QueueName="guarded", Attributes={"Policy": policy})
    sqs.create_queue(QueueName="guarded", Attributes={"Policy": json.dumps(json.loads(policy), indent=1)})
    for refused in (policy_for("guarded", "t", "Deny"), policy.replace('"Effect"', '"Effect": "Deny", "Effect"'), "{",
                    policy + " " * 32000):
        assert error_of(sqs.set_queue_attributes, QueueUrl="guarded", Attributes={"Policy": refused}).startswith(
            "InvalidAttributeValue")
    assert attributes(sqs, "guarded")["Policy"] == policy
    sqs.set_queue_attributes(QueueUrl="guarded", Attributes={"Policy": ""})
    assert "Policy" not in attributes(sqs, "guarded")


@pytest.mark.ci
def test_listings_come_in_pages(sns, sqs):
    names = [f"page{number:03}" for number in range(101)]
    sqs.create_queue(QueueName="paged")
    for name in names:
        sns.create_topic(Name=name)
        subscribe(sns, name, "paged")
    for operation, member in (("list_topics", "Topics"), ("list_subscriptions", "Subscriptions")):
        pages = [page[member] for page in sns.get_paginator(operation).paginate()]
        assert len(pages[0]) == 100
        assert [item["TopicArn"] for page in pages for item in page if ":page" in item["TopicArn"]] == [
            topic_arn(name) for name in names]


def test_a_refused_request_has_amazons_error_and_stores_nothing(cluster, sns, sqs, name):
    topic, absent = {"TopicArn": topic_arn(name)}, {"TopicArn": topic_arn("absent")}
    link = topic | {"Protocol": "sqs", "Endpoint": queue_arn(name)}
    abroad = {"TopicArn": f"arn:aws:sns:eu-west-1:000000000000:{name}"}
    entry = {"Id": "a", "Message": "x" * (128 << 10)}
    sqs.create_queue(QueueName="strict.fifo", Attributes=FIFO_QUEUE)
    sqs.create_queue(QueueName="witness")
    subscribe(sns, name, "witness", **RAW)
    for code, words, operation, parameters in [
        ("NotFound", "Topic does not exist", sns.publish, absent | {"Message": "a"}),
        ("ResourceNotFound", "", sns.list_tags_for_resource, {"ResourceArn": topic_arn("absent")}),
        ("InvalidParameter", "6 elements, not 1", sns.publish, {"TopicArn": name, "Message": "a"}),
        ("InvalidParameter", "TopicArn", sns.publish, abroad | {"Message": "a"}),
        ("InvalidParameter", "TopicArn", sns.subscribe, link | abroad),
        ("InvalidParameter", "TopicArn", sns.delete_topic, abroad),
        ("InvalidParameter", "too long", sns.publish, topic | {"Message": "x" * ((256 << 10) + 1)}),
        ("InvalidParameter", "control characters", sns.publish, topic | {"Message": "\x01" * (256 << 10)}),
        ("InvalidParameter", "Subject", sns.publish, topic | {"Message": "a", "Subject": "two\nlines"}),
        ("InvalidParameter", "No default", sns.publish, topic | {"Message": "{}", "MessageStructure": "json"}),
        ("ParameterValueInvalid", "'#x5E'", sns.publish,
         topic | {"Message": "a", "MessageAttributes": string_attributes(**{"a^": "b"})}),
        ("BatchRequestTooLong", "", sns.publish_batch,
         topic | {"PublishBatchRequestEntries": [entry, entry | {"Id": "b"}, {"Id": "c", "Message": "x"}]}),
        ("InvalidParameter", "Empty message", sns.publish_batch,
         topic | {"PublishBatchRequestEntries": [entry, {"Id": "b", "Message": ""}]}),
        ("InvalidParameter", "Topic Name", sns.create_topic, {"Name": "n" * 246}),
        ("InvalidParameter", "Topic Name", sns.create_topic, {"Name": "absent.fifo"}),
        ("TagLimitExceeded", "", sns.create_topic,
         {"Name": "absent", "Tags": [{"Key": str(n), "Value": ""} for n in range(51)]}),
        ("InvalidParameter", "encryption", sns.create_topic, {"Name": "absent", "Attributes": {"KmsMasterKeyId": "k"}}),
        ("InvalidParameter", "Allow", sns.create_topic,
         {"Name": "absent", "Attributes": {"Policy": policy_for("q", "t", "Deny")}}),
        ("InvalidParameter", "protocol https", sns.subscribe, link | {"Protocol": "https"}),
        ("InvalidParameter", "does not exist", sns.subscribe, link | {"Endpoint": queue_arn("absent")}),
        ("InvalidParameter", "FIFO SQS Queues", sns.subscribe, link | {"Endpoint": queue_arn("strict.fifo")}),
        ("InvalidParameter", "nested", sns.subscribe, link | {"Attributes": {"FilterPolicy": '{"a":{"b":[1]}}'}}),
        ("InvalidParameter", "32000 bytes", sns.subscribe,
         link | {"Attributes": {"FilterPolicy": json.dumps({"a": ["x" * 40000]})}}),
        ("InvalidParameter", "text messages", sns.publish, {"PhoneNumber": "+1", "Message": "a"}),
        ("InvalidAction", "flotilla acl add", sns.add_permission, topic),
        ("InvalidAction", "mobile push", sns.list_platform_applications, {}),
    ]:
        error = error_of(operation, **parameters)
        assert error.startswith(f"{code}:") and words in error, error
    assert error_of(sns.get_topic_attributes, **absent).startswith("NotFound")
    assert [s["Endpoint"] for s in sns.list_subscriptions_by_topic(**topic)["Subscriptions"]] == [queue_arn("witness")]
    sns.publish(**topic, Message=json.dumps({"default": "no", "sqs": "only this"}), MessageStructure="json")
    assert bodies(receive(sqs, "witness")) == ["only this"]
