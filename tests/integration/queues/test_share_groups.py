"""Share groups through the CLI, on real processes."""

import json

import pytest
from cluster import TestCluster, eventually
from wire import Connection

PATIENCE = ["--timeout", "2m"]
LONG = "share.record.lock.duration.ms=1h"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = ["brokers:offsets.topic.num.partitions=1"]
    with TestCluster(tmp_path_factory.mktemp("share") / "cluster", 1, 1, settings=settings) as started:
        yield started


def queue(cluster, name, lines, *settings, partitions=1):
    """A topic with these records, and a share group of the same name that starts at its beginning."""
    cluster.flotilla("topic", "create", name, "--partitions", partitions, "--wait", *PATIENCE)
    cluster.flotilla("produce", name, "--key", ":", "--header", "origin=test", *PATIENCE, stdin="\n".join(lines))
    sets = [word for setting in ("share.auto.offset.reset=earliest", LONG, *settings) for word in ("--set", setting)]
    cluster.flotilla("group", "config", name, *sets, *PATIENCE)


def work(cluster, name, count, *options):
    return cluster.flotilla("consume", name, "--share", name, "--follow", "--count", count, *options, *PATIENCE).split()


def describe(cluster, name):
    return cluster.ask("group", "describe", name, *PATIENCE)


def test_each_record_goes_to_one_consumer_and_the_group_commands_follow(cluster):
    values = [f"v{i}" for i in range(30)]
    queue(cluster, "jobs", [f"k{value}:{value}" for value in values], partitions=3)
    first = work(cluster, "jobs", 11)
    (listed,) = (row for row in cluster.ask("group", "list", *PATIENCE) if row["group"] == "jobs")
    assert (listed["type"], listed["lag"]) == ("share", 19)
    rest = cluster.flotilla("consume", "jobs", "--share", "jobs", *PATIENCE).split()
    assert sorted(first + rest) == sorted(values)
    assert cluster.flotilla("consume", "jobs", "--share", "jobs", *PATIENCE) == ""
    described = describe(cluster, "jobs")
    assert (described["type"], described["lag"]) == ("share", 0)
    assert sum(row["committed"] for row in described["partitions"]) == 30

    reset = cluster.run("group", "reset", "jobs", "jobs", "--to", "beginning", *PATIENCE)
    assert (reset.returncode, "flotilla group reset --share" in reset.stderr) == (0, True)
    assert "share group jobs: Empty, 0 members, lag 30" in cluster.flotilla("group", "describe", "jobs", *PATIENCE)
    assert cluster.flotilla("group", "delete", "jobs", *PATIENCE) == "share group jobs and its offsets deleted\n"
    assert cluster.run("group", "describe", "jobs", *PATIENCE).returncode == 4
    cluster.flotilla("group", "reset", "jobs", "jobs", "--share", "--to", "-1", *PATIENCE)
    assert (describe(cluster, "jobs")["type"], describe(cluster, "jobs")["lag"]) == ("share", 3)


def test_a_default_group_ignores_a_look_and_repeats_only_what_the_cli_took_after_its_deletion(cluster):
    cluster.flotilla("topic", "create", "looked", "--partitions", 1, "--wait", *PATIENCE)
    cluster.flotilla("produce", "looked", *PATIENCE, stdin="a\nb\nc")
    look = cluster.flotilla("consume", "looked", "--group", "debug", "--from", "beginning", *PATIENCE)
    assert look.split() == ["a", "b", "c"]
    assert cluster.flotilla("consume", "looked", "--share", "looked", "--count", 2, *PATIENCE).split() == ["a", "b"]
    cluster.flotilla("queue", "delete", "looked", "--yes", *PATIENCE)
    cluster.flotilla("group", "reset", "looked", "looked", "--share", "--partition", 0, "--to", 1, "--yes", *PATIENCE)
    assert cluster.flotilla("consume", "looked", "--share", "looked", "--count", 1, *PATIENCE).split() == ["b"]
    cluster.flotilla("queue", "delete", "looked", "--yes", *PATIENCE)
    assert cluster.flotilla("consume", "looked", "--share", "looked", *PATIENCE).split() == ["b", "c"]


