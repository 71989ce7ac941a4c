"""Delayed and half messages on real processes, with the flotilla command, kcat and librdkafka."""

import json
import re
import subprocess
import time
import uuid

import pytest
from access.acl_cases import codes
from cluster import eventually
from confluent_kafka import Producer
from wire import Connection, recent_batch

HOUR_MS = 3_600_000
NOT_FOUND = 4


def create(cluster, name, *options, partitions=1):
    """Creates a topic, a check topic and a staging topic, and returns the name of the last."""
    cluster.flotilla("topic", "create", name, f"{name}.checks", "--partitions", partitions)
    cluster.flotilla("topic", "create", f"{name}.later", "--deliver-to", name, *options)
    return f"{name}.later"


def kcat(cluster, topic, text, *options):
    command = ["kcat", "-P", "-b", cluster.bootstrap, "-t", topic, *options]
    return subprocess.run(command, input=text, text=True, capture_output=True, timeout=120, check=False)


def records(cluster, topic, count):
    """Waits until the topic has at least so many, and returns all. Their headers become a dictionary."""

    def read():
        lines = cluster.flotilla("consume", topic, "-o", "json").splitlines()
        return lines if len(lines) >= count else None

    found = [json.loads(line) for line in eventually(f"{topic} has {count} records", read, seconds=120, pause=0.3)]
    return [record | {"headers": {h["key"]: h["value"] for h in record["headers"]}} for record in found]


def await_metric(cluster, series, value):
    eventually(f"{series} is {value}", lambda: cluster.metrics("broker1").get(series) == value, 120)


def refusal(cluster, *words, **more):
    done = cluster.run(*words, **more)
    assert done.returncode != 0
    return done.stderr


@pytest.mark.parametrize("mark", [1, 2, 3])
def test_a_request_id_cannot_mark_a_topic_as_internal_or_staging(shared_cluster, mark):
    chosen = uuid.UUID(bytes=bytes([0, 0, 0, 0, 0, mark]) + uuid.uuid4().bytes[6:])
    topics = [{"name": f"marked-{mark}", "num_partitions": 1, "replication_factor": 1}]
    with Connection(shared_cluster["broker1"].address("kafka"), 120) as c:
        (through_broker,) = c.ask("CreateTopics", 7, topics=topics, request_id=chosen, timeout_ms=60000)["topics"]
    topics[0]["name"] += "-direct"
    with Connection(shared_cluster["controller1"].address("control"), 120) as c:
        (direct,) = c.ask("CreateTopics", 7, topics=topics, request_id=chosen, timeout_ms=60000)["topics"]
    for created in (through_broker, direct):
        assert created["error_code"] == 0
        assert created["topic_id"].bytes[:5] != bytes(5)


def test_kcat_delays_a_compressed_message_with_a_header(shared_cluster):
    later = create(shared_cluster, "reminders")
    before_ms = int(time.time() * 1000)
    options = ["-K", ":", "-z", "zstd", "-H", "flotilla-delay-ms=800", "-H", "trace=7"]
    assert kcat(shared_cluster, later, f"ada:{'remind ' * 50}\n", *options).returncode == 0

    [record] = records(shared_cluster, "reminders", 1)

    assert (record["key"], record["value"]) == ("ada", "remind " * 50)
    assert record["headers"] == {"trace": "7", "flotilla-id": "0-0"}
    assert record["timestamp_ms"] >= before_ms + 800
    await_metric(shared_cluster, f'staged_finished_total{{topic="{later}",outcome="delivered"}}', 1)


def test_staged_lists_shows_and_cancels_messages(shared_cluster):
    later = create(shared_cluster, "mail", partitions=2)
    shared_cluster.flotilla("produce", later, "-p", 0, "--key", ":", "--delay", "2d", stdin="a:1\nb:2\na:3\n")
    soon_ms = int(time.time() * 1000) + HOUR_MS
    assert "(id 1-0)" in shared_cluster.flotilla("produce", later, "-p", 1, "--at", f"@{soon_ms}", stdin="4\n")

    first = shared_cluster.ask("staged", "list", later, "--count", 2)
    second = shared_cluster.ask("staged", "list", later, "--after", first["next"])
    assert [m["id"] for m in first["messages"] + second["messages"]] == ["1-0", "0-0", "0-1", "0-2"]
    assert (first["delayed"], first["messages"][0]["due_ms"], second["next"]) == (4, soon_ms, None)
    await_metric(shared_cluster, f'staged_pending{{topic="{later}",kind="delayed"}}', 4)
    assert 'value: "2"' in shared_cluster.flotilla("staged", "show", later, "0-1")

    assert [row["id"] for row in shared_cluster.ask("staged", "cancel", later, "--key", "a")] == ["0-0", "0-2"]
    again = shared_cluster.run("staged", "cancel", later, "0-0", "1-0", "-o", "json")
    assert again.returncode == NOT_FOUND
    assert [row["result"] for row in json.loads(again.stdout)] == ["unchanged", "canceled"]
    assert shared_cluster.run("staged", "show", later, "1-0").returncode == NOT_FOUND
    assert "1 delayed and 0 half" in shared_cluster.flotilla("staged", "list", later)

    shared_cluster.flotilla("topic", "trim", later, "--to", "end")
    assert shared_cluster.ask("staged", "list", later)["messages"] == []


