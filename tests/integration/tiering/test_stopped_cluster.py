"""What flotilla-controller does with the bucket when no controller runs."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from servers.buckets import BucketCluster, FakeStore
from test_backup import run_controller
from test_restore_second_faults import fill, start

HISTORY = "backup/history/metadata-"


@pytest.fixture(scope="module")
def stopped(tmp_path_factory: pytest.TempPathFactory) -> Iterator[BucketCluster]:
    folder = tmp_path_factory.mktemp("stopped")
    with FakeStore(folder / "store") as store, start(folder / "cluster", store) as cluster:
        fill(cluster, "orders", "--partitions", 1)
        cluster.flotilla("produce", "orders", stdin="last\n")
        cluster.flotilla("group", "reset", "billing", "orders", "--to", 20, "--yes")
        cluster.flotilla("remote", "upload")
        assert not cluster.down()  # Its ports stay reserved, because tests start the broker again.
        store.page_size = 1
        yield cluster


def run(cluster: BucketCluster, data: Path, status: int, *words: str) -> str:
    done = run_controller(cluster["controller1"], "--set", f"data={data}", *words)
    assert done.returncode == status, done.stdout + done.stderr
    return done.stdout + done.stderr


def test_an_intact_bucket_passes_and_nothing_is_written(stopped: BucketCluster, tmp_path: Path) -> None:
    before = dict(stopped.store.objects)
    assert "orders: 51 offsets" in run(stopped, tmp_path / "data", 0, "--verify-bucket")
    assert (stopped.store.objects, list(tmp_path.iterdir())) == (before, [])


@pytest.mark.parametrize("name", ["backup/metadata", "backup/offsets-1", f"/{0:020}-", f"/{50:020}-"])
def test_each_corrupt_or_missing_object_fails_the_verification(
        stopped: BucketCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str) -> None:
    (key,) = (key for key in stopped.store.objects if name in key)
    content = bytearray(stopped.store.objects[key])
    content[len(content) // 4] ^= 1
    monkeypatch.setitem(stopped.store.objects, key, bytes(content))
    assert key in run(stopped, tmp_path, 1, "--verify-bucket")
    del stopped.store.objects[key]
    assert (key if key == name else "orders-0 lacks the offsets") in run(stopped, tmp_path, 1, "--verify-bucket")


def test_a_gap_that_a_restore_has_accepted_passes_both_verifications(stopped: BucketCluster, tmp_path: Path) -> None:
    with FakeStore(tmp_path / "store") as store:
        store.objects = {key: content for key, content in stopped.store.objects.items()
                         if f"/{0:020}-" not in key and key != "owner/heartbeat"}
        with BucketCluster(tmp_path / "new", store, 1, 1) as new:
            assert new.run("cluster", "restore", "--yes").returncode == 6
            new.flotilla("remote", "upload")
            new.flotilla("remote", "verify")
        assert "orders: 1 offsets" in run(new, tmp_path / "data", 0, "--verify-bucket")


@pytest.mark.parametrize(("words", "status", "text"), [
    ("--backup -1h", 2, "needs --restore-from-bucket"),
    ("--recover --backup -1h", 2, "needs --restore-from-bucket"),
    ("--force", 2, "needs --restore or --recover"),
    ("--verify-bucket --restore-from-bucket", 2, "cannot be combined"),
    ("--restore-from-bucket --backup yesterday", 2, "needs a time"),
    ("--restore-from-bucket --backup -1", 2, "needs a time"),
    ("--restore-from-bucket --backup 2001-01-01", 1, "at or before that time"),
])
def test_a_slip_is_named(stopped: BucketCluster, tmp_path: Path, words: str, status: int, text: str) -> None:
    assert text in run(stopped, tmp_path, status, *words.split())


def test_an_older_backup_replaces_a_corrupt_one(
        stopped: BucketCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(stopped.store.objects, "backup/metadata", b"corrupt")
    assert "--backup TIME" in run(stopped, tmp_path, 1, "--restore-from-bucket")
    key = stopped.store.keys(HISTORY)[-1]
    time = f"@{int(key.removeprefix(HISTORY))}"
    assert time in run(stopped, tmp_path, 1, "--verify-bucket")
    run(stopped, tmp_path, 0, "--verify-bucket", "--backup", time)
    stopped["broker1"].start()
    try:
        assert key in run(stopped, tmp_path, 0, "--restore-from-bucket", "--backup", time, "--force")
    finally:
        stopped["broker1"].kill()


def test_a_restore_from_the_brokers_reads_the_backup_in_the_bucket(stopped: BucketCluster, tmp_path: Path) -> None:
    broker = stopped["broker1"]
    broker.start()
    try:
        report = run(stopped, tmp_path, 0, "--restore-from-brokers", f"1@{broker.address('control')}")
        assert "backup/metadata" in report
    finally:
        broker.kill()
