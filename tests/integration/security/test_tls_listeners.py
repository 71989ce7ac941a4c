"""A listener with certificates from other CAs, beside the one that uses the cluster's."""

import contextlib
import ctypes
import socket
import ssl
import struct
import subprocess
import textwrap

import pytest
from access.pki import Certificate, write_secret
from cluster import HOST, eventually
from servers.secure_cluster import SecureCluster
from test_tls import describe_topic, metric, wait_disconnected, wait_for_metric, wait_for_status
from wire import Connection

ROOT = Certificate("CN=Public Root", is_ca=True)
INTERMEDIATE = Certificate("CN=Public R1", ROOT, is_ca=True)
SERVER = Certificate("CN=server", INTERMEDIATE, hosts=[HOST])
CLIENT_CA = Certificate("CN=Client CA", is_ca=True)
ALICE = Certificate("1.2.840.113549.1.9.1=a@b,CN=alice", CLIENT_CA)
FILES = {"cert": SERVER.pem + INTERMEDIATE.pem, "key": SERVER.key_pem, "client_ca": CLIENT_CA.pem}
TOPIC_AUTHORIZATION_FAILED = 29
DAY_S = 86400


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    secure = SecureCluster(tmp_path_factory.mktemp("listeners") / "cluster")
    secure.public = f"{HOST}:{secure['broker1'].port('kafka') + 50}"
    settings = [f"tls.{name}={write_secret(secure.folder / name, text)}" for name, text in FILES.items()]
    settings += [f"bind={secure.public}", "authentication=mtls,SCRAM-SHA-512"]
    secure.change(settings=["tls.principal=dn", *(f"brokers:listeners.public.{line}" for line in settings)])
    with secure:
        secure.flotilla("topic", "create", "t", "--wait", "--timeout", "100s")
        yield secure


@contextlib.contextmanager
def installed(cluster, outcome="certificates loaded", **files):
    for name, text in files.items():
        write_secret(cluster.folder / name, text)
    try:
        cluster.reload("broker1", outcome)
        yield
    finally:
        for name in files:
            write_secret(cluster.folder / name, FILES[name])
        cluster.reload("broker1")


def connect(cluster):
    """As alice, who trusts only the root."""
    context = ssl.create_default_context(cadata=ROOT.pem)
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # Python 3.13 would demand extensions that pki.py leaves out.
    context.load_cert_chain(write_secret(cluster.folder / "alice.pem", ALICE.pem + ALICE.key_pem))
    connection = Connection(cluster.public)
    connection.socket = context.wrap_socket(connection.socket, server_hostname=HOST)
    return connection


def test_subject_is_matched_in_the_spelling_of_kafka_and_in_the_former_one(cluster):
    rule = ("--operation", "describe", "--topic", "t")
    with connect(cluster) as alice:
        cluster.flotilla("acl", "add", "User:emailAddress=a@b,CN=alice", *rule)
        eventually("the former spelling allows", lambda: describe_topic(alice) == 0, 60)
        cluster.flotilla("acl", "add", "User:1.2.840.113549.1.9.1=#1603614062,CN=alice", "--deny", *rule)
        eventually("Kafka's spelling denies", lambda: describe_topic(alice) == TOPIC_AUTHORIZATION_FAILED, 60)


def test_certificate_request_names_the_cas_of_users_and_administrators(cluster):
    command = ["openssl", "s_client", "-connect", cluster.public]
    said = subprocess.run(command, input="", text=True, capture_output=True, timeout=60, check=False).stdout
    names = said.partition("Acceptable client certificate CA names\n")[2].replace(" = ", "=").splitlines()
    assert [name[:14] for name in names[:2]] == ["CN=Client CA", "CN=Flotilla CA"]


@pytest.mark.parametrize(
    "chain",
    [SERVER.pem + textwrap.indent(INTERMEDIATE.pem, "  "), ROOT.pem + INTERMEDIATE.pem + SERVER.pem],
    ids=["indented", "reversed"],
)
def test_whole_chain_is_served(cluster, chain):
    with installed(cluster, cert=chain), connect(cluster) as connection:
        assert connection.socket.getpeercert(binary_form=True) == SERVER.der


def test_connections_outlive_a_renewal_of_their_ca_but_not_a_new_key(cluster):
    renewed = Certificate("CN=Client CA", is_ca=True, days=900, key=CLIENT_CA.key)
    with connect(cluster) as alice, cluster.wire("broker1", certs=cluster.issue_user("bob")) as bob:
        describe_topic(alice)
        with installed(cluster, client_ca=renewed.pem):
            # The sweep that closes bob's connection has also looked at alice's.
            cluster.flotilla("cert", "revoke", cluster.certs / "user-bob/cert.pem")
            wait_disconnected(bob)
            describe_topic(alice)
        with installed(cluster, client_ca=Certificate("CN=Client CA", is_ca=True).pem):
            wait_disconnected(alice)


