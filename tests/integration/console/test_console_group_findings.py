"""Incidents and harmless cases, staged at once with librdkafka on one cluster."""

import itertools
import re
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster import TestCluster, eventually
from confluent_kafka import Consumer, Producer, TopicPartition, libversion
from streams_wire import Member, configure, settle, subtopology
from txn_wire import find_coordinator
from web.browser import Browser
from web.console_client import sign_in_link
from wire import Connection

pytestmark = pytest.mark.full

MARKUP = "<b class=injected>"
# With an older librdkafka these groups are classic too, and only sim_group_findings covers KIP-848.
KIP_848 = {"group.protocol": "consumer"} if libversion()[1] >= 0x020C0000 else {}
EXPECTED = {
    "stuck": "group_stuck", "slow": "group_falling_behind",
    "overtaken": "group_overtaken", "overtaken-running": "group_overtaken", "held": "group_blocked_by_transaction",
    **{f"hangs-{kind}": "group_rebalance_stalled" for kind in ("classic", "consumer", "streams")},
    **{f"storm-{kind}": "group_rebalance_repeating" for kind in ("classic", "consumer", "streams")},
}


class Stage:
    """Each application is a method that runs in its own thread until `done` is set."""

    def __init__(self, cluster):
        self.cluster, self.done, self.deployed = cluster, threading.Event(), []

    def consumer(self, group, topic, settings=(), **callbacks):
        consumer = Consumer({"bootstrap.servers": self.cluster.bootstrap, "group.id": group, "log_level": 0,
                             "client.id": f"{group}-app", "auto.offset.reset": "earliest", "fetch.wait.max.ms": 3000,
                             "max.poll.interval.ms": 900_000, **dict(settings)})
        consumer.subscribe([topic], **callbacks)
        return consumer

    def poll_until(self, condition, *consumers, pause=0.2):
        while not self.done.wait(pause) and not condition():
            for consumer in consumers:
                consumer.poll(0)

    def keep_polling(self, *consumers, pause=0.2):
        self.poll_until(lambda: False, *consumers, pause=pause)
        for consumer in consumers:
            consumer.close()

    def read(self, group, topic, settings=(), pause=0.2):
        self.keep_polling(self.consumer(group, topic, settings), pause=pause)

    def write_and_read_at_the_same_pace(self):
        producer = Producer({"bootstrap.servers": self.cluster.bootstrap})
        consumer = self.consumer("steady", "busy")
        while not self.done.wait(1):
            for _ in range(5):
                producer.produce("busy", "click")
                consumer.poll(0)
        producer.flush(60)
        consumer.close()

    def hang_after(self, group, records, settings):
        consumer = self.consumer(group, "orders", {"enable.auto.commit": False, **settings})
        eventually("a record", lambda: consumer.poll(1), 120)
        if records:
            consumer.commit(offsets=[TopicPartition("orders", 0, records)], asynchronous=False)
        self.done.wait()
        consumer.close()

    def skip_deleted_records(self):
        consumer = self.consumer("overtaken-running", "trimmed")
        self.poll_until(consumer.assignment, consumer)
        consumer.pause(consumer.assignment())
        eventually("a survey", lambda: self.cluster.ask("group", "describe", "overtaken-running")["trend"], 120, 5)
        self.cluster.flotilla("produce", "trimmed", stdin="x\n" * 50)
        self.cluster.flotilla("topic", "trim", "trimmed", "--to", 40, "--yes")
        consumer.resume(consumer.assignment())
        self.keep_polling(consumer)

    def leave_a_transaction_open(self):
        producer = Producer({"bootstrap.servers": self.cluster.bootstrap, "transactional.id": "ledger-1",
                             "transaction.timeout.ms": 900_000})
        producer.init_transactions(120)
        producer.begin_transaction()
        producer.produce("payments", "committed")
        producer.produce("settled", "committed")
        producer.commit_transaction(120)
        producer.begin_transaction()
        producer.produce("payments", "open")
        producer.flush(120)
        self.read("held", "payments")

    def hang_in_rebalance(self, group, settings):
        hung = self.consumer(group, "idle", {**settings, "client.id": "culprit"}, on_revoke=lambda *_: None)
        self.poll_until(hung.assignment, hung)
        other = self.consumer(group, "idle", settings)
        self.poll_until(lambda: False, other)
        # Closing a consumer with a pending revocation can deadlock the Python client.
        eventually("the rebalance ends", lambda: hung.poll(0.1) or other.poll(0.1) or other.assignment(), 120)
        eventually("both are assigned", lambda: hung.poll(0.1) or hung.assignment(), 120)
        self.keep_polling(hung, other)

    def crash_repeatedly(self, group, settings):
        steady = self.consumer(group, "idle", settings)
        while not self.done.is_set():
            crashing = self.consumer(group, "idle", {**settings, "client.id": "culprit"})
            self.poll_until(crashing.assignment, steady, crashing)
            crashing.close()
        steady.close()

    def deploy(self, group, settings):
        members = [self.consumer(group, "idle", settings) for _ in range(5)]
        for i in range(len(members)):
            self.poll_until(lambda: all(member.assignment() for member in members), *members)
            if self.done.is_set():
                break
            members[i].close()
            members[i] = self.consumer(group, "idle", settings)
        self.poll_until(lambda: all(member.assignment() for member in members), *members)
        self.deployed.append(group)
        self.keep_polling(*members)

    def run_streams(self, group):
        topology = [subtopology("0", "idle")]
        with Connection(find_coordinator(self.cluster.bootstrap, group, 0), 120) as c:
            configure(c, group)
            hangs = group.startswith("hangs")
            first, second = Member(c, group, "culprit" if hangs else "a", topology), Member(c, group, "b", topology)
            settle(first)
            for n in itertools.takewhile(lambda _: not self.done.wait(5), itertools.count()):
                second.beat()
                if hangs:
                    first.send()
                    continue
                first.beat()
                second.send(member_epoch=-1)
                second = Member(c, group, f"culprit-{n}", topology)

    def applications(self):
        return [
            (self.hang_after, "stuck", 7, {"client.id": MARKUP}),
            (self.read, "slow", "busy", {}, 1), (self.skip_deleted_records,), (self.leave_a_transaction_open,),
            (self.hang_in_rebalance, "hangs-classic", {}), (self.hang_in_rebalance, "hangs-consumer", KIP_848),
            (self.crash_repeatedly, "storm-classic", {}), (self.crash_repeatedly, "storm-consumer", KIP_848),
            (self.run_streams, "hangs-streams"), (self.run_streams, "storm-streams"),
            (self.write_and_read_at_the_same_pace,), (self.read, "idle", "idle"),
            (self.stop_before_the_marker,),
            (self.read, "latest", "orders", {"auto.offset.reset": "latest"}),
            (self.read, "listener", "busy", {"auto.offset.reset": "latest", "enable.auto.commit": False}),
            (self.read, "replayer", "busy", {"enable.auto.commit": False}),
            (self.read, "seldom", "busy", {"auto.commit.interval.ms": 600_000}),
            (self.deploy, "deployed-classic", {"partition.assignment.strategy": "cooperative-sticky"}),
            (self.deploy, "deployed-consumer", KIP_848),
        ]

    def stop_before_the_marker(self):
        consumer = self.consumer("marker", "settled", {"enable.auto.commit": False})
        consumer.commit(eventually("the record", lambda: consumer.poll(1), 180), asynchronous=False)
        self.keep_polling(consumer)


