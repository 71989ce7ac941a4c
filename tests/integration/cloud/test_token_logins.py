"""The command and mirrors log in with OAuth client credentials, and with MSK's IAM."""

import json
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from access.pki import write_secret
from cloud_checks import assert_no_secret, msk_properties, run_cli
from cluster import HOST, TestCluster, eventually
from servers.cloud import (
    CLIENT_ID,
    CLIENT_SECRET,
    HIDDEN,
    ROLE_ARN,
    SOURCES,
    FakeMsk,
    HttpProxy,
    IdentityService,
    decode_msk_token,
)
from servers.identity_provider import IdentityProvider, OAuthCluster
from servers.mirrors import AUDITING, PATIENCE, SMALL, fill, wait_copied


@pytest.fixture(scope="module")
def provider(tmp_path_factory: pytest.TempPathFactory) -> Iterator[IdentityProvider]:
    with IdentityProvider(tmp_path_factory.mktemp("provider")) as running:
        yield running


@pytest.fixture(scope="module")
def source(tmp_path_factory: pytest.TempPathFactory, provider: IdentityProvider) -> Iterator[OAuthCluster]:
    settings = [*SMALL, f"super_users=User:{CLIENT_ID}"]
    with OAuthCluster(tmp_path_factory.mktemp("source") / "cluster", provider, settings=settings) as cluster:
        fill(cluster, "orders")
        yield cluster


@pytest.fixture
def service(tmp_path: Path, provider: IdentityProvider) -> Iterator[IdentityService]:
    with IdentityService(tmp_path / "service") as running:
        running.make_access_token = lambda expiry: provider.token(CLIENT_ID, exp=expiry)
        yield running


def oauth_options(source: OAuthCluster, service: IdentityService, prefix: str = "", **changes: object) -> list[str]:
    options = {"ca": source.ca, "oauth_url": f"{service.url}/token", "oauth_ca": service.ca, "oauth_scope": "read all",
               "user": CLIENT_ID, "password_file": write_secret(source.folder / "secret", CLIENT_SECRET)} | changes
    return [f"--{prefix}{name.replace('_', '-')}={value}" for name, value in options.items()]


def test_profile_gets_its_token_through_the_proxy(source: OAuthCluster, service: IdentityService,
                                                  tmp_path: Path) -> None:
    service.intercept = lambda request: (503, "Busy") if len(service.requests) == 1 else None
    run_cli("profile", "create", "p", "-b", source.bootstrap, *oauth_options(source, service), XDG_CONFIG_HOME=tmp_path)
    with HttpProxy() as proxy:
        done = run_cli("consume", "orders", "--profile", "p", XDG_CONFIG_HOME=tmp_path, FLOTILLA_TOKEN_PROXY=proxy.url)
    assert ("v9" in done.stdout, proxy.reached) == (True, {service.url}), done.stderr
    expected = {"grant_type": "client_credentials", "scope": "read all"}
    assert [request.form() for request in service.requests] == [expected] * 2


def test_each_mistake_in_an_oauth_login_is_named(source: OAuthCluster, service: IdentityService, shared_cluster: Any,
                                                 tmp_path: Path) -> None:
    def expect(words: str, **changes: object) -> None:
        mirrored = oauth_options(source, service, "source-", **changes)
        for done in (run_cli("topic", "list", "-b", source.bootstrap, *oauth_options(source, service, "", **changes)),
                     shared_cluster.run("mirror", "create", "refused", source.bootstrap, *mirrored, *PATIENCE)):
            assert (done.returncode != 0, words in done.stderr, HIDDEN in done.stderr) == (True, True, False), done

    expect("HTTP 401 invalid_client: Unknown", password_file=write_secret(tmp_path / "wrong", f"{HIDDEN}-typo"))
    expect("certificate", oauth_ca=source.ca)
    expect("must be https://", oauth_url=f"file://{service.token_file}")
    service.make_access_token = lambda expiry: HIDDEN
    expect("the server refuses the token")
    service.make_access_token = lambda expiry: "x" * 200_000
    expect("the response is larger than")


