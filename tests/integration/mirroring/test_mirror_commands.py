"""flotilla mirror, its verification and the dry run of flotilla migrate, between two clusters."""

import json
import os
import re
import socket
import subprocess

import pytest
from cluster import ACCEPTS_ACLS, HOST, TestCluster, eventually
from confluent_kafka import Producer
from servers.mirrors import (
    PATIENCE,
    SMALL,
    fill,
    records,
    start_migration,
    topic_status,
    wait_copied,
    wait_topic,
    write_transactions,
)
from servers.secure_cluster import SteadyProducer


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    settings = [*SMALL, ACCEPTS_ACLS, "broker:group.max.size=77", "broker:log.cleaner.backoff.ms=200"]
    with TestCluster(tmp_path_factory.mktemp("source") / "cluster", 1, 1, settings) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def target(tmp_path_factory):
    with TestCluster(tmp_path_factory.mktemp("target") / "cluster", 1, 1, SMALL) as cluster:
        yield cluster


def create(source, target, name, *options):
    """Mirrors the topics and groups whose names begin with the mirror's."""
    selection = ("--topic", f"{name}*", "--group", f"{name}*")
    return target.ask("mirror", "create", name, source.bootstrap, *selection, "--wait", *PATIENCE, *options)


def findings(report, kind):
    return {(row["area"], row["subject"]): row["detail"] for row in report["findings"] if row["kind"] == kind}


def verify(target, name, *options):
    done = target.run("mirror", "verify", name, "-o", "json", *options)
    assert done.stdout, done.stderr
    report = json.loads(done.stdout)
    is_equal = not findings(report, "difference") and not findings(report, "unchecked")
    assert (report["is_equal"], done.returncode) == (is_equal, 0 if is_equal else 1)
    return report


def wait_differences(target, name, areas):
    """The source's brokers learn of a change a moment after its controller."""
    eventually(f"only {areas} differ",
               lambda: {area for area, _ in findings(verify(target, name), "difference")} == areas, 60)


def test_a_copy_verifies_until_the_source_changes_in_any_way(source, target):
    fill(source, "v-plain", 100, "--partitions", 2, "--config", "retention.ms=90d")
    fill(source, "v-trimmed", 50)
    source.flotilla("topic", "trim", "v-trimmed", "--to", 25)
    source.flotilla("topic", "create", "v-txn", "--wait")
    write_transactions({"bootstrap.servers": source.bootstrap}, "v-txn")
    source.flotilla("group", "reset", "v-readers", "v-trimmed", "--to", 30)
    source.flotilla("acl", "add", "ann", "--operation", "read", "--topic", "v-plain")
    assert create(source, target, "v")["topic_count"] == 3

    report = verify(target, "v")
    assert report["findings"] == []
    assert {"records": 145, "partitions": 4, "groups": 1, "acls": 1}.items() <= report["compared"].items()
    assert verify(target, "v", "--last", 3)["compared"]["records"] == 3 + 3 + 3 + 2  # one offset is a marker
    assert records(target, "v-trimmed") == records(source, "v-trimmed")
    assert target.run("mirror", "status", "v", "--check").returncode == 0
    assert "mirror" in target.run("produce", "v-plain", stdin="x\n").stderr

    target.flotilla("mirror", "pause", "v")
    wait_topic(target, "v", "v-plain", state="paused")
    assert target.run("mirror", "status", "v", "--check").returncode == 1
    acl = ("bob", "--operation", "read", "--topic", "v-txn")
    for area, change, undo in [
        ("settings", ("topic", "config", "v-plain", "--set", "retention.ms=91d"),
         ("topic", "config", "v-plain", "--set", "retention.ms=90d")),
        ("acls", ("acl", "add", *acl), ("acl", "delete", *acl)),
        ("quotas", ("quota", "set", "--for-user", "ann", "producer_byte_rate=1000"),
         ("quota", "delete", "--for-user", "ann")),
        ("users", ("user", "create", "ann"), ("user", "delete", "ann")),
        ("groups", ("group", "reset", "v-readers", "v-trimmed", "--to", 40),
         ("group", "reset", "v-readers", "v-trimmed", "--to", 30)),
        ("topics", ("topic", "create", "v-new", "--wait"), ("topic", "delete", "v-new", "--wait")),
    ]:
        source.flotilla(*change, stdin="a long password\n")
        wait_differences(target, "v", {area})
        if area != "topics":
            assert verify(target, "v", "--skip", area)["is_equal"]
        source.flotilla(*undo)
    wait_differences(target, "v", set())

    source.flotilla("produce", "v-txn", stdin="late\n")
    source.flotilla("topic", "trim", "v-trimmed", "--to", 28)
    assert findings(verify(target, "v"), "difference") == {
        ("offsets", "v-txn/0"): "offsets 33 to 33 of the source are not copied yet"}
    assert "28 at the source, but at 25 here" in findings(verify(target, "v"), "warning")["offsets", "v-trimmed/0"]
    source.flotilla("topic", "grow", "v-plain", 3, "--wait")
    assert findings(verify(target, "v"), "difference")["topics", "v-plain"] == "3 partitions at the source, but 2 here"


