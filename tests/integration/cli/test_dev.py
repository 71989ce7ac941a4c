"""flotilla dev, and the sd_notify messages that it and systemd rely on."""

import json
import os
import signal
import socket
import subprocess
import urllib.request
from pathlib import Path

import pytest
from cluster import build_bin, eventually, free_ports
from servers.dev_cluster import assert_round_trip, dev_process, read_addresses, run_against

FLOTILLA = [build_bin() / "flotilla"]


def children_of(process):
    return [int(pid) for pid in Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split()]


def is_running(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except OSError:
        return False


def test_a_variable_for_an_option_causes_a_warning(tmp_path):
    variables = {**os.environ, "FLOTILLA_LOG__RETENTION__MS": "-1", "FLOTILLA_CONTROLLERS": "127.0.0.1:1"}
    done = subprocess.run([*FLOTILLA, "dev", "--port", "0", "--dir", tmp_path, "--init", "false"], env=variables,
                          capture_output=True, text=True, check=False, timeout=120)
    assert [line for line in done.stderr.splitlines() if "dev ignores" in line] == [
        "flotilla: warning: flotilla dev ignores FLOTILLA_LOG__RETENTION__MS; use --set log.retention.ms=VALUE"]


def test_records_survive_ctrl_c_and_a_restart_on_other_ports(tmp_path):
    hostile = {**os.environ, "FLOTILLA_NODE_ID": "nonsense"}
    with dev_process(FLOTILLA, "--port", 0, "--dir", tmp_path / "with space", env=hostile) as dev:
        addresses = read_addresses(dev)
        assert_round_trip(FLOTILLA, addresses)
        run_against(FLOTILLA, addresses, "acl", "add", "ann", "--producer", "--topic", "greetings")
        servers = children_of(dev)
    assert dev.returncode == 0
    assert len(servers) == 2
    assert not any(map(is_running, servers))

    with dev_process(FLOTILLA, "--port", 0, "--dir", tmp_path / "with space") as dev:
        addresses = read_addresses(dev)
        page, _, token = addresses["console"].partition("#token=")
        assert token
        assert b"Flotilla" in urllib.request.build_opener(urllib.request.ProxyHandler({})).open(page).read()
        kcat = ["kcat", "-b", addresses["bootstrap"], "-X", "broker.address.family=v4", "-C", "-t", "greetings", "-e"]
        assert subprocess.run(kcat, capture_output=True, text=True, check=True).stdout == "hello\n"


def test_the_advertised_address_can_arrive_in_a_file_after_the_start(tmp_path):
    port, file = free_ports(), tmp_path / "advertised"
    words = ["--port", port, "--dir", tmp_path, "--advertise-file", file, "--set", "rack=r7"]
    with dev_process(FLOTILLA, *words, stderr=subprocess.PIPE) as dev:
        assert "waiting for a line with HOST:PORT" in dev.stderr.readline()
        file.write_text(f"127.0.0.1:{port}\r\n")
        addresses = read_addresses(dev)
        assert addresses["bootstrap"] == f"127.0.0.1:{port}"
        assert "r7" in json.dumps(json.loads(run_against(FLOTILLA, addresses, "broker", "list", "-o", "json")))


def test_the_servers_stop_when_flotilla_dev_is_killed(tmp_path):
    with dev_process(FLOTILLA, "--port", 0, "--dir", tmp_path) as dev:
        read_addresses(dev)
        servers = children_of(dev)
        dev.kill()
    eventually("the servers exit", lambda: not any(map(is_running, servers)), seconds=120)


def test_a_killed_server_ends_flotilla_dev_with_an_error(tmp_path):
    with dev_process(FLOTILLA, "--port", 0, "--dir", tmp_path, stderr=subprocess.PIPE) as dev:
        read_addresses(dev)
        os.kill(max(children_of(dev)), signal.SIGKILL)
        assert "was ended by a signal (Killed)" in dev.stderr.read()
        assert dev.wait(120) == 1


@pytest.mark.parametrize(("words", "status", "message"), [
    (["--bind", "localhost:1"], 2, "expected an IP address"),
    (["--bind", "192.0.2.1"], 1, "192.0.2.1: it is not an address of this machine"),
    (["--advertise", "no-port"], 2, "expected HOST:PORT"),
    (["--set", "no.such.key=1"], 1, "flotilla-broker exited with status 2"),
])
def test_bad_options_are_named(tmp_path, words, status, message):
    done = subprocess.run([*FLOTILLA, "dev", "--port", "0", "--dir", tmp_path, *words],
                          capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (status, "")
    assert message in done.stderr


@pytest.mark.parametrize("words", [["--port"], ["--port", "0", "--console-port"]])
def test_a_port_in_use_is_named(tmp_path, words):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        done = subprocess.run([*FLOTILLA, "dev", *words, str(port), "--dir", tmp_path],
                              capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert f"cannot listen on port {port}: Address already in use; choose another port with {words[-1]}" in done.stderr


def test_a_broker_without_controllers_notifies_that_it_started_and_that_it_stops(tmp_path):
    port = free_ports()
    settings = [f"data={tmp_path}/broker", f"listeners.kafka.bind=127.0.0.1:{port}", f"http=127.0.0.1:{port + 1}",
                f"listeners.control.bind=127.0.0.1:{port + 2}", f"controllers=127.0.0.1:{port + 3}"]
    command = [build_bin() / "flotilla-broker", *(word for setting in settings for word in ("--set", setting))]
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind("")
        manager.settimeout(120)
        name = "@" + manager.getsockname()[1:].decode()
        with subprocess.Popen(command, env={**os.environ, "NOTIFY_SOCKET": name}) as broker:
            try:
                assert manager.recv(1000).startswith(b"READY=1\nSTATUS=")
            finally:
                broker.terminate()
            while not manager.recv(1000).startswith(b"STOPPING=1\n"):
                pass
    assert broker.returncode == 0
