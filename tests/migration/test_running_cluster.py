"""A three-node Kafka with TLS, SCRAM and ACLs is migrated under load, while brokers of both clusters are killed."""

import collections
import contextlib
import itertools
import random
import re
import shutil
import time

import pytest
from access.acl_client import Acl
from applications import JavaReader, Login, Reader, TransactionalWriter, WordCount, Writer, produce, read
from cluster import eventually
from confluent_kafka import TIMESTAMP_LOG_APPEND_TIME, KafkaException
from migration import Migration
from servers.secure_cluster import SecureCluster
from sources import TIMEOUT_S, SecureSource, write_properties

DAY_MS = 86_400_000
SOURCE_RETENTION_DAYS, ARCHIVE_AGE_DAYS = 90, 30
LEADER_EPOCH = 50
BACKLOG_RECORDS, TRIMMED_RECORDS, ARCHIVE_RECORDS = 20_000, 1000, 100
USERS = {"mover": "SCRAM-SHA-512", "shop": "SCRAM-SHA-256", "analyst": "SCRAM-SHA-256", "streams": "SCRAM-SHA-256"}
TOPICS = {
    "orders": (3, {}),
    "payments": (2, {}),
    "profiles": (2, {"cleanup.policy": "compact", "segment.ms": 10_000, "min.cleanable.dirty.ratio": 0.01}),
    "clicks": (1, {"message.timestamp.type": "LogAppendTime"}),
    "trimmed": (1, {}),
    "images": (1, {"max.message.bytes": 6_000_000}),
    "archive": (1, {}),
    "lines": (2, {}),
    "counts": (2, {}),
}
WORDS = ["a", "cluster", "of", "small", "ships", "that", "sail", "together", "is", "called", "flotilla"]


def allow(operations, resource_type, name="*", is_prefixed=False):
    return [Acl("Allow", operation, resource_type, name, is_prefixed) for operation in operations.split()]


ACLS = {
    "mover": allow("Read DescribeConfigs", "Topic") + allow("Describe", "Group")
    + allow("Describe DescribeConfigs", "Cluster", "kafka-cluster"),
    "shop": allow("Write", "Topic") + allow("Write", "TransactionalId", "payments-", is_prefixed=True),
    "analyst": allow("Read", "Topic") + allow("Read", "Group"),
    "streams": allow("Read", "Topic", "lines") + allow("Write", "Topic", "counts")
    + [acl for kind in ("Topic", "Group", "TransactionalId") for acl in allow("All", kind, "word-count", True)],
}


def password(user):
    return f"{user}'s old password"


def logins(bootstrap, ca):
    return {user: Login(bootstrap, ca, user, password(user), mechanism) for user, mechanism in USERS.items()}


def numbered(prefix, size=20):
    return ((str(n).encode(), f"{prefix} {n} ".ljust(size, ".").encode()) for n in itertools.count())


def profile_changes():
    """Every seventh is a tombstone."""
    return ((f"user {n % 40}".encode(), f"version {n}".encode() if n % 7 else None) for n in itertools.count())


def sentences():
    dice = random.Random(1)
    return ((str(n).encode(), " ".join(dice.choices(WORDS, k=3)).encode()) for n in itertools.count())


class Team:
    """All applications. The lists keep the instances at the source, and then those that replace them."""

    def __init__(self, directory, stack):
        self.directory, self.stack, self.names = directory, stack, itertools.count()
        self.records = {"orders": numbered("order"), "payments": numbered("payment", 200), "clicks": numbered("click"),
                        "profiles": profile_changes(), "lines": sentences()}
        self.writers, self.readers = [], []
        self.streams_state = directory / "state"

    def _start(self, application):
        self.stack.callback(application.start().abandon)
        return application

    def _new_directory(self, name):
        return self.directory / f"{name}-{next(self.names)}"

    def start_writers(self, users):
        codecs = {"orders": "zstd", "payments": "lz4", "clicks": "gzip", "profiles": "snappy", "lines": "none"}
        started = [self._start((TransactionalWriter if topic == "payments" else Writer)(
            users["shop"], topic, records, **{"compression.type": codecs[topic]}))
            for topic, records in self.records.items()]
        self.writers += started
        return started

    def start_readers(self, users):
        topics, analyst = ["orders", "payments", "clicks"], users["analyst"]
        readers = [Reader(analyst, "librdkafka", topics), *(
            JavaReader(self._new_directory(protocol), analyst, f"java-{protocol}", topics, protocol)
            for protocol in ("classic", "consumer"))]
        self.readers += map(self._start, readers)
        return readers

    def start_lagging_readers(self, users, limit=None):
        readers = [Reader(users["analyst"], f"lagging-{topic}", [topic], limit)
                   for topic in ("orders", "payments", "trimmed")]
        self.readers += map(self._start, readers)
        return readers

    def start_streams(self, users):
        return self._start(WordCount(self._new_directory("streams"), users["streams"], self.streams_state))

    def written(self, topic):
        return [record for writer in self.writers if writer.topic == topic for record in writer.written]

    def seen(self, group):
        return [place for reader in self.readers if reader.group == group for place in reader.seen]