@pytest.mark.full
def test_idle_producer_survives_an_expired_token_and_a_busy_provider(source: OAuthCluster,
                                                                     service: IdentityService) -> None:
    service.lifetime_s = 5
    source.flotilla("topic", "create", "idle", "--wait")
    command = [source.binary("flotilla"), "produce", "idle", "-b", source.bootstrap, *oauth_options(source, service)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, text=True) as producer:
        print("before", file=producer.stdin, flush=True)
        eventually("the first record arrives", lambda: source.flotilla("consume", "idle"), 120, pause=0.5)
        expiry = time.time() + service.lifetime_s + 1
        eventually("its token has expired", lambda: time.time() > expiry, 120)
        failures = [(503, "Busy")] * 2
        service.intercept = lambda request: failures.pop() if failures else None
        print("after", file=producer.stdin, flush=True)
    assert (producer.returncode, source.flotilla("consume", "idle")) == (0, "before\nafter\n")


@pytest.mark.full
def test_consumer_outlives_a_long_outage_of_the_provider(source: OAuthCluster, service: IdentityService) -> None:
    service.lifetime_s = 3
    fill(source, "followed", 1)
    command = [source.binary("flotilla"), "consume", "followed", "--follow", "-b", source.bootstrap, *PATIENCE,
               *oauth_options(source, service)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as consumer:
        try:
            assert consumer.stdout.readline() == "v0\n"
            failures = [(503, "Busy")] * 6  # With the back-off, they last for half a minute.
            service.intercept = lambda request: failures.pop() if failures else None
            eventually("the outage ends", lambda: not failures, 120)
            source.flotilla("produce", "followed", stdin="after\n")
            assert consumer.stdout.readline() == "after\n"
        finally:
            consumer.kill()


@pytest.mark.full
def test_command_that_times_out_quotes_the_provider(source: OAuthCluster, service: IdentityService) -> None:
    service.lifetime_s = 3
    service.intercept = lambda request: (503, "Busy") if len(service.requests) > 1 else None
    done = run_cli("consume", "orders", "--follow", "--timeout", "10s", "-b", source.bootstrap,
                   *oauth_options(source, service))
    assert (done.returncode, "HTTP 503: Busy" in done.stderr) == (3, True), done.stderr


def mirroring_cluster(folder: Path, section: dict[str, Any]) -> TestCluster:
    """Its nodes have that `mirror` section, unless it is empty."""
    cluster = TestCluster(folder, 1, 1, settings=[*SMALL, "log_level=debug"])
    for node in cluster.nodes.values() if section else ():
        node.configuration = lambda node=node: f"{type(node).configuration(node)}mirror: {json.dumps(section)}\n"
    return cluster


@pytest.mark.full
def test_mirror_gets_its_tokens_through_the_proxy_from_a_busy_provider(source: OAuthCluster, service: IdentityService,
                                                                       tmp_path: Path) -> None:
    service.intercept = lambda request: (503, "Busy") if len(service.requests) == 1 else None
    with HttpProxy() as proxy, mirroring_cluster(tmp_path / "target", {"proxy": proxy.url}) as target:
        target.flotilla("mirror", "create", "m", source.bootstrap, *oauth_options(source, service, "source-"),
                        "--no-acls", *PATIENCE)
        wait_copied(source, target, "orders")
        assert_no_secret(target, tmp_path)
    assert proxy.reached == {service.url}


def test_migrate_takes_oauth_from_properties(source: OAuthCluster, service: IdentityService, start_cluster: Any,
                                             tmp_path: Path) -> None:
    target = start_cluster(settings=[*AUDITING, "log_level=debug"])
    properties = write_secret(tmp_path / "client.properties", f"""
        bootstrap.servers={source.bootstrap}
        security.protocol=SASL_SSL
        ssl.truststore.location={source.ca}
        sasl.mechanism=OAUTHBEARER
        sasl.oauthbearer.token.endpoint.url={service.url}/token
        sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required \\
            clientId="{CLIENT_ID}" clientSecret="{CLIENT_SECRET}" extension_logicalCluster="lkc-1" \\
            ssl.truststore.location="{service.ca}";""")
    assert "orders" in run_cli("topic", "list", "-F", properties).stdout
    target.flotilla("migrate", "--source-config", properties, "--no-promote", *PATIENCE)
    wait_copied(source, target, "orders")
    assert_no_secret(target, tmp_path, service.make_access_token(0)[:30])


@pytest.fixture
def msk(tmp_path: Path, shared_cluster: Any, service: IdentityService) -> Iterator[FakeMsk]:
    with FakeMsk(tmp_path / "msk", shared_cluster.bootstrap, service) as running:
        yield running


def platform_variables(service: IdentityService) -> dict[str, object]:
    keys = service.issue()
    return {"AWS_REGION": FakeMsk.REGION, "AWS_CA_BUNDLE": service.ca, "AWS_ENDPOINT_URL_STS": service.url,
            "AWS_ROLE_ARN": ROLE_ARN, "AWS_WEB_IDENTITY_TOKEN_FILE": service.token_file,
            "AWS_CONTAINER_CREDENTIALS_FULL_URI": service.url, "AWS_CONTAINER_AUTHORIZATION_TOKEN": service.token,
            "AWS_EC2_METADATA_SERVICE_ENDPOINT": service.url, "AWS_ACCESS_KEY_ID": keys["AccessKeyId"],
            "AWS_SECRET_ACCESS_KEY": keys["SecretAccessKey"], "AWS_SESSION_TOKEN": keys["Token"]}


def test_command_uses_only_the_aws_source_that_is_named(msk: FakeMsk, service: IdentityService, tmp_path: Path) -> None:
    variables, words = platform_variables(service), ("topic", "list", "-F", msk_properties(tmp_path, msk))
    assert ("--aws-credentials" in run_cli(*words, **variables).stderr, service.requests, msk.tokens) == (True, [], [])
    keys = write_secret(tmp_path / "keys", "".join(f"{name}={value}\n" for name, value in variables.items()))
    for name in (*SOURCES, "environment", keys):
        done = run_cli(*words, FLOTILLA_AWS_CREDENTIALS=name, **variables)
        assert done.returncode == 0, done.stderr

    service.issued.clear()
    assert "Access denied: n,, auth=Bearer [redacted]" in run_cli(*words, "--aws-credentials", keys, **variables).stderr
    service.requests.clear()
    service.intercept = lambda request: (403, "No role")
    done = run_cli(*words, "--aws-credentials", "container", **variables)
    assert (done.returncode != 0, "HTTP 403: No role" in done.stderr) == (True, True), done.stderr
    assert {request[:2] for request in service.requests} == {("GET", "/")}


@pytest.mark.parametrize(("refusals", "credentials"), [(["Session too short"], 2), (["Too many connects"] * 3, 1)])
def test_command_retries_a_refusal_that_passes(msk: FakeMsk, tmp_path: Path, refusals: list[str],
                                               credentials: int) -> None:
    msk.refusals += refusals
    done = run_cli("topic", "list", "-F", msk_properties(tmp_path, msk), "--aws-credentials", "container",
                   **platform_variables(msk.service))
    assert (done.returncode, len(msk.service.requests)) == (0, credentials), done.stderr


def aws_profile(name: str, keys: dict[str, str]) -> str:
    return (f"[{name}]\naws_access_key_id={keys['AccessKeyId']}\naws_secret_access_key={keys['SecretAccessKey']}\n"
            f"aws_session_token={keys['Token']}\n")


def test_command_does_not_replace_the_selected_profile_with_the_default(msk: FakeMsk, tmp_path: Path) -> None:
    reader = msk.service.issue()
    keys = write_secret(tmp_path / "keys", aws_profile("default", msk.service.issue()) + aws_profile("reader", reader))
    words = ("topic", "list", "-F", msk_properties(tmp_path, msk), "--aws-credentials", keys)
    assert run_cli(*words, AWS_REGION=msk.REGION, AWS_PROFILE="reader").returncode == 0
    assert {decode_msk_token(token)[1]["X-Amz-Security-Token"] for token in msk.tokens} == {reader["Token"]}
    assert "only [absent]" in run_cli(*words, AWS_REGION=msk.REGION, AWS_PROFILE="absent").stderr


@pytest.mark.full
def test_mirror_reads_its_credentials_file_again_after_a_refusal(msk: FakeMsk, shared_cluster: Any,
                                                                 tmp_path: Path) -> None:
    keys = write_secret(tmp_path / "keys", aws_profile("default", msk.service.issue()))
    with mirroring_cluster(tmp_path / "target", {"credentials_file": str(keys), "iam_hosts": HOST}) as target:
        for name in ("before", "after"):
            fill(shared_cluster, name)
            done = run_cli("mirror", "create", name, "--topic", name, "--source-config", msk_properties(tmp_path, msk),
                           "-c", target.controller_addresses, *PATIENCE, AWS_REGION=msk.REGION)
            assert done.returncode == 0, done.stderr
            wait_copied(shared_cluster, target, name)
            (revoked,) = msk.service.issued
            write_secret(tmp_path / "new", aws_profile("default", msk.service.issue())).rename(keys)
            del msk.service.issued[revoked]
        assert_no_secret(target, tmp_path)


@pytest.mark.parametrize(("hosts", "refusal"), [
    (HOST, ""), ("*.msk.test", "mirror.iam_hosts does not include"), ("", "needs mirror.identity.source")])
def test_mirror_uses_the_nodes_role_only_for_listed_hosts(msk: FakeMsk, shared_cluster: Any, tmp_path: Path, hosts: str,
                                                          refusal: str) -> None:
    section = {"identity": msk.service.options("container"), "iam_hosts": hosts}
    target = mirroring_cluster(tmp_path / "target", section if hosts else {})
    words = ("--source-config", msk_properties(tmp_path, msk), "-c", target.controller_addresses, *PATIENCE)
    with target:
        if refusal:
            done = run_cli("mirror", "create", "msk", *words, AWS_REGION=msk.REGION)
            assert (done.returncode != 0, refusal in done.stderr, msk.tokens) == (True, True, []), done.stderr
            return
        fill(shared_cluster, "payments")
        done = run_cli("migrate", *words, "--topic", "payments", "--no-promote", "--aws-credentials", "instance",
                       XDG_CACHE_HOME=tmp_path, **platform_variables(msk.service))
        assert done.returncode == 0, done.stderr
        assert "only the controller leader" in done.stdout
        assert "IAM policies are neither copied" in done.stdout
        wait_copied(shared_cluster, target, "payments")
        assert_no_secret(target, tmp_path, msk.tokens[0][:30])


def test_command_does_not_ignore_a_role_in_a_jaas_or_credentials_file(msk: FakeMsk, tmp_path: Path) -> None:
    properties, profile = msk_properties(tmp_path, msk), aws_profile("default", msk.service.issue())
    properties.write_text(properties.read_text().replace("sasl.jaas.config", "# sasl.jaas.config"))
    jaas = write_secret(tmp_path / "jaas", 'KafkaClient { M required awsProfileName="reader"; };')
    words = ("topic", "list", "-F", properties, "--aws-credentials", write_secret(tmp_path / "keys", profile))
    assert run_cli(*words, AWS_REGION=msk.REGION).returncode == 0
    done = run_cli(*words, AWS_REGION=msk.REGION, KAFKA_OPTS=f"-Djava.security.auth.login.config={jaas}")
    assert "awsProfileName are not supported" in done.stderr
    write_secret(tmp_path / "keys", f"{profile}\nrole_arn={ROLE_ARN}\n")
    assert "role_arn is not supported" in run_cli(*words, AWS_REGION=msk.REGION).stderr


def test_new_mirror_is_refused_once_the_role_is_withdrawn(msk: FakeMsk, tmp_path: Path) -> None:
    section = {"identity": msk.service.options("container"), "iam_hosts": HOST}
    with mirroring_cluster(tmp_path / "target", section) as target:
        def create(name: str) -> subprocess.CompletedProcess[str]:
            return run_cli("mirror", "create", name, "--topic", name, "--source-config", msk_properties(tmp_path, msk),
                           "-c", target.controller_addresses, *PATIENCE, AWS_REGION=msk.REGION)

        assert create("granted").returncode == 0
        msk.service.intercept = lambda request: (403, "No role")
        assert "HTTP 403: No role" in create("withdrawn").stderr
