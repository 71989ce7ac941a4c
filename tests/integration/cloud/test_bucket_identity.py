"""Buckets with temporary credentials, a proxy, a KMS key and a storage class."""

import json
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from cloud_checks import assert_no_secret, await_bucket
from cluster import eventually
from servers.buckets import BucketCluster, FakeStore, MinIO, find_store
from servers.cloud import SOURCES, HttpProxy, IdentityService, RoleStore
from servers.identity_provider import AUDIENCE, ISSUER, IdentityProvider, public_jwk
from test_backup import run_controller
from test_remote_commands import FAST, RECORDS, SETTINGS, fill_tiered


@pytest.fixture
def service(tmp_path: Path) -> Iterator[IdentityService]:
    with IdentityService(tmp_path / "service") as running:
        yield running


@pytest.mark.parametrize("source", SOURCES)
def test_nodes_tier_through_the_proxy_with_the_headers(tmp_path: Path, service: IdentityService, source: str) -> None:
    with RoleStore(tmp_path / "store", service, source) as store, HttpProxy() as proxy:
        remote = FAST | {"proxy": proxy.url, "kms_key": "alias/records", "storage_class": "STANDARD_IA"}
        cluster = BucketCluster(tmp_path / "cluster", store, remote=remote, settings=[*SETTINGS, "log_level=debug"])
        cluster.environment = {"https_proxy": proxy.url, "no_proxy": "*" if source == "web_identity" else ""}
        assert (cluster.check_config("broker1").returncode, service.requests) == (0, [])
        with cluster:
            await_bucket(cluster)
            fill_tiered(cluster, "events")
            assert cluster.flotilla("consume", "events") == RECORDS
            assert_no_secret(cluster, tmp_path)
    assert proxy.reached == {store.endpoint, *([service.url] if source == "web_identity" else [])}
    for method, target, headers, body in store.requests:
        is_cold = body and not target.startswith(("/records/a/b/backup/", "/records/a/b/owner/"))
        assert headers.get("x-amz-storage-class") == ("STANDARD_IA" if is_cold else None)
        encryption = [value for name, value in headers.items() if name.startswith("x-amz-server-side-encryption")]
        assert encryption == (["aws:kms", "alias/records"] if method == "PUT" else [])


def test_check_config_names_what_the_identity_lacks(tmp_path: Path, service: IdentityService) -> None:
    with RoleStore(tmp_path / "store", service, "web_identity") as store:
        cluster = BucketCluster(tmp_path / "cluster", store)
        (tmp_path / "cut.pem").write_text(service.ca.read_text()[:200])
        (tmp_path / "empty").touch()
        container = {"source": "container", "role_arn": ""}
        for change, expected in (({"ca": str(tmp_path / "cut.pem")}, "remote.identity.ca"),
                                 (container | {"token_file": str(tmp_path / "empty")}, "is empty"),
                                 ({"token_file": str(tmp_path / "absent")}, "absent"),
                                 ({"token_file": str(service.ca)}, "one token and nothing else"),
                                 ({"ca": str(service.token_file)}, "contains no certificate")):
            identity = service.options("web_identity") | change
            done = cluster.check_config("controller1", store.options() | {"identity": identity})
            assert (done.returncode, expected in done.stderr) == (1, True), done.stderr


@pytest.fixture
def cluster(tmp_path: Path, service: IdentityService) -> Iterator[BucketCluster]:
    remote = FAST | {"kms_key": "alias/records"}
    with RoleStore(tmp_path / "store", service, "container") as store, \
            BucketCluster(tmp_path / "cluster", store, remote=remote, settings=SETTINGS) as running:
        await_bucket(running)
        yield running


def test_check_warns_of_a_store_that_ignores_the_kms_key(cluster: BucketCluster) -> None:
    assert "remote.kms_key" not in cluster.flotilla("remote", "check")
    cluster.store.has_kms = False
    assert "does not confirm remote.kms_key" in cluster.flotilla("remote", "check")


@pytest.mark.full
def test_check_fails_if_only_the_old_credentials_work(cluster: BucketCluster, service: IdentityService) -> None:
    service.intercept = lambda request: (403, "The role was deleted")
    done = cluster.run("remote", "check")
    assert (done.returncode, done.stdout.count("HTTP 403")) == (1, 2), done.stdout
    service.intercept = lambda request: None
    cluster.flotilla("remote", "check")


