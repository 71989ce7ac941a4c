"""This build opens the data that each release wrote (release_data.py), before and after finalizing."""

import level_2_data
import pytest
import release_data
import workload
from cluster import eventually
from release import NEWEST_LEVEL, RELEASES
from release_data import PAYMENTS


def pay(cluster, manifest, sequence):
    result = workload.produce(cluster, "payments", workload.idempotent_batch(manifest["producer_id"], sequence))
    return result["error_code"], result["base_offset"]


def assert_intact(cluster, release):
    manifest = release_data.manifest_of(release)
    cluster.wait_settled(seconds=90)
    assert release_data.observe(cluster, release) == manifest["observed"]
    if release.feature_level >= 2:
        level_2_data.assert_usable(cluster)

    for sequence in range(PAYMENTS):
        assert pay(cluster, manifest, sequence) == (0, sequence), "a repeated batch gets its old offset"

    classic, consumer = manifest["classic_member"], manifest["consumer_member"]
    fields = {"group_id": classic["group"], "member_id": classic["member_id"], "generation_id": classic["epoch"]}
    workload.ask_ok(cluster, "Heartbeat", 4, **fields)
    fields = {"group_id": consumer["group"], "member_id": consumer["member_id"], "member_epoch": consumer["epoch"]}
    assert workload.ask_ok(cluster, "ConsumerGroupHeartbeat", 1, **fields)["member_epoch"] == consumer["epoch"]


@pytest.mark.parametrize("release", RELEASES, ids=str)
def test_data_of_the_release_is_read_back_before_and_after_finalizing(tmp_path, release):
    manifest, level = release_data.manifest_of(release), release.feature_level
    with release_data.restore(tmp_path / "cluster", release) as cluster:
        assert_intact(cluster, release)
        before = cluster.ask("cluster", "upgrade")
        assert (before["feature_level"], before["newest_feature_level"]) == (level, NEWEST_LEVEL)
        assert [change["level"] for change in before["history"]] == ([] if level == 1 else [level])

        after = eventually("the upgrade is finalized", lambda: cluster.ask("cluster", "upgrade", "--finalize"), 90)
        assert after["feature_level"] == NEWEST_LEVEL
        assert [change["level"] for change in after["history"]] == [level, NEWEST_LEVEL]

        assert cluster.down() == []
        cluster.up()
        assert_intact(cluster, release)
        assert cluster.ask("cluster", "upgrade")["history"] == after["history"]
        assert pay(cluster, manifest, PAYMENTS) == (0, PAYMENTS)
        assert workload.new_producer_id(cluster) != manifest["producer_id"]
        if level >= 2:
            level_2_data.resume(cluster, manifest)
