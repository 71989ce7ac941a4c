"""Nodes that are restored from volume snapshots or cloned; see docs/operations/restore-snapshots.md."""

import shutil
import subprocess

import pytest
import wire
from cluster import build_bin, eventually, free_ports, local_cluster
from manual.doc_pages import code_blocks
from test_manual import Page

(RECOVER,) = (block for block in code_blocks("docs/operations/restore-snapshots.md", "sh") if "--recover" in block)


def snapshot(node):
    """Copies the data directory at one instant."""
    node.pause()
    shutil.copytree(node.data, node.folder / "snapshot")
    node.resume()


def restart(*nodes):
    for node in nodes:
        node.stop()
        node.start()
        node.wait_ready()


def outdate(cluster, node):
    """Takes a snapshot, and lets the peers see a later start. That is quicker than waiting for it to age."""
    if node.role == "broker":  # An accepted copy gives up the replicas that its own metadata does not know.
        image, topics = node.data / "image", [row["topic"].encode() for row in cluster.ask("topic", "list")]
        eventually("its metadata is on disk", lambda: image.exists() and all(t in image.read_bytes() for t in topics))
    snapshot(node)
    restart(node)
    wait_healthy(cluster)


def restore(node):
    node.kill()
    node.wipe()
    shutil.copytree(node.folder / "snapshot", node.data)


def wait_outdated(node):
    eventually(f"{node.name} knows that it is outdated", lambda: "is an outdated copy" in (node.not_ready() or ""))


def start_outdated(node):
    node.start()
    wait_outdated(node)


def start_and_register(broker):
    """Until it has registered, the status shows what its previous process reported."""
    def registrations():
        return (broker.folder / "log").read_text().count("registered with the controllers")

    before = registrations()
    broker.start()
    eventually(f"{broker.name} has registered", lambda: registrations() > before)


def wait_healthy(cluster):
    cluster.flotilla("cluster", "status", "--check", "--wait", "--timeout", "90s")


def wait_advice(cluster, text):
    eventually(f"the status says: {text}", lambda: text in cluster.run("cluster", "status").stdout)


def create(cluster, topic, brokers):
    cluster.flotilla("topic", "create", topic, "--place", brokers, "--wait")
    write(cluster, topic, "old")


def write(cluster, topic, value):
    cluster.flotilla("produce", topic, stdin=value + "\n")


def read(cluster, topic):
    return cluster.flotilla("consume", topic).split()


def assert_new_record_follows_a_gap(cluster, topic):
    *_, before, newest = map(int, cluster.flotilla("consume", topic, "--format", "%o ").split())
    assert newest - before > 10_000_000


def run_seen_by(witness, node):
    """The latest run of `node` in the file `peers` of `witness`."""
    runs = wire.APIS["Hello"].decode("peers_file", 0, (witness.data / "peers").read_bytes()[16:])["runs"]
    return [r for r in runs if (r["node_id"], r["is_controller"]) == (node.number, node.role == "controller")][-1]


def test_restored_broker_forms_no_majority_with_a_lagging_one(start_cluster):
    cluster = start_cluster(1, 3)
    controller, (first, lagging, restored) = cluster["controller1"], cluster.brokers()
    create(cluster, "orders", "1,2,3")
    snapshot(restored)
    lagging.stop()
    restart(restored)
    write(cluster, "orders", "new")
    restore(restored)
    (restored.data / "notes.txt").write_text("the operator's")
    start_outdated(restored)

    for node in (first, controller, restored):
        node.kill()
    lagging.start()
    start_outdated(restored)
    controller.start()
    wait_advice(cluster, "first start the other brokers of orders-0")
    assert cluster.run("cluster", "status", "--check").returncode == 1
    for command in ("accept", "replace"):
        assert "offline or behind" in cluster.run("broker", command, 3, "--timeout", "3s").stderr
    assert cluster.topic("orders")["partitions"][0]["leader"] is None
    assert len(cluster.replica_folders("broker3")) == 1

    first.start()
    with Page("restore-snapshots", cluster, sections=["One node"]) as page:
        page.run("cluster status", repeats=True)
    cluster.flotilla("broker", "replace", 3, "--wait")
    wait_healthy(cluster)
    assert read(cluster, "orders") == ["old", "new"]
    assert (restored.data / "notes.txt").exists()


