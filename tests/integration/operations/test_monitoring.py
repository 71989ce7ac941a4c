"""The metrics, and the alert rules and the dashboard of configs/ that use them."""

import json
import re
import subprocess
import time

import pytest
from cluster import ROOT, eventually
from confluent_kafka import Consumer, Producer, TopicPartition
from servers.buckets import FakeStore
from servers.mirrors import fill
from test_cluster_restore import SecureBucketCluster
from test_manual import Page
from web.console_client import http_request, sign_in_link

PROMETHEUS = ROOT / "configs/prometheus"
DASHBOARD = json.loads((ROOT / "configs/grafana/flotilla.json").read_text())
QUERIES = [target["expr"] for panel in DASHBOARD["panels"] for target in panel.get("targets", [])]


def promtool(*words, stdin=None):
    done = subprocess.run(["promtool", *map(str, words)], input=stdin, text=True, capture_output=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def exposition(node):
    def scrape():
        reply = http_request(node.address("http"), "GET", "/metrics")
        return reply.status == 200 and reply.text

    return eventually(f"the metrics of {node.name}", scrape, 120)


def test_topic_metrics_count_what_clients_wrote_and_read(shared_cluster):
    def of_topic():
        metrics = shared_cluster.metrics("broker1")
        return {name.partition("{")[0]: value for name, value in metrics.items() if 'topic="measured"' in name}

    shared_cluster.flotilla("topic", "create", "measured", "--wait")
    eventually("series from 0", lambda: of_topic()["topic_produced_bytes_total"] == 0, 120)
    shared_cluster.flotilla("produce", "measured", stdin=("x" * 100 + "\n") * 50)
    consumer = Consumer({"bootstrap.servers": shared_cluster.bootstrap, "group.id": "unused"})
    consumer.assign([TopicPartition("measured", 0, 0)])
    eventually("the last record", lambda: any(m.offset() == 49 for m in consumer.consume(50, 0.2)), 120)
    consumer.close()
    values = eventually("the fetch", lambda: (v := of_topic())["topic_fetched_bytes_total"] >= 5000 and v, 120)
    assert values["topic_produced_records_total"] >= 50  # more if an overloaded machine made the producer retry
    assert 5000 < values["topic_produced_bytes_total"] < 200 * values["topic_produced_records_total"]
    assert values["topic_size_bytes"] > 5000
    shared_cluster.flotilla("topic", "delete", "measured", "--wait")
    eventually("the series are gone", lambda: not of_topic(), 120)


@pytest.mark.parametrize("role", ["controller", "broker"])
def test_process_reports_its_version_disk_and_resources(shared_cluster, role):
    metrics = eventually("the metrics", lambda: shared_cluster.metrics(f"{role}1"), 120)
    _, version, _, commit = shared_cluster.flotilla("--version").rstrip(")\n").split()
    assert metrics[f'flotilla_build_info{{version="{version}",role="{role}",commit="{commit}"}}'] == 1
    assert 0 < metrics["disk_free_bytes"] <= metrics["disk_total_bytes"]
    assert 0 < metrics["process_resident_memory_bytes"] <= metrics["process_virtual_memory_bytes"]
    assert metrics["process_cpu_seconds_total"] > 0
    assert 1.7e9 < metrics["process_start_time_seconds"] <= time.time()


def test_promtool_accepts_the_configuration_the_rules_and_the_dashboard_queries(tmp_path):
    promtool("check", "config", PROMETHEUS / "prometheus.yaml")
    promtool("test", "rules", PROMETHEUS / "alerts-test.yaml")
    rules = [{"record": f"q{i}", "expr": query.replace("$__rate_interval", "1m")} for i, query in enumerate(QUERIES)]
    (tmp_path / "queries.yaml").write_text(json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}))
    promtool("check", "rules", tmp_path / "queries.yaml")


