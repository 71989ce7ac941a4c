"""All workloads, in the order in which they run."""

from suite import (
    cold_reads,
    compression,
    console,
    dimensions,
    disks,
    event_loop,
    failover,
    fifo,
    groups,
    growth,
    idle_fetches,
    internals,
    java_defaults,
    jobs,
    limited_disks,
    mirroring,
    outages,
    overload,
    partitions,
    queues,
    quotas,
    reads,
    schema_registry,
    search,
    security,
    silent_broker,
    simulated,
    sizing,
    streams,
    tiering,
    traffic,
    transactions,
    validation,
)
from suite.interfaces.workload import Interfaces
from suite.workload import Workload

# Small is first, because its many requests warm a JVM soonest. Groups and transactions come after the idle
# workloads, because Kafka keeps their internal topics. Workloads that kill brokers come last on their Kafka, because
# a restarted JVM is cold. Those with TLS get a Kafka of their own.
COMPARED: tuple[type[Workload], ...] = (
    traffic.Small, traffic.Keyed, traffic.Latency, traffic.Write, traffic.Backlog, traffic.Retention,
    java_defaults.Java, java_defaults.JavaKeyed, disks.Bulk, disks.BulkDelayed, java_defaults.JavaWide,
    *compression.ALL, idle_fetches.IdleFetch, idle_fetches.MirroredWrite, event_loop.EventLoop,
    partitions.Wide, partitions.Rest, partitions.Large, reads.Fanout, reads.Read, cold_reads.ColdRead,
    mirroring.Copy, mirroring.Lag, mirroring.Standby, groups.FirstRecord,
    transactions.Transactions, transactions.TransactionRates, queues.Share, queues.ShareRates,
    queues.ShareFailover, queues.Lateness, queues.Deliveries, queues.Pending,
    transactions.TransactionFailover, outages.Gap, failover.Failover, silent_broker.Silent, streams.Streams,
    security.TlsWrite, security.TlsRead, security.TlsLatency, security.TlsThreads, security.Logins,
    event_loop.TlsEventLoop,
)
OTHERS: tuple[type[Workload], ...] = (
    traffic.Tiny, outages.Start, internals.Sync, internals.Calls, sizing.Sizing, sizing.TlsSizing, *growth.ALL,
    search.Search, *tiering.ALL, overload.Starved,
    outages.Startup, partitions.Lifecycle, quotas.Quotas, console.Console, *dimensions.ALL,
    groups.FirstGroup, groups.GroupFailover, groups.Heartbeats, groups.Commits, groups.Offsets,
    simulated.LargeCluster, simulated.StandIns, schema_registry.SchemaRegistry, validation.Validation,
    jobs.Jobs, jobs.Polls, jobs.Subscriptions, fifo.Fifo, fifo.FifoFailover,
    *limited_disks.ALL, fifo.LimitedFifo, Interfaces,
)
WORKLOADS = {kind.name: kind for kind in (*OTHERS, *COMPARED)}
