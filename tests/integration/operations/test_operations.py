"""Growing, shrinking and maintaining real clusters, with the commands of the operations pages."""

import subprocess

import pytest
from cluster import eventually
from loads.steady_load import SteadyLoad
from terminal import Terminal
from test_manual import RECORDS, Page, wait_healthy
from wire import Connection

TOPIC, BROKER = 2, 4  # resource types
SET, DELETE = 0, 1
NO_REASSIGNMENT_IN_PROGRESS = 85
WAIT = ("--wait", "--timeout", "100s")


def assignments(cluster, topic):
    partitions = cluster.topic(topic)["partitions"]
    return [[replica["broker"] for replica in p["replicas"] if replica["is_wanted"]] for p in partitions]


def replica_ids(cluster, topic):
    return [replica["replica_id"] for replica in cluster.topic(topic)["partitions"][0]["replicas"]]


def brokers(cluster):
    return {broker["node_id"]: broker for broker in cluster.ask("broker", "list")}


def spread(cluster, key):
    counts = [broker[key] for broker in brokers(cluster).values() if broker["state"] != "removed"]
    return max(counts) - min(counts)


def last_operation(cluster):
    return cluster.ask("cluster", "operations")[-1]


def fill(cluster, topic, partition=0, batches=8):
    """At a throttle of 1 KiB/s each of these batches takes 20 s, so the move lasts as long as a test needs."""
    for _ in range(batches):
        cluster.flotilla("produce", topic, "--partition", partition, stdin="x" * 30_000 + "\n")


def add_brokers(cluster, total):
    cluster.change(brokers=total)
    cluster.up()
    states = ["active"] * total
    eventually("all are active", lambda: [b["state"] for b in brokers(cluster).values()] == states, seconds=120)


def alter_config(cluster, kind, name, key, operation, value=None):
    configs = [{"name": key, "operation": operation, "value": value}]
    with Connection(cluster["broker1"].address("kafka")) as connection:
        resources = [{"type": kind, "name": name, "configs": configs}]
        return connection.ask("IncrementalAlterConfigs", 1, resources=resources)["responses"][0]


def described(cluster, kind, name, key):
    with Connection(cluster[f"broker{name if kind == BROKER else 1}"].address("kafka")) as connection:
        resources = [{"type": kind, "name": name, "keys": [key]}]
        configs = connection.ask("DescribeConfigs", 4, resources=resources)["results"][0]["configs"]
    return [(config["value"], config["source"]) for config in configs]


def kafka_reassign(cluster, replicas):
    topics = [{"name": "orders", "partitions": [{"index": 0, "replicas": replicas}]}]
    with Connection(cluster["broker1"].address("kafka")) as connection:
        response = connection.ask("AlterPartitionReassignments", 0, topics=topics)
    return response["topics"][0]["partitions"][0]["error_code"]


def on_terminal(cluster, answer, *words):
    """Runs the command with a terminal as its input and error output. Returns its status and what it showed."""
    with Terminal() as terminal:
        terminal.type(answer)
        command = [cluster.binary("flotilla"), *words, "--controllers", cluster.controller_addresses]
        device = terminal.device
        done = subprocess.run(command, stdin=device, stderr=device, stdout=device, timeout=120, check=False)
        return done.returncode, terminal.screen()


def test_growing_from_three_to_five_brokers_under_load_ends_even(start_cluster):
    cluster = start_cluster(1, 3)
    cluster.flotilla("topic", "create", "orders", "--partitions", 8, "--replication", 3, *WAIT)
    with SteadyLoad(cluster, "orders", 8), Page("add-brokers", cluster) as page:
        add_brokers(cluster, 5)
        before = assignments(cluster, "orders")
        assert "8 -> 5" in page.run("--dry-run", repeats=True)
        assert assignments(cluster, "orders") == before
        page.run("rebalance --wait")
        assert "done" in page.run("cluster operations", repeats=True)
        assert spread(cluster, "replicas") <= 1
        eventually("leaders are even", lambda: spread(cluster, "leaders") <= 1, seconds=120)
        after = assignments(cluster, "orders")
    assert sum(len(set(new) - set(old)) for old, new in zip(before, after, strict=True)) == 9
    assert cluster.ask("cluster", "rebalance", "--dry-run")["moves"] == []


@pytest.mark.full
def test_decommission_under_load_survives_the_controller_leader_and_can_be_undone(start_cluster):
    cluster = start_cluster(3, 5)
    cluster.flotilla("topic", "create", "orders", "--partitions", 5, "--replication", 3, *WAIT)
    cluster.flotilla("topic", "create", "big", "--place", "4,3,1", *WAIT)
    fill(cluster, "big")
    cluster.flotilla("cluster", "throttle", "1KiB/s")
    with SteadyLoad(cluster, "orders", 5), Page("remove-broker", cluster) as page:
        assert "big" in page.run("--dry-run", repeats=True)
        assert "flotilla broker recommission 4" in cluster.flotilla("broker", "decommission", 4)
        eventually("replicas are moving", lambda: last_operation(cluster)["bytes_left"] > 100_000, seconds=120)
        cluster.flotilla("topic", "create", "fresh", "--partitions", 5, "--replication", 3, *WAIT)
        assert not any(4 in assigned for assigned in assignments(cluster, "fresh"))

        cluster.leading_controller().kill()
        assert (last_operation(cluster)["kind"], brokers(cluster)[4]["mode"]) == ("decommission", "decommissioning")
        eventually("the throttle is off", lambda: cluster.flotilla("cluster", "throttle", "off"), seconds=120)
        page.run("decommission 4 --wait")
        assert (brokers(cluster)[4]["state"], cluster.replica_folders("broker4")) == ("removed", [])

        before = assignments(cluster, "orders"), assignments(cluster, "big")
        cluster.flotilla("cluster", "throttle", "1KiB")
        cluster.flotilla("broker", "decommission", 3)
        eventually("replicas are moving", lambda: last_operation(cluster)["moves_done"] > 0, seconds=120)
        cluster.flotilla("broker", "recommission", 3)
        cluster.flotilla("cluster", "throttle", "off")
        page.run("recommission")
        assert (assignments(cluster, "orders"), assignments(cluster, "big")) == before


