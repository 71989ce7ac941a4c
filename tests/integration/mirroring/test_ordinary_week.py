"""A primary with a bucket and a standby live through what teams do routinely.

No command is refused, and every day ends without a warning about the mirror or the bucket. A new guard must pass this.
"""

import re
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from cluster import TestCluster, eventually
from confluent_kafka import Producer
from servers.buckets import BucketCluster, FakeStore
from servers.builtin_registry import record, registry_of, with_registry
from servers.mirrors import PATIENCE, SMALL, GroupMember, fill, records, wait_copied
from servers.secure_cluster import SecureCluster
from servers.sqs_cluster import SqsCluster

pytestmark = pytest.mark.full

TIERED = ("--config", "remote.storage.enable=true")
TRANSACTION_S, UPLOAD_EVERY = 15, "2m"
HOUR_MS = 3_600_000


class Primary(SqsCluster, BucketCluster):
    pass


class Week:
    def __init__(self, east: Primary, west: SqsCluster) -> None:
        self.east, self.west = east, west
        self.billed: list[str] = []
        self.ordered: list[str] = []

    def warnings(self) -> list[str]:
        problems = self.east.cluster_status()["problems"] + self.west.cluster_status()["problems"]
        return [row["message"] for row in problems if row["code"].startswith(("mirror", "bucket", "tiering", "backup"))]

    def follow(self) -> None:
        self.west.flotilla("mirror", "create", "east", self.east.bootstrap, "--standby", "--exclude-topic", "local-*",
                           "--exclude-group", "local-*", "--source-registry", registry_of(self.east).url, "--wait",
                           *PATIENCE)

    def take_orders(self, cluster: TestCluster) -> None:
        values = [f"order {len(self.ordered) + n}" for n in range(20)]
        self.ordered += values
        cluster.flotilla("produce", "orders", stdin="\n".join(values) + "\n")
        self.billed += cluster.flotilla("consume", "orders", "--group", "billing").splitlines()

    def end_day(self) -> None:
        def offsets(cluster: TestCluster) -> dict[int, int]:
            rows = cluster.ask("group", "describe", "billing")["partitions"]
            # A standby stores the start of an added partition as the offset 0, where the primary has no commit.
            return {row["partition"]: row["committed"] for row in rows if row["committed"]}

        def is_quiet() -> bool:
            warnings[:] = self.warnings()
            return not warnings

        warnings: list[str] = []
        self.take_orders(self.east)
        wait_copied(self.east, self.west, "orders")
        eventually("the offsets follow", lambda: offsets(self.west) == offsets(self.east), 120, pause=1)
        eventually("the check passes", lambda: self.west.flotilla("mirror", "status", "east", "--check"), 120, pause=1)
        try:
            eventually("no warning lasts", is_quiet, 120, pause=1)
        finally:
            assert warnings == []


@pytest.fixture
def week(tmp_path: Path) -> Iterator[Week]:
    with FakeStore(tmp_path / "store") as store:
        east = Primary(tmp_path / "east", store, 1, 3, remote={"upload_every": UPLOAD_EVERY})
        west = SqsCluster(tmp_path / "west", 1, 1)
        with with_registry(east), with_registry(west):
            yield Week(east, west)


def send_job(cluster: SqsCluster, queue: str, body: str) -> None:
    sqs = cluster.sqs()
    sqs.send_message(QueueUrl=sqs.get_queue_url(QueueName=queue)["QueueUrl"], MessageBody=body)


def do_jobs(cluster: SqsCluster, queue: str, last: str) -> list[str]:
    """Finishes jobs until it has seen `last`. The job "never" always fails."""
    sqs, done = cluster.sqs(), []
    url = sqs.get_queue_url(QueueName=queue)["QueueUrl"]

    def work() -> bool:
        for job in sqs.receive_message(QueueUrl=url, MaxNumberOfMessages=10, WaitTimeSeconds=1).get("Messages", []):
            if job["Body"] != "never":
                sqs.delete_message(QueueUrl=url, ReceiptHandle=job["ReceiptHandle"])
                done.append(job["Body"])
        return last in done

    eventually(f"{last} is done", work, 120)
    return done


