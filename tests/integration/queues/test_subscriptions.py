"""flotilla queue subscribe and unsubscribe, and what the controllers allow, on real processes."""

import concurrent.futures
import re

import pytest
from cluster import eventually
from servers.secure_cluster import SecureCluster
from servers.sqs_clients import bodies, counts, receive
from servers.sqs_cluster import SqsCluster
from wire import Connection

SETTING = "flotilla.queue.subscriptions"
PAID = '{"kind": ["paid", "a;b&owner=%41"]}'
SET, APPEND = 0, 2
INVALID_CONFIG, RESOURCE_NOT_FOUND = 40, 91


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with SqsCluster(tmp_path_factory.mktemp("subscriptions") / "cluster", 1, 1) as started:
        yield started


def create(cluster, queue, *topics):
    cluster.flotilla("queue", "create", queue)
    if topics:
        cluster.flotilla("topic", "create", *topics, "--partitions", 2, "--wait")


def refusal(cluster, *words):
    done = cluster.run(*words)
    assert done.returncode != 0, done.stdout
    return done.stderr


def stored(cluster, queue):
    """The setting, without the offsets at which the subscriptions began."""
    value = {row["name"]: row["value"] for row in cluster.ask("topic", "config", queue)}.get(SETTING, "")
    return re.sub(r"[?&]from=[\d,]+", "", value)


def alter(cluster, queue, operation, value):
    with Connection(cluster["broker1"].address("kafka")) as connection:
        config = {"name": SETTING, "operation": operation, "value": value}
        response = connection.ask("IncrementalAlterConfigs", 1,
                                  resources=[{"type": 2, "name": queue, "configs": [config]}])
    return response["responses"][0]["error_code"]


def expect_only(cluster, queue, *expected):
    """The last one is produced last, so all that would precede it in its partition has arrived."""
    assert bodies(receive(cluster.sqs(), queue, len(expected))) == sorted(expected)
    assert counts(cluster.sqs(), queue) == (0, len(expected), 0)


def findings(cluster, code):
    return [row["message"] for row in cluster.cluster_status()["findings"] if row["code"] == code]


def produce(cluster, topic, text, *options):
    cluster.flotilla("produce", topic, "--partition", 0, *options, stdin=f"{text}\n")


def test_a_queue_gets_the_matching_records_from_its_subscription_until_it_unsubscribes(cluster):
    create(cluster, "invoices", "orders")
    produce(cluster, "orders", "before", "--header", "kind=paid")
    words = ("queue", "subscribe", "invoices", "orders", "--filter", PAID)
    assert cluster.ask(*words, "--dry-run")["outcome"] == "subscribed"
    assert stored(cluster, "invoices") == "" and "sqs-feed" not in cluster.flotilla("group", "list")
    cluster.flotilla(*words)
    produce(cluster, "orders", "declined", "--header", "kind=declined")
    produce(cluster, "orders", "paid", "--header", "kind=paid")
    expect_only(cluster, "invoices", "paid")

    row = {"queue": "invoices", "topic": "orders", "filter": PAID, "filter_on": "headers", "delivery": "raw",
           "owner": None, "lag": 0}
    eventually("it has no lag", lambda: cluster.ask("queue", "describe", "invoices")["subscriptions"] == [row])
    assert cluster.ask("queue", "subscriptions", "--topic", "orders") == [row]
    assert cluster.ask("topic", "describe", "orders", "--clients")["subscriptions"] == [row]
    for command in (("queue", "describe", "invoices"), ("topic", "describe", "orders"), ("queue", "subscriptions")):
        assert f"headers: {PAID}" in cluster.flotilla(*command)
    assert "sqs-feed" not in cluster.flotilla("queue", "list") + cluster.flotilla("group", "list", "--no-queues")
    assert "queue unsubscribe" in refusal(cluster, "group", "delete", "invoices.sqs-feed")
    assert "feeds queue invoices" in cluster.run("topic", "delete", "orders", "--dry-run").stderr

    cluster.flotilla("queue", "unsubscribe", "invoices", "orders", "--dry-run")
    assert stored(cluster, "invoices") != ""
    assert cluster.run("queue", "unsubscribe", "invoices", "orders").stderr == ""
    assert cluster.run("queue", "unsubscribe", "invoices", "orders").returncode == 4
    eventually("its progress is deleted", lambda: "invoices.sqs-feed" not in cluster.flotilla("group", "list"))
    produce(cluster, "orders", "between", "--header", "kind=paid")
    cluster.flotilla("queue", "subscribe", "invoices", "orders")
    produce(cluster, "orders", "after")
    assert bodies(receive(cluster.sqs(), "invoices")) == ["after"]


