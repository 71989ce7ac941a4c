"""Three machines in network namespaces, and the clients of the workload `silent`, which starts this program.

For each line "MACHINE LIBRARY...", it drops all packets of that machine, prints each library's longest delay as JSON,
and ends the fault. When this program ends, the kernel ends all processes in its namespaces."""

import json
import random
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import world
from cluster import HOST, TestCluster
from servers import apache_kafka
from suite import failover, systems, topics

MACHINES = (1, 2, 3)
SETTINGS = {"idempotent": ["enable.idempotence=true"]}


class KafkaBroker(apache_kafka.Broker):
    def address(self, _listener: str = "kafka") -> str:
        return f"{world.address(self.number)}:{self.port}"

    def configuration(self) -> dict[str, Any]:
        settings: dict[str, Any] = super().configuration()
        settings["listeners"] = settings["listeners"].replace(HOST, world.address(self.number))
        for n in MACHINES:
            voters = settings["controller.quorum.voters"]
            settings["controller.quorum.voters"] = voters.replace(f"{n}@{HOST}", f"{n}@{world.address(n)}")
        return settings

    def java(self, *words: object, flags: Sequence[str] = apache_kafka.JVM) -> list[str]:
        return [*world.Network.enter(self.number), *super().java(*words, flags=flags)]


def start_kafka(directory: Path, libs: str) -> str:
    kafka = apache_kafka.ApacheKafka(directory, len(MACHINES), systems.KAFKA_SETTINGS, libs)
    kafka.brokers = [KafkaBroker(kafka, n) for n in MACHINES]
    for broker in kafka.brokers:
        broker.start()
    kafka.wait_settled()
    return ",".join(broker.address() for broker in kafka.brokers)


def start_flotilla(directory: Path, settings: Sequence[str]) -> str:
    cluster = TestCluster(directory, settings=["insecure=true", "http_insecure=true", f"allow={world.NET}", *settings])
    for node in cluster.nodes.values():
        node.host, node.enter = world.address(node.number), world.Network.enter(node.number)
    cluster.up()
    cluster.wait_settled()
    return str(cluster.bootstrap)


def report(clients: dict[str, failover.Client]) -> dict[str, float]:
    for client in clients.values():
        client.tell("report")
    return {f"{library}_ms": max(client.read_delays()) for library, client in clients.items()}


def measure(network: world.Network, bootstrap: str, victim: int,
            clients: dict[str, failover.Client]) -> dict[str, float]:
    for client in clients.values():
        topics.wait_until_in_sync(bootstrap, client.topic)
    topics.elect_preferred_leaders(bootstrap)
    for library, client in clients.items():
        topics.wait_until_preferred_replicas_lead(bootstrap, client.topic)
        client.tell(client.topic, f"bootstrap.servers={bootstrap}", *SETTINGS.get(library, []))
    report(clients)
    time.sleep(random.uniform(0, failover.CLIENT_TIMER_S))
    report(clients)
    for client in clients.values():
        assert victim in topics.leaders(bootstrap, client.topic).values(), f"{victim} leads nothing of {client.topic}"
    network.part([victim], [*MACHINES, world.CLIENTS])
    figures = report(clients)
    network.heal()
    for client in clients.values():
        client.tell("close")
    return figures


def main() -> None:
    world.enter()
    plan = json.loads(sys.argv[1])
    network, directory = world.Network(len(MACHINES)), Path(plan["directory"]) / "cluster"
    libs = plan["kafka_libs"]
    bootstrap = start_kafka(directory, libs) if libs else start_flotilla(directory, plan["settings"])
    clients = {}
    for library, command in plan["clients"].items():
        topics.create(bootstrap, library, failover.PARTITIONS, {})
        topics.offsets(bootstrap, library)
        clients[library] = failover.Client(command, library)
    for victim, *libraries in map(str.split, sys.stdin):
        chosen = {library: clients[library] for library in libraries}
        print(json.dumps(measure(network, bootstrap, int(victim), chosen)), flush=True)


if __name__ == "__main__":
    main()
