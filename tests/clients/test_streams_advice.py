"""Each piece of advice in docs/reference/streams-groups.md is followed to its end, and the totals are then exact."""

import contextlib
import shutil
import subprocess

import pytest
from cluster import HOST, eventually, free_ports
from loads.streams_job import PARTITIONS, TIMEOUT_S, Process, Traffic
from loads.streams_joins import TOPICS, run_round
from servers.apache_kafka import JVM, jars
from servers.mirrors import PATIENCE, SMALL

SETTINGS = {"processing.guarantee": "exactly_once_v2", "commit.interval.ms": 300, "transaction.timeout.ms": 60_000}
REPARTITION, CHANGELOG = "job-words-repartition", "job-counts-changelog"


def await_empty(cluster, group):
    eventually("the group is empty", lambda: cluster.ask("group", "describe", group)["state"] == "Empty", TIMEOUT_S)


class Application:
    """StreamsJob with one process, which keeps its state.dir from run to run."""

    def __init__(self, cluster, directory, stack):
        self.cluster, self.directory, self.stack = cluster, directory / "a", stack
        self.rounds = 0
        cluster.flotilla("group", "config", "job", "--set", "streams.session.timeout.ms=20000")

    def create(self, *topics, partitions=PARTITIONS):
        for topic in topics or ("in", "labels", "out"):
            self.cluster.flotilla("topic", "create", f"job-{topic}", "--partitions", partitions, "--wait")

    def start(self, settings=None):
        self.process = Process(self.directory, self.cluster.bootstrap, "job", SETTINGS | (settings or {}))
        self.stack.callback(self.process.kill)

    def count(self):
        """Writes some rounds, and expects that the output has every total since the first record once."""
        with contextlib.closing(Traffic(self.cluster.bootstrap, "job", self.rounds)) as traffic:
            traffic.await_output()
            traffic.expect_exact()
            self.rounds = traffic.rounds

    def stop(self):
        self.process.stop()
        await_empty(self.cluster, "job")

    def await_problem(self, text):
        eventually(f"a problem says: {text}", lambda: text in str(self.cluster.cluster_status()["problems"]), TIMEOUT_S)

    def expect_refusal(self, text):
        self.await_problem(text)
        assert self.process.java.wait(TIMEOUT_S) == 3
        await_empty(self.cluster, "job")

    def replace_output(self):
        """A reset writes the output again, so the old one is dropped to tell them apart."""
        self.cluster.flotilla("topic", "delete", "job-out", "--wait")
        self.create("out")

    def reset(self):
        tool = ["java", *JVM, "-cp", jars("tools"), "org.apache.kafka.tools.StreamsResetter"]
        options = ["--application-id", "job", "--input-topics", "job-in,job-labels"]
        return subprocess.run([*tool, "--bootstrap-server", self.cluster.bootstrap, *options], check=False).returncode


@pytest.fixture
def new_application(start_cluster, tmp_path):
    with contextlib.ExitStack() as stack:
        yield lambda *more, **options: Application(start_cluster(settings=[*SMALL, *more], **options), tmp_path, stack)


def test_joins_of_unequal_topics_keep_their_totals_from_the_classic_protocol_and_back(start_cluster, tmp_path):
    cluster = start_cluster(settings=SMALL)
    for topic, partitions in TOPICS.items():
        cluster.flotilla("topic", "create", topic, "--partitions", partitions, "--wait")
    classic = {"group.protocol": "classic", "session.timeout.ms": 10_000}
    for number, settings in enumerate((classic, {}, classic), 1):
        run_round(tmp_path / "a", cluster.bootstrap, number, settings | {"job.orders.first": "true"})
        await_empty(cluster, "joins")


def test_missing_and_unequal_sources_are_repaired_and_the_topology_is_changed(new_application):
    app, joined = new_application(), {"job.joined.topic": "job-more"}
    app.create()
    app.start()
    app.count()
    newer = Process(app.directory.parent / "b", app.cluster.bootstrap, "job", SETTINGS | joined)
    app.stack.callback(newer.kill)
    app.await_problem("topology differs")
    newer.kill()
    app.stop()

    app.start(joined)
    app.expect_refusal("Source topics job-more are missing")
    app.create("more", partitions=2)
    app.start(joined)
    app.expect_refusal("do not have the same number of partitions")
    app.cluster.flotilla("topic", "grow", "job-more", PARTITIONS)
    app.start(joined)
    app.count()


