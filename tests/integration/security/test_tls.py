"""TLS on a running cluster: clients, the checks between nodes, revocation and reloads."""

import contextlib
import socket
import ssl
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster import HOST, ROOT, build_bin, eventually, free_ports
from servers.secure_cluster import SecureCluster
from wire import Closed, Connection

DISCONNECTED = (Closed, ssl.SSLError, ConnectionError)
TOPIC_AUTHORIZATION_FAILED = 29


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    secure = SecureCluster(tmp_path_factory.mktemp("tls") / "cluster")
    secure.plain_port = secure["broker1"].port("kafka") + 50
    secure.change(settings=[f"brokers:listeners.plain.bind={HOST}:{secure.plain_port}"])
    with secure:
        secure.flotilla("topic", "create", "t", "--wait", "--timeout", "100s")
        yield secure


@pytest.fixture(scope="module")
def foreign(cluster, tmp_path_factory):
    """The certificates of another cluster."""
    directory = tmp_path_factory.mktemp("foreign") / "certs"
    cluster.flotilla("cert", "init", directory, "--broker", f"1={HOST}")
    return directory


def metric(cluster, name, node="broker1"):
    return eventually("metrics", lambda: cluster.metrics(node))[name]


def wait_for_metric(cluster, name, value, node="broker1"):
    eventually(f"{name} is {value}", lambda: metric(cluster, name, node) == value, 60)


def describe_topic(connection):
    return connection.ask("Metadata", 8, topics=[{"name": "t"}])["topics"][0]["error_code"]


def wait_disconnected(connection):
    def is_disconnected():
        try:
            describe_topic(connection)
        except DISCONNECTED:
            return True
        return False

    # OpenSSL answers the EOF with an alert. Python 3.13 leaves that write's EPIPE in the thread's error queue, and
    # raises it at the next read of another connection.
    with ThreadPoolExecutor(1) as pool:
        pool.submit(eventually, "the broker closes the connection", is_disconnected, 60).result()


@contextlib.contextmanager
def configured(cluster, name, lines, outcome="certificates loaded"):
    """Reloads a node with more lines in its configuration file, and again without them."""
    path = cluster[name].config
    original = path.read_text()
    path.write_text(f"{original}{lines}\n")
    try:
        cluster.reload(name, outcome)
        yield
    finally:
        path.write_text(original)
        cluster.reload(name)


# ---- clients ----


def test_plaintext_client_of_a_tls_listener_gets_an_alert_and_one_log_line(cluster):
    with Connection(cluster.bootstrap) as connection:
        connection.tell("ApiVersions", 0)
        assert connection.socket.recv(2) == b"\x15\x03"
        peer = f"peer={HOST}:{connection.socket.getsockname()[1]} "
    cluster.wait_line("broker1", f"TLS handshake failed listener=kafka {peer}.*the client speaks plaintext.*", 60)
    assert cluster.count_lines("broker1", peer) == 1
    wait_for_metric(cluster, 'tls_handshakes_total{listener="kafka",result="plaintext"}', 1)


def test_tls_client_of_a_plaintext_listener_gets_one_log_line(cluster):
    sock = socket.create_connection((HOST, cluster.plain_port), timeout=60)
    peer = f"peer={HOST}:{sock.getsockname()[1]} "
    with pytest.raises(DISCONNECTED):
        cluster.ssl_context().wrap_socket(sock, server_hostname=HOST)
    cluster.wait_line("broker1", f".*listener=plain {peer}.*TLS hello.*", 60)
    assert cluster.count_lines("broker1", peer) == 1


def handshake(cluster, version, ciphers=None):
    context = cluster.ssl_context()
    context.maximum_version = version
    if ciphers:
        context.set_ciphers(ciphers)
    sock = socket.create_connection((HOST, cluster["broker1"].port("kafka")), timeout=60)
    with context.wrap_socket(sock, server_hostname=HOST) as tls:
        return tls.cipher()[0], tls.session.has_ticket


def test_listener_prefers_aes_128_gcm_and_rejects_cbc(cluster):
    assert handshake(cluster, ssl.TLSVersion.TLSv1_3)[0] == "TLS_AES_128_GCM_SHA256"
    assert handshake(cluster, ssl.TLSVersion.TLSv1_2) == ("ECDHE-ECDSA-AES128-GCM-SHA256", False)
    with pytest.raises(DISCONNECTED):
        handshake(cluster, ssl.TLSVersion.TLSv1_2, "ECDHE-ECDSA-AES128-SHA256")


