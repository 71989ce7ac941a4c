"""mirror verify and the dry run of migrate, against sources that are slow, secretive or changed."""

import hashlib
import json
import struct
import subprocess

import pytest
from cluster import ACCEPTS_ACLS, TestCluster, eventually
from confluent_kafka import Producer
from servers.kafka_proxy import KafkaProxy
from servers.mirrors import AUDITING, PATIENCE, SMALL, fill, start_migration, wait_topic
from servers.secure_cluster import SecureCluster
from test_mirror_commands import create, findings, verify
from wire import Connection, batches

NEWEST_RECORD, LOCAL_START = -3, -4


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    settings = [*SMALL, ACCEPTS_ACLS, "broker:log.retention.ms=-1"]
    with TestCluster(tmp_path_factory.mktemp("source") / "cluster", 1, 1, settings) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def target(tmp_path_factory):
    with TestCluster(tmp_path_factory.mktemp("target") / "cluster", 1, 1, [*SMALL, ACCEPTS_ACLS]) as cluster:
        yield cluster


@pytest.fixture(autouse=True)
def cache(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    return tmp_path / "flotilla/verified"


def dry_run(target, address, *options):
    done = target.run("migrate", address, "--dry-run", "-o", "json", *options)
    assert done.stdout, done.stderr
    checks = json.loads(done.stdout)["checks"]
    assert done.returncode == bool(findings(checks, "blocker"))
    return checks


def partitions(message):
    return [partition for topic in message["topics"] for partition in topic["partitions"]]


def append(cluster, topic, *values):
    """One batch for each value."""
    for value in values:
        cluster.flotilla("produce", topic, "--key", "=", stdin=f"{value}={value}\n")


def withhold_from(offset):
    def edit(_request, response):
        for partition in partitions(response):
            ends = [batch["position"] for batch in batches(partition["records"]) if batch["base_offset"] >= offset]
            partition["records"] = partition["records"][:min(ends, default=None)]
    return edit


def list_offsets(answers):
    def edit(request, response):
        for asked, partition in zip(partitions(request), partitions(response), strict=True):
            partition["offset"] = answers.get(asked["timestamp"], partition["offset"])
    return edit


def describe_as(settings):
    def edit(_request, response):
        for config in (config for result in response["results"] for config in result["configs"]):
            config["value"] = settings.get(config["name"], config["value"])
    return edit


def stalled(target, name, proxy):
    """On a busy machine, the timeout can also end an earlier step."""
    def attempt():
        done = target.run("mirror", "verify", name, "--source", proxy.bootstrap, "--timeout", "1s", "-o", "json")
        assert done.returncode != 0, done.stdout
        return "keeps returning no records" in done.stdout and json.loads(done.stdout)
    return eventually("the verification stalls", attempt, 60)


def test_empty_responses_count_as_a_gap_only_if_the_source_confirms_it(source, target):
    source.flotilla("topic", "create", "empty", "--wait")
    create(source, target, "empty")
    target.flotilla("mirror", "pause", "empty")
    wait_topic(target, "empty", "empty", state="paused", lag_offsets=None)
    append(source, "empty", "a")
    waits = []

    def withhold(request, response):
        waits.append(request["max_wait_ms"])
        withhold_from(0)(request, response)

    with KafkaProxy(source.bootstrap, Fetch=withhold) as proxy:
        assert "it has some" in findings(stalled(target, "empty", proxy), "unchecked")["records", "empty/0"]
        proxy.edits["ListOffsets"] = list_offsets({NEWEST_RECORD: -1, LOCAL_START: 1})
        assert verify(target, "empty", "--source", proxy.bootstrap)["is_equal"]
        proxy.edits["DescribeConfigs"] = describe_as({"remote.storage.enable": "true"})
        waits.clear()
        assert "bucket" in findings(stalled(target, "empty", proxy), "unchecked")["records", "empty/0"]
        assert min(waits) >= 1000


def test_a_verification_resumes_and_a_repeated_migration_compares_only_what_is_new(source, target, cache):
    def counts(report):
        return report["compared"]["records"], report["compared"]["records_by_earlier_runs"]

    def migrate(*options):
        return target.ask("migrate", source.bootstrap, "--name", "resumed", "--no-promote", *options)["verification"]

    fill(source, "resumed", 100)
    append(source, "resumed", "a", "b")
    create(source, target, "resumed")
    with KafkaProxy(source.bootstrap, Fetch=withhold_from(101)) as proxy:
        assert findings(stalled(target, "resumed", proxy), "difference") == {}
    assert counts(verify(target, "resumed")) == (102, 100)
    assert counts(verify(target, "resumed")) == (102, 0)
    append(source, "resumed", "c")
    assert counts(migrate()) == (103, 101)
    assert counts(verify(target, "resumed", "--last", 1)) == (1, 0)
    assert counts(verify(target, "resumed", "--incremental")) == (103, 102)
    assert counts(migrate("--from-start")) == (103, 0)
    next(cache.iterdir()).write_text('{"partitions": [')
    assert counts(migrate()) == (103, 0)

    target.flotilla("mirror", "failover", "resumed")
    source.flotilla("topic", "delete", "resumed", "--wait")
    fill(source, "resumed", 103)
    report = verify(target, "resumed", "--incremental")
    assert (report["is_equal"], counts(report)) == (False, (0, 0))


@pytest.mark.full
def test_a_killed_verification_resumes_unless_tombstones_may_have_expired(source, target, cache):
    compacted = ("--config", "cleanup.policy=compact")
    fill(source, "killed", 100, *compacted)
    fill(source, "killed-short", 100, *compacted, "--config", "delete.retention.ms=1")
    for topic in ("killed", "killed-short"):
        append(source, topic, "a", "b")
    create(source, target, "killed")
    with KafkaProxy(source.bootstrap, Fetch=withhold_from(101)) as proxy, subprocess.Popen(
            [target.binary("flotilla"), "mirror", "verify", "killed", "--source", proxy.bootstrap,
             "-c", target.controller_addresses]) as running:
        try:
            eventually("a checkpoint is saved", lambda: list(cache.glob("*.json")), 100)
        finally:
            running.kill()
    assert verify(target, "killed")["compared"]["records_by_earlier_runs"] == 100


def test_offsets_and_acls_that_only_the_copy_has_differ(source, target):
    fill(source, "extra")
    source.flotilla("group", "reset", "extra-readers", "extra", "--to", 5)
    revoked = ("contractor", "--operation", "read", "--topic", "extra")
    target.flotilla("acl", "add", *revoked)
    subject = ("acls", "Allow User:contractor Read on Topic literal:extra from *")
    eventually("the dry run finds the ACL",
               lambda: subject in findings(dry_run(target, source.bootstrap, "--topic", "extra"), "blocker"), 60)
    create(source, target, "extra")
    assert verify(target, "extra", "--local-principal", "contractor")["is_equal"]
    with KafkaProxy(source.bootstrap, ListGroups=lambda _, response: response.update(groups=[])) as proxy:
        report = verify(target, "extra", "--source", proxy.bootstrap, "--catch-up", "0s")
    assert set(findings(report, "difference")) == {subject, ("groups", "extra-readers")}


def test_a_group_that_a_drill_has_advanced_stops_the_migration(source, target):
    subject = ("groups", "drill-readers")
    fill(source, "drill")
    source.flotilla("group", "reset", "drill-readers", "drill", "--to", 2)
    start_migration(target, "drill", source, "--topic", "drill*", "--group", "drill*", "--skip", "users")
    target.flotilla("group", "reset", "drill-readers", "drill", "--to", 9)
    assert "skip" in findings(verify(target, "drill"), "warning")[subject]
    source.flotilla("group", "reset", "drill-readers", "drill", "--to", 3)
    eventually("the group differs", lambda: subject in findings(verify(target, "drill"), "difference"), 60)
    assert subject in findings(dry_run(target, source.bootstrap, "--name", "drill"), "blocker")
    assert target.run("migrate", source.bootstrap, "--name", "drill", "--yes").returncode == 1
    refused = target.run("mirror", "promote", "drill", "--yes")
    assert refused.returncode == 1 and "mirror resume --group" in refused.stderr
    target.flotilla("mirror", "promote", "drill", "--force")


@pytest.mark.full
def test_a_group_that_waits_for_a_long_transaction_gets_a_warning(source: TestCluster, target: TestCluster) -> None:
    fill(source, "slow")
    source.flotilla("group", "reset", "slow-readers", "slow", "--to", 2)
    create(source, target, "slow")
    producer = Producer({"bootstrap.servers": source.bootstrap, "transactional.id": "slow",
                         "transaction.timeout.ms": 600_000})
    producer.init_transactions(120)
    producer.begin_transaction()
    producer.produce("slow", "undecided")
    assert producer.flush(120) == 0
    source.flotilla("group", "reset", "slow-readers", "slow", "--to", 9)
    report = verify(target, "slow", "--catch-up", "60s")
    producer.abort_transaction(120)
    assert report["is_equal"], report["findings"]
    assert "stays at 2 here until an open transaction" in findings(report, "warning")["groups", "slow-readers"]


def test_many_groups_take_few_requests_and_an_offset_beyond_the_end_stops_nothing(source, target):
    fill(source, "many")
    source.flotilla("group", "reset", "many-0", "many")
    with Connection(source.bootstrap) as broker:
        for number in range(100):
            offset = {"partition_index": 0, "committed_offset": 99 if number == 7 else number % 10}
            response = broker.ask("OffsetCommit", 8, group_id=f"many-{number}",
                                  topics=[{"name": "many", "partitions": [offset]}])
            assert partitions(response)[0]["error_code"] == 0
    create(source, target, "many")
    report = verify(target, "many")
    assert (report["is_equal"], [name for area, name in findings(report, "warning") if area == "groups"]) == (
        True, ["many-7"])
    with KafkaProxy(source.bootstrap) as proxy:
        assert verify(target, "many", "--source", proxy.bootstrap)["compared"]["groups"] == 100
        assert dry_run(target, proxy.bootstrap, "--name", "many")["groups"] == 100
        assert proxy.requests.count("OffsetFetch") + proxy.requests.count("DescribeConfigs") < 30


def test_the_dry_run_names_groups_patterns_and_defaults_that_stay_behind(source, target):
    for topic in ("left-orders", "left-audit", "left-pings"):
        fill(source, topic)
    for group in ("left-audit", "other-team"):
        source.flotilla("group", "reset", group, "left-orders", "--to", 4)
    selection = ("--topic", "left-*", "--group", "left-*,typo*")
    checks = dry_run(target, source.bootstrap, *selection, "--exclude", "left-audit,gone")
    assert set(findings(checks, "blocker")) == {("groups", "left-audit")}
    assert set(findings(checks, "warning")) >= {
        ("groups", "other-team"), ("groups", "typo*"), ("topics", "gone"), ("brokers", "log.retention.ms")}
    as_kafka = describe_as({"log.retention.ms": None, "log.retention.hours": "720"})
    with KafkaProxy(source.bootstrap, DescribeConfigs=as_kafka) as proxy:
        warnings = findings(dry_run(target, proxy.bootstrap, *selection), "warning")
    assert "2592000000 at the source" in warnings["brokers", "log.retention.ms"]

    words = ("migrate", source.bootstrap, "--name", "left", *selection, "--exclude-topic", "left-audit", "--no-promote")
    assert ("groups", "other-team") in findings(target.ask(*words)["verification"], "warning")
    target.flotilla("mirror", "failover", "left", "left-pings")
    target.flotilla("mirror", "update", "left", "--exclude-topic", "left-pings")
    assert target.ask(*words)["checks"]["topics"] == 1
    assert len(target.flotilla("consume", "left-orders", "--group", "left-audit").splitlines()) == 6


def test_the_dry_run_finds_what_would_block_a_topic(source, target):
    def old_format(_request, response):
        for partition in partitions(response):
            partition["records"] = struct.pack(">qiIbbqii", 0, 22, 0, 1, 0, 0, -1, -1)

    fill(source, "late.name", 1000, "--config", "cleanup.policy=compact", "--config", "delete.retention.ms=1000")
    target.flotilla("topic", "create", "late_name", "--wait")
    with KafkaProxy(source.bootstrap, Fetch=old_format) as proxy:
        checks = dry_run(target, proxy.bootstrap, "--topic", "late.name", "--rate", "1KiB")
    assert set(findings(checks, "blocker")) == {("records", "late.name/0"), ("topics", "late.name")}
    assert "delete.retention.ms" in findings(checks, "warning")["records", "late.name"]


@pytest.mark.full
def test_the_operator_chooses_the_replication_factor(source, start_cluster):
    target = start_cluster(1, 3, settings=SMALL)
    fill(source, "single")
    assert findings(dry_run(target, source.bootstrap, "--topic", "single", "--replication", 5), "blocker")
    result = target.ask("migrate", source.bootstrap, "--topic", "single", "--replication-factor", 1, "--no-promote")
    assert result["checks"]["replication"] == len(target.topic("single")["partitions"][0]["replicas"]) == 1
    assert target.run("migrate", source.bootstrap, "--replication", 3).returncode == 5


def set_password_as_kafka_does(cluster, user, salt):
    salted = hashlib.pbkdf2_hmac("sha256", b"a long password", salt, 4096)
    with Connection(cluster.bootstrap) as broker:
        if isinstance(cluster, SecureCluster):
            broker.socket.close()
            broker.socket = cluster.connect("broker1", certs=cluster.admin)
        response = broker.ask("AlterUserScramCredentials", 0, upsertions=[
            {"name": user, "mechanism": 1, "iterations": 4096, "salt": salt, "salted_password": salted}])
    assert response["results"][0]["error_code"] == 0


def test_hidden_topics_and_changed_passwords_are_found(start_cluster, tmp_path):
    target = start_cluster(settings=AUDITING)
    with SecureCluster(tmp_path / "source", settings=SMALL) as source:
        for topic in ("orders", "payroll"):
            fill(source, topic)
        source.flotilla("acl", "add", "mover", "--operation", "all", "--topic", "orders")
        source.flotilla("acl", "add", "mover", "--operation", "all", "--cluster")
        source.flotilla("acl", "add", "hr", "--operation", "read", "--topic", "bonuses")
        for cluster, user in ((source, "ann"), (target, "ann"), (target, "dismissed")):
            set_password_as_kafka_does(cluster, user, b"the first salt")
        certificate = source.issue_user("mover")
        login = ("--source-ca", source.ca, "--source-cert", certificate / "cert.pem",
                 "--source-key", certificate / "key.pem")
        checks = dry_run(target, source.bootstrap, *login)
        assert set(findings(checks, "blocker")) == {("topics", "payroll")}
        assert ("topics", "bonuses") in findings(checks, "warning")

        # A standby would fail its verification here, because it only audits the ACLs.
        done = target.run("migrate", source.bootstrap, "--name", "m", "--no-promote", "--force", *login, *PATIENCE)
        assert "not compared 1" in done.stderr
        assert set(findings(verify(target, "m", *login), "unchecked")) == {("topics", "payroll")}
        target.flotilla("mirror", "update", "m", "--exclude-topic", "payroll")
        report = verify(target, "m", *login)
        assert report["is_equal"], report["findings"]
        assert set(findings(report, "warning")) == {("topics", "bonuses"), ("users", "dismissed")}
        set_password_as_kafka_does(source, "ann", b"the second salt")
        eventually("the password differs",
                   lambda: set(findings(verify(target, "m", *login), "difference")) == {("users", "ann")}, 60)


@pytest.mark.ci
def test_promotion_is_refused_while_a_group_coordinator_is_down(source, tmp_path):
    fill(source, "unseen")
    source.flotilla("group", "reset", "unseen-readers", "unseen", "--to", 2)
    with TestCluster(tmp_path / "standby", 1, 1, SMALL) as standby:
        create(source, standby, "unseen")
        standby["broker1"].stop()
        eventually("the reports are gone", lambda: "have not listed" in standby.flotilla("mirror", "status", "unseen"),
                   120)

        def refusal():
            """On a busy machine, the timeout can also end an earlier step."""
            done = standby.run("mirror", "promote", "unseen", "--yes", "--timeout", "5s")
            assert done.returncode != 0, done
            return "cannot be checked" in done.stderr and done

        assert eventually("the promotion is refused", refusal, 120).returncode == 1
