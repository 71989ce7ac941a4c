"""Follows the changelog's checklist on a secure cluster of the previous release, under load, until it is finalized."""

import contextlib
import json
import os
import subprocess
import threading
import time

import pytest
import release
from access.entrances import Kafka, Outcome
from cluster import HOST, build_bin, eventually
from confluent_kafka import Consumer
from manual.steps import Steps
from servers.http_api import http_api_of, with_http_api
from servers.identity_provider import GroupsCluster, IdentityProvider
from servers.secure_cluster import SteadyProducer
from servers.sqs_clients import sqs_client

pytestmark = [pytest.mark.full, pytest.mark.filterwarnings("ignore::DeprecationWarning:botocore")]

PATIENCE_S = 120
PASSWORD = "the password of the shop"
TOPIC_RESOURCE = 2


class Checklist(Steps):
    """Runs the page's commands with the new programs, as the administrator."""

    def __init__(self, cluster):
        super().__init__("docs/CHANGELOG.md")
        self.cluster = cluster

    def run(self, commands):
        environment = os.environ | {
            "PATH": f"{build_bin()}:{os.environ['PATH']}", "FLOTILLA_CERTS": str(self.cluster.admin),
            "FLOTILLA_CONTROLLERS": self.cluster.controller_addresses}
        done = subprocess.run(["bash", "-euo", "pipefail", "-c", commands], cwd=self.cluster.folder, env=environment,
                              text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        print(commands, done.stdout, sep="\n")
        assert done.returncode == 0
        return done.stdout


class Reader(threading.Thread):
    """Repeats `read`, which returns values, and collects them."""

    def __init__(self, read):
        super().__init__(daemon=True)
        self.read, self.values, self.stopping = read, [], threading.Event()

    def run(self):
        while not self.stopping.is_set():
            self.values += self.read()

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        self.join()
        del self.read


class Queue:
    """An SQS application. It moves to the next broker after an error, as it would behind a load balancer."""

    def __init__(self, cluster, key):
        self.clients = [sqs_client(http_api_of(cluster, node.number, cluster.ssl_context()).url, key["access_key_id"],
                                   key["secret_access_key"], cluster.ca, attempts=1) for node in cluster.brokers()]
        self.sent, self.is_sending = [], True

    def send_and_receive(self):
        sqs, bodies = self.clients[0], []
        try:
            if self.is_sending:
                sqs.send_message(QueueUrl="jobs", MessageBody=str(len(self.sent)))
                self.sent.append(str(len(self.sent)))
            response = sqs.receive_message(QueueUrl="jobs", WaitTimeSeconds=1, MaxNumberOfMessages=10)
            for message in response.get("Messages", []):
                bodies.append(message["Body"])
                sqs.delete_message(QueueUrl="jobs", ReceiptHandle=message["ReceiptHandle"])
        except Exception as error:  # The SDK's errors have no common class.
            print(f"SQS: {error}")
            self.clients.append(self.clients.pop(0))
            time.sleep(0.2)
        return bodies


def run(cluster, line, stdin=None):
    return cluster.flotilla(*line.split(), "--timeout", "100s", stdin=stdin)


def set_up(cluster):
    """Returns the shop's access key."""
    run(cluster, "topic create orders mail reminders --partitions 3 --wait")
    run(cluster, "queue create jobs")
    run(cluster, "user create shop", PASSWORD)
    run(cluster, "acl add shop --producer --consumer --topic orders --group billing")
    run(cluster, "acl add shop --producer --consumer --topic jobs --group jobs.sqs")
    run(cluster, "acl add Group:planners --operation all --topic reminders --topic reminders.later --force")
    run(cluster, "acl add Group:contractors --deny --operation write --topic reminders --force")
    run(cluster, "group config mailers --dead-letters dlq.mail --set share.auto.offset.reset=earliest")
    run(cluster, "produce mail", "undeliverable\n")
    run(cluster, "consume mail --share mailers --follow --count 1 --ack reject")
    assert run(cluster, "consume dlq.mail --follow --count 1") == "undeliverable\n"
    return cluster.ask("user", "key", "create", "shop")


def problems(cluster):
    """The identity provider's certificate is valid for only a day."""
    return {problem["code"] for problem in cluster.cluster_status()["problems"]} - {"certificate_expiring"}


def create_staging_topic(planner):
    topic = {"name": "reminders.later", "num_partitions": 3, "replication_factor": 3,
             "configs": [{"name": "flotilla.deliver.to", "value": "reminders"}]}
    assert planner.call("CreateTopics", 7, timeout_ms=60000, topics=[topic]) == Outcome.SERVED, planner.last_response


def choose_target(planner):
    configs = [{"name": "flotilla.deliver.to", "operation": 0, "value": "reminders"}]
    resources = [{"type": TOPIC_RESOURCE, "name": "reminders.later", "configs": configs}]
    eventually("the planner chooses the target", lambda: planner.call(
        "IncrementalAlterConfigs", 1, resources=resources) == Outcome.SERVED, PATIENCE_S)


def remind(cluster, text):
    run(cluster, "produce reminders.later --delay 1ms", text + "\n")
    eventually("the reminder is delivered", lambda: text in run(cluster, "consume reminders"), PATIENCE_S)


def test_the_checklist_upgrades_a_secure_cluster_under_load(tmp_path):
    with contextlib.ExitStack() as stack:
        provider = stack.enter_context(IdentityProvider(tmp_path))
        cluster = GroupsCluster(tmp_path / "cluster", provider, controllers=3, brokers=3, binaries=release.binaries(),
                                settings=["http_tls=true", "brokers:offsets.topic.num.partitions=3"])
        stack.enter_context(with_http_api(cluster))
        key = set_up(cluster)
        planner = Kafka(cluster, HOST, "reminders.later", "pat", token=provider.token("pat", groups=["planners"]))
        create_staging_topic(planner)
        remind(cluster, "before the upgrade")

        login = cluster.rdkafka(**cluster.sasl("shop", PASSWORD), log_level=0)
        producer = stack.enter_context(SteadyProducer("order", "orders", login))
        consumer = Consumer(login | {"group.id": "billing", "auto.offset.reset": "earliest"})
        stack.callback(consumer.close)
        consumer.subscribe(["orders"])
        billing = stack.enter_context(Reader(lambda: [
            message.value().decode() for message in consumer.consume(100, 0.2) if not message.error()]))
        queue = Queue(cluster, key)
        worker = stack.enter_context(Reader(queue.send_and_receive))

        def wait_until_flowing():
            orders, jobs = len(billing.values), len(worker.values)
            producer.wait_until_flowing()
            eventually("both read", lambda: len(billing.values) > orders and len(worker.values) > jobs, PATIENCE_S)

        stopped_paths = []

        def passes_the_check():
            if "deny_stops_staging" in problems(cluster):
                stopped_paths.append(page.run(list_paths))
                choose_target(planner)
            return cluster.run("cluster", "status", "--check").returncode == 0

        def restart(nodes):
            for node in nodes:
                node.stop()
                node.start()
                eventually("the check passes", passes_the_check, PATIENCE_S, 1)
                page.run(wait)
                wait_until_flowing()

        wait_until_flowing()
        page = stack.enter_context(Checklist(cluster))
        page.run(page.take("cluster backup"))
        assert json.loads(page.run(page.take("acl list")))["principal"] == "Group:contractors"
        check = page.take("--check-config")
        for number in (1, 2, 3):
            page.run(check.replace("/etc/flotilla/controller.yaml", str(cluster[f"controller{number}"].config))
                     .replace("/etc/flotilla/broker.yaml", str(cluster[f"broker{number}"].config)))
        cluster.change(binaries=build_bin())
        wait = page.take("--wait --check").replace("10m", f"{PATIENCE_S}s")
        list_paths = page.take("acl paths")
        restart(cluster.controllers())
        assert "Group:planners" in stopped_paths[0]
        restart(cluster.brokers())
        remind(cluster, "before finalizing")
        page.run(page.take("--dead-letters"))
        page.run(page.take("--finalize"))

        assert cluster.ask("cluster", "upgrade")["feature_level"] == release.NEWEST_LEVEL
        page.run(wait)
        wait_until_flowing()
        remind(cluster, "after finalizing")
        records, queue.is_sending = producer.finish(), False
        eventually("the group has read every record", lambda: set(billing.values) == set(records), PATIENCE_S)
        eventually("every job has run", lambda: set(worker.values) >= set(queue.sent), PATIENCE_S)
        assert sorted(run(cluster, "consume orders").splitlines()) == sorted(records)
        assert run(cluster, "consume dlq.mail") == "undeliverable\n"
        settings = {row["name"]: row["value"] for row in cluster.ask("topic", "config", "dlq.mail")}
        assert settings["retention.ms"] == "-1"
        assert not problems(cluster)
