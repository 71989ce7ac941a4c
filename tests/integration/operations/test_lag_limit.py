"""The lag limit with librdkafka: its option, the brokers' default, and what is and is not listed."""

import time

from cluster import eventually
from confluent_kafka import Consumer, Producer, TopicPartition

PATIENCE_S = 120
SETTINGS = ["broker:offsets.topic.num.partitions=1"]
DAY_MS = 86_400_000


def findings(cluster):
    return {f["group"]: f for f in cluster.cluster_status()["findings"] if f["group"]}


def limit_ms(cluster, group):
    return cluster.ask("group", "describe", group)["wait"]["limit_ms"]


def test_the_limit_is_the_groups_or_the_brokers_and_stays_below_the_retention(start_cluster):
    cluster = start_cluster(1, 1, settings=[*SETTINGS, "broker:group.lag.limit.ms=30m"])
    cluster.flotilla("topic", "create", "orders", "--config", "retention.ms=10h", "--wait")
    cluster.flotilla("group", "reset", "billing", "orders")
    assert limit_ms(cluster, "billing") == 1_800_000
    for limit, expected in (("2h", 7_200_000), ("25h", 28_800_000), ("off", None), ("default", 1_800_000)):
        cluster.flotilla("group", "config", "billing", "--lag-limit", limit)
        assert limit_ms(cluster, "billing") == expected
    assert "lag limit: 30 min" in cluster.flotilla("group", "config", "billing")
    cluster.flotilla("group", "config", "billing", "--lag-limit", "2h")
    assert "lag limit: 2 h" in cluster.flotilla("group", "config", "billing")
    for bad in ("0", "15", "soon"):
        refused = cluster.run("group", "config", "billing", "--lag-limit", bad)
        assert (refused.returncode, f"invalid --lag-limit: '{bad}'" in refused.stderr) == (2, True)


def test_a_partition_without_a_member_is_listed_but_old_timestamps_are_not(start_cluster):
    cluster = start_cluster(1, 1, settings=SETTINGS)
    cluster.flotilla("topic", "create", "orders", "-p", 1, "--wait")
    producer = Producer({"bootstrap.servers": cluster.bootstrap})
    producer.produce("orders", "dated yesterday", timestamp=int(time.time() * 1000) - DAY_MS)
    assert producer.flush(PATIENCE_S) == 0
    cluster.flotilla("group", "reset", "later", "orders")
    cluster.flotilla("group", "config", "billing", "--lag-limit", "1s")
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "billing", "log_level": 0,
                         "auto.offset.reset": "earliest", "topic.metadata.refresh.interval.ms": 600_000})
    try:
        consumer.subscribe(["orders"])
        record = eventually("the record", lambda: consumer.poll(1), PATIENCE_S)
        assert record.error() is None
        consumer.commit(record, asynchronous=False)
        eventually("a survey has seen the member", lambda: cluster.ask("group", "describe", "billing")["trend"],
                   PATIENCE_S, 1)
        cluster.flotilla("topic", "grow", "orders", 2)
        cluster.flotilla("produce", "orders", "--partition", 1, stdin="a\nb\n")
        finding = eventually("the finding", lambda: findings(cluster).get("billing"), PATIENCE_S, 1)
        wait = finding["wait"]
        assert (finding["code"], wait["cause"], wait["position"], wait["partition"], wait["records"]) == (
            "group_falling_behind", "unassigned", "subscription", 1, 2)
        assert "later" not in findings(cluster)
        assert 0 < cluster.ask("group", "describe", "later")["lag_ms"] < DAY_MS
        remedy = next(r for r in finding["remedies"] if "--lag-limit" in (r["command"] or ""))
        cluster.flotilla(*remedy["arguments"][1:])
        assert cluster.ask("group", "describe", "billing")["findings"] == []
    finally:
        consumer.close()


