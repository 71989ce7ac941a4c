#!/usr/bin/env python3
"""apache_kafka -- a real Apache Kafka on loopback: the reference that answers are compared with.

    with ApacheKafka(folder, brokers=3) as kafka:      # sys.path has tests/lib
        kafka.bootstrap                                # "127.0.0.1:23101,..."
        kafka["broker2"].kill(); kafka["broker2"].start(); kafka.wait_settled()

    apache_kafka.py FOLDER [BROKERS]                   # by hand: runs until Ctrl-C, says where it listens

It has the face of TestCluster (cluster.py), as far as both can have it. Its jars come through Maven, by
the versions in tests/clients/java/pom.xml; so it is never part of tests/run.
"""
import fcntl
import os
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).parents[1]))
from cluster import HOST, ROOT, WITH_PROXY, ClusterError, build_bin, eventually, free_ports  # noqa: E402
from wire import Connection, WireError  # noqa: E402

POM = ROOT / "tests/clients/java/pom.xml"
CLUSTER_ID = "RmxvdGlsbGEtdGVzdHM0Mg"  # any 16 bytes, in base64
CONTROLLER_PORTS = 50  # behind those of the brokers
JVM = ["-Xmx320m", "-Xms64m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xshare:auto"]


def jars(profile):
    """The class path of one profile of tests/clients/java/pom.xml, fetched again when that file changes."""
    folder = build_bin().parent.parent / "clients/java" / profile
    folder.parent.mkdir(parents=True, exist_ok=True)
    # Parts that run side by side want the same jars, and Maven does not lock its local repository.
    with open(folder.parent / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if folder.exists() and folder.stat().st_mtime < POM.stat().st_mtime:
            shutil.rmtree(folder)
        if not folder.exists():
            new = folder.with_suffix(".new")
            subprocess.run([WITH_PROXY, "mvn", "-q", "-B", "-f", str(POM), "-P", profile,
                            "dependency:copy-dependencies", "-DincludeScope=runtime", f"-DoutputDirectory={new}"],
                           check=True)
            new.rename(folder)
    return f"{folder}/*"


class Broker:
    """One process: a broker, and a controller where it is one of the first three."""

    def __init__(self, kafka, number):
        self.kafka, self.number, self.process = kafka, number, None
        self.folder = kafka.folder / f"broker{number}"
        self.port = kafka.port + number

    def address(self, _listener="kafka"):
        return f"{HOST}:{self.port}"

    def configuration(self):
        count = len(self.kafka.brokers)
        voters = ",".join(f"{n}@{HOST}:{self.kafka.port + CONTROLLER_PORTS + n}" for n in range(1, min(count, 3) + 1))
        replicas, majority = min(count, 3), min(count, 3) // 2 + 1
        return {
            "process.roles": "broker,controller" if self.number <= 3 else "broker", "node.id": self.number,
            "listeners": f"PLAINTEXT://{self.address()},CONTROLLER://{HOST}:{self.port + CONTROLLER_PORTS}",
            "advertised.listeners": f"PLAINTEXT://{self.address()}", "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": voters, "log.dirs": self.folder / "data", "auto.create.topics.enable": "false",
            "default.replication.factor": replicas,
            "offsets.topic.replication.factor": replicas, "transaction.state.log.replication.factor": replicas,
            "share.coordinator.state.topic.replication.factor": replicas, "share.coordinator.state.topic.min.isr": majority,
            "transaction.state.log.min.isr": majority, "group.initial.rebalance.delay.ms": 0,
            "log.retention.check.interval.ms": 3600000, **self.kafka.settings}

    def java(self, *words, flags=JVM):
        return ["java", *flags, "-cp", self.kafka.jars, *map(str, words)]

    def start(self):
        """One that runs is left alone."""
        if self.process and self.process.poll() is None:
            return
        file = self.folder / "server.properties"
        if not file.exists():
            self.folder.mkdir(parents=True, exist_ok=True)
            file.write_text("".join(f"{name}={value}\n" for name, value in self.configuration().items()))
            subprocess.run(self.java("kafka.tools.StorageTool", "format", "-t", CLUSTER_ID, "-c", file), check=True,
                           cwd=self.folder, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        with open(self.folder / "log", "ab") as log:
            self.process = subprocess.Popen(self.java("kafka.Kafka", file, flags=self.kafka.jvm), cwd=self.folder,
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)

    def end(self, number, seconds):
        self.process.send_signal(number)
        try:
            self.process.wait(seconds)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()

    def kill(self):
        self.end(signal.SIGKILL, 10)


class ApacheKafka:
    def __init__(self, folder, brokers=1, settings=None, libs=None, jvm=JVM):
        """`libs` is a directory of Kafka's jars to use instead of Maven's, and `jvm` has the brokers' JVM flags."""
        self.folder, self.port, self.settings, self.jvm = Path(folder).absolute(), free_ports(), settings or {}, jvm
        self.jars = f"{Path(libs).absolute()}/*" if libs else jars("server")
        self.brokers = [None] * brokers
        self.brokers = [Broker(self, number) for number in range(1, brokers + 1)]
        self.bootstrap = ",".join(broker.address() for broker in self.brokers)

    def __getitem__(self, name):
        return self.brokers[int(name.removeprefix("broker")) - 1]

    def wait_settled(self, seconds=120):
        """Every broker answers, and knows all others."""
        def knows(broker):
            with Connection(broker.address(), seconds=5) as c:
                return len(c.ask("DescribeCluster", 0)["brokers"]) == len(self.brokers)
        for broker in self.brokers:
            try:
                eventually(f"Kafka's broker {broker.number} is ready", lambda b=broker: knows(b), seconds, 0.3)
            except WireError as error:
                raise ClusterError(str(error)) from error

    def __enter__(self):
        signal.signal(signal.SIGTERM, lambda *_: sys.exit("ended by SIGTERM"))  # and leaves no JVM behind
        try:
            for broker in self.brokers:
                broker.start()
            self.wait_settled()
        except BaseException:
            self.__exit__(None)
            raise
        return self

    def __exit__(self, *_):
        for broker in self.brokers:
            if broker.process and broker.process.poll() is None:
                broker.process.send_signal(signal.SIGTERM)
        for broker in self.brokers:
            if broker.process:
                broker.end(signal.SIGTERM, 20)


def main():
    if not 2 <= len(sys.argv) <= 3:
        sys.exit(__doc__)
    with ApacheKafka(sys.argv[1], int((sys.argv + ["1"])[2])) as kafka:
        print(kafka.bootstrap, flush=True)
        signal.pause()


if __name__ == "__main__":
    main()
