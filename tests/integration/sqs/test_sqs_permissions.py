"""The permissions in docs/reference/sqs.md: together they suffice, and each is needed."""

import itertools
import json

import pytest
from cluster import eventually
from confluent_kafka import KafkaError, KafkaException, Producer
from confluent_kafka.admin import AdminClient, NewTopic
from servers.secure_cluster import SecureCluster
from servers.sqs_clients import attributes, bodies, counts, error_of, receive, redrive_policy, sqs_client, tags
from servers.sqs_cluster import SqsCluster
from web.console_client import ConsoleClient

PASSWORD = "a long password"
NUMBERS = itertools.count()
COUNTS = ["ApproximateNumberOfMessages", "ApproximateNumberOfMessagesDelayed"]
CASES = {
    "send": ("send_message", {"MessageBody": "job", "DelaySeconds": 900}, "write:{}"),
    "receive": ("receive_message", {}, "read:{} read:{}.sqs"),
    "count": ("get_queue_attributes", {"AttributeNames": COUNTS}, "describe:{} describe:{}.sqs"),
    "describe": ("get_queue_attributes", {"AttributeNames": ["DelaySeconds", "RedrivePolicy"]},
                 "describe:{} describe-configs:{} describe-configs:{}.sqs"),
    "redrive": ("set_queue_attributes", {"Attributes": {"DelaySeconds": "1", **redrive_policy("dead", 9)}},
                "read:{} alter-configs:{} alter-configs:{}.sqs write:dead"),
    "purge": ("purge_queue", {}, "read:{} read:{}.sqs delete:{}.sqs-delayed"),
    "delete": ("delete_queue", {}, "delete:{} delete:{}.sqs-delayed alter-configs:{}.sqs"),
}


class SecureSqsCluster(SqsCluster, SecureCluster):
    def user(self, *grants, name=None):
        """A client of a new user with these OPERATION:RESOURCE pairs. Once its key works, so do its ACLs."""
        name = name or f"user{next(NUMBERS)}"
        self.flotilla("user", "create", name, stdin=f"{PASSWORD}\n")
        for operation, resource, *options in (grant.split(":") for grant in grants):
            kind = "--group" if resource.endswith(".sqs") else "--topic"
            self.flotilla("acl", "add", name, "--operation", operation, kind, resource, *options)
        key = self.ask("user", "key", "create", name)
        sqs = sqs_client(self.endpoint(), key["access_key_id"], key["secret_access_key"])
        eventually("the key works", lambda: not error_of(sqs.list_queues))
        return sqs


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with SecureSqsCluster(tmp_path_factory.mktemp("sqs") / "cluster") as started:
        yield started


@pytest.fixture(scope="module")
def owner(cluster):
    sqs = cluster.user("all:*:--group:*")
    sqs.create_queue(QueueName="dead")
    return sqs


def assert_each_is_needed(cluster, grants, method, **parameters):
    for fewer in itertools.combinations(grants, len(grants) - 1):
        assert error_of(getattr(cluster.user(*fewer), method), **parameters).startswith("AccessDenied"), fewer


@pytest.mark.parametrize("name", CASES)
def test_a_denied_operation_changes_nothing(cluster, owner, name):
    method, parameters, pattern = CASES[name]
    grants = pattern.replace("{}", name).split()
    owner.create_queue(QueueName=name, Attributes=redrive_policy("dead", 3))
    for delay in (0, 900):
        owner.send_message(QueueUrl=name, MessageBody="job", DelaySeconds=delay)
    before = attributes(owner, name)
    assert_each_is_needed(cluster, grants, method, QueueUrl=name, **parameters)
    assert attributes(owner, name) == before
    getattr(cluster.user(*grants), method)(QueueUrl=name, **parameters)


def test_purging_a_fifo_queue_needs_delete_on_its_topic(cluster, owner):
    queue = {"QueueUrl": "purge.fifo"}
    grants = ["read:purge.fifo", "read:purge.fifo.sqs", "delete:purge.fifo"]
    owner.create_queue(QueueName="purge.fifo", Attributes={"FifoQueue": "true"})
    owner.send_message(MessageBody="job", MessageGroupId="a", MessageDeduplicationId="1", **queue)
    assert_each_is_needed(cluster, grants, "purge_queue", **queue)
    assert counts(owner, "purge.fifo") == (1, 0, 0)
    cluster.user(*grants).purge_queue(**queue)
    assert counts(owner, "purge.fifo") == (0, 0, 0)


