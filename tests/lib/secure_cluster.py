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
from pathlib import Path
from typing import Any

from cluster import HOST, TestCluster, eventually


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
        self.flotilla("cert", "issue", self.certs, "--user", name, "--renew")
        return self.certs / f"user-{name}"

    def rdkafka(self, **settings: Any) -> dict[str, Any]:
        return {"bootstrap.servers": self.bootstrap, "security.protocol": "SSL", "ssl.ca.location": str(self.ca),
                **settings}

    @staticmethod
    def sasl(user: str, password: str, mechanism: str = "SCRAM-SHA-256") -> dict[str, str]:
        return {"security.protocol": "SASL_SSL", "sasl.mechanism": mechanism, "sasl.username": user,
                "sasl.password": password}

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
