"""Backups and restores when a second thing has gone wrong, or the operator repeats a command with other options."""

import contextlib
import json
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest
from cluster import eventually
from confluent_kafka import Consumer, TopicPartition
from servers.buckets import BucketCluster, FakeStore, error
from servers.mirrors import GroupMember
from test_cluster_restore import PATIENCE_S, RECORDS, TIERED

SETTINGS = ["brokers:offsets.topic.num.partitions=3"]


@contextlib.contextmanager
def start(folder: Path, store: FakeStore, brokers: int = 1) -> Iterator[BucketCluster]:
    """It uploads only when it is told to."""
    with BucketCluster(folder, store, 1, brokers, remote={"upload_every": "1h"}, settings=SETTINGS) as cluster:
        eventually("the bucket works", lambda: cluster.flotilla("remote", "check"), PATIENCE_S)
        yield cluster


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[BucketCluster]:
    folder = tmp_path_factory.mktemp("second-faults")
    with FakeStore(folder / "store") as store, start(folder / "cluster", store) as cluster:
        yield cluster


def fill(cluster: BucketCluster, topic: str, *options: object) -> str:
    """Returns the new topic's id."""
    cluster.flotilla("topic", "create", topic, *TIERED, *options, "--wait")
    cluster.flotilla("produce", topic, "--partition", 0, stdin=RECORDS)
    cluster.flotilla("remote", "upload")
    return cluster.topic(topic)["topic_id"]


def output(cluster: BucketCluster, status: int, *words: object) -> str:
    done = cluster.run(*words)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout + done.stderr


def test_an_earlier_copy_does_not_count_for_a_command_that_asks_for_more(cluster: BucketCluster) -> None:
    topic_id = fill(cluster, "wide", "--partitions", 2)
    copy = ("topic", "restore", "wide", "--as", "copy")
    first = output(cluster, 0, *copy, "--partition", 0)
    assert "only of one partition" in output(cluster, 5, *copy)
    assert f"--topic-id {topic_id}" in first
    assert "without --on-missing skip" in output(cluster, 5, *copy, "--partition", 0, "--on-missing", "skip")
    assert "already been restored" in output(cluster, 0, *copy, "--partition", 0)
    cluster.flotilla("topic", "delete", "wide")
    fill(cluster, "wide")
    assert "another topic" in output(cluster, 5, *copy, "--partition", 0)


def test_a_deletion_prints_the_command_that_restores_the_topic(cluster: BucketCluster) -> None:
    fill(cluster, "deleted")
    (words,) = re.findall(r"flotilla topic restore .*(--topic-id .*)", output(cluster, 0, "topic", "delete", "deleted"))
    assert "no group has offsets" not in output(cluster, 0, "topic", "restore", *shlex.split(words))
    assert cluster.flotilla("consume", "deleted") == RECORDS


def test_records_that_were_trimmed_before_an_upload_do_not_return(cluster: BucketCluster) -> None:
    fill(cluster, "trimmed")
    cluster.flotilla("topic", "trim", "trimmed", "--partition", 0, "--to", 45, "--yes")
    cluster.flotilla("remote", "upload")
    assert cluster.ask("topic", "restore", "trimmed", "--as", "other", "--dry-run")["offsets"] == 5


def test_an_upload_does_not_claim_the_records_of_a_paused_topic(cluster: BucketCluster) -> None:
    fill(cluster, "paused", "--config", "remote.log.copy.disable=true")
    assert "That excludes" in cluster.flotilla("remote", "upload")


def test_verify_finds_a_deletion_marker_of_a_live_topic(cluster: BucketCluster) -> None:
    marker = fill(cluster, "marked") + "/deleted"
    cluster.store.objects[marker] = b""
    for options in ([], ["--quick"]):
        assert f"remove {marker}" in output(cluster, 1, "remote", "verify", *options)
    del cluster.store.objects[marker]
    cluster.flotilla("remote", "verify")


def test_the_status_keeps_a_refused_object_until_a_verification_reads_it(cluster: BucketCluster) -> None:
    key = min(cluster.store.keys(fill(cluster, "archived")))
    cluster.store.intercept = lambda *request: error(403, "InvalidObjectState") if request == ("GET", key) else None
    assert key in output(cluster, 1, "remote", "verify")
    cluster.store.intercept = lambda *request: None
    assert key in str(cluster.ask("remote", "status")["backup"]["problems"])
    cluster.flotilla("remote", "verify")
    assert cluster.ask("remote", "status")["backup"]["problems"] == []


