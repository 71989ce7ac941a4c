"""Workloads of tiered storage. The bucket is a SeaweedFS on loopback, which shares the cores and the disk."""

import contextlib
import re
import statistics
import tempfile
import time
from argparse import Namespace
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Any, ClassVar

import processes
from cluster import ClusterError, eventually
from servers.buckets import BucketCluster, SeaweedFS, find_weed
from wire import Connection

from suite import generators, systems, topics
from suite.generators import Figures
from suite.workload import Metric, Workload, prefixed

MIB, GIB = 1 << 20, 1 << 30
TIMEOUT_S = 600
TIERED: dict[str, Any] = {"remote.storage.enable": "true"}
REQUESTS = re.compile(r'remote_requests_total\{operation="(\w+)",outcome="(\w+)"\}')


class BucketFlotilla(systems.Flotilla):
    """A Flotilla with a bucket, which starts with the first cluster and lasts until clear()."""

    def __init__(self, plain: systems.Flotilla) -> None:
        assert plain.directory
        super().__init__(plain.name, plain.directory, plain.binaries, plain.settings)
        self.store: Any = None
        self._store_resources = contextlib.ExitStack()

    def launch(self, settings: Sequence[str] = ()) -> None:
        assert self.directory
        if self.store is None:
            directory = self._store_resources.enter_context(tempfile.TemporaryDirectory(prefix="flotilla-bench-s3-"))
            self.store = self._store_resources.enter_context(SeaweedFS(Path(directory)))
        self.cluster = BucketCluster(self.directory, self.store, self.controllers, self.brokers,
                                     settings=[*self.settings, *settings], binaries=self.binaries)
        self.cluster.up(wait=False)

    def lose_cluster(self) -> None:
        super().clear()

    def clear(self) -> None:
        self.lose_cluster()
        self._store_resources.close()
        self.store = None

    def store_cpu_s(self) -> float:
        return processes.cpu_seconds([self.store.process.pid])

    def requests(self) -> Counter[str]:
        """Of all nodes, by operation. A node checks the bucket's owner with a GET that finds nothing."""
        counts: Counter[str] = Counter()
        for name in self.cluster.nodes:
            for key, value in self.cluster.metrics(name).items():
                if found := REQUESTS.fullmatch(key):
                    counts["owner" if found[2] == "not_found" else found[1]] += int(value)
        return counts

    def downloaded_bytes(self) -> float:
        key = 'remote_transferred_bytes_total{operation="get"}'
        return sum(self.cluster.metrics(broker.name).get(key, 0) for broker in self.cluster.brokers())

    def uploads_of_brokers(self) -> float:
        key = 'remote_requests_total{operation="put",outcome="ok"}'
        return sum(self.cluster.metrics(broker.name).get(key, 0) for broker in self.cluster.brokers())

    def remote_status(self, topic: str) -> list[dict[str, Any]]:
        return self.cluster.ask("remote", "status", topic)["topics"][0]["partitions"]


class Tiering(Workload):
    """Each sample has a new cluster and an empty bucket."""

    starts_empty = True
    runs_on = (systems.FLOTILLA,)
    system: BucketFlotilla

    def __init__(self, system: systems.Flotilla, options: Namespace) -> None:
        super().__init__(BucketFlotilla(system), options)
        self.resources.callback(self.system.clear)

    @classmethod
    def supports(cls, system: systems.System) -> bool:
        return super().supports(system) and find_weed() is not None

    def create_uploaded_topic(self, count: int) -> None:
        """Each partition has one record, which is also in the bucket."""
        self.system.create_topic(self.name, count, TIERED)
        topics.produce_to_all(self.system.bootstrap, self.name)
        eventually("all partitions are uploaded",
                   lambda: all(row["uploaded_end_offset"] for row in self.system.remote_status(self.name)),
                   TIMEOUT_S, pause=1)


