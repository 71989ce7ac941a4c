"""The worker of tests/clients/durable-locks, with librdkafka. Arguments: BOOTSTRAP TOPIC."""

import sys

from confluent_kafka import AcknowledgeType, ShareConsumer


def main() -> None:
    bootstrap, topic = sys.argv[1:]
    settings = {"bootstrap.servers": bootstrap, "group.id": topic, "share.acknowledgement.mode": "explicit"}
    consumer = ShareConsumer(settings)
    consumer.subscribe([topic])
    while True:
        for message in consumer.poll(0.5):
            print("got", message.delivery_count(), flush=True)
            sys.stdin.read()
            consumer.acknowledge(message, AcknowledgeType.ACCEPT)
            print("commit", consumer.commit_sync(), flush=True)


if __name__ == "__main__":
    main()