def test_a_move_task_takes_and_writes_only_what_its_user_may(cluster, owner):
    owner.create_queue(QueueName="moves")
    owner.create_queue(QueueName="moved", Attributes=redrive_policy("moves", 1))
    owner.send_message(QueueUrl="moved", MessageBody="job")
    eventually("the dead letter", lambda: "Messages" not in owner.receive_message(QueueUrl="moved", VisibilityTimeout=0)
               and counts(owner, "moves")[0] == 1)
    source = {"SourceArn": "arn:aws:sqs:us-east-1:000000000000:moves"}
    grants = ["read:moves", "read:moves.sqs", "write:moved"]
    assert_each_is_needed(cluster, grants, "start_message_move_task", **source,
                          DestinationArn="arn:aws:sqs:us-east-1:000000000000:moved")
    cluster.user(*grants[:2]).start_message_move_task(**source)
    eventually("the task fails",
               lambda: "lacks" in owner.list_message_move_tasks(**source)["Results"][0].get("FailureReason", ""))
    assert counts(owner, "moves") == (1, 0, 0)
    cluster.user(*grants).start_message_move_task(**source)
    assert receive(owner, "moved")[0]["Body"] == "job"


def test_a_reader_without_a_group_cannot_empty_a_dead_letter_topic(cluster):
    cluster.flotilla("topic", "create", "scratch", "--wait")
    cluster.flotilla("group", "config", "billing", "--dead-letters", "dlq.billing")
    cluster.user("read:dlq.billing", "write:scratch", name="analyst")
    redrive = ("--certs", cluster.issue_user("analyst"), "queue", "redrive", "dlq.billing", "--to", "scratch")
    assert "GROUP_AUTHORIZATION_FAILED" in cluster.run(*redrive).stderr
    cluster.flotilla("acl", "add", "analyst", "--operation", "read", "--group", "dlq.billing.redriven")
    eventually("it is allowed", lambda: cluster.run(*redrive).returncode == 0)


def test_the_administrators_certificate_runs_every_queue_command(cluster, owner):
    cluster.flotilla("queue", "create", "run", "--dead-letters", "run-dead", "--max-attempts", 1)
    owner.send_message(QueueUrl="run", MessageBody="job")
    eventually("the dead letter", lambda: "Messages" not in owner.receive_message(QueueUrl="run", VisibilityTimeout=0)
               and counts(owner, "run-dead")[0] == 1)
    assert cluster.ask("dlq", "list", "run")["total"] == 1
    cluster.flotilla("dlq", "replay", "run", "--dry-run")
    assert cluster.ask("queue", "redrive", "run")["moved"] == 1
    assert "Last redrive  completed, 1 moved\n" in cluster.flotilla("queue", "describe", "run")
    owner.send_message(QueueUrl="run", MessageBody="later", DelaySeconds=900)
    cluster.flotilla("queue", "purge", "run")
    assert counts(owner, "run") == (0, 0, 0)
    cluster.flotilla("queue", "delete", "run")
    eventually("the queue is gone", lambda: "run" not in [row["queue"] for row in cluster.ask("queue", "list")])


def test_an_http_user_named_like_the_administrator_is_an_ordinary_user(cluster, owner):
    sqs = cluster.user(name="Admin:admin")
    assert error_of(sqs.purge_queue, QueueUrl="dead").startswith("AccessDenied")


def test_the_console_changes_a_queue_only_for_a_user_who_may(cluster, owner):
    def console(name, *grants):
        cluster.user(*grants, name=name)
        client = ConsoleClient(cluster["controller1"])
        assert client.login(user=name, password=PASSWORD).status == 200
        return client

    operator, viewer = console("operator", "all:*:--group:*"), console("viewer", "describe:*:--group:*")
    for action in ("create", "purge", "delete"):
        assert "permission" in viewer.post(f"queue/{action}", {"args": ["clicked"]}).json()["error"]
        operator.call(f"queue/{action}", args=["clicked"])


def test_a_denied_creation_leaves_no_topic(cluster):
    grants = ["create:fresh", "read:fresh", "write:fresh", "alter-configs:fresh", "create:fresh.sqs-delayed",
              "read:fresh.sqs-delayed", "read:fresh.sqs"]
    assert_each_is_needed(cluster, grants, "create_queue", QueueName="fresh")
    assert "fresh" not in cluster.flotilla("topic", "list")
    sqs = cluster.user(*grants, name="creator")
    url = sqs.create_queue(QueueName="fresh", Attributes={"DelaySeconds": "1"})["QueueUrl"]
    sqs.send_message(QueueUrl=url, MessageBody="job")
    assert receive(sqs, url)[0]["Attributes"]["SenderId"] == "creator"