def test_a_repeat_changes_nothing_and_a_change_keeps_the_other_attributes(cluster):
    def subscribe(*options):
        return cluster.ask("queue", "subscribe", "review", "sales", *options)["outcome"]

    create(cluster, "review", "sales")
    subscribe("--filter", '{"total": [{"numeric": [">", 10]}]}', "--filter-on", "body")
    before = stored(cluster, "review")
    assert subscribe() == subscribe("--filter", ' {"total":[{"numeric":[">",10]}]}\n') == "unchanged"
    assert stored(cluster, "review") == before
    assert subscribe("--filter", '{"total": [1]}') == "changed"
    assert stored(cluster, "review") == 'sales?filter={"total": [1]}&scope=body'
    assert "--filter is empty" in refusal(cluster, "queue", "subscribe", "review", "sales", "--filter", "")
    assert subscribe("--filter", "{}", "--filter-on", "headers") == "changed"
    assert stored(cluster, "review") == "sales"


def test_a_body_filter_is_refused_for_a_topic_whose_schema_is_no_json(cluster, tmp_path):
    create(cluster, "typed", "avro")
    (tmp_path / "s.avsc").write_text('{"type": "record", "name": "R", "fields": []}')
    cluster.flotilla("schema", "register", tmp_path / "s.avsc", "--subject", "avro-value")
    words = ("queue", "subscribe", "typed", "avro", "--filter", PAID)
    assert "values are Avro" in refusal(cluster, *words, "--filter-on", "body")
    cluster.flotilla(*words)
    assert "values are Avro" in refusal(cluster, *words[:4], "--filter-on", "body")


def test_what_cannot_be_subscribed_is_refused_with_its_cause_and_stores_nothing(cluster):
    create(cluster, "picky", "plain")
    create(cluster, "other")
    create(cluster, "picky.fifo")
    sns = ("--config", "flotilla.queue.sns.created.ms=1")
    cluster.flotilla("topic", "create", "news.sns", "--partitions", 1, *sns, "--wait")
    for words, cause in {
        ("picky", "missing"): "does not exist",
        ("missing", "plain"): "queue missing",
        ("picky", "plain?scope=body"): "not a valid topic name",
        ("picky", "picky"): "is a queue",
        ("picky", "other"): "is a queue",
        ("picky", "picky.sqs-delayed"): "staging topic",
        ("picky", "__consumer_offsets"): "internal topic",
        ("plain", "news.sns"): "Only a queue",
        ("picky.fifo", "news.sns"): "FIFO",
        ("picky", "plain", "--delivery", "envelope"): "Only an SNS topic",
        ("picky", "plain", "--filter", "{kind: paid}"): "FilterPolicy",
        ("picky", "plain", "--filter", '{"kind": "paid"}'): "FilterPolicy",
        ("picky", "plain", "--filter", '{"k": ["%s"]}' % ("x" * 32100)): "32000 bytes",
    }.items():
        assert cause in refusal(cluster, "queue", "subscribe", *words), words[:3]
    assert alter(cluster, "picky", APPEND, "~plain?scope=body") == RESOURCE_NOT_FOUND
    assert alter(cluster, "picky", SET, "plain;plain") == INVALID_CONFIG
    assert stored(cluster, "picky") == "" and "picky.sqs-feed" not in cluster.flotilla("group", "list")

    assert "queue subscribe" in refusal(cluster, "topic", "create", "new", "--config", f"{SETTING}=plain")
    assert "one partition" in refusal(cluster, "topic", "grow", "news.sns", 2)
    assert "ends in .sns" in refusal(cluster, "topic", "create", "new", "--partitions", 1, *sns)
    assert "cannot be changed" in refusal(cluster, "topic", "config", "news.sns", "--unset", sns[1].split("=")[0])
    validation = "flotilla.value.schema.validation"
    cluster.flotilla("topic", "config", "other", "--set", f"{validation}=true")
    assert "validate schemas" in refusal(cluster, "queue", "subscribe", "other", "plain")
    cluster.flotilla("queue", "subscribe", "picky", "plain")
    assert "validate schemas" in refusal(cluster, "topic", "config", "picky", "--set", f"{validation}=true")
    assert "feeds queues" in refusal(cluster, "topic", "config", "plain", "--set", "flotilla.queue.group=g")


