"""A small cluster that a release wrote, and what a client sees in it.

fixtures/VERSION/data.tar.xz holds the data directories of the controllers and three brokers. data.json
holds the producers and the group members, and what `observe` returned on the release. record.py
writes both. From feature level 3 on, the archive also has the objects of the cluster's bucket, and from
level 7 on the data directories of the mirrors' source.

Nothing in the data expires, and it can be started on any ports and in any directory.
"""

import json
import os
import re
import struct
import subprocess
import tarfile
import time
from pathlib import Path
from typing import Any

import level_2_data
import level_3_data
import level_4_data
import level_5_data
import level_6_data
import level_7_data
import level_8_data
import level_8_formats
import workload
from cluster import TestCluster, build_bin
from release import Release, binaries
from servers.builtin_registry import with_registry
from servers.http_api import with_http_api

BROKERS = 3
PAYMENTS = 5  # batches of the idempotent producer, one record each
CENTURY_MS = 100 * 365 * 24 * 3600 * 1000
COMPACTED_SEGMENT = re.compile(r"\d+\.\d+\.log")
# The metadata remembers the nodes' addresses, and restored nodes dial those until they learn the new
# ones. These ports lie between those that tests listen on and the ephemeral range.
RECORDING_PORT, MIRROR_SOURCE_PORT = 32100, 32500
# No setting keeps a transactional id for more than 25 days, so the servers record with a clock that is ahead.
CLOCK_AHEAD_MS = CENTURY_MS // 2

TOPIC_SETTINGS = {
    "orders": ["retention.ms=-1", "max.message.bytes=500000"],
    "payments": ["retention.ms=-1"],
    "profiles": ["cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01", f"delete.retention.ms={CENTURY_MS}"],
}


def records_of(cluster: TestCluster, topic: str) -> list[list[Any]]:
    fields = ("partition", "offset", "timestamp_ms", "key", "value", "headers")
    lines = cluster.flotilla("consume", topic, "--timeout", "90s", "-o", "json").splitlines()
    return sorted(([json.loads(line)[field] for field in fields] for line in lines), key=lambda r: r[:2])


def _topic(cluster: TestCluster, name: str) -> dict[str, Any]:
    topic = cluster.topic(name)
    resource = {"type": 2, "name": name, "keys": None}
    configs = workload.ask_ok(cluster, "DescribeConfigs", 4, resources=[resource])["results"][0]["configs"]
    dynamic_topic_config = 1
    return {
        "topic_id": topic["topic_id"],
        "replicas": [[replica["broker"] for replica in p["replicas"]] for p in topic["partitions"]],
        "configs": {c["name"]: c["value"] for c in configs if c["source"] == dynamic_topic_config},
        "records": records_of(cluster, name),
    }


def _offsets(cluster: TestCluster, group: str) -> list[list[Any]]:
    response = workload.ask_ok(cluster, "OffsetFetch", 7, group_id=group, topics=None)
    return sorted(
        [topic["name"], p["partition_index"], p["committed_offset"], p["metadata"]]
        for topic in response["topics"]
        for p in topic["partitions"]
    )


def _classic_group(cluster: TestCluster, name: str) -> dict[str, Any]:
    group = workload.ask_ok(cluster, "DescribeGroups", 5, groups=[name])["groups"][0]
    members = {m["member_id"]: m["member_assignment"].hex() for m in group["members"]}
    return {"state": group["group_state"], "members": members, "offsets": _offsets(cluster, name)}


def _consumer_group(cluster: TestCluster, name: str) -> dict[str, Any]:
    group = workload.ask_ok(cluster, "ConsumerGroupDescribe", 0, group_ids=[name])["groups"][0]
    members = {
        m["member_id"]: {t["topic_name"]: sorted(t["partitions"]) for t in m["assignment"]["topic_partitions"]}
        for m in group["members"]
    }
    return {"state": group["state"], "members": members, "offsets": _offsets(cluster, name)}


def observe(cluster: TestCluster, release: Release) -> dict[str, Any]:
    """Everything that clients stored in the cluster."""
    return {
        "cluster_id": cluster.cluster_status()["cluster_id"],
        "topic_names": sorted(topic["topic"] for topic in cluster.ask("topic", "list")),
        "topics": {name: _topic(cluster, name) for name in TOPIC_SETTINGS},
        "classic_group": _classic_group(cluster, "billing"),
        "consumer_group": _consumer_group(cluster, "shipping"),
        "group_without_members": _offsets(cluster, "audit"),
        **(level_2_data.observe(cluster) if release.feature_level >= 2 else {}),
        **(level_3_data.observe(cluster) if release.feature_level >= 3 else {}),
        **(level_4_data.observe(cluster) if release.feature_level >= 4 else {}),
        **(level_5_data.observe(cluster) if release.feature_level >= 5 else {}),
        **(level_6_data.observe(cluster) if release.feature_level >= 6 else {}),
        **(level_7_data.observe(cluster) if release.feature_level >= 7 else {}),
        **(level_8_data.observe(cluster) if release.feature_level >= 8 else {}),
    }


