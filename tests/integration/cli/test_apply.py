"""flotilla diff and apply against real clusters: what blocks a plan, what it removes, and who may run it."""

import json
import subprocess
import time

import pytest
from cluster import ACCEPTS_ACLS, TestCluster, eventually
from confluent_kafka import Producer
from servers.builtin_registry import registry_of, with_registry
from servers.secure_cluster import SecureCluster
from terminal import Terminal

FAILED, USAGE, TIMED_OUT = 1, 2, 3
SMALL = ["brokers:offsets.topic.num.partitions=1"]
SHOP = """\
owns: [shop.*, shop-*]
topics:
  shop.orders: {partitions: 2, config: {retention.ms: 3d, min.cleanable.dirty.ratio: 0.50}}
  shop.later: {deliver-to: shop.orders}
  dlq.shop: {}
queues:
  shop-jobs:
    dead-letters: shop-failed
    max-attempts: 3
    lag-limit: 2h
    subscriptions: {shop.orders: {filter: '{"kind": ["paid"]}'}}
  shop-failed: {retention: 14d}
  shop-orders.fifo: {deduplicate-by: content}
groups:
  shop-billing: {lag-limit: 30m}
  shop-workers: {dead-letters: dlq.shop, config: {share.auto.offset.reset: earliest}}
schemas:
  shop.orders-value: {file: order.avsc, compatibility: FULL, normalize: false, mode: READWRITE}
users:
  shop: {password-file: password, iterations: 4096}
acls:
  - {principal: shop, producer: true, topic: [shop.orders]}
  - {principal: reports, consumer: true, topic: [shop.orders], group: [shop-reports]}
  - {principal: intern, deny: true, operation: [all], topic: [shop.], prefixed: true}
quotas:
  - {for-user: shop, producer_byte_rate: 10MiB}
"""


def avro(*fields):
    return json.dumps({"type": "record", "name": "Order",
                       "fields": [{"name": name, "type": "int", "default": 0} for name in fields]})


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with TestCluster(tmp_path_factory.mktemp("apply") / "cluster", 1, 3, settings=[*SMALL, ACCEPTS_ACLS]) as started:
        yield started


@pytest.fixture
def file(tmp_path):
    """Writes the test's cluster file, and returns its path."""
    (tmp_path / "order.avsc").write_text(avro("id"))
    (tmp_path / "password").touch(0o600)
    (tmp_path / "password").write_text("a long password\n")

    def write(text):
        (tmp_path / "cluster.yaml").write_text(text)
        return tmp_path / "cluster.yaml"

    return write


def commands(cluster, *arguments):
    return [step["command"] for step in cluster.ask("diff", *arguments)["steps"]]


def setting(cluster, topic, name):
    return next(row["value"] for row in cluster.ask("topic", "config", topic) if row["name"] == name)


def topics(cluster):
    return {row["topic"] for row in cluster.ask("topic", "list")}


def test_every_kind_is_created_changed_and_pruned_and_a_second_run_has_no_step(cluster, file):
    path = file(SHOP)
    assert cluster.run("diff", path, "--check").returncode == FAILED
    assert "shop.orders" not in topics(cluster)
    done = cluster.run("apply", path)
    assert done.returncode == 0 and "warning" not in done.stderr
    assert cluster.flotilla("diff", path, "--prune") == "No steps. Passwords are not compared.\n"
    assert cluster.ask("queue", "config", "shop-failed")["retention_ms"] == 14 * 86400000

    file("owns: [shop.*, shop-*]\ntopics: {shop.orders: {partitions: 3}, "
         "shop.later: {deliver-to: shop.orders, partitions: 3}}\n"
         "queues: {shop-jobs: {accept: [subscription shop.orders to none]}, shop-failed: {}, shop-orders.fifo: {}}\n"
         "groups: {shop-billing: {}, shop-workers: {}}\nschemas: {shop.orders-value: {}}\nusers: {shop: {}}\n"
         "acls: [{principal: intern, deny: true, operation: [all], topic: [shop.], prefixed: true, absent: true}]")
    listed = cluster.flotilla("apply", path)
    assert "? acl delete User:reports --group shop-reports --operation read  # needs --prune" in listed
    assert len(cluster.ask("acl", "list", "reports")) == 3
    assert cluster.run("diff", path, "--check").returncode == 0
    cluster.flotilla("apply", path, "--prune")
    file(path.read_text().replace("accept: [subscription shop.orders to none]", ""))
    assert cluster.flotilla("diff", path, "--prune") == "No steps. Passwords are not compared.\n"
    assert cluster.ask("acl", "list", "reports") == cluster.ask("quota", "list") == []
    assert cluster.ask("queue", "config", "shop-jobs")["dead_letter_queue"] is None
    assert {"dlq.shop", "shop-failed"} <= topics(cluster)


