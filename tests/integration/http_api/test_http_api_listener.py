"""The limits of the HTTP API's listener, and its clean stop."""

import http.client
import itertools
import json
import select
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress

import pytest
from cluster import HOST, TestCluster, eventually
from servers.http_api import Response, create_topic, http_api_of, records_path, with_http_api

CONNECTIONS, POLLS = 40, 30
POLL = records_path("idle", timeout=30000)


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    settings = [f"brokers:http_api.max_connections={CONNECTIONS}"]
    with with_http_api(TestCluster(tmp_path_factory.mktemp("listener") / "cluster", 1, 3, settings)) as running:
        create_topic(running, "idle")
        create_topic(running, "busy")
        yield running


@pytest.fixture
def cluster(shared):
    wait_for(shared, "connections", 0)
    return shared


def wait_for(cluster, gauge, value, seconds=60):
    eventually(f"{gauge} is {value}", lambda: value == sum(
        cluster.metrics(node.name)[f"http_api_{gauge}"] for node in cluster.brokers()), seconds)


def begin_upload(api, size, first_bytes):
    return api.with_header("Content-Length", str(size)).send("POST", "/topics/busy", first_bytes)


def test_polls_beyond_the_limit_are_refused_and_a_closed_socket_frees_its_place(cluster):
    api = http_api_of(cluster)
    with ExitStack() as stack:
        for _ in range(POLLS):
            stack.enter_context(closing(api.send("GET", POLL)))
        wait_for(cluster, "waiting_polls", POLLS)
        refused = api.request("GET", POLL)
        assert refused.code == 50301 and "http_api.max_connections" in refused.text
        api.write("busy", {"value": 1}).ok()
        assert api.values("busy", timeout=30000)
    series = 'http_api_requests_total{operation="ReadRecords",outcome="abandoned"}'
    eventually("the polls are abandoned", lambda: cluster.metrics("broker1")[series] == POLLS)
    wait_for(cluster, "waiting_polls", 0)


def test_a_debtor_is_refused_instead_of_delayed_while_too_many_requests_wait(cluster):
    create_topic(cluster, "owed", "--config", "flotilla.queue.group=owed.sqs")
    api = http_api_of(cluster)
    api.write("owed", {"value": "x" * 100_000}).ok()
    receiver = api.with_header("X-Amz-Target", "AmazonSQS.ReceiveMessage")
    poll = {"QueueUrl": "owed", "WaitTimeSeconds": 1, "VisibilityTimeout": 0}
    eventually("the queue works", lambda: receiver.request("POST", "/", poll).status == 200, 120)
    with ExitStack() as stack:
        def is_refused():
            for _ in range(POLLS - int(cluster.metrics("broker1")["http_api_waiting_polls"])):
                stack.enter_context(closing(api.send("GET", POLL)))
            wait_for(cluster, "waiting_polls", POLLS, 20)
            api.write("owed", {"value": "x" * 100_000})
            return "RequestThrottled" in receiver.request("POST", "/", poll).text

        cluster.flotilla("quota", "set", "--default-user", "consumer_byte_rate=5000")
        stack.callback(cluster.flotilla, "quota", "delete", "--default-user")
        eventually("the receive is refused", is_refused, 120)
    eventually("the quota is gone", lambda: api.read("owed").code == 200, 120)


def test_idle_and_stalled_clients_make_room_for_senders_and_health_checks(cluster):
    api = http_api_of(cluster)
    with ExitStack() as stack:
        polls = [stack.enter_context(closing(api.send("GET", POLL))) for _ in range(POLLS)]
        wait_for(cluster, "waiting_polls", POLLS)
        for _ in range(CONNECTIONS):
            refused = stack.enter_context(closing(api.send("GET", POLL)))
            assert Response.of(refused).code == 50301
        silent = [stack.enter_context(socket.create_connection((HOST, api.port), 120)) for _ in range(CONNECTIONS)]
        for _ in range(CONNECTIONS):
            stack.enter_context(closing(begin_upload(api, 100, b"{")))
        api.write("busy", {"value": 1}).ok()
        assert api.request("GET", "/readyz?from=balancer").status == 200
        assert silent[0].recv(1) == b""
        assert all(Response.of(poll).code == 200 for poll in polls if select.select([poll.sock], [], [], 0)[0])
    cluster.wait_line("broker1", "listener is at its limit of connections listener=http_api limit=40 scope=listener.*")
    cluster.wait_line("broker1", "long poll refused: too many wait listener=http_api waiting=30 .*")
    eventually("the problem is listed", lambda: ("listener_full", "broker-1/http_api") in [
        (problem["code"], problem["object"]) for problem in cluster.cluster_status()["problems"]], 120)