def test_pending_shows_holders_and_retries(cluster):
    queue(cluster, "slow", ["a:1", "b:2"], "share.retry.backoff.ms=1h", "share.retry.backoff.max.ms=2h")
    assert work(cluster, "slow", 1, "--ack", "release") == ["1"]
    topic = {"topic_id": None, "partitions": [{"index": 0}]}
    with Connection(cluster["broker1"].address("kafka"), 120) as holder:
        topic["topic_id"] = holder.ask("Metadata", 12, topics=[{"name": "slow"}])["topics"][0]["topic_id"]
        fetch = {"max_wait_ms": 60000, "min_bytes": 1, "max_records": 1, "topics": [topic]}
        holder.ask("ShareFetch", 2, group_id="slow", member_id="holder", **fetch)
        pending = cluster.ask("group", "pending", "slow", *PATIENCE)
    assert [(row["offset"], row["status"], row["attempts"], row["member_id"]) for row in pending] == [
        (0, "backing_off", 1, None),
        (1, "acquired", 1, "holder"),
    ]
    assert len(cluster.ask("group", "pending", "slow", "slow", "--count", 1, *PATIENCE)) == 1
    assert cluster.run("group", "pending", "nobody", *PATIENCE).returncode == 4


def test_dead_letters_are_listed_replayed_and_republished(cluster):
    queue(cluster, "mail", ["a:bad", "b:stuck"], "share.delivery.count.limit=2")
    assert cluster.run("dlq", "list", "mail", *PATIENCE).returncode == 4
    cluster.flotilla("group", "config", "mail", "--dead-letters", "mail.dead", *PATIENCE)
    assert work(cluster, "mail", 1, "--ack", "reject") == ["bad"]
    assert work(cluster, "mail", 2, "--ack", "release") == ["stuck", "stuck"]

    def both():
        listed = cluster.ask("dlq", "list", "mail", *PATIENCE)
        return listed if listed["total"] == 2 else None

    listed = eventually("both records are dead letters", both, 120, 0.3)
    assert listed["reasons"] == {"rejected": 1, "delivery_limit": 1}
    assert [(r["offset"], r["value"], r["attempts"]) for r in listed["records"]] == [(0, "bad", 1), (1, "stuck", 2)]
    assert {record["id"] for record in cluster.ask("dlq", "list", "mail", *PATIENCE)["records"]} == {
        message["id"] for message in cluster.ask("queue", "peek", "mail", "--state", "dead", *PATIENCE)["messages"]}
    assert "1 dead letter in mail.dead" in cluster.flotilla("dlq", "list", "mail", "--reason", "rejected", *PATIENCE)
    assert cluster.ask("dlq", "list", "mail", "--until", "-1h", *PATIENCE)["total"] == 0
    assert cluster.ask("dlq", "list", "mail", "--from", "-1h", *PATIENCE)["total"] == 2

    assert cluster.ask("dlq", "replay", "mail", "--topic", "other", "--dry-run", *PATIENCE)["matched"] == 0
    assert cluster.ask("dlq", "replay", "mail", "--offset", 1, *PATIENCE)["replayed"] == 1
    assert work(cluster, "mail", 1) == ["stuck"]
    cluster.flotilla("topic", "create", "mail.again", "--wait", *PATIENCE)
    assert cluster.ask("dlq", "replay", "mail", "--to", "mail.again", *PATIENCE)["written"] == 1
    copy = json.loads(cluster.flotilla("consume", "mail.again", "--count", 1, "--json", *PATIENCE))
    assert (copy["key"], copy["value"], copy["headers"][1:]) == ("a", "bad", [{"key": "origin", "value": "test"}])


def test_settings_are_shown_with_their_source_and_bad_ones_are_explained(cluster):
    def shown(name):
        (row,) = (row for row in cluster.ask("group", "config", "tuned", *PATIENCE) if row["name"] == name)
        return row["value"], row["source"]

    cluster.flotilla("group", "config", "tuned", "--set", "share.retry.backoff.ms=2s", *PATIENCE)
    assert shown("share.retry.backoff.ms") == ("2000", "group")
    cluster.flotilla("group", "config", "tuned", "--unset", "share.retry.backoff.ms", *PATIENCE)
    assert shown("share.retry.backoff.ms") == ("1000", "default")
    rejected = cluster.run("group", "config", "tuned", "--set", "share.ordering=fifo", *PATIENCE)
    assert (rejected.returncode, "expected none or key" in rejected.stderr) == (1, True)
    assert cluster.run("consume", "jobs", "--share", "tuned", "--from", "end").returncode == 2
