"""Commands whose plain form could give a partial or misplaced result, or cause harm that cannot be undone."""

import json
import os
import subprocess

import pytest
from cluster import TestCluster, build_bin, eventually
from confirmations import open_question
from txn_wire import RawProducer, find_coordinator

FAILED, USAGE, TIMED_OUT = 1, 2, 3
BASE_MS = 1_767_225_600_000  # 2026-01-01T00:00:00Z


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = ["brokers:offsets.topic.num.partitions=1", "brokers:transaction.state.log.num.partitions=1",
                "brokers:group.initial.rebalance.delay.ms=0"]
    with TestCluster(tmp_path_factory.mktemp("defaults") / "cluster", 1, 1, settings=settings) as started:
        yield started


def create(cluster, topic, *settings, partitions=1):
    options = [word for setting in settings for word in ("--config", setting)]
    cluster.flotilla("topic", "create", topic, "--partitions", partitions, "--wait", *options)


def import_rows(cluster, topic, rows):
    done = cluster.run("produce", topic, "--input", "json", stdin="".join(json.dumps(row) + "\n" for row in rows))
    assert done.returncode == 0, done.stderr
    return done.stderr


def export_rows(cluster, topic):
    return [json.loads(line) for line in cluster.flotilla("consume", topic, "-o", "json").splitlines()]


# ---- topic grow ----


@pytest.mark.parametrize(("topic", "setting", "reason"), [
    ("table", "cleanup.policy=compact", "is compacted"), ("once", "flotilla.queue.deduplicate=true", "deduplicates"),
])
def test_a_script_grows_a_topic_whose_records_depend_on_their_partition_only_with_yes(cluster, topic, setting, reason):
    create(cluster, topic, setting)
    cluster.flotilla("topic", "grow", topic, 2, "--wait")
    cluster.flotilla("produce", topic, "--key", ":", "--partition", 1, stdin="ann:1\n")
    assert cluster.ask("topic", "grow", topic, 3, "--dry-run")["depends_on_keys"]
    done = cluster.run("topic", "grow", topic, 3)
    assert (done.returncode, reason in done.stderr) == (FAILED, True), done.stderr
    with open_question(cluster, f"topic grow {topic} 3", 0):
        pass
    cluster.flotilla("topic", "grow", topic, 4, "--yes")


def test_only_the_backlog_of_an_ordered_group_stops_growth(cluster):
    create(cluster, "accounts")
    cluster.flotilla("group", "config", "ordered", "--set", "share.ordering=key")
    for group in ("ordered", "unordered"):
        cluster.flotilla("group", "reset", group, "accounts", "--share", "--to", "beginning", "--timeout", "2m")
    cluster.flotilla("produce", "accounts", "--key", ":", stdin="ann:1\nann:2\n")
    done = cluster.run("topic", "grow", "accounts", 2)
    assert done.returncode == FAILED and "share group ordered" in done.stderr and "unordered" not in done.stderr
    cluster.flotilla("consume", "accounts", "--share", "ordered", "--follow", "--count", 2)
    eventually("the growth", lambda: cluster.run("topic", "grow", "accounts", 2).returncode == 0)


# ---- produce ----


def test_a_corrected_record_stays_in_its_partition_unless_its_key_was_edited(cluster):
    keys = [f"key-{n}" for n in range(12)]
    for topic in ("corrected", "hashed"):
        create(cluster, topic, partitions=4)
    cluster.flotilla("produce", "corrected", "--key", ":", "--partition", 3, stdin="".join(f"{k}:old\n" for k in keys))
    rows = export_rows(cluster, "corrected")
    renamed = [row | {"key": row["key"] + "x", "value": "renamed"} for row in rows]
    assert import_rows(cluster, "corrected", [row | {"value": "new"} for row in rows] + renamed) == ""
    import_rows(cluster, "hashed", renamed)

    def places(topic, value):
        return {row["key"]: row["partition"] for row in export_rows(cluster, topic) if row["value"] == value}

    assert places("corrected", "new") == dict.fromkeys(keys, 3)
    assert places("corrected", "renamed") == places("hashed", "renamed")
    assert len(set(places("hashed", "renamed").values())) > 1

    cluster.flotilla("topic", "delete", "corrected", "--wait")
    create(cluster, "corrected", partitions=2)
    assert "its original cannot be read" in import_rows(cluster, "corrected", rows)
    assert len(export_rows(cluster, "corrected")) == len(keys)


# ---- consume ----