@pytest.mark.parametrize(("name", "change", "entry"), [
    ("shorter", "config: {retention.ms: 1ms}", "retention.ms default to 1ms"),
    ("smaller", "config: {retention.bytes: 1}", "retention.bytes default to 1"),
    ("compacted", "config: {cleanup.policy: 'delete,compact'}", "'cleanup.policy default to compact,delete'"),
    ("fewer", "replication: 1", "replication 3 to 1"),
])
def test_a_loss_blocks_the_whole_plan_until_the_file_accepts_it(cluster, file, name, change, entry):
    cluster.flotilla("topic", "create", name, "--replication", 3, "--wait")
    cluster.flotilla("produce", name, stdin="a\nb\n")
    path = file(f"topics: {{{name}.new: {{}}, {name}: {{{change}}}}}")
    for command in ("diff", "apply"):
        done = cluster.run(command, path, "--prune")
        assert done.returncode == FAILED and "\n! topic " in done.stdout and "2 steps, 1 blocked." in done.stdout
        assert f"    to allow that, add to the topic: accept: [{entry}]\n" in done.stdout
    assert f"{name}.new" not in topics(cluster)
    file(f"topics: {{{name}.new: {{}}, {name}: {{{change}, accept: [{entry}]}}}}")
    cluster.flotilla("apply", path)
    assert commands(cluster, path) == []


def test_a_longer_retention_needs_no_accept(cluster, file):
    cluster.flotilla("topic", "create", "fresh", "fresh2", "--wait")
    cluster.flotilla("produce", "fresh", stdin="a\n")
    cluster.flotilla("apply", file("topics: {fresh: {config: {retention.ms: 10d}}}"))
    assert setting(cluster, "fresh", "retention.ms") == "864000000"
    cluster.flotilla("apply", file("topics: {fresh: {config: {segment.ms: 1d}}, fresh2: {config: {segment.ms: 1d}}}"))
    assert setting(cluster, "fresh", "segment.ms") == setting(cluster, "fresh2", "segment.ms") == "86400000"


def test_a_retention_that_expires_waiting_jobs_is_blocked(cluster, file):
    cluster.flotilla("queue", "create", "old-jobs")
    producer = Producer({"bootstrap.servers": cluster.bootstrap})
    producer.produce("old-jobs", b"job", timestamp=int(time.time() - 7200) * 1000)
    assert producer.flush(60) == 0
    eventually("the job's age", lambda: (cluster.ask("queue", "describe", "old-jobs")["oldest_age_ms"] or 0) > 3600000)
    done = cluster.run("apply", file("queues: {old-jobs: {retention: 1h}}"))
    assert done.returncode == FAILED and "add to the queue: accept: [retention never to 1h]" in done.stdout
    cluster.flotilla("apply", file("queues: {old-jobs: {retention: 1h, accept: [retention never to 60m]}}"))


def test_the_way_back_from_an_emptied_cleanup_policy_is_blocked(cluster, file):
    cluster.flotilla("topic", "create", "restored", "--config", "flotilla.queue.retention=true",
                     "--config", "cleanup.policy=")
    done = cluster.run("apply", file("topics: {restored: {config: {flotilla.queue.retention: true}}}"), "--prune")
    assert done.returncode == FAILED and "the records that all groups have finished" in done.stdout
    assert "accept: [cleanup.policy empty to default]" in done.stdout


