"""Every request observes the effects of all earlier ones on its connection, as in Kafka."""

import pytest
from cluster import eventually
from wire import APIS, Connection, recent_batch, request_header, response_body

ROUNDS = 20
TOPIC_RESOURCE = 2
UNKNOWN_TOPIC_OR_PARTITION = 3


def pipeline(connection, *requests):
    """Sends all (API, version, fields) in one write, and returns their responses."""
    frames = [
        request_header(APIS[name], version, number) + APIS[name].encode("request", version, fields)
        for number, (name, version, fields) in enumerate(requests)
    ]
    connection.send_raw(b"".join(len(frame).to_bytes(4, "big") + frame for frame in frames))
    responses = []
    for number, (name, version, _) in enumerate(requests):
        correlation_id, body = response_body(APIS[name], version, connection.receive())
        assert correlation_id == number
        responses.append(APIS[name].decode("response", version, body))
    return responses


def first_partition(response):
    return response["topics"][0]["partitions"][0]


def create(topic):
    topics = [{"name": topic, "num_partitions": 1, "replication_factor": 1}]
    return "CreateTopics", 4, {"topics": topics, "timeout_ms": 60000}


def delete(topic):
    return "DeleteTopics", 3, {"topic_names": [topic], "timeout_ms": 60000}


def metadata(topic):
    return "Metadata", 4, {"topics": [{"name": topic}], "allow_auto_topic_creation": False}


def produce(topic, acks=-1):
    topics = [{"name": topic, "partitions": [{"index": 0, "records": recent_batch()}]}]
    return "Produce", 7, {"acks": acks, "timeout_ms": 60000, "topics": topics}


def end_offset(topic):
    topics = [{"name": topic, "partitions": [{"index": 0, "timestamp": -1}]}]
    return "ListOffsets", 1, {"replica_id": -1, "topics": topics}


def commit(topic, offset):
    topics = [{"name": topic, "partitions": [{"partition_index": 0, "committed_offset": offset}]}]
    return "OffsetCommit", 2, {"group_id": topic, "topics": topics}


def committed(topic):
    return "OffsetFetch", 2, {"group_id": topic, "topics": [{"name": topic, "partition_indexes": [0]}]}


@pytest.fixture
def broker(shared_cluster):
    with Connection(shared_cluster["broker1"].address("kafka"), seconds=120) as connection:
        yield connection


def test_list_offsets_sees_the_produces_before_it_and_not_those_behind_it(broker):
    pipeline(broker, create("ends"))
    for done in range(0, 3 * ROUNDS, 3):
        responses = pipeline(broker, produce("ends"), produce("ends"), end_offset("ends"), produce("ends"))
        assert first_partition(responses[2])["offset"] == done + 2


def test_offset_fetch_sees_the_last_commit_before_it(broker):
    pipeline(broker, create("commits"))

    def accepts_commits():
        broker.ask("FindCoordinator", 0, key="commits")
        return first_partition(pipeline(broker, commit("commits", 0))[0])["error_code"] == 0

    eventually("the coordinator accepts commits", accepts_commits, 120)
    for offset in range(2, 2 * ROUNDS, 2):
        responses = pipeline(broker, commit("commits", offset - 1), commit("commits", offset), committed("commits"))
        assert first_partition(responses[2])["committed_offset"] == offset


def test_metadata_and_create_topics_see_the_deletion_before_them(broker):
    topic = "again"
    responses = pipeline(broker, create(topic), metadata(topic), delete(topic), metadata(topic), create(topic))
    assert [r["topics"][0]["error_code"] for r in responses] == [0, 0, 0, UNKNOWN_TOPIC_OR_PARTITION, 0]


def test_a_controller_keeps_the_order_too(shared_cluster):
    with Connection(shared_cluster["controller1"].address("control"), seconds=120) as controller:
        responses = pipeline(controller, create("direct"), delete("direct"), create("direct"))
    assert [r["topics"][0]["error_code"] for r in responses] == [0, 0, 0]


def test_describe_configs_sees_the_change_before_it(broker):
    pipeline(broker, create("settings"))
    resource = {"type": TOPIC_RESOURCE, "name": "settings"}
    describe = "DescribeConfigs", 1, {"resources": [{**resource, "keys": ["retention.ms"]}]}
    for value in map(str, range(1000000, 1000000 + ROUNDS)):
        configs = [{"name": "retention.ms", "value": value}]
        alter = "IncrementalAlterConfigs", 0, {"resources": [{**resource, "configs": configs}]}
        assert pipeline(broker, alter, describe)[1]["results"][0]["configs"][0]["value"] == value


def test_unacknowledged_produce_behind_a_waiting_request_survives_the_close(shared_cluster, broker):
    pipeline(broker, create("closing"))
    with Connection(shared_cluster["broker1"].address("kafka")) as producer:
        for name, version, fields in produce("closing", acks=0), metadata("closing"), produce("closing", acks=0):
            producer.tell(name, version, **fields)
        producer.receive()
    eventually(
        "both records are in the log",
        lambda: first_partition(pipeline(broker, end_offset("closing"))[0])["offset"] == 2,
        120,
    )
