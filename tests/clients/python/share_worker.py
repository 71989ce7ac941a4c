"""The worker of tests/clients/share-groups, with librdkafka. Arguments: BOOTSTRAP TOPIC DELIVERIES."""

import sys

from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer


def outcome(value: str, attempt: int) -> AcknowledgeType:
    if value == "poison":
        return AcknowledgeType.REJECT
    if value == "stuck" or (value == "flaky" and attempt == 1):
        return AcknowledgeType.RELEASE
    return AcknowledgeType.ACCEPT


def main() -> None:
    bootstrap, topic, left = sys.argv[1], sys.argv[2], int(sys.argv[3])
    consumer = ShareConsumer(
        {"bootstrap.servers": bootstrap, "group.id": topic, "share.acknowledgement.mode": "explicit"}
    )
    consumer.subscribe([topic])
    while left > 0:
        for message in consumer.poll(0.5):
            if message.error():
                raise KafkaException(message.error())
            value, attempt = message.value().decode(), message.delivery_count()
            print("got", value, attempt)
            consumer.acknowledge(message, outcome(value, attempt))
            left -= 1
        for error in consumer.commit_sync().values():
            if error:
                raise error
    consumer.close()


if __name__ == "__main__":
    main()