def test_a_shorter_default_is_blocked_unless_each_topic_overrides_it(start_cluster, file):
    single = start_cluster(settings=SMALL)
    single.flotilla("topic", "create", "ledger", "--wait")
    single.flotilla("produce", "ledger", stdin="a\n")
    default = "cluster: {config: {log.retention.ms: 1ms}}\n"
    assert "accept: [log.retention.ms default to 1ms]" in single.run("apply", file(default)).stdout
    single.flotilla("apply", file(default + "topics: {ledger: {config: {retention.ms: -1}}}"))
    assert single.ask("cluster", "config", "get", "log.retention.ms")[0]["value"] == "1"


def test_a_loss_that_needs_two_steps_is_blocked_before_the_first(start_cluster, file):
    single = start_cluster(settings=SMALL)
    single.flotilla("topic", "create", "ledger", "--config", "retention.ms=1d", "--wait")
    single.flotilla("produce", "ledger", stdin="a\n")
    done = single.run("apply", file("cluster: {config: {log.retention.ms: 1ms}}\ntopics: {ledger: {}}"), "--prune")
    assert done.returncode == FAILED and "nothing was changed" in done.stderr
    assert "! topic config ledger --unset retention.ms" in done.stdout


def test_the_rule_applies_again_when_the_step_runs(start_cluster, file):
    """The topic gets its first record while apply asks about another step, after the dry runs."""
    single = start_cluster(settings=SMALL)
    single.flotilla("topic", "create", "ledger", "asked", "--wait")
    single.flotilla("topic", "config", "asked", "--set", "retention.ms=1d")
    path = file("cluster: {config: {log.retention.ms: 1d}}\ntopics: {asked: {config: {retention.ms: 1h}}}")
    with Terminal() as terminal, subprocess.Popen(
            [single.binary("flotilla"), "apply", path, "--controllers", single.controller_addresses],
            stdin=terminal.device, stdout=terminal.device, stderr=terminal.device, env={}) as process:
        terminal.wait_for("anyway? [y/N]")
        single.flotilla("produce", "ledger", stdin="a\n")
        terminal.type("y\n")
        terminal.wait_for("stopped after 1 of 2 steps")
        assert process.wait(60) == FAILED
    assert setting(single, "ledger", "retention.ms") == "604800000"


@pytest.mark.parametrize(("answer", "status", "value"), [("n", FAILED, "delete"), ("y", 0, "compact")])
def test_a_terminal_asks_before_the_first_step(cluster, file, answer, status, value):
    name = f"asked-{answer}"
    cluster.flotilla("topic", "create", name)
    path = file(f"topics: {{{name}.new: {{}}, {name}: {{config: {{cleanup.policy: compact}}}}}}")
    with Terminal() as terminal, subprocess.Popen(
            [cluster.binary("flotilla"), "apply", path, "--controllers", cluster.controller_addresses],
            stdin=terminal.device, stdout=terminal.device, stderr=terminal.device, env={}) as process:
        terminal.wait_for("anyway? [y/N]")
        assert f"{name}.new" not in topics(cluster)
        terminal.type(answer + "\n")
        assert process.wait(60) == status
    assert setting(cluster, name, "cleanup.policy") == value


def test_mismatches_warn_and_fail_only_a_check(cluster, file, tmp_path):
    cluster.flotilla("topic", "create", "wide", "--partitions", 2)
    path = file("topics: {wide: {partitions: 1}, wide.new: {}}\nschemas: {wide-value: {file: order.avsc}}")
    cluster.flotilla("apply", path)
    (tmp_path / "next.avsc").write_text(avro("id", "more"))
    cluster.flotilla("schema", "register", tmp_path / "next.avsc", "--subject", "wide-value")
    done = cluster.run("apply", path)
    assert done.returncode == 0 and f"warning: {path}:1: topic wide has 2 partitions" in done.stderr
    assert len(cluster.ask("diff", path)["mismatches"]) == 2
    assert cluster.run("diff", path, "--check").returncode == FAILED


