"""flotilla export prints a file that has no difference from its cluster, and that rebuilds it in an empty one."""

import json
import os
import subprocess

import pytest
import yaml
from cluster import ACCEPTS_ACLS
from servers.secure_cluster import SecureCluster
from servers.sqs_clients import attributes
from servers.sqs_cluster import SqsCluster

FAILED, USAGE = 1, 2
MONEY = 'syntax = "proto3";\nmessage Money { int64 cents = 1; }\n'
ORDER = 'syntax = "proto3";\nimport "money.proto";\nmessage Order { Money price = 1; }\n'
AWKWARD = ["null", "~", "no", "010", "1e3", "<<", "a: b", "#x", " padded ", "- x", "{x}", "it's \"so\"", "*x",
           "é\u2028日本", "line\nbreak", "tab\t", "$(x) `y`", "--set", "x" * 200]
SHOP = """\
owns: [shop.*, shop-*]
topics:
  shop.later: {deliver-to: shop.orders}
  shop.orders: {partitions: 3, config: {retention.ms: 3d, segment.bytes: 64MiB}}
queues:
  shop-failed: {}
  shop-jobs: {delay: 5s, retention: 14d, dead-letters: shop-failed, max-attempts: 3, lag-limit: 2h}
  shop-orders.fifo: {deduplicate-by: content}
groups:
  shop-billing: {lag-limit: 30m}
acls:
  - {principal: 'User:shop', operation: [write, create, describe], topic: [shop.orders]}
quotas:
  - {client-id: shop-web, producer_byte_rate: 10MiB}
"""


@pytest.fixture
def cluster(tmp_path):
    with SqsCluster(tmp_path / "first", 1, 1, settings=[ACCEPTS_ACLS]) as started:
        yield started


def run_all(cluster, commands):
    for command in commands.strip().splitlines():
        cluster.flotilla(*command.split())


def fill(cluster):
    run_all(cluster, """
        topic create shop.orders --partitions 3 --config retention.ms=259200000 --config segment.bytes=67108864
        topic create shop.later --deliver-to shop.orders
        topic create other.log
        queue create shop-jobs --delay 5s --retention 14d --dead-letters shop-failed --max-attempts 3
        queue config shop-jobs --lag-limit 2h
        queue create shop-orders.fifo --deduplicate-by content
        group config shop-billing --lag-limit 30m
        group config other-workers --dead-letters dlq.other
        cluster config set log.retention.ms 30d
        acl add shop --producer --topic shop.orders
        acl add other --operation describe --cluster
        quota set --client-id shop-web producer_byte_rate=10MiB
        quota set --default-user request_percentage=12.5""")


def expect_round_trip(cluster, empty, directory, *options):
    text = cluster.flotilla("export", *options, cwd=directory)
    file = directory / "cluster.yaml"
    file.write_text(text)
    assert cluster.ask("diff", file, "--check", "--prune")["steps"] == []
    empty.flotilla("apply", file)
    assert empty.flotilla("export", *options, cwd=directory) == text
    return yaml.load(text, yaml.BaseLoader)


def test_patterns_select_a_sorted_file_with_only_own_settings(cluster):
    fill(cluster)
    assert cluster.flotilla("export", "shop.*", "shop-*") == SHOP
    rest = cluster.ask("export", "--exclude", "shop.*,shop-*")
    assert list(rest) == ["cluster", "topics", "groups", "acls", "quotas"]
    assert list(rest["topics"]) == ["dlq.other", "other.log"]
    assert rest["groups"] == {"other-workers": {"dead-letters": "dlq.other"}}
    assert rest["cluster"] == {"config": {"log.retention.ms": "30d"}}
    assert cluster.flotilla("export", "nothing") == "owns: [nothing]\n"
    assert cluster.run("export", "a*b").returncode == USAGE


def test_an_export_rebuilds_its_cluster_and_boto3_reads_the_queues(cluster, tmp_path, monkeypatch):
    fill(cluster)
    for user in ("app-1", "app.1"):
        cluster.flotilla("user", "create", user, stdin="long-enough-secret")
    monkeypatch.setenv("APP_1_PASSWORD", "the-first-secret")
    monkeypatch.setenv("APP_1_PASSWORD_2", "the-second-secret")
    with SqsCluster(tmp_path / "second", 1, 1, settings=[ACCEPTS_ACLS]) as empty:
        file = expect_round_trip(cluster, empty, tmp_path)
        sqs = empty.sqs()
        urls = {url.rpartition("/")[2]: url for url in sqs.list_queues()["QueueUrls"]}
        jobs, fifo = attributes(sqs, urls["shop-jobs"]), attributes(sqs, urls["shop-orders.fifo"])
    assert file["users"] == {"app-1": {"password-env": "APP_1_PASSWORD"}, "app.1": {"password-env": "APP_1_PASSWORD_2"}}
    assert sorted(urls) == ["shop-failed", "shop-jobs", "shop-orders.fifo"]
    assert (jobs["DelaySeconds"], jobs["MessageRetentionPeriod"]) == ("5", str(14 * 24 * 3600))
    policy = json.loads(jobs["RedrivePolicy"])
    assert (policy["deadLetterTargetArn"].rpartition(":")[2], policy["maxReceiveCount"]) == ("shop-failed", 3)
    assert (fifo["FifoQueue"], fifo["ContentBasedDeduplication"]) == ("true", "true")


