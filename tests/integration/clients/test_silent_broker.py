"""Real clients leave a paused broker. Their own timeouts are longer than the tests wait, so only the other brokers
can have told them. tests/sim/scenarios/test_silent_broker.c has the limits and the timing."""

import contextlib
import itertools
import resource
import subprocess
import threading
import time
from collections import deque
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from access import acl_client
from cluster import TestCluster, eventually
from confluent_kafka import Consumer, Producer
from servers.secure_cluster import SecureCluster
from wire import Closed, Connection, recent_batch

PARTITIONS = 3
WAIT_S = 90
PATIENT = {"socket.timeout.ms": 300000, "log_level": 0}
STAYS_LISTED = ["controllers:broker.session.timeout.ms=10m"]  # so that the controllers do not drop the broker


def create_topic(cluster: TestCluster, name: str) -> dict[int, int]:
    """Returns the partition that each broker leads."""
    cluster.flotilla("topic", "create", name, "--partitions", PARTITIONS, "--wait")

    def led() -> dict[int, int] | None:
        found = {row["leader"]: index for index, row in enumerate(cluster.topic(name)["partitions"])}
        return found if len(found) == PARTITIONS else None

    return eventually(f"each broker leads a partition of {name}", led)


def reconnects(cluster: TestCluster) -> float:
    return sum(cluster.metrics(name)["client_reconnects_total"] for name in ("broker1", "broker2"))


@contextlib.contextmanager
def third_broker_paused(cluster: TestCluster) -> Iterator[None]:
    cluster["broker3"].pause()
    try:
        yield
    finally:
        cluster["broker3"].kill()


class Writer:
    """Writes the numbers from 0 to each partition, and never waits for a response."""

    def __init__(self, settings: dict[str, Any], topic: str) -> None:
        self.offsets: list[dict[int, int]] = [{} for _ in range(PARTITIONS)]  # by number
        self.failures: list[object] = []
        self.sent = 0
        self.is_done = threading.Event()
        self.thread = threading.Thread(target=self.run, args=(settings, topic))

    def note(self, error: object, message: Any) -> None:
        if error:
            self.failures.append(error)
        self.offsets[message.partition()][int(message.value())] = message.offset()

    def run(self, settings: dict[str, Any], topic: str) -> None:
        producer = Producer({**settings, **PATIENT, "request.timeout.ms": 300000, "linger.ms": 0})
        while not self.is_done.wait(0.005):
            for partition in range(PARTITIONS):
                producer.produce(topic, str(self.sent), partition=partition, on_delivery=self.note)
            self.sent += 1
            producer.poll(0)

    def wait_for_new_records(self) -> int:
        number = self.sent
        eventually("all partitions acknowledge", lambda: all(number in each for each in self.offsets), WAIT_S)
        return number

    def __enter__(self) -> Writer:
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.is_done.set()
        self.thread.join()


def read_until(consumer: Consumer, number: int) -> None:
    reached: set[int] = set()

    def has_reached() -> bool:
        reached.update(m.partition() for m in consumer.consume(1000, 0.1) if not m.error() and int(m.value()) >= number)
        return len(reached) == PARTITIONS

    eventually(f"record {number} of each partition is read", has_reached, WAIT_S, pause=0)


@pytest.mark.parametrize("is_idempotent", [True, pytest.param(False, marks=pytest.mark.ci)])
def test_librdkafka_with_tls_and_scram_resumes_without_duplicates_or_a_rebalance(tmp_path, is_idempotent):
    """Only a producer without a producer id has to wait for the end of the broker's session."""
    with SecureCluster(tmp_path / "cluster", brokers=3, settings=STAYS_LISTED if is_idempotent else []) as cluster:
        cluster.create_client()
        settings = dict(line.split("=", 1) for line in cluster.client_properties.read_text().splitlines())
        led = create_topic(cluster, "t")
        consumer = Consumer({**settings, **PATIENT, "group.id": "g", "session.timeout.ms": 240000})
        assignments = []
        consumer.subscribe(["t"], on_assign=lambda _, partitions: assignments.append(partitions))
        with Writer({**settings, "enable.idempotence": is_idempotent}, "t") as writer:
            read_until(consumer, writer.wait_for_new_records())
            with third_broker_paused(cluster):
                eventually("a connection is closed", lambda: reconnects(cluster), WAIT_S)
                read_until(consumer, writer.wait_for_new_records())
        assert len(assignments) == 1 and not writer.failures
        consumer.close()
        for broker in (1, 2):
            assert all(number == offset for number, offset in writer.offsets[led[broker]].items())


