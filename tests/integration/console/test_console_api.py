"""The web console's HTTP API and its protections, without a browser."""

import base64
import json
import socket
import stat
from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster import HOST, eventually, let_http_cache_expire
from confluent_kafka import Producer
from web.console_client import ConsoleClient, http_request, sign_in_token


@pytest.fixture(scope="module")
def controller(shared_cluster):
    shared_cluster.wait_settled()
    return shared_cluster["controller1"]


@pytest.fixture
def console(controller):
    return ConsoleClient.with_token(controller)


def topic_names(cluster):
    return [row["topic"] for row in cluster.ask("topic", "list")]


def produce(cluster, topic, records):
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True})
    for record in records:
        producer.produce(topic, **record)
    assert producer.flush(120) == 0


def test_token_signs_in_once_and_appears_in_no_log(controller):
    token = sign_in_token(controller)
    assert len(token) == 64
    assert stat.S_IMODE((controller.data / "console-url").stat().st_mode) == 0o600
    for wrong in ({}, {"token": ""}, {"token": "0" * 64}, {"token": token[:-1]}, {"user": "a", "password": token}):
        assert ConsoleClient(controller).login(**wrong).status == 401
    cookie = ConsoleClient(controller).login(token=token).headers["Set-Cookie"].split("; ")
    assert len(cookie[0].partition("=")[2]) == 64
    assert {"HttpOnly", "SameSite=Strict"} <= set(cookie)
    assert ConsoleClient(controller).login(token=token).status == 401
    assert ConsoleClient(controller).login(token=sign_in_token(controller)).status == 200
    assert token not in controller.log.read_text()


@pytest.mark.parametrize(("headers", "status"), [
    ({"Cookie": None}, 401),
    ({"X-CSRF-Token": None}, 403),
    ({"X-CSRF-Token": "0" * 64}, 403),
    ({"Origin": None}, 403),
    ({"Origin": "null"}, 403),
    ({"Origin": "http://other.example"}, 403),
    ({"Origin": f"http://{HOST}:1"}, 403),
    ({"Host": "other.example", "Origin": "http://other.example"}, 403),
])
def test_request_that_fails_one_check_changes_nothing(shared_cluster, console, headers, status):
    assert console.post("topic/create", {"args": ["forged"]}, headers).status == status
    assert "forged" not in [row["topic"] for row in console.call("topic/list")]


def test_a_previewed_action_whose_command_asks_no_question_can_be_confirmed(console):
    assert console.post("cluster/rebalance", {"options": {"dry-run": True}}).status == 200
    assert console.post("cluster/rebalance", {"stakes": {}}).status == 200


def test_session_ends_at_logout_and_rejects_the_token_of_another(controller, console):
    other = ConsoleClient.with_token(controller)
    assert console.post("cluster", headers={"X-CSRF-Token": other.headers["X-CSRF-Token"]}).status == 403
    assert console.post("session").json()["user"] == "ANONYMOUS"
    assert "Max-Age=0" in console.post("logout").headers["Set-Cookie"]
    assert console.post("cluster").status == 401
    assert console.post("session").json() == {"sign_in": "token", "user": None}
    assert other.post("cluster").status == 200


def test_pages_are_served_with_protective_headers_under_known_hosts_only(console):
    for path in ("/console/", "/console/app.js", "/console/missing", "/console/api/cluster"):
        headers = http_request(console.address, "GET", path).headers
        assert headers["Content-Security-Policy"].startswith("default-src 'self'; frame-ancestors 'none'")
        assert headers["X-Content-Type-Options"] == "nosniff"
    assert http_request(console.address, "GET", "/console/api/cluster", headers=console.headers).status == 405
    assert http_request(console.address, "GET", "/console/../console-url").status == 404
    assert http_request(console.address, "GET", "/").headers["Location"] == "/console/"
    assert http_request(console.address, "GET", "/console/", headers={"Host": "localhost:8080"}).status == 200
    rebound = http_request(console.address, "GET", "/console/", headers={"Host": "other.example"})
    assert (rebound.status, "console_hosts" in rebound.text) == (403, True)


def test_bad_input_gets_an_error_that_names_the_cause(controller, console):
    for action, body, status, cause in [
        ("cluster", b"[", 400, "JSON object"),
        ("cluster", b"", 400, "JSON object"),
        ("cluster", b"[" * 60000, 400, "JSON object"),
        ("cert/init", {}, 404, "no such action"),
        ("topic/create", {}, 400, "missing argument"),
        ("topic/create", {"args": [1]}, 400, "strings"),
        ("topic/create", {"args": ["a"] * 500}, 400, "too many"),
        ("topic/create", {"args": ["a b"]}, 422, "a b"),
        ("topic/create", {"args": ["t"], "options": {"partitions": 0}}, 400, "range"),
        ("topic/create", {"args": ["t"], "options": {"controllers": "x:1"}}, 400, "no option 'controllers'"),
        ("topic/delete", {"args": ["--help"]}, 404, "--help"),
        ("topic/partitions", {"topic": "x" * 300}, 400, "249"),
        ("topic/partitions", {"topic": "absent"}, 404, "does not exist"),
        ("record/read", {"topic": "t", "from": "yesterday"}, 400, "start position"),
    ]:
        reply = console.post(action, body or (b"" if isinstance(body, bytes) else {}))
        assert (reply.status, cause in reply.json()["error"]) == (status, True), (action, reply.text)
    large = {"args": ["x" * 65536]}
    assert [console.post(action, large).status for action in ("login", "record/produce")] == [413, 413]
    assert console.post("topic/list", b"[" * 65537, {"Cookie": None}).status == 401
    for header, status in (("Content-Length: 524289", b"413"), ("Transfer-Encoding: chunked", b"411")):
        with socket.create_connection((HOST, controller.port("http")), timeout=90) as sock:
            sock.sendall(f"POST /console/api/login HTTP/1.1\r\nHost: localhost\r\n{header}\r\n\r\n".encode())
            assert sock.recv(100).split()[1] == status


