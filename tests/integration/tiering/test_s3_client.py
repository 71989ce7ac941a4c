"""The S3 client of real processes against a store that misbehaves, and the handling of credentials."""

import ssl
import tarfile
import threading

import pytest
from cluster import eventually
from servers.buckets import KEY_ID, SECRET, BucketCluster, FakeStore, error
from servers.identity_provider import write_certificate

TOKEN = "session+token/" * 100


@pytest.fixture(scope="module")
def bystander(tmp_path_factory):
    """A second server, to which redirects and the proxy variables point. No request may reach it."""
    with FakeStore(tmp_path_factory.mktemp("bystander")) as store:
        requests = []
        store.serve = lambda *request: requests.append(request) or error(500, "Unexpected")
        yield store
        assert requests == []


@pytest.fixture(scope="module")
def running(tmp_path_factory, bystander):
    folder = tmp_path_factory.mktemp("s3")
    certificate, key = write_certificate(folder)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)
    with FakeStore(folder / "store", tls) as store:
        cluster = BucketCluster(folder / "cluster", store, remote={"ca": str(certificate)},
                                settings=["log_level=debug"])
        proxies = dict.fromkeys(["https_proxy", "HTTPS_PROXY", "all_proxy"], bystander.endpoint)
        cluster.environment = {**proxies, "no_proxy": "", "NO_PROXY": "", "AWS_SECRET_ACCESS_KEY": "unused"}
        with cluster:
            yield cluster


@pytest.fixture
def cluster(running):
    eventually("the bucket works", lambda: running.run("remote", "check").returncode == 0, 120)
    yield running
    running.store.intercept = lambda method, key: None


def failed_check(cluster):
    done = cluster.run("remote", "check")
    assert done.returncode == 1, done.stdout
    return done.stdout


@pytest.mark.parametrize(("method", "response", "expected"), [
    ("PUT", error(503, "SlowDown", "Reduce your \"rate\".\n"), "put: HTTP 503 SlowDown: Reduce your 'rate'."),
    ("PUT", (200, {}, b"<html>Welcome</html>"), "no ETag"),
    ("GET", (200, {}, b"flotilla remote check\n"), "ranged get: the store responded with HTTP 200"),
    ("GET", (200, {}, b"something else"), "get: the store does not return what was written"),
    ("GET", (200, {}, bytes(5000)), "larger than expected"),
    ("LIST", (200, {}, b"<ListBucketResult><IsTruncated>false"), "not an S3 listing"),
    ("LIST", (200, {}, b"<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>t"
                       b"</NextContinuationToken></ListBucketResult>"), "only empty pages"),
    ("LIST", (200, {}, b"<ListBucketResult><IsTruncated>false</IsTruncated><Contents><Key>elsewhere</Key>"
                       b"<Size>1</Size></Contents></ListBucketResult>"), "not the one that was requested"),
    ("DELETE", (204, {}, b""), "the deleted object is still there"),
], ids=lambda value: value if isinstance(value, str) else "")
def test_check_names_the_request_that_the_store_gets_wrong(cluster, method, response, expected):
    cluster.store.intercept = lambda seen, key: response if seen == method and not key.startswith("owner/") else None
    assert failed_check(cluster).count(expected) == 2


def test_a_listing_goes_on_through_empty_pages_while_the_token_changes(cluster, monkeypatch):
    list_keys = cluster.store._list

    def list_after_empty_pages(query):
        page = int(query.pop("continuation-token", "0"))
        if page == 120 or query.get("start-after"):
            return list_keys(query)
        return 200, {}, (f"<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>{page + 1}"
                         "</NextContinuationToken></ListBucketResult>").encode()

    monkeypatch.setattr(cluster.store, "_list", list_after_empty_pages)
    cluster.flotilla("remote", "check", "--timeout", "120s")


def test_redirect_is_reported_and_not_followed(cluster, bystander):
    cluster.store.intercept = lambda method, key: (307, {"Location": f"{bystander.endpoint}/records/{key}"}, b"")
    assert "redirects are not followed" in failed_check(cluster)


def test_new_credentials_are_used_without_a_restart_and_appear_in_no_log_or_bundle(cluster, tmp_path):
    store = cluster.store
    store.write_credentials("a-wrong-secret", TOKEN)
    shown = failed_check(cluster)
    assert "SignatureDoesNotMatch: The signature does not match for [redacted] [redacted]" in shown
    shown += eventually("the status has the store's message",
                        lambda: "SignatureDoesNotMatch" in (text := cluster.flotilla("cluster", "status"))
                        and "broker 1" in text and text, 60)
    cluster.flotilla("debug", "bundle", tmp_path / "bundle.tar.gz")
    with tarfile.open(tmp_path / "bundle.tar.gz") as bundle:
        shown += "".join(bundle.extractfile(member).read().decode() for member in bundle if member.isfile())
    shown += "".join(node.log.read_text() for node in cluster.nodes.values())
    assert not [secret for secret in (KEY_ID, SECRET, "a-wrong-secret", TOKEN[:14]) if secret in shown]

    store.credentials_file.chmod(0o644)
    assert "remote.credentials_file" in failed_check(cluster)
    assert cluster.check_config("broker1").returncode == 1
    store.secret, store.token = "the-next-secret", TOKEN
    store.write_credentials(store.secret, store.token)
    cluster.flotilla("remote", "check")


def test_broker_serves_and_stops_while_an_upload_hangs(cluster):
    is_hanging, may_respond = threading.Event(), threading.Event()

    def hang(method, key):
        if method == "PUT" and "/0/" in key:
            is_hanging.set()
            may_respond.wait()

    cluster.store.intercept = hang
    cluster.remote["broker1"]["upload_every"] = "100ms"
    try:
        cluster["broker1"].stop()
        cluster.up()
        cluster.flotilla("topic", "create", "t", "--wait", "--config", "remote.storage.enable=true")
        cluster.flotilla("produce", "t", stdin="one\n")
        assert is_hanging.wait(120)
        assert cluster.flotilla("consume", "t") == "one\n"
        cluster["broker1"].terminate()
        assert cluster["broker1"].child.wait(25) == 0, "a request gives up by itself only after 30 seconds"
    finally:
        may_respond.set()
        cluster.up()


def test_store_with_an_unknown_ca_is_rejected(cluster):
    ca = cluster.remote["broker1"].pop("ca")
    cluster["broker1"].stop()
    cluster.up()
    eventually("the certificate is rejected", lambda: any(
        node["state"] == "rejected" and "certificate" in node["detail"]
        for node in cluster.ask("remote", "status")["nodes"]), 60)
    cluster.remote["broker1"]["ca"] = ca
    cluster["broker1"].stop()
    cluster.up()


def test_cluster_without_a_bucket_loads_no_libcurl_and_refuses_tiering(shared_cluster):
    for node in shared_cluster.nodes.values():
        with open(f"/proc/{node.pid()}/maps") as maps:
            assert "libcurl" not in maps.read()
    done = shared_cluster.run("topic", "create", "t", "--config", "remote.storage.enable=true")
    assert done.returncode != 0 and "controller 1 has no bucket" in done.stderr
    assert failed_check(shared_cluster).count("no_bucket") == 2
