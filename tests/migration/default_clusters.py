"""Kafka and Flotilla with one controller, three brokers and default settings, behind the same methods."""

import contextlib
import os
import shutil
import signal
from pathlib import Path
from typing import Any

from cluster import HOST, TestCluster
from servers.apache_kafka import Broker
from sources import TIMEOUT_S, Source

# These decide how soon a loss shows, and not whether it happens. With one coordinator, one check covers all groups.
SOONER = {"log.retention.check.interval.ms": 1000, "offsets.topic.num.partitions": 1}
KAFKA_SOONER = {"log.initial.task.delay.ms": 0, "offsets.retention.check.interval.ms": 1000,
                "share.coordinator.state.topic.num.partitions": 1}
CONTROLLER = 4


class KafkaNode(Broker):
    def __init__(self, kafka: DefaultKafka, number: int) -> None:
        super().__init__(kafka, number)
        self.data = self.folder / "data"

    def configuration(self) -> dict[str, Any]:
        voter = f"{HOST}:{self.kafka.controller.port}"
        is_controller = self.number == CONTROLLER
        return {
            "process.roles": "controller" if is_controller else "broker", "node.id": self.number,
            "listeners": f"CONTROLLER://{voter}" if is_controller else f"PLAINTEXT://{self.address()}",
            "controller.listener.names": "CONTROLLER", "controller.quorum.voters": f"{CONTROLLER}@{voter}",
            "log.dirs": self.data, **SOONER, **KAFKA_SOONER}

    def java(self, *words: Any, **options: Any) -> list[str]:
        variables = [f"{name}={value}" for name, value in self.kafka.environment.items()]
        return ["env", *variables, *super().java(*words, **options)]

    def stop(self) -> None:
        self.end(signal.SIGTERM, TIMEOUT_S)

    def wipe(self) -> None:
        shutil.rmtree(self.data)


class DefaultKafka(Source):
    is_kafka = True

    def __init__(self, folder: Path) -> None:
        super().__init__(folder, 3)
        self.environment: dict[str, str] = {}
        self.controller = KafkaNode(self, CONTROLLER)
        self.brokers = [KafkaNode(self, broker.number) for broker in self.brokers]
        self.nodes = {f"broker{broker.number}": broker for broker in self.brokers} | {"controller1": self.controller}

    def __enter__(self) -> Any:
        self.controller.start()
        return super().__enter__()

    def __exit__(self, *_: object) -> None:
        super().__exit__()
        self.controller.kill()


class DefaultFlotilla(TestCluster):
    is_kafka = False

    def __init__(self, folder: Path) -> None:
        super().__init__(folder, 1, 3, [f"brokers:{name}={value}" for name, value in SOONER.items()])

    def wait_settled(self, seconds: int = TIMEOUT_S) -> None:
        super().wait_settled(seconds)


def brokers_of(cluster: DefaultKafka | DefaultFlotilla) -> list[Any]:
    return [cluster[f"broker{number}"] for number in (1, 2, 3)]


def is_on_a_disk(cluster: DefaultKafka | DefaultFlotilla, value: str) -> bool:
    for broker in brokers_of(cluster):
        for directory, _, names in os.walk(broker.data):
            for name in names:
                with contextlib.suppress(FileNotFoundError):
                    if value.encode() in Path(directory, name).read_bytes():
                        return True
    return False