def test_a_user_learns_nothing_of_other_queues(cluster, owner):
    url = owner.create_queue(QueueName="mine")["QueueUrl"]
    sqs = cluster.user("write:mine")
    assert sqs.list_queues()["QueueUrls"] == [url]
    assert sqs.create_queue(QueueName="mine")["QueueUrl"] == url
    assert error_of(sqs.get_queue_url, QueueName="dead") == error_of(sqs.get_queue_url, QueueName="absent") != ""


def test_the_roles_producer_and_consumer_get_the_attributes_that_they_may_know(cluster, owner):
    owner.create_queue(QueueName="roles", Attributes=redrive_policy("dead", 3))
    cluster.flotilla("acl", "add", "producer", "--producer", "--topic", "roles")
    cluster.flotilla("acl", "add", "consumer", "--consumer", "--topic", "roles", "--group", "roles.sqs")
    producer, consumer = (cluster.user(name=name) for name in ("producer", "consumer"))
    for _ in range(3):
        producer.send_message(QueueUrl="roles", MessageBody="job")
    assert len(consumer.receive_message(QueueUrl="roles", VisibilityTimeout=900, WaitTimeSeconds=20)["Messages"]) == 1

    public = {"QueueArn", "SqsManagedSseEnabled"}
    of_group = ["ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible"]
    for user, own in ((producer, []), (consumer, ["VisibilityTimeout"])):
        assert set(attributes(user, "roles")) == {*public, "ApproximateNumberOfMessagesDelayed", *of_group, *own}
    timeout = {"QueueUrl": "roles", "AttributeNames": ["VisibilityTimeout"]}
    assert consumer.get_queue_attributes(**timeout)["Attributes"] == {"VisibilityTimeout": "30"}
    assert "AccessDenied" in error_of(producer.get_queue_attributes, **timeout)
    assert set(attributes(cluster.user("write:roles", "all:roles.sqs-delayed:--deny"), "roles")) == {*public, *of_group}
    for user in (producer, consumer):
        shown = user.get_queue_attributes(QueueUrl="roles", AttributeNames=of_group)["Attributes"]
        assert [shown[name] for name in of_group] == ["2", "1"]
        for name in ("DelaySeconds", "RedrivePolicy"):
            assert "AccessDenied" in error_of(user.get_queue_attributes, QueueUrl="roles", AttributeNames=["All", name])


def test_the_roles_get_true_or_unknown_figures_from_flotilla_queue_and_change_nothing(cluster, owner):
    def run(user, *words):
        return cluster.run("queue", *words, "-o", "json", "-b", cluster.bootstrap, "--user", user,
                           "--password-file", password)

    password = cluster.folder / "password"
    password.touch(0o600)
    password.write_text(PASSWORD)
    owner.create_queue(QueueName="shown", Attributes=redrive_policy("dead", 3))
    cluster.flotilla("acl", "add", "web", "--producer", "--topic", "shown")
    cluster.flotilla("acl", "add", "worker", "--consumer", "--topic", "shown", "--group", "shown.sqs")
    cluster.user("describe:shown", name="onlooker")
    for name in ("web", "worker"):
        cluster.user(name=name)
    for delay in (0, 0, 0, 900):
        owner.send_message(QueueUrl="shown", MessageBody="job", DelaySeconds=delay)
    owner.delete_message(QueueUrl="shown", ReceiptHandle=receive(owner, "shown", 2)[0]["ReceiptHandle"])

    for user, expected in {"web": [1, 1, 1], "worker": [1, 1, 1], "onlooker": [None, None, 1]}.items():
        (row,) = json.loads(run(user, "list").stdout)
        assert [row[key] for key in ("queue", "waiting", "in_flight", "delayed")] == ["shown", *expected]
        assert row["dead_letters"] is row["dead_letter_queue"] is None
        for words in (("purge", "shown"), ("delete", "shown"), ("create", "mine")):
            denied = run(user, *words)
            assert (denied.returncode, "permi" in denied.stderr) == (1, True), denied.stderr
    assert counts(owner, "shown") == (1, 1, 1)


def test_a_creation_reveals_no_redrive_policy_that_the_user_may_not_read(cluster, owner):
    parameters = {"QueueName": "private", "Attributes": redrive_policy("dead", 3)}
    owner.create_queue(**parameters)
    grants = ["describe:private", "describe-configs:private", "describe-configs:private.sqs"]
    assert_each_is_needed(cluster, grants, "create_queue", **parameters)
    cluster.user(*grants).create_queue(**parameters)


