"""A topic that deduplicates stores each id once, whatever happens to its leader."""

import http.client
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from cluster import eventually
from confluent_kafka import KafkaError, Producer
from servers.http_api import HttpApi, create_topic, http_api_of
from servers.sqs_cluster import SqsCluster

HEADER = "flotilla-dedup-id"
DEDUPLICATE = ("--config", "flotilla.queue.deduplicate=true")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with SqsCluster(tmp_path_factory.mktemp("dedup") / "cluster", 1, 3) as started:
        yield started


def record(number: int) -> dict[str, Any]:
    return {"value": number, "headers": {HEADER: f"id-{number}"}}


def send_until_acknowledged(api: HttpApi, topic: str, numbers: range) -> list[int]:
    def attempt() -> list[int] | None:
        try:
            response = api.write(topic, *map(record, numbers))
        except (OSError, http.client.HTTPException):
            return None
        return None if response.status == 503 else [result["offset"] for result in response.ok()["offsets"]]

    return eventually("the send is acknowledged", attempt, 120)


def test_overlapping_retries_through_a_killed_leader_store_each_id_once(cluster):
    create_topic(cluster, "orders", *DEDUPLICATE)
    leader = cluster.topic("orders")["partitions"][0]["leader"]
    apis = [http_api_of(cluster, number) for number in (1, 2, 3) if number != leader]
    batches = [range(first, first + 10) for first in range(0, 1000, 5)]

    def send(index: int) -> list[int]:
        if index == len(batches) // 2:
            cluster[f"broker{leader}"].kill()
        return send_until_acknowledged(apis[index % 2], "orders", batches[index])

    with ThreadPoolExecutor(8) as pool:
        offsets = list(pool.map(send, range(len(batches))))
    assert [send_until_acknowledged(apis[0], "orders", batch) for batch in batches] == offsets
    values = apis[0].values("orders")
    assert sorted(values) == list(range(1005))
    assert [[values[offset] for offset in some] for some in offsets] == [list(batch) for batch in batches]
    cluster[f"broker{leader}"].start()
    http_api_of(cluster, leader).wait_ready()


def test_retries_without_a_key_reach_the_partition_of_their_original(cluster):
    create_topic(cluster, "wide", *DEDUPLICATE, partitions=4)
    first = http_api_of(cluster, 1).write("wide", *map(record, range(20))).ok()["offsets"]
    again = http_api_of(cluster, 2).write("wide", *map(record, range(20))).ok()["offsets"]
    assert len({result["partition"] for result in first}) > 1
    assert again == [result | {"duplicate": True} for result in first]


def test_a_kafka_producer_learns_that_its_id_would_not_count(cluster):
    create_topic(cluster, "mixed", *DEDUPLICATE)
    producer, errors = Producer({"bootstrap.servers": cluster.bootstrap, "compression.type": "zstd"}), []
    for headers in ({HEADER: "a"}, {}):
        producer.produce("mixed", "x" * 1000, headers=headers, on_delivery=lambda error, _: errors.append(error))
        assert producer.flush(60) == 0
    assert [error and error.code() for error in errors] == [KafkaError.INVALID_RECORD, None]


def test_a_replayed_dead_letter_is_stored_although_its_id_still_counts(cluster):
    create_topic(cluster, "jobs", *DEDUPLICATE)
    http_api_of(cluster).write("jobs", {"value": 1, "headers": {HEADER: "a", "other": "kept"}}).ok()
    cluster.flotilla("group", "config", "workers", "--dead-letters=dlq.jobs", "--set=share.auto.offset.reset=earliest")
    cluster.flotilla("consume", "jobs", "--share", "workers", "--follow", "--count", 1, "--ack", "reject")
    eventually("the dead letter", lambda: cluster.ask("dlq", "list", "workers")["total"] == 1, 120)
    cluster.flotilla("dlq", "replay", "workers", "--to", "jobs", "--yes")
    copy = http_api_of(cluster).read("jobs", offset=1).ok()[0]
    assert (copy["value"], {header["key"]: header["value"] for header in copy["headers"]}["other"]) == (1, "kept")