def test_last_copy_serves_nothing_until_it_is_accepted(start_cluster):
    cluster = start_cluster(1, 3)
    broker = cluster["broker3"]
    create(cluster, "single", "3")
    create(cluster, "orders", "1,2,3")
    outdate(cluster, broker)
    write(cluster, "orders", "new")
    for _ in range(2):  # An acceptance does not cover a second restore of the same snapshot.
        write(cluster, "single", "lost")
        restore(broker)
        start_outdated(broker)
        assert cluster.run("produce", "single", "--timeout", "1s", stdin="refused\n").returncode != 0
        wait_advice(cluster, "which is needed for single-0")
        assert "Its data is needed for single-0" in cluster.run("broker", "replace", 3).stderr
        assert "the copy was made: single-0." in cluster.flotilla("broker", "accept", 3, "--dry-run")
        assert "the copy was made: single-0." in cluster.flotilla("broker", "accept", 3)
        wait_healthy(cluster)
        assert (read(cluster, "single"), read(cluster, "orders")) == (["old"], ["old", "new"])
    assert "not running with an outdated data directory" in cluster.run("broker", "accept", 3).stderr
    write(cluster, "single", "new")
    assert_new_record_follows_a_gap(cluster, "single")


def test_unmounted_disk_with_the_only_replica_is_given_up_only_with_force(start_cluster):
    cluster = start_cluster(1, 2)
    broker = cluster["broker2"]
    create(cluster, "single", "2")
    broker.stop()
    shutil.copytree(broker.data, broker.folder / "snapshot")
    broker.wipe()
    broker.start()
    wait_advice(cluster, "flotilla broker replace 2 --force")
    for options in ((), ("--dry-run",)):
        refused = cluster.run("broker", "replace", 2, *options)
        assert refused.returncode == 1 and "is needed for single-0" in refused.stderr
    assert "without any replica: single-0" in cluster.flotilla("broker", "replace", 2, "--force")
    wait_advice(cluster, "broker 2 standby running")  # Until then, the current directory has nothing to keep.
    restore(broker)
    start_outdated(broker)
    wait_advice(cluster, "this directory was given up")
    assert "broker accept" not in cluster.run("cluster", "status").stdout


@pytest.mark.ci
def test_accepted_copy_sets_aside_the_replicas_that_were_reassigned_since(start_cluster):
    cluster = start_cluster(1, 3)
    broker = cluster["broker3"]
    for topic in ("single", "grown", "moved", "deleted"):
        create(cluster, topic, "3")
    outdate(cluster, broker)
    for topic, brokers in (("grown", "3,1,2"), ("moved", "1")):
        cluster.flotilla("partition", "reassign", f"{topic}-0", "--brokers", brokers, "--wait")
        write(cluster, topic, "new")
    cluster.flotilla("topic", "delete", "deleted", "--wait")
    restore(broker)
    start_outdated(broker)
    assert "the copy was made: single-0." in cluster.flotilla("broker", "accept", 3)
    assert len(list(broker.data.glob("partitions/*.old"))) == 3
    wait_advice(cluster, "flotilla partition replace grown-0 3")
    cluster.flotilla("partition", "replace", "grown-0", 3, "--wait")
    wait_healthy(cluster)
    assert [read(cluster, topic) for topic in ("single", "grown", "moved")] == [["old"], ["old", "new"], ["old", "new"]]


def test_clone_never_displaces_its_original(start_cluster):
    cluster = start_cluster(1, 1)
    original = cluster["broker1"]
    create(cluster, "single", "1")
    restart(original)  # Its own address is now certainly in the metadata on its disk.
    snapshot(original)
    write(cluster, "single", "new")
    port = free_ports()
    settings = [f"data={original.folder / 'snapshot'}", f"listeners.kafka.bind=127.0.0.1:{port}",
                f"listeners.control.bind=127.0.0.1:{port + 1}", f"http=127.0.0.1:{port + 2}"]
    with subprocess.Popen([*original.command(), *(word for s in settings for word in ("--set", s))],
                          env=original.environment()) as clone:
        try:
            wait_advice(cluster, f"stop the process at 127.0.0.1:{port + 1}")
            restart(cluster["controller1"], original)
            wait_advice(cluster, f"stop the process at 127.0.0.1:{port + 1}")
            assert "runs more than once" in cluster.run("broker", "accept", 1, "--timeout", "3s").stderr
            assert read(cluster, "single") == ["old", "new"]
        finally:
            clone.kill()
    eventually("no problem is left", lambda: cluster.cluster_status()["problems"] == [])


