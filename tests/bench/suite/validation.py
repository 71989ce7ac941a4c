"""The cost of validating schemas at Produce."""

from argparse import Namespace

from cluster import HOST, free_ports
from servers.builtin_registry import Registry

from suite import generators, systems
from suite.generators import Figures
from suite.workload import Metric, Workload, prefixed

PARTITIONS = 12
RECORD_BYTES = (1024, 100)
CPU_US = "cpu_s_per_million"


class Validation(Workload):
    """Uncompressed records at full speed, with and without schema validation."""

    name = "validation"
    runs_on = (systems.FLOTILLA,)
    starts_empty = True
    system: systems.Flotilla
    metrics = tuple(Metric(f"{kind}_{size}_{CPU_US}", f"{size:,} B, {kind}: CPU µs per record")
                    for size in RECORD_BYTES for kind in ("plain", "validated"))

    def __init__(self, system: systems.Flotilla, options: Namespace) -> None:
        super().__init__(system, options)
        self.registry = Registry(free_ports())
        self.settings = (f"controller1:schema_registry.listen={HOST}:{self.registry.port}",)
        self.samples_taken = 0

    def write(self, kind: str, record_bytes: int) -> Figures:
        cluster = self.system.cluster
        topic = self.system.create_topic(kind, PARTITIONS)
        schema_id = self.registry.register(f"{topic}-value", '"bytes"')
        if kind == "validated":
            cluster.flotilla("topic", "config", topic, "--set", "flotilla.value.schema.validation=true")
        self.system.wait_until_quiet()
        figures = generators.run("bench_load", self.system, self.wait, topic=topic, do="write", warm_up=1,
                                 bytes=record_bytes, schema_id=schema_id)
        cluster.flotilla("topic", "delete", topic, "--yes")
        return prefixed(f"{kind}_{record_bytes}", figures)

    def sample(self) -> Figures:
        self.samples_taken += 1
        kinds = ("plain", "validated") if self.samples_taken % 2 else ("validated", "plain")
        return {key: value for size in RECORD_BYTES for kind in kinds for key, value in self.write(kind, size).items()}