def test_certificate_user_is_subject_to_acls_until_it_is_revoked(cluster):
    alice = cluster.issue_user("alice")
    with cluster.wire("broker1", certs=alice) as connection:
        assert describe_topic(connection) == TOPIC_AUTHORIZATION_FAILED
        cluster.flotilla("acl", "add", "alice", "--producer", "--topic", "t")
        eventually("the ACL applies", lambda: describe_topic(connection) == 0, 60)
        fingerprint = cluster.ask("cert", "revoke", alice / "cert.pem")["fingerprint"]
        wait_disconnected(connection)
    with pytest.raises(DISCONNECTED), cluster.wire("broker1", certs=alice) as connection:
        describe_topic(connection)
    assert cluster.run("topic", "list", "--certs", alice, "--timeout", "1s").returncode != 0
    (revoked,) = cluster.ask("cert", "revoked")
    assert (revoked["fingerprint"], revoked["note"], revoked["revoked_by"]) == (
        fingerprint,
        "User:alice",
        "Admin:admin",
    )

    cluster.flotilla("cert", "revoke", "--undo", fingerprint)
    eventually(
        "alice may write",
        lambda: cluster.flotilla("produce", "t", "--certs", alice, "--bootstrap", cluster.bootstrap, stdin="x\n"),
        100,
    )


def test_large_records_pass_through_tls_unchanged(cluster):
    records = "".join(f"{size} {'x' * size}\n" for size in (1, 16383, 16384, 16385, 900000))
    cluster.flotilla("topic", "create", "large", "--wait", "--timeout", "100s")
    cluster.flotilla("produce", "large", "--timeout", "100s", stdin=records)
    assert cluster.flotilla("consume", "large", "--timeout", "100s") == records


def test_cli_explains_a_missing_or_foreign_certificate(cluster, foreign):
    def says(text, *words):
        eventually(text, lambda: text in cluster.run("topic", "list", "--timeout", "1s", *words).stderr, 100)

    says("the peer requires TLS, but this connection is plaintext; use --certs", "--certs", "")
    says("was not issued by a trusted CA", "--certs", foreign / "admin")
    says("absent/ca.pem does not exist", "--certs", "absent")


# ---- the three checks ----


def hello_as_broker(cluster, node_id, **connection_options):
    with cluster.wire("broker1", "control", **connection_options) as connection:
        me = {"node_id": node_id, "role": 2, "boot": 1, "version_min": 1, "version_max": 1}
        me["feature_level_max"] = cluster.cluster_status()["feature_level"]
        return connection.ask("Hello", 0, me=me)


@pytest.mark.parametrize(
    ("check", "node_id", "certs", "source", "reason"),
    [
        ("address", 1, "broker-1", "127.0.0.9", "the address is neither in `allow`"),
        ("certificate", 1, "admin", None, "the connection has no node certificate"),
        ("certificate", 1, None, None, "the connection has no node certificate"),
        ("id", 2, "broker-1", None, "its certificate is that of broker 1, but its Hello names another node"),
    ],
)
def test_each_check_failed_alone_is_refused_logged_and_counted(cluster, check, node_id, certs, source, reason):
    name = f'node_check_failures_total{{check="{check}"}}'
    before = metric(cluster, name)
    response = hello_as_broker(cluster, node_id, certs=certs and cluster.certs / certs, source=source)
    assert response["error_code"] != 0
    assert reason in response["error_message"]
    assert response["me"]["node_id"] == -1
    cluster.wait_line("broker1", f"Hello from .* refused: .*{reason}.*", 60)
    wait_for_metric(cluster, name, before + 1)


def test_node_certificate_of_another_cluster_fails_the_certificate_check(cluster, foreign):
    name = 'node_check_failures_total{check="certificate"}'
    before = metric(cluster, name)
    with pytest.raises(DISCONNECTED):
        hello_as_broker(cluster, 1, certs=foreign / "broker-1")
    cluster.wait_line("broker1", "TLS handshake failed listener=control .*not issued by a trusted CA.*", 60)
    wait_for_metric(cluster, name, before + 1)


# ---- reloads ----


def served_certificate(cluster):
    with cluster.connect("broker1") as sock:
        return sock.getpeercert(binary_form=True)


def wait_for_status(cluster, text):
    eventually(f"the status says: {text}", lambda: text in cluster.flotilla("cluster", "status"), 60)


def test_renewed_certificate_serves_new_connections_and_shows_its_expiry(cluster):
    old = served_certificate(cluster)
    with cluster.wire("broker1", certs=cluster.admin) as connection:
        cluster.flotilla("cert", "issue", cluster.certs, "--renew", "--broker", f"1={HOST}", "--days", 10)
        cluster.reload("broker1")
        assert served_certificate(cluster) != old
        assert describe_topic(connection) == 0
    expiry = 'tls_certificate_expiry_seconds{certificate="node",listener=""}'
    eventually("the metric shows ten days", lambda: 9 * 86400 < metric(cluster, expiry) <= 10 * 86400, 60)
    wait_for_status(cluster, "certificate_expiring: a certificate of broker 1 expires at")
    wait_for_status(cluster, f"renew the one in {cluster.certs}")


def test_failed_reload_keeps_the_old_certificate_and_says_why(cluster):
    old = served_certificate(cluster)
    key = cluster.admin / "key.pem"
    lines = f"listeners.kafka.tls: {{cert: {cluster['broker1'].certs / 'cert.pem'}, key: {key}}}"
    with configured(cluster, "broker1", lines, f"the key in {key} does not belong to the certificate"):
        assert served_certificate(cluster) == old
        wait_for_metric(cluster, "tls_reload_failed", 1)
        wait_for_status(cluster, "certificate_unusable: broker 1 cannot load its certificate files or http_token_file")
    wait_for_metric(cluster, "tls_reload_failed", 0)


