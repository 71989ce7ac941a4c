"""The data that needs feature level 6: tags, discarded messages, redrives, moving dead letters, a standby's finished
jobs, and the history. The data of the earlier levels brings the commit marks and the terms of committed offsets.

`write` stores it, `observe` reads it without changing it, and `resume` finishes the work that `write` left open.
"""

import json
import re
from typing import Any

import workload
from cluster import TestCluster, eventually
from level_2_data import PATIENCE, columns, run
from level_3_data import PATIENCE_S
from level_5_data import HOLD_S, sqs_response
from servers import mirrors

# The names begin with "tasks", because level_5_data.py allows alice to use those.
REDRIVEN, DEAD, SPARSE, BLOCKED, FULL = (f"tasks-{name}" for name in ("redriven", "dead", "sparse", "blocked", "full"))
FOREIGN_ARN = "arn:aws:sqs:eu-west-1:123456789012:"
DISCARDED = "discarded " * 4000


def _ask(cluster: TestCluster, line: str) -> Any:
    return cluster.ask(*line.split(), *PATIENCE)


def _sqs(cluster: TestCluster, action: str, queue: str, **request: Any) -> Any:
    return sqs_response(cluster, action, QueueUrl=queue, **request).ok()


def _receive(cluster: TestCluster, queue: str) -> Any:
    def attempt() -> Any:
        return _sqs(cluster, "ReceiveMessage", queue, WaitTimeSeconds=5, VisibilityTimeout=HOLD_S).get("Messages")

    return eventually(f"{queue} delivers a message", attempt, PATIENCE_S)[0]


def _await_counts(cluster: TestCluster, queue: str, **counts: int) -> None:
    eventually(f"{queue} has {counts}",
               lambda: counts.items() <= _ask(cluster, f"queue describe {queue}").items(), PATIENCE_S)


def _pending(cluster: TestCluster, group: str) -> list[list[Any]]:
    return columns(_ask(cluster, f"group pending {group}"), "offset status")


# ---- writing ----


def _logs_match(cluster: TestCluster, pattern: str) -> bool:
    segments = cluster.folder.glob("broker*/data/**/*.log")
    return any(re.search(pattern.encode(), path.read_bytes(), re.DOTALL) for path in segments)


def _policy(dead_letter_queue: str) -> dict[str, str]:
    return {"RedrivePolicy": json.dumps({"deadLetterTargetArn": FOREIGN_ARN + dead_letter_queue, "maxReceiveCount": 1})}


def _create(cluster: TestCluster, queue: str, **request: Any) -> None:
    sqs_response(cluster, "CreateQueue", QueueName=queue, **request).ok()


def _lease_new(cluster: TestCluster, queue: str, body: str) -> str:
    _sqs(cluster, "SendMessage", queue, MessageBody=body)
    return str(_receive(cluster, queue)["ReceiptHandle"])


def _release(cluster: TestCluster, queue: str, handle: str) -> None:
    _sqs(cluster, "ChangeMessageVisibility", queue, ReceiptHandle=handle, VisibilityTimeout=0)


def _fail_new(cluster: TestCluster, queue: str, body: str) -> None:
    """A message becomes a dead letter at the receive after its last one."""
    _release(cluster, queue, _lease_new(cluster, queue, body))
    assert not _sqs(cluster, "ReceiveMessage", queue).get("Messages")


def _write_redrive(cluster: TestCluster) -> str:
    """The redrive moves a dead letter from behind a leased one, whose receipt handle is returned."""
    _create(cluster, DEAD)
    _create(cluster, REDRIVEN, Attributes=_policy(DEAD), tags={"team": "billing"})
    for body in ("stayed", "moved"):
        _fail_new(cluster, REDRIVEN, body)
    _await_counts(cluster, DEAD, waiting=2)
    handle = str(_receive(cluster, DEAD)["ReceiptHandle"])
    run(cluster, f"queue redrive {DEAD} --yes")
    return handle


def _write_blocked_dead_letter(cluster: TestCluster) -> None:
    """Its first intent is abandoned, and its second one stays open. Both targets are full."""

    def is_waiting_for(target: str) -> bool:
        """No command shows an intent. Its entry names the target, and soon afterwards the group."""
        return _logs_match(cluster, f"{target}.{{,64}}{BLOCKED}.sqs")

    former = "tasks-former"
    for target in (former, FULL):
        _create(cluster, target)
        _sqs(cluster, "SendMessage", target, MessageBody="filler")
        run(cluster, f"topic config {target} --set retention.bytes=1")
    _create(cluster, BLOCKED, Attributes=_policy(former))
    _fail_new(cluster, BLOCKED, "blocked")
    eventually("the first intent is open", lambda: is_waiting_for(former), PATIENCE_S)
    _sqs(cluster, "SetQueueAttributes", BLOCKED, Attributes=_policy(FULL))
    eventually("the second intent is open", lambda: is_waiting_for(FULL), PATIENCE_S)


