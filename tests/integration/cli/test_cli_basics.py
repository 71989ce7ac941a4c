"""The basic commands and their exit statuses on three controllers and three brokers, with metrics, signals and IPv6."""

import collections
import json
import signal
import socket
import subprocess

import pytest
from cluster import TestCluster, eventually, free_ports, let_http_cache_expire

FAILED, USAGE, UNREACHABLE, NOT_FOUND, EXISTS = 1, 2, 3, 4, 5
SECOND_SIGNAL = 130
DEFAULT_PARTITIONS = 4
IPV6_PORTS = 50  # local-cluster leaves this part of its range unused
RECORDS, KEYS = 5000, 7
METRICS = {
    "all": {"requests_total", "request_duration_seconds_count", "listener_received_bytes_total",
            "listener_sent_bytes_total", "listener_turned_away_total", "log_syncs_total", "log_written_entries_total",
            "log_written_bytes_total", "raft_replicas", "raft_elections_total", "memory_account_bytes",
            "process_resident_memory_bytes", "process_open_fds", "process_max_fds", "raft_replicas_damaged"},
    "broker": {"partitions_hosted", "partitions_leading", "partitions_under_replicated", "disk_is_low"},
    "controller": {"metadata_leader", "metadata_applied_index", "partitions_without_leader"},
}


def has_ipv6():
    try:
        with socket.create_server(("::1", 0), family=socket.AF_INET6):
            return True
    except OSError:
        return False


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    port = free_ports()
    settings = [f"brokers:num.partitions={DEFAULT_PARTITIONS}", "brokers:offsets.topic.num.partitions=1"]
    settings += [f"broker{n}:listeners.six.bind=[::1]:{port + IPV6_PORTS + n}" for n in (1, 2, 3) if has_ipv6()]
    with TestCluster(tmp_path_factory.mktemp("basics") / "cluster", port=port, settings=settings) as started:
        yield started


@pytest.fixture(scope="module")
def orders(cluster):
    """A topic of three partitions with keyed records."""
    cluster.flotilla("topic", "create", "orders", "--partitions", 2, "--wait")
    cluster.flotilla("topic", "grow", "orders", 3, "--wait")
    lines = "".join(f"k{i % KEYS}:line {i}\n" for i in range(RECORDS))
    assert cluster.ask("produce", "orders", "--key", ":", stdin=lines)["records"] == RECORDS
    return "orders"


def assert_exits(cluster, status, *words, **options):
    done = cluster.run(*words, **options)
    assert done.returncode == status, done.stderr
    assert status == 0 or "flotilla: " in done.stderr
    return done


def test_topics_are_created_grown_and_configured(cluster):
    created = cluster.ask("topic", "create", "grown", "--partitions", 2, "--config", "retention.ms=100000", "--wait")
    assert (created["partitions"], created["replication"]) == (2, 3)
    assert_exits(cluster, EXISTS, "topic", "create", "grown")
    assert_exits(cluster, 0, "topic", "create", "grown", "--if-not-exists")
    assert_exits(cluster, FAILED, "topic", "create", "no/slash")
    assert_exits(cluster, FAILED, "topic", "create", "x", "--config", "unclean.leader.election.enable=true")
    assert_exits(cluster, FAILED, "topic", "create", "x", "--replication", 4)
    assert_exits(cluster, NOT_FOUND, "topic", "describe", "nothing")
    assert_exits(cluster, NOT_FOUND, "topic", "delete", "nothing")
    assert_exits(cluster, 0, "topic", "delete", "nothing", "--if-exists")
    cluster.flotilla("topic", "grow", "grown", 3, "--wait")
    assert len(cluster.topic("grown")["partitions"]) == 3
    assert_exits(cluster, FAILED, "topic", "grow", "grown", 2)
    cluster.flotilla("topic", "config", "grown", "--set", "retention.bytes=5000000", "--unset", "retention.ms")
    configs = {row["name"]: row for row in cluster.ask("topic", "config", "grown")}
    assert configs["retention.bytes"] == {"name": "retention.bytes", "value": "5000000", "source": "topic"}
    assert configs["retention.ms"]["source"] != "topic"
    assert_exits(cluster, FAILED, "topic", "config", "grown", "--set", "retention.bytes=many")


