"""The data that needs feature level 3: tiered topics, the bucket's objects and backup, a mirror, and owned copy paths.

`write` stores it, `observe` reads it without changing it, and `resume` finishes the work that `write` left open.
"""

import base64
import json
from pathlib import Path
from typing import Any

from cluster import TestCluster, eventually
from level_2_data import PATIENCE, Producer, columns, run
from servers import mirrors
from servers.buckets import BucketCluster, FakeStore

BACKUP_KEY = "3c" * 32
OBJECTS_FILE = "bucket.json"
TIERED = "--partitions 1 --config remote.storage.enable=true --config retention.ms=-1 --wait"
ARCHIVED = [f"archived {number}" for number in range(30)]
COPIED_TOPICS = ("copied.paused", "copied.promoted")
PATIENCE_S = 120


class ClusterWithStore(BucketCluster):
    """It runs its own fake store, which starts with the objects in OBJECTS_FILE and leaves its objects there."""

    def __init__(self, folder: Path, controllers: int, brokers: int, **options: Any) -> None:
        store = FakeStore(folder / "store")
        key_file = store.folder / "backup.key"
        key_file.touch(0o600)
        key_file.write_text(BACKUP_KEY)
        remote = {"upload_every": "200ms", "backup_key_file": str(key_file)}
        super().__init__(folder, store, controllers, brokers, remote, **options)

    def __enter__(self) -> Any:
        file = self.folder / OBJECTS_FILE
        saved = json.loads(file.read_text()) if file.exists() else {}
        self.store.objects = {key: base64.b64decode(text) for key, text in saved.items()}
        self.store.start()
        return super().__enter__()

    def __exit__(self, *exception: Any) -> None:
        try:
            super().__exit__(*exception)
        finally:
            self.store.kill()
        saved = {key: base64.b64encode(content).decode() for key, content in sorted(self.store.objects.items())}
        (self.folder / OBJECTS_FILE).write_text(json.dumps(saved, indent=0))


def _ask(cluster: TestCluster, line: str) -> Any:
    return cluster.ask(*line.split(), *PATIENCE)


# ---- writing ----


def new_source(directory: Path, binaries: Path | None, port: int | None = None) -> TestCluster:
    return TestCluster(directory, 1, 1, mirrors.SMALL, binaries, port)


def fill_source(source: TestCluster) -> None:
    for topic in (*COPIED_TOPICS, "uncopied"):
        mirrors.fill(source, topic, 10, "--config", "retention.ms=-1")
    run(source, "group reset copied.readers copied.paused --to 4")
    run(source, "cluster config set authorization audit")
    run(source, "acl add carol --operation read --topic copied.paused")
    run(source, "quota set --for-user carol consumer_byte_rate=1MiB")


def _write_mirror(cluster: TestCluster, source: TestCluster) -> None:
    fill_source(source)
    run(cluster, f"mirror create old {source.bootstrap} --topic copied* --group copied* --rate 1MiB --wait")
    eventually("the offsets, ACLs and quotas are copied", lambda: run(cluster, "mirror verify old"), PATIENCE_S)
    run(cluster, "mirror promote old copied.promoted --wait")
    run(cluster, "produce copied.promoted", "after the promotion\n")
    run(cluster, "mirror pause old")
    mirrors.wait_topic(cluster, "old", "copied.paused", state="paused")


def _local_start(cluster: TestCluster) -> int:
    return int(_ask(cluster, "remote status archive")["topics"][0]["partitions"][0]["local_start_offset"])


def _write_tiered_topics(cluster: TestCluster) -> None:
    run(cluster, f"topic create archive {TIERED} --config local.retention.bytes=1 --config segment.ms=200")
    run(cluster, f"topic create settings {TIERED} --config cleanup.policy=compact")
    run(cluster, "produce settings --key =", "colour=red\nsize=9\n")
    producer = Producer(cluster, "archiver")
    assert not any([producer.init(), producer.produce("archive", b"aborted"), producer.end(commit=False)])
    run(cluster, "produce archive", "".join(f"{record}\n" for record in ARCHIVED))
    run(cluster, "group reset archivists archive --to 7")


def move_archive_off_the_disk(cluster: TestCluster) -> None:
    """Afterwards the aborted transaction and the records of ARCHIVED are only in the bucket."""
    end = 2 + len(ARCHIVED)

    def has_left_the_disk() -> bool:
        run(cluster, "produce archive", "filler\n")
        return _local_start(cluster) >= end

    eventually("the records have left the leader's disk", has_left_the_disk, PATIENCE_S, pause=0.2)
    await_uploads(cluster)


def await_uploads(cluster: TestCluster) -> None:
    """Waits until a restore would bring back the tiered topics whole."""
    ends = {row["topic"]: row["end"] for row in _ask(cluster, "topic offsets archive settings")}

    def is_in_the_bucket() -> bool:
        preview = _ask(cluster, "cluster restore --dry-run")
        uploaded = {row["topic"]: row["offsets"] for row in preview["topics"]}
        return ends.items() <= uploaded.items() and not preview["lacks_offsets"]

    eventually("the records and offsets are uploaded", is_in_the_bucket, PATIENCE_S, pause=0.2)


def write(cluster: TestCluster, source: TestCluster) -> None:
    _write_mirror(cluster, source)
    _write_tiered_topics(cluster)
    await_uploads(cluster)


# ---- reading ----


def observe_bucket(cluster: TestCluster) -> dict[str, Any]:
    """What a cluster that is restored from the bucket has too."""
    return {
        "archive_committed": run(cluster, "consume archive --isolation committed"),
        "archive_uncommitted": run(cluster, "consume archive --isolation uncommitted"),
        "settings": run(cluster, "consume settings"),
        "archivists": columns(_ask(cluster, "group describe archivists")["partitions"], "topic committed"),
    }


def observe(cluster: TestCluster) -> dict[str, Any]:
    return {
        **observe_bucket(cluster),
        "mirrored_topics": columns(_ask(cluster, "mirror status old")["topics"], "topic state"),
        "copied": {topic: mirrors.records(cluster, topic) for topic in COPIED_TOPICS},
        "copied_readers": columns(_ask(cluster, "group describe copied.readers")["partitions"], "topic committed"),
        "copy_paths": columns(_ask(cluster, "acl paths"), "source destination owner"),
    }


def resume(cluster: TestCluster) -> None:
    assert _local_start(cluster) >= len(ARCHIVED)
    run(cluster, "produce archive", "new\n")
    await_uploads(cluster)

    assert "mirror" in cluster.run("produce", "copied.paused", stdin="refused\n").stderr
    run(cluster, "mirror failover old --yes")
    run(cluster, "produce copied.paused", "after the failover\n")
    assert run(cluster, "consume copied.paused --from 10") == ["after the failover"]
