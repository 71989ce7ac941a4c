"""The Kafka clusters that are migrated, and their administration."""

import contextlib
import hashlib
import os
import subprocess
from pathlib import Path

from access.acl_cases import codes
from access.pki import Certificate, write_secret
from cluster import HOST, ClusterError, eventually
from servers.apache_kafka import CONTROLLER_PORTS, JVM, ApacheKafka, Broker, jars
from wire import Connection, WireError

TIMEOUT_S = 240
SCRAM = {"SCRAM-SHA-256": (1, "sha256"), "SCRAM-SHA-512": (2, "sha512")}  # Kafka's number, and the hash
SASL_PORTS, MTLS_PORTS, ZOOKEEPER_PORT = 100, 150, 200  # behind those of the plaintext listeners
SESSION_MS = 15_000
SMALL = {
    "offsets.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 3,
    "log.cleaner.dedupe.buffer.size": 4 << 20,
    "log.cleaner.backoff.ms": 1000,
    "log.initial.task.delay.ms": 0,
}


class Source(ApacheKafka):
    """A Kafka of a profile in tests/clients/java/pom.xml. It is administered through its plaintext listeners."""

    def __init__(self, folder, brokers=1, settings=None, profile="server"):
        jvm = [*JVM, "-Dorg.slf4j.simpleLogger.showDateTime=true",
               "-XX:MaxDirectMemorySize=1g"]  # Each thread keeps a buffer for its largest batch.
        super().__init__(folder, brokers, SMALL | (settings or {}), Path(jars(profile)).parent, jvm)

    def __exit__(self, *_):
        for broker in self.brokers:
            if broker.process:
                broker.kill()  # A clean stop takes many seconds.

    def ask(self, api, version, broker=1, **fields):
        """Fails if the response has any error code."""
        with Connection(self[f"broker{broker}"].address(), TIMEOUT_S) as connection:
            response = connection.ask(api, version, **fields)
        if errors := codes(response):
            raise ClusterError(f"Kafka's response to {api} has the errors {sorted(errors)}")
        return response

    def wait(self, what, check):
        def attempt():
            try:
                return check()
            except WireError as error:
                raise ClusterError(str(error)) from error

        return eventually(what, attempt, TIMEOUT_S, pause=0.2)

    def partitions(self, topic):
        response = self.ask("Metadata", 8, topics=[{"name": topic}], allow_auto_topic_creation=False)
        return sorted(response["topics"][0]["partitions"], key=lambda partition: partition["index"])

    def wait_settled(self, seconds=TIMEOUT_S):
        """Every broker knows all others, and every replica is in sync."""

        def is_settled(broker):
            response = self.ask("Metadata", 8, broker, topics=None)
            partitions = [partition for topic in response["topics"] for partition in topic["partitions"]]
            is_in_sync = all(len(row["isr_nodes"]) == len(row["replica_nodes"]) for row in partitions)
            return is_in_sync and len(response["brokers"]) == len(self.brokers)

        for broker in self.brokers:
            self.wait(f"Kafka's broker {broker.number} is ready", lambda broker=broker: is_settled(broker.number))

    def create_topic(self, name, partitions=1, configs=None, replicas=-1):
        settings = [{"name": key, "value": str(value)} for key, value in (configs or {}).items()]
        topic = {"name": name, "num_partitions": partitions, "replication_factor": replicas, "configs": settings}
        self.ask("CreateTopics", 4, timeout_ms=TIMEOUT_S * 1000, topics=[topic])
        self.wait(f"{name} has leaders", lambda: self.partitions(name))

    def trim(self, topic, offset):
        request = [{"name": topic, "partitions": [{"index": 0, "offset": offset}]}]
        self.ask("DeleteRecords", 1, self.partitions(topic)[0]["leader_id"], topics=request, timeout_ms=30_000)

    def raise_leader_epoch(self, topic, epoch):
        """Passes the leadership of partition 0 from replica to replica."""
        while (partition := self.partitions(topic)[0])["leader_epoch"] < epoch:
            replicas = partition["replica_nodes"][1:] + partition["replica_nodes"][:1]
            self.ask("AlterPartitionReassignments", 0,
                     topics=[{"name": topic, "partitions": [{"index": 0, "replicas": replicas}]}])

            def is_elected(leader=replicas[0]):
                with contextlib.suppress(ClusterError):  # ELECTION_NOT_NEEDED
                    self.ask("ElectLeaders", 2, topics=[{"name": topic, "partitions": [0]}])
                return self.partitions(topic)[0]["leader_id"] == leader

            self.wait(f"broker {replicas[0]} leads {topic}", is_elected)

    def committed(self, group, topic):
        """The group's row for partition 0 in an OffsetFetch response."""

        def fetch():
            coordinator = self.ask("FindCoordinator", 2, key=group)["node_id"]
            topics = [{"name": topic, "partition_indexes": [0]}]
            return self.ask("OffsetFetch", 5, coordinator, group_id=group, topics=topics)["topics"][0]["partitions"][0]

        return self.wait(f"the offsets of {group} are known", fetch)

    def create_user(self, name, password, mechanism):
        (number, digest), salt = SCRAM[mechanism], os.urandom(16)
        key = hashlib.pbkdf2_hmac(digest, password.encode(), salt, 4096)
        user = {"name": name, "mechanism": number, "iterations": 4096, "salt": salt, "salted_password": key}
        self.ask("AlterUserScramCredentials", 0, upsertions=[user])

    def allow(self, user, *acls):
        self.ask("CreateAcls", 1, creations=[acl.binding(user) for acl in acls])


