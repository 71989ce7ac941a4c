"""Large clusters in the simulator, where every process is charged the CPU time that it really uses.

docs/internals/scaling.md has the method. A sample fails if the controller leader loses its leadership."""

import os
import re
import subprocess

from cluster import ClusterError

from suite import generators, systems
from suite.generators import Figures
from suite.workload import Metric, Workload

STEP = re.compile(r"(.+?) +[\d.]+ s, longest iteration +(\d+) ms in a controller")
COMMON_STEPS = ("start", "create a topic", "cluster status", "lose a broker", "lose the controller leader",
                "plan a rebalance")


def metrics_of(*steps: str) -> tuple[Metric, ...]:
    return tuple(Metric(step, f"A controller's longest iteration, ms: {step}") for step in (*COMMON_STEPS, *steps))


class LargeCluster(Workload):
    """100 simulated brokers with 20,000 partitions."""

    name = "large-cluster"
    runs_on = (systems.FLOTILLA,)
    needs_cluster = False
    accepts = ("size", "brokers")
    programs = ("sim_large_cluster",)
    scenario = "a_large_cluster*"
    metrics = metrics_of("sleep", "restart it and return leaders", "read the records back")

    def rounds(self) -> int:
        return 1

    def sample(self) -> Figures:
        environment = {
            "SIM_UNREPLICATED": "0", **os.environ, "SIM_TEST": self.scenario, "SIM_CHARGE_CPU": "1",
            "SIM_BROKERS": str(self.options.brokers or self.sized(100, smoke=20)),
            "SIM_PARTITIONS": str(self.options.size or self.sized(20_000, smoke=400)),
            # All simulated processes share one heap of many GiB, which is slow without huge pages.
            "GLIBC_TUNABLES": "glibc.malloc.hugetlb=1",
        }
        program = generators.path_of("flotilla").parents[1] / "tests" / self.programs[0]
        figures: Figures = {}
        with subprocess.Popen([program], env=environment, stdout=subprocess.PIPE, text=True) as process:
            self.resources.callback(process.kill)
            for line in process.stdout or ():
                print(f"  {line}", end="", flush=True)
                if step := STEP.match(re.sub(r"^topic-\d+", "create a topic", line)):
                    figures[step[1]] = max(figures.get(step[1], 0), int(step[2]))
        if process.returncode:
            raise ClusterError(f"{program} exited with {process.returncode}")
        return figures


class StandIns(LargeCluster):
    """The controllers of that cluster alone; the test sends the brokers' heartbeats."""

    name = "stand-ins"
    scenario = "controllers*"
    metrics = metrics_of("add a broker")
