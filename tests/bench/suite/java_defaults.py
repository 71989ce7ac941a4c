"""Workloads of Kafka's Java clients with their default settings."""

import atexit
import functools
import json
import subprocess
import time
from collections.abc import Sequence
from typing import ClassVar

from suite import disks, generators, machine, systems, traffic
from suite.generators import Figures
from suite.workload import CPU, RATE, Metric, Workload

RAFT_MESSAGES = "raft_messages_sent_total"


class Client:
    """The JVM of tests/clients/java/DefaultLoad.java, which all systems share."""

    def __init__(self) -> None:
        self.process = subprocess.Popen(generators.java_command("DefaultLoad"), stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True)
        self.warm_modes: set[tuple[str, bool]] = set()  # the mode, and whether it used TLS
        atexit.register(self.process.kill)

    def start(self, *words: object) -> None:
        """Returns when the warm-up is over."""
        print(*words, file=self.process.stdin, flush=True)
        self.read_line()

    def read_line(self) -> str:
        assert self.process.stdout
        if not (line := self.process.stdout.readline()):
            raise generators.GeneratorError("DefaultLoad failed")
        return line


shared_client = functools.cache(Client)


class JavaLoad(Workload):
    runs_on: ClassVar[Sequence[str]] = systems.UNSYNCED_KAFKA
    needs_java = True
    mode = "plain"
    partitions, record_bytes, rate = traffic.PARTITIONS, 1024, 0
    producer_settings: ClassVar[Sequence[str]] = ()
    warm_up_s = 1
    CLIENT_WARM_UP_S = 25  # On two cores, the JIT compiler still takes a third of the machine after 15 s.

    def prepare(self) -> None:
        self.topic = self.system.create_topic(self.name, self.sized(self.partitions, smoke=traffic.PARTITIONS))
        if (self.mode, self.uses_tls) not in shared_client().warm_modes:
            shared_client().warm_modes.add((self.mode, self.uses_tls))
            self.load(self.sized(self.CLIENT_WARM_UP_S), self.options.seconds)

    def connection_settings(self) -> list[str]:
        if not (certs := self.system.client_options().get("certs")):
            return []
        keystore = certs / "keystore.pem"
        keystore.write_text((certs / "key.pem").read_text() + (certs / "cert.pem").read_text())
        return ["security.protocol=SSL", "ssl.keystore.type=PEM", f"ssl.keystore.location={keystore}",
                "ssl.truststore.type=PEM", f"ssl.truststore.location={certs / 'ca.pem'}"]

    def counters(self) -> Figures:
        """A sample has the growth of each, per record."""
        return {"cpu_s_per_million": 1e6 * self.system.cpu_s()}

    def load(self, warm_up_s: int, seconds: float) -> Figures:
        client = shared_client()
        try:
            client.start(self.system.bootstrap, self.topic, self.mode, self.record_bytes, self.rate, warm_up_s,
                         seconds, *self.connection_settings(), *self.producer_settings)
            before, began = self.counters(), time.monotonic()
            figures = json.loads(client.read_line())
            after, records = self.counters(), figures["records_per_s"] * (time.monotonic() - began)
            client.read_line()
        except Exception:  # The next system needs a client that is between two samples.
            client.process.kill()
            shared_client.cache_clear()
            raise
        figures |= {key: (after[key] - before[key]) / records for key in before}
        return figures | {"mb_per_s": figures["records_per_s"] * self.record_bytes / 1e6,
                          "cpu_percent": figures["records_per_s"] * figures["cpu_s_per_million"] / 1e4}

    def sample(self) -> Figures:
        return self.load(self.sized(self.warm_up_s), self.options.seconds)


class Java(JavaLoad):
    """Java's default producer at full speed: 1 KiB records without keys, 12 partitions."""

    name = "java"
    metrics = (
        *disks.WRITE_METRICS,
        Metric("disk_requests", "Disk requests per 1,000 records", is_optional=True),
        Metric("amplification", "Bytes written to disk per byte of payload"),
    )

    def counters(self) -> Figures:
        counters = super().counters() | {"amplification": self.system.written_bytes() / self.record_bytes}
        if self.system.directory and (requests := machine.disk_requests(self.system.directory)) is not None:
            counters["disk_requests"] = 1000 * requests
        return counters

    def sample(self) -> Figures:
        figures = super().sample()
        if isinstance(self.system, systems.Kafka):  # Its warm-up would fill the disk.
            self.system.clear()
            self.prepare()
        return figures


class JavaKeyed(Java):
    """The workload java with keys, over 100 partitions."""

    name = "java-keyed"
    mode = "keyed"
    partitions = 100


class JavaWide(JavaLoad):
    """2,000 records/s of 200 B over 1,000 partitions, with one Java consumer."""

    name = "java-wide"
    mode = "followed"
    partitions, record_bytes, rate = 1000, 200, 2000
    warm_up_s = 2
    metrics = (CPU, Metric("p50_ms", "Produce latency p50, ms"), traffic.END_TO_END_LATENCY[0], RATE,
               Metric("received_per_s", "Records/s received", higher_is_better=True),
               Metric("raft_messages", "Raft messages per record"))

    def counters(self) -> Figures:
        counters = super().counters()
        if isinstance(self.system, systems.Flotilla):
            counters["raft_messages"] = self.system.metric(RAFT_MESSAGES)
        return counters
