"""`flotilla produce` and `consume` finish on a link that needs longer than a request's timeout."""

import contextlib
import queue
import socket
import socketserver
import subprocess
import threading
import time

import pytest
from cluster import HOST, TestCluster
from servers.kafka_proxy import KafkaProxy

pytestmark = pytest.mark.full
CHUNK_BYTES = 4096


class Relay(socketserver.BaseRequestHandler):
    def carry(self, source, target, backlog):
        chunks = queue.Queue(backlog)

        def read():
            with contextlib.suppress(OSError):
                while chunk := source.recv(CHUNK_BYTES):
                    chunks.put(chunk)
            chunks.put(b"")

        threading.Thread(target=read, daemon=True).start()
        with contextlib.suppress(OSError):
            while chunk := chunks.get():
                time.sleep(len(chunk) / self.server.bytes_per_s)
                target.sendall(chunk)
            target.shutdown(socket.SHUT_WR)

    def handle(self):
        with socket.create_connection(self.server.target) as broker:
            threading.Thread(target=self.carry, args=(self.request, broker, self.server.backlog), daemon=True).start()
            self.carry(broker, self.request, 1)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with TestCluster(tmp_path_factory.mktemp("slow") / "cluster", 1, 1) as c:
        yield c


@contextlib.contextmanager
def slow_link(cluster, bytes_per_s, is_tunnel=False):
    """A tunnel accepts all bytes at once, so their sender sees no progress."""
    with KafkaProxy(cluster.bootstrap) as proxy, socketserver.ThreadingTCPServer((HOST, 0), Relay) as link:
        link.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8 * CHUNK_BYTES)
        link.daemon_threads, link.target = True, proxy.server_address
        link.bytes_per_s, link.backlog = bytes_per_s, 0 if is_tunnel else 1
        proxy.edits["Metadata"] = lambda _, response: response["brokers"][0].update(port=link.server_address[1])
        threading.Thread(target=link.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield proxy, f"{HOST}:{link.server_address[1]}"
        finally:
            link.shutdown()


def test_consume_waits_for_a_response_that_keeps_arriving(cluster):
    line = "x" * 800_000 + "\n"
    cluster.flotilla("topic", "create", "down", "--partitions", 1, "--wait")
    cluster.flotilla("produce", "down", stdin=line)
    with slow_link(cluster, 60_000) as (proxy, address):
        assert cluster.flotilla("consume", "down", "--bootstrap", address) == line
        assert proxy.requests.count("Fetch") == 1


def test_produce_waits_for_a_request_that_keeps_leaving(cluster):
    line = "x" * 900_000 + "\n"
    cluster.flotilla("topic", "create", "up", "--partitions", 1, "--wait")
    with slow_link(cluster, 60_000) as (proxy, address):
        cluster.flotilla("produce", "up", "--bootstrap", address, stdin=line)
        assert proxy.requests.count("Produce") == 1
    assert cluster.flotilla("consume", "up") == line


def test_keyed_produce_sends_no_more_at_once_than_a_tunnel_carries_in_time(cluster, tmp_path):
    lines, source = [f"k{n}:{n:0100}" for n in range(20_000)], tmp_path / "input"
    source.write_text("\n".join(lines))
    cluster.flotilla("topic", "create", "tunnel", "--partitions", 24, "--wait")
    with slow_link(cluster, 125_000, is_tunnel=True) as (_, address), source.open() as stdin:
        done = subprocess.run([cluster.binary("flotilla"), "produce", "tunnel", "--key", ":", "--bootstrap", address],
                              stdin=stdin, capture_output=True, timeout=120, check=False)
    assert done.returncode == 0, done.stderr
    assert sorted(cluster.flotilla("consume", "tunnel", "--key", ":").split()) == sorted(lines)