def create_things(week: Week) -> None:
    east = week.east
    eventually("the bucket works", lambda: east.flotilla("remote", "check"), 120)
    east.flotilla("topic", "create", "orders", "--partitions", 2, *TIERED, "--wait")
    fill(east, "prices", 50, "--config", "cleanup.policy=compact", *TIERED)
    for topic in ("payments", "readings", "scratch", "staging-test"):
        fill(east, topic, 10, *TIERED)
    fill(east, "local-logs")
    east.flotilla("consume", "orders", "--group", "local-debug")
    registry_of(east).register("orders-value", record("Order"))
    for queue in ("jobs", "ci"):
        east.flotilla("queue", "create", queue)
    for body in ("never", "monday"):
        send_job(east, "jobs", body)
    week.follow()
    assert do_jobs(east, "jobs", "monday") == ["monday"]


def change_things(week: Week) -> None:
    east = week.east
    east.flotilla("topic", "grow", "orders", 3, "--wait")
    for topic in ("scratch", "staging-test"):
        east.flotilla("topic", "delete", topic, "--yes", "--wait")
    fill(east, "staging-test", 3, *TIERED)
    east.flotilla("queue", "delete", "ci", "--yes")
    east.flotilla("queue", "create", "ci")
    send_job(east, "ci", "build")
    registry_of(east).register("orders-value", record("Order", "note"))
    east.flotilla("produce", "prices", "--key", "=", stdin="k1=cheaper\n")
    fill(east, "clicks")
    for topic in ("staging-test", "clicks"):
        wait_copied(east, week.west, topic)
    assert re.search(r"remote.storage.enable +true", east.flotilla("topic", "config", "clicks"))


def write_slowly(week: Week) -> None:
    settings: dict[str, Any] = {"bootstrap.servers": week.east.bootstrap}
    sensor = Producer(settings)
    for hours in (3, 2, 1):
        sensor.produce("readings", "21.5", timestamp=int(time.time() * 1000) - hours * HOUR_MS)
    assert sensor.flush(120) == 0
    batch = Producer({**settings, "transactional.id": "batch", "transaction.timeout.ms": 300_000})
    batch.init_transactions(120)
    batch.begin_transaction()
    until = time.monotonic() + TRANSACTION_S
    while time.monotonic() < until:
        batch.produce("payments", "paid")
        assert batch.flush(120) == 0
        assert week.warnings() == []
        time.sleep(1)
    batch.commit_transaction(120)


def restart_in_turn(week: Week) -> None:
    for cluster in (week.east, week.west):
        for node in cluster.nodes.values():
            node.stop()
            node.start()
            node.wait_ready()
            cluster.wait_settled(120)


def hold_a_drill(week: Week) -> None:
    west = week.west
    west.flotilla("mirror", "failover", "east")
    west.flotilla("produce", "orders", stdin="only a drill\n")
    west.flotilla("consume", "orders", "--group", "billing")
    west.flotilla("mirror", "delete", "east")
    for row in west.ask("topic", "list"):
        west.flotilla("topic", "delete", row["topic"], "--yes", "--wait", "--if-exists")
    week.follow()
    west.flotilla("mirror", "verify", "east", *PATIENCE)


def switch_and_return(week: Week, tails: Path) -> None:
    east, west = week.east, week.west
    east.flotilla("topic", "delete", "staging-test", "--yes", "--wait")
    west.flotilla("mirror", "verify", "east", "--skip", "records", *PATIENCE)
    west.flotilla("mirror", "promote", "east", "--wait", *PATIENCE)
    week.take_orders(west)
    send_job(west, "jobs", "saturday")
    assert do_jobs(west, "jobs", "saturday") == ["saturday"]
    fill(west, "created-in-the-west")
    fill(west, "scratch", 2)
    registry_of(west).register("orders-value", record("Order", "note", "coupon"))

    with GroupMember(east.bootstrap, "log-shipper", "local-logs", []) as shipper:
        eventually("the unmirrored topic has its consumer", lambda: shipper.count == 10, 120)
        returned = west.ask("mirror", "return", "east", "--to", east.controller_addresses, "--tails", tails, "--yes",
                            "--source-registry", registry_of(west).url, *PATIENCE, seconds=400)
    assert [row for row in returned["findings"] if row["kind"] != "note"] == []