def test_a_half_message_is_checked_until_it_is_decided_or_expires(shared_cluster):
    later = create(shared_cluster, "orders", "--check-topic", "orders.checks", "--config", "flotilla.check.after.ms=1h")
    shared_cluster.flotilla("produce", later, "--half", "shop", stdin="paid\nfailed\n")
    assert kcat(shared_cluster, later, "-\n", "-H", "flotilla-cancel=0-1").returncode == 0
    assert shared_cluster.ask("staged", "commit", later, "0-0") == [{"id": "0-0", "was": "half", "result": "committed"}]
    assert shared_cluster.run("staged", "commit", later, "0-1").returncode == NOT_FOUND
    assert [record["value"] for record in records(shared_cluster, "orders", 1)] == ["paid"]

    hasty = ["flotilla.check.after.ms=50", "flotilla.check.interval.max.ms=50", "flotilla.check.max=2"]
    options = ["--check-topic", "orders.checks", *(f"--config={setting}" for setting in hasty)]
    shared_cluster.flotilla("topic", "create", "orders.hasty", "--deliver-to", "orders", *options)
    shared_cluster.flotilla("produce", "orders.hasty", "--half", "shop", stdin="forgotten\n")

    common = {"flotilla-half": "shop", "flotilla-id": "0-0"}
    assert [(record["value"], record["headers"]) for record in records(shared_cluster, "orders.checks", 3)] == [
        ("forgotten", common | {"flotilla-check-count": "1"}),
        ("forgotten", common | {"flotilla-check-count": "2"}),
        ("forgotten", common | {"flotilla-check-count": "2", "flotilla-outcome": "expired"}),
    ]
    assert len(records(shared_cluster, "orders", 1)) == 1
    await_metric(shared_cluster, 'staged_checks_total{topic="orders.hasty"}', 2)
    await_metric(shared_cluster, f'staged_lateness_seconds_count{{topic="{later}"}}', 1)


def test_the_lag_limit_of_a_staging_topic_needs_no_group(shared_cluster):
    later = create(shared_cluster, "limited")
    assert not shared_cluster.run("group", "config", later, "--lag-limit", "2h").stderr
    assert "does not exist" in shared_cluster.run("group", "config", "limited", "--lag-limit", "2h").stderr


def test_only_committed_transactions_are_delivered(start_cluster):
    cluster = start_cluster(settings=["brokers:transaction.state.log.num.partitions=1"])
    later = create(cluster, "bills")
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "billing"})
    producer.init_transactions(120)
    for value, end in ("aborted", producer.abort_transaction), ("committed", producer.commit_transaction):
        producer.begin_transaction()
        producer.produce(later, value)
        assert producer.flush(120) == 0
        end(120)

    assert [record["value"] for record in records(cluster, "bills", 1)] == ["committed"]


def test_produce_names_the_bad_record_and_the_cause(shared_cluster):
    later = create(shared_cluster, "strict", "--config", "flotilla.delay.max.ms=60000")
    lines = '\n{"value": "bad", "headers": [{"key": "flotilla-delay-ms", "value": "soon"}]}\n'

    assert re.search(f"line 2: {later}-[0-9]+: The value of flotilla-delay-ms",
                     refusal(shared_cluster, "produce", later, "--input", "json", stdin=lines))
    assert "flotilla.delay.max.ms" in refusal(shared_cluster, "produce", later, "--delay", "2m", stdin="x\n")
    assert "flotilla.check.topic" in refusal(shared_cluster, "produce", later, "--half", "shop", stdin="x\n")
    assert "not a staging topic" in refusal(shared_cluster, "produce", "strict", "--delay", "1s", stdin="x\n")
    assert shared_cluster.flotilla("consume", later, "strict") == ""


def test_clients_cannot_use_the_producer_ids_of_forwarders(shared_cluster):
    shared_cluster.flotilla("topic", "create", "reserved")
    shared_cluster.flotilla("produce", "reserved", stdin="first\n")
    batch = recent_batch(producer_id=2**62, producer_epoch=0, base_sequence=0)
    topics = [{"name": "reserved", "partitions": [{"index": 0, "records": batch}]}]
    with Connection(shared_cluster.bootstrap, 120) as connection:
        response = connection.ask("Produce", 9, acks=-1, timeout_ms=60000, topics=topics)
    assert response["topics"][0]["partitions"][0]["error_code"] == 87