def manifest_of(release: Release) -> dict[str, Any]:
    return json.loads((release.fixtures / "data.json").read_text())


def cluster_for(release: Release, directory: Path, **options: Any) -> TestCluster:
    """A cluster with the bucket and the listeners that the release's data needs. It is not started yet."""
    kind = level_3_data.ClusterWithStore if release.feature_level >= 3 else TestCluster
    cluster = kind(directory, release.controllers, BROKERS, **options)
    if release.feature_level >= 5:
        with_http_api(cluster)
    return with_registry(cluster) if release.feature_level >= 4 else cluster


def restore(directory: Path, release: Release, **options: Any) -> TestCluster:
    """A cluster, by default of this build, on a copy of the data. It is not started yet."""
    cluster = cluster_for(release, directory, settings=workload.GROUP_SETTINGS, **options)
    if release.feature_level >= 2:
        level_2_data.configure(cluster)
    if release.feature_level >= 7:
        level_7_data.configure(cluster)
    subprocess.run(["tar", "-xJf", release.fixtures / "data.tar.xz", "-C", cluster.folder], check=True)
    return cluster


def restore_source(cluster: TestCluster, release: Release) -> TestCluster:
    """The source of a restored cluster's mirrors, with that cluster's clock. It is not started yet."""
    source = level_3_data.new_source(cluster.folder / level_7_data.SOURCE_DIRECTORY, None)
    source.environment = cluster.environment
    if release.feature_level >= 8:
        level_8_data.configure_source(source, cluster)
    return source


def set_clock_ahead(cluster: TestCluster, ahead_ms: int) -> None:
    """Takes a cluster that has not been started."""
    ills = cluster.folder / "ills"  # struct ills of tests/lib/preload/ailing.c
    ills.write_bytes(struct.pack("=4q", 0, 0, 0, ahead_ms).ljust(4096, b"\0"))
    library = (build_bin().parent / "lib/ailing.so").resolve(strict=True)
    cluster.environment = {"LD_PRELOAD": str(library), "AILING": str(ills),
                           "ASAN_OPTIONS": f"{os.environ.get('ASAN_OPTIONS', '')}:verify_asan_link_order=0"}


# ---- recording ----


def _kcat(cluster: TestCluster, lines: list[str], *options: str) -> None:
    command = ["kcat", "-P", "-b", cluster.bootstrap, "-K:", *options]
    subprocess.run(command, input="".join(f"{line}\n" for line in lines), text=True, check=True)


def _write_orders(cluster: TestCluster) -> None:
    for i, codec in enumerate(("none", "gzip", "snappy", "lz4", "zstd")):
        lines = [f"{codec}-{n}:{'order ' * 8}{n}" for n in range(4)]
        _kcat(cluster, lines, "-t", "orders", "-p", str(i % 2), "-z", codec, "-H", f"codec={codec}")


def _is_compacted_past(broker_data: Path, index: int) -> bool:
    """Segments are named FIRST_INDEX.log, and FIRST_INDEX.GENERATION.log once they are compacted."""
    compacted = [path for path in broker_data.rglob("*.log") if COMPACTED_SEGMENT.fullmatch(path.name)]
    return bool(compacted) and all(
        int(path.stem) > index for path in compacted[0].parent.glob("*.log") if path not in compacted
    )


def _write_profiles(cluster: TestCluster) -> None:
    """Leaves each key exactly once, so that all replicas agree and a later compaction changes nothing."""
    one_per_batch = ("-t", "profiles", "-Z", "-X", "batch.num.messages=1")
    updates = ["kept:once", "deleted:once", *(f"user-{v % 3}:version {v}" for v in range(30)), "deleted:"]
    _kcat(cluster, updates, *one_per_batch)
    cluster.flotilla("topic", "config", "profiles", "--set", "segment.ms=200")
    # Compaction leaves the newest few hundred Raft entries alone, and each batch is one entry.
    fillers = 0
    while not all(_is_compacted_past(broker.data, 2 * len(updates)) for broker in cluster.brokers()):
        _kcat(cluster, [f"{n}:x" for n in range(fillers, fillers + 10)], *one_per_batch)
        fillers += 10
        time.sleep(0.1)
    cluster.flotilla("topic", "config", "profiles", "--unset", "segment.ms")
    assert len(records_of(cluster, "profiles")) == len({line.split(":")[0] for line in updates}) + fillers


