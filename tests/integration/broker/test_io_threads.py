"""Brokers with I/O threads, whatever the number of cores: real clients, TLS, a small memory budget, kills and reloads.

tests/parts/51-threads runs this file under ThreadSanitizer.
"""

import contextlib
import hashlib
import os
import random
import socket
import ssl
import struct
from pathlib import Path

import pytest
import wire
from cluster import eventually
from confluent_kafka import Consumer, Producer, TopicPartition
from servers.secure_cluster import SecureCluster

SETTINGS = ["brokers:io_threads=2", "brokers:memory=16MiB"]
PATIENCE_S = 180
NOISE = random.Random(1).randbytes(1 << 20)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with SecureCluster(tmp_path_factory.mktemp("io") / "cluster", 1, 3, settings=SETTINGS) as secure:
        yield secure
    for node in secure.brokers():
        assert "Sanitizer" not in node.log.read_text(errors="replace")


def value_of(number):
    size = 600_000 if number % 8 == 0 else number * 7919 % 30_000 + 1
    return NOISE[number : number + size]


def digests(values):
    return [hashlib.sha256(value).hexdigest() for value in values]


class Writer:
    """An idempotent producer that writes value_of(0), value_of(1), ... to partition 0."""

    def __init__(self, settings, topic):
        options = {"enable.idempotence": True, "linger.ms": 0, "reconnect.backoff.max.ms": 300}
        self.producer, self.topic = Producer(settings | options), topic
        self.sent, self.results = 0, []

    def send(self, count):
        """Returns when the first of the records is acknowledged, so that the others are in flight."""
        first = self.sent
        for self.sent in range(first + 1, first + count + 1):
            self.producer.produce(self.topic, value_of(self.sent - 1), partition=0, on_delivery=self.on_delivery)
        eventually("an acknowledgement", lambda: self.producer.poll(0.01) >= 0 and len(self.results) > first,
                   PATIENCE_S, 0)

    def on_delivery(self, error, _):
        self.results.append(error)

    def finish(self):
        assert self.producer.flush(PATIENCE_S) == 0
        assert self.results == [None] * self.sent


def assert_topic_holds(settings, topic, count):
    consumer = Consumer(settings | {"group.id": "unused", "enable.auto.commit": False, "check.crcs": True})
    consumer.assign([TopicPartition(topic, 0, 0)])
    values = []

    def has_all():
        values.extend(m.value() for m in consumer.consume(100, 0.1) if m.error() is None)
        return len(values) >= count

    eventually("all records", has_all, PATIENCE_S, 0)
    consumer.close()
    assert digests(values) == digests(map(value_of, range(count)))


def create(cluster, topic, replicas=3):
    shape = ["--partitions", 1, "--replication", replicas]
    cluster.flotilla("topic", "create", topic, *shape, "--wait", "--timeout", "100s")


def as_admin(cluster):
    return cluster.rdkafka(**cluster.mtls(cluster.admin))


def leader_of(cluster, topic):
    def leader():
        return cluster[f"broker{n}"] if (n := cluster.topic(topic)["partitions"][0]["leader"]) in (1, 2, 3) else None

    return eventually("a leader", leader, PATIENCE_S)


def wait_for_transfers(cluster):
    def has_transfers():
        return any(cluster.metrics(node.name)["io_thread_transfers_total"] > 0 for node in cluster.brokers())

    eventually("a broker uses its I/O threads", has_transfers, PATIENCE_S)


