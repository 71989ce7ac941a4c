"""All workloads, in the order in which they run."""

from suite import growth, internals, outages, partitions, traffic
from suite.workload import Workload

# Small is first, because its many requests warm a JVM soonest. Gap is last, because the Kafka brokers that it
# restarts are cold.
COMPARED: tuple[type[Workload], ...] = (
    traffic.Small, traffic.Keyed, traffic.Latency, traffic.Write, traffic.Backlog, traffic.Retention,
    partitions.Wide, partitions.Rest, partitions.Large, outages.Gap,
)
OTHERS: tuple[type[Workload], ...] = (traffic.Tiny, outages.Start, internals.Sync, internals.Calls, *growth.ALL)
WORKLOADS = {kind.name: kind for kind in (*OTHERS, *COMPARED)}
