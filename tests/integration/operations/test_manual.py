"""Follows the operations pages on real clusters, with the commands taken from the pages.

A test plays the steps that a page gives in prose, such as stopping a node, and runs the page's `sh`
blocks in between. test_first_steps.py runs the README and the getting-started page.
"""

import os
import re
import subprocess
import sys

import pytest
from cluster import HOST, ROOT, build_bin, eventually, free_ports
from manual.doc_pages import code_blocks, run_snippet, write_snippet

RECORDS = "".join(f"order {number}\n" for number in range(100))
SETTINGS = ["brokers:offsets.topic.num.partitions=1"]


class Page:
    """The `sh` blocks of one operations page. Leaving the context fails if one of them has not run."""

    def __init__(self, name, cluster):
        self.path = os.path.normpath(f"docs/operations/{name}.md")
        self.blocks = code_blocks(self.path, "sh")
        self.cluster = cluster
        self.replacements = {f"node{c.number}.example:9190": c.address("control") for c in cluster.controllers()}

    def __enter__(self):
        return self

    def __exit__(self, error_type, *_):
        assert error_type or not self.blocks, f"{self.path} has commands that no test runs: {self.blocks}"

    def take(self, phrase):
        block = self.blocks.pop(0)
        assert phrase in block, f"the next block of {self.path} does not contain {phrase!r}:\n{block}"
        return block

    def run(self, phrase, status=0, prelude=""):
        """Runs the next block, which must contain the phrase, and returns its output."""
        script = self.take(phrase)
        for example, actual in self.replacements.items():
            script = script.replace(example, str(actual))
        environment = {name: value for name, value in os.environ.items() if not name.startswith("FLOTILLA_")}
        environment["PATH"] = f"{build_bin()}:{environment['PATH']}"
        environment["FLOTILLA_CONTROLLERS"] = self.cluster.controller_addresses
        done = subprocess.run(["bash", "-euo", "pipefail", "-c", f"{prelude}\n{script}"], cwd=ROOT, env=environment,
                              text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=300, check=False)
        print(script, done.stdout, sep="\n")
        assert done.returncode == status
        return done.stdout


def create_orders(cluster):
    first_brokers = ",".join(str(node.number) for node in cluster.brokers()[:3])
    cluster.flotilla("topic", "create", "orders", "--place", first_brokers, "--wait")
    cluster.flotilla("produce", "orders", stdin=RECORDS)


def wait_healthy(cluster):
    eventually("a healthy cluster", lambda: cluster.run("cluster", "status", "--check").returncode == 0, seconds=120)


def assert_healthy_with_all_records(cluster):
    wait_healthy(cluster)
    assert cluster.flotilla("consume", "orders") == RECORDS


def wait_for_broker_state(cluster, node_id, state):
    eventually(f"broker {node_id} is {state}", lambda: any(
        (broker["node_id"], broker["state"]) == (node_id, state) for broker in cluster.ask("broker", "list")
    ), seconds=120)


def lose_disks(*nodes):
    for node in nodes:
        node.kill()
    for node in nodes:
        node.wipe()


def brokers_of_orders(cluster):
    return {replica["broker"] for replica in cluster.topic("orders")["partitions"][0]["replicas"]}


def test_every_operations_page_is_followed_by_a_test():
    pages = {page.stem for page in (ROOT / "docs/operations").glob("*.md")}
    tests = "".join(path.read_text() for path in (ROOT / "tests").rglob("test_*.py"))
    followed = set(re.findall(r'\b(?:Security)?Page\("([\w-]+)"', tests))
    followed |= set(re.findall(r'code_blocks\("docs/operations/([\w-]+)\.md", "sh"\)', tests))
    followed |= set(re.findall(r'operations/([\w-]+)\.md', (ROOT / "tests/kubernetes/installation.py").read_text()))
    # tests/packages and tests/upgrade follow the steps of these pages, not their text.
    assert pages - followed == {"install", "upgrades"}


def test_python_snippet_reads_its_own_record(start_cluster, tmp_path):
    cluster = start_cluster(settings=SETTINGS)
    cluster.flotilla("topic", "create", "orders")
    write_snippet("python", tmp_path / "hello.py", cluster.bootstrap)
    run_snippet([sys.executable, "hello.py"], tmp_path, "hello from Python")


def test_monitoring_page_names_existing_metrics_and_log_lines(start_cluster):
    cluster = start_cluster()
    wait_healthy(cluster)
    with Page("monitoring", cluster) as page:
        page.run("--check")
    alerts, logs = (ROOT / page.path).read_text().split("## Alerts")[1].split("## Logs")
    reference = (ROOT / "docs/reference/metrics.md").read_text()
    for metric in re.findall(r"\b[a-z]+(?:_[a-z]+)+\b", alerts):
        assert f"`{metric}`" in reference
    files = [path for top in ("broker", "common", "controller") for path in (ROOT / top).rglob("*.c")]
    sources = "".join(path.read_text() for path in files)
    for cell in re.findall(r"^\| (`.*?) \|", logs, re.M):
        for phrase in re.findall(r"`(.*?)`", cell):
            assert f'"{phrase}' in sources, f"no log line begins with {phrase!r}"


def test_lagging_group_is_found_and_reset(start_cluster):
    cluster = start_cluster(settings=SETTINGS)
    create_orders(cluster)
    cluster.flotilla("group", "reset", "audit", "orders", "--to", "-5")
    cluster.flotilla("group", "reset", "billing", "orders", "--to", "beginning")
    with Page("troubleshooting", cluster) as page:
        assert "The cluster is" in page.run("cluster status")
        assert "lag 100" in page.run("group describe")
        assert "1 setting changed" in page.run("--lag-limit")
        page.run("group reset")
        assert "orders" in page.run("cluster connections")
        assert "writer" in page.run("topic describe")
        eventually("the reset's event", lambda: "group billing" in cluster.flotilla("cluster", "events"))
        assert "group billing" in page.run("cluster events")
    assert cluster.ask("group", "describe", "billing")["lag"] == 0