@pytest.mark.full
def test_verifications_and_a_rehearsal_outlive_revoked_credentials(cluster: BucketCluster, service: IdentityService,
                                                                   tmp_path: Path) -> None:
    fill_tiered(cluster, "events")
    cluster.flotilla("remote", "upload")
    with BucketCluster(tmp_path / "rehearsal", cluster.store, remote=FAST, settings=SETTINGS) as second:
        second.flotilla("cluster", "restore", "--rehearse", "--dry-run")
        service.issued.clear()
        cluster.flotilla("remote", "verify")
        second.flotilla("cluster", "restore", "--rehearse", "--yes")
        assert second.flotilla("consume", "events") == RECORDS
    done = run_controller(second["controller1"], "--verify-bucket")
    assert (done.returncode, "events: 3000 offsets" in done.stdout) == (0, True), done.stderr


def test_unencrypted_store_on_loopback_is_not_reached_through_the_proxy(tmp_path: Path) -> None:
    with FakeStore(tmp_path / "store") as store, IdentityService(tmp_path / "proxy", uses_tls=False) as proxy, \
            BucketCluster(tmp_path / "cluster", store, remote={"proxy": proxy.url}) as cluster:
        eventually("a request arrives", lambda: store.keys() or proxy.requests, 120)
        assert (proxy.requests, cluster.store.keys() != []) == ([], True)


@pytest.mark.full
def test_failing_service_is_quoted_and_a_rotated_token_is_read(tmp_path: Path, service: IdentityService) -> None:
    service.intercept = lambda request: (403, f"Not trusted: {request.form()['WebIdentityToken']}")
    with RoleStore(tmp_path / "store", service, "web_identity") as store, \
            BucketCluster(tmp_path / "cluster", store) as cluster:
        cluster.flotilla("topic", "create", "local", "--wait")
        cluster.flotilla("produce", "local", stdin="a\n")
        assert cluster.flotilla("consume", "local") == "a\n"
        for words in (("remote", "check"), ("remote", "status"), ("cluster", "status")):
            eventually(f"{words} has the service's message",
                       lambda words=words: "403: Not trusted: [redacted]" in cluster.run(*words).stdout, 120, pause=0.5)
        assert_no_secret(cluster, tmp_path)
        service.rotate_token()
        service.intercept = lambda request: None
        await_bucket(cluster)
        service.issued.clear()  # Revoked credentials are replaced long before they expire.
        await_bucket(cluster)


@pytest.mark.full
@pytest.mark.skipif(find_store("minio") is None, reason="MinIO is not installed")
def test_minios_token_service_serves_tiering_and_restores(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with IdentityProvider(tmp_path) as provider, IdentityService(tmp_path / "oidc", uses_tls=False) as oidc:
        key = public_jwk(provider.keys["rsa"]) | {"kid": "rsa", "alg": "RS256"}
        oidc.intercept = lambda request: (200, json.dumps({"issuer": ISSUER, "jwks_uri": oidc.url, "keys": [key]}))
        oidc.token_file.write_text(provider.token("flotilla", policy="readwrite"))
        monkeypatch.setenv("MINIO_IDENTITY_OPENID_CONFIG_URL", oidc.url)
        monkeypatch.setenv("MINIO_IDENTITY_OPENID_CLIENT_ID", AUDIENCE)
        with MinIO(tmp_path / "store") as store:
            identity = {"source": "web_identity", "endpoint": store.endpoint, "token_file": str(oidc.token_file)}
            remote = FAST | {"credentials_file": "", "identity": identity, "storage_class": "REDUCED_REDUNDANCY"}
            with BucketCluster(tmp_path / "lost", store, remote=remote, settings=SETTINGS) as lost:
                await_bucket(lost)
                fill_tiered(lost, "events")
                lost.flotilla("remote", "upload")
                controller = lost["controller1"]
                controller.kill()
                controller.wipe()
                subprocess.run([*controller.command(), "--restore-from-bucket"], check=True, timeout=180)
            with BucketCluster(tmp_path / "new", store, remote=remote, settings=SETTINGS) as new:
                new.flotilla("cluster", "restore", "--yes", seconds=180)
                assert new.flotilla("consume", "events") == RECORDS
            assert b"REDUCED_REDUNDANCY" in store.request("GET", "?list-type=2")[1]
