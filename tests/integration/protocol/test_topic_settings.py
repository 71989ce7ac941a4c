"""Topic settings on real processes. tests/clients/answers.py compares each setting's values with Kafka's."""

import os
import subprocess

import pytest
from cluster import eventually
from wire import Connection, recent_batch

MIB = 1 << 20


def settings_of(cluster, topic):
    return {row["name"]: (row["value"], row["source"]) for row in cluster.ask("topic", "config", topic)}


def kcat(cluster, *words, broker="broker1", **more):
    command = ["kcat", "-b", cluster[broker].address("kafka"), *map(str, words)]
    return subprocess.run(command, capture_output=True, check=True, timeout=120, **more).stdout


def test_topic_config_shows_the_defaults_that_brokers_apply(start_cluster):
    cluster = start_cluster(settings=["brokers:log.retention.ms=1h", "brokers:log.roll.ms=2h"])
    cluster.flotilla("topic", "create", "t", "--config", "segment.bytes=64MiB")
    with Connection(cluster["broker1"].address("kafka")) as c:
        default = {"type": 4, "name": "", "configs": [{"name": "log.roll.ms", "operation": 0, "value": "5000"}]}
        assert c.ask("IncrementalAlterConfigs", 1, resources=[default])["responses"][0]["error_code"] == 0
    shown = settings_of(cluster, "t")
    assert shown["retention.ms"] == ("3600000", "broker")
    assert shown["segment.ms"] == ("5000", "cluster")
    assert shown["segment.bytes"] == (str(64 * MIB), "topic")
    assert shown["flush.ms"] == (str(2**63 - 1), "default")

    cluster.flotilla("topic", "config", "t", "--set", "retention.ms=7d")
    assert settings_of(cluster, "t")["retention.ms"] == ("604800000", "topic")


def test_a_broker_describes_its_listeners_and_log_directory(shared_cluster):
    broker = shared_cluster["broker1"]
    with Connection(broker.address("kafka")) as c:
        result = c.ask("DescribeConfigs", 4, resources=[{"type": 4, "name": "1", "keys": None}])["results"][0]
        log_dir = c.ask("DescribeLogDirs", 2, topics=[])["results"][0]["log_dir"]
    values = {config["name"]: config["value"] for config in result["configs"]}
    assert values["advertised.listeners"].endswith(f"://{broker.address('kafka')}")
    assert values["advertised.listeners"] in values["listeners"].split(",")
    assert values["log.dirs"] == log_dir


@pytest.mark.parametrize("codec", ["gzip", "snappy", "lz4", "zstd"])
def test_librdkafka_reads_what_the_broker_compressed(shared_cluster, codec):
    shared_cluster.flotilla("topic", "create", codec, "--config", f"compression.type={codec}")
    lines = b"".join(b"line %d of many\n" % i for i in range(5000))
    kcat(
        shared_cluster, "-P", "-t", codec, "-X", "enable.idempotence=true", "-X", "batch.num.messages=500", input=lines
    )
    assert kcat(shared_cluster, "-C", "-t", codec, "-e", "-q") == lines


def test_acks_0_batches_are_recompressed_and_written_after_the_producer_disconnects(shared_cluster):
    shared_cluster.flotilla("topic", "create", "unanswered", "--config", "compression.type=gzip")
    kcat(shared_cluster, "-P", "-t", "unanswered", input=b"first\n")  # waits until the leader serves
    topics = [{"name": "unanswered", "partitions": [{"index": 0, "records": recent_batch([b"v"])}] * 50}]
    with Connection(shared_cluster["broker1"].address("kafka")) as c:
        c.tell("Produce", 9, acks=0, timeout_ms=30000, topics=topics)
    assert kcat(shared_cluster, "-C", "-t", "unanswered", "-c", "51") == b"first\n" + b"v\n" * 50


@pytest.mark.full
def test_a_batch_of_64_mib_is_replicated_recovered_and_fetched(start_cluster, tmp_path):
    # The batch is larger than `memory`. The long election timeout is for slow test machines.
    cluster = start_cluster(brokers=3, settings=["brokers:memory=32MiB", "brokers:election_timeout=3s"])
    cluster.flotilla("topic", "create", "big", "--replication", "3", "--config", "max.message.bytes=64MiB", "--wait")
    value = tmp_path / "value"
    value.write_bytes(os.urandom(64 * MIB - 100))
    large = ["-X", f"message.max.bytes={80 * MIB}", "-X", "enable.idempotence=true"]
    cluster["broker3"].kill()
    kcat(cluster, "-P", "-t", "big", *large, value)
    cluster["broker3"].start()

    def stored_bytes():
        return sum(path.stat().st_size for path in cluster["broker3"].data.glob("partitions/*/*.log"))

    eventually("broker 3 has caught up", lambda: stored_bytes() >= 64 * MIB - 100, seconds=120)
    for name in ("broker1", "broker2", "broker3"):
        cluster[name].kill()
    for name in ("broker1", "broker2", "broker3"):
        cluster[name].start()
    cluster.wait_settled(120)
    assert kcat(cluster, "-C", "-t", "big", "-c", "1", "-f", "%s") == value.read_bytes()
    with (tmp_path / "consumed").open("wb") as out:
        command = [cluster.binary("flotilla"), "consume", "big", "--from", "earliest", "--count", "1"]
        subprocess.run(
            [*command, "--bootstrap", cluster["broker1"].address("kafka")], stdout=out, check=True, timeout=120
        )
    assert (tmp_path / "consumed").stat().st_size >= 64 * MIB - 100
