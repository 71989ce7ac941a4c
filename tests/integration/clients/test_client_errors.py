"""Each error response is listed for its client, whichever entrance it has left through."""

import json
import socket
import struct

import pytest
from cluster import HOST, eventually
from confluent_kafka import Consumer, Producer
from servers.http_api import http_api_of, with_http_api
from servers.secure_cluster import SecureCluster
from servers.sqs_clients import error_of, sqs_client
from wire import APIS, request_header

PASSWORD = "correct horse battery"
WAIT_S = 120


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = ["broker:offsets.topic.num.partitions=1", "broker:default.replication.factor=1"]
    with with_http_api(SecureCluster(tmp_path_factory.mktemp("errors") / "cluster", brokers=2, settings=settings)) as c:
        c.flotilla("user", "create", "app", stdin=PASSWORD + "\n")
        c.flotilla("acl", "add", "app", "--operation", "all", "--topic", "*", "--group", "*", "--cluster")
        c.flotilla("acl", "add", "intern", "--operation", "describe", "--topic", "small", "--cluster")
        for topic, setting in (("small", "max.message.bytes=2000"), ("keyed", "cleanup.policy=compact"),
                               ("dated", "message.timestamp.before.max.ms=60000")):
            c.flotilla("topic", "create", topic, "--partitions", 1, "--config", setting, "--wait")
        yield c


def settings(cluster, client_id):
    return cluster.rdkafka(**cluster.sasl("app", PASSWORD)) | {"client.id": client_id, "log_level": 0}


def clients(cluster, *words, **wanted):
    listed = cluster.ask("cluster", "connections", "--clients", *words)["clients"]
    return [row for row in listed if wanted.items() <= row.items()]


def errors(cluster, *words, **wanted):
    return {(e["request"], e["cause"], e["topic"] or e["group"]): e
            for row in clients(cluster, *words, **wanted) for e in row["errors"]}


def rejections(cluster, **wanted):
    return {key: e["count"] for key, e in errors(cluster, **wanted).items() if e["is_rejection"]}


def write(producer, topic, value, **more):
    failures = []
    producer.produce(topic, value, on_delivery=lambda error, _: failures.append(error), **more)
    producer.flush(WAIT_S)
    assert failures[0] is not None


def test_rejected_writes_are_counted_once_and_hidden_with_their_topic(cluster):
    producer = Producer(settings(cluster, "uploader"))
    for _ in range(2):
        write(producer, "small", "x" * 5000)
    write(producer, "keyed", "no key")
    write(producer, "dated", "old", timestamp=1000)
    assert rejections(cluster, client_id="uploader") == {
        ("Produce", "MESSAGE_TOO_LARGE", "small"): 2, ("Produce", "INVALID_RECORD", "keyed"): 1,
        ("Produce", "INVALID_TIMESTAMP", "dated"): 1}
    assert "rejected with INVALID_RECORD on topic keyed" in cluster.flotilla("topic", "describe", "keyed")
    seen = json.dumps(cluster.ask("cluster", "connections", "--clients", "--certs", cluster.issue_user("intern")))
    assert "MESSAGE_TOO_LARGE" in seen and "keyed" not in seen and "dated" not in seen


def test_a_fenced_static_member_is_listed_with_its_group(cluster):
    def member(client_id):
        consumer = Consumer(settings(cluster, client_id) | {
            "group.id": "billing", "group.instance.id": "pod-0", "heartbeat.interval.ms": 200})
        consumer.subscribe(["small"])
        eventually("an assignment", lambda: not consumer.poll(0.1) and consumer.assignment(), WAIT_S)
        return consumer

    old, new = member("old"), member("new")
    eventually("the fenced member", lambda: ("Heartbeat", "FENCED_INSTANCE_ID", "billing")
               in rejections(cluster, client_id="old"), WAIT_S)
    assert [row["group"] for row in clients(cluster, client_id="new")[0]["groups"]] == ["billing"]
    assert rejections(cluster, client_id="new") == {}
    assert "billing" not in cluster.flotilla("cluster", "connections", "--clients", "--certs",
                                             cluster.issue_user("intern"))
    old.close()
    new.close()


def test_an_error_of_a_forwarded_request_is_listed_but_is_no_rejection(cluster):
    with cluster.wire("broker1", certs=cluster.issue_user("app")) as c:
        c.ask("CreateTopics", 5, topics=[{"name": "small", "num_partitions": 1, "replication_factor": 1}],
              timeout_ms=60000)
    error = errors(cluster)["CreateTopics", "TOPIC_ALREADY_EXISTS", "small"]
    assert (error["count"], error["is_rejection"]) == (1, False)


@pytest.mark.parametrize(("frame", "cause"), [
    (struct.pack(">ihhih", 10, 900, 0, 1, -1), "connection closed"),
    (struct.pack(">ihhih", 2**31 - 1, 0, 9, 1, -1), "request too large"),
])
def test_a_connection_that_is_closed_instead_of_a_response_is_listed(cluster, frame, cause):
    with cluster.connect("broker1", certs=cluster.issue_user("app")) as c:
        query = request_header(APIS["ListGroups"], 0, 1, "raw")
        c.sendall(struct.pack(">i", len(query)) + query)
        assert c.recv(4096)
        c.sendall(frame)
        eventually(cause, lambda: ("unknown", cause, None) in errors(cluster, client_id="raw"), WAIT_S)


