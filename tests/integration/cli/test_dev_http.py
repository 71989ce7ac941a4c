"""The HTTP API of flotilla dev."""

import json
import socket
import subprocess
import sys
import urllib.request
from urllib.parse import urlsplit

import pytest
from cluster import build_bin, eventually, free_ports
from servers.dev_cluster import dev_process, read_addresses, run_against

FLOTILLA = [build_bin() / "flotilla"]
WITH_A_PORT_TAKEN = """
import os, socket, subprocess, sys
subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
taken = socket.create_server(("127.0.0.1", int(sys.argv[1])))
taken.set_inheritable(True)
os.execv(sys.argv[2], sys.argv[2:])
"""


def topics(addresses):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    return json.load(opener.open(addresses["http_api"] + "/topics"))


def test_two_clusters_serve_their_own_topics(tmp_path):
    port = free_ports()
    with (
        dev_process(FLOTILLA, "--port", 0, "--dir", tmp_path / "a", "--http-port", port) as first,
        dev_process(FLOTILLA, "--port", 0, "--dir", tmp_path / "b") as second,
    ):
        a, b = read_addresses(first), read_addresses(second)
        assert a["http_api"] == f"http://127.0.0.1:{port}"
        run_against(FLOTILLA, a, "topic", "create", "jobs")
        eventually("the topic is listed", lambda: topics(a) == ["jobs"], 120)
        assert topics(b) == []


@pytest.mark.parametrize(("taken", "words", "has_default"), [
    (7000, [], True),
    (8082, [], False),
    (7000, ["--registry-port", 8082], False),
    (7000, ["--set", "http=127.0.0.1:8082"], False),
    (7000, ["--bind", "0.0.0.0", "--set", "listeners.kafka.authentication=SCRAM-SHA-256"], True),
])
def test_the_default_port_never_prevents_a_start(tmp_path, taken, words, has_default):
    namespace = ["unshare", "--map-root-user", "--net"]
    if subprocess.run([*namespace, "true"], check=False).returncode != 0:
        pytest.skip("network namespaces are not available")
    command = [*namespace, sys.executable, "-c", WITH_A_PORT_TAKEN, str(taken), *FLOTILLA]
    with dev_process(command, "--dir", tmp_path, *words) as dev:
        assert (urlsplit(read_addresses(dev)["http_api"]).port == 8082) == has_default


def test_a_broker_setting_turns_it_off(tmp_path):
    with dev_process(FLOTILLA, "--port", 0, "--dir", tmp_path, "--set", "http_api.listen=") as dev:
        assert read_addresses(dev)["http_api"] is None


def test_a_taken_port_that_was_asked_for_is_named(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        words = ["--port", "0", "--dir", tmp_path, "--http-port", str(taken.getsockname()[1])]
        done = subprocess.run([*FLOTILLA, "dev", *words], capture_output=True, text=True, check=False, timeout=120)
    assert done.returncode == 1
    assert "choose another port with --http-port" in done.stderr