def test_records_keep_their_bytes_and_large_ones_are_shortened(shared_cluster, console):
    console.call("topic/create", args=["bytes"])
    written = console.call("record/produce", topic="bytes", key="k", value="two\nlines",
                           headers=[{"key": "h", "value": "1"}])
    assert written == {"partition": 0, "offset": 0}
    console.call("record/produce", topic="bytes")
    produce(shared_cluster, "bytes", [{"value": b"\xff\x00"}, {"value": "€" * 20000}])
    records = console.call("record/read", topic="bytes")["records"]
    by_cli = [json.loads(line) for line in shared_cluster.flotilla("consume", "bytes", "-o", "json").splitlines()]
    assert all(by_cli[i].items() <= records[i].items() for i in range(3))
    assert (records[0]["value"], records[0]["headers"]) == ("two\nlines", [{"key": "h", "value": "1"}])
    assert (records[1]["key"], records[1]["value"]) == (None, None)
    assert base64.b64decode(records[2]["value_base64"]) == b"\xff\x00"
    assert (records[3]["is_shortened"], records[3]["size_bytes"], records[3]["value"]) == (True, 60000, "€" * 10922)
    assert console.post("record/produce", {"topic": "bytes", "partition": 1}).status == 404


def test_pages_of_records_cover_every_record_once_and_tail_sees_only_new_ones(shared_cluster, console):
    console.call("topic/create", args=["paged"], options={"partitions": 3, "config": ["retention.ms=-1"]})
    # The timestamps of partition 2 run backwards.
    produce(shared_cluster, "paged", [
        {"value": str(i), "partition": i % 3, "timestamp": 2000000 + (-i if i % 3 == 2 else i)} for i in range(40)])
    values, page = [], {"cursor": None, "has_more": True}
    while page["has_more"]:
        page = console.call("record/read", topic="paged", count=7, cursor=page["cursor"])
        values += [int(record["value"]) for record in page["records"]]
    assert sorted(values) == list(range(40))

    def read(**parameters):
        return [record["value"] for record in console.call("record/read", topic="paged", **parameters)["records"]]

    assert read(newest=True, count=3) == ["36", "37", "39"]
    assert read(partition=1, count=2, **{"from": "4"}) == ["13", "16"]
    assert read(count=2, **{"from": "@2000030"}) == ["30", "31"]
    assert read(newest=True, cursor=page["cursor"]) == []
    console.call("record/produce", topic="paged", value="new")
    assert read(newest=True, cursor=page["cursor"]) == ["new"]


def test_group_whose_name_is_not_utf8_can_be_described_and_deleted(shared_cluster, console):
    console.call("topic/create", args=["read"])
    shared_cluster.flotilla("group", "reset", "caf\udce9", "read")
    (name,) = [row["group"] for row in console.call("group/list", options={"no-lag": True}) if "lag" not in row]
    assert name == "$'caf\\xe9'"
    assert console.call("group/describe", args=[name])["group"] == name
    console.call("group/delete", args=[name])
    assert console.call("group/list") == []


@pytest.mark.parametrize(("settings", "reason"), [
    (["controller:console=false"], None),
    (["controller:insecure=true", "controller:http=0.0.0.0:{port}"], "`authentication` is not set"),
])
def test_console_is_not_served_if_it_is_off_or_would_be_open_to_the_network(start_cluster, settings, reason):
    cluster = start_cluster(brokers=0)
    node = cluster["controller1"]
    node.stop()
    cluster.change(settings=[setting.format(port=node.port("http")) for setting in settings])
    cluster.up()
    assert http_request(node.address("http"), "GET", "/console/").status == 404
    assert not (node.data / "console-url").exists()
    assert reason is None or reason in node.log.read_text()


@pytest.mark.full
def test_console_of_a_follower_works_through_failures_and_stops_with_requests_in_flight(start_cluster):
    cluster = start_cluster(controllers=3, brokers=2)
    leader = cluster.leading_controller()
    follower = next(node for node in cluster.controllers() if node is not leader)
    console = ConsoleClient.with_token(follower)
    cluster.wait_settled()
    console.call("topic/create", args=["t"], options={"partitions": 2, "replication": 1})
    assert topic_names(cluster) == ["t"]
    console.call("record/produce", topic="t", value="x")
    leader.kill()
    eventually("the new leader relays", lambda: console.post("record/read", {"topic": "t"}).status == 200, 120)
    cluster["broker2"].kill()
    eventually("the blocked partition is shown",
               lambda: console.post("cluster").json()["result"]["partitions_leaderless"] == 1, 120)
    status = console.call("cluster")
    assert status["problem"] and [p["leader"] for t in status["topics"] for p in t["partitions"]] == [None]
    let_http_cache_expire()
    with ThreadPoolExecutor() as pool:
        before = cluster.metrics("broker1")['requests_total{api="Metadata"}']
        waiting = [pool.submit(console.post, "record/read", {"topic": "t"}) for _ in range(3)]
        eventually("the reads retry", lambda: cluster.metrics("broker1")['requests_total{api="Metadata"}'] > before)
        follower.stop()
    assert follower.child.returncode == 0
    assert all(future.exception() or future.result().status >= 500 for future in waiting)
