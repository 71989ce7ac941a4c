"""Bad input on every port gets an error or a closed connection, with few log lines and bounded memory.

During each test, an ordinary client writes and reads. The sleeps keep a load up while that client and the memory are
watched. Unit tests and fuzz targets cover the single parsers."""

import contextlib
import os
import random
import resource
import socket
import struct
import threading
import time
from pathlib import Path

import pytest
from cluster import TestCluster, eventually
from wire import APIS, Closed, Connection, recent_batch, request_header, uvarint

MEMORY_MIB = 32  # what a broker may hold for requests and answers
GROWTH_MIB = 512  # by so much a process may grow: a sanitized one keeps several times what a released one does
PATIENCE_S = 20  # the longest that the customer may wait, on a busy machine
TLS_HELLO = bytes.fromhex("1603010200010001fc0303") + bytes(500)
IDLE = 2000
MUCH_S = 15  # the longest that any single request may take
NOT_LEADER = 6  # Kafka's error code
ASSERTS_DURATIONS = os.environ.get("TESTS_TIER") == "full"
DICE = random.Random(3)


def is_closed(s, seconds=PATIENCE_S):
    """Whether the other side ends it; what it says before does not count."""
    s.settimeout(seconds)
    try:
        while s.recv(65536):
            pass
        return True
    except ConnectionError:
        return True
    except TimeoutError:
        return False


def dial(address, source=None):
    host, port = address.rsplit(":", 1)
    return socket.create_connection(
        (host, int(port)), timeout=PATIENCE_S, source_address=(source, 0) if source else None
    )


def produce(connection, records, topic="customer"):
    answer = connection.ask(
        "Produce",
        9,
        acks=-1,
        timeout_ms=10000,
        topics=[{"name": topic, "partitions": [{"index": 0, "records": records}]}],
    )
    return answer["topics"][0]["partitions"][0]


def fetch(connection, topic, offset, bytes_max):
    answer = connection.ask("Fetch", 11, **fetch_fields(topic, offset, bytes_max))
    return answer["topics"][0]["partitions"][0]


def fetch_fields(topic, offset, bytes_max):
    return {
        "max_wait_ms": 5000,
        "min_bytes": 1,
        "max_bytes": bytes_max,
        "topics": [{"name": topic, "partitions": [{"index": 0, "fetch_offset": offset, "max_bytes": bytes_max}]}],
    }


class Customer(threading.Thread):
    """Writes and reads through one connection after the other; remembers the longest wait."""

    def __init__(self, address):
        super().__init__(daemon=True)
        self.address, self.longest, self.served, self.error, self.is_done = address, 0, 0, None, False

    def insist(self, ask):
        """As every client does when a leader is not ready: a loop that stood still reads first what waits."""
        until = time.monotonic() + PATIENCE_S
        while (answer := ask())["error_code"] == NOT_LEADER and time.monotonic() < until:
            time.sleep(0.1)
        return answer

    def visit(self):
        with Connection(self.address, 2 * PATIENCE_S) as c:
            written = self.insist(lambda: produce(c, recent_batch([b"still there"])))
            assert written["error_code"] == 0, f"the customer writes: {written}"
            read = self.insist(lambda: fetch(c, "customer", written["base_offset"], 1 << 20))
            assert b"still there" in (read["records"] or b""), f"the customer reads: {read}"

    def run(self):
        try:
            while not self.is_done:
                begun = time.monotonic()
                self.visit()
                self.longest, self.served = max(self.longest, time.monotonic() - begun), self.served + 1
                time.sleep(0.05)
        except Exception as error:  # The fixture reports it.
            self.error = error


class Scene:
    def __init__(self, cluster):
        self.cluster = cluster
        broker, controller = cluster["broker1"], cluster["controller1"]
        self.kafka = broker.address("kafka")
        self.framed = {
            "broker1": [self.kafka, broker.address("control")],
            "controller1": [controller.address("control")],
        }
        self.descriptors = {name: cluster.descriptors(name) for name in self.framed}
        self.http = {"broker1": broker.address("http"), "controller1": controller.address("http")}

    def ports(self):
        return [(name, address) for name, addresses in self.framed.items() for address in addresses]

    def resident(self, name):
        statm = Path(f"/proc/{self.cluster[name].pid()}/statm").read_text(encoding="utf-8")
        return int(statm.split()[1]) * resource.getpagesize() >> 20

    def lines(self, name, words):
        return [text for _, _, text in self.cluster.log_lines(name) if words in text]