def prepare(cluster):
    for topic in ("orders", "busy", "expiring", "trimmed", "payments", "settled", "idle"):
        cluster.flotilla("topic", "create", topic, "-p", 5 if topic == "idle" else 1, "-r", 1, "--wait")
    for topic in ("orders", "busy", "expiring"):
        cluster.flotilla("produce", topic, stdin="".join(f"record {i}\n" for i in range(1000)))
    for group in ("stuck", "slow", "held", "idle", "marker", "latest"):
        cluster.flotilla("group", "config", group, "--lag-limit", "60s")
    cluster.flotilla("group", "reset", "nightly", "busy")
    cluster.flotilla("group", "reset", "overtaken-running", "trimmed")
    cluster.flotilla("group", "reset", "overtaken", "expiring", "--to", 10)
    cluster.flotilla("topic", "config", "expiring", "--set", "retention.ms=1000")


@pytest.fixture(scope="module")
def stage(tmp_path_factory):
    settings = ["broker:offsets.topic.num.partitions=3", "broker:transaction.state.log.num.partitions=1",
                "broker:log.retention.check.interval.ms=5s", "controller:auto.leader.rebalance.enable=false"]
    with TestCluster(tmp_path_factory.mktemp("findings") / "cluster", 1, 3, settings) as cluster, \
            ThreadPoolExecutor(32) as pool:
        cluster.wait_settled()
        prepare(cluster)
        stage = Stage(cluster)
        stage.seen = set()
        running = [pool.submit(*application) for application in stage.applications()]

        def has_found_all():
            for future in filter(lambda f: f.done(), running):
                pytest.fail(f"an application has ended: {future.exception()!r}")
            findings = cluster.cluster_status()["findings"]
            stage.findings = {f["object"]: f for f in findings if f["object_kind"] == "group"}
            stage.seen |= {(group, f["code"]) for group, f in stage.findings.items()}
            print("not found yet:", sorted(EXPECTED.keys() - stage.findings.keys()))
            return stage.findings.keys() >= EXPECTED.keys() and len(stage.deployed) == 2

        try:
            eventually("every incident is listed", has_found_all, 240, 5)
            yield stage
        finally:
            stage.done.set()