def test_a_change_of_replication_starts_once_and_only_wait_waits(cluster, file):
    cluster.flotilla("topic", "create", "thin", "thin2", "--replication", 1, "--wait")
    path = file("topics: {thin: {replication: 3}}")
    cluster.flotilla("apply", path)
    assert commands(cluster, path) == []
    cluster.flotilla("apply", file("topics: {thin2: {replication: 3}}"), "--wait", "--timeout", "100s")
    assert [replica["role"] for replica in cluster.topic("thin2")["partitions"][0]["replicas"]] == ["voter"] * 3


@pytest.mark.parametrize(("text", "status", "error"), [
    ("topics: {huge: {replication: 5}}", FAILED, ":2: huge: "),
    ("topics: {typo: {config: {retension.ms: 1d}}}", USAGE, ":2: topic typo: unknown setting 'retension.ms'"),
    ("queues: {with.period: {}}", FAILED, ":2: queue with.period: a name has"),
    ("queues: {plain: {deduplicate-by: content}}", FAILED, ":2: only a FIFO queue"),
    ("groups: {'g*': {dead-letters: dlq.g}}", FAILED, ":2: group g*: A prefix cannot"),
    ("acls: [{principal: ann, operation: [read], topic: ['a*']}]", FAILED, ":2: 'Allow User:ann Read"),
    ("quotas: [{for-user: ann, connection_creation_rate: 5}]", FAILED, ":2: cannot change the quotas"),
    ("schemas: {s: {file: password, type: avro}}", USAGE, "is no valid schema for subject s"),
    ("schemas: {s: {file: missing.avsc}}", USAGE, "missing.avsc"),
    ("users: {ann: {password-env: UNSET_PASSWORD}}", USAGE, ":2: cannot read the password of user ann"),
    ("users: {ann: {}}", USAGE, ":2: user ann needs password-env"),
    ("cluster-id: [elsewhere]", USAGE, "which cluster-id does not list"),
])
def test_after_any_error_nothing_has_changed(cluster, file, tmp_path, text, status, error):
    (tmp_path / "first.yaml").write_text(
        "topics: {before.error: {}}\nacls: [{principal: ann, deny: true, operation: [read], topic: [a]}]")
    done = cluster.run("apply", tmp_path / "first.yaml", file("# a mistake\n" + text))
    assert done.returncode == status and error in done.stderr
    assert "before.error" not in topics(cluster) and cluster.ask("acl", "list", "ann") == []


def test_diff_reads_no_secret(cluster, file):
    assert commands(cluster, file("users: {ann: {password-env: UNSET_PASSWORD}}")) == ["user create ann"]


def test_overlapping_runs_both_succeed(cluster, file):
    path = file("topics: {" + ", ".join(f"both{i}: {{replication: 1}}" for i in range(8)) + "}")
    line = [cluster.binary("flotilla"), "apply", path, "--controllers", cluster.controller_addresses]
    with subprocess.Popen(line, stdout=subprocess.DEVNULL, env={}) as other:
        cluster.flotilla("apply", path)
        assert other.wait(60) == 0
    assert commands(cluster, path) == []


@pytest.mark.parametrize("line", [
    "topic create previewed", "queue create previewed --dead-letters previewed-failed",
    "group config previewed --dead-letters dlq.previewed", "acl add previewed --producer --topic previewed",
    "quota set --for-user previewed producer_byte_rate=1MiB",
])
def test_the_dry_run_of_a_creation_changes_nothing(cluster, line):
    done = cluster.run(*line.split(), "--dry-run")
    assert done.returncode == 0 and "dry run" in (done.stdout + done.stderr).lower()
    assert "previewed" not in cluster.flotilla("export")


