"""The calls with which three frameworks set up their topics, restated with boto3. Each runs twice, as on a restart."""

import json

import pytest
from servers.sns_clients import RAW, policy_for, string_attributes
from servers.sqs_clients import REGION, attributes, error_of, receive
from servers.sqs_cluster import SqsCluster


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with SqsCluster(tmp_path_factory.mktemp("sns") / "cluster") as started:
        yield started


def items(client, operation, member, **parameters):
    return [item for page in client.get_paginator(operation).paginate(**parameters) for item in page[member]]


def subscriptions(sns, topic):
    return items(sns, "list_subscriptions_by_topic", "Subscriptions", TopicArn=topic)


def allow_topic(sqs, url, queue, topic):
    """Adds a statement to the queue's policy unless it has it."""
    policy = json.loads(attributes(sqs, url).get("Policy", '{"Statement": []}'))
    (statement,) = json.loads(policy_for(queue, topic))["Statement"]
    if statement not in policy["Statement"]:
        sqs.set_queue_attributes(QueueUrl=url, Attributes={
            "Policy": json.dumps(policy | {"Statement": [*policy["Statement"], statement]})})
    assert json.loads(attributes(sqs, url)["Policy"])["Statement"].count(statement) == 1


def start_mass_transit(sns, sqs, kind):
    """It looks for the topic in a listing, and repairs a subscription whose error says "exists"."""
    known = {topic["TopicArn"].rsplit(":", 1)[1]: topic["TopicArn"] for topic in items(sns, "list_topics", "Topics")}
    topic = known.get("Shop-OrderPaid") or sns.create_topic(Name="Shop-OrderPaid", Attributes={}, Tags=[])["TopicArn"]
    assert sns.get_topic_attributes(TopicArn=topic)["Attributes"]["TopicArn"] == topic
    url = sqs.create_queue(QueueName="order-paid")["QueueUrl"]
    queue, wanted = attributes(sqs, url)["QueueArn"], RAW | {"FilterPolicy": json.dumps({"kind": [kind]})}
    if error := error_of(sns.subscribe, TopicArn=topic, Protocol="sqs", Endpoint=queue, Attributes=wanted):
        assert error.startswith("InvalidParameter") and "exists" in error
        (arn,) = (s["SubscriptionArn"] for s in subscriptions(sns, topic)
                  if (s["TopicArn"], s["Endpoint"], s["Protocol"]) == (topic, queue, "sqs"))
        for name, value in wanted.items():
            sns.set_subscription_attributes(SubscriptionArn=arn, AttributeName=name, AttributeValue=value)
    allow_topic(sqs, url, "order-paid", "Shop-OrderPaid")
    return topic, url


def start_nservicebus(sns, sqs, kind):
    """It sets raw delivery in a call of its own, and publishes only to a topic with subscriptions."""
    url = sqs.create_queue(QueueName="Sales")["QueueUrl"]
    sqs.set_queue_attributes(QueueUrl=url, Attributes={"MessageRetentionPeriod": "345600"})
    topic = sns.create_topic(Name="Sales-OrderPlaced")["TopicArn"]
    arn = sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=attributes(sqs, url)["QueueArn"],
                        ReturnSubscriptionArn=True)["SubscriptionArn"]
    sns.set_subscription_attributes(SubscriptionArn=arn, AttributeName="RawMessageDelivery", AttributeValue="true")
    allow_topic(sqs, url, "Sales", "Sales-OrderPlaced")
    assert [s["SubscriptionArn"] for s in subscriptions(sns, topic)] == [arn]
    return topic, url


def start_watermill(sns, sqs, kind):
    """It builds the topic's ARN from its own region and account, and writes the whole policy at every start."""
    topic = f"arn:aws:sns:{REGION}:123456789012:events"
    sns.create_topic(Name="events")
    url = sqs.create_queue(QueueName="events")["QueueUrl"]
    queue = sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
    sqs.set_queue_attributes(QueueUrl=url, Attributes={"Policy": policy_for("events", "events")})
    arn = sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=queue, Attributes=RAW)["SubscriptionArn"]
    assert arn.startswith(topic)
    return topic, url


@pytest.mark.parametrize("start", [start_mass_transit, start_nservicebus, start_watermill])
def test_a_framework_starts_twice_and_gets_each_message_once(cluster, start):
    sns, sqs = cluster.sns(), cluster.sqs()
    for kind in ("first", "second"):
        topic, url = start(sns, sqs, kind)
        sns.publish(TopicArn=topic, Message=kind, MessageAttributes=string_attributes(kind=kind))
        (message,) = receive(sqs, url)
        assert (message["Body"], message["MessageAttributes"]) == (kind, string_attributes(kind=kind))
