"""The systems with mutual TLS on every link: between brokers, to the controllers, and to the load's clients."""

import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from cluster import HOST
from servers import apache_kafka
from servers.secure_cluster import SecureCluster

from suite import systems, topics

TLS_PORTS = 20  # behind the plaintext ports of Kafka's brokers


class SecureFlotilla(systems.Flotilla):
    """It has no plaintext listener, so the requests of suite/topics.py do not reach it."""

    def launch(self, settings: Sequence[str] = ()) -> None:
        self.cluster = SecureCluster(self.directory, self.controllers, self.brokers,
                                     settings=[*self.settings, *settings], binaries=self.binaries)
        self.cluster.up(wait=False)

    def client_options(self) -> dict[str, Any]:
        return {"bootstrap": self.bootstrap, "certs": self.cluster.admin}

    def create_topic(self, name: str, partitions: int, configs: dict[str, int] | None = None) -> str:
        assert not configs
        self.cluster.flotilla("topic", "create", name, "--partitions", partitions, "--replication-factor",
                              topics.REPLICAS, "--wait")
        return name


class _SecureBroker(apache_kafka.Broker):
    def tls_address(self) -> str:
        return f"{HOST}:{self.port + TLS_PORTS}"

    def configuration(self) -> dict[str, Any]:
        plain, certs, keystore = super().configuration(), self.kafka.certs, self.folder / "keystore.pem"
        keystore.write_text("".join((certs / f"broker-{self.number}" / f).read_text() for f in ("key.pem", "cert.pem")))
        return plain | {
            "listeners": f"{plain['listeners']},SSL://{self.tls_address()}",
            "advertised.listeners": f"{plain['advertised.listeners']},SSL://{self.tls_address()}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:SSL",
            "inter.broker.listener.name": "SSL",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": keystore,
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": certs / "ca.pem",
            "ssl.client.auth": "required",
        }


class SecureApacheKafka(apache_kafka.ApacheKafka):
    """Its plaintext listeners serve only the benchmark's own requests, such as those that create topics."""

    def __init__(self, folder: Path, libs: Path | None, flotilla: Path) -> None:
        """The program `flotilla` issues the certificates."""
        super().__init__(folder, 3, systems.KAFKA_SETTINGS, libs, systems.KAFKA_JVM)
        self.brokers: list[_SecureBroker] = [_SecureBroker(self, number) for number in (1, 2, 3)]
        self.certs = self.folder / "certs"
        self.folder.mkdir(parents=True)
        nodes = [word for broker in self.brokers for word in ("--broker", f"{broker.number}={HOST}")]
        subprocess.run([flotilla, "cert", "init", self.certs, *nodes], stdout=subprocess.DEVNULL, check=True)


class SecureKafka(systems.Kafka):
    def client_options(self) -> dict[str, Any]:
        cluster = self._own_cluster()
        return {"bootstrap": ",".join(broker.tls_address() for broker in cluster.brokers),
                "certs": cluster.certs / "admin"}
