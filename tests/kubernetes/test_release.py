"""The life of one release of the chart. Each test leaves three healthy brokers."""

import base64
import contextlib
import json
import re
import ssl
import subprocess
import urllib.request
from pathlib import Path

import pytest
from cluster import eventually
from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from counting_producers import PARTITIONS, TOPIC, Inside, Outside, producing
from hosts import chart
from installation import PATIENCE_SECONDS, is_ready, new_namespace, setting

pytestmark = [pytest.mark.full, pytest.mark.timeout(1800)]
PASSWORD = "a password for this test"


def node_addresses(release):
    return {name: next(each["address"] for each in node["status"]["addresses"] if each["type"] == "InternalIP")
            for name, node in release.items("nodes").items()}


@pytest.fixture(scope="module")
def release(tmp_path_factory):
    with new_namespace("flotilla-test", tmp_path_factory.mktemp("release")) as release:
        release.values |= {
            "broker": {"onePerNode": False, "resources": {"requests": {"cpu": "500m", "memory": "128Mi"}}},
            "external": {"type": "NodePort", "host": "{nodeIP}"},
            "httpApi": {"enabled": True},
            "schemaRegistry": {"enabled": True},
            "podSecurityContext": {"runAsUser": 1000660000, "runAsGroup": 0, "fsGroup": 1000660000},
            "topics": [{"name": TOPIC, "partitions": PARTITIONS}, {"name": "backlog"}, {"name": "outside"}],
            "users": [{"name": "shop", "passwordSecret": {"name": "shop", "key": "password"}}],
            "acls": [{"principal": "shop", "producer": True, "consumer": True, "topics": [TOPIC, "outside"],
                      "groups": ["shop"]}],
        }
        release.kubectl("create", "secret", "generic", "shop", "--from-literal", f"password={PASSWORD}")
        hosts = ",".join(node_addresses(release).values())
        release.follow_manual("cert init", ("init certs", f"init certs --broker-host {hosts}"))
        release.start_client()
        release.await_health()
        yield release


