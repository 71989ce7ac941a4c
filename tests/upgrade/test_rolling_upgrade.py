"""Clusters of the previous release's programs and this build's, under a producer and a consumer group."""

import contextlib
import json
import subprocess
import threading

import level_2_data
import level_3_data
import level_7_data
import pytest
import workload
from cluster import TestCluster, build_bin, eventually
from killed_cluster import assert_controllers_agree
from release import NEWEST_LEVEL, RELEASES, binaries
from servers import mirrors
from servers.http_api import http_api_of, with_http_api
from servers.sqs_clients import sqs_client

pytestmark = pytest.mark.full

TOPIC, PARTITIONS, GROUP = "events", 3, "readers"
PATIENCE_S = 120


@pytest.fixture(scope="module", params=RELEASES, ids=str)
def release(request):
    return request.param


@pytest.fixture(scope="module")
def old(release):
    return binaries(release)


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


def restart(cluster, node, programs):
    """Restarts one node with other programs. The flotilla command stays that of this build."""
    node.stop()
    cluster.change(binaries=programs)
    node.start()
    cluster.change(binaries=build_bin())


def roll(cluster, traffic, nodes, programs):
    for node in nodes:
        restart(cluster, node, programs)
        node.wait_ready(PATIENCE_S)
        cluster.wait_settled(PATIENCE_S)
        traffic.wait_until_flowing()
        assert_controllers_agree(cluster)


def assert_finalize_is_rejected(cluster, release, blocker=""):
    reason = f"{blocker} supports only level {release.feature_level}"

    def rejected():
        done = cluster.run("cluster", "upgrade", "--finalize")
        assert done.returncode != 0, done.stdout
        return done.returncode == 1 and reason in done.stderr

    eventually(f"--finalize says '{reason}'", rejected, PATIENCE_S)
    status = cluster.ask("cluster", "upgrade")
    assert (status["feature_level"], status["can_finalize"]) == (release.feature_level, False)


def finalize(cluster):
    eventually("every process is upgraded", lambda: cluster.ask("cluster", "upgrade")["can_finalize"], PATIENCE_S)
    status = eventually("finalized", lambda: cluster.ask("cluster", "upgrade", "--finalize"), PATIENCE_S)
    assert status["feature_level"] == NEWEST_LEVEL


def run(cluster, line, stdin=None):
    return cluster.flotilla(*line.split(), "--timeout", "100s", stdin=stdin)


def write_level_2_data(cluster, name):
    run(cluster, f"user create {name}", "a password\n")
    run(cluster, f"acl add {name} --consumer --topic {name} --group {name}")
    run(cluster, f"quota set --for-user {name} consumer_byte_rate=1MiB")

    run(cluster, f"topic create {name}.jobs --wait")
    workload.ask_ok(cluster, "FindCoordinator", 3, key=name, key_type=1)
    producer = level_2_data.Producer(cluster, name)
    assert producer.init() == 0
    for value, commit in ((b"aborted", False), (b"committed", True)):
        assert (producer.produce(f"{name}.jobs", value), producer.end(commit)) == (0, 0)

    settings = "--set share.auto.offset.reset=earliest --set share.isolation.level=read_committed"
    run(cluster, f"group config {name}.workers --dead-letters dlq.{name} {settings}")
    assert run(cluster, f"consume {name}.jobs --share {name}.workers --follow --count 1 --ack reject") == "committed\n"

    run(cluster, f"topic create {name}.later --deliver-to {name}.jobs --wait")
    run(cluster, f"produce {name}.later --delay 1d", "pending\n")
    run(cluster, f"produce {name}.later --delay 1ms", "delivered\n")
    assert run(cluster, f"consume dlq.{name} --follow --count 1") == "committed\n"
    assert_level_2_data_kept(cluster, name)


def assert_level_2_data_kept(cluster, name):
    for table in ("user", "acl", "quota"):
        assert name in run(cluster, f"{table} list")
    assert run(cluster, f"consume {name}.jobs --follow --count 2").split() == ["committed", "delivered"]
    assert "CompleteCommit" in run(cluster, f"transaction describe {name}")
    assert "pending" in run(cluster, f"staged show {name}.later 0-0")


def sqs_of(cluster):
    return sqs_client(http_api_of(cluster).url, attempts=10)


def receive(sqs, queue, hidden_s):
    def attempt():
        return sqs.receive_message(QueueUrl=queue, WaitTimeSeconds=5, VisibilityTimeout=hidden_s).get("Messages")

    return eventually(f"{queue} delivers a message", attempt, PATIENCE_S)[0]


