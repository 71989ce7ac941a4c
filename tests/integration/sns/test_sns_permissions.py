"""The permissions in docs/reference/sns.md: together they suffice, and each is needed."""

import itertools

import pytest
from cluster import eventually
from servers.secure_cluster import SecureCluster
from servers.sns_clients import RAW, policy_for, queue_arn, subscribe, topic_arn
from servers.sqs_clients import bodies, error_of, receive, sqs_client
from servers.sqs_cluster import SqsCluster

NUMBERS = itertools.count()
SUBSCRIBER = "read:{}.sns write:{} alter-configs:{}"
CASES = {
    "publish": ("publish", "TopicArn", {"Message": "job"}, "write:{}.sns"),
    "rename": ("set_topic_attributes", "TopicArn", {"AttributeName": "DisplayName", "AttributeValue": "a"},
               "describe:{}.sns alter-configs:{}.sns"),
    "delete": ("delete_topic", "TopicArn", {}, "delete:{}.sns"),
    "inspect": ("get_subscription_attributes", "SubscriptionArn", {}, "describe:{}.sns describe-configs:{}"),
    "change": ("set_subscription_attributes", "SubscriptionArn",
               {"AttributeName": "RawMessageDelivery", "AttributeValue": "true"}, SUBSCRIBER),
    "leave": ("unsubscribe", "SubscriptionArn", {}, "read:{}.sns alter-configs:{}"),
}


class SecureSnsCluster(SqsCluster, SecureCluster):
    def user(self, *grants):
        """The clients of a new user with these OPERATION:RESOURCE pairs. Once its key works, so do its ACLs."""
        name = f"user{next(NUMBERS)}"
        self.flotilla("user", "create", name, stdin="a long password\n")
        for operation, resource, *options in (grant.split(":") for grant in grants):
            self.flotilla("acl", "add", name, "--operation", operation, "--topic", resource, *options)
        key = self.ask("user", "key", "create", name)
        sns, sqs = (sqs_client(self.endpoint(), key["access_key_id"], key["secret_access_key"], service=service)
                    for service in ("sns", "sqs"))
        eventually("the key works", lambda: not error_of(sns.list_topics))
        return sns, sqs


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with SecureSnsCluster(tmp_path_factory.mktemp("sns") / "cluster") as started:
        yield started


@pytest.fixture(scope="module")
def owner(cluster):
    return cluster.user("all:*:--group:*")


def assert_each_is_needed(cluster, grants, method, **parameters):
    for fewer in itertools.combinations(grants, len(grants) - 1):
        error = error_of(getattr(cluster.user(*fewer)[0], method), **parameters)
        assert error.startswith("AuthorizationError"), (fewer, error)


@pytest.mark.parametrize("name", CASES)
def test_a_denied_operation_changes_nothing(cluster, owner, name):
    (sns, sqs), (method, subject, parameters, pattern) = owner, CASES[name]
    grants = pattern.replace("{}", name).split()
    sqs.create_queue(QueueName=name)
    arns = {"TopicArn": sns.create_topic(Name=name)["TopicArn"], "SubscriptionArn": subscribe(sns, name, name)}

    def state():
        return (sns.get_topic_attributes(TopicArn=arns["TopicArn"])["Attributes"],
                sns.get_subscription_attributes(SubscriptionArn=arns["SubscriptionArn"])["Attributes"])

    before = state()
    assert_each_is_needed(cluster, grants, method, **{subject: arns[subject]}, **parameters)
    assert state() == before
    getattr(cluster.user(*grants)[0], method)(**{subject: arns[subject]}, **parameters)


def test_a_subscriber_needs_both_ends_and_a_publisher_only_the_topic(cluster, owner):
    sns, sqs = owner
    grants = SUBSCRIBER.replace("{}", "both").split()
    topic = sns.create_topic(Name="both")["TopicArn"]
    sqs.create_queue(QueueName="both")
    assert_each_is_needed(cluster, grants, "subscribe", TopicArn=topic, Protocol="sqs", Endpoint=queue_arn("both"))
    assert sns.list_subscriptions_by_topic(TopicArn=topic)["Subscriptions"] == []
    subscribe(cluster.user(*grants)[0], "both", "both", **RAW)
    publisher, _ = cluster.user("write:both.sns")
    assert publisher.create_topic(Name="both")["TopicArn"] == topic
    publisher.publish(TopicArn=topic, Message="job")
    assert bodies(receive(sqs, "both")) == ["job"]
    assert publisher.list_topics()["Topics"] == [{"TopicArn": topic}]
    assert publisher.list_subscriptions()["Subscriptions"] == []
    assert not {"Policy", "DisplayName"} & publisher.get_topic_attributes(TopicArn=topic)["Attributes"].keys()


def test_a_new_topic_needs_only_create_and_describe(cluster):
    grants = ["create:new.sns", "describe:new.sns"]
    assert_each_is_needed(cluster, grants, "create_topic", Name="new")
    cluster.user(*grants)[0].create_topic(Name="new", Attributes={"DisplayName": "New"})


def test_a_policy_grants_nothing_and_is_a_setting(cluster, owner):
    everything = '{"Statement": {"Effect": "Allow", "Principal": "*", "Action": "*", "Resource": "*"}}'
    owner[0].create_topic(Name="open", Attributes={"Policy": everything})
    owner[1].create_queue(QueueName="open", Attributes={"Policy": policy_for("open", "open")})
    sns, sqs = cluster.user("describe:open.sns", "describe:open")
    assert error_of(sns.publish, TopicArn=topic_arn("open"), Message="a").startswith("AuthorizationError")
    assert error_of(sqs.send_message, QueueUrl="open", MessageBody="a").startswith("AccessDenied")
    assert error_of(sqs.get_queue_attributes, QueueUrl="open", AttributeNames=["Policy"]).startswith("AccessDenied")
    assert "Policy" not in sqs.get_queue_attributes(QueueUrl="open", AttributeNames=["All"])["Attributes"]
