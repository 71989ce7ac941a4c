"""This build opens the data that each release wrote (release_data.py), before and after finalizing."""

import subprocess
import time

import killed_cluster
import level_2_data
import level_3_data
import level_4_data
import level_5_data
import level_6_data
import level_7_data
import level_8_data
import pytest
import release_data
import workload
from cluster import build_bin, eventually
from release import NEWEST_LEVEL, PREVIOUS_LEVEL, RECORDED, V0_1, V0_2, V0_3, V0_4, V0_5
from release_data import PAYMENTS

from_level_7 = pytest.mark.parametrize("release", [each for each in RECORDED if each.feature_level >= 7], ids=str)


def pay(cluster, manifest, sequence):
    result = workload.produce(cluster, "payments", workload.idempotent_batch(manifest["producer_id"], sequence))
    return result["error_code"], result["base_offset"]


def assert_intact(cluster, release, manifest):
    cluster.wait_settled(seconds=90)
    assert release_data.observe(cluster, release) == manifest["observed"]
    if release.feature_level >= 2:
        level_2_data.assert_usable(cluster, manifest.get("journaled"))

    if "killed" in manifest:
        killed_cluster.assert_kept(cluster, manifest["killed"])

    for sequence in range(PAYMENTS):
        assert pay(cluster, manifest, sequence) == (0, sequence), "a repeated batch gets its old offset"

    classic, consumer = manifest["classic_member"], manifest["consumer_member"]
    fields = {"group_id": classic["group"], "member_id": classic["member_id"], "generation_id": classic["epoch"]}
    workload.ask_ok(cluster, "Heartbeat", 4, **fields)
    fields = {"group_id": consumer["group"], "member_id": consumer["member_id"], "member_epoch": consumer["epoch"]}
    assert workload.ask_ok(cluster, "ConsumerGroupHeartbeat", 1, **fields)["member_epoch"] == consumer["epoch"]


@pytest.mark.parametrize("release", RECORDED, ids=str)
def test_data_of_the_release_is_read_back_before_and_after_finalizing(tmp_path, release):
    manifest, level = release_data.manifest_of(release), release.feature_level
    with release_data.restore(tmp_path / "cluster", release) as cluster:
        assert_intact(cluster, release, manifest)
        before = cluster.ask("cluster", "upgrade")
        history = sorted({level, max(level, PREVIOUS_LEVEL)})
        assert (before["feature_level"], before["newest_feature_level"]) == (history[-1], NEWEST_LEVEL)
        assert [change["level"] for change in before["history"]] == history

        after = eventually("the upgrade is finalized", lambda: cluster.ask("cluster", "upgrade", "--finalize"), 90)
        assert after["feature_level"] == NEWEST_LEVEL
        assert [change["level"] for change in after["history"]] == sorted({*history, NEWEST_LEVEL})

        assert cluster.down() == []
        cluster.up()
        assert_intact(cluster, release, manifest)
        assert cluster.ask("cluster", "upgrade")["history"] == after["history"]
        assert pay(cluster, manifest, PAYMENTS) == (0, PAYMENTS)
        assert workload.new_producer_id(cluster) != manifest["producer_id"]
        if level >= 2:
            level_2_data.resume(cluster, manifest)
        # This cluster has other addresses than the recording, so it can look like a copy. Its bucket has no heartbeat
        # at level 3, and one with the old addresses from level 6.
        if level == 3 or level >= 6:
            eventually("the prefix is claimed", lambda: cluster.flotilla("remote", "claim", "--yes"), 120, pause=1)
        if level >= 3:
            level_3_data.resume(cluster)
        if level >= 4:
            level_4_data.resume(cluster, manifest)
        if level >= 5:
            level_5_data.resume(cluster, manifest)
        if level >= 6:
            level_6_data.resume(cluster, manifest)
        if level >= 7:
            level_7_data.resume(cluster, manifest)
        if level >= 8:
            level_8_data.resume(cluster)


