"""SASL over TLS, the audit log and the CLI's login, on real processes."""

import base64
import contextlib
import hmac
import json
import os
import signal
import subprocess
import time

import confluent_kafka
import jwt
import kafka
import pytest
from cluster import HOST, TestCluster, build_bin, eventually, let_http_cache_expire
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec
from kafka.net.sasl.oauth import AbstractTokenProvider
from manual.doc_pages import code_blocks
from servers.identity_provider import IdentityProvider, OAuthCluster, public_jwk
from test_manual import Page
from wire import Closed, Connection

PASSWORD = "planted password é,="
MECHANISMS = ("SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN", "OAUTHBEARER")
SASL_AUTHENTICATION_FAILED = 58


@pytest.fixture(scope="module")
def provider(tmp_path_factory):
    with IdentityProvider(tmp_path_factory.mktemp("provider")) as running:
        yield running


@contextlib.contextmanager
def cluster_with_alice(folder, provider):
    with OAuthCluster(folder, provider, settings=["log_level=debug"]) as running:
        running.flotilla("topic", "create", "t", "--wait")
        running.flotilla("acl", "add", "User:*", "--producer", "--topic", "t")
        create_user(running, "alice")
        yield running


@pytest.fixture(scope="module")
def cluster(tmp_path_factory, provider):
    with cluster_with_alice(tmp_path_factory.mktemp("authentication") / "cluster", provider) as running:
        yield running


def create_user(cluster, name):
    cluster.flotilla("user", "create", name, stdin=PASSWORD + "\n")
    eventually(f"the broker knows {name}", lambda: outcome(cluster, *plain(name)) == 0, 60)


def plain(user, password=PASSWORD):
    return "PLAIN", f"\0{user}\0{password}".encode()


def bearer(token):
    return "OAUTHBEARER", f"n,,\1auth=Bearer {token}\1\1".encode()


@contextlib.contextmanager
def session(cluster, mechanism, message):
    """Yields the connection and the response to the login."""
    with Connection(cluster.bootstrap) as connection:
        connection.socket = cluster.ssl_context().wrap_socket(connection.socket, server_hostname=HOST)
        assert connection.ask("SaslHandshake", 1, mechanism=mechanism)["error_code"] == 0
        yield connection, connection.ask("SaslAuthenticate", 2, auth_bytes=message)


def outcome(cluster, mechanism, message):
    """The error code of a login, or None if the broker closes the connection instead."""
    with contextlib.suppress(Closed, OSError), session(cluster, mechanism, message) as (_, response):
        return response["error_code"]
    return None


def audit_events(cluster, node, **wanted):
    lines = (cluster[node].folder / "audit.log").read_text().split("\n")[:-1]
    return [event for event in map(json.loads, lines) if wanted.items() <= event.items()]


def await_audit(cluster, node, **wanted):
    return eventually(f"an audit event with {wanted}", lambda: audit_events(cluster, node, **wanted), 60)[0]


def password_file(path, password):
    path.touch(mode=0o600)
    path.write_text(password + "\n")
    return path


@pytest.mark.parametrize("mechanism", MECHANISMS)
def test_librdkafka_produces_with_each_mechanism(cluster, provider, mechanism):
    settings = cluster.rdkafka(**cluster.sasl("alice", PASSWORD, mechanism), **{"client.id": "rdkafka"})
    if mechanism == "OAUTHBEARER":
        settings["oauth_cb"] = lambda _: (provider.token("alice"), time.time() + 3600)
    producer, errors = confluent_kafka.Producer(settings), []
    producer.produce("t", b"v", on_delivery=lambda error, _: errors.append(error))
    producer.flush(120)
    assert errors == [None]
    event = await_audit(cluster, "broker1", event="authentication", mechanism=mechanism, client_id="rdkafka")
    assert (event["outcome"], event["principal"], event["address"]) == ("success", "User:alice", HOST)