def _write_standby(cluster: TestCluster, source: TestCluster) -> None:
    """The source's group has finished a job behind a locked one, and a drill has accepted that one."""
    run(source, "topic create west.jobs --partitions 1 --config retention.ms=-1 --wait")
    run(source, f"group config west.workers --set share.record.lock.duration.ms={HOLD_S * 1000} "
                "--set share.record.lock.durable=true")
    run(source, "group reset west.workers west.jobs --share --to beginning")
    run(source, "produce west.jobs", "locked\n")
    topic_id = workload.ask_ok(source, "Metadata", 12, topics=[{"name": "west.jobs"}])["topics"][0]["topic_id"]

    def is_locked() -> bool:
        workload.ask_ok(source, "ShareFetch", 2, group_id="west.workers", member_id="holder", max_wait_ms=1000,
                        min_bytes=1, max_records=1, topics=[{"topic_id": topic_id, "partitions": [{"index": 0}]}])
        return _pending(source, "west.workers") == [[0, "acquired"]]

    eventually("the job is locked", is_locked, PATIENCE_S)
    run(source, "produce west.jobs", "finished\n")
    assert _work(source, 1) == ["finished"]
    run(cluster, f"mirror create west {source.bootstrap} --standby --topic west* --group west* --exclude-user carol "
                 "--no-acls --no-quotas --wait")
    _await_counts(cluster, "west.workers", waiting=1)
    assert _work(cluster, 1) == ["locked"]
    run(cluster, "mirror pause west")
    mirrors.wait_topic(cluster, "west", "west.jobs", state="paused")


def _work(cluster: TestCluster, count: int) -> list[str]:
    return run(cluster, f"consume west.jobs --share west.workers --follow --count {count}")


def write(cluster: TestCluster, source: TestCluster) -> dict[str, Any]:
    manifest = {"dead_letter_handle": _write_redrive(cluster)}
    _write_blocked_dead_letter(cluster)
    _write_standby(cluster, source)
    run(cluster, "remote upload")
    return manifest


def discard_messages(cluster: TestCluster) -> None:
    """Deleted messages behind a leased one leave the log. This needs frequent retention checks."""
    _create(cluster, SPARSE)
    run(cluster, f"topic config {SPARSE} --set retention.bytes={2 * len(DISCARDED)}")
    _lease_new(cluster, SPARSE, "leased")
    _sqs(cluster, "DeleteMessage", SPARSE, ReceiptHandle=_lease_new(cluster, SPARSE, DISCARDED))
    eventually("the leader has compacted", lambda: run(cluster, f"consume {SPARSE}") == ["leased"], PATIENCE_S)
    eventually("the followers have compacted", lambda: not _logs_match(cluster, DISCARDED[:100]), PATIENCE_S)
    _sqs(cluster, "SendMessage", SPARSE, MessageBody="waiting")


def checkpoint_one_broker(cluster: TestCluster) -> None:
    """That broker then has the data in its state files, and the others replay it from their logs."""
    for _ in range(2):  # a stop checkpoints only 64 small replicas
        cluster["broker3"].stop()
        cluster["broker3"].start()
        cluster.wait_settled(PATIENCE_S)


# ---- reading ----


def observe_bucket(cluster: TestCluster) -> dict[str, Any]:
    """What a cluster that is restored from the bucket has too."""
    settings = {row["name"]: row["value"] for row in _ask(cluster, f"topic config {REDRIVEN}")}
    return {"stored_tags": settings["flotilla.queue.sqs.tags"]}


def observe(cluster: TestCluster) -> dict[str, Any]:
    return {
        **observe_bucket(cluster),
        "tags": _sqs(cluster, "ListQueueTags", REDRIVEN)["Tags"],
        "policy": _sqs(cluster, "GetQueueAttributes", REDRIVEN, AttributeNames=["RedrivePolicy"])["Attributes"],
        "redrive": columns([_ask(cluster, f"queue describe {DEAD}")["last_redrive"]], "status moved"),
        "unfinished": {queue: _pending(cluster, f"{queue}.sqs") for queue in (DEAD, BLOCKED)},
        "sparse": run(cluster, f"consume {SPARSE}"),
        "events": columns(_ask(cluster, f"cluster events --topic {FULL} --kind setting"), "kind message"),
    }


def resume(cluster: TestCluster, manifest: dict[str, Any]) -> None:
    _release(cluster, DEAD, manifest["dead_letter_handle"])
    run(cluster, f"queue redrive {DEAD} --yes")
    _await_counts(cluster, REDRIVEN, waiting=2)
    assert [_receive(cluster, REDRIVEN)["Body"] for _ in range(2)] == ["moved", "stayed"]

    run(cluster, f"topic config {FULL} --unset retention.bytes")
    assert [_receive(cluster, FULL)["Body"] for _ in range(2)] == ["filler", "blocked"]
    eventually("the failed message is finished", lambda: not _pending(cluster, f"{BLOCKED}.sqs"), PATIENCE_S)

    assert _receive(cluster, SPARSE)["Body"] == "waiting"

    run(cluster, "mirror failover west --yes")
    _await_counts(cluster, "west.workers", waiting=1)
    run(cluster, "produce west.jobs", "new\n")
    assert _work(cluster, 2) == ["locked", "new"]