def test_each_finding_names_its_cause(stage):
    patterns = {
        "stuck": rf"partition 0 of topic orders, with a lag of 993.*no new commit.*client {MARKUP}",
        "slow": r"topic busy, with a lag of \d+: records have waited",
        "overtaken": "missed 990 records of topic expiring", "overtaken-running": "missed 40 records",
        "held": r"topic payments.*behind a transaction.*producer \d+",
    }
    for group, finding in stage.findings.items():
        assert re.search(patterns.get(group, r"(waited|rebalanced) \d+.*culprit"), finding["message"])
        described = stage.cluster.flotilla("group", "describe", group)
        assert f"finding {finding['code']}" in described
    assert "ledger-1" in stage.cluster.flotilla("group", "describe", "held")
    assert stage.findings["stuck"]["wait"]["offset"] == 7


def test_list_description_and_metrics_agree(stage):
    cluster = stage.cluster
    listed = {row["group"]: row for row in cluster.ask("group", "list")}
    metrics = {name: value for broker in cluster.brokers() for name, value in cluster.metrics(broker.name).items()}
    for group, lag in (("stuck", 993), ("latest", 0)):
        assert listed[group]["lag"] == cluster.ask("group", "describe", group)["lag"] == lag
        assert metrics[f'consumer_group_lag{{consumer_group="{group}",topic="orders"}}'] == lag
    assert metrics['consumer_group_lag_seconds{consumer_group="stuck",topic="orders"}'] >= 60
    assert (listed["marker"]["lag"], listed["marker"]["lag_ms"]) == (1, 0)
    assert listed["slow"]["trend"] == "growing"


def test_the_console_shows_the_findings_as_text(stage, tmp_path):
    with Browser(tmp_path) as browser:
        browser.open(sign_in_link(stage.cluster["controller1"]))
        browser.go("groups")
        browser.wait("the badge",
                     lambda: ("slow", "Falling behind") in [(r["Group"], r["Findings"]) for r in browser.rows()])
        browser.go("groups", "stuck")
        browser.wait("the forecast", lambda: "May lose records in 7 d" in browser.text("main"))
        browser.click("stuck")
        browser.wait("the finding", lambda: f"client {MARKUP}" in browser.text("dialog"))
        assert browser.run("return document.querySelector('.injected')") is None
        assert browser.script_errors() == []


def test_harmless_groups_were_never_listed_and_the_cluster_is_healthy(stage):
    now = {(row["group"], f["code"]) for row in stage.cluster.ask("group", "list") for f in row["findings"]}
    # The short retention lowers this group's limit, so a survey just before the deletion warns of it.
    before_the_loss = {("overtaken", "group_stuck")}
    assert (stage.seen - before_the_loss) | now == set(EXPECTED.items())
    stage.cluster.flotilla("cluster", "status", "--check")