def count_sockets(node):
    count = 0
    for descriptor in Path(f"/proc/{node.pid()}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            count += os.readlink(descriptor).startswith("socket:")
    return count


def test_plaintext_records_pass_through_the_threads(start_cluster):
    plain = start_cluster(settings=SETTINGS)
    settings = {"bootstrap.servers": plain.bootstrap}
    create(plain, "t", 1)
    writer = Writer(settings, "t")
    writer.send(60)
    writer.finish()
    assert_topic_holds(settings, "t", 60)
    wait_for_transfers(plain)


def test_flipped_bit_in_a_request_of_many_batches_rejects_only_its_batch(cluster):
    corrupt_message, batch_count, request_count = 2, 30, 6
    create(cluster, "many")
    writer = Writer(as_admin(cluster), "many")
    writer.send(1)
    writer.finish()
    intact = wire.recent_batch([NOISE[:16_000]])
    with cluster.wire(leader_of(cluster, "many").name, certs=cluster.admin) as connection:
        for number in range(request_count):
            batches = [bytearray(intact) for _ in range(batch_count)]
            batches[5 * number][70 + 3190 * number] ^= 1
            topic = {"name": "many", "partitions": [{"index": 0, "records": bytes(batch)} for batch in batches]}
            response = connection.ask("Produce", 7, acks=-1, timeout_ms=PATIENCE_S * 1000, topics=[topic])
            errors = [row["error_code"] for row in response["topics"][0]["partitions"]]
            assert errors == [0 if batch == intact else corrupt_message for batch in batches]
    for node in cluster.brokers():
        assert "corrupt entries" not in node.log.read_text(errors="replace")


def test_records_survive_a_certificate_reload_a_kill_and_a_shutdown_under_load(cluster):
    create(cluster, "faults")
    writer = Writer(as_admin(cluster), "faults")
    writer.send(40)
    cluster.flotilla("cert", "issue", cluster.certs, "--broker", "1=127.0.0.1", "--renew")
    writer.send(40)
    cluster.reload("broker1")
    for end in ("kill", "stop"):
        leader = leader_of(cluster, "faults")
        writer.send(40)
        if end == "kill":
            leader.kill()
        else:
            leader.stop(PATIENCE_S)
        log = leader.log.read_text(errors="replace")
        assert "Sanitizer" not in log
        assert end == "kill" or "] stopped\n" in log
        leader.start()
        writer.send(10)
        leader.wait_ready(PATIENCE_S)
    writer.finish()
    assert_topic_holds(as_admin(cluster), "faults", writer.sent)
    wait_for_transfers(cluster)


def test_clients_that_vanish_in_the_middle_of_large_frames_leave_nothing_behind(cluster):
    before = count_sockets(cluster["broker1"])
    for number in range(20):
        sock = cluster.connect("broker1", certs=cluster.admin)
        sock.sendall(struct.pack(">i", 900_000) + NOISE[: 40_000 * (number + 1)])
        if number % 2 == 0:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        sock.close()
    eventually("the connections are closed", lambda: count_sockets(cluster["broker1"]) < before + 10, PATIENCE_S)
    with cluster.wire("broker1", certs=cluster.admin) as connection:
        assert connection.ask("ApiVersions", 0)["error_code"] == 0


def test_damaged_tls_record_in_a_large_frame_closes_only_its_connection(cluster):
    with cluster.connect("broker1", certs=cluster.admin) as sock, socket.socket(fileno=os.dup(sock.fileno())) as raw:
        sock.sendall(struct.pack(">i", 900_000) + NOISE[:300_000])
        raw.settimeout(PATIENCE_S)
        raw.sendall(b"\x17\x03\x03\x10\x00" + NOISE[:0x1000])
        with contextlib.suppress(ssl.SSLError, ConnectionResetError):
            assert sock.recv(1) == b""
    with cluster.wire("broker1", certs=cluster.admin) as connection:
        assert connection.ask("ApiVersions", 0)["error_code"] == 0


@pytest.mark.full
def test_producers_that_offer_more_than_the_memory_budget_are_slowed_and_lose_nothing(cluster):
    topics = [f"crowd{number}" for number in range(6)]
    for topic in topics:
        create(cluster, topic)
    writers = [Writer(as_admin(cluster), topic) for topic in topics]
    for writer in writers:
        writer.send(100)
    for writer in writers:
        writer.finish()
        assert_topic_holds(as_admin(cluster), writer.topic, writer.sent)
