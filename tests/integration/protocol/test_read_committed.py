"""What Produce, Fetch, ListOffsets and the operator's APIs say about a partition's transactions."""

import pytest
from cluster import eventually
from wire import APIS, Connection, batches, recent_batch, response_body

TRANSACTIONAL, CONTROL = 0x10, 0x20
NOT_LEADER, NOT_ENOUGH_REPLICAS, INVALID_REQUEST, INVALID_EPOCH, INVALID_TXN_STATE = 6, 19, 42, 47, 48
UNKNOWN_PARTITION, INVALID_MAPPING, ID_NOT_AUTHORIZED, INVALID_RECORD, ABORTABLE = 3, 49, 53, 87, 120
RETRIABLE = {UNKNOWN_PARTITION, NOT_LEADER, NOT_ENOUGH_REPLICAS, 7, 14, 15, 16, 20, 51}


def settled(ask):
    """The first response whose error is not retriable."""
    return eventually("a final response", lambda: (r := ask())["error_code"] not in RETRIABLE and r, seconds=60)


class Client:
    """A transactional producer and a consumer of one partition. The topic has the transactional id's name."""

    def __init__(self, connection, name):
        self.connection, self.name, self.ask = connection, name, connection.ask
        settled(lambda: self.ask("FindCoordinator", 3, key=name, key_type=1))
        me = settled(lambda: self.ask("InitProducerId", 4, transactional_id=name, transaction_timeout_ms=600_000))
        self.id, self.epoch, self.sequence = me["producer_id"], me["producer_epoch"], 0

    def first(self, api, version, partition, **fields):
        response = self.ask(api, version, topics=[{"name": self.name, "partitions": [partition]}], **fields)
        return response["topics"][0]["partitions"][0]

    def produce(self, version=12, transactional_id="", **header):
        mine = {"attributes": TRANSACTIONAL, "producer_id": self.id, "producer_epoch": self.epoch,
                "base_sequence": self.sequence}
        partition = {"index": 0, "records": recent_batch(**{**mine, **header})}
        name = self.name if transactional_id == "" else transactional_id
        error = settled(lambda: self.first("Produce", version, partition, transactional_id=name, acks=-1,
                                           timeout_ms=30_000))["error_code"]
        self.sequence += error == 0
        return error

    def end(self, commit):
        response = settled(lambda: self.ask("EndTxn", 5, transactional_id=self.name, producer_id=self.id,
                                            producer_epoch=self.epoch, committed=commit))
        assert response["error_code"] == 0
        self.epoch, self.sequence = response["producer_epoch"], 0

    def fetch(self, offset=0, isolation_level=1):
        return self.first("Fetch", 12, {"index": 0, "fetch_offset": offset, "max_bytes": 1 << 20},
                          isolation_level=isolation_level, max_wait_ms=0, min_bytes=1)

    def offset(self, timestamp, isolation_level):
        return settled(lambda: self.first("ListOffsets", 7, {"index": 0, "timestamp": timestamp}, replica_id=-1,
                                          isolation_level=isolation_level))["offset"]

    def write_marker(self, **fields):
        marker = {"producer_id": self.id, "producer_epoch": self.epoch, "is_commit": False, "coordinator_epoch": 9,
                  "topics": [{"name": self.name, "partitions": [0]}], **fields}
        response = self.ask("WriteTxnMarkers", 1, markers=[marker])
        return response["markers"][0]["topics"][0]["partitions"][0]["error_code"]


@pytest.fixture
def client(shared_cluster, request):
    name = request.node.name
    shared_cluster.flotilla("topic", "create", name, "--partitions", 1)
    with Connection(shared_cluster["broker1"].address("kafka"), seconds=120) as connection:
        yield Client(connection, name)


def offsets_in(partition):
    return [batch["base_offset"] for batch in batches(partition["records"])]


def test_produce_rejects_with_the_error_codes_of_kafka(client):
    assert client.produce(version=10) == INVALID_TXN_STATE
    assert client.produce(version=11) == ABORTABLE
    assert client.produce(transactional_id=None) == ID_NOT_AUTHORIZED
    assert client.produce(producer_id=client.id + 1000) == INVALID_MAPPING
    assert client.produce(attributes=TRANSACTIONAL | CONTROL) == INVALID_RECORD
    assert client.produce() == 0
    assert client.produce(attributes=0) == INVALID_TXN_STATE
    client.end(commit=True)
    assert client.produce(producer_epoch=client.epoch - 1, base_sequence=1) == INVALID_EPOCH


def test_an_open_transaction_holds_back_only_read_committed(client, shared_cluster):
    assert client.produce(attributes=0, producer_id=-1, producer_epoch=-1, base_sequence=-1) == 0
    client.sequence = 0
    assert client.produce() == 0
    committed, uncommitted = client.fetch(), client.fetch(isolation_level=0)
    assert (offsets_in(committed), offsets_in(uncommitted)) == ([0], [0, 1])
    for partition in (committed, uncommitted):
        assert (partition["last_stable_offset"], partition["high_watermark"]) == (1, 2)
    assert (client.offset(-1, isolation_level=1), client.offset(-1, isolation_level=0)) == (1, 2)

    def has_metric():
        return any("partition_oldest_transaction_seconds" in name and client.name in name
                   for name in shared_cluster.metrics("broker1"))

    eventually("the leader reports the open transaction", has_metric)
    client.end(commit=True)
    eventually("the marker ends the transaction", lambda: not has_metric())
    assert offsets_in(client.fetch()) == [0, 1, 2]


def test_a_search_by_time_stops_at_the_last_stable_offset(client):
    assert client.produce() == 0
    assert (client.offset(0, isolation_level=1), client.offset(0, isolation_level=0)) == (-1, 0)


def test_a_fetch_that_waits_during_an_abort_lists_the_transaction(client, shared_cluster):
    """KAFKA-5376"""
    assert client.produce() == 0
    with Connection(shared_cluster["broker1"].address("kafka"), seconds=120) as consumer:
        topics = [{"name": client.name, "partitions": [{"index": 0, "fetch_offset": 0, "max_bytes": 1 << 20}]}]
        consumer.tell("Fetch", 12, topics=topics, isolation_level=1, max_wait_ms=100_000, min_bytes=1)
        client.end(commit=False)
        _, body = response_body(APIS["Fetch"], 12, consumer.receive())
    partition = APIS["Fetch"].decode("response", 12, body)["topics"][0]["partitions"][0]
    assert offsets_in(partition) == [0, 1]
    assert partition["aborted_transactions"] == [{"producer_id": client.id, "first_offset": 0}]


def test_an_operator_finds_an_open_transaction_and_aborts_it(client):
    assert client.produce() == 0
    [state] = client.first("DescribeProducers", 0, 0)["producers"]
    assert (state["producer_id"], state["last_sequence"], state["txn_start_offset"]) == (client.id, 0, 0)
    assert client.first("DescribeProducers", 0, 5)["error_code"] == UNKNOWN_PARTITION
    assert client.write_marker(is_commit=True) == INVALID_REQUEST
    assert client.write_marker(producer_epoch=-1) == INVALID_REQUEST
    assert client.write_marker(producer_epoch=client.epoch + 1) == INVALID_EPOCH
    assert client.write_marker() == 0
    assert client.write_marker() == INVALID_TXN_STATE
    [state] = client.first("DescribeProducers", 0, 0)["producers"]
    assert (state["txn_start_offset"], state["coordinator_epoch"]) == (-1, 9)
    assert client.fetch()["aborted_transactions"] == [{"producer_id": client.id, "first_offset": 0}]
