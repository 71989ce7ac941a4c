"""What clients see is the same after a switch, a return and a restore, or a failed check has named the difference.

The clusters are read only as clients read them, so this also covers what a mirror's inventory lacks.
"""

import contextlib
import json
import secrets

import pytest
from cluster import ACCEPTS_ACLS, ClusterError, eventually
from servers.buckets import BucketCluster, FakeStore
from servers.builtin_registry import record, registry_of, with_registry
from servers.mirrors import PATIENCE, fill, records
from servers.sqs_clients import attributes
from servers.sqs_cluster import SqsCluster
from wire import Connection

pytestmark = [pytest.mark.full, pytest.mark.independent]

TOPIC, BROKER, GROUP = 2, 4, 32
PASSWORD = "a long password\n"


class SqsBucketCluster(SqsCluster, BucketCluster):
    pass


def add(cluster, name):
    """One item of each kind, at values other than the defaults. The name of each begins with `name`."""
    fill(cluster, f"{name}-log", 10, "--partitions", 2, "--config", "retention.ms=40d")
    fill(cluster, f"{name}-table", 5, "--config", "cleanup.policy=compact")
    cluster.flotilla("topic", "create", f"{name}-later", "--deliver-to", f"{name}-log", "--wait")
    cluster.flotilla("produce", f"{name}-later", "--delay", "2h", stdin="pending\n")
    cluster.flotilla("group", "reset", f"{name}-readers", f"{name}-table", "--to", 2)
    cluster.flotilla("group", "reset", f"{name}-workers", f"{name}-table", "--share", "--to", 1)
    cluster.flotilla("group", "config", f"{name}-workers", "--set", "share.delivery.count.limit=7")
    cluster.flotilla("acl", "add", f"{name}-reader", "--operation", "read", "--topic", "any")
    cluster.flotilla("quota", "set", "--for-user", f"{name}-limited", "producer_byte_rate=1MiB")
    cluster.flotilla("user", "create", f"{name}-user", stdin=PASSWORD)
    registry_of(cluster).register(f"{name}-value", record(name))
    url = cluster.sqs().create_queue(QueueName=f"{name}-queue", Attributes={"VisibilityTimeout": "77"})["QueueUrl"]
    cluster.sqs().send_message(QueueUrl=url, MessageBody="job")


def change(cluster, name, step):
    cluster.flotilla("produce", f"{name}-table", "--key", "=", stdin=f"key{step}=new\n")
    cluster.flotilla("topic", "grow", f"{name}-log", 2 + step, "--wait")
    cluster.flotilla("topic", "config", f"{name}-log", "--set", f"retention.ms={40 + step}d")
    cluster.flotilla("produce", f"{name}-later", "--partition", 0, "--delay", "3h", stdin="also pending\n")
    cluster.flotilla("group", "reset", f"{name}-readers", f"{name}-table", "--to", 2 + step)
    cluster.flotilla("group", "reset", f"{name}-workers", f"{name}-table", "--share", "--to", 1 + step)
    cluster.flotilla("group", "config", f"{name}-workers", "--set", f"share.delivery.count.limit={7 + step}")
    cluster.flotilla("acl", "add", f"{name}-reader", "--operation", "read", "--topic", f"other{step}")
    cluster.flotilla("quota", "set", "--for-user", f"{name}-limited", f"producer_byte_rate={1 + step}MiB")
    registry_of(cluster).register(f"{name}-value", record(name, *(f"field{n}" for n in range(step))))
    url = cluster.sqs().get_queue_url(QueueName=f"{name}-queue")["QueueUrl"]
    cluster.sqs().set_queue_attributes(QueueUrl=url, Attributes={"VisibilityTimeout": str(77 + step)})
    cluster.sqs().send_message(QueueUrl=url, MessageBody="another job")
    cluster.flotilla("cluster", "config", "set", "log.retention.ms", f"{30 + step}d")


def delete(cluster, name):
    """Deletes what `add` has made, except the plain topics."""
    cluster.flotilla("group", "delete", f"{name}-readers")
    cluster.flotilla("group", "config", f"{name}-workers", "--unset", "share.delivery.count.limit")
    cluster.flotilla("topic", "config", f"{name}-log", "--unset", "retention.ms")
    cluster.flotilla("staged", "cancel", f"{name}-later",
                     *(row["id"] for row in cluster.ask("staged", "list", f"{name}-later")["messages"]))
    cluster.flotilla("acl", "delete", f"{name}-reader", "--operation", "read", "--topic", "any")
    cluster.flotilla("quota", "delete", "--for-user", f"{name}-limited")
    cluster.flotilla("user", "delete", f"{name}-user")
    registry_of(cluster).ok("DELETE", f"/subjects/{name}-value")
    cluster.sqs().delete_queue(QueueUrl=cluster.sqs().get_queue_url(QueueName=f"{name}-queue")["QueueUrl"])


def settings(connection, kind, name):
    (result,) = connection.ask("DescribeConfigs", 4, resources=[{"type": kind, "name": name, "keys": None}])["results"]
    assert result["error_code"] == 0
    return {row["name"]: row["value"] for row in result["configs"]}


