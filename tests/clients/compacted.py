#!/usr/bin/python3
"""compacted BOOTSTRAP TOPIC REPLICAS [SECONDS] -- Debian's python3-kafka writes a compacted topic, with every
codec, and reads it until only the last record of each key is left, over the holes that compaction made.

What is left is the same at an Apache Kafka: the last line is its digest.
Exit: 0 as it must be; 1 says what is not.
"""
import hashlib
import sys
import time

from kafka import KafkaConsumer, KafkaProducer, TopicPartition
from kafka.admin import KafkaAdminClient, NewTopic

CODECS = (None, "gzip", "snappy", "lz4", "zstd")
KEYS, ROUNDS, EACH = 397, 10, 2000
# Written behind the others, each with a key of its own: a log's last entries are never compacted.
LATER = 12000


def record(i):
    """Some keys end with a tombstone, which readers may see for a day."""
    key = b"key-%d" % (i * i % KEYS)
    return key, None if i % 9 == 4 else b"value %d " % i * (1 + i % 20), [("h", b"%d" % i)] if i % 11 == 0 else []


def done(producer, sent):
    """All of them are in the log: a client gives up those that wait for too long."""
    producer.flush(60)
    lost = sum(not one.succeeded() for one in sent)
    producer.close()
    if lost:
        sys.exit(f"{lost} of {len(sent)} records were not written")


def write(bootstrap, topic):
    n = 0
    for part in range(ROUNDS):
        producer = KafkaProducer(bootstrap_servers=bootstrap, acks="all", linger_ms=2, batch_size=8192, retries=100,
                                 max_in_flight_requests_per_connection=1, compression_type=CODECS[part % len(CODECS)])
        sent = []
        for _ in range(EACH):
            key, value, headers = record(n)
            sent.append(producer.send(topic, key=key, value=value, headers=headers, partition=0, timestamp_ms=1_700_000_000_000 + n))
            n += 1
        done(producer, sent)
    producer = KafkaProducer(bootstrap_servers=bootstrap, acks="all", linger_ms=2, batch_size=8192, retries=100)
    done(producer, [producer.send(topic, key=b"later-%d" % i, value=b"x" * 400, partition=0, timestamp_ms=1_700_000_000_000 + n + i)
                    for i in range(LATER)])


def read(bootstrap, topic):
    """(offset, key, value, headers, time) of all there is, as a client gets to the end."""
    consumer = KafkaConsumer(bootstrap_servers=bootstrap, enable_auto_commit=False, group_id=None, check_crcs=True)
    place = TopicPartition(topic, 0)
    consumer.assign([place])
    consumer.seek_to_beginning(place)
    end, found = consumer.end_offsets([place])[place], []
    until = time.monotonic() + 60
    while consumer.position(place) < end:
        for records in consumer.poll(500).values():
            found += [(r.offset, r.key, r.value, list(r.headers), r.timestamp) for r in records]
        if time.monotonic() > until:
            sys.exit(f"a reader does not get beyond {consumer.position(place)} of {end}")
    consumer.close()
    return found


def expected():
    last = {record(i)[0]: i for i in range(ROUNDS * EACH)}
    return [(i, *record(i), 1_700_000_000_000 + i) for i in sorted(last.values())]


def main(bootstrap, topic, replicas, seconds=120):
    admin = KafkaAdminClient(bootstrap_servers=bootstrap)
    admin.create_topics([NewTopic(topic, 1, replicas, topic_configs={
        "cleanup.policy": "compact", "segment.bytes": str(1 << 20), "min.cleanable.dirty.ratio": "0.01"})])
    admin.close()
    write(bootstrap, topic)
    until, wanted = time.monotonic() + seconds, expected()
    while True:
        found = read(bootstrap, topic)
        if [r[0] for r in found] != sorted({r[0] for r in found}):
            sys.exit("offsets do not rise")
        later = sum(r[1].startswith(b"later") for r in found)
        left = [r for r in found if not r[1].startswith(b"later")]
        if later != LATER or not {r[0] for r in wanted} <= {r[0] for r in left}:
            sys.exit("records are missing that nothing replaced")
        if left == wanted:
            break
        if time.monotonic() > until:
            sys.exit(f"after {seconds} s {len(left)} records are left, not {len(wanted)}")
        time.sleep(1)
    print(f"{topic}: of {ROUNDS * EACH} records {len(left)} are left, each the last of its key")
    print(hashlib.sha256(repr(left).encode()).hexdigest())


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], int(sys.argv[3]), *map(int, sys.argv[4:]))