def test_one_file_turns_authorization_on_and_adds_its_acls(start_cluster, file):
    single = start_cluster()
    acls = "acls: [{principal: ann, deny: true, operation: [read], topic: [t], host: '::0:1'}]\n"
    assert "Authorization is off" in single.run("apply", file(acls)).stderr
    path = file(acls + "cluster: {config: {authorization: audit, replica.transfer.rate: 1000000}}\n"
                "quotas: [{ip: '::0:1', connection_creation_rate: 5}]")
    single.flotilla("apply", path)
    assert commands(single, path, "--prune") == [] and len(single.ask("acl", "list")) == 1


def test_a_silent_cluster_gives_the_status_of_a_timeout(start_cluster, file):
    single = start_cluster()
    single["broker1"].stop(60)
    assert single.run("apply", file("topics: {t: {}}"), "--timeout", "300ms").returncode == TIMED_OUT


def test_a_reviewer_sees_the_plan_and_a_team_applies_it_with_prefixed_acls(tmp_path, file):
    with SecureCluster(tmp_path / "cluster", settings=SMALL) as cluster:
        cluster.flotilla("apply", file("""
            topics: {shop.log: {}}
            acls:
              - {principal: '*', operation: [describe], cluster: true}
              - {principal: reviewer, operation: [describe, describe-configs],
                 topic: [shop], group: [shop], prefixed: true}
              - {principal: team, operation: [all], topic: [shop], group: [shop], prefixed: true}
        """))
        cluster.flotilla("produce", "shop.log", stdin="a\n")
        reviewer, team = (("--certs", cluster.issue_user(name)) for name in ("reviewer", "team"))
        path = file("topics: {shop.new: {}, shop.log: {config: {retention.ms: 1ms}}}\n"
                    "queues: {shop-jobs: {dead-letters: shop-failed}}")
        shown = cluster.run("diff", path, *reviewer).stdout
        assert "+ topic create shop.new\n" in shown and "this deletes up to 1 of the 1 records" in shown
        assert "3 steps, 1 blocked. You may not run 3 of them" in shown
        file("topics: {shop.new: {}}\nqueues: {shop-jobs: {dead-letters: shop-failed}}")
        assert cluster.run("diff", path, *reviewer).returncode == 0
        assert "nothing was changed" in cluster.run("apply", path, *reviewer).stderr
        assert "becomes the owner of this path" in cluster.flotilla("apply", path, *team)
        assert commands(cluster, path, *reviewer) == []
        for beyond in ("topics: {shop.more: {}, hidden: {}}",
                       "topics: {shop.more: {}}\nusers: {ann: {password-file: password}}",
                       "topics: {shop.more: {}}\nacls: [{principal: ann, producer: true, topic: [shop.more]}]"):
            done = cluster.run("apply", file(beyond), *team)
            assert done.returncode == FAILED and "nothing was changed" in done.stderr
        assert "shop.more" not in topics(cluster)


def test_a_certificates_user_neither_prunes_nor_denies_itself(tmp_path, file):
    with SecureCluster(tmp_path / "cluster", settings=SMALL) as cluster:
        cluster.flotilla("acl", "add", "ci", "--operation", "all", "--cluster")
        cluster.flotilla("acl", "add", "ci", "--operation", "all", "--topic", "web.", "--prefixed")
        ci = ("--certs", cluster.issue_user("ci"))
        shown = cluster.flotilla("apply", file("owns: [web.*]\ntopics: {web.t: {}}"), "--prune", *ci)
        assert "stays because it names you" in shown and len(cluster.ask("acl", "list", "ci")) == 2
        path = file("acls: [{principal: '*', deny: true, operation: [alter], cluster: true}]")
        done = cluster.run("apply", path, *ci)
        assert done.returncode == USAGE and "would lock you out" in done.stderr
        cluster.flotilla("apply", path)