def test_byte_rates_limit_a_users_sends_and_receives_but_no_deletion(cluster, owner):
    owner.create_queue(QueueName="metered")
    cluster.flotilla("quota", "set", "--for-user", "greedy", "producer_byte_rate=100", "consumer_byte_rate=100")
    sqs = cluster.user("all:metered", "read:metered.sqs", name="greedy")
    sqs.send_message(QueueUrl="metered", MessageBody="x" * 500_000)
    assert error_of(sqs.send_message, QueueUrl="metered", MessageBody="job").startswith("RequestThrottled")
    (large,) = receive(sqs, "metered")
    owner.send_message(QueueUrl="metered", MessageBody="job")
    assert "Messages" not in sqs.receive_message(QueueUrl="metered")
    sqs.delete_message(QueueUrl="metered", ReceiptHandle=large["ReceiptHandle"])
    assert counts(owner, "metered") == (1, 0, 0)


def test_write_on_a_queue_permits_delays_but_no_cancellation(cluster, owner):
    owner.create_queue(QueueName="timers")
    cluster.user("write:timers", "describe:timers.sqs-delayed", name="sender")
    producer, errors = Producer(cluster.rdkafka(**cluster.sasl("sender", PASSWORD))), []
    for headers in ({"flotilla-delay-ms": "900000"}, {"flotilla-cancel": "0-0"}):
        producer.produce("timers.sqs-delayed", "job", headers=headers,
                         on_delivery=lambda error, _: errors.append(error and error.code()))
        assert producer.flush(120) == 0
    assert errors == [None, KafkaError.TOPIC_AUTHORIZATION_FAILED]
    denied = cluster.user("write:timers", "write:timers.sqs-delayed:--deny")
    assert "AccessDenied" in error_of(denied.send_message, QueueUrl="timers", MessageBody="job", DelaySeconds=900)
    assert counts(owner, "timers") == (0, 0, 1)


def test_a_deny_for_a_queue_binds_its_delayed_messages(cluster, owner):
    owner.create_queue(QueueName="cards")
    owner.send_message(QueueUrl="cards", MessageBody="secret", DelaySeconds=900)
    cluster.user("all:cards.sqs-delayed", "read:cards:--deny", name="contractor")
    done = cluster.run("consume", "cards.sqs-delayed", "-b", cluster.bootstrap, "--certs",
                       cluster.issue_user("contractor"))
    assert done.returncode != 0 and "secret" not in done.stdout and "TOPIC_AUTHORIZATION_FAILED" in done.stderr


def test_tags_need_the_permissions_of_settings(cluster, owner):
    owner.create_queue(QueueName="labeled")
    sender = cluster.user("write:labeled")
    assert tags(sender, "labeled") == {}
    assert "AlterConfigs" in error_of(sender.tag_queue, QueueUrl="labeled", Tags={"team": "other"})
    cluster.user("describe:labeled", "alter-configs:labeled").tag_queue(QueueUrl="labeled", Tags={"team": "shop"})
    eventually("the tag shows", lambda: tags(owner, "labeled") == {"team": "shop"})
    assert "AlterConfigs" in error_of(sender.untag_queue, QueueUrl="labeled", TagKeys=["team"])
    assert "DescribeConfigs" in error_of(sender.list_queue_tags, QueueUrl="labeled")
    assert "DescribeConfigs" in error_of(sender.create_queue, QueueName="labeled", tags={"team": "shop"})


def set_dead_letters(cluster, user, group, topic):
    password = cluster.folder / "password"
    password.touch(0o600)
    password.write_text(PASSWORD)
    cluster.flotilla("group", "config", group, "--set", f"errors.deadletterqueue.topic.name={topic}",
                     "-b", cluster.bootstrap, "--user", user, "--password-file", password)


@pytest.mark.parametrize("name", ["unread", "denied"])
def test_dead_letters_wait_if_their_owner_never_had_read_or_has_a_deny(cluster, owner, name):
    owner.create_queue(QueueName=name, Attributes=redrive_policy("dead", 1))
    cluster.user(f"all:{name}.sqs", "all:dead", "read:denied", name=name)
    set_dead_letters(cluster, name, f"{name}.sqs", "dead")
    done = cluster.run("acl", "add", name, "--operation", "read", "--topic", "denied", "--deny")
    assert (done.returncode, "this stops the path" in done.stderr) == (0, name == "denied")
    cluster.user()  # The broker then has both changes.
    owner.send_message(QueueUrl=name, MessageBody="secret")
    waits = f"{name}-0: records wait to be forwarded, because the user"
    eventually("the job waits", lambda: "Messages" not in owner.receive_message(QueueUrl=name, VisibilityTimeout=0)
               and waits in cluster.run("cluster", "status").stdout, 90)
    owner.delete_queue(QueueUrl=name)


