"""The address that flotilla dev tells each client, in a network namespace that is laid out like a container's."""

import json
import socket
import subprocess
import sys

import pytest
from cluster import ROOT, build_bin
from servers.dev_cluster import assert_round_trip, dev_process, read_addresses
from wire import Connection

FLOTILLA = [build_bin() / "flotilla"]
OWN, GATEWAY, NEIGHBOUR, FAR = "10.9.0.2", "10.9.0.1", "10.9.0.3", "192.168.65.1"
# A local route lets a client bind an address that no interface has.
NETWORK = f"""
ip link set lo up
ip link add eth0 type veth peer name outside
ip link set outside up
ip link set eth0 up
ip address add {OWN}/24 dev eth0
ip route add default via {GATEWAY}
for address in {GATEWAY} {NEIGHBOUR} {FAR}; do ip route add local $address dev lo; done
exec "$@"
"""
ASK = """
import json, sys
from cluster import eventually
from wire import Connection
told = {}
for source in sys.argv[2:]:
    with Connection(("127.0.0.1" if source == "127.0.0.1" else sys.argv[1]) + ":9092", 120, source) as c:
        def coordinator():
            found = c.ask("FindCoordinator", 3, key="billing", key_type=0)
            return found["error_code"] == 0 and found
        named = [*c.ask("Metadata", 12, topics=[])["brokers"], *c.ask("DescribeCluster", 0)["brokers"],
                 *(listener for listener in c.ask("ClusterStatus", 0)["brokers"][0]["listeners"]
                   if listener["name"] == "kafka"),
                 eventually("the group has a coordinator", coordinator, 120)]
    told[source] = " ".join({f"{broker['host']}:{broker['port']}" for broker in named})
print(json.dumps(told))
"""


@pytest.mark.parametrize(("words", "inside", "neighbour", "others"), [
    ([], "127.0.0.1:9092", f"{OWN}:9092", "127.0.0.1:9092"),
    (["--advertise", "localhost:19092"], "localhost:19092", f"{OWN}:9092", "localhost:19092"),
    (["--advertise", "kafka.example:443"], *["kafka.example:443"] * 3),
    (["--set", "listeners.kafka.advertised=localhost:19092"], *["localhost:19092"] * 3),
])
def test_each_client_is_told_an_address_that_it_can_reach(tmp_path, words, inside, neighbour, others):
    namespace = ["unshare", "--map-root-user", "--net", "sh", "-ec", NETWORK, "sh"]
    if subprocess.run([*namespace, "true"], check=False).returncode != 0:
        pytest.skip("network namespaces with veth devices are not available")
    expected = {"127.0.0.1": inside, NEIGHBOUR: neighbour, GATEWAY: others, OWN: others, FAR: others}
    with dev_process([*namespace, *FLOTILLA], "--dir", tmp_path, "--bind", "0.0.0.0", *words) as dev:
        read_addresses(dev)
        enter = ["nsenter", "--target", str(dev.pid), "--user", "--net", "--preserve-credentials"]
        told = subprocess.check_output([*enter, sys.executable, "-B", "-c", ASK, OWN, *expected],
                                       cwd=ROOT / "tests/lib")
    assert json.loads(told) == expected


def loopback_namespace():
    namespace = ["unshare", "--map-root-user", "--net", "sh", "-ec", 'ip link set lo up; exec "$@"', "sh"]
    if subprocess.run([*namespace, "true"], check=False).returncode != 0:
        pytest.skip("network namespaces are not available")
    return namespace


# 9093 is also the default port of the broker's control listener.
@pytest.mark.parametrize("advertised", ["localhost:19092", "127.0.0.1:9093", "127.0.0.2:19092", "[::1]:19092"])
def test_a_client_inside_works_with_the_address_of_the_published_port(tmp_path, advertised):
    init = ("flotilla topic create orders; echo seed | kcat -b 127.0.0.1:9092 -P -t orders -X message.timeout.ms=60000;"
            "kcat -b 127.0.0.1:9092 -L > told; kcat -b 127.0.0.1:9092 -G billing -o beginning -c 1 -q orders > read")
    with dev_process([*loopback_namespace(), *FLOTILLA], "--dir", "data", "--bind", "0.0.0.0",
                     "--advertise", advertised, "--init", init, cwd=tmp_path) as dev:
        read_addresses(dev)
    assert advertised.replace("[::1]", "::1") in (tmp_path / "told").read_text().replace("[::1]", "::1")
    assert (tmp_path / "read").read_text() == "seed\n"