def test_a_topic_that_a_producer_creates_has_the_brokers_default_partitions(cluster):
    subprocess.run(["kcat", "-P", "-b", cluster.bootstrap, "-t", "automatic"], input=b"here\n", timeout=60, check=True)
    assert len(cluster.topic("automatic")["partitions"]) == DEFAULT_PARTITIONS
    assert cluster.flotilla("consume", "automatic") == "here\n"


def test_the_records_of_a_key_stay_in_one_partition_and_in_order(cluster, orders):
    records = [json.loads(line) for line in cluster.flotilla("consume", orders, "-o", "json").splitlines()]
    assert len(records) == RECORDS
    for key in range(KEYS):
        of_key = [record for record in records if record["key"] == f"k{key}"]
        assert len({record["partition"] for record in of_key}) == 1
        assert [record["value"] for record in of_key] == [f"line {i}" for i in range(key, RECORDS, KEYS)]
    for partition in range(3):
        offsets = [record["offset"] for record in records if record["partition"] == partition]
        assert offsets == list(range(len(offsets)))
    assert cluster.flotilla("consume", orders, "--from", "-1", "--count", 1).startswith("line ")
    assert_exits(cluster, NOT_FOUND, "produce", "nothing", stdin="x\n")
    assert_exits(cluster, FAILED, "consume", orders, "--partition", 0, "--from", 1000000)


def test_a_group_is_reset_listed_and_deleted(cluster, orders):
    cluster.flotilla("group", "reset", "billing", orders, "--to", "-10")
    described = cluster.ask("group", "describe", "billing")
    assert (described["lag"], described["state"]) == (30, "Empty")
    assert [row["group"] for row in cluster.ask("group", "list")] == ["billing"]
    cluster.flotilla("group", "delete", "billing")
    assert_exits(cluster, NOT_FOUND, "group", "describe", "billing")


def test_a_partition_is_reassigned_and_its_preferred_leader_elected(cluster, orders):
    cluster.flotilla("topic", "create", "moves", "--place", "1")
    cluster.flotilla("produce", "moves", stdin="stays\n")
    cluster.flotilla("partition", "reassign", "moves-0", "--brokers", 2, "--wait")
    assert [replica["broker"] for replica in cluster.topic("moves")["partitions"][0]["replicas"]] == [2]
    assert cluster.flotilla("consume", "moves") == "stays\n"
    assert_exits(cluster, NOT_FOUND, "partition", "elect", "moves-7")
    assert_exits(cluster, USAGE, "partition", "elect", "moves")
    cluster.flotilla("partition", "elect", f"{orders}-1", "--wait")
    preferred = cluster.topic(orders)["partitions"][1]["replicas"][0]["broker"]
    eventually("the first replica leads", lambda: cluster.topic(orders)["partitions"][1]["leader"] == preferred)
    refused = assert_exits(cluster, FAILED, "partition", "recover", f"{orders}-0", "--from", 1)
    assert "nothing to recover" in refused.stderr
    assert "`flotilla cluster status`" in refused.stderr
    assert_exits(cluster, NOT_FOUND, "broker", "replace", 9)


def test_every_node_has_the_metrics_of_its_role(cluster):
    cluster.flotilla("topic", "create", "counted", "--wait")
    assert_exits(cluster, EXISTS, "topic", "create", "counted")
    cluster.flotilla("topic", "delete", "counted", "--wait")
    let_http_cache_expire()
    for node in cluster.nodes.values():
        assert METRICS["all"] | METRICS[node.role] <= {key.partition("{")[0] for key in cluster.metrics(node.name)}
    totals = collections.Counter()  # The leader may have changed since the requests.
    for node in cluster.controllers():
        totals.update(cluster.metrics(node.name))
    for kind in ("start_raft_group", "stop_raft_group"):
        assert totals[f'inter_broker_requests_total{{type="{kind}",status="success"}}'] > 0
        assert totals[f'inter_broker_request_duration_seconds_count{{type="{kind}"}}'] > 0
    assert any(key.startswith('request_errors_total{api="CreateTopics"') for key in totals)