class Scales(threading.Thread):
    """The most memory that each process had."""

    def __init__(self, scene, names):
        super().__init__(daemon=True)
        self.scene, self.is_done = scene, False
        self.first = {name: scene.resident(name) for name in names}
        self.most = dict(self.first)

    def run(self):
        while not self.is_done:
            with contextlib.suppress(OSError):  # it ended: others tell why
                for name in self.most:
                    self.most[name] = max(self.most[name], self.scene.resident(name))
            time.sleep(0.1)


@pytest.fixture(scope="module")
def watched_cluster(tmp_path_factory):
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (limits[1], limits[1]))
    settings = [f"brokers:memory={MEMORY_MIB}MiB", "max.connections.per.ip=10000"]
    cluster = TestCluster(tmp_path_factory.mktemp("bad-input") / "cluster", 1, 1, settings)
    # The sanitizer's quarantine of freed memory would count as growth.
    cluster.environment["ASAN_OPTIONS"] = os.environ.get("ASAN_OPTIONS", "") + ":quarantine_size_mb=8"
    with cluster:
        for topic, partitions in (("customer", 1), ("big", 1), ("wide", 200)):
            cluster.flotilla("topic", "create", topic, "--partitions", partitions, "--wait")
        scene = Scene(cluster)
        scales = Scales(scene, ("broker1", "controller1"))
        scales.start()
        yield scene, scales
        scales.is_done = True
    resource.setrlimit(resource.RLIMIT_NOFILE, limits)


@pytest.fixture
def scene(watched_cluster):
    """Checks that an ordinary client is served throughout the test, and that memory stays bounded."""
    scene, scales = watched_cluster
    customer = Customer(scene.kafka)
    customer.start()
    yield scene
    customer.is_done = True
    customer.join()
    assert customer.error is None
    assert customer.longest < PATIENCE_S or not ASSERTS_DURATIONS
    for name, first_mib in scales.first.items():
        assert scales.most[name] <= first_mib + GROWTH_MIB, name


# ---- one stranger at a time --------------------------------------------------------------------------


def test_other_protocols_are_closed_with_one_log_line(scene):
    for name, address in scene.ports():
        for data, words in (
            (b"GET / HTTP/1.1\r\nHost: x\r\n\r\n", "this looks like HTTP"),
            (TLS_HELLO, "this looks like a TLS hello"),
            (b"\xff" * 100, "frame length -1 is outside"),
            (struct.pack(">i", 0x7FFFFFFF) + bytes(100), "frame length 2147483647 is outside"),
        ):
            with dial(address) as c:
                peer = "peer={}:{} ".format(*c.getsockname())
                earlier = len(scene.lines(name, peer))  # A connection to another listener may have had this port.
                c.sendall(data)
                assert is_closed(c), f"{address} of {name} closes at {words}"
            said = eventually(f"a line about {words}", lambda n=name, p=peer, k=earlier: scene.lines(n, p)[k:])
            assert len(said) == 1 and words in said[0], f"one line: {said}"
    with contextlib.ExitStack() as stack:  # all at once: what may still become a request is waited for
        strangers = [stack.enter_context(dial(address)) for address in scene.http.values() for _ in range(4)]
        for i, c in enumerate(strangers):
            with contextlib.suppress(ConnectionError):
                c.sendall(
                    (TLS_HELLO, DICE.randbytes(5000), b"GET /" + b"x" * 100000 + b" HTTP/1.1\r\n\r\n", bytes(20))[i % 4]
                )
        assert all(is_closed(c) for c in strangers), "HTTP closes what is none"


def test_false_counts_and_lengths_get_a_response_or_a_close(scene):
    """Whole frames of every API there is, with counts, lengths and bytes that are not so."""
    ended = answered = 0
    for _, address in scene.ports():
        for api in APIS.values():
            for version in {api.versions.lo, api.versions.hi}:
                bodies = [
                    b"\x7f\xff\xff\xff" * 4,
                    b"\xff\xff\xff\xff\x0f" * 4,
                    DICE.randbytes(DICE.randrange(200)),
                    b"",
                ]
                for body in bodies:
                    with Connection(address) as c:
                        c.send(request_header(api, version, 1) + body)
                        c.socket.shutdown(socket.SHUT_WR)
                        try:
                            c.receive()
                            answered += 1
                        except Closed:
                            ended += 1
    print(f"  {ended} connections ended, {answered} requests were answered")