def test_a_sasl_mechanism_that_is_not_offered_is_audited(cluster):
    with cluster.wire("broker1") as c:
        assert c.ask("SaslHandshake", 1, mechanism="GSSAPI")["error_code"] == 33
    log = cluster["broker1"].folder / "audit.log"
    eventually("the audit line", lambda: "does not offer its SASL mechanism" in log.read_text())


def test_rest_and_sqs_errors_are_counted_once_through_any_broker(cluster):
    key = cluster.ask("user", "key", "create", "app")
    for broker in (1, 2):
        api = http_api_of(cluster, broker).as_user("app", PASSWORD).with_header("User-Agent", "script/1.0")
        assert api.write("small", {"value": "x" * 5000}).status == 413
        assert api.write("absent", {"value": 1}).status == 404
    assert rejections(cluster, software="script 1.0") == {
        ("WriteRecords", "HTTP 413", "small"): 2, ("WriteRecords", "HTTP 404", "absent"): 2}
    assert len(errors(cluster, software="script 1.0")) == 2

    sqs = sqs_client(api.url, key["access_key_id"], key["secret_access_key"])
    assert error_of(sqs.get_queue_url, QueueName="jobs")
    url = sqs.create_queue(QueueName="jobs")["QueueUrl"]
    entries = [{"Id": "good", "MessageBody": "job"}, {"Id": "bad", "MessageBody": "\x01"}]
    assert len(sqs.send_message_batch(QueueUrl=url, Entries=entries)["Failed"]) == 1
    found = errors(cluster, protocol="http")
    assert found["SendMessageBatch", "InvalidMessageContents", "jobs"]["is_rejection"]
    assert not any(e["is_rejection"] for (request, *_), e in found.items() if request == "GetQueueUrl")


@pytest.mark.parametrize(("header", "detail"), [(None, "needs the credentials"), ("Bearer token", "No listener")])
def test_an_http_request_without_a_login_is_audited(cluster, header, detail):
    api = http_api_of(cluster)
    assert (api.with_header("Authorization", header) if header else api).write("small", {"value": 1}).status == 401
    log = cluster["broker1"].folder / "audit.log"
    eventually("the audit line", lambda: any(
        detail in line and '"failure"' in line and "http_api" in line for line in log.read_text().splitlines()))


@pytest.mark.ci
def test_repeated_rejections_are_a_finding_and_a_login_after_a_challenge_is_none(cluster):
    producer, api = Producer(settings(cluster, "uploader")), http_api_of(cluster, 2)

    def find():
        assert api.write("dated", {"value": 1}).status == 401
        api.as_user("app", PASSWORD).write("dated", {"value": 1}).ok()
        write(producer, "small", "x" * 5000)
        findings = cluster.cluster_status()["findings"]
        return findings if any(f["brief"]["client_id"] == "uploader" and f["brief"]["cause"] == "MESSAGE_TOO_LARGE"
                               and int(f["brief"]["impact"].split()[0]) > 15 for f in findings) else None

    findings = eventually("the finding", find, WAIT_S, 1)
    assert [(f["code"], f["topic"]) for f in findings] == [("client_refused", "small")]


@pytest.mark.ci
def test_an_oversized_write_is_blamed_on_its_user_who_alone_sees_it_without_the_cluster(cluster):
    for user in ("shop", "neighbor"):
        cluster.flotilla("user", "create", user, stdin=PASSWORD + "\n")
        cluster.flotilla("acl", "add", user, "--operation", "all", "--topic", "dated")
    api = http_api_of(cluster).as_user("shop", PASSWORD)
    certs = {user: cluster.issue_user(user) for user in ("shop", "neighbor")}

    def seen_by(user):
        return cluster.ask("cluster", "status", "--findings", "--certs", certs[user])["findings"]

    def find():
        assert api.write("dated", {"value": "x" * (5 << 20)}).status == 413
        return seen_by("shop")

    findings = eventually("the finding", find, WAIT_S, 3)
    assert [(f["brief"]["principal"], f["brief"]["cause"]) for f in findings] == [("User:shop", "HTTP 413")]
    assert seen_by("neighbor") == []


@pytest.mark.ci
def test_a_user_without_acls_sees_its_denials_but_no_name_that_it_has_not_sent(cluster):
    certs = cluster.issue_user("revoked")
    with cluster.wire("broker1", certs=cluster.issue_user("app")) as c:
        topic_id = c.ask("Metadata", 12, topics=[{"name": "dated"}])["topics"][0]["topic_id"]

    def find():
        with cluster.wire("broker1", certs=certs) as c:
            for topic in ({"name": "keyed"}, {"name": None, "topic_id": topic_id}):
                assert c.ask("Metadata", 12, topics=[topic])["topics"][0]["error_code"] == 29
        findings = cluster.ask("cluster", "status", "--findings", "--certs", certs)["findings"]
        return findings if len(findings) == 2 else None

    findings = eventually("the findings", find, WAIT_S, 1)
    assert {f["brief"]["cause"] for f in findings} == {
        "was denied Describe on topic keyed", "has trouble with a topic or group that it may not describe"}
    assert "dated" not in json.dumps(findings) and "acl add" not in json.dumps(findings)


def test_a_client_without_tls_is_listed_with_the_listener(cluster):
    query = request_header(APIS["ApiVersions"], 0, 1, "plain")
    with socket.create_connection((HOST, cluster["broker1"].port("kafka")), timeout=WAIT_S) as c:
        c.sendall(struct.pack(">i", len(query)) + query)
        error = eventually("the error", lambda: errors(cluster).get(("unknown", "a failed handshake", None)), WAIT_S)
    assert error["message"].startswith("on listener ")
