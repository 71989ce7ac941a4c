"""The faults of storm.py on a cluster that uses every feature at once.

The bucket and the mirror's source run beside the clients, so a machine that is partitioned from the clients loses them
too. workloads.py has the clients and their checks.
"""

import collections
import contextlib
import json
from pathlib import Path
from typing import Any

import storm
import workloads
import world
from cluster import TestCluster, eventually
from confluent_kafka import Consumer, KafkaException, TopicPartition
from harness import PARTITIONS, STALL_S_MAX, Stage
from servers.buckets import FakeStore

OUTSIDE = world.address(world.CLIENTS)
STAGE = storm.STAGE | {"settings": (
    *storm.STAGE["settings"], "brokers:log.retention.check.interval.ms=500ms", "brokers:remote.delete_after=2s",
    "brokers:offsets.topic.num.partitions=3", "brokers:transaction.state.log.num.partitions=3")}


class FeatureStage(Stage):
    def __init__(self, folder: Path, preset: str, **options: Any) -> None:
        super().__init__(folder, preset, **options)
        self.bucket_requests: collections.Counter[str] = collections.Counter()
        self.store = FakeStore(self.folder.with_name(f"{self.folder.name}-bucket"), host=OUTSIDE)
        self.store.intercept = self._count_request
        remote = json.dumps({**self.store.options(), "insecure": True, "upload_every": "1s"})
        for node in self.nodes.values():
            node.configuration = lambda node=node: f"{type(node).configuration(node)}remote: {remote}\n"
        self.source = TestCluster(self.folder.with_name(f"{self.folder.name}-source"), 1, 1, binaries=self.binaries,
                                  settings=["insecure=true", f"allow={world.NET}"])
        for node in self.source.nodes.values():
            node.host = OUTSIDE
        self._outside = contextlib.ExitStack()

    def _count_request(self, method: str, key: str) -> None:
        holds_records = key.rpartition("/")[2].count("-") == 4
        if holds_records:
            self.bucket_requests[{"GET": "GET range", "PUT": "PUT records"}.get(method, method)] += 1

    def __enter__(self) -> Any:
        with contextlib.ExitStack() as outside:
            outside.enter_context(self.store)
            outside.enter_context(self.source)
            super().__enter__()
            self._outside = outside.pop_all()
        return self

    def _leave_world(self) -> None:
        self._outside.close()
        super()._leave_world()

    def end_offsets(self, topic: str) -> int:
        """The sum over the topic's partitions."""
        settings = {"bootstrap.servers": self.bootstrap, "group.id": "unused", "log_level": 0}

        def ask() -> list[int] | None:
            with contextlib.closing(Consumer(settings)) as consumer, contextlib.suppress(KafkaException):
                return [consumer.get_watermark_offsets(TopicPartition(topic, p), 10)[1] for p in range(PARTITIONS)]
            return None

        return sum(eventually(f"all partitions of {topic} report their end", ask, STALL_S_MAX))

    def workloads(self, name: str, folder: Path) -> list[workloads.Workload]:
        """They finish in this order, so the share group sees every delayed message."""
        return [workloads.Transactions(self, name), workloads.Uploads(self, name),
                workloads.DelayedMessages(self, name), workloads.ShareGroup(self, name, folder),
                workloads.Mirror(self, name)]


def every_feature(trial: Any) -> None:
    """all faults at once, with transactions, share groups, delayed messages, a mirror and tiered storage"""
    storm.storm(trial)


KINDS = {"features": {"act": every_feature, "stage": STAGE, "stage_type": FeatureStage, "strikes": (1, (
    "transactions committed", "downloads from the bucket", "delayed messages delivered", "jobs run",
    "records mirrored"))}}
