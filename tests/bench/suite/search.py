"""How fast the CLI and the console search a topic, and what a search costs a producer and the controller."""

import subprocess
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from threading import Event
from typing import Any

import processes
from cluster import ClusterError
from web.console_client import ConsoleClient
from web.record_search import search

from suite import generators, systems
from suite.generators import Figures
from suite.traffic import PARTITIONS
from suite.workload import Metric, Workload

WORDS = ("order", "paid", "shipped", "invoice", "customer", "warehouse", "refund", "parcel", "address", "discount")
NEEDLE = "order lost in transit"


def rate(key: str, title: str) -> Metric:
    return Metric(key, f"{title}, MB/s", higher_is_better=True)


def document(number: int, state: str) -> str:
    note = " ".join(WORDS[number * i % 97 % len(WORDS)] for i in range(150))[:900]
    return f'{{"id": {number}, "customer": {{"city": "Oslo"}}, "note": "{note}", "state": "{state}"}}\n'


class Search(Workload):
    """One record is found among 250,000 JSON documents of about 1 KB, which are in the page cache."""

    name = "search"
    runs_on = (systems.FLOTILLA,)
    needs_own_cluster = True
    scales = "records"
    metrics = (
        rate("cli_text", "CLI: text"),
        rate("cli_pattern", "CLI: pattern"),
        rate("cli_field", "CLI: field"),
        rate("console_text", "Console: text, newest first"),
        rate("console_oldest", "Console: text, oldest first"),
        Metric("controller_mib", "Memory of the console's controller afterwards, MiB"),
        Metric("idle_p99_ms", "Produce latency p99 without a search, ms"),
        Metric("busy_p99_ms", "Produce latency p99 during a search in the console, ms"),
    )
    RECORDS = 250_000
    PER_COMMAND = 50_000

    def prepare(self) -> None:
        assert isinstance(self.system, systems.Flotilla)
        self.cluster = self.system.cluster
        self.topic = self.system.create_topic(self.name, PARTITIONS)
        self.written_topic = self.system.create_topic(f"{self.name}-writes", 1)
        lines = "".join(document(number, "paid") for number in range(self.sized(self.PER_COMMAND)))
        commands = self.scaled(self.RECORDS) // self.sized(self.PER_COMMAND)
        produce = [self.cluster.binary("flotilla"), "produce", self.topic, "--bootstrap", self.cluster.bootstrap]
        with tempfile.TemporaryFile(buffering=0) as file:  # Python would feed a pipe in small, slow pieces.
            file.write(lines.encode())
            for i in range(commands):
                file.seek(0)
                subprocess.run(produce, stdin=file, capture_output=True, check=True)
                if i == commands // 2:
                    self.cluster.flotilla("produce", self.topic, stdin=document(0, NEEDLE))
        self.size_mb = commands * len(lines) / 1e6
        self.controller = self.cluster.leading_controller()
        self.console = ConsoleClient.with_token(self.controller)

    def in_cli(self, *words: str) -> list[str]:
        return self.cluster.flotilla("consume", self.topic, *words).splitlines()

    def in_console(self, *, newest: bool) -> list[dict[str, Any]]:
        return search(self.console, topic=self.topic, filter={"grep": NEEDLE}, newest=newest)

    def mb_per_s(self, find: Callable[[], list[Any]]) -> float:
        began = time.monotonic()
        if (found := len(find())) != 1:
            raise ClusterError(f"the search found {found} records instead of one")
        return self.size_mb / (time.monotonic() - began)

    def produce_p99_ms(self) -> float:
        figures = generators.run("bench_load", self.system, self.wait, do="ask", topic=self.written_topic, partitions=1)
        return figures["p99_ms"]

    def produce_p99_ms_while_searching(self) -> float:
        is_over = Event()

        def keep_searching() -> None:
            while not is_over.is_set():
                self.in_console(newest=True)

        with ThreadPoolExecutor(1) as pool:
            searching = pool.submit(keep_searching)
            try:
                return self.produce_p99_ms()
            finally:
                is_over.set()
                searching.result()

    def sample(self) -> Figures:
        return {
            "cli_text": self.mb_per_s(lambda: self.in_cli("--grep", NEEDLE)),
            "cli_pattern": self.mb_per_s(lambda: self.in_cli("--grep-regex", r"(lost|stolen) in \w+")),
            "cli_field": self.mb_per_s(lambda: self.in_cli("--grep-field", f"state={NEEDLE}")),
            "console_text": self.mb_per_s(lambda: self.in_console(newest=True)),
            "console_oldest": self.mb_per_s(lambda: self.in_console(newest=False)),
            "idle_p99_ms": self.produce_p99_ms(),
            "busy_p99_ms": self.produce_p99_ms_while_searching(),
            "controller_mib": processes.memory_mib(self.controller.pid()),
        }