class Tiered(Tiering):
    """One partition moves 1 GiB to the bucket and keeps 100 MiB. It is then read, and gets a new replica."""

    name = "tiered"
    scales = "remote bytes"
    settings = (f"brokers:log.retention.check.interval.ms={systems.RETENTION_CHECK_MS}",)
    metrics = (
        Metric("remote_gib", "Only in the bucket, GiB"),
        Metric("tiered_mb_per_s", "Produce while uploading, MB/s", higher_is_better=True),
        Metric("plain_mb_per_s", "Produce to an untiered topic, MB/s", higher_is_better=True),
        Metric("uploaded_percent", "Uploaded when the producer ends, %", higher_is_better=True),
        Metric("tiered_cpu_s_per_gb", "Produce and upload: the cluster's CPU-seconds per GB"),
        Metric("plain_cpu_s_per_gb", "Produce to an untiered topic: the cluster's CPU-seconds per GB"),
        Metric("store_cpu_s_per_gb", "Upload: the store's CPU-seconds per GB"),
        Metric("write_put_per_gib", "PUT requests per GiB written"),
        Metric("write_get_per_gib", "GET requests per GiB written"),
        Metric("first_record_ms", "First remote record, ms"),
        Metric("read_mb_per_s", "Reading remote records, MB/s", higher_is_better=True),
        Metric("read_get_per_gib", "GET requests per GiB read"),
        Metric("tiered_replace_s", "A new replica, s"),
        Metric("plain_replace_s", "A new replica of an untiered partition of 100 MiB, s"),
        Metric("replace_download_mib", "Downloaded for the new replicas, MiB"),
    )
    RECORD_BYTES = 1024
    REMOTE_BYTES: ClassVar[int] = GIB
    LOCAL_BYTES, SEGMENT_BYTES = 100 * MIB, 16 * MIB
    REPLACEMENTS = 3

    def __init__(self, system: systems.Flotilla, options: Namespace) -> None:
        super().__init__(system, options)
        self.local_bytes, self.segment_bytes = self.sized(self.LOCAL_BYTES), self.sized(self.SEGMENT_BYTES, smoke=MIB)
        if options.smoke:  # Its records fill no object.
            self.settings = (*self.settings, "remote.upload_every=1s")

    def status(self) -> dict[str, Any]:
        return self.system.remote_status(self.name)[0]

    def fill(self, topic: str, remote_bytes: int) -> Figures:
        records = (remote_bytes + self.local_bytes + self.segment_bytes) // self.RECORD_BYTES
        figures = generators.run("bench_load", self.system, do="fill", topic=topic, bytes=self.RECORD_BYTES,
                                 records=records, partitions=1)
        return {"mb_per_s": figures["mb_per_s"], "records": records, "gb": records * self.RECORD_BYTES / 1e9}

    def write_plain(self) -> Figures:
        """Its retention deletes as much from the disks as the tiered topic's local retention does."""
        self.system.create_topic("plain", 1, {"retention.bytes": self.local_bytes, "segment.bytes": self.segment_bytes,
                                              "remote.storage.enable": "false"})
        cpu_before_s = self.system.cpu_s()
        figures = self.fill("plain", self.scaled(self.REMOTE_BYTES))
        self.system.wait_until_quiet()
        return figures | {"cpu_s_per_gb": (self.system.cpu_s() - cpu_before_s) / figures["gb"]}

    def wait_for_bucket(self) -> None:
        """A new cluster takes some seconds to claim its bucket, and uploads nothing before that."""
        system = self.system
        system.create_topic("first", system.brokers, TIERED)
        topics.produce_to_all(system.bootstrap, "first")
        eventually("each leader has written its marker", lambda: system.uploads_of_brokers() >= system.brokers,
                   TIMEOUT_S, 0.5)

    def write_tiered(self) -> Figures:
        system = self.system
        self.wait_for_bucket()
        system.create_topic(self.name, 1, TIERED | {"local.retention.bytes": self.local_bytes,
                                                    "segment.bytes": self.segment_bytes})
        cpu_before_s, store_before_s, before = system.cpu_s(), system.store_cpu_s(), system.requests()
        written = self.fill(self.name, self.scaled(self.REMOTE_BYTES))
        uploaded = self.status()["uploaded_end_offset"]
        eventually("the records have left the disks",
                   lambda: self.status()["local_bytes"] <= self.local_bytes + 2 * self.segment_bytes, TIMEOUT_S, 0.5)
        system.wait_until_quiet()
        requests, size_bytes = system.requests() - before, self.status()["remote_bytes"]
        return {"tiered_mb_per_s": written["mb_per_s"], "uploaded_percent": 100 * uploaded / written["records"],
                "tiered_cpu_s_per_gb": (system.cpu_s() - cpu_before_s) / written["gb"],
                "store_cpu_s_per_gb": (system.store_cpu_s() - store_before_s) / (size_bytes / 1e9),
                **{f"write_{verb}_per_gib": requests[verb] / (size_bytes / GIB) for verb in ("put", "get")}}

    def time_first_record_ms(self) -> float:
        wanted = [{"name": self.name, "partitions": [{"index": 0, "fetch_offset": 0, "max_bytes": MIB}]}]
        with Connection(topics.leader_address(self.system.bootstrap, self.name), TIMEOUT_S) as connection:
            began = time.monotonic()
            response = connection.ask("Fetch", 11, session_epoch=-1, max_wait_ms=30_000, min_bytes=1, max_bytes=MIB,
                                      topics=wanted)
            took_ms = 1000 * (time.monotonic() - began)
        if not (result := response["topics"][0]["partitions"][0])["records"]:
            raise ClusterError(f"the first Fetch has no records, and the error code {result['error_code']}")
        return took_ms

    def read(self) -> Figures:
        records, before = self.status()["local_start_offset"], self.system.requests()
        gib = records * self.RECORD_BYTES / GIB
        first_ms = self.time_first_record_ms()
        figures = generators.run("bench_load", self.system, do="read", topic=self.name, records=records, partitions=1)
        return {"remote_gib": gib, "first_record_ms": first_ms, "read_mb_per_s": figures["mb_per_s"],
                "read_get_per_gib": (self.system.requests() - before)["get"] / gib}

    def time_new_replica_s(self, topic: str) -> float:
        def reassign(brokers: Sequence[int]) -> None:
            self.system.cluster.flotilla("partition", "reassign", f"{topic}-0", "--brokers",
                                         ",".join(map(str, brokers)), "--yes", "--wait")

        leader = topics.leaders(self.system.bootstrap, topic)[0]
        brokers = [leader, *(n for n in range(1, topics.REPLICAS + 1) if n != leader)]
        reassign(brokers[:-1])
        self.system.wait_until_quiet()
        began = time.monotonic()
        reassign(brokers)
        return time.monotonic() - began

    def replace(self) -> Figures:
        before_bytes = self.system.downloaded_bytes()
        pairs = [(self.time_new_replica_s(self.name), self.time_new_replica_s("plain"))
                 for _ in range(self.REPLACEMENTS)]
        tiered_s, plain_s = map(statistics.median, zip(*pairs, strict=True))
        return {"tiered_replace_s": tiered_s, "plain_replace_s": plain_s,
                "replace_download_mib": round((self.system.downloaded_bytes() - before_bytes) / MIB, 2)}

    def sample(self) -> Figures:
        return prefixed("plain", self.write_plain()) | self.write_tiered() | self.replace() | self.read()


