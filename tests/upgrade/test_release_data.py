"""This build opens the data that the release wrote (release_data.py), at both feature levels."""

import json

import release_data
import workload
from cluster import eventually
from release_data import PAYMENTS

MANIFEST = json.loads(release_data.MANIFEST.read_text())


def pay(cluster, sequence):
    result = workload.produce(cluster, "payments", workload.idempotent_batch(MANIFEST["producer_id"], sequence))
    return result["error_code"], result["base_offset"]


def assert_intact(cluster):
    cluster.wait_settled(seconds=90)
    assert release_data.observe(cluster) == MANIFEST["observed"]

    for sequence in range(PAYMENTS):
        assert pay(cluster, sequence) == (0, sequence), "a repeated batch gets its old offset"

    classic, consumer = MANIFEST["classic_member"], MANIFEST["consumer_member"]
    fields = {"group_id": classic["group"], "member_id": classic["member_id"], "generation_id": classic["epoch"]}
    workload.ask_ok(cluster, "Heartbeat", 4, **fields)
    fields = {"group_id": consumer["group"], "member_id": consumer["member_id"], "member_epoch": consumer["epoch"]}
    assert workload.ask_ok(cluster, "ConsumerGroupHeartbeat", 1, **fields)["member_epoch"] == consumer["epoch"]


def test_data_of_the_release_is_read_back_before_and_after_finalizing(tmp_path):
    with release_data.restore(tmp_path / "cluster") as cluster:
        assert_intact(cluster)
        before = cluster.ask("cluster", "upgrade")
        assert (before["feature_level"], before["newest_feature_level"], before["history"]) == (1, 2, [])

        after = eventually("the upgrade is finalized", lambda: cluster.ask("cluster", "upgrade", "--finalize"), 90)
        assert after["feature_level"] == 2
        assert [change["level"] for change in after["history"]] == [1, 2]

        assert cluster.down() == []
        cluster.up()
        assert_intact(cluster)
        assert cluster.ask("cluster", "upgrade")["history"] == after["history"]
        assert pay(cluster, PAYMENTS) == (0, PAYMENTS)
        assert workload.new_producer_id(cluster) != MANIFEST["producer_id"]
