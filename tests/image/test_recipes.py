"""Runs the recipes of docs/test-your-application.md on Docker, with the image `flotilla`. tests/compose starts it."""

import json
import os
import shlex
import shutil
import subprocess
import sys

import pytest
import yaml
from cluster import ROOT, eventually
from manual.doc_pages import code_blocks

NAME = f"flotilla-test-{os.getpid()}"
COMPOSE, GITHUB = code_blocks("docs/test-your-application.md", "yaml")
LIST_QUEUES = ["-H", "Content-Type: application/x-amz-json-1.0", "-H", "X-Amz-Target: AmazonSQS.ListQueues", "-d", "{}"]
CURL = ["curl", "-fsS", "--noproxy", "*"]


def run(*words, stdin=None):
    return subprocess.run(words, input=stdin, stdout=subprocess.PIPE, text=True, check=True, timeout=300).stdout.strip()


def wait_healthy(container):
    eventually("the container is healthy",
               lambda: run("docker", "inspect", "-f", "{{.State.Health.Status}}", container) == "healthy", 120, 0.5)


def assert_all_sides_exchange_records(container, network, on_host):
    """Each side writes one record, and then reads all three as a consumer group of its own."""
    inside = ["docker", "exec", "-i", container, "flotilla"]
    beside = ["docker", "run", "--rm", "-i", "--network", network, "-e", "FLOTILLA_BOOTSTRAP=flotilla:9092",
              "flotilla", "flotilla"]
    run("kcat", "-b", on_host, "-P", "-t", "orders", "-X", "message.timeout.ms=60000", stdin="host\n")
    run(*inside, "produce", "orders", stdin="inside\n")
    run(*beside, "produce", "orders", stdin="beside\n")
    consume = ["consume", "orders", "--from", "beginning", "-n", "3"]
    for read in (run("kcat", "-b", on_host, "-G", "host", "-o", "beginning", "-c", "3", "-q", "orders"),
                 run(*inside, *consume), run(*inside, *consume, "-b", "localhost:9092"), run(*beside, *consume)):
        assert sorted(read.split()) == ["beside", "host", "inside"]
    for side in (inside, beside):
        run(*side, "cluster", "status", "--check", "--wait")
    assert "orders" in run(*beside, "group", "describe", "host")
    run(*beside, "schema", "list")


@pytest.fixture
def compose(tmp_path):
    (tmp_path / "compose.yml").write_text(COMPOSE)
    shutil.copy(ROOT / "examples/testing/init.sh", tmp_path)
    command = ["docker", "compose", "-p", NAME, "-f", str(tmp_path / "compose.yml")]
    yield command
    subprocess.run([*command, "logs"], check=False)
    run(*command, "down", "-v")


@pytest.fixture
def network():
    run("docker", "network", "create", NAME)
    yield NAME
    subprocess.run(["docker", "rm", "-fv", NAME], check=False)
    run("docker", "network", "rm", NAME)


def test_compose_serves_the_host_another_container_and_its_own(compose):
    run(*compose, "up", "--wait")
    container = run(*compose, "ps", "-q")
    assert_all_sides_exchange_records(container, f"{NAME}_default", "127.0.0.1:19092")
    beside = ["docker", "run", "--rm", "--network", f"{NAME}_default", "flotilla"]
    for side, host in (([], "127.0.0.1"), (beside, "flotilla"), (["docker", "exec", container], "localhost")):
        urls = json.loads(run(*side, *CURL, *LIST_QUEUES, f"http://{host}:8082"))["QueueUrls"]
        assert urls == [f"http://{host}:8082/000000000000/thumbnails"]
    assert run(*beside, *CURL, "http://flotilla:8081/subjects") == "[]"

    run(*compose, "stop", "--timeout", "120")
    assert run("docker", "inspect", "-f", "{{.State.ExitCode}}", container) == "0"
    run(*compose, "up", "--wait")
    assert "--init is skipped" in run(*compose, "logs")
    assert len(run("kcat", "-b", "127.0.0.1:19092", "-C", "-t", "orders", "-e", "-q").split()) == 3


def test_compose_fails_with_the_init_script(compose, tmp_path):
    (tmp_path / "init.sh").write_text("flotilla topic create orders --partitions none\n")
    assert subprocess.run([*compose, "up", "--wait"], check=False).returncode != 0
    assert "the command of --init exited with status 2" in run(*compose, "logs")


