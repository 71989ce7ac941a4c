"""The data that needs feature level 5: a streams group, leases, a durable lock, an access key, a standby, and aliases.

`write` stores it, `observe` reads it without changing it, and `resume` finishes the work that `write` left open.
"""

from typing import Any

import level_3_data
import streams_wire
import workload
from cluster import TestCluster, eventually
from level_2_data import PASSWORD, PATIENCE, columns, run
from level_3_data import PATIENCE_S, TIERED
from servers import mirrors
from servers.builtin_registry import registry_of
from servers.http_api import Response, http_api_of
from servers.sqs_clients import sqs_client

HOLD_S = 12 * 3600  # the longest lease and lock; a leader whose clock is behind waits for that long
TOPOLOGY = [streams_wire.subtopology("0", "words", logs=["counter-changelog"])]


class AnyBroker:
    """Stands in for a connection, and sends each request to the broker that serves it."""

    def __init__(self, cluster: TestCluster) -> None:
        self.cluster = cluster

    def ask(self, api: str, version: int, **fields: Any) -> dict[str, Any]:
        return dict(workload.ask(self.cluster, api, version, **fields))


def _ask(cluster: TestCluster, line: str) -> Any:
    return cluster.ask(*line.split(), *PATIENCE)


def _counter(cluster: TestCluster) -> Any:
    return streams_wire.Member(AnyBroker(cluster), "counter", "thread", TOPOLOGY)


def sqs_response(cluster: TestCluster, action: str, **request: Any) -> Response:
    """Logs in with a password, because a signature would not match the clock of the recorded servers."""
    api = http_api_of(cluster).as_user("alice", PASSWORD).with_header("X-Amz-Target", f"AmazonSQS.{action}")
    api = api.with_header("Content-Type", "application/x-amz-json-1.0")

    def attempt() -> Response | None:
        response = api.request("POST", "/", request)
        return response if response.status != 503 else None

    return eventually(f"{action} has a final result", attempt, PATIENCE_S)


def _sqs(cluster: TestCluster, action: str, **request: Any) -> Any:
    return sqs_response(cluster, action, QueueUrl="tasks", **request).ok()


def _receive(cluster: TestCluster) -> Any:
    return eventually("a message arrives",
                      lambda: _sqs(cluster, "ReceiveMessage", WaitTimeSeconds=5).get("Messages"), PATIENCE_S)[0]


# ---- writing ----


def _write_streams_group(cluster: TestCluster) -> int:
    """Returns the member's epoch."""
    run(cluster, "topic create words --partitions 2 --config retention.ms=-1 --wait")
    run(cluster, "group config counter --set streams.session.timeout.ms=3600000 --set streams.num.standby.replicas=1")
    member = _counter(cluster)
    eventually("the member has its tasks", lambda: member.beat() and member.tasks["active"], PATIENCE_S)
    streams_wire.settle(member)
    assert member.commit("words", 0) == 0
    return int(member.epoch)


def _write_queue(cluster: TestCluster) -> dict[str, Any]:
    run(cluster, "acl add alice --operation all --topic tasks --prefixed --group tasks")
    key = _ask(cluster, "user key create alice")
    redrive = '{"deadLetterTargetArn": "arn:aws:sqs:us-east-1:000000000000:tasks-failed", "maxReceiveCount": 3}'
    eventually("alice may create a queue",
               lambda: sqs_response(cluster, "CreateQueue", QueueName="tasks-failed").ok(), PATIENCE_S)
    sqs_response(cluster, "CreateQueue", QueueName="tasks",
                 Attributes={"VisibilityTimeout": str(HOLD_S), "RedrivePolicy": redrive}).ok()
    _sqs(cluster, "SendMessage", MessageBody="deleted")
    _sqs(cluster, "DeleteMessage", ReceiptHandle=_receive(cluster)["ReceiptHandle"])
    _sqs(cluster, "SendMessage", MessageBody="leased")
    handle = _receive(cluster)["ReceiptHandle"]
    _sqs(cluster, "SendMessage", MessageBody="delayed", DelaySeconds=900)
    _sqs(cluster, "SendMessage", MessageBody="waiting",
         MessageAttributes={"size": {"DataType": "Number", "StringValue": "9"}})
    return {"access_key": key, "receipt_handle": handle}


def _write_durable_lock(cluster: TestCluster) -> None:
    run(cluster, f"topic create renders {TIERED} --config flotilla.queue.retention=true")
    run(cluster, "group config renderers --set share.auto.offset.reset=earliest --set share.delivery.count.limit=-1 "
                 f"--set share.record.lock.durable=true --set share.record.lock.duration.ms={HOLD_S * 1000}")
    run(cluster, "produce renders", "accepted\n")
    run(cluster, "consume renders --share renderers --follow --count 1")
    run(cluster, "produce renders", "locked\n")
    topic_id = workload.ask_ok(cluster, "Metadata", 12, topics=[{"name": "renders"}])["topics"][0]["topic_id"]

    def is_locked() -> bool:
        workload.ask_ok(cluster, "ShareFetch", 2, group_id="renderers", member_id="holder", max_wait_ms=1000,
                        min_bytes=1, max_records=1, topics=[{"topic_id": topic_id, "partitions": [{"index": 0}]}])
        return bool(_ask(cluster, "group pending renderers"))

    eventually("the record is locked", is_locked, PATIENCE_S)


