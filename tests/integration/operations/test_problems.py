"""The problems of `cluster status`, as a monitor, an orchestrator and an operator see them."""

import json
import socket

import pytest
from cluster import TestCluster, eventually
from servers.builtin_registry import registry_of, with_registry


def check(cluster, *options):
    """The problems by code. The exit status and the JSON must agree."""
    done = cluster.run("cluster", "status", "--check", "-o", "json", *options)
    status = json.loads(done.stdout)
    assert status["is_healthy"] == (done.returncode == 0)
    assert status["is_healthy"] == all(problem["severity"] == "warning" for problem in status["problems"])
    return {problem["code"]: problem for problem in status["problems"]}


def await_problem(cluster, code):
    return eventually(f"the status lists {code}", lambda: check(cluster).get(code), seconds=90)


def await_no_problem(cluster, *options):
    eventually("the status lists no problem", lambda: not check(cluster, *options), seconds=90)


def await_metric(cluster, code, severity, count):
    series = f'cluster_problems{{code="{code}",severity="{severity}"}}'
    eventually(f"{series} is {count}", lambda: cluster.metrics("controller1").get(series) == count, seconds=90)


def restart_brokers(cluster, *settings):
    cluster.change(settings=settings)
    for broker in cluster.brokers():
        broker.stop()
        broker.start()
        broker.wait_ready()


@pytest.fixture
def dead_address():
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{reserved.getsockname()[1]}"


def test_text_json_and_metric_agree_on_a_stopped_broker_and_controller(start_cluster):
    cluster = start_cluster(brokers=3)
    cluster.flotilla("topic", "create", "orders", "--partitions", 2, "--replication", 3, "--wait")
    await_no_problem(cluster)
    await_metric(cluster, "broker_offline", "error", 0)

    cluster["broker3"].stop()
    await_metric(cluster, "partition_degraded", "error", 2)
    assert await_problem(cluster, "broker_offline")["object"] == "3"
    eventually("only broker 3 is impaired", lambda: cluster.cluster_status()["impaired_nodes"] == ["broker-3"])
    assert not cluster.cluster_status()["may_stop_node"]
    assert cluster.cluster_status()["partitions_blocked"] == 2
    for command in ("cluster status", "topic list", "topic describe orders"):
        text = cluster.flotilla(*command.split()).lower()
        assert "degraded" in text and "blocked" not in text

    cluster["controller1"].kill()
    assert list(check(cluster, "--timeout", "1s")) == ["controllers_unavailable"]


def test_check_fails_for_a_dead_advertised_port_and_for_swapped_addresses(start_cluster, dead_address):
    cluster = start_cluster(brokers=2)
    restart_brokers(cluster, f"broker1:listeners.kafka.advertised={dead_address}")
    await_no_problem(cluster, "--no-probe")
    assert dead_address in check(cluster)["listener_unreachable"]["message"]
    assert list(check(cluster, "--listener", "typo")) == ["listener_missing"]

    first, second = (broker.address("kafka") for broker in cluster.brokers())
    restart_brokers(cluster, f"broker1:listeners.kafka.advertised={second}",
                    f"broker2:listeners.kafka.advertised={first}")
    await_no_problem(cluster, "--no-probe")
    assert "another broker responds there" in check(cluster)["listener_unreachable"]["message"]


def test_validated_topic_is_a_problem_once_it_has_lost_its_subject(tmp_path):
    with with_registry(TestCluster(tmp_path / "cluster", 1, 1)) as cluster:
        cluster.flotilla("topic", "create", "orders", "--wait", "--config", "flotilla.value.schema.validation=true")
        await_no_problem(cluster)
        registry = registry_of(cluster)
        schema_id = registry.register("orders-value", '"string"')
        cluster.flotilla("produce", "orders", "--value-schema", schema_id, stdin='"tea"\n')
        for query in ("", "?permanent=true"):
            registry.ok("DELETE", "/subjects/orders-value" + query)
            problem = await_problem(cluster, "topic_schema_missing")
        cluster.flotilla(*problem["remedies"][-1]["arguments"][1:])
        await_no_problem(cluster)


@pytest.mark.full
def test_problems_are_counted_on_every_page_of_a_large_cluster(start_cluster):
    cluster = start_cluster(settings=["controllers:broker.session.timeout.ms=30s"])
    cluster.wait_settled()
    cluster["broker1"].pause()  # so that it creates no replicas
    for topic in ("a", "b"):
        done = cluster.run("topic", "create", topic, "--partitions", 5250, "--timeout", "1s")
        assert topic in [row["topic"] for row in cluster.ask("topic", "list")], done.stderr
    cluster["broker1"].kill()
    await_metric(cluster, "partition_unavailable", "critical", 10500)
    listed = [problem for problem in cluster.cluster_status()["problems"] if problem["code"] == "partition_unavailable"]
    assert (len(listed), sum(1 + problem["omitted"] for problem in listed)) == (200, 10500)
