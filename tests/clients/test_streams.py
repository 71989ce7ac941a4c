"""Kafka Streams 4.4 with group.protocol=streams, and Kafka's tool for such groups."""

import collections
import contextlib
import subprocess

import pytest
from cluster import eventually
from loads.streams_job import PARTITIONS, TIMEOUT_S, WORDS, Process, Traffic
from servers.apache_kafka import JVM, jars
from servers.mirrors import SMALL

EXACTLY_ONCE = {"processing.guarantee": "exactly_once_v2", "commit.interval.ms": 300}


class Job:
    def __init__(self, cluster, directory, stack):
        self.cluster, self.directory, self.stack = cluster, directory, stack
        for topic in ("in", "labels", "out"):
            cluster.flotilla("topic", "create", f"job-{topic}", "--partitions", PARTITIONS, "--wait")

    def configure(self, setting):
        self.cluster.flotilla("group", "config", "job", "--set", f"streams.{setting}")

    def start(self, name, settings=None):
        process = Process(self.directory / name, self.cluster.bootstrap, "job", EXACTLY_ONCE | (settings or {}))
        self.stack.callback(process.kill)
        return process

    def traffic(self):
        return self.stack.enter_context(contextlib.closing(Traffic(self.cluster.bootstrap, "job")))

    def describe(self):
        return self.cluster.ask("group", "describe", "job")

    def owners(self):
        return {(task["task"], task["role"], task["member_id"]) for task in self.describe()["tasks"]}

    def await_tasks(self, **wanted):
        def counts():
            return collections.Counter(f"{t['endpoint'].split(':')[0]}_{t['role']}" for t in self.describe()["tasks"])

        eventually(f"the tasks are {wanted}", lambda: counts() == wanted, TIMEOUT_S, 0.5)

    def tool(self, *words):
        command = ["java", *JVM, "-cp", jars("tools"), "org.apache.kafka.tools.streams.StreamsGroupCommand"]
        return subprocess.run([*command, "--bootstrap-server", self.cluster.bootstrap, *words], check=True, text=True,
                              capture_output=True).stdout


@pytest.fixture
def new_job(start_cluster, tmp_path):
    with contextlib.ExitStack() as stack:
        yield lambda brokers=1: Job(start_cluster(brokers=brokers, settings=SMALL), tmp_path, stack)


def test_a_job_scales_out_serves_queries_and_shuts_down(new_job):
    job = new_job()
    job.configure(f"session.timeout.ms={1000 * TIMEOUT_S}")
    traffic, a = job.traffic(), job.start("a")
    traffic.await_output()
    b = job.start("b", {"group.instance.id": "b"})
    job.await_tasks(a_active=4, b_active=4)
    assert "task_warmed_up" in job.describe()["last_rebalance"]
    job.configure("num.standby.replicas=1")
    job.await_tasks(a_active=4, b_active=4, a_standby=2, b_standby=2)

    reason = job.describe()["last_rebalance"]
    b.stop()
    b = job.start("b", {"group.instance.id": "b"})
    traffic.expect_exact()
    assert job.describe()["last_rebalance"] == reason

    right = [(f"a 1 {traffic.rounds}", "a 1 null"), ("b 1 null", f"b 1 {traffic.rounds}")]
    eventually("both know each word's owner", lambda: all((a.query(w), b.query(w)) in right for w in WORDS), TIMEOUT_S)
    job.cluster.flotilla("produce", "job-in", stdin="poison\n")
    assert [process.java.wait(TIMEOUT_S) for process in (a, b)] == [3, 3]


def test_tasks_with_empty_changelogs_finish_their_warmup(new_job):
    job = new_job()
    a = job.start("a", {"num.stream.threads": 2})
    eventually("the process runs", lambda: a.query("word") == "a 0 null", TIMEOUT_S)
    job.start("b", {"num.stream.threads": 2})
    job.await_tasks(a_active=4, b_active=4)


def test_counts_are_exact_through_kills_of_brokers_and_processes(new_job):
    job = new_job(brokers=3)
    job.configure("num.standby.replicas=1")
    job.configure("session.timeout.ms=15000")
    traffic, processes = job.traffic(), {name: job.start(name) for name in "ab"}
    for name in "ab":
        job.await_tasks(a_active=4, b_active=4, a_standby=2, b_standby=2)
        traffic.await_output()
        owners, coordinator = job.owners(), job.cluster[f"broker{job.describe()['coordinator']}"]
        coordinator.kill()
        traffic.await_output()
        assert job.owners() == owners
        coordinator.start()
        processes[name].kill()
        traffic.await_output()
        processes[name] = job.start(name)
        job.cluster.wait_settled(TIMEOUT_S)
    job.await_tasks(a_active=4, b_active=4, a_standby=2, b_standby=2)
    traffic.expect_exact()


def test_a_stopped_job_changes_its_protocol_and_kafkas_tool_manages_it(new_job):
    job = new_job()
    traffic = job.traffic()
    for protocol in ("classic", "streams", "classic"):
        process = job.start(
            "a", {"group.protocol": "classic", "session.timeout.ms": 10_000} if protocol == "classic" else {}
        )
        traffic.await_output()
        assert job.describe()["type"] == protocol
        process.stop()
        eventually("the group is empty", lambda: job.describe()["state"] == "Empty", TIMEOUT_S, 0.5)
    process = job.start("a")
    traffic.expect_exact()

    assert job.tool("--list").split() == ["job"]
    assert "Stable" in job.tool("--describe", "--group", "job", "--state")
    assert "ACTIVE: 0:[0,1,2,3]" in job.tool("--describe", "--group", "job", "--members")
    assert "job-words-repartition" in job.tool("--describe", "--group", "job")
    process.stop()
    job.tool("--reset-offsets", "--group", "job", "--input-topic", "job-in", "--to-earliest", "--execute")
    assert {row["committed"] for row in job.describe()["partitions"] if row["topic"] == "job-in"} == {0}
    job.tool("--delete-offsets", "--group", "job", "--input-topic", "job-in")
    assert "job-in" not in {row["topic"] for row in job.describe()["partitions"]}
    job.tool("--delete", "--group", "job", "--delete-all-internal-topics")
    assert job.cluster.ask("group", "list") == []
    eventually("the changelogs are gone", lambda: "changelog" not in job.cluster.flotilla("topic", "list"), TIMEOUT_S)