@pytest.mark.full
@pytest.mark.parametrize("release", [V0_1, V0_2, V0_3, V0_4, V0_5], ids=str)
def test_a_cluster_of_an_old_level_that_was_killed_under_load_with_a_lagging_controller_opens(tmp_path, release):
    """For level 6, such a cluster is among the fixtures."""
    with killed_cluster.write(tmp_path / "cluster", release) as (cluster, manifest):
        cluster.change(binaries=build_bin())
        cluster.up()
        assert_intact(cluster, release, manifest)


def restore_at(directory, release, days_later):
    """Whenever the test runs, the servers' clocks start that long after the recording."""
    cluster, manifest = release_data.restore(directory, release), release_data.manifest_of(release)
    start_ms = manifest["sent_ms"] + days_later * level_7_data.DAY_MS
    release_data.set_clock_ahead(cluster, start_ms - int(time.time() * 1000))
    cluster.change(settings=[*cluster.settings, "brokers:log.retention.check.interval.ms=1000"])
    return cluster, manifest


@from_level_7
def test_ids_arrival_times_history_and_standby_of_the_release_continue_after_a_short_stop(tmp_path, release):
    cluster, manifest = restore_at(tmp_path / "cluster", release, days_later=0)
    with cluster, release_data.restore_source(cluster, release) as source:
        level_7_data.assert_recent(cluster, source, manifest)
        if release.feature_level >= 8:
            level_8_data.assert_recent(cluster, source)


@from_level_7
def test_ids_and_messages_of_the_release_expire_after_a_long_stop_and_kept_copies_do_not(tmp_path, release):
    cluster, manifest = restore_at(tmp_path / "cluster", release, days_later=8)
    with cluster, release_data.restore_source(cluster, release) as source:
        level_7_data.assert_aged(cluster, source, manifest)
        if release.feature_level >= 8:
            level_8_data.assert_aged(cluster)


@from_level_7
def test_the_lag_checkpoint_of_the_release_dates_a_record_whose_arrival_time_is_lost(tmp_path, release):
    cluster, manifest = restore_at(tmp_path / "cluster", release, days_later=0)
    for broker in cluster.brokers():
        (broker.data / "arrivals").unlink()
    with cluster:
        level_7_data.assert_checkpoint_is_read(cluster, manifest)


@pytest.mark.parametrize("release", [release for release in RECORDED if release.feature_level >= 3], ids=str)
def test_a_new_cluster_is_restored_from_the_bucket_of_the_release(tmp_path, release):
    observed = release_data.manifest_of(release)["observed"]
    cluster = release_data.cluster_for(release, tmp_path / "cluster", settings=workload.GROUP_SETTINGS)
    subprocess.run(["tar", "-xJf", release.fixtures / "data.tar.xz", "-C", cluster.folder, level_3_data.OBJECTS_FILE],
                   check=True)
    with cluster:
        cluster.flotilla("cluster", "restore", "--no-acls")  # the backup has ACLs, and this cluster checks none
        assert level_3_data.observe_bucket(cluster).items() <= observed.items()
        assert [row["user"] for row in cluster.ask("user", "list")] == [row[0] for row in observed["users"]]
        if release.feature_level >= 4:
            assert level_4_data.observe_bucket(cluster).items() <= observed.items()
        if release.feature_level >= 5:
            assert level_5_data.observe_bucket(cluster).items() <= observed.items()
        if release.feature_level >= 6:
            assert level_6_data.observe_bucket(cluster).items() <= observed.items()
        if release.feature_level >= 7:
            assert level_7_data.observe_bucket(cluster).items() <= observed.items()
            level_7_data.assert_finished_job_is_restored(cluster)
        if release.feature_level >= 8:
            assert level_8_data.observe_bucket(cluster).items() <= observed.items()
            level_8_data.assert_backlogs_arrive(cluster)
