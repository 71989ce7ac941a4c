"""Processes of tests/clients/java/StreamsJob.java on Kafka Streams 4.4, and the traffic that goes through them."""

import collections
import functools
import itertools
import subprocess
import threading
import time
from pathlib import Path

from cluster import ROOT, eventually
from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from servers.apache_kafka import JVM, jars

PARTITIONS = 4
WORDS = [f"word{number}" for number in range(20)]
TIMEOUT_S = 240


@functools.cache
def class_path() -> str:
    libraries = jars("streams-4.4")
    classes = Path(libraries).parents[1] / "classes-streams"
    sources = [ROOT / f"tests/clients/java/{name}.java" for name in ("StreamsJob", "StreamsJoins")]
    subprocess.run(
        ["javac", *(f"-J{flag}" for flag in JVM), "-proc:none", "-d", classes, "-cp", libraries, *sources], check=True
    )
    return f"{classes}:{libraries}"


class Process:
    """A later process with the same directory finds the local state.

    Its name is the host of its endpoint, where nothing listens."""

    def __init__(
        self, directory: Path, bootstrap: str, job: str, settings: dict[str, object], program: str = "StreamsJob"
    ) -> None:
        directory.mkdir(exist_ok=True)
        settings = {
            "application.id": job,
            "bootstrap.servers": bootstrap,
            "group.protocol": "streams",
            "state.dir": directory,
            "application.server": f"{directory.name}:1",
            "statestore.cache.max.bytes": 0,
            **settings,
        }
        (directory / "properties").write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        self.log = directory / "log"
        flags = [*JVM, f"-Djava.io.tmpdir={directory}", "-Dorg.slf4j.simpleLogger.showDateTime=true"]
        with self.log.open("a") as log:
            self.java = subprocess.Popen(["java", *flags, "-cp", class_path(), program, directory / "properties"],
                                         stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)

    def query(self, word: str) -> str:
        assert self.java.stdout
        print(word, file=self.java.stdin, flush=True)
        return self.java.stdout.readline().strip()

    def stop(self) -> None:
        self.java.communicate(timeout=TIMEOUT_S)
        assert self.java.returncode == 0, f"see {self.log}"

    def kill(self) -> None:
        self.java.kill()
        self.java.wait()


class Traffic:
    """Writes every word up to ten times a second, and reads the committed output."""

    def __init__(self, bootstrap: str, job: str, earlier_rounds: int = 0) -> None:
        self.job, self.rounds, self.is_writing = job, earlier_rounds, True
        self.results: dict[str, list[str]] = collections.defaultdict(list)
        self.arrivals: list[list[float]] = [[] for _ in range(PARTITIONS)]
        self._is_closed = False
        self._thread = threading.Thread(target=self._run, args=(bootstrap,), daemon=True)
        self._thread.start()

    def _run(self, bootstrap: str) -> None:
        common = {"bootstrap.servers": bootstrap, "log_level": 0, "reconnect.backoff.max.ms": 500,
                  "topic.metadata.refresh.interval.ms": 500}
        producer = Producer(common | {"enable.idempotence": True, "partitioner": "murmur2"})
        consumer = Consumer(common | {"group.id": "unused", "enable.auto.commit": False, "fetch.wait.max.ms": 50,
                                      "fetch.error.backoff.ms": 100})
        consumer.assign([TopicPartition(f"{self.job}-out", p, OFFSET_BEGINNING) for p in range(PARTITIONS)])
        for word in WORDS:
            producer.produce(f"{self.job}-labels", word.upper(), word)
        while not self._is_closed:
            if self.is_writing:
                self.rounds += 1
                for word in WORDS:
                    producer.produce(f"{self.job}-in", word, word)
            producer.poll(0)
            for message in consumer.consume(100_000, 0.1):
                if not message.error():
                    self.results[message.key().decode()].append(message.value().decode())
                    self.arrivals[message.partition()].append(time.monotonic())
        consumer.close()

    def await_output(self) -> None:
        """Waits for the results of everything that has been written, and of one more round if the writing goes on."""
        wanted = self.rounds + self.is_writing
        eventually("the job catches up", lambda: all(len(self.results[word]) >= wanted for word in WORDS), TIMEOUT_S)

    def expect_exact(self) -> None:
        """Ends the writing, and checks that every word was counted once."""
        self.is_writing = False
        self.await_output()
        for word in WORDS:
            assert [int(result.split()[0]) for result in self.results[word]] == list(range(1, self.rounds + 1))
            assert self.results[word][-1].endswith(word.upper())

    def longest_gap_s(self, since: float) -> float:
        return max(
            b - a for times in self.arrivals for a, b in itertools.pairwise([*times, time.monotonic()]) if b > since
        )

    def close(self) -> None:
        self._is_closed = True
        self._thread.join()