def test_a_stall_within_the_session_makes_a_default_producer_double_no_record(start_cluster):
    """The stall lasts until an idempotent producer has left the broker, however slow the machine is."""
    cluster = start_cluster(brokers=3, settings=STAYS_LISTED)
    partition = create_topic(cluster, "t")[3]
    cluster.flotilla("topic", "create", "witness", "--place", "3,1,2", "--place", "1,2,3", "--place", "2,3,1", "--wait")
    settings = {"bootstrap.servers": cluster.bootstrap}
    followers = [cluster["broker1"], cluster["broker2"]]
    with Writer(settings, "t") as writer, Writer({**settings, "enable.idempotence": True}, "witness") as witness:
        writer.wait_for_new_records()
        witness.wait_for_new_records()
        for follower in followers:
            follower.pause()
        time.sleep(0.1)  # The leader sends them records that it cannot acknowledge yet.
        cluster["broker3"].pause()
        for follower in followers:
            follower.resume()
        witness.wait_for_new_records()
        cluster["broker3"].resume()
        last = writer.wait_for_new_records()
        eventually("all records are acknowledged", lambda: writer.offsets[partition].keys() >= set(range(last)), WAIT_S)
    stored = map(int, cluster.flotilla("consume", "t", "--partition", partition).split())
    assert sorted(number for number in stored if number < last) == list(range(last))
    assert not writer.failures


def test_the_cli_leaves_a_silent_leader_before_its_request_times_out(start_cluster):
    cluster = start_cluster(brokers=3, settings=STAYS_LISTED)
    partition = create_topic(cluster, "t")[3]
    command = [cluster.binary("flotilla"), "produce", "t", "--partition", str(partition), "--timeout", "11s",
               "--bootstrap", ",".join(reversed(cluster.bootstrap.split(",")))]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as producer:
        print("first", file=producer.stdin, flush=True)
        eventually("the first record is written", lambda: "first" in cluster.flotilla("consume", "t"))
        with third_broker_paused(cluster):
            errors = producer.communicate("second\n", WAIT_S)[1]
            assert producer.returncode == 0, errors
            assert cluster.flotilla("consume", "t").split() == ["first", "second"]


def transactional_id_at(cluster: TestCluster, broker: int) -> str:
    with Connection(cluster["broker1"].address("kafka")) as connection:
        return next(name for name in map(str, itertools.count())
                    if connection.ask("FindCoordinator", 3, key=name, key_type=1)["node_id"] == broker)


def test_a_transaction_commits_across_the_closing_of_its_connections(start_cluster):
    cluster = start_cluster(brokers=3, settings=STAYS_LISTED)
    led = create_topic(cluster, "t")
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "log_level": 0, "transaction.timeout.ms": 600000,
                         "transactional.id": transactional_id_at(cluster, 1)})
    producer.init_transactions(WAIT_S)
    producer.begin_transaction()
    numbers = itertools.count()

    def write() -> None:
        producer.produce("t", str(next(numbers)), partition=led[2])
        assert producer.flush(WAIT_S) == 0

    write()
    with third_broker_paused(cluster):
        eventually("a connection is closed", lambda: write() or reconnects(cluster), WAIT_S)
        write()
        producer.commit_transaction(WAIT_S)
        expected = list(map(str, range(next(numbers))))
        # The markers follow the response to EndTxn.
        assert eventually("the commit is visible", lambda: cluster.flotilla("consume", "t").split(), WAIT_S) == expected


@pytest.mark.full
def test_writes_continue_while_2000_connections_with_tls_and_scram_are_made_again(tmp_path):
    count = 2000
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with SecureCluster(tmp_path / "cluster", brokers=3, settings=["brokers:max.connections.per.ip=5000"]) as cluster:
        led = create_topic(cluster, "t")
        context = cluster.ssl_context()

        def connect(certs: Any = None) -> Connection:
            connection = Connection(cluster["broker1"].address("kafka"), WAIT_S)
            tls = cluster.ssl_context(certs) if certs else context
            connection.socket = tls.wrap_socket(connection.socket, server_hostname=cluster["broker1"].host)
            return connection

        batch = recent_batch()

        def write(connection: Connection) -> int:
            topics = [{"name": "t", "partitions": [{"index": led[1], "records": batch}]}]
            response = connection.ask("Produce", 7, acks=-1, timeout_ms=WAIT_S * 1000, topics=topics)
            return response["topics"][0]["partitions"][0]["error_code"]

        def log_in(_: object = None) -> Connection:
            connection = connect()
            connection.ask("ApiVersions", 3, client_software_name="librdkafka", client_software_version="2.16.0")
            acl_client.authenticate(connection, "alice")
            return connection

        with connect(cluster.admin) as healthy, ThreadPoolExecutor(8) as pool:
            acl_client.create_users(healthy, ["alice"])
            eventually("the user is known", log_in).socket.close()
            connections = deque(pool.map(log_in, range(count)))
            logins = []

            def is_open(connection: Connection) -> bool:
                """The user may not write, which keeps these requests cheap."""
                try:
                    write(connection)
                except Closed:
                    connection.socket.close()
                    logins.append(pool.submit(log_in))
                    return False
                return True

            def all_have_logged_in_again() -> bool:
                for _ in range(min(100, len(connections))):
                    if is_open(connection := connections.popleft()):
                        connections.append(connection)
                assert write(healthy) == 0
                return not connections and all(login.done() for login in logins)

            with third_broker_paused(cluster):
                eventually("every client logs in again", all_have_logged_in_again, 4 * WAIT_S, pause=0)
                for login in logins:
                    login.result().socket.close()
