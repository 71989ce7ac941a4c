"""flotilla migrate from a source whose older records are only in a bucket."""

import pytest
from cluster import eventually
from servers.buckets import BucketCluster, FakeStore
from servers.mirrors import SMALL, fill, records
from test_remote_commands import FAST, SETTINGS, fill_tiered


@pytest.mark.full
def test_a_tiered_topic_is_copied_whole_and_the_disks_are_not_called_large_enough(start_cluster, tmp_path):
    target = start_cluster(settings=SMALL)
    with FakeStore(tmp_path / "store") as store, \
            BucketCluster(tmp_path / "source", store, remote=FAST, settings=[*SMALL, *SETTINGS]) as source:
        eventually("the bucket works", lambda: source.run("remote", "check").returncode == 0, 120)
        fill_tiered(source, "archive")
        fill(source, "local", 10, "--config", "remote.storage.enable=false")
        result = target.ask("migrate", source.bootstrap, "--no-promote", seconds=240)
        warned = {row["subject"] for row in result["checks"]["findings"] if row["area"] == "disks"}
        assert (result["checks"]["disks"], warned) == ("unknown", {"archive"})
        assert records(target, "archive") == records(source, "archive")
        checks = target.ask("migrate", source.bootstrap, "--dry-run", "--name", "other", "--topic", "local",
                            "--force")["checks"]
        assert checks["disks"] == "large_enough"
