"""flotilla mirror return, between two clusters."""

import json
import re

import pytest
from cluster import ACCEPTS_ACLS, eventually
from confirmations import open_question
from confluent_kafka import KafkaError
from servers.builtin_registry import record
from servers.mirrors import PATIENCE, SMALL, GroupMember, fill, records, wait_copied
from servers.secure_cluster import SecureCluster, SteadyProducer
from wire import Connection

pytestmark = [pytest.mark.full, pytest.mark.independent]

RETURN_SECONDS = 300  # a return watches a primary that has grown for one minute


@pytest.fixture
def east(start_cluster):
    return start_cluster(settings=[*SMALL, ACCEPTS_ACLS])


@pytest.fixture
def west(start_cluster):
    return start_cluster(settings=[*SMALL, ACCEPTS_ACLS])


def fail_over(east, west, *options):
    west.flotilla("mirror", "create", "east", east.bootstrap, "--standby", "--wait", *options, *PATIENCE)
    west.flotilla("mirror", "failover", "east")


def go_back(east, west, tails, *options):
    return west.run("mirror", "return", "east", "--to", east.controller_addresses, "--tails", tails, "--json", *options,
                    seconds=RETURN_SECONDS)


def assert_refused_before_the_watch(done, option):
    assert (done.returncode, option in done.stderr, "watching" in done.stderr) == (1, True, False), done.stderr


def test_return_saves_tails_and_keeps_local_settings_twice(east, west, tmp_path):
    fill(east, "orders", 20, "--partitions", 3, "--config", "local.retention.ms=1h")
    fill(east, "idle")
    east.flotilla("group", "reset", "billing", "idle", "--to", 2)
    west.flotilla("mirror", "create", "east", east.bootstrap, "--standby", "--wait", *PATIENCE)
    for turn in range(2):
        west.flotilla("mirror", "failover", "east")
        before = set(east.flotilla("consume", "orders", "--json").splitlines())
        for partition in (0, 2):
            east.flotilla("produce", "orders", "--partition", partition, "--key", "=", "--header", "trace=7",
                          stdin=f"key=left behind {turn}\n")
        tail = set(east.flotilla("consume", "orders", "--json").splitlines()) - before
        west.flotilla("produce", "orders", "--partition", 1, stdin="written in the west\n")
        west.flotilla("consume", "idle", "--group", "billing", "--count", 3)
        fill(west, f"new-{turn}")
        expected = records(west, "orders")

        done = go_back(east, west, tmp_path, "--yes", *PATIENCE)
        assert done.returncode == 0, done.stderr
        # The second tail begins with the gap that the first failover has planned.
        assert turn == 1 or "only the primary has (2 offsets)" in done.stdout
        (saved,) = json.loads(done.stdout)["tails"]
        assert set((tmp_path / saved["file"]).read_text().splitlines()) == tail
        assert records(east, "orders") == expected
        assert len(records(east, f"new-{turn}")) == 10
        assert re.search(r"local.retention.ms +3600000", east.flotilla("topic", "config", "orders"))
        assert east.ask("group", "describe", "billing")["partitions"][0]["committed"] == 5 + 3 * turn
        assert east.ask("mirror", "list") == []
        east.flotilla("produce", "orders", "--input", "json", stdin="\n".join(tail) + "\n")
        wait_copied(east, west, "orders")
        west.flotilla("mirror", "status", "east", "--check")
    assert len(list(tmp_path.glob("orders.*.jsonl"))) == 2


def test_dry_run_knows_the_obstacles_and_a_refused_return_changes_nothing(east, west, tmp_path):
    acl = ("ann", "--operation", "read", "--topic", "orders")
    fill(east, "orders")
    east.flotilla("acl", "add", *acl)
    fail_over(east, west)
    west.flotilla("acl", "delete", *acl)
    east.flotilla("topic", "grow", "orders", 2, "--wait")
    for cluster in (east, west):
        fill(cluster, "twice")
    assert "--to leads to cluster" in go_back(west, west, tmp_path, "--yes").stderr
    assert "against the standby" in go_back(west, east, tmp_path, "--yes").stderr
    for option in ("--dry-run", "--yes"):
        done = go_back(east, west, tmp_path, option)
        blockers = [row["area"] for row in json.loads(done.stdout)["findings"] if row["kind"] == "blocker"]
        assert (done.returncode, blockers) == (1, ["topics", "topics", "acls"])

    east.flotilla("acl", "delete", *acl)
    east.flotilla("topic", "delete", "twice", "--wait")
    west.flotilla("topic", "grow", "orders", 2, "--wait")
    east.flotilla("produce", "orders", "--partition", 1, stdin="still writable\n")
    for option in ("--dry-run", "--yes"):
        assert_refused_before_the_watch(go_back(east, west, tmp_path / "no" / "such", option), "--tails")
    assert_refused_before_the_watch(go_back(east, west, tmp_path), "--yes")
    assert east.ask("mirror", "list") == []
    done = go_back(east, west, tmp_path, "--yes", *PATIENCE)
    assert (done.returncode, [row["records"] for row in json.loads(done.stdout)["tails"]]) == (0, [1]), done.stderr