def view(cluster):
    """{(kind, name): what a client reads}. The topics of a queue count as that queue."""
    seen, sqs, registry = {}, cluster.sqs(), registry_of(cluster)
    with Connection(cluster.bootstrap) as connection:
        for key, value in settings(connection, BROKER, "1").items():
            if key.startswith("log.") and not key.startswith("log.dir") and not key.endswith(".hours"):
                seen["default", key] = value
        for topic in connection.ask("Metadata", 12, topics=None)["topics"]:
            name = topic["name"]
            if topic["is_internal"] or "-queue" in name:
                continue
            seen["settings", name] = len(topic["partitions"]), settings(connection, TOPIC, name)
            seen["records", name] = records(cluster, name) if not name.endswith("-later") else sorted(
                (row["id"], row["due_ms"]) for row in cluster.ask("staged", "list", name)["messages"])
        for group in connection.ask("ListGroups", 4)["groups"]:
            name = group["group_id"]
            offsets = {(row["topic"], row["partition"]): row.get("committed", row.get("start_offset"))
                       for row in cluster.ask("group", "describe", name)["partitions"]}
            if offsets and "-queue" not in name:
                seen["group", name] = offsets, settings(connection, GROUP, name)
        for resource in connection.ask("DescribeAcls", 3, resource_type=1, resource_name=None, pattern_type=1,
                                       principal=None, host=None, operation=1, permission=1)["resources"]:
            for acl in resource["acls"]:
                seen[f"ACL on {resource['name']}", acl["principal"]] = acl
        for entry in connection.ask("DescribeClientQuotas", 1)["entries"]:
            seen["quota", entry["entity"][0]["name"]] = entry["values"]
        for user in connection.ask("DescribeUserScramCredentials", 0, users=None)["results"]:
            seen["user", user["user"]] = user["credentials"]
    for subject in registry.get("/subjects"):
        seen["schemas", subject] = [registry.get(f"/subjects/{subject}/versions/{version}")
                                    for version in registry.get(f"/subjects/{subject}/versions")]
    for url in sqs.list_queues().get("QueueUrls", []):
        seen["queue", url.rpartition("/")[2]] = attributes(sqs, url)
    return seen


def assert_equal_unless_named(expected, cluster, report):
    def differences():
        seen = view(cluster)
        return {item: (expected.get(item), seen.get(item)) for item in expected.keys() | seen.keys()
                if expected.get(item) != seen.get(item) and item[1] not in report}

    with contextlib.suppress(ClusterError):  # the assertion names what differs
        eventually("the clusters agree", lambda: not differences(), 60, pause=2)
    assert differences() == {}


def failures(done, findings):
    """The text of the findings that have made the command fail."""
    assert done.returncode == 1, done.stdout + done.stderr
    return json.dumps([row for row in findings if row["kind"] in ("difference", "blocker")])


def test_a_switch_and_its_return_change_nothing_that_no_check_has_named(tmp_path):
    east, west = (with_registry(SqsCluster(tmp_path / name, 1, 1, [ACCEPTS_ACLS])) for name in ("east", "west"))
    with east, west:
        for name in ("kept", "first", "second"):
            add(east, name)
        west.flotilla("mirror", "create", "east", east.bootstrap, "--standby", "--wait", *PATIENCE,
                      "--source-registry", registry_of(east).url)
        for name in ("first", "second"):
            west.flotilla("user", "create", f"{name}-user", stdin=PASSWORD)
        change(east, "kept", 1)
        delete(east, "first")
        add(east, "third")
        expected = view(east)
        eventually("the standby notices the deleted user",
                   lambda: "user delete first-user" in west.run("mirror", "status", "east").stdout, 120, pause=2)
        done = west.run("mirror", "verify", "east", "--catch-up", "45s", "--json")
        findings = json.loads(done.stdout)["findings"]
        assert [row["kind"] for row in findings if row["subject"] == "first-user"] == ["difference"]
        report = failures(done, findings)
        # The standby may have its own defaults, so those only get a warning.
        report += json.dumps([row for row in findings if row["area"] == "brokers"])
        assert "-log" not in report and "-queue" not in report, "only what needs the operator may differ"
        assert "user delete first-user" in west.run("mirror", "promote", "east").stderr
        west.flotilla("user", "delete", "first-user")
        west.flotilla("mirror", "promote", "east", "--wait", *PATIENCE)
        assert_equal_unless_named(expected, west, report)

        change(west, "kept", 2)
        delete(west, "second")
        add(west, "fourth")
        expected = view(west)
        words = ("mirror", "return", "east", "--to", east.controller_addresses, "--tails", tmp_path / "tails", "--json",
                 "--source-registry", registry_of(west).url)
        done = west.run(*words, "--dry-run")
        findings = json.loads(done.stdout)["findings"]
        # A new user, a deleted group and another default lose nothing, so they only get a warning.
        warned = [row for row in findings if row["area"] in ("users", "groups", "brokers")]
        report = failures(done, findings) + json.dumps(warned)
        west.flotilla(*words, "--yes", "--force", *PATIENCE, seconds=300)
        assert_equal_unless_named(expected, east, report)


def test_a_restore_changes_nothing(tmp_path):
    (tmp_path / "key").touch(0o600)
    (tmp_path / "key").write_text(secrets.token_hex(32) + "\n")

    def start(name):
        return with_registry(SqsBucketCluster(tmp_path / name, store, remote={"upload_every": "1s"},
                                              settings=[f"controllers:remote.backup_key_file={tmp_path / 'key'}",
                                                        ACCEPTS_ACLS]))

    with FakeStore(tmp_path / "store") as store:
        with start("lost") as lost:
            lost.flotilla("cluster", "config", "set", "log.remote.storage.enable", "true")
            for name in ("kept", "first"):
                add(lost, name)
            lost.flotilla("remote", "upload", *PATIENCE)
            change(lost, "kept", 1)
            delete(lost, "first")
            add(lost, "second")
            expected = view(lost)
            lost.flotilla("remote", "upload", *PATIENCE)
        with start("new") as new:
            new.flotilla("cluster", "restore", "--yes", *PATIENCE)
            assert_equal_unless_named(expected, new, "")
