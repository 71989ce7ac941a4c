"""kcat, librdkafka and python3-kafka with each codec, and the requests and responses recorded from Apache Kafka."""

import itertools
import os
import subprocess

import answers
import golden_wire
import kcat_roundtrip
import pytest
from cluster import ROOT, TestCluster, eventually
from wire import Connection, batches

RECORDS = int(os.environ.get("TESTS_RECORDS", 100_000))
CLIENTS = ROOT / "tests/clients"
RDKAFKA_CODECS = ("none", "gzip", "snappy", "zstd")
SMALL_BATCH_BYTES = 1000
NOT_LEADER_OR_FOLLOWER = 6
# The clients write fixed timestamps from years ago.
SETTINGS = ["brokers:log.cleaner.backoff.ms=500ms", "brokers:log.retention.ms=-1"]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with TestCluster(tmp_path_factory.mktemp("clients") / "cluster", settings=SETTINGS) as started:
        yield started


def run(*words):
    subprocess.run(list(map(str, words)), timeout=500, check=True)


def create_topic(cluster, topic, partitions=1):
    cluster.flotilla("topic", "create", topic, "--partitions", partitions, "--replication", 3, "--wait")
    return topic


def fetch_batches(cluster, topic, partition, offset):
    def fetch_from_leader():
        leader = cluster.topic(topic)["partitions"][partition]["leader"]
        wanted = [{"name": topic, "partitions": [{"index": partition, "fetch_offset": offset, "max_bytes": 8 << 20}]}]
        with Connection(cluster[f"broker{leader}"].address("kafka")) as connection:
            response = connection.ask("Fetch", 11, max_wait_ms=0, min_bytes=0, max_bytes=8 << 20, topics=wanted)
        result = response["topics"][0]["partitions"][0]
        return result["error_code"] != NOT_LEADER_OR_FOLLOWER and result

    result = eventually(f"{topic}-{partition} is read", fetch_from_leader)
    assert result["error_code"] == 0
    return [batch for batch in batches(result["records"] or b"") if batch["base_offset"] >= offset]


def assert_stored_with(cluster, topic, codec, partition=0):
    stored, offset = [], 0
    while fetched := fetch_batches(cluster, topic, partition, offset):
        stored += fetched
        offset = fetched[-1]["base_offset"] + fetched[-1]["last_offset_delta"] + 1
    # A client sends a small batch uncompressed if compression does not shrink it.
    assert {b["codec"] for b in stored if b["codec"] == codec or b["length"] > SMALL_BATCH_BYTES} == {codec}
    assert all(a["base_offset"] + a["count"] == b["base_offset"] for a, b in itertools.pairwise(stored))


@pytest.mark.parametrize("codec", RDKAFKA_CODECS)
def test_kcat_reads_back_what_it_wrote(cluster, tmp_path, codec):
    topic = create_topic(cluster, f"kcat-{codec}")
    assert kcat_roundtrip.run(cluster.bootstrap, topic, codec, RECORDS, tmp_path) is None
    assert_stored_with(cluster, topic, codec)


@pytest.mark.parametrize("codec", RDKAFKA_CODECS)
def test_librdkafka_reads_back_what_its_idempotent_producer_wrote(cluster, codec):
    topic = create_topic(cluster, f"rdkafka-{codec}", partitions=3)
    run(cluster.binary("clients_roundtrip"), "--bootstrap", cluster.bootstrap, "--topic", topic, "--codec", codec,
        "--records", RECORDS, "--partitions", 3)
    for partition in range(3):
        assert_stored_with(cluster, topic, codec, partition)


@pytest.mark.parametrize("codec", [*RDKAFKA_CODECS, "lz4"])
def test_kafka_python_reads_back_what_it_wrote(cluster, codec):
    topic = create_topic(cluster, f"python-{codec}")
    run(CLIENTS / "kafka_python.py", cluster.bootstrap, topic, codec, RECORDS)
    assert_stored_with(cluster, topic, codec)


def test_clients_read_a_compacted_topic(cluster):
    run(CLIENTS / "compacted.py", cluster.bootstrap, "compacted", 3)


@pytest.mark.parametrize(("node", "listener", "least"), [("broker1", "kafka", 150), ("controller1", "control", 40)])
def test_every_advertised_version_accepts_the_bytes_of_kafkas_own_classes(cluster, node, listener, least):
    sent, problems = golden_wire.run(cluster[node].address(listener))
    assert not problems, "\n".join(problems)
    assert sent >= least


def test_responses_equal_those_recorded_from_kafka(start_cluster):
    _, problems = answers.run(start_cluster().bootstrap)
    assert not problems, "\n".join(problems)


def test_all_three_clients_keep_working_while_a_broker_is_killed():
    run(CLIENTS / "run")