def test_return_is_refused_if_its_mirror_is_replaced_during_the_question(east, west, tmp_path):
    fill(east, "orders")
    fail_over(east, west)
    line = f"mirror return east --to {east.controller_addresses} --tails {tmp_path} --timeout 5m"
    with open_question(west, line, 1):
        west.flotilla("mirror", "delete", "east", "--yes")
        west.flotilla("topic", "delete", "orders", "--wait")
        fail_over(east, west)
    assert east.ask("mirror", "list") == []
    with open_question(west, f"{line} --no-promote", 0):
        pass
    assert len(east.ask("mirror", "list")) == 1


def test_return_waits_for_consumers_and_resumes_from_each_stage(east, west, tmp_path):
    fill(east, "orders")
    fail_over(east, west)
    with GroupMember(west.bootstrap, "billing", "orders", []) as consumer:
        eventually("the consumer runs", lambda: consumer.count == 10, 120)
        assert go_back(east, west, tmp_path, "--yes", "--no-promote", *PATIENCE).returncode == 0
        eventually("the return names the group",
                   lambda: "billing still has" in go_back(east, west, tmp_path, "-y", "--timeout=15s").stderr, 120)
    assert [row["state"] for row in east.ask("mirror", "list")] == ["mirroring"]
    east.flotilla("mirror", "promote", "east-return", "--wait", *PATIENCE)
    east.flotilla("produce", "orders", stdin="home again\n")
    for _ in range(2):
        done = go_back(east, west, tmp_path, "--yes", *PATIENCE)
        assert done.returncode == 0, done.stderr
    assert east.flotilla("consume", "orders", "--group", "billing") == "home again\n"
    wait_copied(east, west, "orders")


def test_a_failed_switch_between_secure_clusters_leaves_no_promotion_and_no_pause(tmp_path, monkeypatch):
    def login(cluster):
        return ("--source-ca", cluster.ca, "--source-cert", cluster.admin / "cert.pem",
                "--source-key", cluster.admin / "key.pem")

    def is_paused(cluster):
        return re.search(r"deliver.paused +true", cluster.flotilla("topic", "config", "later"))

    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    with SecureCluster(tmp_path / "east", settings=SMALL) as east, \
            SecureCluster(tmp_path / "west", settings=SMALL) as west:
        east.flotilla("profile", "create", "home", "--controllers", east.controller_addresses)
        fill(east, "orders")
        east.flotilla("topic", "create", "later", "--deliver-to", "orders", "--wait")
        west.flotilla("mirror", "create", "east", east.bootstrap, *login(east), "--standby", "--wait", *PATIENCE)
        west.flotilla("mirror", "failover", "east")
        east.flotilla("produce", "orders", stdin="left behind\n")
        words = ("mirror", "return", "east", "--to", "home", *login(west), "--tails", tmp_path / "tails", "--yes")
        with SteadyProducer("forgotten", "orders", west.rdkafka(**west.mtls(west.admin))) as producer:
            producer.wait_until_flowing()
            eventually("the wait for the producer times out", lambda: "stop its producers" in west.run(
                *words, "--timeout", "25s", seconds=RETURN_SECONDS).stderr, 200)
        assert [row["state"] for row in east.ask("mirror", "list")] == ["mirroring"]
        eventually("the standby delivers again", lambda: not is_paused(west))
        west.flotilla(*words, *PATIENCE, seconds=RETURN_SECONDS)
        assert not is_paused(east) and not is_paused(west)
        east.flotilla("produce", "later", "--delay", "1s", stdin="delivered at home\n")
        eventually("it arrives on the standby", lambda: "at home" in west.flotilla("consume", "orders"), 120)
        west.flotilla("mirror", "verify", "east", *login(east))