def _write(cluster: TestCluster) -> dict[str, Any]:
    for name, settings in TOPIC_SETTINGS.items():
        options = [word for setting in settings for word in ("--config", setting)]
        cluster.flotilla("topic", "create", name, "-p", 2 if name == "orders" else 1, "-r", 3, "--wait", *options)
    cluster.flotilla("topic", "create", "deleted", "--wait")
    cluster.flotilla("topic", "delete", "deleted", "--wait")
    _write_orders(cluster)
    _write_profiles(cluster)
    producer_id = workload.new_producer_id(cluster)
    for sequence in range(PAYMENTS):
        result = workload.produce(cluster, "payments", workload.idempotent_batch(producer_id, sequence))
        assert result["error_code"] == 0
    classic = workload.join_classic(cluster, "billing", "orders", [0, 1])
    consumer = workload.join_consumer_protocol(cluster, "shipping", "orders")
    workload.commit(cluster, classic, "orders", [7, 3])
    workload.commit(cluster, consumer, "orders", [12, 8])
    workload.commit(cluster, {"group": "audit", "member_id": "", "epoch": -1}, "payments", [2])
    cluster.wait_settled()
    return {"producer_id": producer_id, "classic_member": classic, "consumer_member": consumer}


def _anonymous(entry: tarfile.TarInfo) -> tarfile.TarInfo | None:
    """Leaves out the file that only reserves disk space, the console's sign-in link, and the owner of the others."""
    entry.uid = entry.gid = 0
    entry.uname = entry.gname = ""
    return None if Path(entry.name).name in ("reserve", "console-url") else entry


def record(directory: Path, release: Release) -> None:
    settings = (*workload.GROUP_SETTINGS, "brokers:log.cleaner.backoff.ms=100", "brokers:erase_grace=0ms",
                "brokers:log.retention.check.interval.ms=500")
    cluster = cluster_for(release, directory / "cluster", settings=settings, binaries=binaries(release),
                          port=RECORDING_PORT)
    level_2_data.configure(cluster)
    set_clock_ahead(cluster, CLOCK_AHEAD_MS)
    level_7_data.configure(cluster)
    with cluster:
        manifest = _write(cluster) | level_2_data.write(cluster)
        source = level_3_data.new_source(cluster.folder / level_7_data.SOURCE_DIRECTORY, binaries(release),
                                         MIRROR_SOURCE_PORT)
        source.environment = cluster.environment
        if release.feature_level >= 8:
            level_8_data.configure_source(source, cluster)
        with source:
            level_3_data.write(cluster, source)
            manifest |= level_4_data.write(cluster, source)
            manifest |= level_5_data.write(cluster, source)
            manifest |= level_6_data.write(cluster, source)
            level_7_data.write_groups(cluster)
            manifest |= level_7_data.write(cluster, source)
            level_7_data.switch_and_return(cluster, source)
            if release.feature_level >= 8:
                level_8_data.write(cluster)
                level_8_data.expire_job(cluster)
                level_8_data.write_many_groups(cluster)
                level_8_data.write_mirrors(cluster, source)
            manifest |= level_7_data.write_times(cluster)
        level_6_data.discard_messages(cluster)
        level_6_data.checkpoint_one_broker(cluster)
        level_3_data.move_archive_off_the_disk(cluster)
        manifest["observed"] = observe(cluster, release)
        manifest["journaled"] = level_2_data.crash_with_a_record_in_the_journal(cluster, attempts=5)
    if release.feature_level >= 8:
        level_8_formats.assert_all_stored(cluster.folder)
    store(release, cluster, manifest, *source.nodes.values())


def store(release: Release, cluster: TestCluster, manifest: dict[str, Any], *other_nodes: Any) -> None:
    """Writes the release's fixture from a cluster that has stopped."""
    with tarfile.open(release.fixtures / "data.tar.xz", "w:xz") as archive:
        for node in (*cluster.nodes.values(), *other_nodes):
            archive.add(node.data, node.data.relative_to(cluster.folder), filter=_anonymous)
        archive.add(cluster.folder / level_3_data.OBJECTS_FILE, level_3_data.OBJECTS_FILE, filter=_anonymous)
    text = json.dumps(manifest, indent=1)
    one_record_per_line = re.sub(r"\n {6,}|\n {5}(?=[]}])", "", text)
    (release.fixtures / "data.json").write_text(one_record_per_line + "\n")