def test_an_ordinary_week_meets_no_refusal_and_no_lasting_warning(week: Week, tmp_path: Path) -> None:
    for day in (create_things, change_things, write_slowly, restart_in_turn, hold_a_drill):
        day(week)
        week.end_day()
    switch_and_return(week, tmp_path / "tails")
    week.end_day()

    east = week.east
    assert sorted(week.billed) == sorted(week.ordered)
    assert "staging-test" not in [row["topic"] for row in east.ask("topic", "list")]
    assert len(records(east, "scratch")) == 2
    assert len(records(east, "created-in-the-west")) == 10
    assert registry_of(east).get("/subjects/orders-value/versions") == [1, 2, 3]
    send_job(east, "jobs", "sunday")
    assert do_jobs(east, "jobs", "sunday") == ["sunday"]
    assert do_jobs(east, "ci", "build") == ["build"]
    east.flotilla("remote", "upload", *PATIENCE)
    east.flotilla("remote", "verify", *PATIENCE)


def test_a_secure_week_with_rotated_passwords_needs_no_second_list_of_users(tmp_path: Path,
                                                                            monkeypatch: pytest.MonkeyPatch) -> None:
    def login(cluster: SecureCluster, user: str, password: str) -> Path:
        settings = cluster.rdkafka(**cluster.sasl(user, password))
        path = tmp_path / f"{cluster.folder.name}-{user}.properties"
        path.touch(0o600)
        path.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        return path

    def reads(cluster: SecureCluster, password: str) -> bool:
        words = ("consume", "orders", "--command-config", login(cluster, "billing", password), "--count", 1)
        return bool(TestCluster.run(cluster, *words).returncode == 0)

    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    with SecureCluster(tmp_path / "east", settings=SMALL) as east, \
            SecureCluster(tmp_path / "west", settings=SMALL) as west:
        fill(east, "orders")
        for user in ("mirror", "billing"):
            east.flotilla("user", "create", user, stdin="monday's password\n")
        east.flotilla("acl", "add", "billing", "--operation", "read", "--topic", "orders")
        east.flotilla("acl", "add", "mirror", "--operation", "read", "--topic", "*")
        east.flotilla("acl", "add", "mirror", "--operation", "describe", "--operation", "describe-configs",
                      "--topic", "*", "--group", "*", "--cluster")
        east.flotilla("acl", "add", "mirror", "--operation", "cluster-action", "--cluster")
        source = ("--source-config", login(east, "mirror", "monday's password"))
        west.flotilla("mirror", "create", "east", *source, "--standby", "--wait", *PATIENCE)

        east.flotilla("user", "password", "billing", stdin="tuesday's password\n")
        east.flotilla("user", "key", "create", "billing")
        east.flotilla("user", "create", "intern", stdin="a summer's password\n")
        east.flotilla("user", "key", "create", "intern")
        assert west.ask("mirror", "verify", "east", *source, *PATIENCE)["findings"] == []
        eventually("the check passes", lambda: west.flotilla("mirror", "status", "east", "--check"), 120, pause=1)
        west.flotilla("mirror", "failover", "east")
        assert (reads(west, "monday's password"), reads(west, "tuesday's password")) == (False, True)

        west.flotilla("user", "password", "billing", stdin="friday's password\n")
        west.flotilla("user", "delete", "intern")
        east.flotilla("profile", "create", "home", "--controllers", east.controller_addresses, "--certs", east.admin)
        returned = west.ask("mirror", "return", "east", "--to", "home", "--tails", tmp_path / "tails", "--yes",
                            "--source-config", login(west, "mirror", "monday's password"), *PATIENCE, seconds=400)
        assert [row for row in returned["findings"] if row["kind"] != "note"] == []
        assert (reads(east, "tuesday's password"), reads(east, "friday's password")) == (False, True)
        assert "intern" not in east.flotilla("user", "list")
        eventually("the check passes", lambda: west.flotilla("mirror", "status", "east", "--check"), 120, pause=1)
