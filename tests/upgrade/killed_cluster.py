"""An old cluster that was killed under load, while one of its three controllers lagged.

0.7.0 serves at every level, and keeps the level of the data that it opens. `write` therefore starts it on a
release's recorded data. `record.py 0.7.0-level-6 data` stores the result for 0.6.0.
"""

import contextlib
import dataclasses
import itertools
import tarfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import release_data
import workload
from cluster import TestCluster, eventually
from level_2_data import run
from release import V0_6, V0_7, Release, binaries
from servers.builtin_registry import record, registry_of
from wire import Connection, WireError, record_batch

CONTROLLERS, TOPIC, GROUP, PATIENCE_S = 3, "load", "loaders", 120


def assert_controllers_agree(cluster: TestCluster) -> None:
    def status(controller: Any) -> dict[str, Any]:
        with Connection(controller.address("control")) as connection:
            return connection.ask("ClusterStatus", 0, topics=[])

    def at_one_index() -> Any:
        statuses = [status(controller) for controller in cluster.controllers()]
        return len({s["applied_index"] for s in statuses}) == 1 and statuses

    statuses = eventually("all controllers have applied the same entries", at_one_index, PATIENCE_S)
    assert len({s["state_hash"] for s in statuses}) == 1


def _continue_the_recorded_clock(cluster: TestCluster, release: Release) -> None:
    """Nothing expires that way, and the new data lies as far in the future as the old."""
    with tarfile.open(release.fixtures / "data.tar.xz") as archive:
        ended_s = max(entry.mtime for entry in archive)
    release_data.set_clock_ahead(cluster, release_data.CLOCK_AHEAD_MS + int((ended_s - time.time()) * 1000))


def _add_controllers(cluster: TestCluster) -> None:
    first, *others = cluster.controllers()
    for node in (first, *cluster.brokers()):
        node.start()
    first.wait_ready(PATIENCE_S)
    for node in others:
        node.start()
        line = f"controller add {node.number}@{node.address('control')}"
        eventually(f"{node.name} is added", lambda line=line: run(cluster, line), PATIENCE_S)


def _change_metadata(cluster: TestCluster, level: int) -> None:
    run(cluster, f"topic create {TOPIC} -p 1 -r 3 --config retention.ms=-1 --wait")
    if level >= 2:
        run(cluster, "user create latecomer", "a late password\n")
        run(cluster, f"acl add latecomer --consumer --topic {TOPIC} --group {GROUP}")
    if level >= 4:
        registry_of(cluster).register("late-value", record("Late"))


def _load(cluster: TestCluster, progress: dict[str, int], stopping: threading.Event) -> None:
    """Appends 0, 1, 2, ... and commits each offset, until the brokers are gone."""
    producer_id = workload.new_producer_id(cluster)

    def is_acknowledged(api: str, version: int, **fields: Any) -> bool:
        for broker in itertools.takewhile(lambda _: not stopping.is_set(), itertools.cycle(cluster.brokers())):
            try:
                with Connection(broker.address("kafka")) as connection:
                    codes = workload.error_codes(connection.ask(api, version, **fields)) - {0}
            except (WireError, OSError):
                continue
            assert codes <= workload.RETRIABLE
            if not codes:
                return True
        return False

    for n in itertools.count():
        batch = record_batch([b"%d" % n], producer_id=producer_id, producer_epoch=0, base_sequence=n)
        topics = [{"name": TOPIC, "partitions": [{"index": 0, "records": batch}]}]
        if not is_acknowledged("Produce", 9, acks=-1, timeout_ms=30000, topics=topics):
            return
        progress["records"] = n + 1
        offsets = [{"name": TOPIC, "partitions": [{"partition_index": 0, "committed_offset": n + 1}]}]
        if not is_acknowledged("OffsetCommit", 9, group_id=GROUP, generation_id_or_member_epoch=-1, topics=offsets):
            return
        progress["offset"] = n + 1


def _kill_under_load(cluster: TestCluster) -> dict[str, int]:
    """Returns how many records and which offset were acknowledged."""
    progress, stopping = {"records": 0, "offset": 0}, threading.Event()
    with ThreadPoolExecutor() as pool:
        load = pool.submit(_load, cluster, progress, stopping)
        try:
            eventually("the load runs", lambda: progress["offset"] >= 100 or load.done(), PATIENCE_S)
            list(pool.map(lambda node: node.kill(), cluster.nodes.values()))
        finally:
            stopping.set()
        load.result()
    return progress


@contextlib.contextmanager
def write(directory: Path, release: Release, port: int | None = None) -> Iterator[tuple[TestCluster, dict[str, Any]]]:
    """Yields the killed cluster, whose bucket still runs, and a manifest like that of the release."""
    cluster = release_data.restore(directory, dataclasses.replace(release, controllers=CONTROLLERS),
                                   binaries=binaries(V0_7), port=port)
    if release.feature_level >= 2:
        _continue_the_recorded_clock(cluster, release)
    manifest = release_data.manifest_of(release)
    _add_controllers(cluster)
    with cluster:
        cluster.wait_settled(PATIENCE_S)
        assert_controllers_agree(cluster)
        next(node for node in cluster.controllers()[1:] if node is not cluster.leading_controller()).kill()
        _change_metadata(cluster, release.feature_level)
        manifest["observed"] = release_data.observe(cluster, release)
        assert cluster.cluster_status()["feature_level"] == release.feature_level
        manifest["killed"] = _kill_under_load(cluster)
        yield cluster, manifest


def assert_kept(cluster: TestCluster, acknowledged: dict[str, int]) -> None:
    """The manifest's `observed` has the metadata that the lagging controller missed."""
    values = run(cluster, f"consume {TOPIC}")
    assert values == [str(n) for n in range(len(values))]
    assert len(values) - acknowledged["records"] in (0, 1)
    (topic,) = workload.ask_ok(cluster, "OffsetFetch", 7, group_id=GROUP, topics=None)["topics"]
    assert topic["partitions"][0]["committed_offset"] - acknowledged["offset"] in (0, 1)
    assert_controllers_agree(cluster)


def record_fixture(directory: Path, release: Release) -> None:
    with write(directory / "cluster", V0_6, release_data.RECORDING_PORT) as (cluster, manifest):
        pass  # leaving the block saves the bucket's objects
    release_data.store(release, cluster, manifest)
