"""Follows the operations pages on real clusters, with the commands taken from the pages.

A test plays the steps that a page gives in prose, such as stopping a node, and runs the page's `sh`
blocks in between. test_first_steps.py runs the README and the getting-started page.
"""

import ast
import contextlib
import fnmatch
import os
import re
import subprocess
import sys
import threading
import time

import pytest
from cluster import HOST, ROOT, build_bin, eventually, free_ports
from confluent_kafka import Consumer
from manual.doc_pages import run_snippet, write_snippet
from manual.steps import Step, Steps, parse_steps

RECORDS = "".join(f"order {number}\n" for number in range(100))
SETTINGS = ["brokers:offsets.topic.num.partitions=1"]


class Page(Steps):
    """Runs the `sh` blocks of one operations page, and compares their output with what the page shows."""

    def __init__(self, name, cluster, sections=()):
        super().__init__(os.path.normpath(f"docs/operations/{name}.md"), sections)
        self.cluster = cluster
        self.replacements = {f"node{c.number}.example:9190": c.address("control") for c in cluster.controllers()}

    def for_this_cluster(self, step):
        for example, actual in self.replacements.items():
            step = Step(step.commands.replace(example, str(actual)), step.shown.replace(example, str(actual)))
        return step

    def execute(self, script):
        environment = {name: value for name, value in os.environ.items() if not name.startswith("FLOTILLA_")}
        environment["PATH"] = f"{build_bin()}:{environment['PATH']}"
        environment["FLOTILLA_CONTROLLERS"] = self.cluster.controller_addresses
        return subprocess.run(["bash", "-euo", "pipefail", "-c", script], cwd=ROOT, env=environment, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=300, check=False)

    def run(self, phrase, status=0, prelude="", repeats=False):
        """Runs the next block, which must contain the phrase, and returns its output.

        A block that only reads should repeat: it then runs until the cluster has reached the state that is shown."""
        step = self.for_this_cluster(self.next_step(phrase))
        deadline = time.monotonic() + (120 if repeats else 0)
        while True:
            done = self.execute(f"{prelude}\n{step.commands}")
            if (done.returncode == status and step.matches(done.stdout)) or time.monotonic() >= deadline:
                break
            time.sleep(0.5)
        print(step.commands, done.stdout, sep="\n")
        assert done.returncode == status
        step.compare(done.stdout)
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


def opened_by_tests():
    """Yields a pattern of the path, and the sections, of each Page or Steps that a test opens."""
    for path in (ROOT / "tests").rglob("test_*.py"):
        source = path.read_text()
        for call in ast.walk(ast.parse(source if re.search(r"\b(Page|Steps)\(", source) else "")):
            if isinstance(call, ast.Call) and ast.unparse(call.func) in ("Page", "Steps"):
                name = re.sub(r"\{.*?\}", "*", ast.unparse(call.args[0]).removeprefix("f").strip("'"))
                sections = {part.value for keyword in call.keywords for part in ast.walk(keyword)
                            if isinstance(part, ast.Constant)}
                yield name if call.func.id == "Steps" else os.path.normpath(f"docs/operations/{name}.md"), sections


def uncompared_outputs(name, text, opened):
    """A block without a language, or with `text` or `console`, is an output. Commands that no test runs are `bash`."""
    blocks = re.findall(r"^ *```(\w*)\n.*?^ *```$", text, re.M | re.S)
    compared = [step for step in parse_steps(text) if step.shown and any(
        fnmatch.fnmatch(name, pattern) and (not sections or step.section in sections) for pattern, sections in opened)]
    return sum(language in ("", "text", "console") for language in blocks) - len(compared)


def test_every_output_of_a_user_page_is_compared_by_a_test():
    opened = list(opened_by_tests())
    pages = {str(path.relative_to(ROOT)): path.read_text() for path in (ROOT / "docs").rglob("*.md")
             if path.relative_to(ROOT / "docs").parts[0] not in ("reference", "internals", "development")}
    assert [name for name, text in pages.items() if uncompared_outputs(name, text, opened)] == []