def use_queues_and_open_a_transaction(cluster):
    cluster.flotilla("topic", "create", "t.later", "--deliver-to", "t", "--wait")
    cluster.flotilla("produce", "t.later", stdin="x\n")
    cluster.flotilla("group", "config", "workers", "--dead-letters=dlq.t", "--set", "share.auto.offset.reset=earliest")
    cluster.flotilla("consume", "t", "--share", "workers", "--follow", "--count", 2)
    producer = Producer(cluster.rdkafka(**cluster.mtls(cluster.admin), **{"transactional.id": "open"}))
    producer.init_transactions(120)
    producer.begin_transaction()
    producer.produce("t", "x")
    assert producer.flush(120) == 0


def mirror_one_topic_and_fail_on_another(cluster, source):
    fill(source, "copied")
    fill(source, "t")
    cluster.flotilla("mirror", "create", "east", source.bootstrap)
    copied, failed = 'mirror_lag_offsets{mirror="east",topic="copied"} 0', 'topic="t",kind="topic_exists"} 1'
    eventually("the copy", lambda: copied in exposition(cluster["broker1"]), 120)
    eventually("the finding", lambda: failed in exposition(cluster["controller1"]), 120)


@pytest.mark.ci
def test_rules_and_dashboard_use_only_metrics_and_labels_that_exist(start_cluster, tmp_path):
    settings = ["broker:offsets.topic.num.partitions=1", "broker:transaction.state.log.num.partitions=1"]
    with FakeStore(tmp_path / "store") as store, \
            SecureBucketCluster(tmp_path / "cluster", store, settings=settings) as cluster:
        cluster.flotilla("topic", "create", "t", "--wait", "--config", "remote.storage.enable=true")
        cluster.flotilla("produce", "t", stdin="x\n")
        cluster.flotilla("group", "reset", "g", "t")
        cluster.run("topic", "create", "t")  # for a series of request_errors_total
        cluster.flotilla("topic", "create", "trimmed", "--wait")
        cluster.flotilla("produce", "trimmed", stdin="x\ny\n")
        cluster.flotilla("group", "reset", "g", "trimmed")
        cluster.flotilla("topic", "trim", "trimmed", "--to", "end", "--yes")
        eventually("the finding", lambda: "\nconsumer_group_findings{" in exposition(cluster["broker1"]), 120)
        eventually("its alert", lambda: "\ncluster_alerts{" in exposition(cluster["controller1"]), 120)
        use_queues_and_open_a_transaction(cluster)
        mirror_one_topic_and_fail_on_another(cluster, start_cluster(settings=settings))
        texts = [exposition(node) for node in cluster.nodes.values()]
    assert 'staged_finished_total{topic="t.later",outcome="expired"} 0' in "".join(texts)
    for text in texts:
        promtool("check", "metrics", stdin=text)
    labels = {"up": {"job", "instance"}}
    for name, pairs in re.findall(r"^(\w+)(?:\{(.*)\})? ", "".join(texts), re.M):
        labels.setdefault(name, {"job", "instance"}).update(re.findall(r'(\w+)="', pairs))
    alerts = re.findall(r"expr: (.*?)\n +(?:for|labels):", (PROMETHEUS / "alerts.yaml").read_text(), re.S)
    variables = [variable["query"] for variable in DASHBOARD["templating"]["list"] if "{" in variable["query"]]
    assert len(alerts) > 10
    # The two sides of `unless` are grouped separately.
    for query in (side for whole in alerts + QUERIES + variables for side in whole.split("unless on")):
        selectors = re.findall(r"(\w+)\{(.*?)\}", query, re.S)
        assert selectors, query
        for name, matchers in selectors:
            grouped = re.findall(r"\w+", " ".join(re.findall(r"by \((.*?)\)", query)))
            assert {*re.findall(r'(\w+)=~?"', matchers), *grouped} <= labels[name], query


def test_console_page_gives_a_working_link(shared_cluster):
    controller = shared_cluster["controller1"]
    with Page("console", shared_cluster) as page:
        page.replacements["/var/lib/flotilla/controller"] = controller.data
        assert page.run("console-url").strip() == sign_in_link(controller)
        shared_cluster.flotilla("cluster", "config", "set", "authorization", "audit")
        page.run("acl add", prelude="exec <<< 'a long password'")