def test_brokers_and_controllers_are_listed_and_agree(cluster):
    brokers = cluster.ask("broker", "list")
    assert [(row["node_id"], row["state"]) for row in brokers] == [(1, "active"), (2, "active"), (3, "active")]
    assert {row["listeners"]["kafka"] for row in brokers} == set(cluster.bootstrap.split(","))
    assert [row["role"] for row in cluster.ask("controller", "list")] == ["voter"] * 3
    verified = cluster.ask("controller", "verify")
    assert sum(row["is_leader"] for row in verified) == 1
    states = {(row["applied_index"], row["state_hash"]) for row in verified}
    assert len(states) == len({index for index, _ in states})
    found = cluster.ask("controller", "discover", "--controllers", cluster["controller1"].address("control"))
    assert {row["node_id"] for row in found} == {1, 2, 3}
    unused = f"127.0.0.1:{cluster.first_port + IPV6_PORTS}"
    assert_exits(cluster, UNREACHABLE, "topic", "list", "--controllers", unused, "--timeout", "300ms")
    assert_exits(cluster, 0, "cluster", "status", "--check", "--wait")


def test_the_status_and_the_metrics_show_a_killed_broker(start_cluster):
    cluster = start_cluster(3, 3, settings=["brokers:offsets.topic.num.partitions=1"])
    cluster.flotilla("topic", "create", "orders", "--partitions", 3, "--wait")
    cluster.flotilla("topic", "create", "single", "--place", "2", "--wait")
    cluster.flotilla("group", "reset", "billing", "orders")
    cluster.wait_settled()
    cluster["broker2"].kill()
    eventually("the status names the broker", lambda: any(
        partition["verdict"] == "blocked" and "broker 2" in partition["blocked_by"]
        for topic in cluster.cluster_status()["topics"] for partition in topic["partitions"]))
    eventually("orders and __consumer_offsets count as under-replicated",
               lambda: sum(cluster.metrics(f"broker{n}")["partitions_under_replicated"] for n in (1, 3)) == 4)
    eventually("the unreplicated partition counts as leaderless",
               lambda: cluster.metrics(cluster.leading_controller().name)["partitions_without_leader"] == 1)
    eventually("the broker leads nothing",
               lambda: {row["node_id"]: row["leaders"] for row in cluster.ask("broker", "list")}[2] == 0)
    eventually("the others lead orders", lambda: {p["leader"] for p in cluster.topic("orders")["partitions"]} <= {1, 3})
    done = cluster.run("cluster", "status", "--check")
    assert done.returncode == FAILED and "broker 2 is not connected" in done.stdout
    assert_exits(cluster, UNREACHABLE, "cluster", "status", "--wait", "--timeout", "1s")
    cluster["broker2"].start()
    cluster.wait_settled()


@pytest.mark.parametrize(("signals", "status"),
                         [((signal.SIGINT,), 0), ((signal.SIGTERM, signal.SIGINT), SECOND_SIGNAL)])
@pytest.mark.usefixtures("orders")
def test_one_signal_stops_a_broker_cleanly_and_a_second_at_once(cluster, signals, status):
    node = cluster["broker1"]
    node.pause()  # A clean stop could otherwise end before the second signal is sent.
    for number in signals:
        node.signal(number)
    node.resume()
    assert node.child.wait(30) == status
    node.start()
    node.wait_ready()
    cluster.wait_settled()


@pytest.mark.skipif(not has_ipv6(), reason="this machine has no IPv6")
def test_a_client_of_an_ipv6_listener_is_directed_to_that_listener_on_all_brokers(cluster):
    address, lines = f"[::1]:{cluster.first_port + IPV6_PORTS + 1}", "".join(f"{i}\n" for i in range(100))
    cluster.flotilla("topic", "create", "six", "--partitions", 12, "--wait")
    cluster.flotilla("produce", "six", "--bootstrap", address, stdin=lines)
    assert sorted(cluster.flotilla("consume", "six", "--listener", "six").split()) == sorted(lines.split())
    metadata = subprocess.check_output(["kcat", "-b", address, "-L", "-t", "six"], text=True, timeout=60)
    assert metadata.count(" at ::1:") + metadata.count(" at [::1]:") == 3


def test_topic_config_warns_only_of_defaults_in_which_the_brokers_files_differ(start_cluster):
    cluster = start_cluster(1, 3, settings=["broker2:log.roll.ms=1d"])
    cluster.flotilla("topic", "create", "inheriting", "--replication", 3, "--wait", "--timeout", "100s")
    (warning,) = cluster.run("topic", "config", "inheriting").stderr.splitlines()
    assert "files differ: segment.ms is 604800000 on broker 1, but 86400000 on broker 2" in warning
