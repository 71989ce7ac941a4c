"""Requests that Amazon's SDK signs with an access key, on a broker that requires logins."""

import gzip
import importlib
import json
from unittest import mock

import pytest
from cluster import eventually
from servers.http_api import http_api_of, with_http_api
from servers.secure_cluster import SecureCluster
from servers.sqs_clients import error_of, receive, sqs_client
from test_access_keys import create_key, create_user


@pytest.fixture
def cluster(tmp_path):
    with with_http_api(SecureCluster(tmp_path / "cluster", settings=["log_level=debug"])) as running:
        running.flotilla("acl", "add", "ann", "--operation", "all", "--topic", "*", "--group", "*")
        yield running


def client(cluster, key_id, secret):
    return sqs_client(http_api_of(cluster).url, key_id, secret)


def test_a_key_acts_as_its_user_until_it_or_the_user_is_deleted(cluster):
    first, second, other = (create_key(cluster, user) for user in ("ann", "ann", "bob"))
    url = client(cluster, *first).create_queue(QueueName="jobs")["QueueUrl"]

    def error_code(key):
        return error_of(client(cluster, *key).send_message, QueueUrl=url, MessageBody="job").split(":")[0]

    assert [error_code(key) for key in (first, second, other)] == ["", "", "AccessDenied"]
    cluster.flotilla("user", "key", "delete", first[0])
    eventually("the key is rejected", lambda: error_code(first) == "InvalidClientTokenId")
    assert error_code(second) == ""
    cluster.flotilla("user", "delete", "ann")
    create_user(cluster, "ann")
    eventually("the earlier user's key is rejected", lambda: error_code(second) == "InvalidClientTokenId")


def test_wrong_signatures_are_explained_and_audited_without_secrets(cluster, tmp_path):
    def error_after(change):
        sqs = client(cluster, key_id, secret)
        sqs.meta.events.register("before-send", lambda request, **_: change(request))
        return error_of(sqs.list_queues, QueueNamePrefix="a")

    key_id, secret = create_key(cluster, "ann")
    assert error_after(lambda _: None) == ""
    assert "SignatureDoesNotMatch" in error_after(lambda r: setattr(r, "body", r.body.replace(b'"a"', b'"b"')))
    assert "SignatureDoesNotMatch" in error_after(lambda r: r.headers.update({"Host": "localhost"}))
    assert "IncompleteSignature" in error_after(lambda r: r.headers.update({"X-Amz-Date": "today"}))
    assert "SignatureDoesNotMatch" in error_of(client(cluster, key_id, secret[::-1]).list_queues)
    assert "InvalidClientTokenId" in error_of(client(cluster, secret, key_id).list_queues)
    with mock.patch.object(importlib.import_module("botocore.auth"), "SIGV4_TIMESTAMP", "20200131T120000Z"):
        assert "Signature expired" in error_after(lambda _: None)

    broker = cluster["broker1"]
    cluster.flotilla("debug", "bundle", tmp_path / "bundle.tar.gz")
    broker.stop()
    audit = (broker.folder / "audit.log").read_text()
    logins = [json.loads(line) for line in audit.splitlines() if key_id in line]
    assert {(login["principal"], login["outcome"]) for login in logins} == {("User:ann", "success"),
                                                                           ("User:ann", "failure")}
    assert secret not in audit + broker.log.read_text()
    assert secret.encode() not in gzip.decompress((tmp_path / "bundle.tar.gz").read_bytes())


@pytest.mark.ci
def test_keys_work_and_can_be_denied_while_the_controllers_are_down(cluster):
    broker = cluster["broker1"]
    sqs = client(cluster, *create_key(cluster, "ann"))
    url = sqs.create_queue(QueueName="jobs")["QueueUrl"]
    cluster["controller1"].kill()
    broker.stop()
    broker.start()
    broker.wait_ready()
    sqs.send_message(QueueUrl=url, MessageBody="job")
    assert receive(sqs, url)[0]["Body"] == "job"

    with broker.config.open("a") as config:
        config.write("deny_principals: [User:ann]\n")
    cluster.reload("broker1")
    eventually("the user is locked out", lambda: "deny_principals" in error_of(sqs.list_queues))
