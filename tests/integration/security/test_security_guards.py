"""Unusual input and reloads that must not weaken or stop a secure cluster."""

import shutil
import ssl
import struct

import pytest
from cluster import eventually
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.utils import decode_dss_signature, encode_dss_signature
from cryptography.hazmat.primitives.serialization import Encoding
from servers.secure_cluster import SecureCluster
from wire import Closed

DISCONNECTED = (Closed, ssl.SSLError, ConnectionError)
P256_ORDER = 0xFFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with SecureCluster(tmp_path_factory.mktemp("guards") / "cluster") as secure:
        yield secure


def is_served(cluster, certs):
    try:
        with cluster.wire("broker1", certs=certs) as connection:
            connection.ask("Metadata", 8, topics=[])
    except DISCONNECTED:
        return False
    return True


def with_other_signature(certs, directory):
    """Copies a certificate directory, with the ECDSA signature (r, s) replaced by the equally valid (r, -s)."""
    certificate = x509.load_pem_x509_certificate((certs / "cert.pem").read_bytes())
    r, s = decode_dss_signature(certificate.signature)
    signature = encode_dss_signature(r, P256_ORDER - s)
    content = certificate.public_bytes(Encoding.DER)[4 : -len(certificate.signature) - 3]
    content += bytes([0x03, len(signature) + 1, 0]) + signature
    shutil.copytree(certs, directory)
    der = b"\x30\x82" + struct.pack(">H", len(content)) + content
    (directory / "cert.pem").write_text(ssl.DER_cert_to_PEM_cert(der))
    return directory


def test_revocation_covers_both_forms_of_an_ecdsa_signature(cluster, tmp_path):
    original = cluster.issue_user("alice")
    other = with_other_signature(original, tmp_path / "other")
    assert is_served(cluster, other)
    with cluster.wire("broker1", certs=other) as established:
        established.ask("Metadata", 8, topics=[])
        cluster.flotilla("cert", "revoke", original / "cert.pem")
        eventually("the original is rejected", lambda: not is_served(cluster, original), 60)
        assert not is_served(cluster, other)
        with pytest.raises(DISCONNECTED):
            established.receive()
    assert is_served(cluster, cluster.issue_user("bob"))


def test_bare_sasl_token_before_the_previous_response_closes_only_its_connection(cluster):
    with cluster.wire("broker1", certs=cluster.admin) as connection:
        assert connection.ask("SaslHandshake", 0, mechanism="PLAIN")["error_code"] == 0
        connection.send_raw(struct.pack(">ii", 0, 0))  # two empty tokens
        with pytest.raises(DISCONNECTED):
            connection.receive()
    cluster.wait_line("broker1", ".*a SASL token came before the response to the previous one.*", 60)
    assert is_served(cluster, cluster.admin)


@pytest.mark.parametrize("certs", [None, "admin"])
def test_control_listener_of_a_broker_limits_callers_without_a_node_certificate(cluster, certs):
    line = "frame length 65537 is outside the range"
    before = cluster.count_lines("broker1", line)
    with cluster.wire("broker1", "control", certs=certs and cluster.certs / certs) as connection:
        connection.send_raw(struct.pack(">i", (64 << 10) + 1))
        with pytest.raises(DISCONNECTED):
            connection.receive()
    eventually("the frame is rejected for its length", lambda: cluster.count_lines("broker1", line) > before, 60)
