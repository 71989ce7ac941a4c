"""What the commands and the status say about a queue is true, and their advice works."""

import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from cluster import eventually
from servers.mirrors import PATIENCE
from servers.sqs_clients import attributes, counts
from servers.sqs_cluster import SqsCluster

DAY_MS = 24 * 3600 * 1000


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SqsCluster]:
    settings = ["brokers:log.retention.check.interval.ms=1s"]
    with SqsCluster(tmp_path_factory.mktemp("advice") / "cluster", 1, 1, settings) as started:
        yield started


def await_period(cluster: SqsCluster, queue: str, period_ms: int | None) -> None:
    eventually("the period", lambda: cluster.ask("queue", "config", queue)["retention_ms"] == period_ms, 20)


def advice_in(text: str) -> list[str]:
    found = re.search(r"flotilla ([^(\n]+)", text.partition(":")[2])
    assert found, text
    return found[1].split()


def test_only_its_own_setting_changes_the_period(cluster: SqsCluster) -> None:
    cluster.flotilla("queue", "create", "daily", "--retention", "1d")
    cluster.flotilla("topic", "config", "daily", "--set=retention.ms=1m", "--set=flotilla.queue.retention=true")
    older = ["flotilla.queue.retention=false", "retention.ms=1m", "retention.bytes=-1", "flotilla.queue.period.ms=0"]
    done = cluster.run("topic", "config", "daily", *(f"--set={setting}" for setting in older), "--yes")
    assert "not the retention period" in done.stderr
    await_period(cluster, "daily", DAY_MS)
    for retention, period_ms in (("never", None), ("14d", 14 * DAY_MS), ("never", None)):
        cluster.flotilla("queue", "config", "daily", "--retention", retention)
        await_period(cluster, "daily", period_ms)


def test_a_shorter_period_is_previewed(cluster: SqsCluster) -> None:
    queue, setting = "previewed", "flotilla.queue.period.ms"
    cluster.flotilla("queue", "create", queue, "--retention", "4d")
    cluster.flotilla("produce", queue, stdin="a\nb\nc\n")
    eventually("the preview counts the jobs", lambda: "3 of the 3 records" in cluster.run(
        "topic", "config", queue, "--set", f"{setting}=1ms", "--dry-run").stderr, 20)


def test_the_status_lists_expired_jobs_until_the_period_is_removed(cluster: SqsCluster) -> None:
    def expired() -> list[str]:
        return [p["message"] for p in cluster.cluster_status()["problems"] if p["code"] == "queue_records_expired"]

    for queue in ("late", "done"):
        cluster.flotilla("queue", "create", queue)
        cluster.flotilla("produce", queue, stdin="a\nb\n")
    cluster.flotilla("queue", "purge", "done", "--yes")
    for queue in ("done", "late"):
        cluster.flotilla("topic", "config", queue, "--set", "flotilla.queue.period.ms=1s", "--yes")
    eventually("the jobs expire", lambda: counts(cluster.sqs(), "late") == (0, 0, 0))
    eventually("the status lists them", expired, 30)
    assert expired() == ["retention deleted 2 records of topic late that queue late had not finished"]
    cluster.flotilla("queue", "config", "late", "--retention", "never")
    eventually("the warning ends", lambda: not expired())


def test_the_advice_brings_a_deleted_dead_letter_queue_back(cluster: SqsCluster) -> None:
    cluster.flotilla("queue", "create", "bills", "--dead-letters", "unpaid")
    cluster.flotilla("queue", "delete", "unpaid", "--yes")
    cluster.flotilla(*advice_in(cluster.run("queue", "peek", "bills", "--state", "dead").stderr))
    cluster.flotilla("queue", "describe", "unpaid")


