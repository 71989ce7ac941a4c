"""What a store does by itself: lifecycle rules that archive objects, and throttling."""

import pytest
from cluster import eventually
from servers.buckets import BucketCluster, FakeStore, error

DONE_WITH_LOSS = 6
SETTINGS = ["brokers:offsets.topic.num.partitions=1"]


@pytest.fixture
def store(tmp_path):
    with FakeStore(tmp_path / "store") as store:
        yield store


def start(folder, store):
    return BucketCluster(folder, store, 1, 1, remote={"upload_every": "1s"}, settings=SETTINGS)


def test_archived_objects_fail_the_checks_and_count_as_a_loss_of_the_restore(store, tmp_path):
    with start(tmp_path / "old", store) as old:
        eventually("the bucket works", lambda: old.flotilla("remote", "check"), 120)
        old.flotilla("topic", "create", "orders", "--config", "remote.storage.enable=true", "--wait")
        old.flotilla("produce", "orders", stdin="paid\n")
        old.flotilla("remote", "upload")
        keys = store.keys(old.topic("orders")["topic_id"])
        for storage_class, status in (("GLACIER", 1), ("GLACIER_IR", 0), ("DEEP_ARCHIVE", 1)):
            store.storage_classes = dict.fromkeys(keys, storage_class)
            assert old.run("remote", "verify", "--quick").returncode == status
            assert ("are archived" in str(old.ask("remote", "status")["backup"]["problems"])) == bool(status)
    with start(tmp_path / "new", store) as new:
        assert "Objects of orders (1) are archived" in new.flotilla("cluster", "restore", "--dry-run")
        assert new.run("cluster", "restore", "--yes").returncode == DONE_WITH_LOSS


@pytest.mark.parametrize("code", ["ThrottlingException", "ExpiredToken"])
def test_a_conditional_write_keeps_its_condition_after_a_status_400(store, tmp_path, code):
    rival, later_requests = b"MkU3OEVBNTcwNTJENDM2Qg\n" * 2, []

    def lose_the_race(method, key):
        if (method, key) == ("PUT", "owner/1") and key not in store.objects:
            store.objects[key] = rival
            return error(400, code)
        if (method, key) == ("GET", "owner/1") and key in store.objects:
            later_requests.append(key)
        return None

    store.intercept = lose_the_race
    with start(tmp_path / "cluster", store) as cluster:
        eventually("the owner is read", lambda: cluster.run("remote", "check") and later_requests, 120)
    assert store.objects["owner/1"] == rival