def test_concurrent_subscriptions_of_one_queue_all_take_effect(cluster):
    topics = [f"event{number}" for number in range(8)]
    create(cluster, "audit", *topics)
    with concurrent.futures.ThreadPoolExecutor(len(topics)) as pool:
        assert set(pool.map(lambda topic: alter(cluster, "audit", APPEND, topic), topics)) == {0}
    assert stored(cluster, "audit") == ";".join(topics)


def test_a_tool_that_sets_all_settings_keeps_the_subscriptions(cluster):
    create(cluster, "managed", "changes")
    cluster.flotilla("queue", "subscribe", "managed", "changes")
    configs = [{"name": row["name"], "value": row["value"]} for row in cluster.ask("topic", "config", "managed")
               if row["source"] == "topic" and row["name"] != SETTING]
    with Connection(cluster["broker1"].address("kafka")) as connection:
        response = connection.ask("AlterConfigs", 2, resources=[{"type": 2, "name": "managed", "configs": configs}])
    assert (response["responses"][0]["error_code"], stored(cluster, "managed")) == (0, "changes")


def test_a_recreated_topic_has_no_subscribers_and_a_recreated_queue_gets_no_old_records(cluster):
    create(cluster, "mail", "signups", "logins")
    for topic in ("signups", "logins"):
        cluster.flotilla("queue", "subscribe", "mail", topic)
    cluster.flotilla("topic", "delete", "signups", "--wait")
    assert stored(cluster, "mail") == "logins"

    cluster.flotilla("topic", "delete", "mail", "mail.sqs-delayed", "--wait")
    produce(cluster, "logins", "while there was no queue")
    create(cluster, "mail", "signups")
    produce(cluster, "signups", "of the new topic")
    cluster.flotilla("queue", "subscribe", "mail", "logins")
    produce(cluster, "logins", "new")
    expect_only(cluster, "mail", "new")
    assert cluster.cluster_status()["problems"] == []