class SecureBroker(Broker):
    def configuration(self):
        listeners = (f"PLAINTEXT://{self.address()},SASL_SSL://{HOST}:{self.port + SASL_PORTS},"
                     f"SSL://{HOST}:{self.port + MTLS_PORTS}")
        return super().configuration() | {
            "listeners": f"{listeners},CONTROLLER://{HOST}:{self.port + CONTROLLER_PORTS}",
            "advertised.listeners": listeners,
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_SSL:SASL_SSL,SSL:SSL",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS",
            "ssl.keystore.type": "PEM", "ssl.keystore.location": self.kafka.keystore,
            "ssl.truststore.type": "PEM", "ssl.truststore.location": self.kafka.ca,
            "listener.name.ssl.ssl.client.auth": "required",
            "sasl.enabled.mechanisms": ",".join(SCRAM),
            **{f"listener.name.sasl_ssl.{mechanism.lower()}.sasl.jaas.config":
               "org.apache.kafka.common.security.scram.ScramLoginModule required;" for mechanism in SCRAM},
            "listener.name.sasl_ssl.scram-sha-512.connections.max.reauth.ms": SESSION_MS,
        }


class SecureSource(Source):
    """Enforces ACLs on a listener with TLS and SCRAM, and on one with client certificates.

    The sessions of SCRAM-SHA-512 expire many times during a test."""

    def __init__(self, folder, brokers, settings=None):
        super().__init__(folder, brokers, settings)
        self.brokers = [SecureBroker(self, broker.number) for broker in self.brokers]
        self.sasl_bootstrap, self.mtls_bootstrap = (
            ",".join(f"{HOST}:{broker.port + ports}" for broker in self.brokers) for ports in (SASL_PORTS, MTLS_PORTS))
        self.folder.mkdir(parents=True)
        self.authority = Certificate("CN=Kafka's CA", is_ca=True)
        server = Certificate("CN=kafka", self.authority, hosts=[HOST])
        self.ca = write_secret(self.folder / "ca.pem", self.authority.pem)
        self.keystore = write_secret(self.folder / "keystore.pem", server.key_pem + server.pem)


class ZooKeeperSource(Source):
    """One broker of a version that needs ZooKeeper."""

    def __enter__(self):
        broker, port = self.brokers[0], self.port + ZOOKEEPER_PORT
        broker.folder.mkdir(parents=True)
        settings = {name: value for name, value in broker.configuration().items()
                    if not name.startswith(("process.", "controller.", "node."))}
        settings |= {"broker.id": 1, "listeners": f"PLAINTEXT://{broker.address()}",
                     "zookeeper.connect": f"{HOST}:{port}", "zookeeper.session.timeout.ms": 60_000}
        write_properties(broker.folder / "server.properties", settings)
        file = write_properties(self.folder / "zookeeper.properties", {
            "dataDir": self.folder / "zookeeper", "clientPortAddress": HOST, "clientPort": port,
            "admin.enableServer": "false"})
        with open(self.folder / "zookeeper.log", "ab") as log:
            command = broker.java("org.apache.zookeeper.server.ZooKeeperServerMain", file, flags=JVM)
            self.zookeeper = subprocess.Popen(command, stdout=log, stderr=log)
        return super().__enter__()

    def __exit__(self, *_):
        super().__exit__()
        self.zookeeper.kill()
        self.zookeeper.wait()


def write_properties(path, settings):
    return write_secret(path, "".join(f"{name}={value}\n" for name, value in settings.items()))