def test_dry_run_lists_what_does_not_carry_over_and_changes_neither_cluster(source, target):
    fill(source, "d-kept", 10, "--config", "local.retention.ms=1000")
    fill(source, "d-both")
    fill(target, "d-both")
    source.flotilla("topic", "create", "d-later", "--deliver-to", "d-kept", "--wait")
    source.flotilla("acl", "add", "User:CN=app,O=shop", "--operation", "read", "--topic", "d-kept", "--force")
    source.flotilla("user", "create", "dora", stdin="a long password\n")
    write_transactions({"bootstrap.servers": source.bootstrap}, "d-kept")
    fill(source, "unselected")
    for cluster, group, topic in [(source, "d-wide", "unselected"), (source, "d-tuned", "d-kept"),
                                  (source, "d-twice", "d-kept"), (target, "d-twice", "d-both")]:
        cluster.flotilla("group", "reset", group, topic)
    source.flotilla("group", "config", "d-tuned", "--set", "share.auto.offset.reset=earliest")

    def state():
        topics = [[row["topic"] for row in cluster.ask("topic", "list")] for cluster in (source, target)]
        return topics, [row["mirror"] for row in target.ask("mirror", "list")]

    before = state()
    done = target.run("migrate", source.bootstrap, "--topic", "d-*,d-typo", "--dry-run", "-o", "json")
    checks = json.loads(done.stdout)["checks"]
    assert done.returncode == 1
    assert set(findings(checks, "blocker")) == {("topics", "d-both"), ("topics", "d-typo")}
    assert set(findings(checks, "warning")) >= {
        ("settings", "d-kept"), ("topics", "d-later"), ("users", "dora"), ("acls", "User:CN=app,O=shop"),
        ("transactions", "d-kept-writer"), ("groups", "d-wide"), ("groups", "d-twice"),
        ("brokers", "group.max.size")}
    assert ("groups", "d-tuned") not in findings(checks, "warning")  # its setting is copied
    assert checks["topics"] == 3
    assert 0 < checks["bytes"] == checks["needed_bytes"] < checks["free_bytes"]
    one_topic = ("migrate", source.bootstrap, "--topic", "d-kept", "--dry-run")
    assert "d-later: holds the pending messages of d-kept" in target.run(*one_topic).stdout
    assert "disks: large enough" in target.flotilla(*one_topic, "--exclude-topic", "d-later")
    assert state() == before
    source.flotilla("user", "delete", "dora")


def test_mistakes_are_refused_with_their_cause(source, target, tmp_path):
    def refusal(*words):
        done = target.run(*words)
        assert done.returncode != 0
        return done.returncode, done.stderr

    (tmp_path / "password").write_text("secret\n")
    (tmp_path / "password").chmod(0o600)
    login = ("--source-user", "ann", "--source-password-file", tmp_path / "password")
    for words, status, cause in [
        (("mirror", "create", "m"), 2, "name the source"),
        (("mirror", "create", "m", source.bootstrap, "--source-user", "ann"), 2, "--source-password-file"),
        (("mirror", "create", "m", source.bootstrap, *login, "--source-mechanism", "PLAIN"), 2, "unencrypted"),
        (("mirror", "create", "m", f"SASL_SSL://{source.bootstrap}", *login), 2, "--source-tls"),
        (("migrate", f"{source.bootstrap},external_ssl://{source.bootstrap}"), 2, "--source-tls"),
        (("mirror", "create", "m", f"SASL_PLAINTEXT://{source.bootstrap}"), 2, "--source-user"),
        (("mirror", "create", "m", source.bootstrap, "--topic", ""), 2, "--topic is empty"),
        (("mirror", "create", "m", source.bootstrap, "--rate", "fast"), 2, "--rate"),
        (("mirror", "create", "m", target.bootstrap), 1, "this cluster"),
        (("mirror", "status", "m"), 4, "does not exist"),
        (("mirror", "verify", "m", "--skip", "topics"), 2, "--skip"),
        (("mirror", "resume", "m", "--keep", "--recopy"), 2, "exclude each other"),
    ]:
        got, text = refusal(*words)
        assert (got, cause in text) == (status, True), text
    with socket.socket() as closed:
        closed.bind((HOST, 0))
        address = f"{HOST}:{closed.getsockname()[1]}"
        status, text = refusal("migrate", address, "--yes")
    assert (status, address in text) == (3, True), text
    assert not {"m", "migration"} & {row["mirror"] for row in target.ask("mirror", "list")}
    target.flotilla("mirror", "delete", "m", "--if-exists")


