"""The schema registry of flotilla dev."""

import json
import socket
import subprocess
import sys
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from cluster import HOST, build_bin
from servers.builtin_registry import Registry, record
from servers.dev_cluster import dev_process, read_addresses, run_against

FLOTILLA = [build_bin() / "flotilla"]
WITH_PORT_8081_TAKEN = """
import os, socket, subprocess, sys
subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
taken = socket.create_server(("127.0.0.1", 8081))
taken.set_inheritable(True)
os.execv(sys.argv[1], sys.argv[1:])
"""


def test_two_clusters_have_their_own_registries_and_decode_without_configuration(tmp_path: Path) -> None:
    with (
        dev_process(FLOTILLA, "--port", 0, "--dir", tmp_path / "a") as first,
        dev_process(FLOTILLA, "--port", 0, "--dir", tmp_path / "b") as second,
    ):
        a, b = read_addresses(first), read_addresses(second)
        registry, other = (Registry(urlsplit(addresses["schema_registry"]).port) for addresses in (a, b))
        assert registry.as_user("of", "production").register("orders-value", record("Order", count="int")) == 1
        assert other.get("/subjects") == []
        run_against(FLOTILLA, a, "topic", "create", "orders")
        run_against(FLOTILLA, a, "produce", "orders", stdin="\0\0\0\0\1\x54\n")
        for route in ("controllers", "bootstrap"):
            words = ["consume", "orders", "--from", "beginning", "-n", "1", "--decode", f"--{route}", a[route]]
            assert json.loads(subprocess.check_output([*FLOTILLA, *words], timeout=120)) == {"count": 42}


def test_a_taken_default_port_is_replaced_by_a_free_one(tmp_path: Path) -> None:
    namespace = ["unshare", "--map-root-user", "--net"]
    if subprocess.run([*namespace, "true"], check=False).returncode != 0:
        pytest.skip("network namespaces are not available")
    with dev_process([*namespace, sys.executable, "-c", WITH_PORT_8081_TAKEN, *FLOTILLA], "--dir", tmp_path) as dev:
        addresses = read_addresses(dev)
    assert addresses["bootstrap"].endswith(":9092") and urlsplit(addresses["schema_registry"]).port != 8081


def test_a_taken_port_that_was_asked_for_is_named(tmp_path: Path) -> None:
    with socket.create_server((HOST, 0)) as taken:
        words = ["dev", "--port", "0", "--registry-port", str(taken.getsockname()[1]), "--dir", tmp_path]
        done = subprocess.run([*FLOTILLA, *words], capture_output=True, text=True, check=False, timeout=120)
    assert done.returncode == 1 and "another port with --registry-port" in done.stderr


def test_an_outside_registry_takes_the_place_of_the_built_in_one(tmp_path: Path) -> None:
    config = tmp_path / "controller.yaml"
    with socket.create_server((HOST, 0)) as outside:
        config.write_text(f"schema_registry:\n  url: http://{HOST}:{outside.getsockname()[1]}\n")
        with dev_process(FLOTILLA, "--port", 0, "--dir", tmp_path / "data", "--controller-config", config) as dev:
            addresses = read_addresses(dev)
            assert addresses["schema_registry"] is None
            (tmp_path / "orders-value.avsc").write_text(record("Order"))
            words = ["schema", "register", tmp_path / "orders-value.avsc", "--controllers", addresses["controllers"]]
            done = subprocess.run([*FLOTILLA, *words], capture_output=True, text=True, check=False, timeout=120)
            assert done.returncode != 0 and "outside registry" in done.stderr
