"""What an operator or a producer is told after a typical mistake with queues."""

import json
import time

import pytest
from cluster import eventually


def test_deleting_a_target_warns_and_fails_the_check_before_its_messages_are_due(shared_cluster):
    cluster = shared_cluster
    cluster.flotilla("topic", "create", "jobs", "jobs.checks", "unrelated")
    cluster.flotilla("topic", "create", "later", "--deliver-to", "jobs", "--check-topic", "jobs.checks", "--wait")
    cluster.flotilla("produce", "later", "--delay", "1h", stdin="kept\n")
    assert "warning" not in cluster.run("topic", "delete", "unrelated").stderr

    warnings = cluster.run("topic", "delete", "jobs", "jobs.checks", "--wait").stderr
    assert "jobs is the target of staging topic later" in warnings
    assert "jobs.checks is the check topic of staging topic later" in warnings
    cause = "check failed: later-0: records wait to be forwarded, because the target topic does not exist"
    eventually("the check fails", lambda: cause in cluster.run("cluster", "status", "--check").stderr, 120, 0.3)

    cluster.flotilla("topic", "create", "jobs")
    cluster.flotilla("cluster", "status", "--wait", "--check", "--timeout", "100s")
    assert "warning" not in cluster.run("topic", "delete", "jobs", "later").stderr


def test_deleting_a_dead_letter_topic_warns(shared_cluster):
    shared_cluster.flotilla("group", "config", "mailers", "--dead-letters", "dlq.mail")
    assert "dlq.mail is a dead-letter topic" in shared_cluster.run("topic", "delete", "dlq.mail").stderr


@pytest.fixture(scope="module")
def staging(shared_cluster):
    shared_cluster.flotilla("topic", "create", "timed")
    shared_cluster.flotilla("topic", "create", "timed.later", "--deliver-to", "timed", "--wait")
    return "timed.later"


@pytest.mark.parametrize(
    ("options", "cause"),
    [
        (("--header", "flotilla-deliver-at=1893456000"), "looks like seconds"),
        (("--header", "Flotilla-Delay-Ms=3600000"), "lower case"),
        (("--at", "@1893456000"), "did you mean @1893456000000?"),
        (("--at", "@1893456000000000000"), "did you mean @1893456000000?"),
    ],
)
def test_misspelt_delay_is_refused(shared_cluster, staging, options, cause):
    done = shared_cluster.run("produce", staging, *options, stdin="x\n")
    assert done.returncode != 0
    assert cause in done.stderr


def test_time_that_has_passed_and_timestamp_in_seconds_get_a_warning(shared_cluster, staging):
    assert "has passed" in shared_cluster.run("produce", staging, "--at", "2020-01-01T00:00Z", stdin="x\n").stderr
    line = json.dumps({"value": "x", "timestamp_ms": int(time.time())}) + "\n"
    assert "looks like seconds" in shared_cluster.run("produce", "timed", "--input", "json", stdin=line).stderr


def test_trim_to_a_time_in_microseconds_deletes_nothing(shared_cluster):
    shared_cluster.flotilla("topic", "create", "kept", "--wait")
    shared_cluster.flotilla("produce", "kept", stdin="x\n")
    done = shared_cluster.run("topic", "trim", "kept", "--to", "@1577836800000000")
    assert done.returncode == 2
    assert shared_cluster.flotilla("consume", "kept") == "x\n"


def test_a_delay_for_an_ordinary_topic_is_refused_and_so_is_taking_that_for_a_staging_topic(shared_cluster, staging):
    shared_cluster.flotilla("topic", "create", "timed.early", "--wait")
    done = shared_cluster.run("produce", "timed.early", "--header", "flotilla-delay-ms=3600000", stdin="x\n")
    assert done.returncode == 1 and "no staging topic" in done.stderr
    assert shared_cluster.flotilla("consume", "timed.early") == ""
    done = shared_cluster.run("topic", "create", "timed.early", "--deliver-to", "timed", "--if-not-exists")
    assert done.returncode != 0 and "cannot become one" in done.stderr
    shared_cluster.flotilla("topic", "create", staging, "--deliver-to", "timed", "--if-not-exists")


@pytest.mark.parametrize("other", ["trial", "deleted-trial", "purge"])
def test_a_trial_or_a_purge_takes_no_job_from_a_later_group(shared_cluster, other):
    shared_cluster.flotilla("topic", "create", other, "--partitions", 1, "--wait")
    shared_cluster.flotilla("produce", other, stdin="a\nb\n")
    if other == "purge":
        shared_cluster.flotilla("group", "reset", other, other, "--share", "--to", "beginning")
        shared_cluster.flotilla("queue", "purge", other, "--yes")
    seen = shared_cluster.flotilla("consume", other, "--share", other).split()
    assert seen == ([] if other == "purge" else ["a", "b"])
    if other == "deleted-trial":
        shared_cluster.flotilla("group", "delete", other, "--yes")
    assert shared_cluster.flotilla("consume", other, "--share", f"after-{other}").split() == ["a", "b"]