def test_a_password_is_not_sent_to_controllers_over_plaintext_beyond_loopback(target, tmp_path):
    """The controller's address exists only in a network namespace of this test."""
    if subprocess.run(["unshare", "--net", "true"], check=False).returncode != 0:
        pytest.skip("a network namespace needs root")
    script = """
        ip link set lo up; ip address add 10.0.0.1/32 dev lo
        flotilla-controller --set data=data --set listen=10.0.0.1:9093 --set controllers=1@10.0.0.1:9093 \\
            --set insecure=true 2> log &
        trap 'kill $!; wait' EXIT
        (umask 077; echo secret > password)
        flotilla mirror create m 127.0.0.1:9092 --source-user ann --source-password-file password \\
            --controllers 10.0.0.1:9093 --timeout 2m
        echo $?"""
    done = subprocess.run(["unshare", "--net", "bash", "-c", script], cwd=tmp_path, capture_output=True, text=True,
                          env={"PATH": f"{target.binary('flotilla').parent}:{os.environ['PATH']}"}, check=False)
    assert (done.stdout, "only over TLS or loopback" in done.stderr) == ("1\n", True), done.stderr


def test_failover_makes_the_topics_writable_and_verify_names_what_stayed_behind(source, target):
    fill(source, "f")
    create(source, target, "f")
    assert target.run("mirror", "delete", "f").returncode == 1
    assert target.ask("mirror", "update", "f", "--rate", "1MiB")["bytes_per_second"] == 1 << 20
    (row,) = target.ask("mirror", "failover", "f")
    assert row.pop("lag_ms") >= 0
    assert row == {"topic": "f", "partition": 0, "end_offset": 10, "lag_offsets": 0}
    target.flotilla("produce", "f", stdin="here\n")
    assert findings(verify(target, "f"), "difference") == {}
    source.flotilla("produce", "f", stdin="there\n")
    assert findings(verify(target, "f"), "difference") == {
        ("offsets", "f/0"): "offsets 10 to 10 of the source were not copied before the promotion"}
    target.flotilla("mirror", "delete", "f")
    assert len(records(target, "f")) == 11


def test_failover_of_a_paused_mirror_prints_what_stayed_behind(source, target):
    fill(source, "p")
    create(source, target, "p")
    assert target.run("mirror", "status", "p", "--check").returncode == 0
    assert target.flotilla("mirror", "pause", "p", "p") == "mirror p: 1 topic paused\n"
    assert target.flotilla("mirror", "resume", "p") == "mirror p: resumed\n"
    assert target.flotilla("mirror", "pause", "p") == "mirror p: paused\n"
    assert "would resume mirror p" in target.flotilla("mirror", "resume", "p", "--dry-run")
    wait_topic(target, "p", "p", state="paused", lag_offsets=None)
    source.flotilla("produce", "p", stdin="a\nb\nc\n")
    assert re.search(r"\np +0 +10 +3 +\d+ s\n", target.flotilla("mirror", "failover", "p"))


def test_migrate_does_not_invite_producers_while_a_transaction_hangs(source, target):
    fill(source, "h-hanging")
    producer = Producer({"bootstrap.servers": source.bootstrap, "transactional.id": "h",
                         "transaction.timeout.ms": 600_000})
    producer.init_transactions(120)
    producer.begin_transaction()
    producer.produce("h-hanging", "undecided")
    assert producer.flush(120) == 0
    words = ("migrate", source.bootstrap, "--name", "h", "--topic", "h-*", "--group", "h-*", "--skip", "users")
    notes = findings(target.ask(*words, "--dry-run")["checks"], "note")
    assert {("producers", "h-hanging"), ("transactions", "h-hanging")} <= notes.keys()

    def refusal():
        """On a busy machine, the timeout can also end an earlier step."""
        done = target.run(*words, "--yes", "--timeout", "2s")
        return done.returncode == 1 and "has not ended" in done.stderr and done.stderr

    said = eventually("migrate refuses", refusal, 120)
    assert re.search(r"partition h-hanging/0, from offset 10\..*kafka-transactions.sh", said)
    assert topic_status(target, "h", "h-hanging")["state"] == "mirroring"
    producer.abort_transaction(120)
    assert re.search(r"note \(producers\): h-hanging[\s\S]*no terminal", target.run(*words, stdin="").stderr)