def test_an_output_without_commands_or_without_a_test_is_noticed():
    step = "## One\n\n```sh\ndate\n```\n\n```text\nnoon\n```\n"
    assert uncompared_outputs("a.md", step, [("a.md", set())]) == 0
    assert uncompared_outputs("a.md", step, [("b.md", set()), ("a.md", {"Two"})]) == 1
    assert uncompared_outputs("a.md", step.replace("```text", "It prints:\n\n```text"), [("a.md", set())]) == 1


SHOWN = """\
cluster htKB-X0ZRmKZCWL0lNAezw: leader is controller 1, with 2 backups of 584 B
...
ADDRESS            REPLICAS BEHIND STATE
node1.example:9092 1,2,3      18 s healthy
finding group_stuck: ... by member app-rlypGrpHRAWw5EYZ638txg
"""
PRINTED = """\
cluster -_aaaaaaaaaaaaaaaaaaaa: leader is controller 3, with 1 backup of 1.2 KiB

any lines
ADDRESS         REPLICAS         BEHIND STATE
127.0.0.1:14101 12,1,3   at least 2 min healthy
finding group_stuck: no new commit by member app-K78B3gaER1608q-rZyO7FA
"""


def test_an_output_may_differ_in_numbers_ids_addresses_units_and_widths():
    Step("", SHOWN).compare(PRINTED)
    assert not Step("", SHOWN).matches(PRINTED, is_exact=True)
    assert Step("", "lag  2\n").matches("lag 2\n", is_exact=True)
    assert not Step("", "lag 2\n").matches("lag 3\n", is_exact=True)


@pytest.mark.parametrize(("old", "new"), [
    ("healthy", "degraded"), ("group_stuck", "group_stuck_now"), ("backup", "copy"), ("controller 3", "controller -"),
    ("1.2 KiB", "2 min"), ("-_aaaa", ""), (" STATE", ""), (" STATE", " STATE ROLE"), ("BEHIND STATE", "STATE BEHIND"),
    ("healthy\n", "healthy\nanother line\n"), ("cluster -", "a warning\ncluster -"), ("O7FA\n", "O7FA\nthe end\n"),
    ("127.0.0.1:14101 12,1,3   at least 2 min healthy\n", ""), ("new commit", "new\ncommit"),
])
def test_an_output_with_other_words_columns_or_lines_fails(old, new):
    with pytest.raises(AssertionError, match="but the page shows"):
        Step("", SHOWN).compare(PRINTED.replace(old, new))


def test_python_snippet_reads_its_own_record(start_cluster, tmp_path):
    cluster = start_cluster(settings=SETTINGS)
    cluster.flotilla("topic", "create", "orders")
    write_snippet("python", tmp_path / "hello.py", cluster.bootstrap)
    run_snippet([sys.executable, "hello.py"], tmp_path, "hello from Python")


def test_monitoring_page_names_existing_metrics_and_log_lines(start_cluster):
    cluster = start_cluster(1, 2)
    wait_healthy(cluster)
    cluster["broker1"].kill()
    with Page("monitoring", cluster) as page:
        page.run("--check", status=1, repeats=True)
    alerts, logs = (ROOT / page.path).read_text().split("## Alerts")[1].split("## Logs")
    reference = (ROOT / "docs/reference/metrics.md").read_text()
    for metric in re.findall(r"\b[a-z]+(?:_[a-z]+)+\b", alerts):
        assert f"`{metric}`" in reference
    files = [path for top in ("broker", "common", "controller") for path in (ROOT / top).rglob("*.c")]
    sources = "".join(path.read_text() for path in files)
    for cell in re.findall(r"^\| (`.*?) \|", logs, re.M):
        for phrase in re.findall(r"`(.*?)`", cell):
            assert f'"{phrase}' in sources, f"no log line begins with {phrase!r}"


@contextlib.contextmanager
def consuming(cluster, group, records):
    """A member of the group commits five records a second, and hangs after the given number."""
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": group, "client.id": f"{group}-1",
                         "auto.offset.reset": "earliest", "enable.auto.commit": False, "max.poll.interval.ms": 900_000})
    consumer.subscribe(["orders"])
    is_done = threading.Event()

    def read(left):
        while left and not is_done.wait(0.2):
            if (record := consumer.poll(0)) is not None and not record.error():
                consumer.commit(record, asynchronous=False)
                left -= 1

    thread = threading.Thread(target=read, args=[records])
    thread.start()
    try:
        yield
    finally:
        is_done.set()
        thread.join()
        consumer.close()


