"""Clusters of the release's programs and this build's, under a producer and a consumer group."""

import contextlib
import subprocess
import threading

import pytest
import release
import workload
from cluster import TestCluster, build_bin, eventually
from wire import Connection

pytestmark = pytest.mark.full

TOPIC, PARTITIONS, GROUP = "events", 3, "readers"
PATIENCE_S = 120


@pytest.fixture(scope="module")
def old():
    return release.binaries()


@pytest.fixture(scope="module")
def new():
    return build_bin()


class Traffic:
    """An idempotent producer that writes 0, 1, 2, ... and a consumer group of two members. All are kcat."""

    def __init__(self, cluster, directory):
        self.sent = 0
        self.stopping = threading.Event()
        self.outputs = [directory / f"consumer{i}.out" for i in (1, 2)]
        self.producer_errors = directory / "producer.err"
        kcat = ["kcat", "-E", "-b", cluster.bootstrap, "-X", "reconnect.backoff.max.ms=500"]
        consume = [*kcat, "-q", "-u", "-X", "auto.offset.reset=earliest", "-X", "auto.commit.interval.ms=500"]
        produce = [*kcat, "-P", "-K:", "-t", TOPIC, "-X", "enable.idempotence=true"]
        with contextlib.ExitStack() as files:
            self.consumers = [
                subprocess.Popen([*consume, "-G", GROUP, TOPIC], stdout=files.enter_context(path.open("w")))
                for path in self.outputs
            ]
            errors = files.enter_context(self.producer_errors.open("w"))
            self.producer = subprocess.Popen(produce, stdin=subprocess.PIPE, stderr=errors, text=True)
        self.feeder = threading.Thread(target=self._feed)
        self.feeder.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stopping.set()
        for process in (self.producer, *self.consumers):
            process.kill()
            process.wait()
        self.feeder.join()

    def _feed(self):
        with contextlib.suppress(BrokenPipeError), self.producer.stdin as lines:
            while not self.stopping.wait(0.02):
                lines.write("".join(f"{n}:{n}\n" for n in range(self.sent, self.sent + 10)))
                lines.flush()
                self.sent += 10

    def consumed(self):
        return {int(line) for path in self.outputs for line in path.read_text().split("\n")[:-1]}

    def wait_until_flowing(self):
        """Waits until the group has read everything so far, and some records that are not even sent yet."""
        wanted = set(range(self.sent + 30))
        eventually("the group reads new records", lambda: wanted <= self.consumed(), PATIENCE_S)

    def finish(self):
        """Stops producing, and checks that every record was acknowledged and consumed."""
        self.stopping.set()
        self.feeder.join()
        assert self.producer.wait(PATIENCE_S) == 0, self.producer_errors.read_text()
        assert "Delivery failed" not in self.producer_errors.read_text()
        eventually("the group reads every record", lambda: self.consumed() == set(range(self.sent)), PATIENCE_S)


def restart(cluster, node, binaries):
    """Restarts one node with other programs. The flotilla command stays that of this build."""
    node.stop()
    cluster.change(binaries=binaries)
    node.start()
    cluster.change(binaries=build_bin())


def assert_controllers_agree(cluster):
    def status(controller):
        with Connection(controller.address("control")) as connection:
            return connection.ask("ClusterStatus", 0, topics=[])

    def at_one_index():
        statuses = [status(controller) for controller in cluster.controllers()]
        return len({s["applied_index"] for s in statuses}) == 1 and statuses

    statuses = eventually("all controllers have applied the same entries", at_one_index, PATIENCE_S)
    assert len({s["state_hash"] for s in statuses}) == 1


def roll(cluster, traffic, nodes, binaries):
    for node in nodes:
        restart(cluster, node, binaries)
        node.wait_ready(PATIENCE_S)
        cluster.wait_settled(PATIENCE_S)
        traffic.wait_until_flowing()
        assert_controllers_agree(cluster)


def assert_finalize_is_rejected(cluster, reason):
    def rejected():
        done = cluster.run("cluster", "upgrade", "--finalize")
        assert done.returncode != 0, done.stdout
        return done.returncode == 1 and reason in done.stderr

    eventually(f"--finalize says '{reason}'", rejected, PATIENCE_S)
    status = cluster.ask("cluster", "upgrade")
    assert (status["feature_level"], status["can_finalize"]) == (1, False)


def finalize(cluster):
    eventually("every process supports level 2", lambda: cluster.ask("cluster", "upgrade")["can_finalize"], PATIENCE_S)
    status = eventually("finalized", lambda: cluster.ask("cluster", "upgrade", "--finalize"), PATIENCE_S)
    assert status["feature_level"] == 2


def change_metadata(cluster, topic):
    """Makes the programs that run now write each kind of data that the next ones must read."""
    cluster.flotilla("topic", "create", topic, "--config", "cleanup.policy=compact", "--wait", "--timeout", "100s")
    cluster.flotilla("topic", "grow", topic, 2, "--wait", "--timeout", "100s")
    cluster.flotilla("topic", "config", topic, "--set", "retention.bytes=1000000000")
    cluster.flotilla("produce", topic, "--key", ":", "--timeout", "100s", stdin=f"key:{topic}\n")
    cluster.flotilla("partition", "replace", f"{TOPIC}-0", 2, "--wait", "--timeout", "100s")
    workload.commit(cluster, workload.join_consumer_protocol(cluster, topic, topic), topic, [1, 0])


