"""The console beyond 127.0.0.1, as in a container. 127.0.0.2 stands for the container's address."""

from types import SimpleNamespace
from urllib.parse import urlsplit

import pytest
from cluster import build_bin, free_ports
from servers.dev_cluster import assert_round_trip, dev_process, read_addresses
from web.console_client import ConsoleClient, http_request

FLOTILLA = [build_bin() / "flotilla"]


def client_of(address, host):
    client = ConsoleClient(SimpleNamespace(address=lambda _: address))
    client.headers = {"Host": host, "Origin": f"http://{host}"}
    return client


def test_dev_serves_everything_that_it_prints_on_the_bound_address(tmp_path):
    with dev_process(FLOTILLA, "--port", 0, "--dir", tmp_path, "--bind", "127.0.0.2") as dev:
        addresses = read_addresses(dev)
        for url in (urlsplit(addresses["console"]), urlsplit(addresses["metrics"])):
            assert url.hostname == "127.0.0.2"
            assert http_request(url.netloc, "GET", url.path).status == 200
        assert addresses["bootstrap"].startswith("127.0.0.2:")
        assert_round_trip(FLOTILLA, addresses)


def test_dev_on_all_addresses_still_requires_the_token_and_a_known_host(tmp_path):
    port = free_ports()
    words = ["--port", port, "--console-port", port + 1, "--bind", "0.0.0.0", "--advertise", f"box.invalid:{port}"]
    address, host = f"127.0.0.2:{port + 1}", f"box.invalid:{port + 1}"
    with dev_process(FLOTILLA, "--dir", tmp_path, *words) as dev:
        page, _, token = read_addresses(dev)["console"].partition("#token=")
        assert page == f"http://{host}/console/"
        assert client_of(address, "other.invalid").login(token=token).status == 403
        console = client_of(address, host)
        assert console.post("topic/list").status == 401
        assert console.login(token="wrong").status == 401
        assert console.login(token=token).status == 200
        assert console.post("topic/list").status == 200
        assert client_of(address, host).login(token=token).status == 401


def test_dev_keeps_the_console_hosts_of_the_controllers_file(tmp_path):
    config = tmp_path / "controller.yaml"
    config.write_text("console_hosts: box.invalid\n")
    words = ["--port", 0, "--bind", "0.0.0.0", "--controller-config", config]
    with dev_process(FLOTILLA, "--dir", tmp_path / "data", *words) as dev:
        page, _, token = read_addresses(dev)["console"].partition("#token=")
        assert client_of(urlsplit(page).netloc, "box.invalid").login(token=token).status == 200


@pytest.mark.parametrize(("settings", "reason"), [
    (["http_insecure=true"], "`authentication` is not set"),
    (["insecure=true", "authentication=SCRAM-SHA-256"], "`http_tls` is not set"),
])
def test_console_hosts_opens_no_console_without_insecure_or_for_cleartext_passwords(start_cluster, settings, reason):
    port = free_ports()
    cluster = start_cluster(brokers=0, port=port,
                            settings=[f"http=0.0.0.0:{port + 11}", "console_hosts=localhost", *settings])
    node = cluster["controller1"]
    assert http_request(node.address("http"), "GET", "/console/").status == 404
    assert reason in node.log.read_text()
