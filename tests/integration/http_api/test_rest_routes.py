"""The REST routes, beside Kafka's clients."""

import base64
import json
import subprocess
from contextlib import ExitStack, closing

import pytest
from cluster import TestCluster, eventually
from confluent_kafka import Consumer, Producer, TopicPartition
from servers.http_api import BINARY, Response, create_topic, http_api_of, records_path, with_http_api


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = ["brokers:http_api.hosts=api.example.test", "brokers:transaction.state.log.num.partitions=1"]
    with with_http_api(TestCluster(tmp_path_factory.mktemp("rest") / "cluster", 1, 3, settings)) as running:
        create_topic(running, "empty")
        yield running


@pytest.fixture
def api(cluster):
    return http_api_of(cluster)


def produce(cluster, topic, records, **settings):
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "linger.ms": 100, **settings})
    for record in records:
        producer.produce(topic, **record)
    assert producer.flush(60) == 0


def test_every_broker_writes_and_reads_and_a_kafka_consumer_sees_the_same_bytes(cluster):
    create_topic(cluster, "orders")
    body = b'{"records": [{"key": "k", "value": {"n": [0.1, 123456789012345678901], "t": "a, \\"}"},'\
           b' "headers": {"h": "v"}}]}'
    value = '{"n":[0.1,123456789012345678901],"t":"a, \\"}"}'
    for n in range(3):
        api = http_api_of(cluster, n + 1)
        assert api.request("POST", "/topics/orders", body).ok() == {"offsets": [{"partition": 0, "offset": n}]}
        assert api.read("orders").text.count(value) == n + 1
    with closing(Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "g",
                           "enable.auto.commit": False})) as consumer:
        consumer.assign([TopicPartition("orders", 0, 0)])
        message = consumer.poll(60)
    assert (message.key(), message.value(), message.headers()) == (b'"k"', value.encode(), [("h", b"v")])
    assert api.read("orders").ok()[0] == {
        "topic": "orders", "partition": 0, "offset": 0, "timestamp": message.timestamp()[1], "key": "k",
        "value": json.loads(value), "headers": [{"key": "h", "value": "v"}]}


def test_curl_needs_no_options(cluster, api):
    create_topic(cluster, "plain")
    curl = ["curl", "-fsS", "--noproxy", "*"]
    subprocess.run([*curl, f"{api.url}/topics/plain", "-d", '{"records":[{"value":1}]}'], check=True)
    assert json.loads(subprocess.check_output([*curl, api.url + records_path("plain")]))[0]["value"] == 1