def test_a_write_with_any_size_of_cookies_is_either_confirmed_or_not_stored(cluster):
    create_topic(cluster, "cookies")
    api, confirmed = http_api_of(cluster), []
    for size in [*range(7400, 8400, 100), *range(47000, 56000, 100)]:
        with suppress(ConnectionError):
            if api.with_header("Cookie", "s=" + "a" * size).write("cookies", {"value": size}).status == 200:
                confirmed.append(size)
    assert api.values("cookies") == confirmed and confirmed[:11] == [*range(7400, 8400, 100), 47000]


def test_oversized_bodies_and_headers_are_refused(cluster):
    api = http_api_of(cluster)
    assert api.request("POST", "/topics/busy", b" " * ((4 << 20) + 1)).code == 41301
    assert api.request("POST", "/topics/busy", iter([b" " * (1 << 20)] * 5)).code == 41301
    assert api.request("POST", "/topics/busy", b"[" + b"[]," * (1 << 20) + b"[]]").code == 41301
    assert api.request("POST", "/topics/busy", iter([b'{"records":', b'[{"value":1}]}'])).code == 200
    assert api.with_header("X-Padding", "x" * 50000).request("GET", "/topics").status == 431
    wait_for(cluster, "memory_bytes", 0)


def test_stalled_large_uploads_keep_out_only_large_requests(cluster):
    api, large = http_api_of(cluster), b" " * (3 << 20)
    with ExitStack() as stack:
        def is_refused_after_one_more():
            stack.enter_context(closing(begin_upload(api, 4 << 20, large)))
            return api.request("POST", "/topics/busy", large).code == 50301

        assert any(is_refused_after_one_more() for _ in range(CONNECTIONS - 4))
        api.write("busy", {"value": 1}).ok()
    eventually("the memory is free", lambda: api.request("POST", "/topics/busy", large).code == 40001)


def test_a_broker_is_not_ready_while_no_other_node_responds(cluster):
    api = http_api_of(cluster)
    with ExitStack() as stack:
        for name in ("controller1", "broker2", "broker3"):
            cluster[name].pause()
            stack.callback(cluster[name].resume)
        eventually("it is not ready", lambda: api.request("GET", "/readyz").status == 503, 60)
        cluster["broker2"].resume()
        api.wait_ready()
    cluster.wait_settled()


def test_a_clean_stop_ends_polls_refuses_connections_and_finishes_an_upload(cluster):
    api, node = http_api_of(cluster), cluster["broker1"]
    body = json.dumps({"records": [{"value": "last"}]}).encode()
    with closing(begin_upload(api, len(body), body[:5])) as upload, closing(api.send("GET", POLL)) as poll:
        wait_for(cluster, "waiting_polls", 1)
        node.terminate()
        ended = Response.of(poll)
        assert (ended.ok(), ended.headers["Connection"]) == ([], "close")
        with pytest.raises(ConnectionRefusedError):
            api.request("GET", "/readyz")
        upload.send(body[5:])
        offset = Response.of(upload).ok()["offsets"][0]["offset"]
    node.wait_gone(60)
    node.start()
    api.wait_ready()
    assert api.values("busy", offset=offset) == ["last"]


def test_a_rolling_restart_loses_and_duplicates_no_write_of_clients_that_retry(cluster):
    create_topic(cluster, "rolled", partitions=3)
    apis, stopping, written = [http_api_of(cluster, n) for n in (1, 2, 3)], threading.Event(), []

    def is_written(api, value):
        try:
            return api.write("rolled", {"value": value}).code == 200
        except (ConnectionError, http.client.HTTPException):
            return False

    def write(writer):
        targets, n = itertools.cycle(apis), 0
        while not stopping.is_set():
            eventually("a write", lambda n=n: is_written(next(targets), [writer, n]), 120, pause=0.01)
            written.append([writer, n])
            n += 1

    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(write, writer) for writer in range(4)]
        try:
            for node, api in zip(cluster.brokers(), apis, strict=True):
                wanted = len(written) + 20
                cluster.wait_settled()
                eventually("writes flow", lambda wanted=wanted: len(written) > wanted, 120)
                node.stop()
                node.start()
                api.wait_ready()
        finally:
            stopping.set()
    for writer in writers:
        writer.result()
    logs = [[], [], []]
    for partition, log in enumerate(logs):
        while more := apis[0].values("rolled", partition, offset=len(log)):
            log.extend(more)
    assert sorted(itertools.chain(*logs)) == sorted(written)
