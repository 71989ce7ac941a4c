"""Runs the commands of docs/queues, and with them the programs in examples/queues."""

import fcntl
import os
import re
import subprocess

import pytest
from cluster import ROOT, WITH_PROXY, TestCluster, build_bin

PAGES = sorted(page.name for page in (ROOT / "docs/queues").glob("*.md") if page.name not in ("README.md", "sqs.md"))
STEP = re.compile(r"^```sh\n(.*?)^```\n(?:\n```text\n(.*?)^```)?", re.M | re.S)


@pytest.fixture(scope="module")
def python_bin():
    """Debian's confluent-kafka has no share consumer."""
    requirements, folder = ROOT / "examples/queues/requirements.txt", build_bin().parents[1] / "queue-examples"
    installed = folder / "requirements.txt"
    with folder.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not installed.exists() or installed.read_text() != requirements.read_text():
            subprocess.run(["/usr/bin/python3", "-m", "venv", "--clear", folder], check=True)
            subprocess.run([WITH_PROXY, folder / "bin/pip", "install", "--quiet", "-r", requirements], check=True)
            installed.write_text(requirements.read_text())
    return folder / "bin"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = ["brokers:offsets.topic.num.partitions=1", "brokers:transaction.state.log.num.partitions=1"]
    with TestCluster(tmp_path_factory.mktemp("queues") / "cluster", 1, 1, settings) as started:
        started.wait_settled()
        yield started


def test_no_two_pages_create_the_same_name():
    """A reader follows them all on one cluster."""
    names = []
    for page in (ROOT / "README.md", *(ROOT / "docs/queues").glob("*.md")):
        text = page.read_text()
        names += " ".join(re.findall(r"^flotilla (?:topic|queue) create((?: \w[\w.-]*)+)", text, re.M)).split()
        names += re.findall(r'^sqs CreateQueue .*"QueueName": "([^"]+)"', text, re.M)
    assert len(names) > 10
    assert [name for name in set(names) if names.count(name) > 1] == []


@pytest.mark.parametrize("page", PAGES)
def test_commands_succeed_and_print_what_the_page_shows(cluster, python_bin, page, tmp_path):
    (tmp_path / "examples").symlink_to(ROOT / "examples")
    environment = {
        **os.environ,
        "PATH": f"{python_bin}:{build_bin()}:{os.environ['PATH']}",
        "PYTHONDONTWRITEBYTECODE": "1",
        "FLOTILLA_BOOTSTRAP": cluster.bootstrap,
    }
    steps = STEP.findall((ROOT / "docs/queues" / page).read_text())
    assert any(shown for _, shown in steps)
    for commands, shown in steps:
        done = subprocess.run(
            ["bash", "-e", "-o", "pipefail", "-c", commands],
            cwd=tmp_path, env=environment, text=True, capture_output=True, timeout=300, check=False,
        )
        assert done.returncode == 0, commands + done.stderr
        # The order of lines from different keys and retries depends on timing.
        assert not shown or sorted(done.stdout.splitlines()) == sorted(shown.splitlines()), done.stderr