@pytest.mark.parametrize("mechanism", MECHANISMS)
def test_kafka_python_produces_with_bare_tokens(cluster, provider, mechanism):
    tokens = type("Tokens", (AbstractTokenProvider,), {"token": lambda _: provider.token("alice", "ec")})()
    producer = kafka.KafkaProducer(
        bootstrap_servers=cluster.bootstrap, security_protocol="SASL_SSL", ssl_context=cluster.ssl_context(),
        sasl_mechanism=mechanism, sasl_plain_username="alice", sasl_plain_password=PASSWORD,
        sasl_oauth_token_provider=tokens, api_version=(2, 0))
    assert producer.send("t", b"v").get(120).offset >= 0
    producer.close()


def test_client_certificate_gives_the_principal(cluster):
    with Connection(cluster.bootstrap) as connection:
        context = cluster.ssl_context(cluster.issue_user("carol"))
        connection.socket = context.wrap_socket(connection.socket, server_hostname=HOST)
        assert connection.ask("Metadata", 1, topics=[{"name": "hidden"}])["topics"][0]["error_code"] == 29
    await_audit(cluster, "broker1", event="authentication", mechanism="mtls", principal="User:carol")
    await_audit(cluster, "broker1", event="authorization", outcome="denied", principal="User:carol", resource="hidden")


def forged_token(provider, algorithm, secret):
    def encode(data):
        return base64.urlsafe_b64encode(data).rstrip(b"=").decode()

    signed = encode(json.dumps({"alg": algorithm, "kid": "rsa"}).encode()) + "." + provider.token("alice").split(".")[1]
    return f"{signed}.{encode(hmac.digest(secret, signed.encode(), 'sha256')) if secret else ''}"


def test_forged_and_foreign_tokens_are_rejected_and_open_no_url(cluster, provider):
    own_key = ec.generate_private_key(ec.SECP256R1())
    public_pem = provider.keys["rsa"].public_key().public_bytes(serialization.Encoding.PEM,
                                                                serialization.PublicFormat.SubjectPublicKeyInfo)
    hints = {"jwk": public_jwk(own_key), "jku": f"{provider.url}/jku", "x5u": f"{provider.url}/x5u"}
    for token in (forged_token(provider, "none", None), forged_token(provider, "HS256", public_pem),
                  provider.token("alice", iss="https://other.example"), provider.token("alice", aud="other"),
                  provider.token("alice", exp=int(time.time()) - 60), provider.token("alice", "ec", own_key, hints)):
        assert outcome(cluster, *bearer(token)) == SASL_AUTHENTICATION_FAILED
    assert set(provider.paths) == {"/keys"}


@pytest.mark.parametrize("name", ["ANONYMOUS", "*"])
def test_reserved_name_can_neither_log_in_with_a_token_nor_become_a_user(cluster, provider, name):
    assert outcome(cluster, *bearer(provider.token(name))) == SASL_AUTHENTICATION_FAILED
    assert "special meaning" in cluster.run("user", "create", name, stdin=PASSWORD + "\n").stderr


@pytest.mark.parametrize("algorithm", ["RS384", "RS512", "PS256", "PS384", "PS512", "ES384", "ES512"])
def test_token_logs_in_with_each_algorithm(cluster, provider, algorithm):
    key_id = algorithm if algorithm in provider.keys else "rsa"
    claims = jwt.decode(provider.token("alice"), options={"verify_signature": False})
    token = jwt.encode(claims, jwt.Key.load(provider.keys[key_id], algorithm), algorithm, {"kid": key_id})
    assert outcome(cluster, *bearer(token)) == 0


def test_unknown_key_id_downloads_the_key_set_again(cluster, provider):
    assert outcome(cluster, *bearer(provider.token("alice"))) == 0
    provider.keys["new"] = ec.generate_private_key(ec.SECP256R1())
    with session(cluster, *bearer(provider.token("alice", "new"))) as (_, response):
        assert response["error_code"] == 0
        assert 0 < response["session_lifetime_ms"] <= 3600 * 1000