def test_return_loses_no_job_that_only_the_primary_has_redriven(east, west, tmp_path):
    def reject(name):
        east.flotilla("produce", name, stdin="job\n")
        east.flotilla("consume", name, "--share", groups[name], "--follow", "--count", 1, "--ack", "reject", *PATIENCE)
        eventually("the dead letter", lambda: east.ask("dlq", "list", name)["total"] == 1, 120)

    groups = {name: name for name in ("jobs", "excluded", "watched", "gone", "expired", "late")}
    for name in groups:
        east.flotilla("topic", "create", name, f"dlq.{name}", "--partitions", 1, "--wait")
        east.flotilla("group", "config", name, f"--dead-letters=dlq.{name}", "--set=share.auto.offset.reset=earliest")
    east.flotilla("topic", "config", "dlq.watched", "--set=flotilla.queue.retention=true")
    east.flotilla("group", "reset", "late", "late", "--share", "--to", "beginning", "--yes")
    east.flotilla("queue", "create", "sqs", "--dead-letters", "dead", "--max-attempts", 1)
    groups["sqs"] = "sqs.sqs"
    surviving = {"jobs", "excluded", "watched", "sqs"}
    for name in (*surviving, "gone", "expired"):
        reject(name)
    fail_over(east, west, "--exclude-group", "dlq.excluded*")
    reject("late")
    west.flotilla("topic", "config", "dlq.expired", "--set=flotilla.queue.retention=false")
    west.flotilla("topic", "trim", "dlq.expired", "--to", "end", "--yes")
    west.flotilla("topic", "delete", "dlq.gone", "--yes", "--wait")
    east.flotilla("group", "reset", "watcher", "dlq.watched", "--share", "--to", "beginning", "--yes")
    for name in groups:
        east.flotilla("queue", "redrive", name)

    east.flotilla("topic", "config", "dlq.gone", "--set=errors.deadletterqueue.group.enable=false")
    assert "were redriven" in east.run("group", "delete", "dlq.gone.redriven").stderr
    with Connection(east["broker1"].address("kafka"), 120) as wire:
        (result,) = wire.ask("DeleteGroups", 2, groups_names=["dlq.gone.redriven"])["results"]
    assert result["error_code"] == KafkaError.NON_EMPTY_GROUP

    done = go_back(east, west, tmp_path, "--yes", "--force", *PATIENCE)
    assert done.returncode == 0, done.stderr
    for name in surviving:
        assert east.ask("queue", "redrive", name)["moved"] == 1, name
        assert east.flotilla("consume", name, "--share", groups[name]).split() == ["job"]
    report = json.loads(done.stdout)
    assert {row["subject"] for row in report["findings"] if row["area"] == "groups"} == {"watcher"}
    assert {row["topic"] for row in report["tails"]} == {*groups, "dlq.late"}


def test_return_names_the_groups_and_users_that_only_one_cluster_has(east, west, tmp_path):
    def findings(*options):
        rows = json.loads(go_back(east, west, tmp_path, "--dry-run", *options).stdout)["findings"]
        return {(row["kind"], row["subject"]) for row in rows if row["area"] in ("groups", "users")}

    fill(east, "orders")
    fill(east, "idle")
    east.flotilla("group", "reset", "copied", "orders", "--to", 2)
    fail_over(east, west)
    east.flotilla("produce", "orders", stdin="left behind\n")
    east.flotilla("group", "reset", "late", "orders", "--to", 2)
    east.flotilla("group", "reset", "unharmed", "idle", "--to", 2)
    east.flotilla("user", "create", "revoked", stdin="a long password\n")
    west.flotilla("user", "create", "new", stdin="a long password\n")
    assert findings() == {("blocker", "late"), ("blocker", "revoked"), ("warning", "new"), ("warning", "unharmed")}
    east.flotilla("group", "delete", "unharmed")
    assert {kind for kind, _ in findings("--force")} == {"warning"}
    west.flotilla("group", "reset", "late", "orders", "--to", "beginning")
    east.flotilla("user", "delete", "revoked")
    assert findings() == {("warning", "new")}
    east.flotilla("group", "reset", "copied", "idle", "--to", 2)
    assert findings() == {("blocker", "copied"), ("warning", "new")}


