"""One write over HTTP is stored at most once, and not at all if its client has gone before it starts."""

import http.client
import json
import socket
import time
from contextlib import closing

import pytest
from cluster import HOST, TestCluster, eventually
from hosts import lossy_link
from servers.http_api import Response, create_topic, http_api_of
from servers.http_writers import assert_stored_once, kill_before_commit, replicas_of, write_through
from servers.sqs_clients import counts
from servers.sqs_cluster import SqsCluster
from web.console_client import ConsoleClient

STALL_S = 0.5


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with SqsCluster(tmp_path_factory.mktemp("once") / "cluster", 1, 1) as started:
        yield started


def test_writes_whose_leader_is_killed_succeed_and_are_stored_once(tmp_path):
    with SqsCluster(tmp_path / "cluster", 1, 4) as cluster:
        cluster.sqs().create_queue(QueueName="orders")
        leader, followers = replicas_of(cluster, "orders")
        (gateway,) = (node for node in cluster.brokers() if node is not leader and node not in followers)
        api = http_api_of(cluster, gateway.number)
        statuses = write_through(api, "orders", lambda: kill_before_commit(leader, followers))
        assert_stored_once(api, "orders", statuses)
        assert set(statuses.values()) == {200}


def abandon(node, send):
    """The node is paused, so it finds the request and the end of the stream together."""
    node.pause()
    try:
        connection = send()
        connection.sock.shutdown(socket.SHUT_WR)
        time.sleep(STALL_S)
    finally:
        node.resume()
    with closing(connection):
        return Response.of(connection)


@pytest.mark.parametrize("operation", ["REST", "SendMessage", "PurgeQueue", "DeleteQueue"])
def test_a_request_whose_client_has_gone_changes_nothing(cluster, operation):
    sqs, api, queue = cluster.sqs(), http_api_of(cluster), f"gone-{operation}"
    sqs.create_queue(QueueName=queue)
    sqs.send_message(QueueUrl=queue, MessageBody="kept")
    if operation == "REST":
        request = ("POST", f"/topics/{queue}", {"records": [{"value": "late"}]})
    else:
        api = api.with_header("X-Amz-Target", f"AmazonSQS.{operation}")
        request = ("POST", "/", {"QueueUrl": queue, "MessageBody": "late"})
    assert abandon(cluster["broker1"], lambda: api.send(*request)).status == 503
    assert counts(sqs, queue) == (1, 0, 0)


def test_a_client_that_half_closes_right_behind_its_request_is_served(cluster):
    create_topic(cluster, "netcat")
    body = json.dumps({"records": [{"value": "prompt"}]})
    request = (f"POST /topics/netcat HTTP/1.0\r\nHost: localhost\r\nContent-Type: application/json\r\n"
               f"Content-Length: {len(body)}\r\n\r\n{body}")

    def is_stored():
        with socket.create_connection((HOST, http_api_of(cluster).port), timeout=120) as client:
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)  # the FIN then comes with the request
            client.sendall(request.encode())
            client.shutdown(socket.SHUT_WR)
            return client.makefile("rb").readline().split()[1] == b"200"

    eventually("a busy broker has read one in time", is_stored)
    assert cluster.flotilla("consume", "netcat").count("prompt") == 1


def test_the_console_produces_nothing_for_a_browser_that_has_gone(cluster):
    create_topic(cluster, "typed")
    console = ConsoleClient.with_token(cluster["controller1"])

    def send():
        connection = http.client.HTTPConnection(console.address, timeout=120)
        connection.request("POST", "/console/api/record/produce", json.dumps({"topic": "typed", "value": "1"}),
                           console.headers)
        return connection

    assert abandon(cluster["controller1"], send).status == 503
    assert console.call("record/produce", topic="typed", value="2")["offset"] == 0


@pytest.mark.skipif(not lossy_link.is_available(), reason="needs a network namespace and a TUN device")
def test_a_write_that_the_kernel_delivers_after_a_cut_is_dropped(tmp_path):
    """The client's kernel retransmits the request after the heal, and its FIN one round trip later."""

    def story(link):
        single = TestCluster(tmp_path / "cluster", 1, 1)
        port = http_api_of(single).port
        single.change(settings=[f"broker1:http_api.listen=0.0.0.0:{port}", "broker1:insecure=true"])
        with single:
            create_topic(single, "late")
            link.delay_s = 0.08
            connection = http.client.HTTPConnection(lossy_link.REMOTE, port, timeout=120)
            connection.request("GET", "/readyz")
            assert Response.of(connection).status == 200
            link.is_cut, link.delay_s = True, 0.01
            heal_at = time.monotonic() + 1.5  # the broker suspects only a request that follows a second of silence
            connection.request("POST", "/topics/late", json.dumps({"records": [{"value": 1}]}), {"Host": "localhost"})
            eventually("the cut has lasted", lambda: link.lost_n > 0 and time.monotonic() >= heal_at, 120)
            connection.close()
            link.is_cut = False
            eventually("the request arrives", lambda: any(
                'operation="WriteRecords"' in series and count
                for series, count in single.metrics("broker1").items()), 120)
            assert http_api_of(single).values("late") == []

    lossy_link.run_with_link(story)