class Killer:
    """Kills one broker of each cluster at a time, taking turns."""

    def __init__(self, source, target):
        self.source, self.target, self.numbers = source, target, itertools.cycle((1, 2, 3))

    @contextlib.contextmanager
    def outage(self, *more):
        number = next(self.numbers)
        nodes = [self.source[f"broker{number}"], self.target[f"broker{number % 3 + 1}"], *more]
        for node in nodes:
            node.kill()
        yield
        for node in nodes:
            node.start()
        self.source.wait_settled()
        self.target.wait_settled(TIMEOUT_S)


def wait_for_progress(applications):
    for application in applications:
        application.wait_for_progress()


def stop(applications):
    for application in applications:
        application.stop()


def set_up(source, users):
    """Returns the records of the topics that get no more."""
    for user, mechanism in USERS.items():
        source.create_user(user, password(user), mechanism)
        source.allow(user, *ACLS[user])
    quota = {"entity": [{"type": "user", "name": "shop"}], "ops": [{"key": "producer_byte_rate", "value": 1e9}]}
    source.ask("AlterClientQuotas", 0, entries=[quota])
    for topic, (partitions, configs) in TOPICS.items():
        source.create_topic(topic, partitions, configs)
    source.raise_leader_epoch("orders", LEADER_EPOCH)
    old = {
        "orders": list(itertools.islice(numbered("old order", 1000), BACKLOG_RECORDS)),
        "trimmed": list(itertools.islice(numbered("trimmed"), TRIMMED_RECORDS)),
        "images": [(b"small", b"before"), (b"large", random.Random(2).randbytes(5_000_000)), (b"small", b"after")],
        "archive": list(itertools.islice(numbered("archive"), ARCHIVE_RECORDS)),
    }
    for topic, records in old.items():
        produce(users["shop"], topic, records, timestamp=days_ago(ARCHIVE_AGE_DAYS if topic == "archive" else 0))
    source.trim("trimmed", TRIMMED_RECORDS // 3)  # within a batch
    return old | {"trimmed": old["trimmed"][TRIMMED_RECORDS // 3:]}


def days_ago(days):
    return int(time.time() * 1000) - days * DAY_MS


def is_compacted(login):
    offsets = [offset for partition, offset in read(login, "profiles") if partition == 0]
    return offsets and len(offsets) < max(offsets) / 2


def latest_values(records):
    return {key: value for key, value in dict(records).items() if value is not None}


def pairs(records):
    return [(key, value) for _, (_, _, key, value) in sorted(records.items())]


def check_records(team, old, here, there):
    """Flotilla has each acknowledged record once, and the source's at the same offsets, with the same timestamps."""
    for topic in TOPICS.keys() - {"profiles"}:
        assert there[topic], topic
        assert there[topic].items() <= here[topic].items(), topic
    for topic in TOPICS.keys() - {"profiles", "counts"}:
        assert sorted(pairs(here[topic])) == sorted(old.get(topic, []) + team.written(topic)), topic
    assert latest_values(pairs(here["profiles"])) == latest_values(team.written("profiles"))
    assert {record[0] for record in here["clicks"].values()} == {TIMESTAMP_LOG_APPEND_TIME}


def check_readers(team, readers, here):
    for reader in readers:
        expected = {(topic, *place) for topic in reader.topics for place in here[topic]}
        eventually(f"{reader} has reached the end",
                   lambda r=reader, e=expected: r.check() or len(team.seen(r.group)) >= len(e), TIMEOUT_S, 0.5)
        reader.stop()
        times_seen = collections.Counter(team.seen(reader.group))
        assert [place for place, times in times_seen.items() if times > 1] == [], f"{reader} has repeated records"
        assert times_seen.keys() == expected, reader


def check_word_counts(team, streams, login):
    words = collections.Counter(word for _, line in team.written("lines") for word in line.split())

    def counts():
        streams.check()
        return {word: int.from_bytes(count) for word, count in pairs(read(login, "counts"))}

    eventually("all words are counted", lambda: sum(counts().values()) >= words.total(), TIMEOUT_S, pause=1)
    streams.stop()
    assert {word: int.from_bytes(count) for word, count in pairs(read(login, "counts"))} == words


def wait_for_retention(target, users):
    """Waits until a retention check has emptied a topic."""
    target.flotilla("topic", "create", "expiring", "--config", "retention.ms=1", "--wait")
    produce(users["shop"], "expiring", [(b"k", b"v")], timestamp=days_ago(0))
    eventually("retention has run", lambda: not target.flotilla("consume", "expiring"), TIMEOUT_S, pause=0.5)


@pytest.mark.timeout(1800)
def test_every_consumer_sees_each_record_once_and_users_keep_their_passwords(tmp_path):
    with contextlib.ExitStack() as stack:
        settings = {"log.retention.hours": SOURCE_RETENTION_DAYS * 24, "min.insync.replicas": 2}
        source = stack.enter_context(SecureSource(tmp_path / "kafka", 3, settings))
        target = stack.enter_context(SecureCluster(tmp_path / "flotilla", 3, 3, settings=[
            "brokers:log.retention.check.interval.ms=1000", "brokers:offsets.topic.num.partitions=3",
            "brokers:transaction.state.log.num.partitions=3"]))
        at_source, at_target = logins(source.sasl_bootstrap, source.ca), logins(target.bootstrap, target.ca)
        team, killer = Team(tmp_path, stack), Killer(source, target)

        # The team works at the source.
        old = set_up(source, at_source)
        writers, readers = team.start_writers(at_source), team.start_readers(at_source)
        streams, lagging = team.start_streams(at_source), team.start_lagging_readers(at_source, limit=100)
        wait_for_progress(writers + readers)
        eventually("the lagging groups have read a little", lambda: all(r.count() == 100 for r in lagging), TIMEOUT_S)
        stop(lagging)
        eventually("the source has compacted", lambda: is_compacted(at_source["analyst"]), TIMEOUT_S, pause=2)
        eventually("Streams has state", lambda: streams.check() or read(at_source["analyst"], "counts"), TIMEOUT_S, 2)

        # The operator follows docs/moving-from-kafka.md.
        metadata = shutil.copytree(source["broker1"].folder / "data/__cluster_metadata-0", tmp_path / "metadata")
        assert {row["user"] for row in target.ask("user", "import", metadata)} == USERS.keys()
        properties = write_properties(tmp_path / "client.properties", at_source["mover"].java())
        migration = stack.enter_context(Migration(target, "--source-config", properties, "--rate", "16KiB"))
        migration.wait_for("Copying with mirror")
        eventually("copying has begun", lambda: target.ask("mirror", "status", "migration")["size_bytes"], TIMEOUT_S)
        with killer.outage(target.leading_controller()):
            wait_for_progress(writers + readers)
        assert "caught up" not in migration.output
        target.flotilla("mirror", "update", "migration", "--rate", "1GiB")
        migration.wait_for("Comparing it with the source")
        with killer.outage():
            migration.wait_for("[yes/no]")
            # As in a rolling restart, the new consumers start while the old ones still run.
            old_readers, readers = readers, team.start_readers(at_target)
            wait_for_progress(writers + old_readers)
        assert [reader.count() for reader in readers] == [0, 0, 0]
        assert re.search(r"compared: .* groups 7,", migration.output)
        stop(old_readers)
        assert source.committed("java-classic", "orders")["committed_leader_epoch"] >= LEADER_EPOCH
        wait_for_progress(readers)  # They have moved before their producers.
        stop([streams, *writers])
        writers = team.start_writers(at_target)
        migration.answer("yes")
        migration.wait_for("Promoting")
        with killer.outage():
            assert migration.exit_status() == 0
            wait_for_progress(writers + readers)

        # One task restores its state from the copied changelog, and the other continues from its local state.
        shutil.rmtree(team.streams_state / "word-count/1_0")
        streams, lagging = team.start_streams(at_target), team.start_lagging_readers(at_target)
        wait_for_retention(target, at_target)
        stop(writers)
        check_word_counts(team, streams, at_target["analyst"])
        here, there = ({topic: read(users["analyst"], topic) for topic in TOPICS} for users in (at_target, at_source))
        check_records(team, old, here, there)
        check_readers(team, readers + lagging, here)

        # A refused producer id is fatal, and confluent_kafka then may raise SystemError in the delivery callback.
        with pytest.raises(KafkaException, match="TOPIC_AUTHORIZATION_FAILED"):
            produce(at_target["analyst"], "orders", [(b"k", b"v")], is_idempotent=False)
        produce(at_target["shop"], "images", old["images"])
        assert "shop" in target.flotilla("quota", "list")
        target.flotilla("mirror", "status", "migration", "--check")
        target.flotilla("mirror", "verify", "migration", "--source-config", properties, seconds=TIMEOUT_S)
        target.flotilla("mirror", "delete", "migration")