def test_invalid_configuration_is_logged_and_changes_nothing(cluster):
    with configured(cluster, "controller1", "authorization: off\nallow: [nonsense]"):
        cluster.wait_line("controller1", "configuration reload failed.*allow: 'nonsense'.*", 60)
        wait_for_metric(cluster, "config_reload_failures_total", 1, "controller1")
        assert {process["authorization"] for process in cluster.cluster_status()["security"]} == {"enforce"}
        wait_for_status(cluster, "config_not_applied: controller 1 keeps its previous options")
        assert "did not reload everything: its configuration is invalid" in cluster.flotilla("cluster", "events")
    eventually("the problem ends", lambda: "config_not_applied" not in cluster.flotilla("cluster", "status"))


def test_reload_names_an_option_that_needs_a_restart(cluster):
    assert cluster.count_lines("broker1", "only after a restart") == 0
    with configured(cluster, "broker1", "rack: a"):
        cluster.wait_line("broker1", "a changed option takes effect only after a restart key=rack", 60)
        wait_for_status(cluster, "config_not_applied: broker 1 applies its changes of rack only at a restart")
    eventually("the problem ends", lambda: "config_not_applied" not in cluster.flotilla("cluster", "status"))


def test_reload_appoints_and_demotes_a_super_user(cluster):
    path = cluster["broker1"].config
    original = path.read_text()
    with cluster.wire("broker1", certs=cluster.issue_user("root")) as root:
        for text, error in ((original.replace("super_users: [", "super_users: [User:root, "), 0),
                            (original, TOPIC_AUTHORIZATION_FAILED)):
            path.write_text(text)
            cluster.reload("broker1")
            eventually(f"it gets error {error}", lambda error=error: describe_topic(root) == error, 60)


def test_reload_applies_allow_and_deny_principals_but_no_laxer_mode(cluster):
    def refusal():
        return hello_as_broker(cluster, 2, certs=cluster["broker1"].certs, source="127.0.0.9")["error_message"]

    with cluster.wire("broker1", certs=cluster.issue_user("bob")) as bob:
        with configured(cluster, "broker1", "allow: [127.0.0.9]\nauthorization: audit"):
            assert "its certificate is that of broker 1" in refusal()
            cluster.wait_line("broker1", "the cluster's stricter mode overrides the option.*", 60)
            assert describe_topic(bob) == TOPIC_AUTHORIZATION_FAILED
        assert "the address is neither" in refusal()
        with configured(cluster, "broker1", "deny_principals: [User:bob]"):
            wait_disconnected(bob)


def test_reload_reopens_the_audit_file(cluster):
    audit = cluster["broker1"].folder / "audit.log"
    audit.rename(audit.with_suffix(".1"))
    cluster.reload("broker1")
    with cluster.wire("broker1", certs=cluster.issue_user("carol")) as carol:
        describe_topic(carol)
    eventually("the new file has the event", lambda: "User:carol" in audit.read_text(), 60)


# ---- the examples ----


def test_local_cluster_secure_writes_client_properties_that_kcat_can_use(tmp_path):
    script = [sys.executable, ROOT / "examples/local-cluster", "--dir", tmp_path / "c"]
    kcat = ["kcat", "-F", tmp_path / "c/client.properties", "-t", "t"]
    try:
        subprocess.run(
            [
                *script,
                "up",
                "--secure",
                "--set",
                "brokers:http_tls=true",
                "--controllers",
                "1",
                "--brokers",
                "1",
                "--port",
                str(free_ports()),
                "--binaries",
                build_bin(),
                "--timeout",
                "200",
            ],
            check=True,
        )
        subprocess.run([*kcat, "-P"], input=b"hello\n", timeout=200, check=True)
        assert (
            subprocess.run([*kcat, "-C", "-c", "1"], stdout=subprocess.PIPE, timeout=200, check=True).stdout
            == b"hello\n"
        )
        assert (tmp_path / "c/client.properties").stat().st_mode & 0o077 == 0
    finally:
        subprocess.run([*script, "down", "--wipe"], check=True)
    assert not (tmp_path / "c").exists()


@pytest.mark.full
def test_quickstart_secure_enforces_acls_and_requires_tls(tmp_path):
    script = [ROOT / "examples/quickstart", "--secure", "--dir", tmp_path / "c"]
    try:
        output = subprocess.run(
            [*script, "--port", str(free_ports()), "--binaries", build_bin()],
            text=True,
            stdout=subprocess.PIPE,
            timeout=600,
            check=True,
        ).stdout
    finally:
        subprocess.run([*script, "--down"], check=True)
    assert "10000 of 10000" in output
    assert output.count("require     enforce") == 6
    assert f"kcat -F {tmp_path}/c/client.properties" in output
