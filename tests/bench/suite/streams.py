"""The pauses of a Kafka Streams application with group.protocol=streams."""

import contextlib
import secrets
import tempfile
import time
from pathlib import Path

from cluster import eventually
from confluent_kafka import Producer
from loads.streams_job import PARTITIONS, TIMEOUT_S, Process, Traffic
from streams_wire import Fields, tasks_of
from wire import Connection

from suite import systems, topics
from suite.generators import Figures
from suite.workload import Metric, Workload

STATE_RECORDS = 2_000_000
FILL_STEP = 50_000
HEARTBEAT_S = 5


class Streams(Workload):
    """A second process joins a stateful Kafka Streams application, and then its coordinator is killed."""

    name = "streams"
    runs_on = (systems.FLOTILLA, systems.KAFKA)
    needs_java = needs_own_cluster = True
    needs_warm_jvm = needs_quiet = False
    metrics = (
        Metric("join_ms", "A second process joins: longest gap in the output, ms", summarize=max),
        Metric("kill_ms", "The coordinator's broker is killed: longest gap in the output, ms", summarize=max),
        Metric("moved", "The coordinator's broker is killed: members whose epoch changed", summarize=max),
    )

    def rounds(self) -> int:
        """One round takes about a minute."""
        return 1

    def create_topics(self) -> None:
        """The changelog starts with counts of words that never occur again."""
        changelog = f"{self.job}-counts-changelog"
        for topic in (f"{self.job}-in", f"{self.job}-labels", f"{self.job}-out", changelog):
            topics.create(self.system.bootstrap, topic, PARTITIONS, {})
            topics.offsets(self.system.bootstrap, topic)
        producer = Producer({"bootstrap.servers": self.system.bootstrap, "linger.ms": 50})
        for number in range(self.sized(STATE_RECORDS)):
            producer.produce(changelog, bytes(8), secrets.token_hex(16), number % PARTITIONS)
            if number % FILL_STEP == 0:
                producer.flush(TIMEOUT_S)
        assert producer.flush(TIMEOUT_S) == 0

    def coordinator(self) -> Fields:
        for address in self.system.bootstrap.split(","):
            with contextlib.suppress(OSError), Connection(address) as c:
                if (found := c.ask("FindCoordinator", 1, key=self.job))["error_code"] == 0:
                    return found
        raise OSError("the group has no coordinator")

    def members(self) -> list[Fields]:
        with Connection("{host}:{port}".format(**self.coordinator())) as c:
            return c.ask("StreamsGroupDescribe", 1, group_ids=[self.job])["groups"][0]["members"]

    def is_balanced(self) -> bool:
        return [len(tasks_of(member["assignment"])["active"]) for member in self.members()] == [PARTITIONS] * 2

    def epochs(self) -> set[tuple[str, int]]:
        return {
            (member["member_id"], member["member_epoch"]) for member in eventually("the group is known", self.members)
        }

    def sample(self) -> Figures:
        self.job = f"bench-streams-{secrets.token_hex(4)}"
        self.create_topics()
        with tempfile.TemporaryDirectory() as directory, contextlib.ExitStack() as stack:
            traffic = stack.enter_context(contextlib.closing(Traffic(self.system.bootstrap, self.job)))

            def start(name: str) -> None:
                stack.callback(
                    Process(Path(directory, name), self.system.bootstrap, self.job, {"replication.factor": 3}).kill
                )

            def come_to_rest() -> float:
                traffic.await_output()
                time.sleep(HEARTBEAT_S)
                traffic.await_output()
                return time.monotonic()

            start("a")
            joined = come_to_rest()
            start("b")
            eventually("the tasks have moved", self.is_balanced, TIMEOUT_S, 0.5)
            killed = come_to_rest()
            figures = {"join_ms": 1000 * traffic.longest_gap_s(joined)}
            before, victim = self.epochs(), self.coordinator()["node_id"]
            self.system.broker(victim).kill()
            come_to_rest()
            return figures | {"kill_ms": 1000 * traffic.longest_gap_s(killed), "moved": len(before - self.epochs())}