def assert_metadata_kept(cluster, topics):
    for topic in topics:
        assert cluster.flotilla("consume", topic, "--timeout", "100s") == f"{topic}\n"
        group = cluster.ask("group", "describe", topic, "--timeout", "100s")
        assert (group["state"], len(group["members"])) == ("Stable", 1)


def assert_log_has_each_record_once_and_in_order(cluster, count):
    partitions = [
        [int(line) for line in cluster.flotilla("consume", TOPIC, "--partition", p, "--timeout", "100s").split()]
        for p in range(PARTITIONS)
    ]
    assert all(values == sorted(values) for values in partitions)
    assert sorted(value for values in partitions for value in values) == list(range(count))


def test_rolling_upgrade_rollback_second_upgrade_and_finalization_lose_nothing(start_cluster, tmp_path, old, new):
    cluster = start_cluster(3, 3, binaries=old, settings=workload.GROUP_SETTINGS)
    cluster.flotilla("topic", "create", TOPIC, "-p", PARTITIONS, "-r", 3, "--wait", "--timeout", "100s")
    change_metadata(cluster, "before")
    cluster.change(binaries=new)
    controllers, brokers = cluster.controllers(), cluster.brokers()

    with Traffic(cluster, tmp_path) as traffic:
        traffic.wait_until_flowing()
        assert_finalize_is_rejected(cluster, "supports only level 1")

        roll(cluster, traffic, controllers + brokers[:2], new)
        assert_finalize_is_rejected(cluster, ": broker 3 supports only level 1.")
        change_metadata(cluster, "mixed")
        roll(cluster, traffic, brokers[2:], new)
        change_metadata(cluster, "upgraded")

        roll(cluster, traffic, brokers + controllers, old)
        assert_metadata_kept(cluster, ["before", "mixed", "upgraded"])
        change_metadata(cluster, "rolled-back")

        roll(cluster, traffic, brokers + controllers[:2], new)  # this time the brokers go first
        assert_finalize_is_rejected(cluster, ": controller 3 supports only level 1.")
        roll(cluster, traffic, controllers[2:], new)
        finalize(cluster)
        change_metadata(cluster, "finalized")
        roll(cluster, traffic, [controllers[0], brokers[0]], new)
        traffic.finish()
        assert_log_has_each_record_once_and_in_order(cluster, traffic.sent)
        eventually("all offsets are committed", lambda: cluster.ask("group", "describe", GROUP)["lag"] == 0, PATIENCE_S)

    assert_metadata_kept(cluster, ["before", "mixed", "upgraded", "rolled-back", "finalized"])


def assert_exits_saying(node, words):
    assert node.child.wait(PATIENCE_S) != 0
    assert words in node.log_tail(3)


def test_the_release_cannot_open_the_data_directories_of_a_level_2_cluster(start_cluster, old, new):
    cluster = start_cluster(1, 1)
    cluster.flotilla("topic", "create", TOPIC, "--wait")
    cluster.flotilla("produce", TOPIC, stdin="kept\n")
    for name, message in (
        ("broker1", "identity: this version is not spoken here"),
        ("controller1", "the cluster has feature level 2, this program knows 1 at most"),
    ):
        restart(cluster, cluster[name], old)
        assert_exits_saying(cluster[name], message)
        restart(cluster, cluster[name], new)
        cluster[name].wait_ready(PATIENCE_S)
    assert cluster.flotilla("consume", TOPIC, "--timeout", "100s") == "kept\n"


def test_the_release_cannot_join_a_level_2_cluster(start_cluster, old):
    cluster = start_cluster(3, 1)
    cluster.change(brokers=2)
    restart(cluster, cluster["broker2"], old)
    cluster.wait_line("broker2", ".*broker 2 supports feature levels 1 to 1, but the cluster is at level 2.*", 120)

    controller = cluster["controller3"]
    controller.stop()
    controller.wipe()
    restart(cluster, controller, old)
    add = ("controller", "add", f"3@{controller.address('control')}", "--replaces", 3)
    reason = "Controller 3 supports feature levels up to 1, but the cluster is at level 2"
    eventually("controller add is rejected", lambda: reason in cluster.run(*add).stderr, PATIENCE_S)


@pytest.mark.parametrize("old_controller", [1, 3])
def test_controllers_that_bootstrap_with_one_of_the_release_start_at_level_1(tmp_path, old, new, old_controller):
    cluster = TestCluster(tmp_path / "cluster", 3, 1)
    restart(cluster, cluster[f"controller{old_controller}"], old)
    with cluster:
        assert_controllers_agree(cluster)
        assert_finalize_is_rejected(cluster, f"controller {old_controller} supports only level 1")
        restart(cluster, cluster[f"controller{old_controller}"], new)
        finalize(cluster)