@pytest.mark.parametrize("count", [20, 2000])
def test_a_key_goes_where_javas_partitioner_sends_it(cluster, api, count):
    topic, keys = f"keyed-{count}", [f"key-{n}" for n in range(count)]
    create_topic(cluster, topic, partitions=3)
    offsets = api.write(topic, *({"key": key, "key_encoding": "text", "value": 1} for key in keys)).ok()["offsets"]
    produce(cluster, topic, [{"key": key, "value": "2"} for key in keys], partitioner="murmur2")
    logs = [[record["key"] for record in api.read(topic, partition).ok()] for partition in range(3)]
    assert [logs[at["partition"]][at["offset"]] for at in offsets] == keys
    assert all(log and log[:len(log) // 2] == log[len(log) // 2:] for log in logs)


def test_any_bytes_can_be_read_in_both_formats_and_written_back(cluster, api):
    create_topic(cluster, "odd")
    values = [b"\xff\x00", b"plain", b"", b"null", b"1\x00", None, b"[1]"]
    produce(cluster, "odd", [{"value": value, "key": value, "headers": [("h", value)] * 2} for value in values])
    read = api.read("odd").ok()
    assert [record.get("value_encoding") for record in read] == ["base64", *["text"] * 4, None, None]
    binary = api.with_header("Accept", BINARY).with_header("Content-Type", BINARY)
    for writer, records in ((api, read), (binary, binary.read("odd").ok())):
        writer.write("odd", *({name: record[name] for name in record.keys() - {"topic", "offset", "timestamp"}}
                              for record in records)).ok()
    encoded = [None if value is None else base64.b64encode(value).decode() for value in values]
    assert [(r["key"], r["value"], r["headers"]) for r in binary.read("odd").ok()] == [
        (value, value, [{"key": "h", "value": value}] * 2) for value in encoded * 3]


def test_compressed_batches_are_read_from_any_offset_within_max_bytes(cluster, api):
    create_topic(cluster, "packed")
    values = [f"{n} {'x' * 1000}" for n in range(40)]
    for n, codec in enumerate(("gzip", "snappy", "lz4", "zstd")):
        produce(cluster, "packed", [{"value": v} for v in values[10 * n:10 * n + 10]], **{"compression.type": codec})
    assert api.values("packed", offset=3) == values[3:]
    short = api.read("packed", offset=3, max_bytes=1)
    assert (len(short.ok()), short.headers["Flotilla-Next-Offset"], short.headers["Flotilla-End-Offset"]) == (
        1, "4", "40")


def test_rest_reads_what_produce_accepts_by_default_and_can_skip_a_larger_batch(cluster, api):
    create_topic(cluster, "huge")
    options = {"compression.type": "zstd", "message.max.bytes": 40 << 20}
    produce(cluster, "huge", [{"value": "x" * (29 << 20)}], **options)
    cluster.flotilla("topic", "config", "huge", "--set", f"max.message.bytes={2 << 20}")
    for size in (33 << 20, 1):
        produce(cluster, "huge", [{"value": "x" * size}], **options)
    (record,) = api.read("huge", max_bytes=4 << 20).ok()
    assert record["value_encoding"] == "base64" and base64.b64decode(record["value"]).count(b"x") == 29 << 20
    refused = api.read("huge", offset=1)
    assert refused.code == 42202 and "offset=2" in refused.text
    assert api.values("huge", offset=2) == ["x"]


def test_aborted_and_open_transactions_are_not_read(cluster, api):
    create_topic(cluster, "txn")
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "t"})
    producer.init_transactions(60)
    for value, end in (("aborted", producer.abort_transaction), ("committed", producer.commit_transaction),
                       ("open", producer.flush)):
        producer.begin_transaction()
        producer.produce("txn", value)
        producer.flush(60)
        end(60)
    assert api.values("txn") == api.values("txn", max_bytes=1) == ["committed"]
    rest = api.read("txn", offset=3)
    assert (rest.ok(), rest.headers["Flotilla-Next-Offset"]) == ([], "4")


def test_a_read_without_an_offset_begins_at_the_log_start(cluster, api):
    create_topic(cluster, "trimmed")
    api.write("trimmed", *({"value": n} for n in range(4))).ok()
    cluster.flotilla("topic", "trim", "trimmed", "--to", 2)
    assert api.values("trimmed") == [2, 3]
    assert "starts at 2" in api.read("trimmed", offset=1).text
    assert api.read("trimmed", offset=5).code == 40002


def test_a_long_poll_gets_a_delayed_message_through_another_broker(cluster, api):
    create_topic(cluster, "due")
    create_topic(cluster, "later", "--config", "flotilla.deliver.to=due")
    assert api.values("due", timeout=50) == []
    assert api.write("later", {"value": 1, "headers": {"flotilla-delay-ms": "soon"}}).code == 42201
    with closing(api.send("GET", records_path("due", timeout=30000))) as poll:
        eventually("the poll waits", lambda: cluster.metrics("broker1")["http_api_waiting_polls"] == 1)
        http_api_of(cluster, 2).write("later", {"value": 2, "headers": {"flotilla-delay-ms": "50"}}).ok()
        assert [record["value"] for record in Response.of(poll).ok()] == [2]


def test_a_write_that_fails_in_one_partition_is_an_error_that_names_what_was_written(cluster, api):
    create_topic(cluster, "small", "--config", "max.message.bytes=2000", partitions=2)
    response = api.write("small", {"partition": 1, "value": "x" * 3000}, {"partition": 0, "value": 1})
    assert response.code == 41301
    assert [(at["offset"], at.get("error_code")) for at in response.body["offsets"]] == [(None, 41301), (0, None)]


def test_any_json_is_stored_and_read_as_it_was_written(cluster, api):
    create_topic(cluster, "logs")
    unportable = [r'"cut \ud83d"', r'{"\udc00":1}', r'"\ud83d\ud83d\ude00"', r'{"\u0000":[]}']  # for jq or PHP
    values = ['{"a":1,"a":2}', r'{"a":"\u0000:","\ud83d\ude00":"\\ud83d"}', "1e999", "-0.0E+1", '"\x7f\x85\U0001f600"',
              "[" * 2000 + "]" * 2000, *unportable]
    body = '\ufeff { "records" : [' + ",".join(f'{{"v\\u0061lue": {value} }}' for value in values) + "]}\r\n"
    api.request("POST", "/topics/logs", body.encode()).ok()
    stored = api.with_header("Accept", BINARY).values("logs")
    assert [base64.b64decode(value).decode() for value in stored] == values
    read = api.read("logs").text
    assert all(f'"value":{value}}}' in read for value in values if value not in unportable)
    assert all(f'"value":{json.dumps(value)},"value_encoding":"text"}}' in read for value in unportable)


