"""A record stays for its retention after it has arrived, whatever its timestamp and one broker's clock say.

A tombstone stays until the consumer groups have read it.
"""

import json
import os
import struct
import time

from cluster import build_bin, eventually
from confluent_kafka import Consumer, Producer

DAY_MS = 24 * 3600 * 1000
SETTINGS = ["broker:log.retention.check.interval.ms=200", "broker:log.cleaner.backoff.ms=200"]
VALUES = [f"event-{n}" for n in range(100)]


def set_clock_ahead(broker, ahead_ms):
    """The file is a struct ills of tests/lib/preload/ailing.c, which the broker has mapped."""
    with (broker.cluster.folder / f"{broker.name}.ills").open("r+b") as ills:
        ills.write(struct.pack("=4q", 0, 0, 0, ahead_ms))


def start_with_own_clocks(start_cluster, brokers):
    cluster = start_cluster(brokers=brokers, settings=SETTINGS)
    library = (build_bin().parent / "lib/ailing.so").resolve(strict=True)
    for broker in cluster.brokers():
        ills = cluster.folder / f"{broker.name}.ills"
        ills.write_bytes(bytes(4096))
        cluster.node_environment[broker.name] = {
            "LD_PRELOAD": str(library), "AILING": str(ills),
            "ASAN_OPTIONS": f"{os.environ.get('ASAN_OPTIONS', '')}:verify_asan_link_order=0"}
    cluster.down()
    cluster.up()
    cluster.flotilla("topic", "create", "events", "--partitions", 1, "--wait")
    cluster.flotilla("topic", "create", "brief", "--partitions", brokers, "--config", "retention.ms=1", "--wait")
    return cluster


def write(cluster, age_ms):
    timestamp_ms = int(time.time() * 1000) - age_ms
    lines = "".join(json.dumps({"value": value, "timestamp_ms": timestamp_ms}) + "\n" for value in VALUES)
    cluster.flotilla("produce", "events", "--input", "json", stdin=lines)


def read(cluster, topic="events"):
    return cluster.flotilla("consume", topic).split()


def await_retention_checks(cluster):
    """Each broker leads one partition of the topic `brief`."""
    for _ in range(3):
        for partition in range(len(cluster.brokers())):
            cluster.flotilla("produce", "brief", "--partition", partition, stdin="x\n")
        eventually("retention has emptied the topic brief", lambda: read(cluster, "brief") == [], 120, 0.2)


def test_month_old_records_stay_for_a_week_after_their_arrival(start_cluster):
    cluster = start_with_own_clocks(start_cluster, 1)
    write(cluster, 30 * DAY_MS)
    await_retention_checks(cluster)
    assert read(cluster) == VALUES

    def preview(retention_ms):
        return cluster.run("topic", "config", "events", "--set", f"retention.ms={retention_ms}", "--dry-run").stderr

    assert "this deletes" not in preview(DAY_MS)
    assert "this deletes up to 100 of the 100 records" in preview(1)

    set_clock_ahead(cluster.brokers()[0], 6 * DAY_MS)
    cluster.down()
    cluster.up()
    await_retention_checks(cluster)
    assert read(cluster) == VALUES
    set_clock_ahead(cluster.brokers()[0], 8 * DAY_MS)
    eventually("the records have expired", lambda: read(cluster) == [], 120, 0.2)


def test_records_expire_only_by_the_clocks_of_a_majority(start_cluster):
    cluster = start_with_own_clocks(start_cluster, 3)
    write(cluster, 0)
    await_retention_checks(cluster)
    leader = cluster[f"broker{cluster.topic('events')['partitions'][0]['leader']}"]
    set_clock_ahead(leader, 30 * DAY_MS)
    await_retention_checks(cluster)
    assert read(cluster) == VALUES
    set_clock_ahead(next(broker for broker in cluster.brokers() if broker is not leader), 30 * DAY_MS)
    eventually("the records have expired", lambda: read(cluster) == [], 120, 0.2)


def test_a_group_that_pauses_for_nine_days_gets_the_deletions_of_a_compacted_topic(start_cluster):
    cluster = start_with_own_clocks(start_cluster, 1)
    cluster.flotilla("topic", "create", "users", "--partitions", 1, "--config", "cleanup.policy=compact",
                     "--config", "max.compaction.lag.ms=500", "--wait")
    cache = {}

    def produce(*records):
        producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True})
        for key, value in records:
            producer.produce("users", value, key)
        assert producer.flush(120) == 0

    def fill_cache_until(key):
        consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "cache",
                             "auto.offset.reset": "earliest", "enable.auto.commit": False})
        consumer.subscribe(["users"])

        def has_key():
            cache.update({m.key(): m.value() for m in consumer.consume(100, 0.5) if m.error() is None})
            return key in cache

        try:
            eventually(f"the group has read {key}", has_key, 120)
            consumer.commit(asynchronous=False)
        finally:
            consumer.close()

    def keys():
        return [json.loads(line)["key"] for line in cluster.flotilla("consume", "users", "-o", "json").splitlines()]

    produce(("bob", None), ("ann", "1"))
    fill_cache_until(b"ann")
    produce(("ann", None), ("eve", "1"))
    eventually("the deleted value is erased", lambda: keys() == ["bob", "ann", "eve"], 120, 0.2)
    set_clock_ahead(cluster.brokers()[0], 9 * DAY_MS)
    eventually("the tombstone that the group has read is gone", lambda: "bob" not in keys(), 120, 0.2)
    fill_cache_until(b"eve")
    assert cache[b"ann"] is None
    set_clock_ahead(cluster.brokers()[0], 11 * DAY_MS)
    eventually("the other tombstone is gone", lambda: keys() == ["eve"], 120, 0.2)
