"""--check-config reads the files that a configuration names, as people save them."""

import base64
import json
import textwrap

import pytest
from access.pki import Certificate, write_secret
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.serialization import pkcs12
from test_cert_command import run

CA = Certificate("CN=CA", is_ca=True)
SERVER = Certificate("CN=server", CA, hosts=["127.0.0.1"])
OTHER = Certificate("CN=other", CA, hosts=["other.example"], days=3, key=SERVER.key)
LISTENER = ("listeners.kafka.tls.cert={cert}", "listeners.kafka.tls.key={key}")
HTTPS = ("http_tls=true", "http_cert={cert}", "http_key={key}")


def check(directory, settings, program="flotilla-broker", **contents):
    paths = {name: write_secret(directory / name, content) for name, content in contents.items()}
    return run(program, "--check-config", *(word for line in settings for word in ("--set", line.format(**paths))))


def key_as(key_format, encryption):
    return SERVER.key.private_bytes(serialization.Encoding.PEM, key_format, encryption)


SAVED_FORMS = {
    "indented": lambda pem: textwrap.indent(pem, "    "),
    "in YAML": lambda pem: "tls.crt: |\n" + textwrap.indent(pem, "\t"),
    "JSON string": json.dumps,
    "Java properties": lambda pem: "ssl.keystore.key=" + pem.replace("\n", " \\\n"),
    "one line": lambda pem: pem.replace("\n", " "),
    "joined without a line break": lambda pem: CA.pem.strip() + pem,
    "blank lines": lambda pem: pem.replace("\n", " \r\n\r\n"),
    "bag attributes": lambda pem: f"Bag Attributes\n    friendlyName: a\n------\n{pem}",
    "after a commented block": lambda pem: textwrap.indent(OTHER.pem, "# ") + pem,
    "UTF-16": lambda pem: pem.encode("utf-16"),
}


@pytest.mark.parametrize("form", SAVED_FORMS)
def test_certificate_and_key_are_read_however_they_were_saved(tmp_path, form):
    save = SAVED_FORMS[form]
    expiring_ca = Certificate("CN=CA", is_ca=True, days=3, key=CA.key)
    done = check(tmp_path, LISTENER + HTTPS, cert=save(SERVER.pem + expiring_ca.pem), key=save(SERVER.key_pem))
    assert done.returncode == 0, done.stderr
    assert [" expires at " in line for line in done.stderr.splitlines()] == [True, True]  # of the second block


KEYSTORE = pkcs12.serialize_key_and_certificates(
    b"a", SERVER.key, x509.load_der_x509_certificate(SERVER.der), None, serialization.BestAvailableEncryption(b"a")
)
PASSPHRASE = serialization.BestAvailableEncryption(b"a")
UNUSABLE_FILES = {
    "PKCS#12": {"cert": KEYSTORE},
    "PEM is required": {"key": KEYSTORE},
    "JKS": {"cert": bytes.fromhex("feedfeed0000000200000001")},
    "not DER": {"cert": SERVER.der},
    "no -----BEGIN line": {"cert": base64.b64encode(SERVER.pem.encode())},
    "PRIVATE KEY": {"cert": SERVER.key_pem, "key": SERVER.pem},
    "first block is a CERTIFICATE": {"key": SERVER.pem},
    "it is empty": {"key": ""},
    "begins at line 1 has no matching END": {"cert": SERVER.pem[:200] + "\n" + CA.pem},
    "has no BEGIN line": {"cert": SERVER.pem + CA.pem[1:]},
    "malformed certificate at line 2": {"cert": "\n" + SERVER.pem.replace("MII", "M!I", 1)},
    "does not belong": {"key": CA.key_pem},
    "passphrase": {"key": key_as(serialization.PrivateFormat.PKCS8, PASSPHRASE)},
    "decrypt it": {"key": key_as(serialization.PrivateFormat.TraditionalOpenSSL, PASSPHRASE)},
}


@pytest.mark.parametrize("settings", [LISTENER, HTTPS], ids=["listener", "https"])
@pytest.mark.parametrize("cause", UNUSABLE_FILES)
def test_unusable_file_fails_the_check_with_its_name_and_cause(tmp_path, settings, cause):
    done = check(tmp_path, settings, **{"cert": SERVER.pem, "key": SERVER.key_pem, **UNUSABLE_FILES[cause]})
    assert (done.returncode, done.stdout) == (1, "")
    assert cause in done.stderr
    assert str(tmp_path) in done.stderr


def test_expired_certificate_fails_the_check(tmp_path):
    expired = Certificate("CN=server", CA, hosts=["127.0.0.1"], days=-1)
    done = check(tmp_path, LISTENER, cert=expired.pem, key=expired.key_pem)
    assert (done.returncode, "expired at" in done.stderr) == (1, True)


def test_check_warns_of_a_missing_host_and_of_an_expiry_that_is_near(tmp_path):
    done = check(tmp_path, LISTENER + HTTPS, cert=OTHER.pem, key=OTHER.key_pem)
    assert done.returncode == 0
    assert "does not name the advertised host 127.0.0.1" in done.stderr
    assert "the listener certificate of kafka expires at" in done.stderr
    assert "the http certificate expires at" in done.stderr


def test_replaced_and_renewed_cas_of_a_bundle_cause_no_expiry_warning(tmp_path):
    settings = (*LISTENER, "listeners.kafka.authentication=mtls", "listeners.kafka.tls.client_ca={ca}")
    files = {"cert": SERVER.pem, "key": SERVER.key_pem}
    before_renewal = Certificate("CN=CA", is_ca=True, days=3, key=CA.key).pem
    expired = Certificate("CN=Old CA", is_ca=True, days=-1).pem
    assert check(tmp_path, settings, **files, ca=expired + before_renewal + CA.pem).stderr == ""
    assert "client_ca certificate of kafka expires" in check(tmp_path, settings, **files, ca=before_renewal).stderr
    assert "client_ca certificate of kafka expired" in check(tmp_path, settings, **files, ca=expired).stderr


@pytest.mark.parametrize(
    ("settings", "content", "cause"),
    [
        (["tls.ca={a}", "tls.cert={a}", "tls.key={a}"], SERVER.pem + SERVER.key_pem, "is not that of controller 1"),
        (["tls.ca={a}.absent", "tls.cert={a}", "tls.key={a}"], "", "a.absent does not exist"),
        (["http_token_file={a}"], "short", "at least 16 characters"),
        (["oauth.jwks={a}"], '{"jwks_uri": "https://127.0.0.1:1/keys"}', "discovery document"),
        (["oauth.jwks=https://127.0.0.1:1/keys", "oauth.jwks_ca={a}"], "text", "oauth.jwks_ca"),
    ],
    ids=["identity", "absent", "token", "key set", "key set CA"],
)
def test_check_reads_every_other_file_too(tmp_path, settings, content, cause):
    done = check(tmp_path, settings, "flotilla-controller", a=content)
    assert done.returncode == 1
    assert cause in done.stderr
