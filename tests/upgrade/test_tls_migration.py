"""Moves a plaintext cluster of the release to TLS and ACLs under load, as docs/operations/migrate-to-tls.md says."""

import re
import signal

import pytest
import release
from cluster import HOST, TestCluster, build_bin, eventually
from manual.doc_pages import code_blocks
from manual.security_pages import SecurityPage
from servers.secure_cluster import SecureCluster, SteadyProducer

pytestmark = pytest.mark.full

PATIENCE_S = 120


def secure_address(broker):
    return f"{HOST}:{broker.port('kafka') + 50}"


def edit_configuration(node, edit):
    text = edit(node.configuration())
    node.configuration = lambda: text
    node.write_configuration()


def add_lines_of_the_page(node, page):
    for_nodes, for_brokers = code_blocks(page.path, "yaml")
    lines = for_nodes.replace("/etc/flotilla/tls", str(node.certs)).replace("/var/log/flotilla", str(node.folder))
    if node.role == "broker":
        lines += re.sub(r"\S+:9094", secure_address(node), for_brokers)
    edit_configuration(node, lambda text: text + lines)


def security(cluster, key):
    """The values that the six nodes report, as a set."""
    processes = cluster.ask("cluster", "status", "--certs", cluster.certs / "admin")["security"]
    return {process[key] for process in processes} if len(processes) == 6 else None


def reload_all(cluster, producer, old, new, key):
    for node in cluster.nodes.values():
        edit_configuration(node, lambda text: text.replace(old, new))
        node.signal(signal.SIGHUP)
        producer.wait_until_flowing()
    eventually(f"all nodes report {new}", lambda: security(cluster, key) == {new.split()[-1]}, PATIENCE_S)


def restart(node):
    node.stop()
    node.start()
    node.wait_ready(PATIENCE_S)


def test_release_cluster_moves_to_tls_and_acls_without_a_failed_produce(tmp_path):
    with (
        TestCluster(tmp_path / "cluster", binaries=release.binaries()) as cluster,
        SecurityPage("migrate-to-tls", cluster, cluster.folder) as page,
    ):
        cluster.flotilla("topic", "create", "orders", "--partitions", 3, "--wait", "--timeout", "100s")
        cluster.change(binaries=build_bin())
        page.run("cert init")

        with SteadyProducer("plaintext", "orders", {"bootstrap.servers": cluster.bootstrap}) as old_client:
            for number, node in enumerate(cluster.nodes.values(), 1):
                add_lines_of_the_page(node, page)
                restart(node)
                page.run("--wait --check", times_left=6 - number)
                old_client.wait_until_flowing()

            reload_all(cluster, old_client, "cluster: accept", "cluster: dial", "tls_cluster")
            eventually("no plaintext link is left", lambda: security(cluster, "plaintext_links") == {0}, PATIENCE_S)
            assert "PLAINTEXT LINKS" in page.run("cluster status")
            reload_all(cluster, old_client, "cluster: dial", "cluster: require", "tls_cluster")
            assert cluster.run("topic", "list", "--timeout", "1s").returncode != 0
            as_admin = ("--certs", cluster.certs / "admin")
            eventually("can finalize", lambda: cluster.ask("cluster", "upgrade", *as_admin)["can_finalize"], PATIENCE_S)
            cluster.flotilla("cluster", "upgrade", "--finalize", *as_admin)
            page.run("acl add")
            old_client.wait_until_flowing()
            records = old_client.finish()

        audit_logs = [broker.folder / "audit.log" for broker in cluster.brokers()]
        eventually(
            "an audited denial", lambda: any("User:ANONYMOUS" in log.read_text() for log in audit_logs), PATIENCE_S
        )
        password = "the password of the service"
        cluster.flotilla("user", "create", "orders-service", *as_admin, stdin=password)
        settings = {
            "bootstrap.servers": ",".join(map(secure_address, cluster.brokers())),
            "ssl.ca.location": str(cluster.certs / "ca.pem"),
            **SecureCluster.sasl("orders-service", password),
        }
        with SteadyProducer("secure", "orders", settings) as new_client:
            eventually("no plaintext client is left", lambda: security(cluster, "plaintext_clients") == {0}, PATIENCE_S)
            reload_all(cluster, new_client, "authorization: audit", "authorization: enforce", "authorization")
            for number, broker in enumerate(cluster.brokers(), 1):
                edit_configuration(broker, lambda text: re.sub(r"  kafka:\n(    .*\n)+", "", text))
                restart(broker)
                page.run("--wait --check", times_left=3 - number)
                new_client.wait_until_flowing()
            records += new_client.finish()

        assert sorted(cluster.flotilla("consume", "orders", "--timeout", "100s", *as_admin).splitlines()) == sorted(
            records
        )
