"""How long default clients wait when a machine stops sending packets. silent_network.py runs the machines."""

import json
import os
import subprocess
import sys
import tempfile
from argparse import Namespace
from pathlib import Path

import programs
from servers.apache_kafka import jars

from suite import failover, generators, systems
from suite.generators import Figures
from suite.workload import Metric, Workload

FAILURES = 30
# A client that waits long takes part only in every so many failures on Flotilla.
EVERY = {"idempotent": 1, "librdkafka": 2, "Java": 6}


class Silent(Workload):
    """Default producers and consumers of librdkafka and Java, while all packets of one machine are dropped."""

    name = "silent"
    runs_on = (systems.FLOTILLA, systems.KAFKA)
    needs_own_cluster = needs_java = True
    needs_cluster = needs_warm_jvm = needs_quiet = False
    metrics = (
        Metric("librdkafka_ms", "librdkafka, median ms"),
        Metric("librdkafka_worst_ms", "librdkafka, longest ms", summarize=max),
        Metric("idempotent_ms", "librdkafka with idempotence, median ms"),
        Metric("idempotent_worst_ms", "librdkafka with idempotence, longest ms", summarize=max),
        Metric("Java_ms", "Java, median ms"),
        Metric("load", "Load average of the machine"),
    )

    def __init__(self, system: systems.System, options: Namespace) -> None:
        """The runner gets a system without processes, because the real one is in other namespaces."""
        super().__init__(systems.Flotilla(system.name, Path(), Path()), options)
        self.network: subprocess.Popen[str] | None = None
        self.silenced = 0

    @classmethod
    def supports(cls, system: systems.System) -> bool:
        return super().supports(system) and os.geteuid() == 0

    def rounds(self) -> int:
        return min(self.options.kills, self.options.rounds if self.system.name == systems.KAFKA else FAILURES)

    def start_network(self) -> subprocess.Popen[str]:
        """Everything is downloaded first, because the namespaces reach nothing."""
        java, *arguments = generators.java_command("Failover")
        libs = self.options.kafka_libs
        librdkafka = programs.python("confluent-kafka", "failover.py")().command
        plan = {
            "directory": self.resources.enter_context(tempfile.TemporaryDirectory(prefix="flotilla-bench-")),
            "kafka_libs": str(libs or Path(jars("server")).parent) if self.system.name == systems.KAFKA else None,
            "settings": self.options.set,
            "clients": {"idempotent": librdkafka, "librdkafka": librdkafka,
                        "Java": [java, failover.LIGHT_JIT, *arguments]},
        }
        command = [sys.executable, "-B", str(Path(__file__).parents[1] / "silent_network.py"),
                   json.dumps(plan, default=str)]
        network = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                   env=os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)})
        self.resources.enter_context(network)
        self.resources.callback(network.kill)
        return network

    def sample(self) -> Figures:
        self.network = self.network or self.start_network()
        clients = [name for name, n in EVERY.items() if self.system.name == systems.KAFKA or self.silenced % n == 0]
        print(1 + self.silenced % 3, *clients, file=self.network.stdin, flush=True)
        self.silenced += 1
        assert self.network.stdout
        if not (line := self.network.stdout.readline()):
            raise generators.GeneratorError("the cluster or its clients have failed")
        figures: Figures = json.loads(line) | {"load": os.getloadavg()[0]}
        print(" ", self.system.name, *(f"{key}={value:.0f}" for key, value in figures.items()), flush=True)
        if self.silenced == self.rounds():
            self.resources.close()
        return figures | {f"{name}_worst_ms": figures[f"{name}_ms"] for name in clients if name != "Java"}