@pytest.mark.full
def test_rolling_restart_restarts_every_node(start_cluster):
    cluster = start_cluster(3, 3)
    create_orders(cluster)
    processes = {node.process() for node in cluster.nodes.values()}
    with Page("rolling-restart", cluster) as page:
        (restart,) = re.findall(r"`(restart\(\) .*flotilla-data/quickstart.*)`", (ROOT / page.path).read_text())
        page.run("restart", prelude=restart.replace("flotilla-data/quickstart", str(cluster.folder)))
        page.run("partition elect")
    assert not processes & {node.process() for node in cluster.nodes.values()}
    assert_healthy_with_all_records(cluster)


@pytest.mark.full
def test_topics_shrink_and_move_off_a_full_broker(start_cluster):
    cluster = start_cluster(1, 4)
    create_orders(cluster)
    cluster.flotilla("topic", "create", "old-events", "--place", "1,2,3", "--wait")
    cluster["broker3"].stop()
    cluster.change(settings=["broker3:low_disk=1024TiB"])
    cluster["broker3"].start()
    wait_for_broker_state(cluster, 3, "disk full")
    with Page("disk-full", cluster) as page:
        page.replacements["/var/lib/flotilla/broker"] = cluster["broker3"].data
        page.run("broker list")
        topic_id = cluster.topic("orders")["topic_id"]
        output = page.run("du -sh")
        assert f"partitions/{topic_id}-0-" in output and f"{topic_id} orders" in output
        page.run("retention.ms")
        page.run("topic delete")
        page.run("partition reassign")
    assert brokers_of_orders(cluster) == {1, 2, 4}
    assert cluster.flotilla("consume", "orders") == RECORDS


def test_broker_with_a_new_disk_is_rebuilt(start_cluster):
    cluster = start_cluster(1, 3)
    create_orders(cluster)
    lose_disks(cluster["broker3"])
    cluster["broker3"].start()
    wait_for_broker_state(cluster, 3, "held")
    with Page("replace-broker", cluster) as page:
        page.run("broker list")
        page.run("broker replace")
        wait_healthy(cluster)
        page.run("partition replace")
    assert_healthy_with_all_records(cluster)


@pytest.mark.full
def test_partition_is_recovered_from_its_only_survivor(start_cluster):
    cluster = start_cluster(1, 3, settings=SETTINGS)
    cluster.flotilla("topic", "create", "orders", "--config", "min.insync.replicas=3", "--wait")
    cluster.flotilla("group", "reset", "billing", "orders")
    wait_healthy(cluster)
    cluster.flotilla("produce", "orders", stdin=RECORDS)  # every replica has them, so none may be lost
    lose_disks(cluster["broker1"], cluster["broker3"])
    for node_id in (1, 3):
        cluster[f"broker{node_id}"].start()
    for node_id in (1, 3):
        wait_for_broker_state(cluster, node_id, "held")
    eventually("the status suggests a recovery", lambda: all(
        f"recover {name}-0 --from 2" in cluster.topic(name)["partitions"][0]["blocked_by"]
        for name in ("orders", "__consumer_offsets")
    ), seconds=120)
    with Page("recover-partition", cluster) as page:
        page.run("cluster status")
        assert "--force" in page.run("partition recover", status=1)
        page.run("--force")
        eventually("a new leader", lambda: cluster.topic("orders")["partitions"][0]["leader"] == 2, seconds=120)
        assert "__consumer_offsets-0" in page.run("xargs")
        page.run("broker replace")
    assert brokers_of_orders(cluster) == {1, 2, 3}
    assert_healthy_with_all_records(cluster)


@pytest.mark.full
def test_a_controller_moves_to_another_address_without_costing_the_quorum(start_cluster):
    cluster = start_cluster(3, 1)
    create_orders(cluster)
    first, second, moved = cluster.controllers()
    new_address, old_port = f"{HOST}:{free_ports(1)}", moved.port
    with Page("move-controller", cluster) as page:
        page.replacements["node4.example:9190"] = new_address
        moved.stop()
        moved.wipe()
        moved.port = lambda listener: int(new_address.split(":")[1]) if listener == "control" else old_port(listener)
        moved.start()  # every start writes the node's configuration, with the new list
        page.run("--replaces 3")
    for node in (first, second, cluster["broker1"]):
        wait_healthy(cluster)
        node.stop()
        eventually("the metadata can change", lambda: cluster.flotilla(
            "acl", "add", node.name, "--cluster", "--operation", "describe"), 120)  # noqa: B023
        node.start()
    assert_healthy_with_all_records(cluster)


@pytest.mark.full
def test_controllers_are_recovered_after_losing_one_and_then_two_disks(start_cluster):
    cluster = start_cluster(3, 1)
    create_orders(cluster)
    survivor, second, third = cluster.controllers()
    with Page("recover-controllers", cluster) as page:
        page.replacements["/etc/flotilla/controller.yaml"] = survivor.config
        lose_disks(second)
        page.run("controller discover")
        second.start()
        page.run("--replaces 2")
        wait_healthy(cluster)

        lose_disks(second, third)
        survivor.stop()
        page.run("--recover")
        survivor.start()
        survivor.wait_ready()
        second.start()
        third.start()
        page.run("controller add 3")
    assert [controller["role"] for controller in cluster.ask("controller", "list")] == ["voter"] * 3
    assert_healthy_with_all_records(cluster)
    cluster.flotilla("topic", "create", "after-recovery")