def test_verify_names_an_older_backup_that_is_corrupt(cluster: BucketCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    fill(cluster, "history")
    assert cluster.ask("remote", "verify")["metadata"]["history_warning"] is None
    key = cluster.store.keys("backup/history/")[-1]
    fill(cluster, "history-later")
    monkeypatch.setitem(cluster.store.objects, key, b"corrupt")
    assert f"1 of the older backups cannot be used: {key}" in output(cluster, 0, "remote", "verify")


def test_a_backup_is_chosen_from_all_pages_of_the_history(
        cluster: BucketCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    for topic in ("paged", "paged-later"):
        fill(cluster, topic)
    monkeypatch.setattr(cluster.store, "page_size", 1)
    assert "paged-later" in output(cluster, 0, "cluster", "restore", "--dry-run", "--backup", "2999-01-01")


@pytest.mark.full
def test_a_lost_partition_is_not_restored_under_a_group_that_would_skip(tmp_path: Path) -> None:
    restore = ("topic", "restore", "single", "--force")
    with FakeStore(tmp_path / "store") as store, start(tmp_path / "cluster", store, 3) as cluster:
        fill(cluster, "single", "--place", 3)
        cluster.flotilla("produce", "single", stdin=RECORDS)
        for group in ("idle", "running"):
            cluster.flotilla("group", "reset", group, "single", "--to", 100, "--yes")
        cluster["broker3"].kill()
        with GroupMember(cluster.bootstrap, "running", "single", []):
            eventually("the member has joined", lambda: cluster.ask("group", "describe", "running")["members"], 120)
            eventually("both groups are found", lambda: all(f"group {group} " in cluster.run(
                *restore, "--dry-run", "--ignore-groups").stderr for group in ("idle", "running")), 120)
            refusal = output(cluster, 1, *restore)
            assert ("until its consumers stop" in refusal, "group idle was" in refusal) == (True, False)
        cluster["broker2"].kill()
        eventually("unlisted groups stop it",
                   lambda: "cannot list all groups" in cluster.run(*restore, "--dry-run").stderr, 120)
        output(cluster, 1, *restore)
        assert "flotilla group reset" in output(cluster, 0, *restore, "--ignore-groups")


@pytest.mark.full
def test_an_older_backup_keeps_the_first_groups_and_reports_a_topic_that_was_tiered_later(tmp_path: Path) -> None:
    with FakeStore(tmp_path / "store") as store:
        with start(tmp_path / "lost", store) as lost:
            lost.flotilla("topic", "create", "late", "--config", "remote.storage.enable=false", "--wait")
            fill(lost, "orders", "--partitions", 1)
            older_ms = lost.ask("cluster", "restore", "--dry-run")["backups"][-1]["time_ms"]
            lost.flotilla("topic", "config", "late", "--set", "remote.storage.enable=true")
            lost.flotilla("produce", "late", stdin=RECORDS)
            for group in "abc":
                lost.flotilla("group", "reset", group, "orders", "--to", 20, "--yes")
            lost.flotilla("remote", "upload")
        with BucketCluster(tmp_path / "new", store) as new:
            done = new.run("cluster", "restore", "--force", "--backup", f"@{older_ms}", "--json")
            assert [new.ask("group", "describe", group)["partitions"][0]["committed"] for group in "abc"] == [20] * 3
            assert (done.returncode, list(json.loads(done.stdout)["problems"])) == (6, ["late"])


@pytest.mark.parametrize("list_every", ["24h", "1s"])  # The second purge removes the deletion marker too.
def test_an_older_backup_reports_a_topic_that_was_purged_since(tmp_path: Path, list_every: str) -> None:
    remote = {"delete_after": "200ms", "list_every": list_every}
    with FakeStore(tmp_path / "store") as store:
        with BucketCluster(tmp_path / "lost", store, remote=remote) as lost:
            lost.flotilla("topic", "create", "empty", "--wait")
            topic_id = fill(lost, "purged", "--partitions", 1)
            older_ms = lost.ask("cluster", "restore", "--dry-run")["backups"][-1]["time_ms"]
            lost.flotilla("topic", "delete", "purged", "--wait")
            left = [] if list_every == "1s" else [f"{topic_id}/deleted"]
            eventually("it is purged", lambda: list(store.keys(topic_id)) == left, 120)
            lost.flotilla("remote", "upload")
        with BucketCluster(tmp_path / "new", store) as new:
            done = new.run("cluster", "restore", "--force", "--backup", f"@{older_ms}", "--json")
            assert (done.returncode, list(json.loads(done.stdout)["problems"])) == (6, ["purged"])


@pytest.mark.full
def test_with_a_broker_offline_a_deleted_topic_returns_and_a_lost_partition_rewinds_groups(tmp_path: Path) -> None:
    with FakeStore(tmp_path / "store") as store, start(tmp_path / "cluster", store, 3) as cluster:
        fill(cluster, "orders", "--partitions", 3, "--replication", 3)
        fill(cluster, "single", "--place", 3)
        cluster.flotilla("produce", "single", stdin=RECORDS)
        for group, offset in (("behind", 20), ("ahead", 80)):
            cluster.flotilla("group", "reset", group, "single", "--to", offset, "--yes")
        cluster.flotilla("topic", "delete", "orders")
        cluster["broker3"].kill()
        eventually("the broker is offline", lambda: "--force" in cluster.run("topic", "restore", "single").stderr)
        cluster.flotilla("topic", "restore", "orders")
        assert cluster.flotilla("consume", "orders") == RECORDS
        eventually("the group has a coordinator", lambda: "ahead would be moved back" in cluster.run(
            "topic", "restore", "single", "--force", "--dry-run").stderr)
        output(cluster, 0, "topic", "restore", "single", "--force", "--dry-run")
        assert "0 (restored end 50)" in cluster.flotilla("topic", "restore", "single", "--force")
        for group, offset in (("behind", 20), ("ahead", 50)):
            assert cluster.ask("group", "describe", group)["partitions"][0]["committed"] == offset


@pytest.mark.full
def test_a_restored_offset_follows_the_log_start_until_its_consumer_returns(tmp_path: Path) -> None:
    with FakeStore(tmp_path / "store") as store:
        with start(tmp_path / "lost", store) as lost:
            fill(lost, "orders", "--partitions", 1)
            lost.flotilla("group", "reset", "billing", "orders", "--to", 5, "--yes")
            lost.flotilla("remote", "upload")
            lost.flotilla("group", "reset", "billing", "orders", "--to", 30, "--yes")
        with BucketCluster(tmp_path / "new", store) as new:
            new.flotilla("cluster", "restore", "--force")
            new.flotilla("topic", "trim", "orders", "--to", 20, "--yes")
            with contextlib.closing(Consumer({"bootstrap.servers": new.bootstrap, "group.id": "billing"})) as consumer:
                assert 20 <= consumer.committed([TopicPartition("orders", 0)], PATIENCE_S)[0].offset <= 30