def test_unknown_versions_are_rejected_as_by_kafka(scene):
    """As Kafka does: ApiVersions is answered in its version 0 with what there is, others end the connection."""
    with Connection(scene.kafka) as c:
        c.send(struct.pack(">hhihb", 18, 99, 7, -1, 0))
        frame = c.receive()
        assert frame[:6] == struct.pack(">ih", 7, 35), f"ApiVersions 99: {frame.hex()}"
        rows = APIS["ApiVersions"].decode("response", 0, frame[4:])["api_keys"]
        assert [r["key"] for r in rows] == [18], f"its own range: {rows}"
        assert c.ask("ApiVersions", 0)["error_code"] == 0, "the connection goes on"
    for key, version in ((3, 99), (0, 99), (999, 0), (-1, 0), (3, -1)):
        with Connection(scene.kafka) as c:
            c.send(struct.pack(">hhih", key, version, 7, -1) + bytes(10))
            assert is_closed(c.socket), f"api {key} version {version} ends the connection"


def test_a_wrong_checksum_rejects_the_batch_and_keeps_the_connection(scene):
    good = recent_batch([b"x" * 100])
    with Connection(scene.kafka) as c:
        for at in (20, 30, 70, len(good) - 1):
            bad = bytearray(good)
            bad[at] ^= 1
            answer = produce(c, bytes(bad))
            assert answer["error_code"] in (2, 87), f"a flipped bit in byte {at} of a batch: {answer}"
        assert produce(c, good)["error_code"] == 0, "the connection goes on"


# ---- many at a time ----------------------------------------------------------------------------------


def test_a_flood_of_bad_connections_logs_few_lines(scene):
    for name, address in scene.ports():
        before, begun = len(scene.lines(name, "bad input")), time.monotonic()
        for _ in range(300):
            with dial(address) as c:
                c.sendall(b"GET / HTTP/1.1\r\n\r\n")
                is_closed(c)
        lines, seconds = len(scene.lines(name, "bad input")) - before, time.monotonic() - begun
        assert lines <= 22 + seconds, f"300 strangers at {address} in {seconds:.1f} s: {lines} lines"


def test_idle_connections_block_no_client_and_are_released(scene):
    """So many that say nothing, at each port; who serves them has descriptors to spare afterwards."""
    for name, address in scene.ports() + list(scene.http.items()):
        with contextlib.ExitStack() as stack:
            for _ in range(IDLE):
                stack.enter_context(dial(address))
            if (name, address) in scene.ports():
                eventually(f"{address} of {name} has taken them", lambda n=name: scene.cluster.descriptors(n) >= IDLE)
                Customer(scene.kafka).visit()
        eventually(
            f"{address} of {name} lets them go",
            lambda n=name: scene.cluster.descriptors(n) <= scene.descriptors[n] + 50,
        )
    for name in scene.http:
        eventually(f"HTTP of {name} answers again", lambda n=name: scene.cluster.metrics(n))


def test_an_announced_length_allocates_no_memory(scene):
    """A length from the wire is no reason to allocate."""
    with contextlib.ExitStack() as stack:
        for _ in range(200):
            for _, address in scene.ports():
                stack.enter_context(dial(address)).sendall(struct.pack(">i", 30 << 20) + bytes(1000))
        time.sleep(1)


def test_consumers_that_never_read_block_no_client(scene):
    big = recent_batch([bytes(900_000)])
    with Connection(scene.kafka) as c:
        for _ in range(16):
            assert produce(c, big, "big")["error_code"] == 0, "16 records of 900 kB are written"
    with contextlib.ExitStack() as stack:
        for _ in range(100):
            c = stack.enter_context(Connection(scene.kafka))
            for _ in range(30):
                c.tell("Fetch", 11, **fetch_fields("big", 0, 50 << 20))
        time.sleep(3)


def test_incomplete_frames_beyond_the_memory_budget_block_no_client(scene):
    """More than the broker may hold, begun and not ended: it must not be the end of everybody else."""
    with contextlib.ExitStack() as stack:
        for _ in range(8):
            c = stack.enter_context(dial(scene.kafka))
            c.setblocking(False)
            with contextlib.suppress(BlockingIOError):
                rest = struct.pack(">i", 90 << 20) + bytes(20 << 20)
                until = time.monotonic() + 1
                while rest and time.monotonic() < until:
                    try:
                        rest = rest[c.send(rest[: 1 << 20]) :]
                    except BlockingIOError:
                        time.sleep(0.01)
        time.sleep(3)