class Restore(Tiering):
    """A new cluster restores 1,000 tiered partitions from the bucket."""

    name = "restore"
    scales = "partitions"
    settings = ("remote.upload_every=2s",)
    metrics = (Metric("restore_s", "Restore, until every partition serves its records, s"),
               Metric("requests_per_partition", "Requests per partition"))
    PARTITIONS: ClassVar[int] = 1000

    def is_backed_up(self, count: int) -> bool:
        rows = self.system.cluster.ask("cluster", "restore", "--dry-run", "--timeout", f"{TIMEOUT_S}s",
                                       seconds=TIMEOUT_S)["topics"]
        return any(row["topic"] == self.name and row["offsets"] >= count for row in rows)

    def sample(self) -> Figures:
        system, count = self.system, self.scaled(self.PARTITIONS)
        self.create_uploaded_topic(count)
        eventually("the bucket has the topic", lambda: self.is_backed_up(count), TIMEOUT_S, 1)
        written = topics.offsets(system.bootstrap, self.name)
        system.lose_cluster()
        system.start()
        system.wait_until_quiet()
        began = time.monotonic()
        system.cluster.flotilla("cluster", "restore", "--timeout", f"{TIMEOUT_S}s", seconds=TIMEOUT_S)
        restored = topics.offsets(system.bootstrap, self.name)
        seconds = time.monotonic() - began
        if restored != written:
            raise ClusterError(f"the restore has brought back {restored} of {written} records")
        return {"restore_s": seconds, "requests_per_partition": system.requests().total() / count}


class IdleTiered(Tiering):
    """12 idle tiered partitions for one day, which remote.list_every shortens to 12 s."""

    name = "tiered-idle"
    scales = "partitions"
    PARTITIONS, DAY_S = 12, 12  # A broker lists five partitions a second.
    settings = ("remote.upload_every=1s", f"remote.list_every={DAY_S}s", "brokers:remote.delete_after=1s")
    metrics = (Metric("list_per_day", "LIST requests per partition and day"),
               Metric("other_per_day", "Other requests per partition and day"))

    def sample(self) -> Figures:
        count = self.scaled(self.PARTITIONS)
        self.create_uploaded_topic(count)
        time.sleep(self.DAY_S)
        began, before = time.monotonic(), self.system.requests()
        time.sleep(began + self.DAY_S - time.monotonic())
        requests = self.system.requests() - before
        return {"list_per_day": requests["list"] / count,
                "other_per_day": (requests.total() - requests["list"] - requests["owner"]) / count}


ALL = (Tiered, Restore, IdleTiered)