def test_a_replaced_password_takes_effect_only_with_set_passwords(tmp_path, file):
    with SecureCluster(tmp_path / "cluster", settings=SMALL) as cluster:
        path = file("users: {ann: {password-file: password, iterations: 4096}}")
        login = ("topic", "list", "--certs", "", "--ca", cluster.issue_user("x") / "ca.pem", "--user", "ann",
                 "--password-file", tmp_path / "password", "--timeout", "2s")
        cluster.flotilla("apply", path)
        cluster.flotilla(*login)
        (tmp_path / "password").write_text("another password\n")
        cluster.flotilla("apply", path)
        assert cluster.run(*login).returncode != 0
        cluster.flotilla("apply", path, "--set-passwords")
        cluster.flotilla(*login)


def test_one_pipeline_serves_a_standby_and_applies_in_full_after_a_failover(start_cluster, file):
    east, west = (start_cluster(settings=[*SMALL, ACCEPTS_ACLS]) for _ in range(2))
    east.flotilla("topic", "create", "orders")
    west.flotilla("mirror", "create", "east", east.bootstrap, "--standby", "--exclude", "local-*", "--wait",
                  "--timeout", "90s")
    path = file("cluster: {config: {log.segment.bytes: 64MiB}}\ntopics: {orders: {}, refunds: {}, local-log: {}}\n"
                "acls: [{principal: ann, producer: true, topic: [refunds]}]")
    assert "x topic create refunds  # left to mirror east" in west.flotilla("apply", path)
    assert "local-log" in topics(west) and "refunds" not in topics(west) and len(west.ask("acl", "list")) == 3
    assert west.run("diff", path, "--check").returncode == FAILED
    west.flotilla("mirror", "failover", "east", "--yes", "--timeout", "90s")
    eventually("the end of the mirror", lambda: west.ask("diff", path)["skipped"] == [])
    west.flotilla("apply", path)
    assert "refunds" in topics(west) and len(west.ask("acl", "list")) == 3


def test_a_standby_passes_the_check_once_it_has_copied_every_kind(tmp_path, file):
    east, west = (with_registry(TestCluster(tmp_path / name, 1, 1, [*SMALL, ACCEPTS_ACLS])) for name in ("e", "w"))
    with east, west:
        path = file(SHOP)
        east.flotilla("apply", path, "--wait")
        west.flotilla("mirror", "create", "east", east.bootstrap, "--standby", "--source-registry",
                      registry_of(east).url, "--wait", "--timeout", "90s")
        eventually("the copies", lambda: west.ask("diff", path, "--prune")["mismatches"] == [], 90, pause=1)
        west.flotilla("apply", path, "--prune")
        assert "= queue shop-jobs is left to mirror east" in west.flotilla("diff", path, "--prune", "--check")


def test_with_a_list_of_what_files_have_created_previous_removes_only_that(cluster, file, tmp_path):
    def principals():
        return {each["principal"] for each in cluster.ask("acl", "list") if "adopted" in each["principal"]}

    created, previous = tmp_path / "created", tmp_path / "previous.yaml"
    previous.write_text("users: {adopted-new: {password-file: password}}\nacls:\n" + "".join(
        f"  - {{principal: adopted-{name}, operation: read, topic: adopted}}\n" for name in ("old", "new")))
    cluster.flotilla("acl", "add", "adopted-old", "--operation", "read", "--topic", "adopted")
    done = cluster.run("apply", previous, "--created", previous)
    assert done.returncode == USAGE and "previous.yaml:1: --created needs" in done.stderr
    cluster.flotilla("apply", previous, "--created", created, "--dry-run")
    # Lists outlive the program that wrote them, so these texts must not change.
    assert created.read_text() == "user adopted-new\nacl Allow User:adopted-new Read on Topic literal:adopted from *\n"
    cluster.flotilla("apply", previous, "--created", created)

    drop = ("apply", file("owns: [adopted]"), "--previous", previous, "--created", created, "--delete-users", "--check")
    assert "? the files have dropped 'Allow User:adopted-old Read" in cluster.flotilla(*drop)
    assert principals() == {"User:adopted-old"} and created.read_text() == ""
    cluster.flotilla(*drop, "--prune")
    assert not principals()