def array(count, item):
    """The same element so often, as flexible versions have it."""
    return uvarint(count + 1) + item * count


def names(count, item):
    """Elements that begin with a name, each another."""
    return uvarint(count + 1) + b"".join(text(b"%d" % i) + item for i in range(count))


def text(name):
    return uvarint(len(name) + 1) + name


def test_requests_with_huge_arrays_block_no_client(scene):
    """What is short to say, and long to do for whoever compares each with each or takes the same anew each time."""
    number, end, second = struct.pack(">i", 0), b"\0", struct.pack(">i", 1000)
    requests = {
        "Metadata": (9, array(3000, text(b"wide") + end) + 3 * b"\0" + end),
        "ListGroups": (4, array(500000, text(b"x")) + end),
        "DescribeLogDirs": (2, array(1, text(b"wide") + array(1000000, struct.pack(">i", -1)) + end) + end),
        "ListOffsets": (
            7,
            struct.pack(">ib", -1, 0)
            + array(1, text(b"big") + array(3000, struct.pack(">iiq", 0, -1, 1) + end) + end)
            + end,
        ),
        "OffsetFetch": (7, text(b"much") + array(1, text(b"customer") + array(100000, number) + end) + b"\0" + end),
        "ListPartitionReassignments": (
            0,
            second + array(1, text(b"wide") + array(1000000, struct.pack(">i", -1)) + end) + end,
        ),
        "ElectLeaders": (2, b"\0" + array(200000, text(b"x") + array(0, b"") + end) + second + end),
        "DeleteTopics": (4, names(100000, b"") + second + end),
        "IncrementalAlterConfigs": (
            1,
            array(1, b"\2" + text(b"wide") + names(100000, b"\1\0" + end) + end) + b"\0" + end,
        ),
        "CreateTopics": (5, names(30000, struct.pack(">ih", -5, 1) + array(0, b"") * 2 + end) + second + b"\0" + end),
    }
    with Connection(scene.kafka) as c:  # notes that are told again and again
        eventually("a coordinator", lambda: c.ask("FindCoordinator", 3, key="much")["error_code"] == 0)
        c.ask(
            "OffsetCommit",
            2,
            group_id="much",
            generation_id_or_member_epoch=-1,
            topics=[
                {
                    "name": "customer",
                    "partitions": [{"partition_index": 0, "committed_offset": 1, "committed_metadata": "x" * 4096}],
                }
            ],
        )
    for name, (version, body) in requests.items():
        begun = time.monotonic()
        with Connection(scene.kafka, 60) as c:
            c.send(request_header(APIS[name], version, 1) + body)
            with contextlib.suppress(Closed):
                c.receive()
        seconds = time.monotonic() - begun
        assert seconds < MUCH_S or not ASSERTS_DURATIONS, f"{name} of {len(body)} bytes takes {seconds:.1f} s"


def test_wide_fetches_that_wait_use_bounded_memory(scene):
    """A partition costs who reads it 16 bytes, and the broker a thousand, for as long as the reader likes."""
    body = (
        struct.pack(">iiiib", -1, 20000, 1, 1 << 20, 0)
        + struct.pack(">ih", 1, 4)
        + b"wide"
        + struct.pack(">i", 10000)
        + struct.pack(">iqi", 0, 0, 1) * 10000
    )
    with contextlib.ExitStack() as stack:
        for _ in range(40):
            stack.enter_context(Connection(scene.kafka)).send(request_header(APIS["Fetch"], 4, 1) + body)
            time.sleep(0.2)


@pytest.mark.ci
def test_clients_that_send_a_byte_a_second_get_a_response(start_cluster):
    """A broker that is short of memory closes such clients, so this one has a cluster of its own."""
    address = start_cluster()["broker1"].address("kafka")
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Connection(address, 60)) for _ in range(20)]
        for byte in struct.pack(">ihhih", 10, 18, 0, 7, -1):
            for c in clients:
                c.send_raw(bytes([byte]))
            time.sleep(1)
        assert {c.receive()[:6] for c in clients} == {struct.pack(">ih", 7, 0)}
