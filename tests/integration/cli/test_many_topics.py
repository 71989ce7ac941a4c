"""Commands for many topics, groups or queues make a few requests, and still give each one its own result."""

import collections
import contextlib
import json
import re

import pytest
from cluster import let_http_cache_expire
from wire import Connection

USAGE, TIMED_OUT, NOT_FOUND, EXISTS = 2, 3, 4, 5
MANY = 20
ARGUMENTS_MAX, BATCH = 4096, 256


def names(prefix, n=MANY):
    return [f"{prefix}{i:03}" for i in range(n)]


def totals(cluster):
    let_http_cache_expire()
    counts = collections.Counter()
    for node in cluster.nodes:
        for key, value in cluster.metrics(node).items():
            if api := re.fullmatch(r'requests_total\{api="(\w+)"\}', key):
                counts[api[1]] += int(value)
    return counts


@contextlib.contextmanager
def requests(cluster):
    """The counter has the requests of the block, by API, once it has ended."""
    made, before = collections.Counter(), totals(cluster)
    yield made
    made.update(totals(cluster) - before)


def documents(text):
    return json.loads("[" + re.sub(r"\}\s*\{", "},{", text) + "]")


def test_creation_change_and_deletion_each_take_one_request(shared_cluster):
    topics = names("life")
    with requests(shared_cluster) as made:
        created = shared_cluster.flotilla("topic", "create", *topics, "-p", 2, "--wait", "-o", "json")
        changed = shared_cluster.flotilla("topic", "config", *topics, "--set", "retention.ms=7200000")
        deleted = shared_cluster.run("topic", "delete", *topics, "--wait")
    assert [(row["topic"], row["partitions"]) for row in documents(created)] == [(name, 2) for name in topics]
    assert changed.splitlines() == [f"topic {name}: 1 setting changed" for name in topics]
    assert (deleted.returncode, deleted.stdout.splitlines()) == (0, [f"topic {name} deleted" for name in topics])
    for name in topics:
        assert f"create --partitions 2 --replication 1 --config retention.ms=7200000 {name}\n" in deleted.stderr
    assert (made["CreateTopics"], made["IncrementalAlterConfigs"], made["DeleteTopics"]) == (1, 1, 1)
    assert made["DescribeConfigs"] <= 3
    assert not {row["topic"] for row in shared_cluster.ask("topic", "list")} & set(topics)


def test_one_failure_leaves_the_other_topics_their_results(shared_cluster):
    shared_cluster.flotilla("topic", "create", "mixed-b", "-p", 2)
    done = shared_cluster.run("topic", "create", "mixed-a", "mixed-b", "mixed-c", "--wait")
    assert done.returncode == EXISTS
    assert re.findall(r"topic (\S+) created", done.stdout) == ["mixed-a", "mixed-c"]
    assert "flotilla: mixed-b: " in done.stderr
    done = shared_cluster.run("topic", "create", "mixed-a", "mixed-b", "-p", 1, "--if-not-exists")
    assert (done.returncode, done.stderr) == (0, "flotilla: warning: topic mixed-b exists with --partitions 2, not 1\n")
    for words in (["config", "--set", "retention.ms=7200000"], ["delete", "--dry-run"], ["delete", "--wait"]):
        done = shared_cluster.run("topic", *words, "mixed-a", "absent", "mixed-c")
        assert done.returncode == NOT_FOUND
        assert re.findall(r"topic (mixed-\w)", done.stdout) == ["mixed-a", "mixed-c"]
        assert "flotilla: absent: " in done.stderr


def test_wait_names_each_topic_that_is_late_and_reports_the_others(start_cluster):
    cluster = start_cluster(brokers=2)
    cluster.flotilla("topic", "create", "late-a", "late-b", "--place", 2, "--wait")
    cluster.flotilla("topic", "create", "prompt", "--place", 1, "--wait")
    cluster["broker2"].kill()
    done = cluster.run("topic", "delete", "late-a", "prompt", "late-b", "--wait", "--timeout", "5s")
    assert (done.returncode, done.stdout) == (
        TIMED_OUT, "topic late-a deleted\ntopic prompt deleted\ntopic late-b deleted\n")
    assert re.findall(r"stopped waiting .* left; (\S+)-0", done.stderr) == ["late-a", "late-b"]
    assert done.stderr.count("To create the topic again") == 3
    # An operator who interrupts the wait already has the commands.
    assert done.stderr.rindex("To create the topic again") < done.stderr.index("late-a-0")


