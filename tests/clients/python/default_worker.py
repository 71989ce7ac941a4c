"""The worker of tests/clients/default-queues, with librdkafka. Arguments: BOOTSTRAP TOPIC JOB_MS OUTAGE_MS."""

import sys
import time

from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer


def main() -> None:
    bootstrap, topic, job_s, outage_s = sys.argv[1], sys.argv[2], int(sys.argv[3]) / 1000, int(sys.argv[4]) / 1000
    consumer = ShareConsumer(
        {"bootstrap.servers": bootstrap, "group.id": topic, "share.acknowledgement.mode": "explicit"}
    )
    consumer.subscribe([topic])
    first_job_s = None
    while True:
        for message in consumer.poll(0.5):
            if message.error():
                raise KafkaException(message.error())
            first_job_s = first_job_s or time.monotonic()
            time.sleep(job_s)
            succeeds = time.monotonic() - first_job_s >= outage_s
            if succeeds:
                print("ran", message.value().decode(), flush=True)
            consumer.acknowledge(message, AcknowledgeType.ACCEPT if succeeds else AcknowledgeType.RELEASE)
        consumer.commit_sync()


if __name__ == "__main__":
    main()
