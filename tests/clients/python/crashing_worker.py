"""A worker of tests/clients/queues. Arguments: BOOTSTRAP TOPIC JOURNAL.

It appends "ran N" to its journal before it accepts job N, and "accepted N" once the broker has confirmed that.
"""

import sys

from confluent_kafka import AcknowledgeType, ShareConsumer

FAILURES = {b"poison": AcknowledgeType.REJECT, b"stuck": AcknowledgeType.RELEASE}


def main() -> None:
    bootstrap, topic, path = sys.argv[1:]
    settings = {"bootstrap.servers": bootstrap, "group.id": topic, "share.acknowledgement.mode": "explicit"}
    consumer = ShareConsumer({**settings, "log_level": 0, "topic.metadata.refresh.interval.ms": 1000})
    consumer.subscribe([topic])
    with open(path, "ab", buffering=0) as journal:
        while True:
            jobs = [job for job in consumer.poll(0.5) if not job.error()]
            good = [job for job in jobs if job.value() not in FAILURES]
            journal.write(b"".join(b"\nran %s." % job.key() for job in good))
            for job in jobs:
                consumer.acknowledge(job, FAILURES.get(job.value(), AcknowledgeType.ACCEPT))
            confirmed = {partition.partition for partition, error in consumer.commit_sync().items() if not error}
            journal.write(b"".join(b"\naccepted %s." % job.key() for job in good if job.partition() in confirmed))


if __name__ == "__main__":
    main()