def test_a_slow_and_a_stuck_group_are_found_and_reset(start_cluster):
    cluster = start_cluster(settings=SETTINGS)
    create_orders(cluster)
    cluster.flotilla("produce", "orders", stdin=30 * RECORDS)
    for group in ("billing", "mailer"):
        cluster.flotilla("group", "config", group, "--lag-limit", "4s")
    with Page("troubleshooting", cluster) as page, consuming(cluster, "mailer", 1):
        with consuming(cluster, "billing", 3000):
            page.run("cluster status", repeats=True)
            page.run("describe billing", repeats=True)
        assert "1 setting changed" in page.run("--lag-limit")
        page.run("describe mailer", repeats=True)
        page.run("group reset")
        page.run("cluster connections", repeats=True)
        assert "writer" in page.run("topic describe")
        page.run("cluster events", repeats=True)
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
        page.run("cluster status", repeats=True)
        page.run("cluster disk", repeats=True)
        page.left.append(page.left.pop(0))  # The reader frees space before the last step.
        page.run("partition reassign")
        page.run("retention.ms")
        page.run("topic delete")
        cluster["broker3"].stop()
        cluster.change(settings=["broker3:low_disk=1MiB"])
        cluster["broker3"].start()
        page.run("--wait --check")
    assert brokers_of_orders(cluster) == {1, 2, 4}
    assert cluster.flotilla("consume", "orders") == RECORDS


def test_broker_with_a_new_disk_is_rebuilt(start_cluster):
    cluster = start_cluster(1, 3)
    create_orders(cluster)
    lose_disks(cluster["broker3"])
    cluster["broker3"].start()
    wait_for_broker_state(cluster, 3, "held")
    with Page("replace-broker", cluster) as page:
        page.run("cluster status", repeats=True)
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
        page.run("cluster status", repeats=True)
        assert "--force" in cluster.run("partition", "recover", "orders-0", "--from", 2).stderr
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
            "quota", "set", "--for-user", node.name, "producer_byte_rate=1MiB"), 120)  # noqa: B023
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
        second.start()
        eventually("the status names it", lambda: "controller_data_lost" in cluster.flotilla("cluster", "status"), 120)
        page.run("--replaces 2")
        wait_healthy(cluster)

        lose_disks(second, third)
        page.run("controller discover", repeats=True)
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


@pytest.mark.full
def test_controllers_and_then_partitions_are_recovered_after_losing_two_of_three_machines(start_cluster):
    cluster = start_cluster(3, 3, settings=SETTINGS)
    cluster.flotilla("topic", "create", "orders", "--config", "min.insync.replicas=3", "--wait")
    wait_healthy(cluster)
    cluster.flotilla("produce", "orders", stdin=RECORDS)
    survivor, *lost_controllers = cluster.controllers()
    lost_brokers = [cluster["broker2"], cluster["broker3"]]
    lose_disks(*lost_controllers, *lost_brokers)
    survivor.stop()
    subprocess.run([build_bin() / "flotilla-controller", "--config", survivor.config, "--recover", "--force"],
                   check=True)
    for node in (survivor, *lost_controllers, *lost_brokers):
        node.start()
    survivor.wait_ready()
    for node in lost_controllers:
        cluster.flotilla("controller", "add", f"{node.number}@{node.address('control')}", "--wait")
    eventually("the status suggests a recovery",
               lambda: "partition recover orders-0 --from 1" in cluster.flotilla("cluster", "status"), seconds=120)
    cluster.flotilla("partition", "recover", "orders-0", "--from", 1, "--force")
    eventually("a new leader", lambda: cluster.topic("orders")["partitions"][0]["leader"] == 1, seconds=120)
    for node in lost_brokers:
        cluster.flotilla("broker", "replace", node.number)
    assert_healthy_with_all_records(cluster)