def test_restored_controller_is_recognized_by_restarted_peers_and_replaced(start_cluster):
    cluster = start_cluster(3, 1)
    restored, *others = cluster.nodes.values()
    outdate(cluster, restored)
    create(cluster, "orders", "1")
    restore(restored)
    restart(*others)
    start_outdated(restored)
    wait_advice(cluster, "flotilla controller replace 1")
    assert "outdated copy" in cluster.run("controller", "discover").stdout
    cluster.flotilla("controller", "replace", 1, "--dry-run")
    cluster.flotilla("controller", "replace", 1, "--wait")
    wait_healthy(cluster)
    cluster.flotilla("controller", "verify")


def test_verdict_and_decision_travel_over_tls(tmp_path):
    cluster = local_cluster.Cluster.make(tmp_path / "cluster", 1, 1, free_ports(), (), build_bin(), secure=True)
    broker = cluster["broker1"]
    try:
        cluster.up()
        snapshot(broker)
        for _ in range(2):
            broker.stop()
            start_and_register(broker)
        restore(broker)
        start_outdated(broker)
        subprocess.run(
            [
                cluster.binary("flotilla"),
                "broker",
                "accept",
                "1",
                "--controllers",
                cluster.controller_addresses,
                "--certs",
                cluster.certs / "admin",
            ],
            check=True,
            timeout=90,
        )
        broker.wait_ready()
    finally:
        cluster.down()


def recover(controller, *options):
    words = RECOVER.partition("controller.yaml")[2].split()
    subprocess.run([*controller.command(), *words, *options], env=controller.environment(), check=True, timeout=90)
    controller.start()
    controller.wait_ready()


def test_only_controller_is_accepted_by_a_recovery(start_cluster):
    cluster = start_cluster(1, 1)
    controller = cluster["controller1"]
    outdate(cluster, controller)
    create(cluster, "later", "1")
    restore(controller)
    start_outdated(controller)
    assert "--recover" in cluster.run("cluster", "status", "--timeout", "2s").stderr
    controller.stop()
    recover(controller)
    wait_healthy(cluster)
    assert read(cluster, "later") == ["old"]


def refused_recovery_of_snapshot(controller, *options):
    command = [*controller.command(), "--set", f"data={controller.folder / 'snapshot'}", "--recover", *options]
    result = subprocess.run(command, env=controller.environment(), capture_output=True, text=True, timeout=90)
    assert result.returncode == 1
    return result.stderr


def test_clone_of_a_running_controller_is_not_recovered(start_cluster):
    controller = start_cluster(1, 1)["controller1"]
    snapshot(controller)
    assert f"already running at {controller.address('control')}" in refused_recovery_of_snapshot(controller, "--force")


@pytest.mark.full
def test_refused_recovery_of_a_copy_does_not_outdate_the_original(start_cluster):
    cluster = start_cluster(3, 3)
    controller = cluster["controller1"]
    create(cluster, "orders", "1,2,3")
    stopped = [*reversed(cluster.controllers()), *cluster.brokers()[1:]]
    for node in stopped:
        node.stop()
    shutil.copytree(controller.data, controller.folder / "snapshot")
    assert "only 1 of 3 brokers responded" in refused_recovery_of_snapshot(controller)
    for node in stopped:
        node.start()
    wait_healthy(cluster)


def test_copy_that_started_unnoticed_leaves_when_a_witness_returns(start_cluster):
    cluster = start_cluster(1, 1)
    controller, broker = cluster.nodes.values()
    outdate(cluster, broker)
    controller.stop()
    restore(broker)
    broker.start()
    broker.wait_ready()
    controller.start()
    wait_advice(cluster, "broker 1 neither votes nor serves")
    wait_outdated(broker)


@pytest.mark.full
def test_broker_that_is_younger_than_its_own_run_was_leaves(start_cluster):
    """A test cannot revert a process's memory, so it shows the controller the future of that run instead."""
    cluster = start_cluster(1, 1)
    controller, broker = cluster.nodes.values()
    run = eventually("the controller has stored the run", lambda: run_seen_by(controller, broker))
    del run["is_controller"]
    broker.pause()
    with wire.Connection(controller.address("control")) as connection:
        me = {**run, "age": run["age"] + 600, "role": 2, "version_min": 1, "version_max": 1, "feature_level_max": 99}
        assert connection.ask("Hello", 0, me=me)["error_code"] == 0
    restart(controller)
    broker.resume()
    wait_advice(cluster, "broker 1 neither votes nor serves")


