"""How long consumer groups wait, and what they cost. The requests are raw, so no time includes a client's own waits."""

import contextlib
import itertools
import statistics
import time
from collections import Counter
from collections.abc import Sequence

import processes
from cluster import ClusterError, eventually
from timed_wire import frame
from wire import Connection, WireError

from suite import group_client, systems, topics
from suite.generators import Figures
from suite.group_client import Message, Pipeline, checked
from suite.workload import Metric, Workload

COORDINATOR_ERRORS = (14, 15, 16)  # COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE and NOT_COORDINATOR
BROKERS_CPU = Metric("cpu_percent", "CPU of all brokers, % of a core")
BROKER_MEMORY = Metric("memory_mib", "Memory of one broker, MiB")


class Groups(Workload):
    """The groups read a topic of one partition and one record."""

    runs_on: Sequence[str] = systems.FLOTILLAS
    system: systems.Flotilla

    def prepare(self) -> None:
        self.topic = self.system.create_topic(self.name, 1)
        topics.produce_to_all(self.system.bootstrap, self.topic)

    def any_broker(self) -> str:
        return self.system.bootstrap.split(",")[0]

    def group_names(self, usual: int, smoke: int = 10) -> list[str]:
        return [f"{self.name}-{i}" for i in range(self.options.size or self.sized(usual, smoke))]

    def offsets(self, *by_partition: int) -> list[Message]:
        rows = [{"partition_index": index, "committed_offset": offset} for index, offset in enumerate(by_partition)]
        return [{"name": self.topic, "partitions": rows}]

    def broker_pids(self) -> list[int]:
        return [broker.pid() for broker in self.system.cluster.brokers()]

    def broker_memory_mib(self) -> float:
        return statistics.median(map(processes.memory_mib, self.broker_pids()))

    def send_at_rate(self, pipelines: Sequence[Pipeline], per_s: int, seconds: float) -> Figures:
        cpu_before_s, began, sent = processes.cpu_seconds(self.broker_pids()), time.perf_counter(), 0
        while (elapsed_s := time.perf_counter() - began) < seconds:
            each = (int(elapsed_s * per_s) - sent) // len(pipelines)
            for pipeline in pipelines:
                pipeline.send(each)
            sent += each * len(pipelines)
            time.sleep(0.005)
        figures = {"per_s": sent / elapsed_s, "memory_mib": self.broker_memory_mib(),
                   "cpu_percent": 100 * (processes.cpu_seconds(self.broker_pids()) - cpu_before_s) / elapsed_s}
        for pipeline in pipelines:
            pipeline.close()
        return figures