def test_the_ci_service_serves_steps_on_the_host_and_in_a_container(network):
    """GitHub's runner creates a network, starts the service under its name there, and waits until it is healthy."""
    service = yaml.safe_load(GITHUB)["services"]["flotilla"]
    run("docker", "run", "-d", "--name", NAME, "--network", network, "--network-alias", "flotilla",
        *(f"--publish=127.0.0.1:{ports}" for ports in service["ports"]), *shlex.split(service["options"]),
        *(f"--env={name}={value}" for name, value in service["env"].items()),
        service["image"].removeprefix("REGISTRY/"))
    wait_healthy(NAME)
    assert json.loads(run(*CURL, "http://localhost:8082/topics")) == ["orders"]
    assert_all_sides_exchange_records(NAME, network, "localhost:9092")


def test_the_testcontainers_fixture_works():
    # The fixture removes its container itself, so the reaper's image need not be pulled.
    subprocess.run([sys.executable, "-B", "-m", "pytest", "-p", "no:cacheprovider",
                    ROOT / "examples/testing/test_with_testcontainers.py"],
                   env={**os.environ, "TESTCONTAINERS_RYUK_DISABLED": "true"}, check=True, timeout=300)


def test_the_java_container_class_works(tmp_path):
    shutil.copytree(ROOT / "examples/testing/java", tmp_path / "java")
    # The startup checks would pull an image too, and so would the search for the host from inside a container.
    without_pulls = {"TESTCONTAINERS_RYUK_DISABLED": "true", "TESTCONTAINERS_CHECKS_DISABLE": "true",
                     "TESTCONTAINERS_HOST_OVERRIDE": "127.0.0.1"}
    subprocess.run(["mvn", "--batch-mode", "--quiet", "test"], cwd=tmp_path / "java",
                   env=os.environ | without_pulls, check=True, timeout=900)
    assert "Tests run: 1, Failures: 0, Errors: 0, Skipped: 0" in (
        tmp_path / "java/target/surefire-reports/OrdersTest.txt").read_text()


def test_a_jobs_kafka_variables_do_not_stop_the_service(network):
    run("docker", "run", "-d", "--name", NAME, "--network", network, "--env=KAFKA_SECURITY_PROTOCOL=PLAINTEXT",
        "--env=FLOTILLA_DEV_INIT=true", "--health-cmd=flotilla-ready", "--health-interval=1s", "flotilla")
    wait_healthy(NAME)


def test_the_last_stage_works_with_the_modes_of_any_checkout(tmp_path):
    """The programs come from the image `flotilla`, so nothing is compiled."""
    last_stage = "FROM" + (ROOT / "Dockerfile").read_text().rpartition("\nFROM")[2]
    (tmp_path / "Dockerfile").write_text(
        "FROM flotilla AS build\nUSER root\n"
        "RUN mkdir -p /out/usr/local && cp -r /usr/local/bin /out/usr/local && touch /out/packages\n" + last_stage)
    shutil.copytree(ROOT / "configs", tmp_path / "configs")
    for path in (tmp_path / "configs").rglob("*"):
        path.chmod(0o700 if path.is_dir() else 0o600)
    run("docker", "build", "-q", "-t", NAME, str(tmp_path))
    try:
        check = "diff -r /etc/flotilla /usr/share/flotilla/etc && sh -n /usr/local/bin/flotilla-start && flotilla-ready"
        assert "is starting" in run("docker", "run", "--rm", "--network", "none", NAME, "sh", "-c",
                                    f"test -x /usr/local/bin/flotilla-start && {check}; true")
    finally:
        run("docker", "rmi", NAME)


def test_a_brokers_volume_without_its_configuration_does_not_become_an_open_cluster(network):
    settings = [f"--env=FLOTILLA_LISTENERS__{name}__ADVERTISED={NAME}:{port}"
                for name, port in (("INTERNAL", 9092), ("CONTROL", 9093), ("EXTERNAL", 19092))]
    run("docker", "run", "-d", "--name", NAME, "--network", network, "--env=FLOTILLA_INSECURE=true", *settings,
        "flotilla")
    eventually("the broker writes to its volume", lambda: run("docker", "exec", NAME, "ls"), 120, 0.5)
    assert run("docker", "exec", NAME, "cat", "/proc/1/comm") == "flotilla-broker"
    run("docker", "stop", NAME)
    done = subprocess.run(["docker", "run", "--rm", "--network", "none", "--volumes-from", NAME, "flotilla"],
                          capture_output=True, text=True, check=False, timeout=300)
    assert done.returncode == 2
    assert "because the volume contains" in done.stderr