def test_renewal_without_the_advertised_host_is_not_loaded(cluster):
    mistyped = Certificate("CN=server", INTERMEDIATE, hosts=["typo.example"], key=SERVER.key)
    with installed(cluster, f"does not name the advertised host {HOST}", cert=mistyped.pem + INTERMEDIATE.pem):
        wait_for_metric(cluster, "tls_reload_failed", 1)
        with connect(cluster) as connection:
            assert connection.socket.getpeercert(binary_form=True) == SERVER.der


def test_expiry_of_an_intermediate_and_of_a_client_ca_is_reported(cluster):
    def days_left(certificate):
        labels = f'certificate="{certificate}",listener="public"'
        return round(metric(cluster, f"tls_certificate_expiry_seconds{{{labels}}}") / DAY_S)

    intermediate = Certificate("CN=Public R1", ROOT, is_ca=True, days=2, key=INTERMEDIATE.key)
    client_ca = Certificate("CN=Second CA", is_ca=True, days=5)
    with installed(cluster, cert=SERVER.pem + intermediate.pem, client_ca=CLIENT_CA.pem + client_ca.pem):
        eventually("the metrics show both", lambda: (days_left("listener"), days_left("client_ca")) == (2, 5), 60)
        wait_for_status(cluster, "certificate_expiring: a certificate of broker 1 expires at")


def test_status_warns_an_administrator_whose_own_certificate_expires(cluster):
    cluster.flotilla("cert", "issue", cluster.certs, "--admin", "temporary", "--days", 3)
    warning = "in this command's --certs or --ca expires at"
    assert warning in cluster.flotilla("cluster", "status", "--certs", cluster.certs / "admin-temporary")
    assert warning not in cluster.flotilla("cluster", "status")


def responds_after_key_updates(cluster, count):
    """Python's ssl module cannot ask for a key update."""
    libssl, pointer = ctypes.CDLL("libssl.so.3"), ctypes.c_void_p
    libssl.TLS_client_method.restype = libssl.SSL_CTX_new.restype = libssl.SSL_new.restype = pointer
    host, port = cluster.public.split(":")
    api_versions = struct.pack(">ihhih", 10, 18, 0, 1, 0)
    with socket.create_connection((host, int(port))) as sock:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", 60, 0))
        tls = pointer(libssl.SSL_new(pointer(libssl.SSL_CTX_new(pointer(libssl.TLS_client_method())))))
        libssl.SSL_set_fd(tls, sock.fileno())
        assert libssl.SSL_connect(tls) == 1
        for _ in range(count):
            libssl.SSL_key_update(tls, 1)
            libssl.SSL_do_handshake(tls)
        libssl.SSL_write(tls, api_versions, len(api_versions))
        has_response = libssl.SSL_read(tls, ctypes.create_string_buffer(4), 4) == 4
        libssl.ERR_clear_error()
        return has_response


def test_run_of_key_updates_is_served_and_an_excess_is_logged(cluster):
    assert responds_after_key_updates(cluster, 1000)
    assert not responds_after_key_updates(cluster, 2000)
    cluster.wait_line("broker1", ".*listener=public .*too many TLS key updates.*", 60)


def test_broker_starts_with_an_expired_listener_and_serves_the_others(cluster):
    expired = Certificate("CN=server", INTERMEDIATE, hosts=[HOST], days=-1, key=SERVER.key)
    broker = cluster["broker1"]
    broker.stop()
    write_secret(cluster.folder / "cert", expired.pem + INTERMEDIATE.pem)
    broker.start()
    broker.wait_ready(120)
    cluster.wait_line("broker1", "certificate will be rejected by peers listener=public .*expired at.*", 60)
    cluster.flotilla("produce", "t", "--bootstrap", cluster.bootstrap, "--timeout", "100s", stdin="x\n")
    with pytest.raises(ssl.SSLCertVerificationError, match="expired"):
        connect(cluster)
    wait_for_status(cluster, "certificate_expired")
    status = cluster.flotilla("cluster", "status", "--listener", "public")
    first = status.split("\n\n")[1]
    assert first.startswith("error certificate_expired: a certificate of broker 1 ")
    assert "  effect  broker 1 cannot be reached on listener public: " in first
    assert "listener_unreachable" not in status and "firewall" not in status
    status = cluster.flotilla("cluster", "status", "--listener", "public", "--all")
    assert "renew the certificate of broker 1" in status and "firewall" not in status
    with installed(cluster, cert=FILES["cert"]), connect(cluster) as alice:
        describe_topic(alice)