class FirstRecord(Groups):
    """A consumer joins a new group and fetches its first record."""

    name = "first-record"
    runs_on = systems.UNSYNCED_KAFKA
    metrics: tuple[Metric, ...] = (
        Metric("total_ms", "A new group until its first record: sum of response times, ms"),
        Metric("other_ms", "The same without JoinGroup, which waits for other members, ms"),
    )

    def read_first_record(self) -> Counter[str]:
        """Returns the response times in ms, by API."""
        times_ms: Counter[str] = Counter()
        group = f"first-{time.time_ns()}"

        def ask(connection: Connection, api: str, version: int, **fields: object) -> Message:
            began = time.perf_counter()
            response = connection.ask(api, version, **fields)
            times_ms[api] += (time.perf_counter() - began) * 1000
            return response

        with Connection(self.any_broker()) as c:
            found = eventually("the group has a coordinator", pause=0, check=lambda: checked(
                ask(c, "FindCoordinator", 4, coordinator_keys=[group])["coordinators"][0]))
        leader_address = topics.leader_address(self.system.bootstrap, self.topic)
        with Connection(group_client.address_of(found)) as c, Connection(leader_address) as leader:
            join = group_client.join_request(group)
            member = ask(c, "JoinGroup", 7, **join)["member_id"]
            joined = checked(ask(c, "JoinGroup", 7, member_id=member, **join))
            agreed = {key: joined[key] for key in ("member_id", "generation_id", "protocol_type", "protocol_name")}
            checked(ask(c, "SyncGroup", 5, group_id=group, assignments=group_client.assignments(joined), **agreed))
            ask(c, "OffsetFetch", 8,
                groups=[{"group_id": group, "topics": [{"name": self.topic, "partition_indexes": [0]}]}])
            ask(leader, "ListOffsets", 6, replica_id=-1,
                topics=[{"name": self.topic, "partitions": [{"index": 0, "timestamp": topics.EARLIEST}]}])
            fetched = ask(leader, "Fetch", 11, max_wait_ms=500, min_bytes=1, max_bytes=1 << 20, topics=[
                {"name": self.topic, "partitions": [{"index": 0, "fetch_offset": 0, "max_bytes": 1 << 20}]}])
            if not fetched["topics"][0]["partitions"][0]["records"]:
                raise ClusterError(f"Fetch returned no record: {fetched}")
            c.ask("LeaveGroup", 4, group_id=group, members=[{"member_id": member}])
        return times_ms

    def sample(self) -> Figures:
        eventually("the coordinators have loaded", self.read_first_record, topics.TIMEOUT_S)
        runs = [self.read_first_record() for _ in range(self.sized(10))]
        return {"total_ms": statistics.median(run.total() for run in runs),
                "other_ms": statistics.median(run.total() - run["JoinGroup"] for run in runs)}


class FirstGroup(FirstRecord):
    """The first group of a new cluster, which creates __consumer_offsets."""

    name = "first-group"
    runs_on = systems.FLOTILLAS
    starts_empty = True
    metrics = (*FirstRecord.metrics, Metric("first_ms", "The first group of a cluster, ms"))

    def sample(self) -> Figures:
        self.prepare()
        self.system.cluster.wait_settled()
        return {"first_ms": self.read_first_record().total()} | super().sample()


class Heartbeats(Groups):
    """1,000 groups of three members, each of which sends a heartbeat every 3 s."""

    name = "heartbeats"
    starts_empty = True
    accepts = ("size",)
    metrics = (Metric("per_s", "Heartbeats/s", higher_is_better=True), BROKERS_CPU, BROKER_MEMORY)

    def sample(self) -> Figures:
        groups = self.group_names(1000)
        pipelines = [Pipeline(address, group_client.form_groups(address, its_groups, members=3))
                     for address, its_groups in group_client.by_coordinator(self.any_broker(), groups).items()]
        return self.send_at_rate(pipelines, len(groups), 8 * self.options.seconds)


class Commits(Groups):
    """300 groups without members commit 10,000 offsets a second."""

    name = "commits"
    accepts = ("size",)
    metrics = (Metric("per_s", "Commits/s", higher_is_better=True), BROKERS_CPU,
               Metric("per_batch", "Commits per batch", higher_is_better=True))
    CONNECTIONS_PER_BROKER = 4

    def written(self) -> list[float]:
        return [self.system.metric(f"consumer_group_{unit}_total") for unit in ("records", "batches")]

    def sample(self) -> Figures:
        pipelines = []
        for address, groups in group_client.by_coordinator(self.any_broker(), self.group_names(300)).items():
            requests = [frame("OffsetCommit", 7, group_id=group, topics=self.offsets(offset))
                        for offset, group in itertools.product(range(3), groups)]
            pipelines += [Pipeline(address, requests) for _ in range(self.CONNECTIONS_PER_BROKER)]
        before = self.written()
        figures = self.send_at_rate(pipelines, self.sized(10_000), 4 * self.options.seconds)
        records, batches = (now - then for now, then in zip(self.written(), before, strict=True))
        return figures | {"per_batch": records / batches}


