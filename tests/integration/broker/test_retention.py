"""A record stays for its retention after it has arrived, whatever its timestamp and one broker's clock say."""

import json
import os
import struct
import time

from cluster import build_bin, eventually

DAY_MS = 24 * 3600 * 1000
SETTINGS = ["broker:log.retention.check.interval.ms=200"]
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
