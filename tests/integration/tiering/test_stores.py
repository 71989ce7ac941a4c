"""A topic's whole life against each store of docs/reference/buckets.md: tiering, verifying, restoring, deleting."""

import functools
from collections.abc import Callable
from pathlib import Path

import pytest
from cluster import eventually
from servers import buckets
from servers.buckets import BucketCluster, QuirkyStore, RealStore, Store, find_store, find_weed
from test_remote_commands import FAST, RECORDS, SETTINGS, fill_tiered

REAL_STORES = [
    pytest.param(store, marks=pytest.mark.skipif(program is None, reason=f"{store.__name__} is not installed"))
    for store, program in ((buckets.SeaweedFS, find_weed()), (buckets.VersionedSeaweedFS, find_weed()),
                           (buckets.MinIO, find_store("minio")), (buckets.Garage, find_store("garage")))]
IMITATIONS = [pytest.param(functools.partial(QuirkyStore, quirk=quirk), id=quirk) for quirk in QuirkyStore.QUIRKS]
OPTIONS = {"remote": FAST, "settings": [*SETTINGS, "broker:offsets.topic.num.partitions=2"]}


@pytest.mark.full
@pytest.mark.independent
@pytest.mark.parametrize("make_store", [*REAL_STORES, *IMITATIONS])
def test_a_store_that_passes_the_check_tiers_and_restores(tmp_path: Path, make_store: Callable[[Path], Store]) -> None:
    with make_store(tmp_path / "store") as store:
        with BucketCluster(tmp_path / "lost", store, **OPTIONS) as lost:
            eventually("the check passes", lambda: lost.flotilla("remote", "check"), 60)
            fill_tiered(lost, "events")
            lost.flotilla("group", "reset", "billing", "events", "--to", "20", "--yes")
            lost.flotilla("remote", "upload")
            prefix = f"a/b/{lost.topic('events')['topic_id']}/0/"
            if isinstance(store, RealStore):  # The records are then on the second page of a listing.
                assert all(store.request("PUT", f"/{prefix}-{number}")[0] == 200 for number in range(1001))
            assert lost.ask("remote", "verify", "--max-age", "1h")["records"]["offsets"] == 3000
            assert lost.flotilla("consume", "events") == RECORDS

        with BucketCluster(tmp_path / "new", store, **OPTIONS) as new:
            new.flotilla("cluster", "restore", "--yes", seconds=180)
            assert new.flotilla("consume", "events") == RECORDS
            assert [row["committed"] for row in new.ask("group", "describe", "billing")["partitions"]] == [20]
            new.flotilla("topic", "trim", "events", "--partition", 0, "--to", 3000, "--yes")
            eventually("only markers are left", lambda: all("start-" in key for key in store.keys(f"{prefix}0")), 120,
                       pause=1)
