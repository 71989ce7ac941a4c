"""Sources whose certificates name another host, or come from one of the system's CAs."""

import subprocess

import pytest
from servers.mirrors import PATIENCE, SMALL, fill
from servers.secure_cluster import SecureCluster
from test_migrate import write_properties


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    with SecureCluster(tmp_path_factory.mktemp("source") / "cluster", settings=SMALL) as cluster:
        fill(cluster, "orders")
        yield cluster


@pytest.fixture
def misnamed(tmp_path):
    cluster = SecureCluster(tmp_path / "source", settings=SMALL)
    cluster.flotilla("cert", "issue", cluster.certs, "--broker", "1=elsewhere.example", "--renew", "--replace-hosts")
    with cluster:
        cluster.flotilla("topic", "create", "orders")
        yield cluster


def test_an_empty_endpoint_identification_skips_the_host_name_but_not_the_ca(misnamed, shared_cluster, tmp_path):
    source = misnamed

    def properties(**more):
        return write_properties(
            tmp_path / "client.properties", bootstrap_servers=source.bootstrap,
            security_protocol="SSL", ssl_certificate_location=source.admin / "cert.pem",
            ssl_key_location=source.admin / "key.pem", **{"ssl_ca_location": source.ca, **more})

    def migrate(**more):
        return shared_cluster.run("migrate", "--source-config", properties(**more), "--no-promote", "--no-acls",
                                  *PATIENCE)

    unchecked = {"ssl_endpoint_identification_algorithm": ""}
    assert "another host name" in migrate().stderr
    assert "not issued by a trusted CA" in migrate(**unchecked, ssl_ca_location=source.admin / "cert.pem").stderr
    done = migrate(**unchecked)
    assert (done.returncode, "turns off the check of host names" in done.stderr) == (0, True), done.stderr
    assert "orders" in shared_cluster.flotilla("topic", "list", "-F", properties(**unchecked))


def test_the_systems_cas_are_found_where_red_hat_keeps_them(source, shared_cluster):
    if subprocess.run(["unshare", "--mount", "true"], check=False).returncode != 0:
        pytest.skip("a mount namespace needs root")
    script = 'mount -t tmpfs none /etc && install -D "$0" /etc/pki/tls/certs/ca-bundle.crt && exec "$@"'
    done = subprocess.run(
        ["unshare", "--mount", "sh", "-c", script, source.ca, source.binary("flotilla"), "migrate", source.bootstrap,
         "--dry-run", "--no-acls", "--name", "red-hat", "--source-cert", source.admin / "cert.pem",
         "--source-key", source.admin / "key.pem", "-c", shared_cluster.controller_addresses],
        env={"PATH": "/usr/bin:/bin"}, capture_output=True, text=True, check=False)
    assert "to copy: topics 1" in done.stdout, done.stderr