def test_after_a_return_the_standby_follows_its_own_rules_and_idle_groups(east, west, tmp_path):
    acl = ("ann", "--operation", "read", "--topic", "orders")
    fill(east, "orders")
    east.flotilla("group", "reset", "idle", "orders", "--to", 2)
    east.flotilla("quota", "set", "--for-user", "ann", "producer_byte_rate=1MiB")
    fail_over(east, west)
    west.flotilla("acl", "add", *acl)
    west.flotilla("quota", "set", "--for-user", "ann", "producer_byte_rate=2MiB")
    quotas = west.ask("quota", "list")
    done = go_back(east, west, tmp_path, "--yes", *PATIENCE)
    assert done.returncode == 0, done.stderr
    assert east.ask("quota", "list") == quotas
    assert "standby" in west.run("group", "delete", "idle").stderr
    east.flotilla("acl", "delete", *acl)
    eventually("the revocation arrives", lambda: west.ask("acl", "list") == [], 120)


def test_replayed_tail_keeps_partitions_due_times_and_decisions(east, west, tmp_path):
    def stage(value, *options):
        done = east.flotilla("produce", "later", "--partition", 1, "--fixed-key", "a", *options, stdin=value + "\n")
        return re.search(r"id (\d+-\d+)", done)[1]

    def pending():
        return [(row["id"].split("-")[0], row["due_ms"]) for row in east.ask("staged", "list", "later")["messages"]]

    for topic in ("orders", "checks"):
        fill(east, topic, 10, "--partitions", 2)
    east.flotilla("topic", "create", "later", "--partitions", 2, "--config", "flotilla.deliver.to=orders",
                  "--config", "flotilla.check.topic=checks")
    fail_over(east, west)
    stage("delayed", "--delay", "1h")
    east.flotilla("staged", "cancel", "later", stage("canceled", "--delay", "1h"))
    east.flotilla("staged", "commit", "later", stage("committed", "--half", "shop"), "--delay", "2h")
    before = pending()
    done = go_back(east, west, tmp_path, "--yes", *PATIENCE)
    assert (done.returncode, len(before), pending()) == (0, 2, []), done.stderr
    (tail,) = tmp_path.glob("later.*.jsonl")
    east.flotilla("produce", "later", "--input", "json", "--keep-partitions", stdin=tail.read_text())
    assert pending() == before


def test_quota_that_was_deleted_on_the_standby_blocks_the_return(east, west, tmp_path):
    fill(east, "orders")
    east.flotilla("quota", "set", "--for-user", "ann", "producer_byte_rate=1MiB")
    fail_over(east, west)
    west.flotilla("quota", "delete", "--for-user", "ann")
    done = go_back(east, west, tmp_path, "--dry-run")
    assert done.returncode == 1 and "user=ann" in done.stdout
    east.flotilla("quota", "delete", "--for-user", "ann")
    assert go_back(east, west, tmp_path, "--dry-run").returncode == 0


@pytest.mark.parametrize("has_tail", [False, True])
def test_standby_that_trims_after_the_promotion_is_copied_again_unless_it_has_a_tail(east, west, tmp_path, has_tail):
    fill(east, "jobs", 10, "--partitions", 1, "--config", "flotilla.queue.retention=true")
    fail_over(east, west)
    assert go_back(east, west, tmp_path, "--yes", "--no-promote", *PATIENCE).returncode == 0
    east.flotilla("mirror", "promote", "east-return", "--wait", "--leave-source-writable", *PATIENCE)
    west.flotilla("topic", "trim", "jobs", "--to", 4)
    if has_tail:
        west.flotilla("produce", "jobs", stdin="left behind\n")
    expected = records(west if has_tail else east, "jobs")
    done = go_back(east, west, tmp_path, "--yes", *PATIENCE)
    assert done.returncode == int(has_tail), done.stderr
    assert records(west, "jobs") == expected
    assert east.ask("mirror", "list") == []


