"""librdkafka's side of the benchmark `failover`. tests/bench/suite/failover.py describes its input and output."""

import itertools
import os
import sys
import threading
import time
import uuid

from confluent_kafka import Consumer, KafkaError, Message, Producer

PARTITIONS = 6
PAUSE_S = 0.01


class Delays:
    """Of acknowledgements or of deliveries. A record's value is the time at which it was sent."""

    def __init__(self) -> None:
        self.longest_s = 0.0
        self.latest_sent = [0.0] * PARTITIONS
        self.pending: set[float] = set()  # A new leader can acknowledge later records before these.

    def add(self, error: KafkaError | None, message: Message) -> None:
        if error:
            print(f"a record failed: {error}", file=sys.stderr)
            os._exit(1)
        sent = float(message.value())
        self.longest_s = max(self.longest_s, time.monotonic() - sent)
        self.latest_sent[message.partition()] = max(self.latest_sent[message.partition()], sent)
        self.pending.discard(sent)

    def take_ms(self, sent_after: float) -> float:
        while min([*self.latest_sent, *self.pending.copy()]) < sent_after:
            time.sleep(PAUSE_S)
        longest_s, self.longest_s = self.longest_s, 0.0
        return 1000 * longest_s


def produce(settings: dict[str, str], topic: str, delays: Delays, done: threading.Event) -> None:
    producer, partitions = Producer(settings), itertools.cycle(range(PARTITIONS))
    while not done.is_set():
        sent = time.monotonic()
        delays.pending.add(sent)
        producer.produce(topic, repr(sent), partition=next(partitions), on_delivery=delays.add)
        while (left_s := sent + PAUSE_S - time.monotonic()) > 0:
            producer.poll(max(left_s, 0.001))


def consume(settings: dict[str, str], topic: str, delays: Delays, done: threading.Event) -> None:
    consumer = Consumer(settings | {"group.id": str(uuid.uuid4())})
    consumer.subscribe([topic])
    while not done.is_set():
        if (message := consumer.poll(0.1)) is not None:
            delays.add(message.error(), message)
    consumer.close()


def sample(topic: str, *words: str) -> None:
    settings = {"log_level": "0"} | dict(word.split("=", 1) for word in words)
    acknowledged, delivered, done = Delays(), Delays(), threading.Event()
    for work, delays in ((produce, acknowledged), (consume, delivered)):
        threading.Thread(target=work, args=(settings, topic, delays, done), daemon=True).start()
    while sys.stdin.readline() == "report\n":
        now = time.monotonic()
        print(acknowledged.take_ms(now), delivered.take_ms(now), flush=True)
    done.set()


if __name__ == "__main__":
    for line in sys.stdin:
        sample(*line.split())
