"""Follows the pages on setting up security and on rotating certificates."""

import shutil
import subprocess

import pytest
from cluster import build_bin, eventually
from manual.doc_pages import code_blocks
from manual.security_pages import SecurityPage
from servers.secure_cluster import SecureCluster, SteadyProducer


def test_setup_page(tmp_path):
    cluster = SecureCluster(tmp_path / "cluster")
    with SecurityPage("security", cluster, cluster.folder) as page:
        shutil.rmtree(cluster.certs)
        page.run("flotilla cert init")
        assert "/etc/flotilla/tls/key.pem" in (cluster.certs / "broker-3/tls.yaml").read_text()
        for role, text in zip(("controller", "broker"), code_blocks(page.path, "yaml"), strict=True):
            (tmp_path / "page.yaml").write_text(text.replace("/etc/flotilla/tls", f"{cluster.certs}/{role}-1"))
            subprocess.run(
                [build_bin() / f"flotilla-{role}", "--config", tmp_path / "page.yaml", "--check-config"], check=True
            )
        with cluster:
            assert "require" in page.run("flotilla cluster status")
            page.run("kcat")
            assert cluster.flotilla("consume", "orders", "--timeout", "100s") == "hello\n"


def install(cluster, node, files):
    for name, source in files.items():
        shutil.copy(source, node.certs / name)
    cluster.reload(node.name)


@pytest.mark.full
def test_rotation_page_under_load_fails_no_produce(tmp_path):
    with (
        SecureCluster(tmp_path / "cluster", 3, 3) as cluster,
        SecurityPage("rotate-certificates", cluster, cluster.folder) as page,
    ):
        cluster.create_client()
        cluster.flotilla("topic", "create", "orders", "--partitions", 3, "--wait", "--timeout", "100s")
        settings = dict(line.split("=", 1) for line in cluster.client_properties.read_text().splitlines())
        with SteadyProducer("renewal", "orders", settings) as producer:
            producer.wait_until_flowing()
            page.run("--renew")
            eventually(
                "broker1 notices the files", lambda: cluster.count_lines("broker1", "certificates loaded") >= 2, 120
            )
            page.run("cluster status")
            assert "disk sent for repair" in page.run("cert revoke")
            cluster.wait_line("broker2", 'TLS connection closed .*identity="broker 1".*revoked.*', 120)
            producer.wait_until_flowing()
            records = producer.finish()

        page.run("cert init new-certs")
        new, both = cluster.folder / "new-certs", cluster.folder / "both.pem"
        with SteadyProducer("replacement", "orders", {**settings, "ssl.ca.location": str(both)}) as producer:
            for node in cluster.nodes.values():
                install(cluster, node, {"ca.pem": both})
            for node in cluster.nodes.values():
                install(cluster, node, {name: new / node.certs.name / name for name in ("cert.pem", "key.pem")})
                producer.wait_until_flowing()
            for left, node in reversed(list(enumerate(cluster.nodes.values()))):
                install(cluster, node, {"ca.pem": new / "ca.pem"})
                page.run("--wait --check", times_left=left)
            cluster.wait_line("broker3", "TLS connection closed .*no longer trusted.*", 120)
            producer.wait_until_flowing()
            records += producer.finish()

        assert cluster.run("topic", "list", "--timeout", "1s").returncode != 0
        cluster.admin = new / "admin"
        assert sorted(cluster.flotilla("consume", "orders", "--timeout", "100s").splitlines()) == sorted(records)
