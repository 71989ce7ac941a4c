"""Logins, ACLs, quotas, the audit log and TLS of the HTTP API."""

import json
import select
import socket
import ssl
import subprocess
from contextlib import closing, suppress

import pytest
from cluster import HOST, build_bin, eventually
from servers.http_api import Response, http_api_of, records_path, with_http_api
from servers.identity_provider import IdentityProvider, OAuthCluster
from servers.sqs_clients import bodies, error_of, receive, sqs_client
from web.console_client import http_request

PASSWORD = "pass:word-of-the-test"


@pytest.fixture(scope="module")
def provider(tmp_path_factory):
    with IdentityProvider(tmp_path_factory.mktemp("provider")) as running:
        yield running


@pytest.fixture(scope="module")
def cluster(tmp_path_factory, provider):
    made = OAuthCluster(tmp_path_factory.mktemp("secure") / "cluster", provider)
    made.extra_lines += "http_tls: true\ndeny_principals: [User:banned]\n"
    with with_http_api(made):
        http_api_of(made, tls=made.ssl_context()).wait_ready()
        for topic in ("orders", "secret"):
            made.flotilla("topic", "create", topic, "--partitions", 1, "--wait")
        yield made


@pytest.fixture
def anonymous(cluster):
    return http_api_of(cluster, tls=cluster.ssl_context())


@pytest.fixture
def user(cluster, anonymous, provider):
    def with_permission_on_orders(name, operation):
        cluster.flotilla("acl", "add", name, "--operation", operation, "--topic", "orders")
        api = anonymous.with_header("Authorization", f"Bearer {provider.token(name)}")
        eventually("the ACL applies", lambda: api.request("GET", "/topics").body == ["orders"])
        return api

    return with_permission_on_orders


def test_failed_handshakes_are_listed_but_health_checks_are_not(cluster, anonymous):
    def connect(source):
        return socket.create_connection((HOST, anonymous.port), 60, (source, 0))

    def failing():
        clients = cluster.ask("cluster", "connections", "--clients")["clients"]
        return {c["address"] for c in clients for e in c["errors"]
                if e["cause"] == "a failed handshake" and e["message"].startswith("on listener http_api, ")}

    connect("127.0.0.11").close()
    cluster.ssl_context().wrap_socket(connect("127.0.0.12"), server_hostname=HOST).close()
    with pytest.raises(ssl.SSLCertVerificationError):
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_socket(connect("127.0.0.13"), server_hostname=HOST)
    with connect("127.0.0.14") as plain:
        plain.sendall(b"GET /topics HTTP/1.1\r\n\r\n")
    eventually("both are listed", lambda: failing() >= {"127.0.0.13", "127.0.0.14"})
    assert not failing() & {"127.0.0.11", "127.0.0.12"}


def test_every_route_needs_valid_credentials(cluster, anonymous, provider):
    cluster.flotilla("user", "create", "ann", stdin=PASSWORD)
    ann = anonymous.as_user("ann", PASSWORD)
    eventually("ann can log in", lambda: ann.request("GET", "/topics").body == [])
    wrong = ("Basic !", "Bearer x.y.z", "Digest x", f"Bearer {provider.token('banned')}")
    for stranger in (anonymous, anonymous.as_user("ann", "wrong"),
                     *(anonymous.with_header("Authorization", value) for value in wrong)):
        assert stranger.write("orders", {"value": 1}).code == 40101
    assert anonymous.as_user("ann", "wrong").request("GET", "/unknown").code == 40101
    assert "Basic" in anonymous.read("orders").headers["WWW-Authenticate"]
    cluster.flotilla("user", "delete", "ann")
    eventually("ann is locked out", lambda: ann.request("GET", "/topics").code == 40101)
    assert PASSWORD not in cluster["broker1"].log.read_text()


def test_a_signed_request_works_over_tls(cluster, anonymous):
    cluster.flotilla("user", "create", "signer", stdin=PASSWORD)
    cluster.flotilla("acl", "add", "signer", "--operation", "all", "--topic", "*", "--group", "*")
    key = cluster.ask("user", "key", "create", "signer")
    sqs = sqs_client(anonymous.url, key["access_key_id"], key["secret_access_key"], cluster.ca)
    eventually("the key works", lambda: not error_of(sqs.list_queues))
    url = sqs.create_queue(QueueName="jobs")["QueueUrl"]
    sqs.send_message(QueueUrl=url, MessageBody="job")
    assert url.startswith("https://") and bodies(receive(sqs, url)) == ["job"]


