"""The applications of a team that moves. Each runs at one cluster, and a second instance then replaces it."""

import functools
import itertools
import subprocess
import threading
from dataclasses import dataclass
from pathlib import Path

from cluster import ROOT, eventually
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition
from programs import built
from servers.apache_kafka import JVM, jars
from sources import TIMEOUT_S, write_properties

RECORD_BYTES_MAX = 100 << 20


@dataclass(frozen=True)
class Login:
    """How an application reaches a cluster. Without a user, it is plaintext."""

    bootstrap: str
    ca: Path | None = None
    user: str | None = None
    password: str | None = None
    mechanism: str | None = None

    def _common(self):
        secure = {"security.protocol": "SASL_SSL", "sasl.mechanism": self.mechanism} if self.user else {}
        return {"bootstrap.servers": self.bootstrap, "reconnect.backoff.max.ms": 1000, **secure}

    def rdkafka(self):
        secure = {"ssl.ca.location": str(self.ca), "sasl.username": self.user, "sasl.password": self.password}
        return self._common() | {"log_level": 0} | (secure if self.user else {})

    def java(self):
        module = "org.apache.kafka.common.security.scram.ScramLoginModule"
        secure = {"ssl.truststore.type": "PEM", "ssl.truststore.location": self.ca,
                  "sasl.jaas.config": f'{module} required username="{self.user}" password="{self.password}";'}
        return self._common() | (secure if self.user else {})


def produce(login, topic, records, is_idempotent=True, **options):
    """Writes (key, value) pairs. The options are those of Producer.produce."""
    errors = []
    producer = Producer(login.rdkafka() | {"enable.idempotence": is_idempotent, "linger.ms": 1000,
                                           "message.max.bytes": RECORD_BYTES_MAX})
    for key, value in records:
        producer.produce(topic, value, key, on_delivery=lambda error, _: error and errors.append(error), **options)
    assert producer.flush(TIMEOUT_S) == 0
    if errors:
        raise KafkaException(errors[0])


def read(login, topic):
    """{(partition, offset): (timestamp type, timestamp, key, value)} of all committed records."""
    consumer = Consumer(login.rdkafka() | {
        "group.id": "dump", "enable.auto.commit": False, "enable.partition.eof": True, "check.crcs": True,
        "fetch.wait.max.ms": 20, "receive.message.max.bytes": RECORD_BYTES_MAX})
    try:
        unfinished = set(consumer.list_topics(topic, TIMEOUT_S).topics[topic].partitions)
        assert unfinished, f"{topic} does not exist"
        consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in unfinished])
        found = {}
        while unfinished:
            message = consumer.poll(TIMEOUT_S)
            assert message is not None, f"{topic} cannot be read"
            if message.error() is None:
                found[message.partition(), message.offset()] = (*message.timestamp(), message.key(), message.value())
            elif message.error().code() == KafkaError._PARTITION_EOF:
                unfinished.discard(message.partition())
            else:
                raise KafkaException(message.error())
        return found
    finally:
        consumer.close()


def retry(call):
    """Repeats a call of librdkafka's transaction API while it may be retried."""
    while True:
        try:
            return call(TIMEOUT_S)
        except KafkaException as exception:
            if not exception.args[0].retriable():
                raise


class Application:
    """Runs work() on a thread until stop(). Its failure is raised by check() and by stop()."""

    def start(self):
        self.stopping, self._failure = threading.Event(), None
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()
        return self

    def _run(self):
        try:
            self.work()
        except Exception as failure:
            self._failure = failure

    def check(self):
        if self._failure:
            raise self._failure

    def stop(self):
        self.stopping.set()
        self._thread.join(TIMEOUT_S)
        assert not self._thread.is_alive(), f"{self} does not stop"
        self.check()

    def abandon(self):
        self.stopping.set()

    def wait_for_progress(self):
        before = self.count()
        eventually(f"{self} makes progress", lambda: self.check() or self.count() > before, TIMEOUT_S)


class Writer(Application):
    """An idempotent producer of 50 records a second. `written` gets the acknowledged (key, value) pairs."""

    def __init__(self, login, topic, records, **settings):
        self.topic, self.records, self.written = topic, records, []
        self.settings = login.rdkafka() | {"enable.idempotence": True} | settings

    def __str__(self):
        return f"the producer of {self.topic}"

    def count(self):
        return len(self.written)

    def work(self):
        def on_delivery(error, message):
            if error:
                raise KafkaException(error)
            self.written.append((message.key(), message.value()))

        producer = Producer(self.settings)
        while not self.stopping.wait(0.1):
            for key, value in itertools.islice(self.records, 5):
                producer.produce(self.topic, value, key, on_delivery=on_delivery)
            producer.poll(0)
        assert producer.flush(TIMEOUT_S) == 0


