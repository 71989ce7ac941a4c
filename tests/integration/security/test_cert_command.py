"""flotilla cert init and issue, and what a node says about unusable files when it starts."""

import ipaddress
import json
import os
import subprocess

import pytest
from cluster import build_bin
from cryptography import x509
from cryptography.x509.oid import ExtendedKeyUsageOID

NODES = ["--controller", "1=c1.example", "--broker", "1=b1.example,10.0.0.5,fd00::5"]
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("FLOTILLA_")}


def run(program, *words):
    return subprocess.run(
        [build_bin() / program, *map(str, words)],
        env=ENVIRONMENT,
        text=True,
        capture_output=True,
        timeout=120,
        check=False,
    )


def cert(*words):
    return run("flotilla", "cert", *words)


def load(path):
    return x509.load_pem_x509_certificate(path.read_bytes())


def contents(directory):
    return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}


@pytest.fixture
def certs(tmp_path):
    assert cert("init", tmp_path / "certs", *NODES).returncode == 0
    return tmp_path / "certs"


def test_init_writes_node_certificates_with_identity_hosts_and_both_usages(certs):
    broker = load(certs / "broker-1/cert.pem")
    names = broker.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert names.get_values_for_type(x509.UniformResourceIdentifier) == ["spiffe://flotilla/broker/1"]
    assert names.get_values_for_type(x509.DNSName) == ["b1.example"]
    assert names.get_values_for_type(x509.IPAddress) == [ipaddress.ip_address(a) for a in ("10.0.0.5", "fd00::5")]
    usages = broker.extensions.get_extension_for_class(x509.ExtendedKeyUsage).value
    assert set(usages) == {ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH}
    assert broker.public_key().curve.name == "secp256r1"
    assert (broker.not_valid_after_utc - broker.not_valid_before_utc).days == 730
    assert sorted(path.name for path in (certs / "broker-1").iterdir()) == ["ca.pem", "cert.pem", "key.pem", "tls.yaml"]
    assert {path.stat().st_mode & 0o777 for path in certs.rglob("*key.pem")} == {0o600}
    assert run("flotilla-broker", "--config", certs / "broker-1/tls.yaml", "--check-config").returncode == 0


def test_nothing_is_overwritten_without_renew(certs):
    before = contents(certs)
    assert cert("init", certs, "--broker", "2=b2").returncode == 5
    assert cert("issue", certs, "--broker", "2=b2", "--broker", "1=b1").returncode == 5
    assert contents(certs) == before

    (row,) = json.loads(cert("issue", certs, "--renew", "--broker", "1=b1", "-o", "json").stdout)
    assert row["identity"] == "broker 1"
    assert (certs / "broker-1/previous-cert.pem").read_bytes() == before[certs / "broker-1/cert.pem"]
    assert (certs / "broker-1/key.pem").read_bytes() != before[certs / "broker-1/key.pem"]


def hosts_of(path):
    names = load(path).extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    return {str(name.value) for name in names if not isinstance(name, x509.UniformResourceIdentifier)}


def test_last_dot_is_dropped_and_a_wildcard_is_accepted(certs):
    assert cert("issue", certs, "--broker", "2=b2.example.,*.kafka.example").returncode == 0
    assert hosts_of(certs / "broker-2/cert.pem") == {"b2.example", "*.kafka.example"}


def test_renewal_keeps_the_hosts_unless_they_are_replaced(certs):
    def renew(*words):
        assert cert("issue", certs, "--renew", *words).returncode == 0
        return hosts_of(certs / "broker-1/cert.pem")

    assert renew("--broker", "1=new.example") == {"new.example", "b1.example", "10.0.0.5", "fd00::5"}
    assert renew("--broker", "1") == {"new.example", "b1.example", "10.0.0.5", "fd00::5"}
    assert renew("--broker", "1=b1.example", "--replace-hosts") == {"b1.example"}
    assert "has no hosts to keep" in cert("issue", certs, "--renew", "--broker", "7").stderr


@pytest.mark.parametrize(
    "words",
    [
        ["--broker", "b1"],
        ["--broker", "1="],
        ["--broker", "1=b1:9092"],
        ["--broker", "4294967297=b1"],
        ["--broker", "1=a b"],
        ["--broker", "1=a", "--broker", "1=b"],
        ["--broker", "1"],
        ["--broker", "1=*.example"],
        ["--broker", "1=b*.kafka.example"],
        ["--for-user", "ANONYMOUS"],
        ["--for-user", "../alice"],
        ["--admin", "a/b"],
        ["--user", "alice"],
    ],
)
def test_invalid_identity_is_a_usage_error_and_writes_nothing(tmp_path, words):
    done = cert("init", tmp_path / "certs", *words)
    assert (done.returncode, words[0] in done.stderr) == (2, True)
    assert not (tmp_path / "certs").exists()


def start_broker(certs, *settings):
    words = [word for setting in (f"data={certs.parent / 'data'}", *settings) for word in ("--set", setting)]
    done = run("flotilla-broker", "--config", certs / "broker-1/tls.yaml", *words)
    assert done.returncode == 1
    assert not (certs.parent / "data").exists()
    return done.stderr


def test_node_does_not_start_with_a_world_readable_key(certs):
    (certs / "broker-1/key.pem").chmod(0o644)
    assert f"{certs}/broker-1/key.pem holds a secret, but every user can read it" in start_broker(certs)


def test_node_does_not_start_with_the_certificate_of_another_node(certs):
    assert f"{certs}/broker-1/cert.pem is not that of broker 2" in start_broker(certs, "node_id=2")
