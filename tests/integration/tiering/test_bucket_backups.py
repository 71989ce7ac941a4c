"""`flotilla remote upload`, `verify` and `status --check`, by docs/operations/bucket-backups.md."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from cluster import eventually
from servers.buckets import BucketCluster, FakeStore, error
from test_cluster_restore import RECORDS, TIERED, SecureBucketCluster, key_file
from test_manual import Page
from test_remote_commands import FAST, SETTINGS, fill_tiered


@pytest.fixture(scope="module")
def key(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return Path(key_file(tmp_path_factory.mktemp("key") / "backup.key"))


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory, key: Path) -> Iterator[BucketCluster]:
    """It uploads only when it is told to."""
    folder = tmp_path_factory.mktemp("backups")
    with FakeStore(folder / "store") as store, \
            BucketCluster(folder / "cluster", store, remote={"upload_every": "1h", "backup_key_file": str(key)},
                          settings=["broker:offsets.topic.num.partitions=2"]) as cluster:
        eventually("the bucket works", lambda: cluster.flotilla("remote", "check"), 120)
        assert "without topics" in failure(cluster, "verify")
        cluster.flotilla("topic", "create", "orders", "--partitions", 1, *TIERED, "--wait")
        cluster.flotilla("produce", "orders", stdin=RECORDS)
        cluster.flotilla("group", "reset", "billing", "orders", "--to", "20", "--yes")
        yield cluster


def failure(cluster: BucketCluster, *words: object, status: int = 1) -> str:
    done = cluster.run("remote", *words)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout + done.stderr


def test_the_page_can_be_followed(cluster: BucketCluster, key: Path) -> None:
    cluster.flotilla("produce", "orders", stdin=RECORDS)
    waiting = eventually("all leaders report", lambda: cluster.ask("remote", "upload", "--dry-run"))["records"]
    assert waiting["waiting_offsets"] >= 50
    assert "would lose the records" in failure(cluster, "status", "--check", "--max-age", "1ms")
    with Page("bucket-backups", cluster,
              sections=["Upload now", "Check the backup's age", "Verify the backup"]) as page:
        key_file(key)  # A new key leads to a new backup, although the metadata is unchanged.
        page.run("remote upload")
        page.run("remote status --check", repeats=True)
        page.run("remote verify", prelude=f"cd {key.parent}")
    proof = cluster.ask("remote", "verify", "--key-file", key)
    assert proof["topics"][0]["offsets"] == waiting["offsets"] + waiting["waiting_offsets"]
    assert (proof["records"]["age_ms"], proof["offsets"]["groups"]) == (0, 1)


def test_verify_needs_the_key_of_the_backup(cluster: BucketCluster, tmp_path: Path) -> None:
    assert "name your saved copy" in failure(cluster, "verify")
    assert "does not open the backup" in failure(cluster, "verify", "--key-file", key_file(tmp_path / "other"))
    assert "absent" in failure(cluster, "verify", "--key-file", tmp_path / "absent", status=2)


def test_checks_name_a_damaged_object_and_pass_after_its_repair(cluster: BucketCluster, key: Path) -> None:
    verify = ("verify", "--key-file", key)
    objects = cluster.store.objects
    cluster.flotilla("remote", "upload")
    records = min(name for name in cluster.store.keys("") if re.search(r"/\d{20}-", name))
    objects[records] = b"x" + objects[records][1:]
    assert "were not verified" in cluster.flotilla("remote", *verify, "--quick")
    assert f"is corrupt: {records}" in failure(cluster, *verify)
    del objects["backup/metadata"]
    assert "backup/metadata is missing" in failure(cluster, "check")
    eventually("both are uploaded again", lambda: cluster.flotilla("remote", *verify), 120)


def test_an_upload_that_times_out_says_what_it_waits_for(cluster: BucketCluster) -> None:
    cluster.store.intercept = lambda method, name: error(403, "AccessDenied") if method == "PUT" else None
    cluster.flotilla("produce", "orders", stdin=RECORDS)
    eventually("the cause is named", lambda: "orders-0: cannot upload records: HTTP 403" in failure(
        cluster, "upload", "--timeout", "500ms", status=3))
    cluster.store.intercept = lambda method, name: None
    cluster.flotilla("remote", "upload")


def test_controllers_with_different_keys_fail_every_check(tmp_path: Path) -> None:
    with FakeStore(tmp_path / "store") as store:
        cluster = BucketCluster(tmp_path / "cluster", store, controllers=3, remote=FAST)
        for number, digit in enumerate("112", 1):
            cluster.remote[f"controller{number}"]["backup_key_file"] = key_file(tmp_path / f"key{number}", digit * 64)
        with cluster:
            eventually("the status says so", lambda: "different backup keys" in cluster.flotilla("cluster", "status"))
            for words in (["check"], ["status", "--check"], ["verify", "--key-file", tmp_path / "key1"]):
                eventually("it fails", lambda words=words: "different backup keys" in failure(cluster, *words))

            def metrics_show_the_fault() -> bool:
                metrics = cluster.metrics(cluster.leading_controller().name)
                return metrics["remote_restore_faults"] == 1 and 'remote_restore_age_seconds{part="offsets"}' in metrics

            # /metrics may still serve what the readiness probe rendered up to 0.9 s ago.
            eventually("the metrics show the fault", metrics_show_the_fault)
            key_file(tmp_path / "key3", "1" * 64)
            eventually("the check passes", lambda: cluster.flotilla("remote", "status", "--check"))


@pytest.mark.full
def test_a_truncated_object_is_named_and_not_blamed_on_the_store(tmp_path: Path) -> None:
    with FakeStore(tmp_path / "store") as store, BucketCluster(
            tmp_path / "cluster", store, remote={"upload_every": "200ms"}, settings=SETTINGS) as cluster:
        eventually("the bucket works", lambda: cluster.flotilla("remote", "check"), 120)
        fill_tiered(cluster, "events")
        names = [name for name in store.keys("") if re.search(r"/0{20}-", name)]
        store.objects.update({name: store.objects.get(name, b"")[:-100] for name in names})

        def names_the_object() -> bool:
            cluster.run("consume", "events", "--timeout", "1s")
            status = cluster.ask("remote", "status")
            return all(node["state"] == "ok" for node in status["nodes"]) and any(
                f"is corrupt: {name}" in str(status["topics"][0]["error"]) for name in names)

        eventually("the status names the object", names_the_object, 60)


@pytest.mark.full
def test_uploading_and_verifying_need_alter_on_the_cluster(tmp_path: Path) -> None:
    with FakeStore(tmp_path / "store") as store, SecureBucketCluster(tmp_path / "cluster", store) as cluster:
        visitor = cluster.issue_user("visitor")
        cluster.flotilla("acl", "add", "visitor", "--cluster", "--operation", "describe")
        eventually("a visitor may check", lambda: cluster.flotilla("remote", "check", "--certs", visitor), 120)
        for words in (["upload"], ["verify"], ["verify", "--quick"]):
            assert "no Alter permission" in failure(cluster, *words, "--certs", visitor)


def test_tiered_topics_without_any_bucket_are_a_problem_until_tiering_is_off(tmp_path: Path) -> None:
    def is_reported() -> bool:
        return "topics are tiered, but no node has a bucket" in cluster.flotilla("cluster", "status")

    with FakeStore(tmp_path / "store") as store, BucketCluster(tmp_path / "cluster", store, remote=FAST) as cluster:
        cluster.flotilla("topic", "create", "orders", "--wait")
        cluster.flotilla("produce", "orders", stdin=RECORDS)
        cluster.flotilla("remote", "upload")
        assert not is_reported()
        cluster.down()
        cluster.remote = dict.fromkeys(cluster.remote)
        cluster.up()
        eventually("the status says so", is_reported)
        cluster.flotilla("cluster", "config", "set", "log.remote.storage.enable", "false")
        assert not is_reported()