class GroupFailover(Groups):
    """kill -9 of a group's coordinator."""

    name = "group-failover"
    metrics = (Metric("commit_ms", "Coordinator killed: median time until a commit, ms"),
               Metric("commit_worst_ms", "Coordinator killed: longest time until a commit, ms", summarize=max))

    def rounds(self) -> int:
        return max(1, self.options.kills // 5)

    def commit(self, addresses: Sequence[str]) -> str | None:
        """Returns the coordinator's address if one of these brokers knows it and the commit succeeds."""
        for address in addresses:
            with contextlib.suppress(OSError, WireError, ClusterError), Connection(address, seconds=0.5) as broker:
                coordinator = group_client.address_of(checked(broker.ask("FindCoordinator", 3, key="g")))
                with Connection(coordinator, seconds=1) as c:
                    response = c.ask("OffsetCommit", 7, group_id="g", topics=self.offsets(1))
                checked(response["topics"][0]["partitions"][0])
                return coordinator
        return None

    def sample(self) -> Figures:
        addresses = self.system.bootstrap.split(",")
        victim = addresses.index(eventually("a commit succeeds", lambda: self.commit(addresses))) + 1
        del addresses[victim - 1]
        began = time.perf_counter()  # The failover goes on while kill() waits for the process to exit.
        self.system.broker(victim).kill()
        eventually("a commit succeeds again", lambda: self.commit(addresses), topics.TIMEOUT_S, pause=0.005)
        ms = (time.perf_counter() - began) * 1000
        self.system.restart(victim)
        return {"commit_ms": ms, "commit_worst_ms": ms}


class Offsets(Groups):
    """1,000 groups commit 1,000 offsets each, and then all brokers are killed."""

    name = "offsets"
    starts_empty = True
    accepts = ("size",)
    metrics = (Metric("restart_s", "Start after kill -9 until every coordinator responds, s"), BROKER_MEMORY)

    def commit_all(self, groups: Sequence[str], partitions: int) -> None:
        for address, its_groups in group_client.by_coordinator(self.any_broker(), groups).items():
            with Connection(address) as c:
                for group in its_groups:
                    response = c.ask("OffsetCommit", 7, group_id=group, topics=self.offsets(*range(partitions)))
                    for row in response["topics"][0]["partitions"]:
                        checked(row)

    def require_offsets(self, group: str, wanted: list[Message] | None, expected: Sequence[int]) -> None:
        """Repeats the request while the coordinator loads or moves, as a client does."""
        def fetch() -> Message | None:
            with Connection(self.any_broker()) as c:
                address = group_client.address_of(checked(c.ask("FindCoordinator", 3, key=group)))
            with Connection(address) as c:
                response = c.ask("OffsetFetch", 7, group_id=group, topics=wanted)
            return None if response["error_code"] in COORDINATOR_ERRORS else response

        found = checked(eventually(f"{group} has a coordinator", fetch, topics.TIMEOUT_S, pause=0.02))
        if sorted(row["committed_offset"] for t in found["topics"] for row in t["partitions"]) != list(expected):
            raise ClusterError(f"the group {group} has lost offsets")

    def sample(self) -> Figures:
        self.topic, partitions, cluster = self.name, self.sized(1000), self.system.cluster
        groups = self.group_names(1000, smoke=300)
        topics.create(self.system.bootstrap, self.topic, partitions, {}, replicas=1)
        cluster.wait_settled()
        self.commit_all(groups, partitions)
        memory_mib, probes = self.broker_memory_mib(), group_client.one_per_partition(self.any_broker(), groups)
        for broker in cluster.brokers():
            broker.kill()
        began = time.perf_counter()
        cluster.up(wait=False)
        for group in probes:
            self.require_offsets(group, [{"name": self.topic, "partition_indexes": [partitions - 1]}], [partitions - 1])
        restart_s = time.perf_counter() - began
        for group in probes:
            self.require_offsets(group, None, range(partitions))
        return {"restart_s": restart_s, "memory_mib": memory_mib}
