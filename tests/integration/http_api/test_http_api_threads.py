"""Waiting and idle clients under a limit on threads, and under one on the connections of their address."""

import os
import resource
import socket
from contextlib import ExitStack, closing

import pytest
from cluster import HOST, TestCluster, eventually
from servers.http_api import create_topic, http_api_of, records_path, with_http_api

POLL = records_path("idle", timeout=30000)
THREADS, CONNECTIONS_PER_ADDRESS = 256, 16


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    made = with_http_api(TestCluster(tmp_path_factory.mktemp("threads") / "cluster", 1, 1,
                                     [f"brokers:max.connections.per.ip={CONNECTIONS_PER_ADDRESS}"]))
    with made:
        create_topic(made, "idle")
        create_topic(made, "busy")
        yield made


def test_the_polls_of_one_address_leave_it_room_for_writes(cluster):
    api, polls = http_api_of(cluster), CONNECTIONS_PER_ADDRESS * 3 // 4
    with ExitStack() as stack:
        for _ in range(polls):
            stack.enter_context(closing(api.send("GET", POLL)))
        eventually("the polls wait", lambda: cluster.metrics("broker1")["http_api_waiting_polls"] == polls)
        assert "max.connections.per.ip" in api.request("GET", POLL).text
        api.write("busy", {"value": 1}).ok()


@pytest.mark.skipif(os.geteuid() != 0, reason="the limit counts all threads of a user, and only root is exempt")
def test_idle_clients_stay_within_the_limit_on_threads(cluster):
    node, api = cluster["broker1"], http_api_of(cluster)
    node.stop()
    usual = resource.getrlimit(resource.RLIMIT_NPROC)
    resource.setrlimit(resource.RLIMIT_NPROC, (THREADS, usual[1]))
    try:
        node.start()
    finally:
        resource.setrlimit(resource.RLIMIT_NPROC, usual)
    api.wait_ready()
    with ExitStack() as stack:
        for number in range(400):
            for port in (api.port, node.port("http")) if number < 100 else (api.port,):
                stack.enter_context(socket.create_connection((HOST, port), 120, (f"127.0.2.{number % 200 + 1}", 0)))
        eventually("a write", lambda: api.write("busy", {"value": 1}).code == 200, 120)
        node.wait_ready(120)
        assert len(os.listdir(f"/proc/{node.pid()}/task")) <= THREADS
    cluster.wait_line("broker1", "the limit on threads lowers that on connections listener=http_api threads=256 .*")