class TransactionalWriter(Writer):
    """Aborts every third transaction. `written` gets the committed records."""

    def work(self):
        producer = Producer(self.settings | {"transactional.id": f"{self.topic}-writer",
                                             "transaction.timeout.ms": TIMEOUT_S * 1000})
        retry(producer.init_transactions)
        for number in itertools.count():
            if self.stopping.wait(0.2):
                return
            producer.begin_transaction()
            records = list(itertools.islice(self.records, 10))
            for key, value in records:
                producer.produce(self.topic, value, key)
            producer.flush(TIMEOUT_S)
            if number % 3 == 1 or not self._commit(producer):
                retry(producer.abort_transaction)
            else:
                self.written += records

    @staticmethod
    def _commit(producer):
        try:
            retry(producer.commit_transaction)
        except KafkaException as exception:
            if not exception.args[0].txn_requires_abort():
                raise
            return False
        return True


class Reader(Application):
    """A librdkafka consumer that commits automatically. It pauses after `limit` records."""

    def __init__(self, login, group, topics, limit=None):
        self.group, self.topics, self.limit = group, topics, limit
        self.seen = []  # (topic, partition, offset)
        # With automatic storing, close() commits the transaction markers that lie behind unread records.
        self.settings = login.rdkafka() | {"group.id": group, "auto.offset.reset": "earliest",
                                           "enable.auto.offset.store": False,
                                           "auto.commit.interval.ms": 500, "session.timeout.ms": 120_000}

    def __str__(self):
        return f"the consumer of {self.group}"

    def count(self):
        return len(self.seen)

    def work(self):
        consumer = Consumer(self.settings)
        consumer.subscribe(self.topics)
        while not self.stopping.is_set() and self.count() != self.limit:
            if (message := consumer.poll(0.2)) is None:
                continue
            if message.error():
                raise KafkaException(message.error())
            self.seen.append((message.topic(), message.partition(), message.offset()))
            consumer.store_offsets(message)
        self.stopping.wait()
        eventually(f"{self} has committed", lambda: self._commit(consumer), TIMEOUT_S)
        consumer.close()

    @staticmethod
    def _commit(consumer):
        try:
            return not any(partition.error for partition in consumer.commit(asynchronous=False))
        except KafkaException as exception:
            return exception.args[0].code() == KafkaError._NO_OFFSET


@functools.cache
def java_class_path():
    libraries, classes = jars("tools"), built("java/classes-migration")
    sources = [ROOT / "tests/clients/java" / name
               for name in ("WordCount.java", "GroupReader.java", "TwoStages.java", "FileLines.java", "Tables.java")]
    flags = [f"-J{flag}" for flag in JVM]
    subprocess.run(["javac", *flags, "-nowarn", "-proc:none", "-d", classes, "-cp", libraries, *sources], check=True)
    return f"{classes}:{libraries}"


class JavaApplication:
    """Has the face of Application. Its settings, output and log are in `directory`."""

    def __init__(self, directory, settings):
        directory.mkdir(parents=True)
        self.directory, self.properties = directory, write_properties(directory / "client.properties", settings)

    def __str__(self):
        return f"the Java application in {self.directory}"

    def start(self):
        command = ["java", *JVM, "-Dorg.slf4j.simpleLogger.showDateTime=true", "-cp", java_class_path(),
                   *map(str, self.words)]
        with open(self.directory / "output", "wb") as output, open(self.directory / "log", "wb") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=log)
        return self

    def check(self):
        assert self.process.poll() is None, f"{self} has exited"

    def stop(self):
        self.check()
        self.process.terminate()
        self.process.wait(TIMEOUT_S)

    def abandon(self):
        self.process.kill()
        self.process.wait()

    wait_for_progress = Application.wait_for_progress


class JavaReader(JavaApplication):
    """A Java consumer. It commits automatically, and with the leader epochs of its records."""

    def __init__(self, directory, login, group, topics, protocol):
        timeout = {"session.timeout.ms": 120_000} if protocol == "classic" else {}
        super().__init__(directory, login.java() | timeout | {
            "group.id": group, "group.protocol": protocol, "auto.offset.reset": "earliest",
            "auto.commit.interval.ms": 500, "isolation.level": "read_committed"})
        self.group, self.topics, self.words = group, topics, ["GroupReader", self.properties, *topics]

    @property
    def seen(self):
        lines = (self.directory / "output").read_text().split("\n")[:-1]
        return [(topic, int(partition), int(offset)) for topic, partition, offset in map(str.split, lines)]

    def count(self):
        return (self.directory / "output").read_bytes().count(b"\n")


class WordCount(JavaApplication):
    """Kafka Streams counts the words of the topic lines into the topic counts, exactly once."""

    def __init__(self, directory, login, state):
        super().__init__(directory, login.java() | {"transaction.timeout.ms": 60_000})
        self.words = ["WordCount", login.bootstrap, state, "exactly_once_v2", self.properties]