def test_the_secret_of_a_swapped_access_key_is_not_audited(cluster, anonymous):
    cluster.flotilla("user", "create", "swapper", stdin=PASSWORD)
    key = cluster.ask("user", "key", "create", "swapper")
    for name, password in ((key["secret_access_key"], key["access_key_id"]), ("the-next-login", "wrong")):
        assert anonymous.as_user(name, password).request("GET", "/topics").code == 40101
    audit = cluster["broker1"].folder / "audit.log"
    eventually("both logins are audited", lambda: "the-next-login" in audit.read_text())
    assert key["secret_access_key"] not in audit.read_text()


def test_acls_decide_and_denials_are_audited(cluster, user):
    writer, reader = user("writer", "write"), user("reader", "read")
    assert (writer.write("orders", {"value": 1}).code, writer.read("orders").code) == (200, 40301)
    assert reader.read("secret").body == reader.read("missing").body
    assert (reader.read("orders").code, reader.write("orders", {"value": 1}).code) == (200, 40301)

    def lines(*words):
        text = (cluster["broker1"].folder / "audit.log").read_text()
        return [json.loads(line) for line in text.splitlines() if all(word in line for word in words)]

    eventually("the denial is audited", lambda: lines("User:reader", "Produce", "denied", "flotilla-http"))
    assert 1 <= len(lines("User:reader", "http_api", "success")) < 5


def test_readiness_needs_no_login_also_with_a_query(anonymous):
    assert anonymous.request("GET", "/readyz?from=balancer").status == 200


def test_a_user_far_over_a_quota_is_refused_until_it_is_raised(cluster, user):
    cluster.flotilla("quota", "set", "--for-user", "greedy", "producer_byte_rate=1000")
    greedy = user("greedy", "write")
    greedy.write("orders", {"value": "x" * 500000}).ok()
    assert greedy.write("orders", {"value": 1}).code == 42901
    user("modest", "write").write("orders", {"value": 1}).ok()
    cluster.flotilla("quota", "set", "--for-user", "greedy", "producer_byte_rate=1GiB")
    eventually("the debt is paid", lambda: greedy.write("orders", {"value": 1}).code == 200)


def test_a_new_certificate_is_served_without_cutting_a_poll(cluster, user):
    api = user("patient", "all")
    offset = api.write("orders", {"value": "old"}).ok()["offsets"][0]["offset"]

    def serial_number():
        with closing(api.send("GET", "/readyz")) as connection:
            return connection.sock.getpeercert()["serialNumber"]

    old = serial_number()
    with closing(api.send("GET", records_path("orders", offset=offset + 1, timeout=30000))) as poll:
        cluster.flotilla("cert", "issue", cluster.certs, "--broker", "1=127.0.0.1", "--renew")
        cluster.reload("broker1")
        eventually("the new certificate is served", lambda: serial_number() != old)
        api.write("orders", {"value": "new"}).ok()
        response = Response.of(poll)
    assert response.ok()[0]["value"] == "new"


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3], ids=lambda version: version.name)
def test_a_poll_ends_at_close_notify_but_not_at_a_pipelined_request(cluster, user, version):
    def wait_for_polls(count, seconds):
        eventually(f"{count} polls wait", lambda: f"\nhttp_api_waiting_polls {count}\n" in http_request(
            cluster["broker1"].address("http"), "GET", "/metrics", tls=cluster.ssl_context()).text, seconds)

    api = user(f"closer-{version.name}", "all")
    api.tls.maximum_version = version
    offset = api.write("orders", {"value": "old"}).ok()["offsets"][0]["offset"]
    target = records_path("orders", offset=offset + 1, timeout=30000)
    with closing(api.send("GET", target)) as poll:
        wait_for_polls(1, 120)
        poll.sock.setblocking(False)
        with suppress(ssl.SSLError):
            poll.sock.unwrap()  # It sends close_notify, and does not wait for the server's.
        eventually("the server responds", lambda: select.select([poll.sock], [], [], 0)[0], 20)
        wait_for_polls(0, 120)
    with closing(api.send("GET", target)) as poll:
        wait_for_polls(1, 120)
        poll.sock.sendall(b"GET /readyz HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
        api.write("orders", {"value": "new"}).ok()
        responses = poll.sock.makefile("rb").read()
    assert b'"value":"new"' in responses and responses.endswith(b"ready\n")


@pytest.mark.parametrize(("settings", "error"), [
    (["http_api.listen=0.0.0.0:8082"], "is not a loopback address"),
    (["http_api.listen=0.0.0.0:8082", "insecure=true", "listeners.kafka.authentication=SCRAM-SHA-256"],
     "needs http_tls or a loopback address"),
    (["http_api.listen=127.0.0.1:8082", "http=127.0.0.1:8082"], "is already used by"),
])
def test_an_unsafe_configuration_is_refused(settings, error):
    words = [word for setting in settings for word in ("--set", setting)]
    done = subprocess.run([build_bin() / "flotilla-broker", "--print-config", *words], text=True, capture_output=True,
                          check=False)
    assert done.returncode == 2 and error in done.stderr