def test_a_grown_source_and_a_replaced_repartition_topic_need_no_reset(new_application):
    app = new_application()
    app.create()
    app.start({"metadata.max.age.ms": 1000})
    app.count()
    app.cluster.flotilla("topic", "grow", "job-in", PARTITIONS + 1)
    app.count()
    app.cluster.flotilla("topic", "grow", REPARTITION, PARTITIONS + 1)
    app.expect_refusal("delete only that topic")
    app.cluster.flotilla("topic", "delete", REPARTITION, "--wait")
    app.start()
    app.count()


def test_a_reset_or_a_new_id_counts_everything_once_after_the_input_of_a_store_has_grown(new_application):
    app = new_application()
    app.create()
    app.start()
    app.count()
    assert app.reset() != 0
    app.count()
    app.cluster.flotilla("topic", "grow", "job-labels", PARTITIONS + 1)
    app.expect_refusal("reset the application")

    assert app.reset() == 0
    shutil.rmtree(app.directory / "job")
    app.replace_output()
    app.start()
    app.count()
    app.stop()

    app.replace_output()
    app.start({"application.id": "again", "job.topics": "job"})
    app.count()


def test_a_deleted_changelog_is_reported_and_a_reset_rebuilds_its_state(new_application):
    app = new_application()
    app.create()
    app.start()
    app.count()
    app.stop()
    app.cluster.flotilla("topic", "delete", CHANGELOG, "--wait")
    app.cluster.flotilla("topic", "create", CHANGELOG, "--wait")  # with the defaults, as automatic creation does
    app.start()
    app.expect_refusal("If it was created automatically")
    assert app.reset() == 0
    shutil.rmtree(app.directory / "job")
    app.replace_output()
    app.start()
    app.count()


def test_the_listed_permissions_let_the_application_run_and_purge(new_application):
    port = free_ports()
    address = f"{HOST}:{port + 150}"
    listener = {"kind": "kafka", "bind": address, "authentication": "SCRAM-SHA-256"}
    app = new_application(*(f"brokers:listeners.sasl.{name}={value}" for name, value in listener.items()),
                          "brokers:authorization=enforce", "brokers:super_users=User:ANONYMOUS", port=port)

    def allow(*words):
        app.cluster.flotilla("acl", "add", "shop", *words)

    def is_purged():
        return any(partition["start"] > 0 for partition in app.cluster.ask("topic", "offsets", REPARTITION))

    app.create()
    app.cluster.flotilla("user", "create", "shop", stdin="a long password\n")
    allow("--operation", "read", "--group", "job")
    allow("--operation", "write", "--transactional-id", "job-", "--prefixed")
    allow("--operation", "read", "--operation", "write", "--topic", "job-", "--prefixed")
    module = "org.apache.kafka.common.security.scram.ScramLoginModule"
    login = f'{module} required username="shop" password="a long password";'
    app.start({"bootstrap.servers": address, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-256",
               "sasl.jaas.config": login, "repartition.purge.interval.ms": 500})
    app.await_problem("lacks the permission Create")
    allow("--operation", "create", "--topic", "job-", "--prefixed")
    app.count()
    assert not is_purged()
    allow("--operation", "delete", "--topic", REPARTITION)
    eventually("the repartition topic is purged", lambda: app.count() or is_purged(), TIMEOUT_S)


def test_a_new_application_runs_beside_a_mirror_that_excludes_its_names(new_application, start_cluster):
    app, source = new_application(), start_cluster(settings=SMALL)
    app.create()
    app.cluster.flotilla("mirror", "create", "old", source.bootstrap, "--wait", *PATIENCE)
    app.start()
    app.await_problem("mirror old selects them")
    app.cluster.flotilla("mirror", "update", "old", "--exclude-topic", "job-*")
    app.count()