def test_a_primary_that_is_in_use_stops_the_return_and_the_failover_can_be_discarded(east, west, tmp_path):
    def blockers(*options):
        done = go_back(east, west, tmp_path, "--yes", *options)
        assert done.returncode == 1 and "mirror delete east" in done.stdout
        return [(row["area"], row["subject"]) for row in json.loads(done.stdout)["findings"]
                if row["kind"] == "blocker"]

    fill(east, "orders")
    east.flotilla("group", "reset", "billing", "orders", "--to", 2)
    fail_over(east, west)
    west.flotilla("produce", "orders", stdin="only a test\n")
    with GroupMember(east.bootstrap, "billing", "orders", []) as consumer:
        eventually("the consumer runs", lambda: consumer.count == 8, 120)
        assert blockers("--timeout", "12s") == [("groups", "billing")]
    with SteadyProducer("shop", "orders", {"bootstrap.servers": east.bootstrap}) as producer:
        producer.wait_until_flowing()
        assert blockers("--force", *PATIENCE) == [("producers", "orders")]
    assert east.ask("mirror", "list") == []

    west.flotilla("mirror", "delete", "east")
    west.flotilla("topic", "delete", "orders", "--wait")
    west.flotilla("mirror", "create", "east", east.bootstrap, "--standby", "--wait", *PATIENCE)
    wait_copied(east, west, "orders")
    eventually("the check passes", lambda: west.flotilla("mirror", "status", "east", "--check"), 120)
    eventually("the group follows the primary", lambda: west.ask("group", "describe", "billing")["partitions"]
               [0]["committed"] == 10, 120)


def test_the_return_warns_against_replaying_the_tail_of_a_compacted_topic(east, west, tmp_path):
    fill(east, "prices", 10, "--config", "cleanup.policy=compact")
    fail_over(east, west)
    east.flotilla("produce", "prices", "--key", "=", stdin="k1=old\n")
    findings = json.loads(go_back(east, west, tmp_path, "--dry-run").stdout)["findings"]
    assert ("warning", "prices") in [(row["kind"], row["subject"]) for row in findings if "replay" in row["detail"]]


def test_the_return_names_what_the_primary_changed_after_the_last_reading(east, west, tmp_path):
    fill(east, "orders", 10, "--config", "retention.ms=1d")
    grant = ("reader", "--operation", "read", "--topic", "orders")
    east.flotilla("acl", "add", *grant)
    east.flotilla("quota", "set", "--for-user", "limited", "producer_byte_rate=1MiB")
    west.flotilla("mirror", "create", "east", east.bootstrap, "--standby", "--wait", *PATIENCE)
    eventually("the quota is copied", lambda: "limited" in west.flotilla("quota", "list"), 120)
    west.flotilla("mirror", "failover", "east")
    east.flotilla("acl", "delete", *grant)
    east.flotilla("quota", "set", "--for-user", "limited", "producer_byte_rate=2MiB")
    east.flotilla("topic", "config", "orders", "--set", "retention.ms=-1")
    east.flotilla("topic", "create", "jobs", "--config", "flotilla.queue.retention=true", "--wait")
    east.flotilla("produce", "jobs", stdin="withdrawn\n")

    def findings():
        rows = json.loads(go_back(east, west, tmp_path, "--dry-run").stdout)["findings"]
        return {(row["kind"], row["area"]) for row in rows}

    expected = {("warning", "acls"), ("warning", "quotas"), ("warning", "settings"), ("blocker", "topics")}
    eventually("the plan names each change", lambda: expected <= findings(), 120)


def test_what_the_return_does_not_touch_neither_blocks_nor_warns(start_cluster, east, tmp_path):
    west = start_cluster(settings=[*SMALL, "broker:log.retention.ms=86400000"])
    fill(east, "app-orders")
    (tmp_path / "payment.avsc").write_text(record("Payment"))
    register = ("schema", "register", tmp_path / "payment.avsc", "--subject", "com.example.Payment")
    east.flotilla(*register)
    fail_over(east, west, "--topic", "app-*", "--exclude-topic", "com.example.Payment")
    west.flotilla(*register)
    east.flotilla("topic", "create", "app-empty-queue", "--config", "flotilla.queue.retention=true", "--wait")
    fill(east, "app-later")
    fill(east, "other", 500)
    east.flotilla("group", "config", "workers", "--dead-letters=dlq.other", "--set=share.auto.offset.reset=earliest")
    east.flotilla("consume", "other", "--share", "workers", "--follow", "--count", 500, "--ack", "reject", *PATIENCE)
    eventually("the dead letters have arrived", lambda: len(records(east, "dlq.other")) == 500, 120)
    east.flotilla("queue", "redrive", "--from", "dlq.other", "--rate", 1, "--no-wait", "--yes")

    with SteadyProducer("shop", "app-later", {"bootstrap.servers": east.bootstrap}) as producer:
        producer.wait_until_flowing()
        done = go_back(east, west, tmp_path, "--yes", *PATIENCE)
    assert [row for row in json.loads(done.stdout)["findings"] if row["kind"] != "note"] == []
    assert done.returncode == 0, done.stderr