def client_properties(release):
    return {"bootstrap.servers": ",".join({f"{pod['status']['hostIP']}:31090" for pod in release.pods().values()}),
            "security.protocol": "SASL_SSL", "ssl.ca.location": str(release.directory / "certs/ca.pem"),
            "sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "shop", "sasl.password": PASSWORD, "log_level": 0}


def under_load(release, wait_seconds_max=5):
    return producing(release, Inside(release), Outside(client_properties(release)), wait_seconds_max=wait_seconds_max)


def fetch(release, service, port, path, headers, body=None):
    """Through kubectl port-forward, with the certificate verified."""
    with subprocess.Popen(["kubectl", "port-forward", f"service/flotilla-{service}", f":{port}"], text=True,
                          env=release.environment, stdout=subprocess.PIPE) as forward:
        try:
            local_port = re.search(r":(\d+) ->", forward.stdout.readline())[1]
            context = ssl.create_default_context(cafile=release.directory / "certs/ca.pem")
            request = urllib.request.Request(f"https://localhost:{local_port}{path}", body, headers)
            with urllib.request.urlopen(request, context=context, timeout=60) as response:
                return response.read().decode()
        finally:
            forward.terminate()


def test_the_notes_lead_to_a_record_and_the_console(release):
    commands = re.findall(r"^  (.*)", release.run("helm", "get", "notes", "flotilla"), re.MULTILINE)
    assert "port-forward service/flotilla-console 9645" in commands.pop()
    assert "hello\n" in release.shell("\n".join(commands), stdin=f"{PASSWORD}\n")
    assert "<title>" in fetch(release, "console", 9645, "/console/", {})
    token = (release.directory / "certs/metrics-token").read_text()
    assert "metadata_leader" in fetch(release, "console", 9645, "/metrics", {"Authorization": f"Bearer {token}"})


def test_the_schema_registry_serves_a_user(release):
    login = base64.b64encode(f"shop:{PASSWORD}".encode()).decode()
    headers = {"Authorization": f"Basic {login}", "Content-Type": "application/json",
               "Host": f"flotilla-registry.{release.namespace}.svc:8081"}
    assert json.loads(fetch(release, "registry", 8081, "/subjects", headers)) == []
    # Protobuf needs the helper process, which must start under the pod's restrictions.
    schema = {"schemaType": "PROTOBUF", "schema": 'syntax = "proto3"; message Order { int64 id = 1; }'}
    fetch(release, "registry", 8081, "/subjects/outside-value/versions", headers, json.dumps(schema).encode())
    assert "outside-value" in release.flotilla("schema", "list")


def test_the_http_api_lists_only_the_topics_of_its_user(release):
    login = base64.b64encode(f"shop:{PASSWORD}".encode()).decode()
    topics = json.loads(fetch(release, "http", 8082, "/topics", {"Authorization": f"Basic {login}"}))
    assert set(topics) == {TOPIC, "outside"}
    with pytest.raises(OSError, match="401"):
        fetch(release, "http", 8082, "/topics", {})


def test_a_broker_has_its_zone_as_rack_and_its_node_as_machine(release):
    pod, broker = release.pods()["flotilla-broker-2"], release.brokers()[2]
    assert broker["machine"] == pod["spec"]["nodeName"]
    assert (broker["rack"] or None) == pod["metadata"]["labels"].get("topology.kubernetes.io/zone")


def test_a_client_outside_produces_and_consumes_with_tls(release):
    producer = Producer(client_properties(release))
    producer.produce("outside", "through a node port")
    assert producer.flush(120) == 0
    with contextlib.closing(Consumer({**client_properties(release), "group.id": "shop"})) as consumer:
        consumer.assign([TopicPartition("outside", 0, OFFSET_BEGINNING)])
        assert consumer.poll(120).value() == b"through a node port"


def test_rejected_and_unchanged_values_restart_nothing(release):
    before = release.processes()
    for value, message in (("broker.config.memroy=1GiB", "memroy"),
                           ("controller.replicas=1", "controller.replicas cannot change"),
                           ("insecure=true,users=null,acls=null", "insecure cannot change"),
                           ("broker.replicas=2", "has 3 replicas")):
        done = release.try_upgrade("--set", value)
        assert done.returncode != 0 and message in done.stdout + done.stderr
    release.upgrade()
    assert release.processes() == before
    assert [broker["mode"] for broker in release.brokers().values()] == [None] * 3


def test_a_rolling_update_delays_no_write(release):
    before = release.processes()
    release.values["config"] = {"memory": "200MiB"}
    # These try to reconnect at different moments while a stopped broker's pod is removed.
    slower = [Outside(client_properties(release) | {"reconnect.backoff.ms": ms}) for ms in (300, 450, 600)]
    with under_load(release), producing(release, *slower, wait_seconds_max=5):
        release.upgrade()
        release.await_health()
    assert not release.processes() & before


def test_draining_every_node_with_a_backlog_delays_no_write(release):
    nodes = {name: pod["spec"]["nodeName"] for name, pod in release.pods().items() if "broker" in name}
    with under_load(release):
        for pod, node in nodes.items():
            release.kubectl("cordon", node)
            try:
                eventually(f"{pod} is evicted", lambda pod=pod: release.evict(pod), PATIENCE_SECONDS, pause=0.5)
                assert not release.evict(next(other for other in nodes if other != pod))
                release.kubectl("drain", node, "--pod-selector", "app.kubernetes.io/instance=flotilla")
                # This also needs the broker that was evicted before to have its backlog.
                release.kubectl("exec", "client", "--", "sh", "-c",
                                'yes "$(printf %09999d 0)" | head -n 5000 | flotilla produce backlog')
            finally:
                release.kubectl("uncordon", node)
        release.await_health()


def test_growing_and_shrinking_restart_nothing_and_delay_no_write(release):
    def expect(count):
        release.await_health()
        brokers = release.brokers()
        assert list(brokers) == list(range(1, count + 1)) and all(each["replicas"] for each in brokers.values())
        assert before <= release.processes()

    before = release.processes()
    with under_load(release):
        release.follow_manual("broker.replicas=5")
        expect(5)
        claims = release.claims()
        assert release.try_upgrade("--set", "broker.replicas=2").returncode != 0
        expect(5)
        release.upgrade()
        expect(3)
        assert release.claims() == claims
        release.kubectl("delete", "pvc", "data-flotilla-broker-4", "data-flotilla-broker-5")
        release.upgrade("--set", "broker.replicas=5")
        expect(5)
        release.run("helm", "rollback", "flotilla")
        expect(3)


def test_writes_continue_without_a_node_and_an_upgrade_is_refused(release):
    kill, boot = setting("KILL_NODE"), setting("BOOT_NODE")
    spared = release.items("pods")["client"]["spec"]["nodeName"]
    name, node = next((name, pod["spec"]["nodeName"]) for name, pod in release.pods().items()
                      if "broker" in name and pod["spec"]["nodeName"] != spared)
    inside = Inside(release)
    with producing(release, inside, Outside(client_properties(release))):
        release.kubectl("cordon", node)  # or a hook could be scheduled there
        release.run("sh", "-c", kill, "sh", node)
        try:
            acknowledged = len(inside.waits)
            done = release.try_upgrade("--set", "config.log_level=warn")
            assert done.returncode != 0 and "hooks.requireHealthy" in done.stdout + done.stderr
            eventually("all partitions are written", lambda: len(inside.waits) > acknowledged + PARTITIONS, 300)
            assert all(is_ready(pod) for pod in release.pods().values() if pod["spec"]["nodeName"] != node)
            eventually(f"{name} is not ready", lambda: not is_ready(release.pods()[name]), 300, pause=3)
        finally:
            release.run("sh", "-c", boot, "sh", node)
            release.kubectl("uncordon", node)
        release.await_health()


def test_a_lost_volume_of_each_role_is_rebuilt(release):
    claims = release.claims()
    with under_load(release, wait_seconds_max=PATIENCE_SECONDS):
        release.follow_manual("pvc/data-flotilla-broker-2")
        release.follow_manual("pvc/data-flotilla-broker-2", ("broker", "controller"))
        eventually("broker 2 is held", lambda: release.brokers()[2]["state"] == "held", PATIENCE_SECONDS, pause=2)
        assert not release.evict("flotilla-broker-1") and not release.evict("flotilla-controller-1")
        release.follow_manual("broker replace")
        release.await_health()
    assert len(claims - release.claims()) == 2


def test_all_pods_restart_at_once(release):
    with under_load(release, wait_seconds_max=PATIENCE_SECONDS):
        release.kubectl("delete", "pod", *release.pods())
        release.await_health()


def test_a_dev_release_needs_no_secret_and_keeps_its_volumes_when_uninstalled(tmp_path):
    with new_namespace("flotilla-test-dev", tmp_path) as dev:
        dev.values |= {"dev": True, "topics": [{"name": TOPIC}]}
        admin = ("exec", "-i", "deploy/flotilla-admin", "--", "flotilla")
        dev.upgrade("--wait")
        dev.kubectl(*admin, "produce", TOPIC, stdin="kept\n")
        assert "//localhost:9645/" in dev.kubectl("exec", "flotilla-controller-1", "--", "cat",
                                                 "/var/lib/flotilla/data/console-url")
        dev.run("helm", "uninstall", "flotilla", "--wait")
        dev.upgrade("--wait")
        assert dev.kubectl(*admin, "consume", TOPIC, "--timeout", "2m") == "kept\n"


def test_a_parent_chart_whose_pod_needs_a_topic_becomes_ready(tmp_path):
    with new_namespace("flotilla-test-parent", tmp_path) as parent:
        directory = chart.write_parent(tmp_path / "parent", "log")
        (directory / "templates/application.yaml").write_text((Path(__file__).parent / "application.yaml").read_text())
        values = {"log": parent.values | {"dev": True, "topics": [{"name": TOPIC}]}}
        parent.run("helm", "install", "shop", "parent", "--values", "-", "--wait", f"--timeout={PATIENCE_SECONDS}s",
                   stdin=json.dumps(values))
        assert is_ready(parent.items("pods")["application"])