def test_any_name_stays_text_in_the_file_and_in_a_shell(cluster, start_cluster, tmp_path):
    topics = ["null", "no", "010", "1e3", "1_000", "-", "true"]
    for name in topics:
        cluster.flotilla("topic", "create", "--", name)
    for name in AWKWARD:
        cluster.flotilla("group", "config", "--lag-limit", "1h", "--", name)
        cluster.flotilla("quota", "set", f"--client-id={name}", "--force", "producer_byte_rate=1000")
        cluster.flotilla("acl", "add", "reader", "--operation", "read", f"--group={name}", "--force")
    by_file, by_shell = (start_cluster(settings=[ACCEPTS_ACLS]) for _ in range(2))
    expect_round_trip(cluster, by_file, tmp_path)
    file = yaml.safe_load((tmp_path / "cluster.yaml").read_text())  # This reader also knows numbers and booleans.
    assert set(file["topics"]) == {*topics} - {"true"} | {True}
    assert set(file["groups"]) == {quota["client-id"] for quota in file["quotas"]} == set(AWKWARD)
    assert {name for acl in file["acls"] for name in acl["group"]} == set(AWKWARD)

    plan = by_shell.flotilla("diff", tmp_path / "cluster.yaml").split("\n")
    script = "".join(f"{by_shell.binary('flotilla')} {line[2:]}\n" for line in plan if line[:2] in ("+ ", "~ "))
    subprocess.run(["bash", "-ec", script], check=True, stdin=subprocess.DEVNULL, cwd=tmp_path,
                   env=os.environ | {"FLOTILLA_CONTROLLERS": by_shell.controller_addresses})
    assert by_shell.flotilla("export") == cluster.flotilla("export")


def test_schemas_are_written_with_those_that_they_refer_to(cluster, start_cluster, tmp_path):
    for name, text in (("money.proto", MONEY.replace("}", "int32 old = 2; }")), ("order.proto", ORDER)):
        (tmp_path / name).write_text(text)
    cluster.flotilla("schema", "register", tmp_path / "money.proto", "--subject", "types/money")
    (tmp_path / "money.proto").write_text(MONEY)
    cluster.flotilla("schema", "register", tmp_path / "money.proto", "--subject", "types/money")
    cluster.flotilla("schema", "register", tmp_path / "order.proto", "--subject", "orders-value",
                     "--reference", "money.proto=types/money")
    cluster.flotilla("schema", "config", "orders-value", "--compatibility", "FULL", "--mode", "READONLY")
    cluster.flotilla("schema", "config", "orders-key", "--alias", "orders-value")

    assert "the text of 2 subjects, without --schemas DIR" in cluster.run("export").stderr
    file = expect_round_trip(cluster, start_cluster(), tmp_path, "orders", "--schemas", "out/schemas")
    assert file["schemas"] == {
        "orders-key": {"alias": "orders-value"},
        "orders-value": {"compatibility": "FULL", "mode": "READONLY", "file": "out/schemas/orders-value.proto",
                         "reference": ["money.proto=types/money"]},
        "types/money": {"file": "out/schemas/types%2Fmoney.proto"}}
    assert "old" not in (tmp_path / file["schemas"]["types/money"]["file"]).read_text()


def test_an_attribute_that_no_option_sets_becomes_a_comment(cluster):
    cluster.sqs().create_queue(QueueName="jobs", Attributes={"ReceiveMessageWaitTimeSeconds": "20"})
    done = cluster.run("export")
    remark = "left out of queues: jobs: flotilla.queue.sqs.wait.ms=20000: no option of a queue sets that"
    assert (done.returncode, done.stdout) == (0, f"# {remark}\nqueues:\n  jobs: {{}}\n")
    assert remark in done.stderr


def test_what_the_caller_may_not_read_is_never_taken_for_absent(tmp_path):
    with SecureCluster(tmp_path / "cluster") as cluster:
        run_all(cluster, """
            topic create open listed hidden
            acl add team --operation describe --topic open --topic listed --cluster
            acl add team --operation describe-configs --topic open""")
        team = ("--certs", cluster.issue_user("team"))
        done = cluster.run("export", *team)
        (tmp_path / "team.yaml").write_text("topics: {open: {}, listed: {}, hidden: {}}\ngroups: {g: {lag-limit: 1h}}")
        plan = json.loads(cluster.run("diff", tmp_path / "team.yaml", "-o", "json", *team).stdout)
    assert done.returncode == FAILED and "the file is incomplete" in done.stderr
    assert list(yaml.safe_load(done.stdout)["topics"]) == ["open"]
    assert "# left out of topics: listed: " in done.stdout and "# left out of quotas: all: " in done.stdout
    assert "# left out of topics: hidden: " in done.stdout
    assert plan["steps"] == [] and len(plan["unknowns"]) == 3


def test_subscriptions_and_sns_topics_are_rebuilt(cluster, start_cluster, tmp_path):
    wanted = '{"kind": ["paid", "it\'s 100%"]}'
    run_all(cluster, """
        topic create orders
        topic create alerts.sns --config flotilla.queue.sns.created.ms=1800000000000
        queue create jobs
        queue subscribe jobs alerts.sns --delivery envelope""")
    cluster.flotilla("queue", "subscribe", "jobs", "orders", "--filter", wanted, "--filter-on", "body")
    file = expect_round_trip(cluster, start_cluster(), tmp_path)
    assert file["queues"] == {"jobs": {"subscriptions": {"alerts.sns": {"delivery": "envelope"},
                                                         "orders": {"filter": wanted, "filter-on": "body"}}}}
    assert list(file["topics"]) == ["alerts.sns", "orders"]
