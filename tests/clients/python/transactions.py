"""transactions.py LIBRARY BOOTSTRAP TOPIC: the script of tests/clients/transactions, with a Python library."""

import asyncio
import sys
from collections.abc import Iterator
from typing import Any

LIBRARY, BOOTSTRAP, TOPIC = sys.argv[1:]
PATIENCE_S = 60


class Confluent:
    def __init__(self) -> None:
        from confluent_kafka import Producer

        self.producer = Producer({"bootstrap.servers": BOOTSTRAP, "transactional.id": TOPIC})
        self.producer.init_transactions(PATIENCE_S)

    def write(self, value: bytes) -> None:
        self.producer.begin_transaction()
        self.producer.produce(TOPIC, value)
        self.producer.flush(PATIENCE_S)

    def commit(self) -> None:
        self.producer.commit_transaction(PATIENCE_S)

    def abort(self) -> None:
        self.producer.abort_transaction(PATIENCE_S)

    @staticmethod
    def read() -> Iterator[bytes]:
        from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

        consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": TOPIC, "isolation.level": "read_committed"})
        consumer.assign([TopicPartition(TOPIC, 0, OFFSET_BEGINNING)])
        while True:
            yield consumer.poll(PATIENCE_S).value()


class KafkaPython:
    def __init__(self) -> None:
        from kafka import KafkaProducer

        self.producer = KafkaProducer(bootstrap_servers=BOOTSTRAP, transactional_id=TOPIC)
        self.producer.init_transactions()

    def write(self, value: bytes) -> None:
        self.producer.begin_transaction()
        self.producer.send(TOPIC, value).get(PATIENCE_S)

    def commit(self) -> None:
        self.producer.commit_transaction()

    def abort(self) -> None:
        self.producer.abort_transaction()

    @staticmethod
    def read() -> Iterator[bytes]:
        from kafka import KafkaConsumer

        settings = {"auto_offset_reset": "earliest", "isolation_level": "read_committed"}
        return (message.value for message in KafkaConsumer(TOPIC, bootstrap_servers=BOOTSTRAP, **settings))


class Aiokafka:
    run = asyncio.new_event_loop().run_until_complete

    @staticmethod
    async def started(make: Any, *topics: str, **settings: str) -> Any:
        client = make(*topics, bootstrap_servers=BOOTSTRAP, **settings)
        await client.start()
        return client

    def __init__(self) -> None:
        from aiokafka import AIOKafkaProducer

        self.producer = self.run(self.started(AIOKafkaProducer, transactional_id=TOPIC))

    def write(self, value: bytes) -> None:
        self.run(self.producer.begin_transaction())
        self.run(self.producer.send_and_wait(TOPIC, value))

    def commit(self) -> None:
        self.run(self.producer.commit_transaction())

    def abort(self) -> None:
        self.run(self.producer.abort_transaction())

    @classmethod
    def read(cls) -> Iterator[bytes]:
        from aiokafka import AIOKafkaConsumer

        settings = {"auto_offset_reset": "earliest", "isolation_level": "read_committed"}
        consumer = cls.run(cls.started(AIOKafkaConsumer, TOPIC, **settings))
        while True:
            yield cls.run(consumer.getone()).value


def main() -> None:
    library = {"confluent": Confluent, "kafka-python": KafkaPython, "aiokafka": Aiokafka}[LIBRARY]
    zombie = library()
    zombie.write(b"committed")
    zombie.commit()
    zombie.write(b"aborted")
    zombie.abort()
    zombie.write(b"fenced")
    successor = library()
    try:
        zombie.commit()
    except Exception as error:  # each library has its own
        print(f"rejected {type(error).__name__}: {error}")
    successor.write(b"last")
    successor.commit()
    for value in library.read():
        print("read", value.decode(), flush=True)
        if value == b"last":
            break


if __name__ == "__main__":
    main()
