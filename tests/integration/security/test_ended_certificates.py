"""Revoked server certificates, and those of replaced machines."""

import hashlib
import shutil
import signal
import ssl

import pytest
from cluster import eventually
from servers.secure_cluster import SecureCluster


@pytest.fixture(autouse=True)
def own_home(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "home"))


def fingerprint_of(node):
    return hashlib.sha256(ssl.PEM_cert_to_DER_cert((node.certs / "cert.pem").read_text())).hexdigest()


def revoked(cluster):
    return {row["fingerprint"]: row["note"] for row in cluster.ask("cert", "revoked")}


def start_empty(cluster, node, *, renews):
    node.kill()
    shutil.rmtree(node.data)
    if renews:
        cluster.flotilla("cert", "issue", cluster.certs, "--renew", f"--{node.role}", node.number)
    node.start()


def test_the_cli_rejects_a_revoked_server_until_the_revocation_is_undone(tmp_path, monkeypatch):
    def as_colleague(*words):
        with monkeypatch.context() as patch:
            patch.setenv("XDG_CONFIG_HOME", str(tmp_path / "colleague"))
            return cluster.run(*words)

    def fails_as_revoked(*words):
        done = as_colleague(*words, "--timeout", "2s")
        return done.returncode != 0 and "is revoked" in done.stderr

    with SecureCluster(tmp_path / "cluster") as cluster:
        broker, controller = (cluster[name].certs / "cert.pem" for name in ("broker1", "controller1"))
        cluster.flotilla("cert", "revoke", broker)
        assert as_colleague("cert", "revoked").returncode == 0
        cluster["controller1"].stop()
        eventually("the stored list applies to a broker",
                   lambda: fails_as_revoked("group", "list", "--bootstrap", cluster.bootstrap), 60)
        cluster["controller1"].start()

        cluster.flotilla("cert", "revoke", "--undo", broker, "--timeout", "60s")
        cluster.flotilla("cert", "revoke", controller)
        eventually("the colleague learns of it", lambda: fails_as_revoked("topic", "list"), 60)

        cluster.flotilla("cert", "revoke", "--undo", controller)
        assert revoked(cluster) == {}


def test_a_directory_revokes_every_certificate_that_renewals_have_replaced(tmp_path):
    with SecureCluster(tmp_path / "cluster") as cluster:
        issued = [cluster.ask("cert", "issue", cluster.certs, "--for-user", "ann", "--renew")[0]["fingerprint"]
                  for _ in range(4)]
        assert cluster.run("cert", "revoke", cluster.certs).returncode == 2
        cluster.flotilla("cert", "revoke", cluster.certs / "user-ann/previous")
        assert set(revoked(cluster)) == set(issued[:3])
        cluster.flotilla("cert", "revoke", cluster.certs / "user-ann")
        assert set(revoked(cluster)) == set(issued)


def test_the_cli_learns_revocations_and_their_undoing_from_a_broker(tmp_path, monkeypatch):
    def known_to_colleague():
        with monkeypatch.context() as patch:
            patch.setenv("XDG_CONFIG_HOME", str(tmp_path / "colleague"))
            cluster.flotilla("group", "list", "--bootstrap", cluster.bootstrap)
        stored = tmp_path / "colleague/flotilla/revoked-certificates"
        return stored.exists() and bytes.fromhex(old) in stored.read_bytes()

    with SecureCluster(tmp_path / "cluster") as cluster:
        cluster.flotilla("cert", "issue", cluster.certs, "--for-user", "gone")
        cluster.flotilla("cert", "revoke", cluster.certs / "user-gone/cert.pem")
        (old,) = revoked(cluster)
        eventually("the colleague learns of it", known_to_colleague, 60)
        cluster.flotilla("cert", "revoke", "--undo", old)
        eventually("the colleague forgets it", lambda: not known_to_colleague(), 60)


def test_replacing_a_broker_revokes_its_certificate_only_if_the_new_machine_has_another(tmp_path):
    def replace(*, renews):
        start_empty(cluster, broker, renews=renews)
        eventually("it awaits replacement", lambda: cluster.ask("broker", "list")[2]["state"] == "held", 120)
        assert revoked(cluster) == {}
        cluster.flotilla("broker", "replace", 3, "--wait", "--timeout", "100s")
        broker.wait_ready(120)

    with SecureCluster(tmp_path / "cluster", brokers=3) as cluster:
        cluster.flotilla("topic", "create", "kept", "--place", "1,2,3", "--wait", "--timeout", "100s")
        broker = cluster["broker3"]
        old = fingerprint_of(broker)
        replace(renews=False)
        cluster["controller1"].stop()
        broker.kill()
        cluster["controller1"].start()  # it now knows the certificate only from its disk
        replace(renews=True)
        eventually("it is revoked", lambda: revoked(cluster) == {old: "broker 3 was replaced"}, 60)
        cluster.flotilla("cert", "revoke", "--undo", old)
        cluster.flotilla("topic", "create", "t", "--wait", "--timeout", "100s")
        assert revoked(cluster) == {}


@pytest.mark.ci
def test_replacing_a_controller_revokes_its_certificates_including_one_that_was_just_renewed(tmp_path):
    def have_seen(fingerprint):
        return all(bytes.fromhex(fingerprint) in (cluster[name].data / "peers").read_bytes()
                   for name in ("controller1", "controller2"))

    def reload_and_look(fingerprint):
        lost.signal(signal.SIGHUP)
        return have_seen(fingerprint)

    with SecureCluster(tmp_path / "cluster", controllers=3) as cluster:
        lost = cluster["controller3"]
        first = fingerprint_of(lost)
        eventually("its peers have seen it", lambda: have_seen(first), 60)
        cluster.flotilla("cert", "issue", cluster.certs, "--renew", "--controller", 3)
        renewed = fingerprint_of(lost)
        eventually("its peers have seen the renewal", lambda: reload_and_look(renewed), 120, pause=1)
        start_empty(cluster, lost, renews=True)
        cluster.flotilla("controller", "add", f"3@{lost.address('control')}", "--replaces", 3, "--wait",
                         "--timeout", "100s")
        eventually("both are revoked",
                   lambda: revoked(cluster) == dict.fromkeys((first, renewed), "controller 3 was replaced"), 60)
