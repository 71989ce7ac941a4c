"""flotilla cluster events, and the audit lines of resets and settings."""

import json

import pytest
from access.acl_client import Acl, create_acls
from cluster import eventually
from servers.secure_cluster import SecureCluster


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = ["brokers:offsets.topic.num.partitions=1"]
    with SecureCluster(tmp_path_factory.mktemp("events") / "cluster", settings=settings) as running:
        running.flotilla("topic", "create", "orders", "--partitions", 1, "--wait")
        running.flotilla("produce", "orders", stdin="x\n" * 100)
        for value in (7200000, 3600000, 3600000):
            running.flotilla("topic", "config", "orders", "--set", f"retention.ms={value}")
        for position in (10, "end"):
            running.flotilla("group", "reset", "billing", "orders", "--to", position)
        eventually("the resets are collected", lambda: len(messages(running, "--group", "billing")) == 2)
        yield running


def messages(cluster, *options):
    return [event["message"] for event in cluster.ask("cluster", "events", *options)]


def await_audit(cluster, node, detail):
    eventually(detail, lambda: f'"detail":{json.dumps(detail)}' in (cluster[node].folder / "audit.log").read_text())


def test_reset_is_listed_audited_and_logged(cluster):
    detail = "topic orders: partition 0 from 10 to 100; skips 90"
    event = cluster.ask("cluster", "events", "--group", "billing", "--kind", "reset")[-1]
    assert (event["message"], event["principal"], event["topic"]) == (detail, "Admin:admin", "orders")
    await_audit(cluster, "broker1", detail)
    cluster.wait_line("broker1", "offsets reset group=billing .*skips 90.")
    cluster.flotilla("group", "reset", "workers", "orders", "--to", 5, "--share")
    await_audit(cluster, "broker1", "topic orders: partition 0 to 5")


def test_consumer_outside_a_group_is_listed_only_when_it_goes_back(cluster):
    with cluster.wire("broker1", certs=cluster.admin) as client:
        for offset in (5, 50, 50, 20):
            topics = [{"name": "orders", "partitions": [{"partition_index": 0, "committed_offset": offset}]}]
            client.ask("OffsetCommit", 8, group_id="alone", generation_id_or_member_epoch=-1, topics=topics)
    listed = eventually("a reset", lambda: messages(cluster, "--group", "alone"))
    assert listed == ["topic orders: partition 0 from 50 to 20; repeats 30"]


def test_setting_has_its_values_unless_it_was_rejected(cluster):
    with cluster.wire("broker1", certs=cluster.admin) as client:
        resource = {"type": 2, "name": "orders", "configs": [{"name": "ssl.key.password", "value": "hunter2"}]}
        assert client.ask("IncrementalAlterConfigs", 1, resources=[resource])["responses"][0]["error_code"] == 40
    await_audit(cluster, "controller1", "error_code=40 configs=ssl.key.password")
    assert messages(cluster, "--topic", "orders", "--kind", "setting") == [
        "retention.ms: (default) -> 7200000", "retention.ms: 7200000 -> 3600000"]
    assert b"hunter2" not in (cluster["controller1"].data / "history").read_bytes()


def test_request_has_one_audit_line_and_an_event_for_each_setting(cluster):
    cluster.flotilla("topic", "create", "pair", "--partitions", 1)
    cluster.flotilla("topic", "config", "pair", "--set", "retention.ms=86400000", "--set", "segment.ms=3600000")
    await_audit(cluster, "controller1", "configs=retention.ms,segment.ms")
    lines = map(json.loads, (cluster["controller1"].folder / "audit.log").read_text().splitlines())
    changes = ["retention.ms: (default) -> 86400000", "segment.ms: (default) -> 3600000"]
    assert [line.get("changes") for line in lines if line.get("resource") == "pair"] == [None, changes]
    assert messages(cluster, "--topic", "pair", "--kind", "setting") == changes


def test_each_permission_reveals_only_its_events(cluster):
    as_user = ("cluster", "events", "-b", cluster.bootstrap, "--certs", cluster.issue_user("support"))
    assert "no Describe permission" in cluster.run(*as_user).stderr
    visible = set()
    for acl, gained in (
        (Acl("Allow", "Describe", "Cluster", "kafka-cluster"), set()),
        (Acl("Allow", "Describe", "Group", "billing"), set()),
        (Acl("Allow", "Describe", "Topic", "orders"), {("change", "topic orders"), ("reset", "group billing")}),
        (Acl("Allow", "DescribeConfigs", "Topic", "orders"), {("setting", "topic orders")}),
    ):
        with cluster.wire("broker1", certs=cluster.admin) as admin:
            create_acls(admin, [("support", acl)])
        visible |= gained
        assert {(event["kind"], event["object"]) for event in cluster.ask(*as_user) if event["principal"]} == visible


def test_options_select_events_and_reject_mistakes(cluster):
    assert messages(cluster, "--until", "-1h") == []
    assert "created" in messages(cluster, "--from", "-1h")
    newest = cluster.run("cluster", "events", "--group", "billing", "--count", 1)
    assert "skips 90" in newest.stdout
    assert "newest 1 of 2" in newest.stderr
    assert len(messages(cluster)) > 6
    eventually("the newest are kept", lambda: messages(cluster, "--count", 2) == messages(cluster)[-2:])
    for mistake in (("--from", "noon"), ("--kind", "x"), ("--from", "-1h", "--until", "-2h")):
        assert cluster.run("cluster", "events", *mistake).returncode == 2


def test_events_outlive_a_crash_and_a_destroyed_file(cluster):
    controller, broker = cluster["controller1"], cluster["broker1"]
    before = cluster.ask("cluster", "events", "--topic", "orders")
    eventually("the broker has a copy", lambda: b"-> 3600000" in (broker.data / "history").read_bytes())
    broker.stop()
    controller.kill()
    (controller.data / "history").write_bytes(b"\xff" * 5000)
    cluster.up()
    eventually("the events are back", lambda: cluster.ask("cluster", "events", "--topic", "orders") == before)
    assert [event["object"] for event in cluster.ask("cluster", "events", "--kind", "crash")] == ["controller 1"]
    assert "stopped cleanly" in messages(cluster, "--broker", 1)
