"""Test clusters with mutual TLS between nodes, TLS and authentication for clients, and ACLs enforced.

    with SecureCluster(folder, controllers=1, brokers=1) as cluster:
        cluster.flotilla("topic", "create", "t", "--wait")       # as the super user Admin:admin
        Producer(cluster.rdkafka(**cluster.sasl("alice", "secret")))
        Producer(cluster.rdkafka(**cluster.mtls(cluster.issue_user("bob"))))
        sock = cluster.connect("broker1")                        # a TLS socket without a client certificate

The Kafka listeners offer mtls, both SCRAM mechanisms and PLAIN. HTTP is plaintext on loopback. No SCRAM user exists
until create_client() makes the super user of client.properties.
"""

import signal
import socket
import ssl
import threading
from pathlib import Path
from typing import Any

from cluster import HOST, TestCluster, eventually
from confluent_kafka import Producer
from wire import Connection


class SecureCluster(TestCluster):
    def __init__(self, folder: Path, controllers: int = 1, brokers: int = 1, **more: Any) -> None:
        super().__init__(folder, controllers, brokers, **more)
        self._write(self.folder, {**self.content, "secure": True})
        self._take({**self.content, "secure": True})
        self.ca = self.certs / "ca.pem"
        self.admin = self.certs / "admin"
        self.issue_certificates()

    def up(self, wait: bool = True, seconds: float = 60) -> None:
        self.issue_certificates()
        for node in self.nodes.values():
            node.start()
        for node in self.nodes.values() if wait else ():
            node.wait_ready(seconds)

    def run(self, *words: Any, **more: Any) -> Any:
        """Runs as the administrator, unless the words have --certs or --ca."""
        has_identity = "--certs" in words or "--ca" in words
        return super().run(*([] if has_identity else ["--certs", self.admin]), *words, **more)

    def issue_user(self, name: str) -> Path:
        """Returns the directory of a new client certificate for User:<name>."""
        self.flotilla("cert", "issue", self.certs, "--for-user", name, "--renew")
        return self.certs / f"user-{name}"

    def rdkafka(self, **settings: Any) -> dict[str, Any]:
        return {
            "bootstrap.servers": self.bootstrap,
            "security.protocol": "SSL",
            "ssl.ca.location": str(self.ca),
            **settings,
        }

    @staticmethod
    def sasl(user: str, password: str, mechanism: str = "SCRAM-SHA-256") -> dict[str, str]:
        return {
            "security.protocol": "SASL_SSL",
            "sasl.mechanism": mechanism,
            "sasl.username": user,
            "sasl.password": password,
        }

    @staticmethod
    def mtls(certs: Path) -> dict[str, str]:
        return {"ssl.certificate.location": str(certs / "cert.pem"), "ssl.key.location": str(certs / "key.pem")}

    def ssl_context(self, certs: Path | None = None) -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=self.ca)
        if certs is not None:
            context.load_cert_chain(certs / "cert.pem", certs / "key.pem")
        return context

    def connect(self, name: str, listener: str = "kafka", certs: Path | None = None) -> ssl.SSLSocket:
        sock = socket.create_connection((HOST, self[name].port(listener)), timeout=30)
        return self.ssl_context(certs).wrap_socket(sock, server_hostname=HOST)

    def count_lines(self, name: str, text: str) -> int:
        return self[name].log.read_text(errors="replace").count(text)

    def reload(self, name: str, outcome: str = "certificates loaded") -> None:
        """Sends SIGHUP, and waits for one more log line that contains `outcome`."""
        before = self.count_lines(name, outcome)
        self[name].signal(signal.SIGHUP)
        eventually(f"{name} logs: {outcome}", lambda: self.count_lines(name, outcome) > before, 60)

    def wire(
        self, name: str, listener: str = "kafka", certs: Path | None = None, source: str | None = None
    ) -> Connection:
        """A raw protocol client over TLS."""
        connection = Connection(self[name].address(listener), source=source)
        connection.socket = self.ssl_context(certs).wrap_socket(connection.socket, server_hostname=HOST)
        return connection


class SteadyProducer:
    """An idempotent producer that writes "<name> 0", "<name> 1", ... to a topic until finish()."""

    def __init__(self, name: str, topic: str, settings: dict[str, Any]) -> None:
        self.name, self.topic = name, topic
        self.sent = self.acknowledged = 0
        self.errors: list[Any] = []
        self._producer = Producer({"enable.idempotence": True, "reconnect.backoff.max.ms": 500, **settings})
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def __enter__(self) -> SteadyProducer:
        return self

    def __exit__(self, *_: object) -> None:
        self._stop()
        if hasattr(self, "_producer"):
            del self._producer  # Pending delivery callbacks refer to this object, in a cycle that gc cannot see.

    def _stop(self) -> None:
        self._stopping.set()
        self._thread.join()

    def _on_delivery(self, error: Any, _: Any) -> None:
        if error is None:
            self.acknowledged += 1
        else:
            self.errors.append(error)

    def _run(self) -> None:
        while not self._stopping.wait(0.02):
            self._producer.produce(
                self.topic, f"{self.name} {self.sent}", key=str(self.sent), on_delivery=self._on_delivery
            )
            self.sent += 1
            self._producer.poll(0)

    def wait_until_flowing(self) -> None:
        """Waits until records that are not even sent yet have been acknowledged."""
        wanted = self.sent + 5
        eventually("new records are acknowledged", lambda: self.errors or self.acknowledged >= wanted, 120)
        assert not self.errors

    def finish(self) -> list[str]:
        """Checks that no record failed, closes the connections, and returns the records."""
        self._stop()
        assert self._producer.flush(120) == 0
        assert (self.errors, self.acknowledged) == ([], self.sent)
        del self._producer
        return [f"{self.name} {number}" for number in range(self.sent)]