def test_the_advertised_port_inside_requires_the_same_login(tmp_path):
    settings = [word for setting in ("authentication=SCRAM-SHA-512", "insecure=true")
                for word in ("--set", f"listeners.kafka.{setting}")]
    ask = ("from wire import Connection\n"
           "with Connection('127.0.0.1:19092', 120) as c:\n"
           "    print(c.ask('SaslHandshake', 1, mechanism='SCRAM-SHA-512')['error_code'])")
    with dev_process([*loopback_namespace(), *FLOTILLA], "--dir", tmp_path, "--bind", "0.0.0.0",
                     "--advertise", "localhost:19092", *settings) as dev:
        read_addresses(dev)
        enter = ["nsenter", "--target", str(dev.pid), "--user", "--net", "--preserve-credentials"]
        assert subprocess.check_output([*enter, sys.executable, "-B", "-c", ask], cwd=ROOT / "tests/lib") == b"0\n"


def test_a_client_of_a_forwarder_on_the_same_machine_is_told_the_forwarders_port(tmp_path):
    hold = ("import os, socket, sys; forwarder = socket.create_server(('127.0.0.1', 19092));"
            "forwarder.set_inheritable(True); os.execv(sys.argv[1], sys.argv[1:])")
    with dev_process([*loopback_namespace(), sys.executable, "-c", hold, *FLOTILLA], "--dir", "data",
                     "--bind", "0.0.0.0", "--advertise", "localhost:19092",
                     "--init", "kcat -b 127.0.0.1:9092 -L -m 120 > told", cwd=tmp_path) as dev:
        read_addresses(dev)
    assert "broker 1 at localhost:19092" in (tmp_path / "told").read_text()


def test_the_init_command_writes_although_the_advertised_name_does_not_work_yet(tmp_path):
    namespace = loopback_namespace()
    init = "flotilla topic create orders; echo seed | flotilla produce orders; flotilla consume orders > read"
    with dev_process([*namespace, *FLOTILLA], "--dir", "data", "--bind", "0.0.0.0", "--advertise", f"{FAR}:9092",
                     "--init", init, cwd=tmp_path) as dev:
        read_addresses(dev)
    assert (tmp_path / "read").read_text() == "seed\n"


def test_the_cli_works_although_the_advertised_port_exists_only_outside(tmp_path):
    with socket.socket() as published:
        published.bind(("127.0.0.1", 0))
        port = published.getsockname()[1]
        with dev_process(FLOTILLA, "--port", 0, "--dir", tmp_path, "--advertise", f"127.0.0.1:{port}") as dev:
            addresses = read_addresses(dev)
            assert_round_trip(FLOTILLA, addresses)
            status = subprocess.check_output([*FLOTILLA, "cluster", "status", "--json", "-c", addresses["controllers"]])
            with Connection(json.loads(status)["brokers"][0]["listeners"]["kafka"], 120) as connection:
                assert connection.ask("Metadata", 12, topics=[])["brokers"][0]["port"] == port


@pytest.mark.parametrize(("entry", "reason"), [
    ("10.0.0.0/8", "has no '='"),
    ("example.org=a:1", "is not an IP address"),
    ("10.0.0.0/8=a", "port"),
    ("10.0.0.0/8=0.0.0.0:1", "names a wildcard address"),
])
def test_an_invalid_entry_of_advertised_for_is_named(entry, reason):
    setting = f"listeners.kafka.advertised_for=::1=a:1,{entry}"
    done = subprocess.run([build_bin() / "flotilla-broker", "--print-config", "--set", setting],
                          capture_output=True, text=True, check=False)
    assert done.returncode == 2
    assert entry in done.stderr
    assert reason in done.stderr