def test_wait_that_times_out_leaves_no_later_batch_undone(start_cluster):
    cluster = start_cluster(brokers=2)
    others = names("other", BATCH + 1)
    cluster.flotilla("topic", "create", "late", "--place", 2, "--wait")
    cluster.flotilla("topic", "create", *others, "--place", 1, "--wait")
    cluster["broker2"].kill()
    done = cluster.run("topic", "delete", "late", *others, "--wait", "--timeout", "5s")
    assert done.returncode == TIMED_OUT
    assert re.findall(r"topic (\S+) deleted", done.stdout) == ["late", *others]
    assert "did not wait for the other 2 topics" in done.stderr


def test_topics_beyond_the_mutation_quota_wait_for_it(start_cluster):
    cluster = start_cluster()
    topics = names("paced", 28)
    cluster.flotilla("quota", "set", "--default-client-id", "controller_mutation_rate=2")
    with requests(cluster) as made:
        created = cluster.flotilla("topic", "create", *topics)
        deleted = cluster.flotilla("topic", "delete", "--if-exists", "absent", *topics[:3])
    assert re.findall(r"topic (\S+) created", created) == topics
    assert re.findall(r"topic (\S+) deleted", deleted) == topics[:3]
    assert made["CreateTopics"] > 1


def test_names_beyond_one_request_all_get_a_result(shared_cluster):
    topics = names("none", BATCH + 1)
    with requests(shared_cluster) as made:
        said = shared_cluster.flotilla("topic", "delete", *topics, "--if-exists")
    assert said.splitlines() == [f"topic {name} does not exist" for name in topics]
    assert made["DeleteTopics"] == 2


def test_too_many_names_are_refused_with_the_limit(shared_cluster):
    done = shared_cluster.run("topic", "create", *names("over", ARGUMENTS_MAX + 1))
    assert done.returncode == USAGE
    assert f"at most {ARGUMENTS_MAX} arguments" in done.stderr


def test_offsets_of_many_topics_take_one_request_for_each_end(shared_cluster):
    topics = names("ends")
    shared_cluster.flotilla("topic", "create", *topics, "--wait")
    shared_cluster.flotilla("produce", topics[3], stdin="a\nb\n")
    shared_cluster.flotilla("topic", "offsets", *topics)  # The broker now knows all of them.
    with requests(shared_cluster) as made:
        rows = shared_cluster.ask("topic", "offsets", *topics)
    assert [(row["topic"], row["end"]) for row in rows] == [(name, 2 * (name == topics[3])) for name in topics]
    assert made["ListOffsets"] == 2
    assert made["Metadata"] <= 3


def test_lists_make_no_request_for_each_group_or_queue(start_cluster):
    cluster = start_cluster(settings=["brokers:offsets.topic.num.partitions=1"])
    groups, queues = names("group", 6), names("queue", 3)
    cluster.flotilla("topic", "create", "jobs", "--wait")
    cluster.flotilla("produce", "jobs", stdin="job\n" * len(groups))
    for done, group in enumerate(groups):
        cluster.flotilla("group", "reset", group, "jobs", "--to", done, *["--share"] * (done != 2))
    for queue in queues:
        cluster.flotilla("queue", "create", queue)
    with requests(cluster) as made:
        listed = cluster.ask("group", "list", "--no-queues")
        assert {row["queue"] for row in cluster.ask("queue", "list")} >= set(queues)
    assert [(row["group"], row["lag"]) for row in listed] == [(g, len(groups) - i) for i, g in enumerate(groups)]
    assert (made["FindCoordinator"], made["DescribeShareGroupOffsets"], made["ListGroups"]) == (0, 1, 2)
    with requests(cluster) as made:
        cluster.flotilla("topic", "delete", *queues, "--dry-run")
    assert made["ListGroups"] == 1


@pytest.mark.parametrize(("topics", "is_hashed"), [(None, True), ([], True), (["any"], False)])
def test_status_of_named_topics_does_not_hash_the_metadata(shared_cluster, topics, is_hashed):
    with Connection(shared_cluster.controllers()[0].address("control")) as connection:
        assert bool(connection.ask("ClusterStatus", 0, topics=topics)["state_hash"]) == is_hashed