@pytest.mark.full
def test_the_remedy_that_migrate_names_for_a_busy_topic_works(source, target):
    fill(source, "b-pings")
    fill(source, "b-orders")
    words = ("migrate", source.bootstrap, "--name", "b", "--topic", "b-*", "--group", "b-*", "--skip", "users", "--yes")
    with SteadyProducer("monitor", "b-pings", {"bootstrap.servers": source.bootstrap}) as monitor:
        monitor.wait_until_flowing()
        target.flotilla(*words[:-1], "--no-promote")
        target.flotilla("mirror", "promote", "b")
        eventually("a remedy is named", lambda: topic_status(target, "b", "b-pings")["remedy"], 120)
        said = target.run(*words, "--timeout", "3s").stderr.splitlines()[-1]
        assert "topic b-pings is promoting: partition 0 of the source was written" in said
        for command in re.findall(r"flotilla (mirror [^,]*)", said):
            target.flotilla(*command.replace("MIRROR", "b").replace("TOPIC", "b-pings").split())
        assert target.ask(*words)["is_promoted"]
        target.flotilla("mirror", "status", "b", "--check")
    fill(source, "b-late")
    eventually("the late topic is reported",
               lambda: "b-late" in target.run("mirror", "status", "b", "--check").stderr, 120)
    assert "came too late" in target.flotilla("mirror", "status", "b")


@pytest.mark.full
def test_the_remedies_that_the_status_names_for_a_deleted_source_topic_work(source, target):
    for topic in ("x-kept", "x-again"):
        fill(source, topic)
    start_migration(target, "x", source, "--topic", "x*", "--group", "x*", "--skip", "users")
    for topic in ("x-kept", "x-again"):
        source.flotilla("topic", "delete", topic)
        wait_topic(target, "x", topic, state="blocked", reason="source_deleted")
    fill(source, "x-again", 3)
    eventually("the new topic is seen", lambda: "again" in topic_status(target, "x", "x-again")["detail"], 120)
    assert len(records(target, "x-kept")) == 10
    for topic in ("x-again", "x-kept"):
        remedy = topic_status(target, "x", topic)["remedy"]
        assert remedy in target.flotilla("mirror", "status", "x")
        target.flotilla(*remedy.split("flotilla ")[1].replace("MIRROR", "x").replace("TOPIC", topic).split())
    eventually("the mirror is well", lambda: target.run("mirror", "status", "x", "--check").returncode == 0, 120)
    wait_copied(source, target, "x-again")


@pytest.mark.full
def test_a_source_that_is_written_and_compacted_meanwhile_verifies(source, target):
    eager = ("cleanup.policy=compact", "segment.ms=200", "min.cleanable.dirty.ratio=0.01")
    fill(source, "c", 5000, *(word for setting in eager for word in ("--config", setting)))
    create(source, target, "c")
    wait_copied(source, target, "c")

    def has_cleaned_first():
        source.flotilla("produce", "c", "--key", "=", stdin="k0=again\n")
        return len(records(source, "c")) < 1000

    eventually("the source has compacted", has_cleaned_first, 120)
    with SteadyProducer("live", "c", {"bootstrap.servers": source.bootstrap}) as producer:
        for _ in range(5):
            producer.wait_until_flowing()
            assert verify(target, "c")["findings"] == []


def test_records_that_differ_at_the_same_offsets_are_found(source, target):
    """The source's topic is replaced after a failover, when the mirror no longer fetches it."""
    fill(target, "r", 3)
    create(target, source, "r")
    source.flotilla("mirror", "failover", "r")
    target.flotilla("topic", "delete", "r", "--wait")
    target.flotilla("topic", "create", "r", "--wait")
    target.flotilla("produce", "r", stdin="a\nb\nc\n")
    assert findings(verify(source, "r"), "difference") == {
        ("records", "r/0"): "records that differ: 3, the first at offset 0"}
    assert topic_status(source, "r", "r")["state"] == "promoted"