def test_a_dead_letter_queue_that_has_become_a_plain_topic_is_refused_with_a_repair(cluster: SqsCluster) -> None:
    cluster.flotilla("queue", "create", "scans", "--dead-letters", "unread")
    cluster.flotilla("queue", "delete", "unread", "--yes")
    cluster.flotilla("topic", "create", "unread", "--wait")
    done = cluster.run("queue", "config", "scans", "--dead-letters", "unread")
    assert done.returncode != 0
    cluster.flotilla(*advice_in(done.stderr), "--yes")
    eventually("it is a queue", lambda: cluster.run("queue", "describe", "unread").returncode == 0)
    cluster.flotilla("queue", "config", "scans", "--dead-letters", "unread")


def test_peek_omits_what_was_redriven_to_another_group_also_after_its_deletion(cluster: SqsCluster) -> None:
    def waiting(group: str) -> list[str]:
        return [m["value"] for m in cluster.ask("queue", "peek", group)["messages"]]

    cluster.flotilla("topic", "create", "mail", "--partitions", 1, "--config=flotilla.queue.retention=true", "--wait")
    for group in ("senders", "auditors"):
        cluster.flotilla("group", "reset", group, "mail", "--share", "--to", "beginning")
    cluster.flotilla("queue", "config", "senders", "--dead-letters", "dlq.mail", "--max-attempts", 1)
    cluster.flotilla("produce", "mail", stdin="job\n")
    cluster.flotilla("consume", "mail", "--share", "senders", "--follow", "--count", 1, "--ack", "reject")
    eventually("the dead letter", lambda: cluster.ask("queue", "peek", "senders", "--state", "dead")["messages"])
    assert cluster.ask("queue", "redrive", "senders")["moved"] == 1
    assert waiting("senders") == waiting("auditors") == ["job"]
    cluster.flotilla("queue", "delete", "senders", "--yes")
    assert waiting("auditors") == ["job"]


def test_a_change_of_the_redrive_policy_keeps_the_region_and_account_of_its_arn(cluster: SqsCluster) -> None:
    sqs, prefix = cluster.sqs(), "arn:aws:sqs:eu-west-1:123456789012:"
    sqs.create_queue(QueueName="lost")
    policy = {"deadLetterTargetArn": prefix + "lost", "maxReceiveCount": 3}
    sqs.create_queue(QueueName="managed", Attributes={"RedrivePolicy": json.dumps(policy)})
    for options, target in ((["--max-attempts", "4"], "lost"), (["--dead-letters", "parked"], "parked")):
        cluster.flotilla("queue", "config", "managed", *options)
        assert json.loads(attributes(sqs, "managed")["RedrivePolicy"]) == {
            "deadLetterTargetArn": prefix + target, "maxReceiveCount": 4}


def test_a_refused_setting_names_the_queue_and_the_command_that_has_it(cluster: SqsCluster) -> None:
    cluster.flotilla("queue", "create", "sized")
    assert "flotilla topic config sized" in cluster.run("queue", "config", "sized", "--set=retention.bytes=1GiB").stderr
    refusal = cluster.run("queue", "config", "sized", "--set", "share.ordering=other").stderr
    assert "queue sized" in refusal and ".sqs" not in refusal


def test_never_is_a_retention(cluster: SqsCluster) -> None:
    cluster.flotilla("queue", "create", "lasting", "--retention", "never")
    await_period(cluster, "lasting", None)
    assert cluster.run("queue", "config", "lasting", "--delay", "never").returncode == 2


@pytest.mark.ci
def test_a_return_warns_that_it_changes_the_period(tmp_path: Path) -> None:
    with SqsCluster(tmp_path / "east", 1, 1) as east, SqsCluster(tmp_path / "west", 1, 1) as west:
        east.flotilla("queue", "create", "jobs", "--retention", "1d")
        west.flotilla("mirror", "create", "east", east.bootstrap, "--standby", "--wait", *PATIENCE)
        eventually("the check passes", lambda: west.run("mirror", "status", "east", "--check").returncode == 0, 120)
        west.flotilla("mirror", "failover", "east")
        east.flotilla("queue", "config", "jobs", "--retention", "never")
        done = west.run("mirror", "return", "east", "--to", east.controller_addresses, "--dry-run")
        assert "period is unlimited on the primary, but 24 h on the standby" in " ".join(done.stdout.split())