def test_consume_waits_for_a_transaction_only_if_it_hides_other_records(cluster):
    create(cluster, "ledger")
    cluster.flotilla("produce", "ledger", stdin="first\n")
    producer = RawProducer(cluster.bootstrap, "clerk")
    find_coordinator(cluster.bootstrap, "clerk")
    assert (producer.init(), producer.produce("ledger", b"open")) == (0, 0)
    done = cluster.run("consume", "ledger")
    assert (done.returncode, done.stdout, done.stderr) == (0, "first\n", "")

    cluster.flotilla("produce", "ledger", stdin="behind\n")
    done = cluster.run("consume", "ledger", "--timeout", "3s")
    assert (done.returncode, done.stdout) == (TIMED_OUT, "first\n")
    assert "ledger-0 has further records behind an open transaction at offset 1" in done.stderr
    for words in (["--until", 2], ["--count", 1]):
        assert cluster.flotilla("consume", "ledger", *words) == "first\n"

    words = [os.path.join(build_bin(), "flotilla"), "consume", "ledger", "-t", "2m", "-b", cluster.bootstrap]
    with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as waiting:
        assert waiting.stdout.readline() == "first\n"
        cluster.flotilla("produce", "ledger", stdin="after the start\n")
        assert producer.end(True) == 0
        assert (waiting.stdout.read(), waiting.wait()) == ("open\nbehind\n", 0)


def test_a_search_until_a_time_passes_later_records_but_not_a_long_run_of_them(cluster):
    create(cluster, "skewed", "retention.ms=-1")
    import_rows(cluster, "skewed", [{"value": f"wanted {ms}", "timestamp_ms": BASE_MS + ms} for ms in (1, 9, 2)])
    cluster.flotilla("produce", "skewed", stdin="wanted now\n" * 100_001)
    import_rows(cluster, "skewed", [{"value": "wanted 3", "timestamp_ms": BASE_MS + 3}])
    until = ("--until", f"@{BASE_MS + 5}")
    assert cluster.flotilla("consume", "skewed", "--grep", "wanted", *until) == "wanted 1\nwanted 2\n"
    assert cluster.flotilla("consume", "skewed", *until) == "wanted 1\n"


# ---- slips ----


def test_a_script_cannot_rewind_a_group_without_naming_the_position(cluster):
    create(cluster, "jobs")
    cluster.flotilla("produce", "jobs", stdin="a\nb\n")
    cluster.flotilla("group", "reset", "workers", "jobs", "--share", "--timeout", "2m")
    cluster.flotilla("group", "reset", "workers", "jobs", "--to", "end")
    done = cluster.run("group", "reset", "workers", "jobs")
    assert (done.returncode, "missing position" in done.stderr) == (USAGE, True)
    assert cluster.ask("group", "reset", "workers", "jobs", "--yes")[0]["previous_offset"] == 2


def test_a_tiny_retention_needs_a_unit(cluster):
    create(cluster, "kept", "retention.ms=7ms", "retention.bytes=1000", "delete.retention.ms=100")
    for line in ("topic config kept --set retention.ms=30", "topic create other --config retention.bytes=5",
                 "cluster config set log.retention.ms 999"):
        done = cluster.run(*line.split())
        assert (done.returncode, "give it a unit" in done.stderr) == (USAGE, True), line
    assert "retention.ms=7ms" in cluster.run("topic", "delete", "kept").stderr


def test_a_file_needs_that_unit_too_and_an_export_has_it(cluster, tmp_path):
    path = tmp_path / "f.yaml"
    create(cluster, "brief", "retention.ms=7ms", "retention.bytes=5B")
    for text in ("topics:\n  brief:\n    config: {retention.ms: 7}",
                 "topics:\n  new:\n    config: {retention.bytes: 5}",
                 "cluster:\n  config:\n    log.retention.ms: 999"):
        path.write_text(text)
        done = cluster.run("apply", path)
        assert done.returncode == USAGE and "f.yaml:3: " in done.stderr and "give it a unit" in done.stderr, text
    path.write_text(cluster.flotilla("export", "brief"))
    cluster.flotilla("diff", path, "--check")
    cluster.flotilla("topic", "delete", "brief", "--wait")
    cluster.flotilla("apply", path)


def test_if_empty_deletes_nothing_if_a_topic_has_had_a_record(cluster):
    create(cluster, "unused")
    create(cluster, "used")
    cluster.flotilla("produce", "used", stdin="a record\n")
    done = cluster.run("topic", "delete", "unused", "used", "--if-empty")
    assert done.returncode == 1 and "topic used has had records" in done.stderr
    cluster.flotilla("topic", "delete", "unused", "--if-empty")


def test_a_question_names_its_cluster(cluster):
    create(cluster, "doomed")
    with open_question(cluster, "topic delete doomed", 0) as screen:
        pass
    assert f"Cluster: {cluster.bootstrap}, from " in screen[0]