@pytest.mark.parametrize(("change", "reason"), [({"status": 302}, "HTTP status 302"),
                                                ({"padding_bytes": 1 << 20}, "larger than 1048576 bytes")])
def test_failed_download_keeps_the_keys(cluster, provider, monkeypatch, change, reason):
    assert outcome(cluster, *bearer(provider.token("alice"))) == 0
    for name, value in change.items():
        monkeypatch.setattr(provider, name, value)

    def reload_fails():
        cluster["broker1"].signal(signal.SIGHUP)  # has no effect while an earlier download runs
        return cluster.count_lines("broker1", reason)

    eventually(reason, reload_fails, 60, pause=0.3)
    assert outcome(cluster, *bearer(provider.token("alice"))) == 0
    assert set(provider.paths) == {"/keys"}


@pytest.mark.parametrize("missing", ["jwks", "issuer", "audience"])
def test_incomplete_oauth_settings_prevent_startup(cluster, tmp_path, missing):
    lines = cluster["broker1"].config.read_text().splitlines(keepends=True)
    (tmp_path / "broker.yaml").write_text("".join(line for line in lines if not line.startswith(f"oauth.{missing}:")))
    done = subprocess.run([build_bin() / "flotilla-broker", "--config", tmp_path / "broker.yaml"], text=True,
                          capture_output=True, timeout=120, check=False)
    assert done.returncode == 2
    assert "OAUTHBEARER needs oauth.jwks, oauth.issuer and oauth.audience" in done.stderr


def test_deleting_a_user_closes_its_connections(cluster):
    create_user(cluster, "leaver")
    with session(cluster, *plain("leaver")) as (connection, _):
        cluster.flotilla("user", "delete", "leaver")
        with pytest.raises(Closed):
            connection.receive()
    await_audit(cluster, "broker1", event="session_end", principal="User:leaver")
    await_audit(cluster, "controller1", event="change", principal="Admin:admin", resource="leaver")


def test_cli_logs_in_to_controllers_and_brokers(cluster, tmp_path):
    login = ["--ca", cluster.ca, "--user", "alice", "--password-file", password_file(tmp_path / "good", PASSWORD)]
    cluster.flotilla("produce", "t", "--bootstrap", cluster.bootstrap, *login, stdin="v\n")
    denied = cluster.run("topic", "create", "forbidden", "--sasl-mechanism", "SCRAM-SHA-256", *login)
    assert denied.returncode == 1, denied.stderr
    await_audit(cluster, "controller1", event="authentication", principal="User:alice", mechanism="SCRAM-SHA-256")
    await_audit(cluster, "controller1", event="authorization", principal="User:alice", outcome="denied")


def test_cli_reports_bad_credentials_without_retrying(cluster, tmp_path):
    path = password_file(tmp_path / "bad", "guess")
    login = ["--ca", cluster.ca, "--user", "alice", "--password-file", path, "--timeout", "10m"]
    for command in (["topic", "list"], ["consume", "t", "--bootstrap", cluster.bootstrap]):
        assert "the user or the password is wrong" in cluster.run(*command, *login).stderr
    assert "authentication is required" in cluster.run("topic", "list", "--ca", cluster.ca).stderr
    assert "--user needs --password-file" in cluster.run("topic", "list", "--user", "alice").stderr
    path.chmod(0o644)
    assert str(path) in cluster.run("topic", "list", *login).stderr


def test_planted_secrets_appear_in_no_log_audit_log_or_metric(cluster, provider):
    token, rejected = provider.token("alice"), provider.token("alice", aud="other")
    for login in (plain("alice"), bearer(token)):
        assert outcome(cluster, *login) == 0
    for login in (plain("alice", PASSWORD + "x"), bearer(rejected), ("SCRAM-SHA-256", plain("alice")[1])):
        assert outcome(cluster, *login) == SASL_AUTHENTICATION_FAILED
    with cluster.connect("broker1") as confused:
        confused.sendall(plain("alice")[1])
        cluster.wait_line("broker1", "connection closed after bad input .*")
    await_audit(cluster, "broker1", mechanism="SCRAM-SHA-256", outcome="failure")
    secrets = ["planted", *token.split(".")[1:], *rejected.split(".")[1:]]
    let_http_cache_expire()
    for name, node in cluster.nodes.items():
        for text in (node.log.read_text(), (node.folder / "audit.log").read_text(), str(cluster.metrics(name))):
            assert not [secret for secret in secrets if secret in text]