def _write_standby(cluster: TestCluster, source: TestCluster) -> None:
    """A drill has read further than the source's group, and a delayed message is pending."""
    mirrors.fill(source, "east.orders", 10, "--config", "retention.ms=-1")
    run(source, "topic create east.later --deliver-to east.orders --partitions 1 --wait")
    run(source, "produce east.later --delay 30d", "delayed at the source\n")
    run(source, "group reset east.readers east.orders --to 4")
    run(cluster, f"mirror create east {source.bootstrap} --standby --topic east* --group east* --exclude-user carol "
                 "--no-acls --no-quotas --wait")
    eventually("the offsets are copied", lambda: _committed(cluster, "east.readers") == [4], PATIENCE_S)
    workload.commit(cluster, {"group": "east.readers", "member_id": "", "epoch": -1}, "east.orders", [9])
    run(cluster, "mirror pause east")
    mirrors.wait_topic(cluster, "east", "east.orders", state="paused")


def _write_schema_settings(cluster: TestCluster) -> None:
    run(cluster, "schema config bills-value --alias invoices-value")
    run(cluster, "schema config --global --restrict-registration true")
    run(cluster, "topic create mixed --config confluent.value.schema.validation=true --wait "
                 "--config confluent.value.subject.name.strategy=RecordNameStrategy")


def write(cluster: TestCluster, source: TestCluster) -> dict[str, Any]:
    manifest = {"streams_epoch": _write_streams_group(cluster), **_write_queue(cluster)}
    _write_durable_lock(cluster)
    _write_standby(cluster, source)
    _write_schema_settings(cluster)
    run(cluster, "group reset former archive --to 3")
    run(cluster, "remote upload")
    run(cluster, "group delete former")  # the backup keeps its offset, with the time of the deletion
    run(cluster, "remote upload")
    level_3_data.await_uploads(cluster)
    return manifest


# ---- reading ----


def _committed(cluster: TestCluster, group: str) -> list[int]:
    return [row["committed"] for row in _ask(cluster, f"group describe {group}")["partitions"]]


def _settings(cluster: TestCluster, group: str) -> dict[str, str]:
    return {row["name"]: row["value"] for row in _ask(cluster, f"group config {group}") if row["source"] == "group"}


def observe_bucket(cluster: TestCluster) -> dict[str, Any]:
    """What a cluster that is restored from the bucket has too."""
    registry = registry_of(cluster)
    return {
        "access_keys": columns(_ask(cluster, "user key list"), "access_key_id user"),
        "new_group_settings": {group: _settings(cluster, group) for group in ("counter", "renderers", "tasks.sqs")},
        "last_render": run(cluster, "consume renders")[-1],
        "alias": registry.get("/config/bills-value")["alias"],
        "restricts_registration": registry.get("/config")["restrictRegistration"],
    }


def observe(cluster: TestCluster) -> dict[str, Any]:
    group = _counter(cluster).describe()
    names = ["VisibilityTimeout", *(f"ApproximateNumberOfMessages{kind}" for kind in ("", "NotVisible", "Delayed"))]
    return {
        **observe_bucket(cluster),
        "streams_group": [group["state"], *(streams_wire.tasks_of(m["assignment"]) for m in group["members"])],
        "queue": _sqs(cluster, "GetQueueAttributes", AttributeNames=names)["Attributes"],
        "holds": {name: columns(_ask(cluster, f"group pending {name}"), "offset status attempts")
                  for name in ("tasks.sqs", "renderers")},
        "drill": _committed(cluster, "east.readers"),
        "copied_staged": columns(_ask(cluster, "staged list east.later")["messages"], "id state"),
    }


def resume(cluster: TestCluster, manifest: dict[str, Any]) -> None:
    member = _counter(cluster)
    member.epoch, member.tasks = manifest["streams_epoch"], {"active": ["0_0", "0_1"]}
    assert member.beat()["member_epoch"] == manifest["streams_epoch"]

    key = manifest["access_key"]
    sqs = sqs_client(http_api_of(cluster).url, key["access_key_id"], key["secret_access_key"])
    sqs.change_message_visibility(QueueUrl="tasks", ReceiptHandle=manifest["receipt_handle"], VisibilityTimeout=0)
    assert {_receive(cluster)["Body"], _receive(cluster)["Body"]} == {"leased", "waiting"}

    assert "schema" in cluster.run("produce", "mixed", stdin="plain text\n").stderr
    run(cluster, "mirror failover east --yes")
    eventually("the switch undoes the drill", lambda: _committed(cluster, "east.readers") == [4], PATIENCE_S)
