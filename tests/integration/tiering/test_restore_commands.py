"""The commands that restore one topic, rehearse a restore and guard the bucket, on real processes."""

import json
import subprocess
from pathlib import Path

import pytest
from cluster import eventually
from confirmations import open_question
from servers.buckets import BucketCluster, FakeStore
from test_cluster_restore import PATIENCE_S, RECORDS, TIERED, await_backup, start, upload_records
from test_manual import Page, wait_healthy


def fill(cluster: BucketCluster, objects: int) -> None:
    cluster.flotilla("topic", "create", "orders", "--partitions", 1, *TIERED, "--wait")
    await_backup(cluster, cluster.store)
    for number in range(1, objects + 1):
        upload_records(cluster, "orders", 50 * number)


def remove_second_object(cluster: BucketCluster) -> None:
    for key in cluster.store.keys(cluster.topic("orders")["topic_id"]):
        first_offset = key.split("/")[-1].split("-")[0]
        if first_offset.isdigit() and 50 <= int(first_offset) < 100:
            del cluster.store.objects[key]


def test_a_deleted_topic_returns_and_mistakes_get_their_exit_status(tmp_path: Path) -> None:
    with FakeStore(tmp_path / "store") as store, start(tmp_path / "cluster", store) as cluster:
        fill(cluster, 1)
        for words, status, text in ((["orders"], 5, "still has its log"), (["absent"], 4, "no such topic"),
                                    (["orders", "--as", "a/b"], 1, "invalid"),
                                    (["orders", "--as", "__consumer_offsets"], 1, "internal"),
                                    (["orders", "--as", "b", "--partition", 1], 4, "no such partition"),
                                    (["b", "--topic-id", "q1Sh1ZsxQkGm3vT0mXw9-A"], 1, "no record"),
                                    (["b", "--topic-id", "orders"], 2, "22 characters")):
            done = cluster.run("topic", "restore", *words)
            assert (done.returncode, text in done.stderr) == (status, True), done.stderr
        cluster.flotilla("topic", "delete", "orders")
        assert cluster.ask("topic", "restore", "orders", "--dry-run")["offsets"] == 50
        assert [cluster.ask("topic", "restore", "orders")["changed"] for _ in range(2)] == [True, False]
        assert cluster.flotilla("consume", "orders") == RECORDS


@pytest.mark.full
def test_the_page_can_be_followed_and_a_gap_in_a_lost_partition_needs_a_choice(tmp_path: Path) -> None:
    with FakeStore(tmp_path / "store") as store, \
            BucketCluster(tmp_path / "cluster", store, 1, 2, remote={"upload_every": "200ms"}) as cluster, \
            Page("restore-topic", cluster) as page:
        fill(cluster, 3)
        deleted_id = cluster.topic("orders")["topic_id"]
        cluster.flotilla("topic", "delete", "orders")
        page.run("restore orders")
        cluster.flotilla("remote", "purge", f"--topic-id={deleted_id}")
        eventually("the purge needs no grace period", lambda: len(store.keys(deleted_id)) == 1, PATIENCE_S)
        page.run("--as")
        assert cluster.flotilla("consume", "orders-copy") == 3 * RECORDS

        def lose_the_partition():
            broker = cluster[f"broker{cluster.topic('orders')['partitions'][0]['leader']}"]
            broker.kill()
            eventually("the broker is offline", lambda: "--force" in cluster.run("topic", "restore", "orders").stderr)
            return broker

        lost = lose_the_partition()
        page.run("--partition")
        assert cluster.flotilla("consume", "orders") == 3 * RECORDS
        lost.start()
        wait_healthy(cluster)

        lose_the_partition()
        remove_second_object(cluster)
        done = cluster.run("topic", "restore", "orders", "--partition", 0, "--force")
        assert done.returncode == 1 and "orders-0 lacks the offsets 50 to 99" in done.stdout + done.stderr
        assert cluster.run("topic", "restore", "orders", "--force", "--on-missing", "skip").returncode == 6
        assert cluster.flotilla("consume", "orders") == 2 * RECORDS
        kcat = ["kcat", "-C", "-b", cluster.bootstrap, "-t", "orders", "-e", "-q", "-X", "check.crcs=true"]
        assert subprocess.run(kcat, capture_output=True, text=True, timeout=120, check=True).stdout == 2 * RECORDS


def test_a_script_cannot_take_a_live_bucket_and_a_rehearsal_reports_lost_offsets(tmp_path: Path) -> None:
    settings = ["brokers:offsets.topic.num.partitions=2"]
    with FakeStore(tmp_path / "store") as store, start(tmp_path / "live", store, settings) as live:
        fill(live, 1)
        live.flotilla("group", "reset", "billing", "orders", "--to", "20", "--yes")
        await_backup(live, store)
        eventually("a backup of offsets", lambda: not live.ask("cluster", "restore", "--dry-run")["lacks_offsets"])
        with start(tmp_path / "second", store) as second:
            eventually("the live cluster is noticed",
                       lambda: "is still running" in second.run("cluster", "restore", "--dry-run").stderr)
            assert "is still running" in second.run("cluster", "restore", "--yes").stderr
            assert "another cluster owns" in second.run("remote", "claim", "--yes").stderr
            assert second.run("cluster", "restore", "--backup", "yesterday").returncode == 2
            newest = second.ask("cluster", "restore", "--rehearse", "--dry-run")["backups"][-1]["time"]
            store.intercept = lambda *request: (200, {}, b"corrupt") if request == ("GET", "backup/offsets-0") else None
            done = second.run("cluster", "restore", "--rehearse", "--backup", newest, "--json")
            assert (done.returncode, json.loads(done.stdout)["lost_offsets_backups"]) == (6, 1)
            assert second.flotilla("consume", "orders") == RECORDS
            assert "this cluster is a rehearsal" in second.run("cluster", "restore", "--yes").stderr
            eventually("the rehearsal is healthy", lambda: second.cluster_status()["remote_findings"] == [])
        assert "owner/2" not in store.objects


@pytest.mark.full
def test_a_restore_does_not_begin_from_a_backup_that_appeared_during_the_question(tmp_path: Path) -> None:
    with FakeStore(tmp_path / "store") as store, start(tmp_path / "live", store) as live:
        fill(live, 1)
        with start(tmp_path / "second", store) as second:
            with open_question(second, "cluster restore --rehearse", 1):
                live.flotilla("topic", "create", "later", "--partitions", 1, "--wait")
                eventually("a newer backup",
                           lambda: "later" in second.run("cluster", "restore", "--rehearse", "--dry-run").stdout,
                           PATIENCE_S)
            assert "orders" not in second.flotilla("topic", "list")
            with open_question(second, "cluster restore --rehearse", 0):
                pass
            assert second.flotilla("consume", "orders") == RECORDS