@pytest.mark.parametrize("value", [
    b"01", b"1.", b"+1", b"1e", b"-", b"nul", b"True", b"NaN", b"[1,]", b"[1 2]", b'{"a"}', b"{1:2}", b'{"a":1,}',
    b'"\n"', b'"\\x"', b'"\\u12"', b'"\xc0\x80"', b'"\xed\xa0\xbd"', b'"\xe2\x82"', b'"open', b"1\0", b"1}]}", b"",
    b"[}", pytest.param(b"[" * 3000 + b"]" * 3000, id="deep"),
])
def test_what_is_not_json_is_refused_with_its_position(api, value):
    response = api.request("POST", "/topics/empty", b'{"records":[{"value":' + value + b"}]}")
    assert response.code == 40001 and "at byte" in response.text


@pytest.mark.parametrize("record", ['{"value":1,"value":2}', r'{"value":"\ud83d","value_encoding":"text"}',
                                    r'{"value":1,"headers":{"\ud83d":"v"}}', '{"value":1,"partition":"0"}'])
def test_a_record_that_cannot_be_stored_is_named(api, record):
    response = api.request("POST", "/topics/empty", f'{{"records":[{{"value":1}},{record}]}}'.encode())
    assert response.code == (42201 if "partition" in record else 40001) and "records[1]" in response.text


def test_half_an_emoji_fails_only_its_entry_of_an_sqs_batch(api):
    def call(operation, **request):
        body = ("\ufeff" + json.dumps(request)).encode()
        return api.with_header("X-Amz-Target", f"AmazonSQS.{operation}").request("POST", "/", body)

    eventually("the queue exists", lambda: call("CreateQueue", QueueName="emoji").status == 200, 120)
    texts = {"whole": "\U0001f600", "high": "cut \ud83d", "low": "\ude00\U0001f600", "spelled": r"\ud83d"}
    result = call("SendMessageBatch", QueueUrl="emoji",
                  Entries=[{"Id": name, "MessageBody": text} for name, text in texts.items()]).ok()
    assert [entry["Id"] for entry in result["Successful"]] == ["whole", "spelled"]
    assert [entry["Code"] for entry in result["Failed"]] == ["InvalidMessageContents"] * 2


def test_an_sqs_request_of_many_nested_values_is_refused_before_it_is_parsed(api):
    body = b"[" + b",".join([b"[" * 2000 + b"]" * 2000] * 400) + b"]"
    response = api.with_header("X-Amz-Target", "AmazonSQS.SendMessage").request("POST", "/", body)
    assert response.status == 400 and "more JSON values" in response.text


def test_one_large_record_reaches_every_waiting_reader(cluster):
    create_topic(cluster, "wide")
    leader = cluster.topic("wide")["partitions"][0]["leader"]
    broker = leader % len(cluster.brokers()) + 1
    api, readers = http_api_of(cluster, broker), 100
    with ExitStack() as stack:
        polls = [stack.enter_context(closing(api.send("GET", records_path("wide", timeout=30000))))
                 for _ in range(readers)]
        eventually("all wait", lambda: cluster.metrics(f"broker{broker}")["http_api_waiting_polls"] == readers)
        api.write("wide", {"value": "x" * 500_000}).ok()
        assert [Response.of(poll).code for poll in polls] == [200] * readers


@pytest.mark.parametrize("quota", ["producer_byte_rate=100", "request_percentage=0.000001"])
def test_a_debt_at_the_leader_is_refused_by_every_broker_until_the_quota_is_raised(cluster, quota):
    name = quota.partition("=")[0]
    create_topic(cluster, name, "--config", f"flotilla.queue.group={name}.sqs")
    leader = cluster.topic(name)["partitions"][0]["leader"]
    first, second = (http_api_of(cluster, n) for n in (1, 2, 3) if n != leader)

    def send(api):
        return api.with_header("X-Amz-Target", "AmazonSQS.SendMessage").request(
            "POST", "/", {"QueueUrl": name, "MessageBody": "x"})

    cluster.flotilla("quota", "set", "--default-user", quota)
    try:
        eventually("a refusal", lambda: first.write(name, {"value": "x" * 100_000}).code == 42901, 120)
        # These few bytes could not cause such a debt at the second broker.
        refused = eventually("a long refusal", lambda: int(send(second).headers["Retry-After"] or 0) > 30 and send(
            second), 60)
        assert "the user is over a quota" in refused.text
        cluster.flotilla("quota", "set", "--default-user", f"{name}={'1GiB' if 'byte' in name else 100}")
        eventually("the debt is paid", lambda: first.write(name, {"value": 1}).code == 200, 120)
    finally:
        cluster.flotilla("quota", "delete", "--default-user")
    for api in (first, second, http_api_of(cluster, leader)):
        eventually("the quota is gone", lambda api=api: api.write(name, {"value": 1}).code == 200, 120)