@pytest.mark.parametrize(("name", "kept", "revoked"), [("reader", "read:dead", "read:reader"),
                                                       ("writer", "write:writer", "write:dead")])
def test_a_redrive_policy_gives_its_owner_no_revoked_permission(cluster, owner, name, kept, revoked):
    owner.create_queue(QueueName=name, Attributes=redrive_policy("dead", 1))
    cluster.user(f"all:{name}.sqs", f"read:{name}", "write:dead", kept, name=name)
    set_dead_letters(cluster, name, f"{name}.sqs", "dead")
    operation, topic = revoked.split(":")
    warning = cluster.run("acl", "delete", name, "--operation", operation, "--topic", topic, "--yes").stderr
    cluster.user()  # The broker then has the deletion too.
    owner.send_message(QueueUrl=name, MessageBody="secret")
    waits = f"{name}-0: records wait to be forwarded, because the user"
    eventually("the job waits or moves", lambda: owner.receive_message(QueueUrl=name, VisibilityTimeout=0)
               and (waits in cluster.run("cluster", "status").stdout or counts(owner, name) == (0, 0, 0)), 90)
    assert counts(owner, name) == (0, 1, 0)
    assert f"from {name}.sqs to dead" in warning
    owner.delete_queue(QueueUrl=name)


def test_delays_outlive_the_queues_creator_and_dead_letters_wait_for_a_new_owner(cluster, owner):
    deployer = cluster.user("all:*:--group:*", name="deployer")
    deployer.create_queue(QueueName="orphan", Attributes=redrive_policy("dead", 1))
    app = cluster.user("write:orphan", "read:orphan", "read:orphan.sqs")
    cluster.user("write:orphan.sqs-delayed", name="stager")
    cluster.flotilla("user", "delete", "deployer")
    preview, warning = (cluster.run("acl", "delete", "deployer", "--all", x).stderr for x in ("--dry-run", "--yes"))
    cluster.user()  # The broker then has the deletion too.
    app.send_message(QueueUrl="orphan", MessageBody="later", DelaySeconds=1)
    assert bodies(receive(app, "orphan", VisibilityTimeout=0)) == ["later"]
    assert all("from orphan.sqs to dead" in text and "sqs-delayed" not in text for text in (preview, warning))
    eventually("the job waits", lambda: app.receive_message(QueueUrl="orphan")
               and "orphan-0: records wait" in cluster.run("cluster", "status").stdout, 90)
    owner.set_queue_attributes(QueueUrl="orphan", Attributes=redrive_policy("dead", 1))
    assert bodies(receive(owner, "dead")) == ["later"]

    # Without Write on the queue, a producer still depends on the owner.
    producer, errors = Producer(cluster.rdkafka(**cluster.sasl("stager", PASSWORD))), []
    producer.produce("orphan.sqs-delayed", "job", on_delivery=lambda error, _: errors.append(error and error.code()))
    assert (producer.flush(120), errors) == (0, [KafkaError.TOPIC_AUTHORIZATION_FAILED])
    cluster.flotilla(*warning.partition("run: flotilla ")[2].splitlines()[0].split())
    assert not [path for path in cluster.ask("acl", "paths") if path["problem"]]


def test_a_topic_inherits_the_delayed_messages_of_a_deleted_queue_only_with_read_on_them(cluster, owner):
    owner.create_queue(QueueName="heir")
    cluster.user("all:heir", "all:heir.sqs", name="heir")
    admin = AdminClient(cluster.rdkafka(**cluster.sasl("heir", PASSWORD)))
    admin.delete_topics(["heir"])["heir"].result()  # unlike the CLI, it leaves the staging topic
    cluster.flotilla("topic", "delete", "heir", "--if-exists", "--force")
    with pytest.raises(KafkaException, match=r"Read permission on topic 'heir.sqs-delayed'"):
        admin.create_topics([NewTopic("heir", 1, 1, config={"flotilla.queue.group": "heir.sqs"})])["heir"].result()
    owner.create_queue(QueueName="heir")
