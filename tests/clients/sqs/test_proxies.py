"""The shipped configurations of HAProxy and nginx repeat no write that a broker may have stored."""

import subprocess
from contextlib import closing

import pytest
from cluster import eventually, free_ports
from servers.http_api import HttpApi, Response
from servers.http_writers import assert_stored_once, kill_before_commit, replicas_of, write_through
from servers.https_cluster import HttpsApiCluster
from servers.proxies import PROXIES, proxy_command

pytestmark = [pytest.mark.full, pytest.mark.timeout(1200)]

PASSWORD = "a long password"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with HttpsApiCluster(tmp_path_factory.mktemp("proxies") / "cluster", 1, 3) as started:
        started.flotilla("user", "create", "app", stdin=PASSWORD + "\n")
        started.flotilla("acl", "add", "app", "--operation", "all", "--topic", "*", "--group", "*")
        yield started


@pytest.fixture(params=PROXIES)
def api(request, cluster, tmp_path):
    port = free_ports(1)
    with (tmp_path / "proxy.log").open("w") as log, subprocess.Popen(
            proxy_command(request.param, cluster, port, tmp_path), cwd=tmp_path, stdout=log, stderr=log) as proxy:
        try:
            client = HttpApi(port, cluster.ssl_context()).as_user("app", PASSWORD)
            client.wait_ready()
            yield client
        finally:
            proxy.kill()


def call(api, operation, **parameters):
    return api.with_header("X-Amz-Target", f"AmazonSQS.{operation}").send("POST", "/", parameters)


def succeed(api, operation, **parameters):
    def attempt():
        with closing(call(api, operation, **parameters)) as connection:
            return Response.of(connection).status == 200

    eventually(f"{operation} succeeds", attempt, 120)


def restart(cluster, broker):
    broker.start()
    cluster.wait_ready(broker.name)
    cluster.wait_settled(120)


def test_writes_whose_broker_is_killed_are_stored_once(cluster, api):
    queue = f"orders-{api.port}"
    succeed(api, "CreateQueue", QueueName=queue)
    leader, followers = replicas_of(cluster, queue)
    try:
        statuses = write_through(api, queue, lambda: kill_before_commit(leader, followers))
    finally:
        restart(cluster, leader)
    assert_stored_once(api, queue, statuses)


def test_a_hanging_broker_fails_at_most_one_send(cluster, api):
    queue = f"letters-{api.port}"
    succeed(api, "CreateQueue", QueueName=queue)
    _, followers = replicas_of(cluster, queue)

    def send(body):
        with closing(call(api, "SendMessage", QueueUrl=queue, MessageBody=body)) as connection:
            connection.sock.settimeout(45)  # An SDK gives up after 60 s, and then the proxy learns nothing.
            return Response.of(connection).status

    for _ in range(6):  # The proxy then has a connection to each broker.
        succeed(api, "SendMessage", QueueUrl=queue, MessageBody="before")
    followers[0].pause()
    try:
        statuses = [send(f"letter-{n}") for n in range(12)]
    finally:
        followers[0].kill()
        restart(cluster, followers[0])
    assert statuses.count(200) >= 11, statuses


def test_a_receive_whose_broker_is_killed_is_repeated(cluster, api):
    """Celery would stop polling after an error."""
    queue = f"jobs-{api.port}"
    succeed(api, "CreateQueue", QueueName=queue)
    with closing(call(api, "ReceiveMessage", QueueUrl=queue, WaitTimeSeconds=20)) as poll:
        broker = eventually("the poll waits", lambda: next(
            (node for node in cluster.brokers() if cluster.metrics(node.name)["http_api_waiting_polls"]), None), 120)
        broker.kill()
        try:
            succeed(api, "SendMessage", QueueUrl=queue, MessageBody="job")
            assert Response.of(poll).status == 200
        finally:
            restart(cluster, broker)