def test_a_write_that_a_quota_refuses_has_written_nothing(cluster, api):
    create_topic(cluster, "metered", partitions=6)
    records = [{"partition": partition, "value": "x" * 30_000} for partition in range(6)]
    cluster.flotilla("quota", "set", "--default-user", "producer_byte_rate=100")
    try:
        codes = []
        eventually("a refusal", lambda: codes.append(api.write("metered", *records).code) or codes[-1] != 200, 120)
        refused = api.write("metered", *records)
    finally:
        cluster.flotilla("quota", "delete", "--default-user")
    eventually("the quota is gone", lambda: api.write("metered", *records).code == 200, 120)
    assert [len(api.values("metered", partition, max_bytes=4 << 20)) for partition in range(6)] == [len(codes)] * 6
    assert refused.code == codes[-1] == 42901 and int(refused.headers["Retry-After"]) > 1


@pytest.mark.parametrize(("record", "code"), [
    ({"vaule": 1}, 42201), ({"key": 1}, 42201), (1, 42201), ({"value": 1, "partition": 1}, 40402),
    ({"value": 1, "partition": -1}, 42201), ({"value": 1, "partition": 0.5}, 42201),
    ({"value": "a=bc", "value_encoding": "base64"}, 42201), ({"value": "a", "value_encoding": "hex"}, 42201),
    ({"value": 1, "headers": [{"value": "v"}]}, 42201), ({"value": 1, "headers": {"h": 1}}, 42201),
    ({"value": 1, "headers": "h"}, 42201),
])
def test_one_bad_record_fails_the_request_before_anything_is_written(api, record, code):
    assert api.write("empty", {"value": "good"}, record).code == code
    assert api.values("empty") == []


@pytest.mark.parametrize(("method", "target", "body", "code"), [
    ("POST", "/topics/empty", b'{"records":[\xff', 40001), ("POST", "/topics/empty", b"", 40001),
    ("POST", "/topics/empty", {"records": []}, 42201),
    ("POST", "/topics/empty", {"records": [{"value": 1}] * 10001}, 42201),
    ("POST", "/topics/missing", {"records": [{"value": 1}]}, 40401),
    ("POST", "/topics/empty%00", {"records": [{"value": 1}]}, 40401),
    ("GET", records_path("empty", 1 << 32), None, 40402), ("GET", records_path("empty", offset=-1), None, 40001),
    ("GET", records_path("empty", ofset=1), None, 40001), ("DELETE", "/topics/empty", None, 40501),
    ("POST", "/consumers/g", {}, 50101), ("GET", "/metrics", None, 40400),
])
def test_a_bad_request_gets_its_error_code(api, method, target, body, code):
    assert api.request(method, target, body).code == code


def test_other_record_formats_are_refused(api):
    avro = "application/vnd.kafka.avro.v2+json"
    assert api.with_header("Content-Type", avro).write("empty", {"value": 1}).code == 41501
    assert api.with_header("Content-Encoding", "gzip").request("POST", "/topics/empty", b"\x1f\x8b").code == 41501
    assert api.with_header("Accept", avro).read("empty").code == 40601
    assert api.with_header("Accept", "application/vnd.kafka.v2+json, application/json").read("empty").code == 200


def test_web_pages_can_neither_write_nor_read(api):
    assert api.with_header("Origin", "null").write("empty", {"value": 1}).code == 40301
    assert api.with_header("Sec-Fetch-Site", "cross-site").read("empty").code == 40301
    for host in ("page.example.test", "127.0.0.1.example.test:80"):
        assert api.with_header("Host", host).read("empty").code == 40301
    for host in ("localhost:1", "[::1]:1", "10.0.0.1", "broker1", "API.example.test:80"):
        assert api.with_header("Host", host).values("empty") == []
    assert api.with_header("Host", "balancer.example.test").request("GET", "/readyz").status == 200