def test_broker_authenticates_and_denies_alone_after_a_restart(tmp_path):
    with IdentityProvider(tmp_path) as provider, cluster_with_alice(tmp_path / "cluster", provider) as cluster:
        broker, token = cluster["broker1"], provider.token("bob")
        assert outcome(cluster, *bearer(token)) == 0
        provider.status = 503
        cluster["controller1"].kill()
        broker.kill()
        broker.start()
        eventually("a login with a password", lambda: outcome(cluster, *plain("alice")) == 0, 60)
        with session(cluster, *bearer(token)) as (connection, response):
            assert response["error_code"] == 0
            broker.config.write_text(broker.config.read_text() + "deny_principals: [User:bob]\n")
            broker.signal(signal.SIGHUP)
            with pytest.raises(Closed):
                connection.receive()
        assert outcome(cluster, *bearer(token)) == SASL_AUTHENTICATION_FAILED

        broker.kill()
        (broker.data / "image").unlink()
        broker.start()
        eventually("the broker closes a connection for lack of metadata", lambda: (
            outcome(cluster, *plain("alice")) is None
            and cluster.count_lines("broker1", "has not received the users")), 60)
        broker.kill()


def test_authentication_page(cluster, tmp_path):
    with Page("authentication", cluster) as page:
        page.replacements |= {"cluster/certs/": f"{cluster.certs}/", "node1.example:9092": cluster.bootstrap}
        (tmp_path / "password.txt").touch(0o600)
        (tmp_path / "password.txt").write_text("the-password-of-shop\n")
        cluster.flotilla("user", "create", "shop", stdin="the-password-of-shop\n")
        cluster.flotilla("topic", "create", "orders")
        cluster.flotilla("acl", "add", "shop", "--producer", "--topic", "orders")
        assert "orders" in page.run("--password-file", prelude=f"cd {tmp_path}")
        assert '"orders"' in page.run("kcat", prelude=f"cd {tmp_path}")


@pytest.mark.parametrize(("name", "reason"), [("missing/audit.log", "not found"), ("pipe", "must be a regular file")])
def test_unusable_audit_file_prevents_startup(tmp_path, name, reason):
    os.mkfifo(tmp_path / "pipe")
    cluster = TestCluster(tmp_path / "cluster", 1, 1, settings=[f"audit_file={tmp_path / name}"])
    broker = cluster["broker1"]
    broker.start()
    broker.wait_gone(120)
    assert broker.child.wait() == 1
    assert reason in broker.log.read_text() and str(tmp_path / name) in broker.log.read_text()


def test_audit_log_page(cluster):
    log = cluster["controller1"].folder / "audit.log"
    (example,) = code_blocks("docs/operations/audit-log.md", "json")
    cluster.flotilla("topic", "create", "before-rotation")
    await_audit(cluster, "controller1", event="change", resource="before-rotation")
    with Page("audit-log", cluster) as page:
        page.replacements |= {"/var/log/flotilla/audit.log": log, "$PID": cluster["controller1"].pid()}
        page.run("kill -HUP")
    eventually("a new audit log", log.exists, 60)
    cluster.flotilla("topic", "create", "after-rotation")
    event = await_audit(cluster, "controller1", event="change", resource="after-rotation")
    assert {"time", "node", "principal", "address", "api", "count"} <= event.keys() & json.loads(example).keys()
    assert not audit_events(cluster, "controller1", resource="before-rotation")