@pytest.mark.parametrize("controllers", [1, pytest.param(3, marks=pytest.mark.full)])
@pytest.mark.ci
def test_all_nodes_return_from_snapshots_of_different_times(start_cluster, controllers):
    cluster = start_cluster(controllers, 3)
    first, *emptied = cluster.controllers()
    create(cluster, "orders", "1,2,3")
    outdate(cluster, first)
    create(cluster, "later", "1,2,3")
    for broker in cluster.brokers():
        write(cluster, "orders", broker.name)
        restart(broker)  # It stores what it has seen of the others.
        wait_healthy(cluster)
        outdate(cluster, broker)
    write(cluster, "orders", "lost")

    for node in cluster.nodes.values():
        node.kill()
        node.wipe()
    for node in (first, *cluster.brokers()):
        restore(node)
    cluster["broker3"].start()
    cluster["broker3"].wait_ready()
    start_outdated(cluster["broker2"])
    start_outdated(cluster["broker1"])
    with Page("restore-snapshots", cluster, sections=["All nodes"]) as page:
        page.replacements["/etc/flotilla/controller.yaml"] = f"{first.config} {'--force' if controllers == 1 else ''}"
        page.replacements["accept 3"] = "accept 2"
        page.run("--recover")
        first.start()
        first.wait_ready()
        add = page.take("controller add")
        for node in emptied:
            node.start()
            member = f"{node.number}@{node.address('control')}"
            cluster.flotilla(*add.replace("2@node2.example:9190", member).split()[1:])
        page.run("broker accept")
        cluster.flotilla("broker", "accept", 1)
        page.run("--check")
    write(cluster, "later", "new")
    assert read(cluster, "orders") == ["old", "broker1", "broker2", "broker3"]
    assert read(cluster, "later") == ["old", "new"]
    write(cluster, "orders", "new")
    assert_new_record_follows_a_gap(cluster, "orders")


@pytest.mark.ci
def test_older_snapshots_that_start_first_do_not_erase_the_newest(start_cluster):
    cluster = start_cluster(1, 3)
    *older, newest = cluster.brokers()
    create(cluster, "orders", "1,2,3")
    wait_healthy(cluster)
    for node in (*cluster.controllers(), *older):
        snapshot(node)
    write(cluster, "orders", "new")
    eventually("the mark ends at offset 2",
               lambda: (newest.data / "commits").read_bytes()[40:48] == (2).to_bytes(8, "big"))
    snapshot(newest)
    for node in cluster.nodes.values():
        node.kill()
    for node in cluster.nodes.values():
        restore(node)
        (node.data / "peers").unlink(missing_ok=True)  # On a slow machine, it would outdate the others.
    for node in (*cluster.controllers(), *older):
        node.start()
    eventually("the older snapshots serve", lambda: read(cluster, "orders") == ["old"], 120)

    newest.start()
    wait_advice(cluster, "flotilla partition recover orders-0 --from 3 --force")
    for _ in range(2):
        newest.stop()
        (newest.data / "commits").unlink()  # as below feature level 6
        start_and_register(newest)
        wait_advice(cluster, "a committed entry of ")
        wait_advice(cluster, "flotilla partition recover orders-0 --from 3 --force")
    assert cluster.run("cluster", "status", "--check").returncode == 1
    cluster.flotilla("partition", "recover", "orders-0", "--from", 3, "--force")
    wait_healthy(cluster)
    assert read(cluster, "orders") == ["old", "new"]


def test_replacement_empties_a_linked_partitions_directory_and_keeps_it(start_cluster):
    cluster = start_cluster(1, 3)
    restored = cluster["broker3"]
    create(cluster, "orders", "1,2,3")
    outdate(cluster, restored)
    restore(restored)
    volume = restored.folder / "volume"
    (restored.data / "partitions").rename(volume)
    (restored.data / "partitions").symlink_to(volume)
    (volume / "lost+found").mkdir()
    old = {path.name for path in volume.iterdir()}
    restored.start()
    wait_advice(cluster, "flotilla broker replace 3")

    cluster.flotilla("broker", "replace", 3, "--wait")
    wait_healthy(cluster)
    new = {path.name for path in volume.iterdir()}
    assert new & old == {"lost+found"} and len(new) == len(old)


def test_controller_names_the_wal_that_a_copy_in_two_passes_left_behind(start_cluster):
    cluster = start_cluster(1, 1)
    controller = cluster["controller1"]
    snapshot(controller)
    create(cluster, "orders", "1")
    controller.stop()
    shutil.copytree(controller.data, controller.folder / "snapshot", dirs_exist_ok=True)
    restore(controller)
    controller.start()
    eventually("it exits", lambda: controller.state() == "exited")
    advice = controller.log_tail(1)
    assert "metadata.db-wal" in advice and "remove only that file" in advice and "metadata.db*" not in advice

    (controller.data / "metadata.db-wal").unlink()
    controller.start()
    wait_healthy(cluster)
    assert read(cluster, "orders") == ["old"]