def write_queue(cluster, name):
    """At level 6, this stores the ARN, discards the deleted message, and writes the dead letter in a new format."""
    sqs, queue = sqs_of(cluster), f"{name}-queue"
    policy = {"deadLetterTargetArn": f"arn:aws:sqs:eu-west-1:123456789012:{name}-dead", "maxReceiveCount": 1}
    sqs.create_queue(QueueName=f"{name}-dead")
    sqs.create_queue(QueueName=queue, Attributes={"RedrivePolicy": json.dumps(policy)})
    run(cluster, f"topic config {queue} --set retention.bytes=200000")
    for body in ("leased", "deleted " * 10000, "failed"):
        sqs.send_message(QueueUrl=queue, MessageBody=body)
    _, deleted, failed = (receive(sqs, queue, 3600)["ReceiptHandle"] for _ in range(3))
    sqs.delete_message(QueueUrl=queue, ReceiptHandle=deleted)
    sqs.change_message_visibility(QueueUrl=queue, ReceiptHandle=failed, VisibilityTimeout=0)
    assert not sqs.receive_message(QueueUrl=queue, WaitTimeSeconds=1).get("Messages")  # this writes the dead letter
    assert_queue_kept(cluster, name)


def assert_queue_kept(cluster, name):
    assert receive(sqs_of(cluster), f"{name}-dead", 0)["Body"] == "failed"
    eventually("only the leased message is unfinished",
               lambda: [row["offset"] for row in cluster.ask("group", "pending", f"{name}-queue.sqs")] == [0],
               PATIENCE_S)


def write_level_6_data(cluster, name):
    run(cluster, f"queue create {name}-tagged")
    run(cluster, f'topic config {name}-tagged --set flotilla.queue.sqs.tags="team":"billing"')
    run(cluster, f"queue redrive {name}.workers --to {name}-tagged --yes")


def assert_level_6_data_kept(cluster, name):
    assert '"team":"billing"' in run(cluster, f"topic config {name}-tagged")
    run(cluster, f"queue redrive {name}.workers --to {name}-tagged --yes")
    assert run(cluster, f"consume {name}-tagged") == "committed\n", "a second redrive moves nothing"
    assert cluster.ask("cluster", "events", "--topic", f"{name}-tagged")


def assert_level_6_takes_over(cluster, name):
    """The queue is from before the finalization."""
    queue = f"{name}-queue"
    eventually("the deleted message is discarded",
               lambda: "deleted" not in run(cluster, f"consume {queue}"), PATIENCE_S)
    run(cluster, f"queue redrive {queue} --yes")
    assert receive(sqs_of(cluster), queue, 3600)["Body"] == "failed"


def write_level_7_data(cluster, name):
    """The standby stores its source's users, and renames a copy."""
    run(cluster, f"queue create {name}.fifo --deduplicate-by content --deduplication-scope group --retention 4d")
    run(cluster, f"group config {name} --lag-limit 25h")
    run(cluster, f"acl add Group:{name} --operation read --topic {name} --force")
    with level_3_data.new_source(cluster.folder / f"{name}-source", None) as source:
        mirror = f"north-{name}"
        level_7_data.write_standby(cluster, source, mirror, f"erin-{name}")
        run(cluster, f"mirror pause {mirror}")
        mirrors.wait_topic(cluster, mirror, f"{mirror}.orders", state="paused")


def assert_level_7_data_kept(cluster, name):
    assert cluster.ask("queue", "describe", f"{name}.fifo")["is_fifo"]
    settings = {row["name"]: row["value"] for row in cluster.ask("topic", "config", f"{name}.fifo")}
    assert settings["flotilla.queue.period.ms"] == str(4 * level_7_data.DAY_MS)
    assert settings["flotilla.queue.sqs.deduplication.scope"] == "messageGroup"
    settings = {row["name"]: row["value"] for row in cluster.ask("group", "config", name)}
    assert settings["flotilla.lag.limit.ms"] == str(25 * 3600 * 1000)
    assert f"Group:{name}" in run(cluster, "acl list")
    assert level_7_data.renamed_copies(cluster)[f"north-{name}.again"] == ["old again"]


def change_metadata(cluster, topic):
    """Makes the programs that run now write each kind of data that the next ones must read."""
    cluster.flotilla("topic", "create", topic, "--config", "cleanup.policy=compact", "--wait", "--timeout", "100s")
    cluster.flotilla("topic", "grow", topic, 2, "--wait", "--timeout", "100s")
    cluster.flotilla("topic", "config", topic, "--set", "retention.bytes=1000000000")
    cluster.flotilla("produce", topic, "--key", ":", "--timeout", "100s", stdin=f"key:{topic}\n")
    cluster.flotilla("partition", "replace", f"{TOPIC}-0", 2, "--wait", "--timeout", "100s")
    workload.commit(cluster, workload.join_consumer_protocol(cluster, topic, topic), topic, [1, 0])
    level = cluster.cluster_status()["feature_level"]
    if level >= 8:
        run(cluster, "cluster config set authorization audit")
    write_level_2_data(cluster, topic)
    write_queue(cluster, topic)
    write_level_6_data(cluster, topic)
    write_level_7_data(cluster, topic)


