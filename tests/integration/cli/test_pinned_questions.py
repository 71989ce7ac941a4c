"""A yes applies to the object that the question was about, and not to a later one with its name."""

import json
import shutil

import pytest
from cluster import TestCluster, eventually
from confirmations import open_question
from confluent_kafka import Producer

FENCED = "topic config NAME --set flotilla.fenced.by=elsewhere"
TOPIC = "topic create NAME --place 1,2,3 --wait"
NEW_TOPIC = ["topic delete NAME --wait", TOPIC]
USER = "user create NAME --iterations 4096"

# The question, what it needs, and what happens while it is open.
CASES = {
    "user": ("user delete NAME", [USER], ["user delete NAME", USER]),
    "acls": (
        "acl delete NAME --all",
        ["acl add NAME --operation read --topic a"],
        ["acl add NAME --operation write --topic a"],
    ),
    "quota": (
        "quota delete --for-user NAME",
        ["quota set --for-user NAME producer_byte_rate=1MiB"],
        ["quota set --for-user NAME producer_byte_rate=2MiB"],
    ),
    "reset": (
        "group reset NAME NAME --shift-by -1",
        [TOPIC, "produce NAME", "produce NAME", "group reset NAME NAME --to 1"],
        ["group reset NAME NAME --to 2"],
    ),
    "replication": ("topic replication NAME 1", [TOPIC], NEW_TOPIC),
    "reassignment": ("partition reassign NAME-0 --brokers 1", [TOPIC], NEW_TOPIC),
    "replica": ("partition replace NAME-0 3", [TOPIC], NEW_TOPIC),
    "fence": ("mirror unfence NAME", [TOPIC, FENCED], ["mirror unfence NAME", *NEW_TOPIC, FENCED]),
}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with TestCluster(tmp_path_factory.mktemp("pins") / "cluster", 1, 3) as c:
        c.flotilla("cluster", "config", "set", "authorization", "audit")
        yield c


def run(cluster, name, lines):
    for line in lines:
        cluster.flotilla(*line.replace("NAME", name).split(), stdin="the same password")


def start_empty(node):
    node.stop()
    shutil.rmtree(node.data)
    node.start()


@pytest.mark.parametrize("name", CASES)
def test_a_yes_is_refused_after_a_change_and_accepted_without_one(cluster, name):
    question, before, meanwhile = CASES[name]
    run(cluster, name, before)
    with open_question(cluster, question.replace("NAME", name), 1):
        run(cluster, name, meanwhile)
    with open_question(cluster, question.replace("NAME", name), 0):
        pass


def test_a_reset_to_the_end_is_not_refused_for_new_records_and_stops_before_them(cluster):
    run(cluster, "busy", [TOPIC, "produce NAME"])
    with open_question(cluster, "group reset busy busy --to end", 0):
        run(cluster, "busy", ["produce NAME"])
    assert cluster.ask("group", "describe", "busy")["partitions"][0]["committed"] == 1


def test_a_purge_is_refused_after_a_reset_has_brought_finished_messages_back(cluster):
    run(cluster, "replayed", [TOPIC, "produce NAME", "produce NAME", "group reset NAME NAME --share --to 1"])
    ends = json.dumps(cluster.ask("queue", "purge", "replayed", "--dry-run")["ends"])
    with open_question(cluster, "queue purge replayed", 1, "was reset after the preview"):
        run(cluster, "replayed", ["group reset NAME NAME --share --to beginning"])
    assert "was reset after the preview" in cluster.run("queue", "purge", "replayed", "--ends", ends).stderr
    assert cluster.ask("queue", "describe", "replayed")["waiting"] == 2


@pytest.mark.full
def test_a_mirror_deletes_no_copy_that_its_question_has_not_shown(start_cluster):
    source, cluster = start_cluster(), start_cluster()

    def await_topics(state, n):
        def states():
            return [topic["state"] for topic in cluster.ask("mirror", "status", "m")["topics"]]

        eventually(state, lambda: states().count(state) == n, 120)

    def create(name):
        run(source, name, ["topic create NAME --partitions 1 --wait", "produce NAME"])

    def block(name, blocked):
        run(source, name, ["topic delete NAME --wait"])
        create(name)
        await_topics("blocked", blocked)

    create("y1")
    create("y2")
    run(cluster, "m", [f"migrate {source.bootstrap} --name NAME --no-promote --no-acls --no-quotas"])
    block("y1", 1)
    with open_question(cluster, "mirror resume m --recopy", 1) as screen:
        block("y2", 2)
    assert "1 topic: y1" in screen[0]
    with open_question(cluster, "mirror delete m --delete-topics", 1):
        create("y3")
        eventually("it has arrived", lambda: "y3" in cluster.flotilla("topic", "list").split(), 120)
    with open_question(cluster, "mirror delete m --delete-topics", 0):
        pass


def test_the_objects_of_a_topic_that_was_created_again_are_not_purged(cluster):
    run(cluster, "objects", [TOPIC])
    with open_question(cluster, "remote purge objects", 1):
        run(cluster, "objects", NEW_TOPIC)


@pytest.mark.full
def test_a_node_that_was_replaced_during_the_question_stays(start_cluster):
    cluster = start_cluster(3, 2)

    def directories():
        return [broker["folder_id"] for broker in cluster.ask("broker", "list")]

    before = directories()
    with open_question(cluster, "broker decommission 2", 1):
        start_empty(cluster["broker2"])
        eventually("its new directory", lambda: directories() != before, 120)
    start_empty(cluster["controller3"])
    with open_question(cluster, "controller remove 3", 1):
        address = cluster["controller3"].address("control")
        cluster.flotilla("controller", "add", f"3@{address}", "--replaces", 3, "--wait", "--timeout", "100s")
    with open_question(cluster, "controller remove 3", 0):
        pass


@pytest.mark.full
def test_an_orphaned_transaction_that_has_ended_during_the_question_gets_no_marker(start_cluster):
    cluster = start_cluster(settings=["brokers:transaction.state.log.num.partitions=1"])
    run(cluster, "", ["topic create orders --partitions 1 --wait"])
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "orphan"})
    producer.init_transactions(120)
    producer.begin_transaction()
    producer.produce("orders", "pending")
    assert producer.flush(120) == 0
    del producer
    run(cluster, "", ["topic delete __transaction_state --wait --timeout 100s"])
    (row,) = cluster.ask("transaction", "list", "--topic", "orders")
    abort = f"transaction abort --topic orders --partition 0 --producer-id {row['producer_id']}"
    with open_question(cluster, abort, 1, "has no open transaction"):
        run(cluster, "", [abort])