def test_a_staging_topic_follows_its_target_and_keeps_its_settings(shared_cluster):
    later = create(shared_cluster, "rules", "--check-topic", "rules.checks", partitions=2)
    create_other, change = ("topic", "create", "rules.other"), ("topic", "config", later)
    for words, cause in [
        ((*create_other, "--deliver-to", "missing"), "does not exist"),
        ((*create_other, "--deliver-to", later), "internal or staging topic"),
        ((*create_other, "--deliver-to", "rules", "--partitions", 3), "which has 2"),
        ((*create_other, "--deliver-to", "rules", "--check-topic", "rules"), "must differ"),
        ((*create_other, "--check-topic", "rules"), "only to a staging topic"),
        ((*change, "--set", "cleanup.policy=compact"), "must have cleanup.policy=delete"),
        ((*change, "--set", "flotilla.deliver.to=rules.checks"), "cannot be changed"),
        ((*change, "--unset", "flotilla.check.topic"), "not removed"),
        (("topic", "config", "rules", "--set", "flotilla.deliver.to=rules.checks"), "only when a topic is created"),
        (("topic", "grow", later, 3), "grows with its target"),
    ]:
        assert cause in refusal(shared_cluster, *words)
    assert "flotilla.check.max" in shared_cluster.flotilla(*change)
    assert "flotilla.check.max" not in shared_cluster.flotilla("topic", "config", "rules")

    shared_cluster.flotilla("topic", "grow", "rules", 3)
    produce = ("produce", later, "--partition", 2)
    eventually("the partition is there", lambda: shared_cluster.run(*produce, stdin="x\n").returncode == 0, 120)

    assert {record["partition"] for record in records(shared_cluster, "rules", 1)} == {2}


def test_status_names_a_missing_check_topic(shared_cluster):
    later = create(shared_cluster, "unchecked", "--check-topic", "unchecked.checks",
                   "--config", "flotilla.check.after.ms=1s", "--config", "flotilla.check.interval.max.ms=1s")
    shared_cluster.flotilla("produce", later, "--half", "shop", stdin="half\n")
    shared_cluster.flotilla("topic", "delete", "unchecked.checks")

    line = f"{later}-0: records wait to be forwarded, because the check topic does not exist"
    eventually("cluster status says why", lambda: line in shared_cluster.flotilla("cluster", "status"), 120, 0.5)
    shared_cluster.flotilla("topic", "delete", later, "--yes")


def test_messages_wait_for_a_missing_target_and_status_says_so(shared_cluster):
    later = create(shared_cluster, "moved")
    shared_cluster.flotilla("topic", "delete", "moved")
    with Connection(shared_cluster.bootstrap, 120) as connection:
        question = {"topics": [{"name": "moved"}], "allow_auto_topic_creation": False}
        eventually("the broker knows", lambda: codes(connection.ask("Metadata", 9, **question)) == {3}, 120)
    shared_cluster.flotilla("produce", later, stdin="kept\n")

    line = f"{later}-0: records wait to be forwarded, because the target topic does not exist"
    eventually("cluster status says why", lambda: line in shared_cluster.flotilla("cluster", "status"), 120, 0.5)
    oldest = f'forward_oldest_seconds{{topic="{later}"}}'
    eventually("the wait is measured", lambda: shared_cluster.metrics("broker1").get(oldest, 0) > 0, 120)
    shared_cluster.flotilla("topic", "create", "moved")

    assert [record["value"] for record in records(shared_cluster, "moved", 1)] == ["kept"]
    eventually("the line is gone", lambda: line not in shared_cluster.flotilla("cluster", "status"), 120, 0.5)


@pytest.mark.full
def test_messages_in_runs_are_listed_and_arrive_once_and_in_order_after_a_leader_is_killed(start_cluster):
    cluster, count = start_cluster(brokers=3), 40_000
    later = create(cluster, "many", "--check-topic", "many.checks")
    values = [str(number) for number in range(count)]
    cluster.flotilla("produce", later, "--half", "shop", "--key", ":", stdin="".join(f"k:{v}\n" for v in values))
    page = cluster.ask("staged", "list", later, "--count", 3)
    assert (page["half"], len(page["messages"])) == (count, 3)
    commit = cluster.run("staged", "commit", later, "--key", "k", "--delay", "2s")
    assert commit.returncode == 0 or "the request was repeated" in commit.stderr

    leader = cluster.topic(later)["partitions"][0]["leader"]
    records(cluster, "many", 1)
    cluster[f"broker{leader}"].kill()

    assert [record["value"] for record in records(cluster, "many", count)] == values
    assert cluster.ask("staged", "list", later)["delayed"] == 0