@pytest.mark.full
def test_maintenance_and_replication_changes(start_cluster):
    cluster = start_cluster(1, 3, settings=["controllers:auto.leader.rebalance.enable=false"])
    cluster.flotilla("topic", "create", "orders", "--partitions", 3, "--replication", 1, *WAIT)
    cluster.flotilla("produce", "orders", "--partition", 1, stdin=RECORDS)
    with Page("change-replication", cluster) as page:
        assert "flotilla topic replication orders 1" in page.run("topic replication")
    assert [len(assigned) for assigned in assignments(cluster, "orders")] == [3, 3, 3]
    assert "3 replicas, but only 2 brokers" in cluster.run("broker", "decommission", 2).stderr

    with Page("broker-maintenance", cluster) as page:
        page.run("maintenance 2 --wait")
        assert (brokers(cluster)[2]["leaders"], brokers(cluster)[2]["mode"]) == (0, "maintenance")
        assert "--force" in cluster.run("broker", "maintenance", 3).stderr
        cluster.flotilla("cluster", "rebalance")
        eventually("the status names the obstacle", lambda: "blocked by: broker 2 is in maintenance"
                   in cluster.flotilla("cluster", "status"), seconds=120)
        cluster.flotilla("cluster", "cancel", last_operation(cluster)["id"])
        cluster["broker2"].stop()
        cluster["broker2"].start()
        page.run("--off")
    assert brokers(cluster)[2]["leaders"] == 1

    status, shown = on_terminal(cluster, "n\n", "topic", "replication", "orders", "1")
    assert status == 1 and "[y/N]" in shown and "nothing was changed" in shown
    assert cluster.ask("topic", "list")[0]["replication_min"] == 3
    status, shown = on_terminal(cluster, "y\n", "partition", "reassign", "orders-0", "--brokers", "1", *WAIT)
    assert status == 0 and "goes from 3 replicas to 1" in shown and "reassign orders-0 --brokers 1," in shown
    assert " 1-3 " in cluster.flotilla("topic", "list")
    assert "[y/N]" not in cluster.run("topic", "replication", "orders", 1, *WAIT, stdin="").stderr
    assert [len(assigned) for assigned in assignments(cluster, "orders")] == [1, 1, 1]
    assert cluster.flotilla("consume", "orders") == RECORDS


def test_a_throttled_reassignment_is_listed_and_cancelled(start_cluster):
    cluster = start_cluster(1, 4)
    cluster.flotilla("topic", "create", "orders", "--place", "3,1,2", *WAIT)
    fill(cluster, "orders")
    ids = replica_ids(cluster, "orders")
    with Page("reassign-partitions", cluster) as page:
        page.replacements["50MiB"] = "1KiB"
        page.run("throttle")
        eventually("broker 4 knows the rate", lambda: described(cluster, BROKER, "4", "replica.transfer.rate"))
        assert ["orders", "0", "3,1,2", "4,1,2"] in [line.split()[:4] for line in page.run("reassign").splitlines()]
        page.run("partition cancel")
        page.run("throttle off")
    assert (assignments(cluster, "orders"), replica_ids(cluster, "orders")) == ([[3, 1, 2]], ids)

    # The same with the requests of kafka-reassign-partitions --throttle, --cancel and --verify.
    rate, replicas = "follower.replication.throttled.rate", "follower.replication.throttled.replicas"
    assert "positive number" in alter_config(cluster, BROKER, "4", rate, SET, "-5")["error_message"]
    assert "not registered" in alter_config(cluster, BROKER, "9", rate, SET, "1000")["error_message"]
    many = ",".join(f"{partition}:4" for partition in range(1000))
    assert alter_config(cluster, TOPIC, "orders", replicas, SET, many)["error_code"] == 0
    assert alter_config(cluster, BROKER, "4", rate, SET, "1000")["error_code"] == 0
    eventually("broker 4 knows the rate", lambda: described(cluster, BROKER, "4", rate) == [("1000", 2)])
    assert described(cluster, BROKER, "1", rate) == []
    assert kafka_reassign(cluster, [4, 1, 2]) == 0
    eventually("the move is under way", lambda: last_operation(cluster)["bytes_left"] > 0, seconds=120)
    assert kafka_reassign(cluster, None) == 0
    wait_healthy(cluster)
    assert (assignments(cluster, "orders"), replica_ids(cluster, "orders")) == ([[3, 1, 2]], ids)
    assert kafka_reassign(cluster, None) == NO_REASSIGNMENT_IN_PROGRESS
    assert alter_config(cluster, BROKER, "4", rate, DELETE)["error_code"] == 0
    eventually("the rate is gone", lambda: described(cluster, BROKER, "4", rate) == [])