def test_a_subscriber_needs_both_ends_and_a_denied_owner_is_replaced_by_a_repeat(tmp_path):
    with SecureCluster(tmp_path / "cluster", 1, 1, settings=["brokers:offsets.topic.num.partitions=1"]) as cluster:
        def subscribe(user, *options):
            return cluster.run("queue", "subscribe", "jobs", "orders", "--certs", certs[user], *options)

        def grant(verb, user, operation, *resource):
            cluster.flotilla("acl", verb, user, "--operation", operation, *resource)

        def path():
            (found,) = [row for row in cluster.ask("acl", "paths") if row["kind"] == "subscription"]
            assert (found["source"], found["destination"]) == ("orders", "jobs")
            return found["owner"], found["problem"]

        create(cluster, "jobs", "orders")
        certs = {user: cluster.issue_user(user) for user in ("ann", "bob")}
        for user in certs:
            grant("add", user, "alter-configs", "--topic", "jobs")
        assert "Read permission on topic 'orders'" in subscribe("ann").stderr
        grant("add", "ann", "read", "--topic", "orders")
        assert "Write permission on topic 'jobs'" in subscribe("ann").stderr
        grant("add", "ann", "write", "--topic", "jobs")
        grant("add", "bob", "write", "--topic", "jobs")
        grant("add", "bob", "read", "--topic", "orders")
        assert subscribe("ann").returncode == subscribe("bob").returncode == 0
        cluster.flotilla("topic", "config", "jobs", "--set", f"{SETTING}=orders?owner=127.0.0.1 User:root")
        assert path() == ("User:ann", None)

        revoked = cluster.run("acl", "delete", "ann", "--operation", "read", "--topic", "orders")
        assert "queue subscribe jobs orders" in revoked.stderr and "no Read permission" in path()[1]
        produce(cluster, "orders", "waits")
        eventually("it lags", lambda: cluster.ask("queue", "subscriptions", "jobs")[0]["lag"] == 1)
        eventually("the status names it", lambda: findings(cluster, "subscription_stalled"))
        (stall,) = findings(cluster, "subscription_stalled")
        assert all(words in stall for words in ("queue jobs", "topic orders", "User:ann"))
        assert cluster.cluster_status()["problems"] == []
        assert stall in cluster.run("queue", "describe", "jobs").stderr
        assert subscribe("bob").returncode == 0
        assert path() == ("User:bob", None)
        assert cluster.flotilla("consume", "jobs", "--follow", "--count", 1, "--timeout", "90s") == "waits\n"
        eventually("the finding ends", lambda: not findings(cluster, "subscription_stalled"))


def test_changing_a_feed_group_needs_a_subscribers_permissions_on_the_queue(tmp_path):
    with SecureCluster(tmp_path / "cluster", 1, 1, settings=["brokers:offsets.topic.num.partitions=1"]) as cluster:
        create(cluster, "jobs", "orders")
        cluster.flotilla("queue", "subscribe", "jobs", "orders")
        produce(cluster, "orders", "once")
        users = {"reader": [], "writer": ["write"], "tuner": ["alter-configs"], "both": ["write", "alter-configs"]}
        for user, operations in users.items():
            cluster.flotilla("acl", "add", user, "--operation", "all", "--group", "*")
            cluster.flotilla("acl", "add", user, "--operation", "read", "--topic", "orders")
            for operation in operations:
                cluster.flotilla("acl", "add", user, "--operation", operation, "--topic", "jobs")
        reset = ("reset", "jobs.sqs-feed", "orders", "--share", "--to", "beginning", "--yes")
        config = ("config", "jobs.sqs-feed", "--lag-limit", "off")
        both = cluster.issue_user("both")
        eventually("the ACLs are in force",
                   lambda: cluster.run("group", *reset[:-1], "--dry-run", "--certs", both).returncode == 0)
        for user in ("reader", "writer", "tuner"):
            certs = cluster.issue_user(user)
            explained = cluster.run("acl", "explain", user, "--operation", "read", "--group", "jobs.sqs-feed")
            assert "on the group's queue" in explained.stdout, user
            for words in (reset, config):
                assert "Write and AlterConfigs" in refusal(cluster, "group", *words, "--certs", certs), user
            if user != "tuner":  # The CLI stops a user who can see the subscription before it asks.
                delete = ("delete-offsets", "jobs.sqs-feed", "orders", "--yes")
                assert "AUTHORIZATION_FAILED" in refusal(cluster, "group", *delete, "--certs", certs), user
        produce(cluster, "orders", "last")
        consume = ("consume", "jobs", "--follow", "--timeout", "90s", "--count")
        assert cluster.flotilla(*consume, 2) == "once\nlast\n"
        for words in (config, reset):
            cluster.flotilla("group", *words, "--certs", both)
        assert cluster.flotilla(*consume, 4) == "once\nlast\n" * 2
