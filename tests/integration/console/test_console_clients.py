"""Misbehaving and harmless clients at once on one cluster, as the CLI and the console show them."""

import itertools
import json
import threading
from contextlib import contextmanager

import pytest
from cluster import eventually
from confluent_kafka import Consumer, Producer, TopicPartition, libversion
from servers.http_api import http_api_of, with_http_api
from servers.secure_cluster import SecureCluster
from servers.sqs_clients import error_of, receive, sqs_client
from web.browser import Browser
from wire import APIS, request_header

PASSWORD = "correct horse battery"
LIBRARY = libversion()[0]
MARKUP = "<img src=x>\x1b[2J"
WAIT_S = 240


def settings(cluster, client_id, user="app", password=PASSWORD):
    return cluster.rdkafka(**cluster.sasl(user, password)) | {
        "client.id": client_id, "log_level": 0, "reconnect.backoff.ms": 1000, "reconnect.backoff.max.ms": 2000}


def reader(cluster, client_id, topic):
    consumer = Consumer(settings(cluster, client_id) | {"group.id": "none", "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, 0, 0)])
    return consumer


def writing(client, topic, size, partition=0):
    producer = Producer(client | {"message.timeout.ms": 20000})
    return lambda: (producer.produce(topic, b"x" * size, partition=partition), producer.poll(0))


def restarting(client, topic):
    """A denial is fatal to a producer, so its application starts again and again."""
    def step():
        if next(steps) % 5 == 0:
            producer = Producer(client | {"log_level": 0})
            producer.produce(topic, b"x", partition=0)
            producer.flush(30)

    steps = itertools.count()
    return step


@contextmanager
def repeating(*steps):
    def repeat(step):
        while not stop.wait(0.2):
            step()

    stop = threading.Event()
    threads = [threading.Thread(target=repeat, args=[step]) for step in steps]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        stop.set()
        for thread in threads:
            thread.join()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    folder = tmp_path_factory.mktemp("clients") / "cluster"
    options = ["broker:offsets.topic.num.partitions=1", "broker:default.replication.factor=1"]
    with with_http_api(SecureCluster(folder, brokers=2, settings=options)) as c:
        c.flotilla("user", "create", "app", stdin=PASSWORD + "\n")
        c.flotilla("acl", "add", "app", "--operation", "all", "--topic", "*", "--group", "*", "--cluster")
        c.flotilla("acl", "add", "intern", "--operation", "describe", "--topic", "orders", "--cluster")
        c.flotilla("quota", "set", "--client-id", "importer", "producer_byte_rate=2000")
        for topic in ("orders", "clicks", "logs", "quiet"):
            c.flotilla("topic", "create", topic, "--partitions", 3, "--wait")
        c.flotilla("produce", "logs", "--partition", 0, stdin=("x" * 1000 + "\n") * 900)
        with repeating(writing(settings(c, MARKUP), "orders", 100),
                       writing(settings(c, "tracker"), "clicks", 40000, partition=1),
                       writing(settings(c, "importer"), "orders", 2000),
                       restarting(c.rdkafka(**c.mtls(c.issue_user("intern"))) | {"client.id": "report"}, "orders")):
            yield c


def listing(cluster, *words):
    return cluster.ask("cluster", "connections", "--clients", *words)


def client_of(cluster, topic, check):
    def find():
        return [row for row in cluster.ask("topic", "describe", topic, "--clients")["activity"]["clients"]
                if check(row)]
    return eventually(f"such a client of {topic} is listed", find, WAIT_S, 1)[0]


def finding(cluster, code, words):
    def find():
        return [f for f in cluster.cluster_status()["findings"] if f["code"] == code and words in f["message"]]
    return eventually(f"{code}: {words}", find, WAIT_S, 1)[0]


def test_a_heavy_reader_shows_its_bytes_and_library_and_stays_listed_after_it_left(cluster):
    consumer = reader(cluster, "backfill", "logs")
    assert len(consumer.consume(900, WAIT_S)) == 900
    rows = [row for row in cluster.ask("cluster", "connections") if row["client_id"] == "backfill"]
    consumer.close()
    assert any(row["response_bytes"] > 900000 and LIBRARY in row["software"] for row in rows)
    row = client_of(cluster, "logs", lambda row: row["client_id"] == "backfill" and row["connections"] == 0)
    assert (row["principal"], row["address"], row["is_writer"]) == ("User:app", "127.0.0.1", False)
    assert row["read_bytes"] > 900000 and LIBRARY in row["software"]


def test_the_reader_of_an_empty_topic_is_listed(cluster):
    consumer = reader(cluster, "waiter", "quiet")
    assert client_of(cluster, "quiet", lambda row: row["client_id"] == "waiter")["is_reader"]
    consumer.close()


def test_rest_and_sqs_clients_are_listed_through_any_broker(cluster):
    key = cluster.ask("user", "key", "create", "app")
    for broker in (1, 2):
        api = http_api_of(cluster, broker).as_user("app", PASSWORD)
        api.with_header("User-Agent", f"script/{broker}.0 (Linux)").read("logs", offset=0).ok()
        row = client_of(cluster, "logs", lambda row, broker=broker: row["software"] == f"script {broker}.0")
        assert (row["protocol"], row["principal"]) == ("http", "User:app") and row["read_bytes"] > 0
    sqs = sqs_client(api.url, key["access_key_id"], key["secret_access_key"])
    url = sqs.create_queue(QueueName="jobs")["QueueUrl"]
    sqs.send_message(QueueUrl=url, MessageBody="job")
    receive(sqs, url)
    assert client_of(cluster, "jobs", lambda row: row["is_writer"] and row["is_reader"])["software"].startswith("Boto")
    assert error_of(sqs_client(api.url, key["access_key_id"], "wrong").list_queues)
    assert "User:app at 127.0.0.1 failed to log in with access_key" in cluster.flotilla("cluster", "connections")


def test_describe_shows_a_busy_partition_beside_the_others(cluster):
    client_of(cluster, "clicks", lambda row: row["client_id"] == "tracker")
    for words in ((), ("--bootstrap", cluster.bootstrap)):
        partitions = cluster.ask("topic", "describe", "clicks", "--clients", *words)["activity"]["partitions"]
        assert [bool(p["written_bytes_per_second"]) for p in partitions] == [False, True, False]
    text = cluster.flotilla("topic", "describe", "orders")
    assert "<img src=x>" in text and "\x1b" not in text


def test_a_user_sees_only_the_topics_that_it_may_describe(cluster):
    text = json.dumps(listing(cluster, "--certs", cluster.certs / "user-intern"))
    assert "orders" in text and "tracker" in text and "clicks" not in text
    denied = cluster.run("cluster", "connections", "--clients", "--certs", cluster.issue_user("guest"))
    assert denied.returncode == 1 and "no Describe permission on the cluster" in denied.stderr


def test_the_console_lists_clients_refusals_and_rates(cluster, tmp_path):
    def row_with(column, text):
        return browser.wait(text, lambda: [row for row in browser.rows() if row.get(column) == text])[0]

    with Browser(tmp_path / "profile") as browser:
        browser.open(f"http://{cluster['controller1'].address('http')}/")
        browser.type("user", "app", "main")
        browser.type("password", PASSWORD, "main")
        browser.click("Sign in")
        browser.click("Clients", "//aside")
        assert row_with("Client id", MARKUP)["Topics"] == "orders"
        browser.wait("the remedy", lambda: "acl add User:intern --operation Write" in browser.text("main"))
        browser.click("report")
        assert row_with("Error", "TOPIC_AUTHORIZATION_FAILED")["Topic"] == "orders"
        browser.click("Clients", "//aside")
        browser.click("clicks")
        assert LIBRARY in row_with("Role", "Writer")["Library"]
        browser.click("Traffic and partitions")
        browser.wait("the rates", lambda: [row["Writes"] == "0 B/s" for row in browser.rows()] == [True, False, True])
        assert browser.script_errors() == []


@pytest.mark.full
def test_the_status_names_floods_and_the_hot_partition(cluster):
    def poll():
        for _ in range(500):
            poller.send(query)
        for _ in range(500):
            poller.receive()

    api = http_api_of(cluster).as_user("app", PASSWORD)
    query = request_header(APIS["ListGroups"], 0, 1, "monitor")
    with cluster.wire("broker1", certs=cluster.issue_user("app")) as poller, \
            repeating(poll, lambda: api.read("logs", offset=0, max_bytes=1000000).ok()):
        assert "monitor" in finding(cluster, "client_flooding", "move no records, such as ListGroups")["object"]
        assert "flotilla-http" in finding(cluster, "client_flooding", "reads topic logs in a loop")["object"]
        assert finding(cluster, "partition_hot", "clicks-1")["topic"] == "clicks"


def test_the_status_names_refused_and_throttled_clients_and_no_secret(cluster):
    """It comes last, because wrong passwords delay all logins from their address."""
    with repeating(writing(settings(cluster, "stale", "app", "an old password"), "orders", 10),
                   writing(settings(cluster, "swapped", PASSWORD, "app"), "orders", 10)):
        finding(cluster, "client_refused", "stale) failed to log in with SCRAM-SHA-256: the password is wrong")
        finding(cluster, "client_refused", "an unknown user at 127.0.0.1 (client id swapped)")
    throttled = finding(cluster, "client_throttled", "importer")
    denied = finding(cluster, "client_refused", "(client id report) was denied Write on topic orders")
    status = cluster.flotilla("cluster", "status", "--check", "--wait")
    assert "tracker" not in status and PASSWORD not in status + json.dumps(listing(cluster))
    assert "importer" not in str(cluster.metrics("broker1"))
    assert throttled["remedies"][0]["command"] == "flotilla quota set producer_byte_rate=4000 --client-id importer"
    cluster.flotilla(*denied["remedies"][0]["arguments"][1:])
    client_of(cluster, "orders", lambda row: row["client_id"] == "report")
    eventually("the finding ends", lambda: "User:intern" not in cluster.flotilla("cluster", "status"), WAIT_S, 1)
