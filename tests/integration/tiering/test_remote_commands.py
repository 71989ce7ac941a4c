"""`flotilla remote`, the status and the user pages, against a fake store and against SeaweedFS."""

import json
import os
import re
import subprocess

import pytest
import yaml
from cluster import ROOT, eventually
from manual.doc_pages import code_blocks
from servers.buckets import BUCKET, NO_SEAWEEDFS, BucketCluster, FakeStore, SeaweedFS, find_weed
from servers.identity_provider import write_certificate
from test_manual import Page
from web.console_client import ConsoleClient

FAST = {"upload_every": "200ms", "list_every": "2s", "prefix": "a/b"}
SETTINGS = ["broker:log.retention.check.interval.ms=100", "remote.delete_after=200ms"]
RECORDS = "".join(f"{number:01000}\n" for number in range(3000))
needs_seaweedfs = pytest.mark.skipif(find_weed() is None, reason=NO_SEAWEEDFS)


@pytest.fixture(scope="module", params=[FakeStore, pytest.param(SeaweedFS, marks=needs_seaweedfs)])
def cluster(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("remote")
    settings = [*SETTINGS, f"controller:audit_file={folder}/audit.log"]
    with request.param(folder / "store") as store, \
            BucketCluster(folder / "cluster", store, remote=FAST, settings=settings) as cluster:
        eventually("the bucket works", lambda: cluster.run("remote", "check").returncode == 0, 120)
        yield cluster


def fill_tiered(cluster, topic):
    """Returns the topic's status once all its records are uploaded, and the first have left the disk."""
    cluster.flotilla("topic", "create", topic, "--wait", "--config", "remote.storage.enable=true",
                     "--config", "segment.bytes=1048576", "--config", "local.retention.bytes=1")
    cluster.flotilla("produce", topic, stdin=RECORDS)

    def status():
        row = cluster.ask("remote", "status", topic)["topics"][0]
        partition = row["partitions"][0]
        return partition["uploaded_end_offset"] == 3000 and partition["local_start_offset"] and row

    return eventually("the records are in the bucket", status, 120)


def store_objects(store, prefix, count):
    for number in range(count):
        if isinstance(store, FakeStore):
            store.objects[f"{prefix}{number % 11}/{number}"] = b"x"
        else:
            assert store.request("PUT", f"/{prefix}{number % 11}/{number}")[0] == 200


def test_check_passes_every_request_on_every_node_and_leaves_no_object(cluster):
    result = cluster.ask("remote", "check")
    assert result["bucket"] == f"{cluster.store.endpoint}/{BUCKET}/a/b"
    assert [node["node"] for node in result["nodes"]] == ["controller 1", "broker 1"]
    assert all([step["result"] for step in node["steps"]] == ["passed"] * 8 for node in result["nodes"])
    assert cluster.store.keys("a/b/check/") == []
    assert cluster.store.keys("a/b/owner/") == ["a/b/owner/1"]


def test_records_are_read_from_the_bucket_shown_with_their_sizes_and_deleted_with_their_topic(cluster):
    status = fill_tiered(cluster, "events")
    assert status["remote_bytes"] > len(RECORDS) and status["error"] is None
    assert cluster.flotilla("consume", "events") == RECORDS
    kcat = ["kcat", "-C", "-b", cluster.bootstrap, "-t", "events", "-e", "-q", "-X", "check.crcs=true"]
    assert subprocess.run(kcat, capture_output=True, text=True, timeout=120, check=True).stdout == RECORDS
    page = ConsoleClient.with_token(cluster["controller1"]).call("record/read", topic="events", count=3)
    assert [record["value"] for record in page["records"]] == RECORDS.split()[:3]

    topic = cluster.topic("events")
    assert topic["remote"]["partitions"][0]["uploaded_end_offset"] == 3000
    assert cluster.ask("remote", "status")["topics"][0]["reported_partitions"] == 1
    assert re.search(r"events +1 .*MiB", cluster.flotilla("remote", "status"))
    through_broker = cluster.flotilla("topic", "describe", "events", "--bootstrap", cluster.bootstrap)
    assert re.search(r"LOCAL +REMOTE +OBJECTS +UPLOAD LAG", through_broker)
    assert cluster.cluster_status()["remote_findings"] == []

    cluster.flotilla("topic", "delete", "events", "--wait")
    eventually("no object is left", lambda: cluster.store.keys(f"a/b/{topic['topic_id']}/") == [], 120)


def test_purge_removes_more_than_a_page_of_an_unknown_topic_and_refuses_an_existing_one(cluster):
    cluster.store.page_size = 7  # of the fake store
    store_objects(cluster.store, "a/b/AAAAAAAAAAAAAAAAAAAAAQ/", 1010 if os.environ.get("TESTS_TIER") == "full" else 30)
    store_objects(cluster.store, "a/b/AAAAAAAAAAAAAAAAAAAAAg/", 1)
    said = cluster.flotilla("remote", "purge", "--topic-id", "AAAAAAAAAAAAAAAAAAAAAQ")
    assert "if the bucket has any" in said and said.endswith("\n")
    eventually("the first purge has ended", lambda: cluster.ask("remote", "status")["purge_count"] == 0, 240)
    assert set(cluster.store.keys("a/b/AAAAAAAAAAAAAAAAAAAAAQ/")) <= {"a/b/AAAAAAAAAAAAAAAAAAAAAQ/deleted"}
    assert len(cluster.store.keys("a/b/AAAAAAAAAAAAAAAAAAAAAg/")) == 1
    audit = cluster.folder.parent / "audit.log"
    eventually("the purge is audited", lambda: "purge topic_id=AAAAAAAAAAAAAAAAAAAAAQ" in audit.read_text())

    cluster.flotilla("topic", "create", "plain", "--config", "remote.storage.enable=false", "--wait")
    assert "1 partition of plain" in cluster.flotilla("remote", "purge", "plain")
    for words, expected in (([f"--topic-id={cluster.topic('plain')['topic_id']}"], "which exists"),
                            (["plain", "--partition", 1], "no such partition"),
                            (["absent"], "does not exist"), (["--topic-id", "plain"], "22 characters"),
                            ([], "either TOPIC or --topic-id")):
        done = cluster.run("remote", "purge", *words)
        assert done.returncode != 0 and expected in done.stderr


def test_the_pages_can_be_followed(cluster):
    cluster.flotilla("topic", "create", "orders", "--wait")
    cluster.flotilla("produce", "orders", stdin="one\n")
    with Page("connect-bucket", cluster) as page:
        page.run("remote check")
    with Page("tiered-storage", cluster) as page:
        page.run("local.retention.ms=1d")
        eventually("an upload", lambda: cluster.ask("remote", "status", "orders")["topics"][0]["objects"], 120)
        page.run("remote status", repeats=True)
        page.run("remote.log.copy.disable=true")
        page.run("remote.storage.enable=false")
    prefix = f"a/b/{cluster.topic('orders')['topic_id']}/"
    eventually("no object is left", lambda: cluster.store.keys(prefix) == [], 120)
    assert cluster.flotilla("consume", "orders") == "one\n"


def test_configurations_of_the_page_and_of_the_compose_file_are_valid(tmp_path):
    """The check reads files and sends no request."""
    amazon, google, self_hosted = code_blocks("docs/operations/connect-bucket.md", "yaml")
    script = yaml.safe_load((ROOT / "docker-compose.tiered.yml").read_text())["services"]["setup"]["command"][-1]
    with FakeStore(tmp_path) as store:
        cluster = BucketCluster(tmp_path / "cluster", store)
        files = {"credentials_file": store.credentials_file, "ca": write_certificate(tmp_path)[0]}
        for text in (amazon, google, self_hosted, re.search(r"<< END\n(.*?)END", script, re.DOTALL)[1]):
            remote = {name: str(files[name]) if name in files else value
                      for name, value in yaml.safe_load(text)["remote"].items()}
            for node in cluster.nodes:
                assert cluster.check_config(node, remote).returncode == 0, json.dumps(remote)