def test_a_standby_copies_the_limit_and_applies_it_only_after_a_failover(start_cluster):
    source, standby = start_cluster(1, 1, settings=SETTINGS), start_cluster(1, 1, settings=SETTINGS)
    source.flotilla("topic", "create", "orders", "--wait")
    source.flotilla("produce", "orders", stdin="a\n")
    source.flotilla("group", "reset", "billing", "orders")
    source.flotilla("group", "config", "billing", "--lag-limit", "1s")
    standby.flotilla("mirror", "create", "east", source.bootstrap, "--standby", "--wait", "--timeout", "120s")
    standby.flotilla("mirror", "verify", "east")
    eventually("the record has waited", lambda: (standby.ask("group", "describe", "billing")["lag_ms"] or 0) > 1000,
               PATIENCE_S, 1)
    described = standby.ask("group", "describe", "billing")
    assert (described["wait"]["cause"], described["findings"]) == ("standby", [])
    assert "limit off" not in standby.flotilla("group", "describe", "billing")
    standby.flotilla("group", "config", "only-here", "--lag-limit", "1s")
    consumer = Consumer({"bootstrap.servers": standby.bootstrap, "group.id": "only-here", "log_level": 0})
    consumer.commit(offsets=[TopicPartition("orders", 0, 0)], asynchronous=False)
    consumer.close()
    eventually("a group that the source lacks is listed", lambda: findings(standby).get("only-here"), PATIENCE_S, 1)
    source["broker1"].kill()
    standby.flotilla("mirror", "failover", "east")
    finding = eventually("the finding", lambda: findings(standby).get("billing"), PATIENCE_S, 1)
    assert (finding["code"], finding["wait"]["limit_ms"]) == ("group_falling_behind", 1000)


def test_a_queue_takes_its_limit_by_name(start_cluster):
    cluster = start_cluster(1, 1, settings=SETTINGS)
    cluster.flotilla("queue", "create", "jobs")
    cluster.flotilla("produce", "jobs", stdin="a\n")
    assert "group jobs.sqs: 1 setting changed" in cluster.flotilla("group", "config", "jobs", "--lag-limit", "1s")
    assert "jobs.sqs" in cluster.run("group", "config", "jobs").stderr
    finding = eventually("the finding", lambda: findings(cluster).get("jobs.sqs"), PATIENCE_S, 1)
    assert "a message of queue jobs has waited" in finding["message"]


def test_a_share_group_is_named_and_the_group_commands_show_its_wait(start_cluster):
    cluster = start_cluster(1, 1, settings=SETTINGS)
    cluster.flotilla("topic", "create", "orders", "-p", 2, "--wait")
    cluster.flotilla("group", "reset", "workers", "orders", "--share", "--to", "beginning")
    cluster.flotilla("produce", "orders", "--partition", 1, stdin="a\n")
    eventually("the wait", lambda: cluster.ask("group", "describe", "workers")["lag_ms"], 30, 1)
    described = cluster.ask("group", "describe", "workers")
    wait = described["wait"]
    assert (wait["limit_ms"], wait["cause"], wait["partition"]) == (15 * 60_000, "no_worker", 1)
    assert described["findings"] == []
    assert "lag limit: 15 min" in cluster.flotilla("group", "config", "workers")
    cluster.flotilla("group", "config", "workers", "--lag-limit", "1s")
    finding = eventually("the finding", lambda: findings(cluster).get("workers"), PATIENCE_S, 1)
    assert "share group workers" in finding["message"]
    assert "queue_unattended" in cluster.flotilla("group", "list")
    assert "(limit 1 s)" in cluster.flotilla("group", "describe", "workers")


def test_a_topic_without_known_clients_says_since_when(start_cluster):
    cluster = start_cluster(1, 1, settings=SETTINGS)
    cluster.flotilla("topic", "create", "nightly", "--wait")
    assert "since a broker last started" in cluster.flotilla("topic", "describe", "nightly")