def assert_metadata_kept(cluster, topics):
    for topic in topics:
        assert_level_2_data_kept(cluster, topic)
        # The redrive has moved the dead letter here, which lets its topic free it.
        assert run(cluster, f"consume {topic}-tagged") == "committed\n"
        assert_queue_kept(cluster, topic)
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


@pytest.fixture
def old_cluster(tmp_path, old):
    settings = list(workload.GROUP_SETTINGS)
    settings.append("brokers:transaction.state.log.num.partitions=2")
    settings += ["brokers:log.retention.check.interval.ms=2000", "brokers:log.cleaner.backoff.ms=2000"]
    cluster = TestCluster(tmp_path / "cluster", 3, 3, binaries=old, settings=settings)
    with with_http_api(cluster):
        yield cluster


def test_rolling_upgrade_rollback_second_upgrade_and_finalization_lose_nothing(
    old_cluster, tmp_path, release, old, new
):
    cluster = old_cluster
    cluster.flotilla("topic", "create", TOPIC, "-p", PARTITIONS, "-r", 3, "--wait", "--timeout", "100s")
    change_metadata(cluster, "before")
    cluster.change(binaries=new)
    controllers, brokers = cluster.controllers(), cluster.brokers()

    with Traffic(cluster, tmp_path) as traffic:
        traffic.wait_until_flowing()
        assert_finalize_is_rejected(cluster, release)

        roll(cluster, traffic, controllers + brokers[:2], new)
        assert_finalize_is_rejected(cluster, release, ": broker 3")
        change_metadata(cluster, "mixed")
        roll(cluster, traffic, brokers[2:], new)
        change_metadata(cluster, "upgraded")

        roll(cluster, traffic, brokers + controllers, old)
        assert_metadata_kept(cluster, ["before", "mixed", "upgraded"])
        change_metadata(cluster, "rolled-back")

        roll(cluster, traffic, brokers + controllers[:2], new)  # this time the brokers go first
        assert_finalize_is_rejected(cluster, release, ": controller 3")
        roll(cluster, traffic, controllers[2:], new)
        finalize(cluster)
        change_metadata(cluster, "finalized")
        roll(cluster, traffic, [controllers[0], brokers[0]], new)
        traffic.finish()
        assert_log_has_each_record_once_and_in_order(cluster, traffic.sent)
        eventually("all offsets are committed", lambda: cluster.ask("group", "describe", GROUP)["lag"] == 0, PATIENCE_S)

    assert_metadata_kept(cluster, ["before", "mixed", "upgraded", "rolled-back", "finalized"])
    assert_level_6_data_kept(cluster, "finalized")
    for name in ("before", "upgraded", "finalized"):
        assert_level_7_data_kept(cluster, name)
    for name in ("before", "upgraded"):
        assert_level_6_takes_over(cluster, name)


def assert_exits_saying(node, words):
    assert node.child.wait(PATIENCE_S) != 0
    assert words in node.log_tail(3)


def test_the_release_cannot_open_the_data_directories_of_a_finalized_cluster(start_cluster, old, new):
    cluster = start_cluster(1, 1)
    cluster.flotilla("topic", "create", TOPIC, "--wait")
    cluster.flotilla("produce", TOPIC, stdin="kept\n")
    for name, message in (("broker1", "identity: "), ("controller1", f"feature level {NEWEST_LEVEL}, ")):
        restart(cluster, cluster[name], old)
        assert_exits_saying(cluster[name], message)
        restart(cluster, cluster[name], new)
        cluster[name].wait_ready(PATIENCE_S)
    assert cluster.flotilla("consume", TOPIC, "--timeout", "100s") == "kept\n"


def test_the_release_cannot_join_a_finalized_cluster(start_cluster, release, old):
    levels = f"{release.feature_level}, but the cluster is at level {NEWEST_LEVEL}"
    cluster = start_cluster(3, 1)
    cluster.change(brokers=2)
    restart(cluster, cluster["broker2"], old)
    cluster.wait_line("broker2", f".*broker 2 supports feature levels 1 to {levels}.*", 120)

    controller = cluster["controller3"]
    controller.stop()
    controller.wipe()
    restart(cluster, controller, old)
    add = ("controller", "add", f"3@{controller.address('control')}", "--replaces", 3)
    reason = f"Controller 3 supports feature levels up to {levels}"
    eventually("controller add is rejected", lambda: reason in cluster.run(*add).stderr, PATIENCE_S)


@pytest.mark.parametrize("old_controller", [1, 3])
def test_controllers_that_bootstrap_with_one_of_the_release_start_at_its_level(
    tmp_path, release, old, new, old_controller
):
    cluster = TestCluster(tmp_path / "cluster", 3, 1)
    restart(cluster, cluster[f"controller{old_controller}"], old)
    with cluster:
        assert_controllers_agree(cluster)
        assert_finalize_is_rejected(cluster, release, f"controller {old_controller}")
        restart(cluster, cluster[f"controller{old_controller}"], new)
        finalize(cluster)
