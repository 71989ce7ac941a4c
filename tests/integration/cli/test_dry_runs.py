"""Dry runs and other read-only command lines, and the warning when two sources name different clusters."""

import os
import socket
import subprocess

import pytest
from cluster import ACCEPTS_ACLS, TestCluster, build_bin, eventually
from confluent_kafka import Consumer, Producer


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = ["brokers:offsets.topic.num.partitions=1", "brokers:transaction.state.log.num.partitions=1"]
    with TestCluster(tmp_path_factory.mktemp("dry") / "cluster", 3, 3, settings=[*settings, ACCEPTS_ACLS]) as c:
        for topic in ("orders", "refunds"):
            c.flotilla("topic", "create", topic, "--wait")
        c.flotilla("group", "reset", "billing", "orders")
        c.flotilla("user", "create", "ann", stdin="a long password\n")
        c.flotilla("acl", "add", "ann", "--operation", "read", "--topic", "orders")
        c.flotilla("quota", "set", "--for-user", "ann", "producer_byte_rate=100000")
        c.wait_settled()
        yield c


def state(cluster):
    replicas = [replica["replica_id"] for replica in cluster.topic("orders")["partitions"][0]["replicas"]]
    return [replicas, cluster.run("topic", "describe", "refunds").returncode,
            [controller["node_id"] for controller in cluster.cluster_status()["controllers"]],
            [row | {"lag_ms": None, "wait": None} for row in cluster.ask("group", "describe", "billing")["partitions"]],
            *(cluster.ask(kind, "list") for kind in ("user", "acl", "quota"))]


@pytest.mark.parametrize(("line", "shown"), [
    ("topic delete --regex ord.* ref.* --force --wait", "would delete topic refunds"),
    ("group delete billing", "would delete consumer group billing"),
    ("group delete-offsets billing orders", "would delete 1 offset"),
    ("user delete ann", "would delete user ann"),
    ("acl delete ann --all", "orders"),
    ("quota delete --for-user ann", "producer_byte_rate"),
    ("controller remove 3", "would remove controller 3"),
    ("partition replace orders-0 2 --wait", "would replace broker 2's replica of orders-0"),
    ("partition reassign orders-0 --brokers 1 --wait", "to 1 the replicas of orders-0"),
])
def test_dry_run_shows_the_change_and_makes_none(cluster, line, shown):
    before = state(cluster)
    assert shown in cluster.flotilla(*line.split(), "--dry-run", "--yes")
    assert shown in cluster.flotilla(*line.split(), "--dry-run", "--bootstrap", cluster.bootstrap)
    assert state(cluster) == before


@pytest.mark.parametrize("line", [
    "topic delete missing", "group delete missing", "group delete-offsets billing refunds", "user delete bob",
    "acl delete bob --all", "quota delete --for-user bob", "controller remove 9", "broker replace 9", "broker remove 9",
    "partition replace orders-0 9", "partition reassign orders-0 --brokers 1,2,9", "remote purge orders",
    "remote claim",
])
def test_dry_run_fails_like_the_real_run(cluster, line):
    status = cluster.run(*line.split(), "--dry-run").returncode
    assert status == cluster.run(*line.split(), "--yes").returncode not in (0, 2, 3)


def test_dry_run_of_a_forced_deletion_finds_a_topic_whose_deletion_is_stuck(start_cluster):
    single = start_cluster(brokers=1)
    single.flotilla("topic", "create", "stuck", "--wait")
    single["broker1"].stop(60)
    single.flotilla("topic", "delete", "stuck", "--yes")
    for option, status in (("--dry-run", 0), ("--yes", 0), ("--dry-run", 4)):
        assert single.run("topic", "delete", "stuck", "--force", option).returncode == status


def test_dry_run_knows_that_a_group_has_members(cluster):
    cluster.flotilla("group", "reset", "busy", "orders")
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "busy"})
    consumer.subscribe(["orders"])
    eventually("an assignment", lambda: consumer.poll(0.1) or consumer.assignment())
    assert "NON_EMPTY_GROUP" in cluster.run("group", "delete", "busy", "--dry-run").stderr
    assert "GROUP_SUBSCRIBED" in cluster.run("group", "delete-offsets", "busy", "orders", "--dry-run").stderr
    consumer.close()


def test_transaction_commits_after_the_dry_run_of_its_abort(cluster):
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "shop"})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce("refunds", b"record")
    assert producer.flush(60) == 0
    assert cluster.ask("transaction", "abort", "shop", "--dry-run")["is_dry_run"]
    producer.commit_transaction(60)


@pytest.fixture
def silent_address():
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{bound.getsockname()[1]}"


def run_with(line, **variables):
    return subprocess.run([os.path.join(build_bin(), "flotilla"), *line.split()], env=variables, capture_output=True,
                          text=True, check=False)


@pytest.mark.parametrize(("line", "status"), [
    ("acl explain ann --operation read --topic orders", 0), ("cert revoked", 0), ("cluster upgrade", 0),
    ("cluster rebalance --dry-run", 0), ("cluster throttle", 0), ("schema config", 0),
    ("cluster upgrade --finalize", 2), ("cluster throttle 1MiB", 2), ("topic config orders --set retention.ms=1", 2),
    ("schema config --global --mode READONLY", 2),
])
def test_only_changes_are_refused_while_unknown_brokers_are_silent(cluster, silent_address, line, status):
    done = run_with(line, FLOTILLA_CONTROLLERS=cluster.controller_addresses, FLOTILLA_BOOTSTRAP=silent_address)
    assert "may belong to another cluster" in done.stderr
    assert done.returncode == status


def test_profile_that_overrides_the_address_variable_is_named(cluster, silent_address, tmp_path):
    run_with(f"profile create prod --bootstrap {cluster.bootstrap}", HOME=tmp_path).check_returncode()
    done = run_with("topic list", HOME=tmp_path, FLOTILLA_PROFILE="prod", FLOTILLA_CONTROLLERS=silent_address)
    assert "orders" in done.stdout
    assert "from FLOTILLA_PROFILE=prod, which takes precedence over FLOTILLA_CONTROLLERS" in done.stderr
    assert "precedence" not in run_with("topic list", HOME=tmp_path, FLOTILLA_PROFILE="prod").stderr
