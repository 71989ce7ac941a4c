"""Power losses on real file systems."""

import os
from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster import TestCluster, eventually
from hosts.power_cut import cut_power, mounted_disk
from wire import Connection, WireError, recent_batch

pytestmark = [pytest.mark.full, pytest.mark.skipif(os.geteuid() != 0, reason="mounting needs root")]

TIMEOUT_S = 120
PARTITIONS, PRODUCERS, CUTS = 8, 5, 3
BATCH = recent_batch([os.urandom(16_000)])
STAMP_BYTES = 16  # The broker writes the offset and the leader epoch into these.


@pytest.fixture(params=["ext4", "xfs"])
def disk(request, tmp_path):
    with mounted_disk(tmp_path / "disk", request.param) as folder:
        yield folder


def produce_until_the_end(address, acknowledged):
    topic = {"name": "orders", "partitions": [{"index": index, "records": BATCH} for index in range(PARTITIONS)]}
    with pytest.raises((WireError, OSError)), Connection(address, TIMEOUT_S) as connection:
        while True:
            response = connection.ask("Produce", 7, acks=-1, timeout_ms=TIMEOUT_S * 1000, topics=[topic])
            acknowledged += [(row["index"], row["base_offset"]) for row in response["topics"][0]["partitions"]
                             if not row["error_code"]]


def has_batch(connection, partition, offset):
    wanted = [{"name": "orders", "partitions": [{"index": partition, "fetch_offset": offset, "max_bytes": 1}]}]
    row = connection.ask("Fetch", 11, topics=wanted)["topics"][0]["partitions"][0]
    return not row["error_code"] and row["records"][STAMP_BYTES:len(BATCH)] == BATCH[STAMP_BYTES:]


# With the first settings, every round goes through sync_file_range, as it does on a slow disk.
@pytest.mark.parametrize("settings", [["brokers:journal_size=0", "brokers:sync=file"], []], ids=["segments", "journal"])
def test_acknowledged_medium_batches_survive_power_cuts(disk, tmp_path, settings):
    cluster = TestCluster(tmp_path / "cluster", 1, 1, settings)
    broker = cluster["broker1"]
    broker.folder.mkdir(parents=True)
    broker.data.symlink_to(disk)
    with cluster:
        cluster.flotilla("topic", "create", "orders", "--partitions", PARTITIONS, "--wait", "--timeout", "100s")
        address = broker.address("kafka")
        for _ in range(CUTS):
            acknowledged = []
            with ThreadPoolExecutor(PRODUCERS) as pool:
                producers = [pool.submit(produce_until_the_end, address, acknowledged) for _ in range(PRODUCERS)]
                try:
                    eventually("the load runs", lambda so_far=acknowledged: len(so_far) > 1000, TIMEOUT_S)
                finally:
                    cut_power(disk, broker)
                for producer in producers:
                    producer.result()
            broker.start()
            broker.wait_ready(TIMEOUT_S)
            cluster.wait_settled(TIMEOUT_S)
            with Connection(address, TIMEOUT_S) as connection:
                for place in sorted(acknowledged, reverse=True):
                    eventually(f"the batch at {place} is served", lambda at=place: has_batch(connection, *at), 20)
