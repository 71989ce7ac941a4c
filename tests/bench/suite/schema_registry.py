"""The schema registry at its limit of versions."""

import http.client
import itertools
import json
import statistics
import time
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import Any

from servers.builtin_registry import record, registry_of, with_registry

from suite import systems
from suite.generators import Figures
from suite.workload import Metric, OneController

VERSIONS_PER_SUBJECT = 10
REQUESTS = 200  # of each kind in one measurement
FILLERS = 4


def request_ms(connection: http.client.HTTPConnection, method: str, target: str, body: Any = None) -> float:
    began = time.perf_counter()
    connection.request(method, target, json.dumps(body).encode() if body else None)
    response = connection.getresponse()
    text = response.read()
    if response.status != 200:
        raise RuntimeError(f"{method} {target}: {text.decode()}")
    return (time.perf_counter() - began) * 1000


class SchemaRegistry(OneController):
    """Lookups, registrations and a backup with 1,000 and with 100,000 schema versions."""

    name = "schema-registry"
    runs_on = (systems.FLOTILLA,)
    accepts = ("size",)
    metrics = (
        Metric("few_lookup_ms", "1,000 versions: lookup by id, ms"),
        Metric("many_lookup_ms", "100,000 versions: lookup by id, ms"),
        Metric("few_register_ms", "1,000 versions: registration, ms"),
        Metric("many_register_ms", "100,000 versions: registration, ms"),
        Metric("listing_stall_ms", "Longest lookup while all subjects are listed, ms"),
        Metric("backup_stall_ms", "Longest lookup during a backup, ms"),
        Metric("backup_mib", "Backup, MiB"),
    )

    def prepare(self) -> None:
        cluster = with_registry(self.system.cluster)
        cluster["controller1"].stop()
        cluster.up()
        self.registry, self.versions, self.numbers = registry_of(cluster), 0, itertools.count()
        self.fill(self.sized(1000))
        self.few = self.measure("few")
        self.fill((self.options.size or self.sized(100_000)) - REQUESTS)

    def register(self, subject: str, versions: Iterable[int]) -> list[float]:
        """Every version has a schema of its own."""
        name = f"Event{next(self.numbers)}"
        schemas = (record(name, "customer", "currency", f"note{n}", id="long", amount="double") for n in versions)
        with closing(self.registry.connect()) as connection:
            return [request_ms(connection, "POST", f"/subjects/{subject}/versions", {"schema": s}) for s in schemas]

    def fill(self, total: int) -> None:
        subjects = [f"topic-{n}-value" for n in range(self.versions, total, VERSIONS_PER_SUBJECT)]
        with ThreadPoolExecutor(FILLERS) as pool:
            self.versions += sum(map(len, pool.map(lambda s: self.register(s, range(VERSIONS_PER_SUBJECT)), subjects)))

    def measure(self, size: str) -> Figures:
        subjects = self.registry.get("/subjects")
        spread = subjects[:: max(1, len(subjects) // REQUESTS)]
        ids = [self.registry.get(f"/subjects/{subject}/versions/1")["id"] for subject in spread]
        with closing(self.registry.connect()) as connection:
            lookups = [request_ms(connection, "GET", f"/schemas/ids/{schema_id}") for schema_id in ids]
        registrations = self.register("measured", range(REQUESTS))
        self.registry.ok("DELETE", "/subjects/measured")
        self.registry.ok("DELETE", "/subjects/measured?permanent=true")
        return {
            f"{size}_lookup_ms": statistics.median(lookups),
            f"{size}_register_ms": statistics.median(registrations),
        }

    def longest_lookup_ms(self, *work: Any) -> float:
        with ThreadPoolExecutor(1) as pool, closing(self.registry.connect()) as connection:
            running, longest = pool.submit(*work), 0.0
            while not longest or not running.done():
                longest = max(longest, request_ms(connection, "GET", "/schemas/ids/1"))
            running.result()
        return longest

    def sample(self) -> Figures:
        cluster = self.system.cluster
        backup = cluster.folder / f"backup-{next(self.numbers)}"
        return {
            **self.few,
            **self.measure("many"),
            "listing_stall_ms": self.longest_lookup_ms(self.registry.get, "/subjects"),
            "backup_stall_ms": self.longest_lookup_ms(cluster.flotilla, "cluster", "backup", backup),
            "backup_mib": backup.stat().st_size / 2**20,
        }
