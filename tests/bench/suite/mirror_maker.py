"""MirrorMaker 2, tuned for throughput, as the yardstick of a mirror."""

import signal
import subprocess
from pathlib import Path

import processes
from servers.apache_kafka import jars

from suite import systems

MAIN_CLASS = "org.apache.kafka.connect.mirror.MirrorMaker"
PREFIX = "source."  # of the topics that it writes
SETTINGS = {
    "clusters": "source, target",
    "source->target.enabled": "true",
    "target->source.enabled": "false",
    "tasks.max": 2,
    "replication.factor": 3,
    **{f"source.{kind}.storage.replication.factor": 1 for kind in ("offset", "config", "status")},
    "offset-syncs.topic.replication.factor": 1,
    "offset.lag.max": 100_000,
    "emit.heartbeats.enabled": "false",
    "emit.checkpoints.enabled": "false",
    "sync.topic.acls.enabled": "false",
    "source.consumer.max.poll.records": 5000,
    "source.consumer.max.partition.fetch.bytes": 4 << 20,
    "source.consumer.receive.buffer.bytes": -1,
    "target.producer.enable.idempotence": "true",
    "target.producer.max.in.flight.requests.per.connection": 5,
    "target.producer.batch.size": 512 << 10,
    "target.producer.buffer.memory": 128 << 20,
    "target.producer.max.request.size": 8 << 20,
    "target.producer.linger.ms": 20,
    "target.producer.send.buffer.bytes": -1,
    # The worker keeps its tasks while it is suspended.
    "source.session.timeout.ms": 1_800_000,
    "target.session.timeout.ms": 1_800_000,
}


class MirrorMaker:
    """One dedicated worker. It stays warm between samples, because it is suspended instead of stopped."""

    def __init__(self, directory: Path, source: str, target: str, topic: str) -> None:
        settings = SETTINGS | {"source.bootstrap.servers": source, "target.bootstrap.servers": target,
                               "source->target.topics": topic}
        file = directory / "mirror-maker.properties"
        file.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        command = ["java", *systems.KAFKA_JVM, "-cp", jars("tools"), MAIN_CLASS, str(file)]
        with open(directory / "mirror-maker.log", "ab") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def suspend(self) -> None:
        self.process.send_signal(signal.SIGSTOP)

    def resume(self) -> None:
        self.process.send_signal(signal.SIGCONT)

    def cpu_s(self) -> float:
        """Leaves out the JIT compiler, as for Kafka's brokers."""
        compilers = processes.threads_named(self.process.pid, "C[12] Compiler")
        return processes.cpu_seconds([self.process.pid]) - sum(map(processes.thread_cpu_seconds, compilers))

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
