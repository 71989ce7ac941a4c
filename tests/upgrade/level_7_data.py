"""The data that needs feature level 7: FIFO queues, deduplication, a queue's period, chosen redrives, lag limits and
arrival times, ACLs of groups, a standby's renamed copies and remembered users, and finished jobs in a backup.

`write` stores it, `observe` reads it without changing it, and `resume` finishes the work that `write` left open.
The checks whose result depends on the time need servers whose clock is set relative to the manifest's `sent_ms`.
"""

import json
from typing import Any

import jwt
import workload
from cluster import TestCluster, eventually
from cryptography.hazmat.primitives.asymmetric import ec
from level_2_data import PASSWORD, PATIENCE, columns, run
from level_3_data import PATIENCE_S, TIERED
from level_5_data import HOLD_S
from level_6_data import _ask, _await_counts, _create, _fail_new, _pending, _policy, _receive, _release, _sqs
from servers import mirrors
from servers.http_api import Response, http_api_of
from servers.identity_provider import AUDIENCE, ISSUER, public_jwk
from web.console_client import ConsoleClient

# The names begin with "tasks", because level_5_data.py allows alice to use those.
ORDERED, TIMED, FIRST, SECOND, THIRD = (f"tasks-{name}" for name in ("ordered.fifo", "timed", "1st", "2nd", "3rd"))
FIFO_ATTRIBUTES = {"FifoQueue": "true", "ContentBasedDeduplication": "true", "DeduplicationScope": "messageGroup",
                   "FifoThroughputLimit": "perMessageGroupId"}
RECEIPT = {"value": "paid", "headers": {"flotilla-dedup-id": "order-7"}}
DAY_MS = 24 * 3600 * 1000
TOKEN_KEY = ec.generate_private_key(ec.SECP256R1())  # no data directory depends on it
TOKEN_EXPIRY_S = 2**33  # after every clock that the servers get
SOURCE_DIRECTORY = "source"  # in the archive


def configure(cluster: TestCluster) -> None:
    """Lets the listener of level_2_data.configure accept tokens. Otherwise a Deny for a group fails the status."""
    keys = cluster.folder / "jwks.json"
    keys.write_text(json.dumps({"keys": [public_jwk(TOKEN_KEY) | {"kid": "fixture"}]}))
    oauth = {"jwks": str(keys), "issuer": ISSUER, "audience": AUDIENCE, "groups_claim": "groups"}
    (cluster.folder / "common.yaml").write_text(f"oauth: {json.dumps(oauth)}\n")
    mechanisms = "brokers:listeners.sasl.authentication="
    cluster.change(settings=[f"{s},OAUTHBEARER" if s.startswith(mechanisms) else s for s in cluster.settings])


def _as_member(cluster: TestCluster, groups: list[str], action: str, **request: Any) -> Response:
    claims = {"iss": ISSUER, "aud": AUDIENCE, "sub": "ann", "exp": TOKEN_EXPIRY_S, "groups": groups}
    token = jwt.encode(claims, jwt.Key.load(TOKEN_KEY, "ES256"), "ES256", {"kid": "fixture"})
    api = http_api_of(cluster).with_header("Authorization", f"Bearer {token}")
    api = api.with_header("X-Amz-Target", f"AmazonSQS.{action}")
    api = api.with_header("Content-Type", "application/x-amz-json-1.0")
    return eventually(f"{action} has a final result",
                      lambda: (response := api.request("POST", "/", request)).status != 503 and response, PATIENCE_S)


def _send_ordered(cluster: TestCluster, body: str) -> list[str]:
    """The first letter of the body is the message group."""
    sent = _sqs(cluster, "SendMessage", ORDERED, MessageBody=body, MessageGroupId=body[0])
    return [body, sent["MessageId"], sent["SequenceNumber"]]


def _receive_ordered(cluster: TestCluster) -> list[list[str]]:
    def attempt() -> Any:
        return _sqs(cluster, "ReceiveMessage", ORDERED, MaxNumberOfMessages=10, WaitTimeSeconds=5,
                    AttributeNames=["All"]).get("Messages")

    messages = eventually(f"{ORDERED} delivers", attempt, PATIENCE_S)
    return [[m["Body"], m["MessageId"], m["Attributes"]["SequenceNumber"]] for m in messages]


def post_receipt(cluster: TestCluster) -> Any:
    api = http_api_of(cluster).as_user("alice", PASSWORD)
    return eventually("the record is acknowledged", lambda: api.write("tasks-receipts", RECEIPT).body["offsets"],
                      PATIENCE_S)[0]


def _wait_of(cluster: TestCluster, group: str) -> Any:
    return eventually(f"{group} is measured",
                      lambda: _ask(cluster, f"group describe {group}")["partitions"][0]["wait"], PATIENCE_S, 1)


def renamed_copies(cluster: TestCluster, prefix: str = "north") -> dict[str, list[str]]:
    """The records of each renamed copy whose original name has that prefix, by that name."""
    names = [row["topic"] for row in _ask(cluster, "topic list") if row["topic"].startswith("__deleted.")]
    originals = {name.split(".", 2)[2]: name for name in names}
    return {original: run(cluster, f"consume {name}") for original, name in originals.items()
            if original.startswith(prefix)}


def _await_left_over_user(cluster: TestCluster) -> None:
    def fails_the_check() -> bool:
        done = cluster.run("mirror", "status", "north", "--check")
        return done.returncode == 1 and "user delete erin" in done.stdout + done.stderr

    eventually("the check names the user that the source has deleted", fails_the_check, PATIENCE_S, 1)


def _history(cluster: TestCluster, until_ms: int = 0) -> list[dict[str, Any]]:
    console = ConsoleClient.with_token(cluster["controller1"])
    return list(console.call("history", span_ms=3600 * 1000, until_ms=until_ms)["points"])


# ---- writing ----


def _write_waiting_group(cluster: TestCluster) -> None:
    run(cluster, "topic create readings --partitions 1 --config retention.ms=-1 --wait "
                 "--config message.timestamp.type=LogAppendTime")
    run(cluster, "produce readings", "unread\n")
    run(cluster, "group reset nightly readings --to beginning")
    run(cluster, "group config nightly --lag-limit 25h")


def _write_fifo_queue(cluster: TestCluster) -> dict[str, Any]:
    """a1 is deleted, a2 is leased, and the others wait."""
    _create(cluster, ORDERED, Attributes=FIFO_ATTRIBUTES)
    sent = [_send_ordered(cluster, body) for body in ("a1", "a2")]
    _sqs(cluster, "DeleteMessage", ORDERED, ReceiptHandle=_receive(cluster, ORDERED)["ReceiptHandle"])
    handle = _receive(cluster, ORDERED)["ReceiptHandle"]
    sent += [_send_ordered(cluster, body) for body in ("a3", "b1", "a4", "b2")]
    return {"fifo_messages": sent, "fifo_handle": handle}


def _write_chosen_redrive(cluster: TestCluster) -> None:
    """Two messages have failed in two queues. The task for the second one keeps running, because its target is full."""
    _create(cluster, THIRD)
    _create(cluster, SECOND, Attributes=_policy(THIRD))
    _create(cluster, FIRST, Attributes=_policy(SECOND))
    for count, body in enumerate(("left", "chosen"), 1):
        _fail_new(cluster, FIRST, body)
        _release(cluster, SECOND, _receive(cluster, SECOND)["ReceiptHandle"])
        assert not _sqs(cluster, "ReceiveMessage", SECOND).get("Messages")
        _await_counts(cluster, THIRD, waiting=count)
    _sqs(cluster, "SendMessage", SECOND, MessageBody="filler")
    run(cluster, f"topic config {SECOND} --set retention.bytes=1")
    chosen = _ask(cluster, f"queue peek {SECOND} --state dead")["messages"][1]["id"]

    def is_running() -> bool:
        cluster.run("queue", "redrive", SECOND, "--id", chosen, "--yes", "--timeout", "2s")
        return _redrive(cluster) == [["running", 0]]

    eventually("the task is running", is_running, PATIENCE_S)


def _write_finished_job(cluster: TestCluster) -> None:
    """It follows a locked one, so the group's start offset does not cover it."""
    run(cluster, f"topic create scans {TIERED} --config flotilla.queue.retention=true")
    run(cluster, "group config scanners --set share.auto.offset.reset=earliest --set share.record.lock.durable=true "
                 f"--set share.record.lock.duration.ms={HOLD_S * 1000}")
    run(cluster, "group reset scanners scans --share --to beginning")
    run(cluster, "produce scans", "locked\n")
    topic_id = workload.ask_ok(cluster, "Metadata", 12, topics=[{"name": "scans"}])["topics"][0]["topic_id"]

    def is_locked() -> bool:
        workload.ask_ok(cluster, "ShareFetch", 2, group_id="scanners", member_id="holder", max_wait_ms=1000,
                        min_bytes=1, max_records=1, topics=[{"topic_id": topic_id, "partitions": [{"index": 0}]}])
        return _pending(cluster, "scanners") == [[0, "acquired"]]

    eventually("the job is locked", is_locked, PATIENCE_S)
    run(cluster, "produce scans", "finished\n")
    assert run(cluster, "consume scans --share scanners --follow --count 1") == ["finished"]


def _create_at_source(source: TestCluster, topic: str, record: str) -> None:
    run(source, f"topic create {topic} --partitions 1 --config retention.ms=-1 --wait")
    run(source, f"produce {topic}", f"{record}\n")


def write_standby(cluster: TestCluster, source: TestCluster, mirror: str = "north", user: str = "erin") -> None:
    """The source has created the topic `again` for the second time, and has deleted the topic `former`."""
    for each in (source, cluster):
        run(each, f"user create {user}", PASSWORD)
    for name in ("orders", "again", "former", "withdrawn"):
        _create_at_source(source, f"{mirror}.{name}", f"old {name}")
    run(cluster, f"mirror create {mirror} {source.bootstrap} --standby --topic {mirror}* --group {mirror}* "
                 "--exclude-user carol --no-quotas --wait")  # --no-acls would also leave out the users
    run(source, f"topic delete {mirror}.again {mirror}.former --yes --wait")
    _create_at_source(source, f"{mirror}.again", "new")
    mirrors.wait_copied(source, cluster, f"{mirror}.again")


def write(cluster: TestCluster, source: TestCluster) -> dict[str, Any]:
    _write_waiting_group(cluster)
    manifest = _write_fifo_queue(cluster)
    _create(cluster, TIMED, Attributes={"MessageRetentionPeriod": str(4 * DAY_MS // 1000)})
    _sqs(cluster, "SendMessage", TIMED, MessageBody="expiring")
    run(cluster, "topic create tasks-receipts --config flotilla.queue.deduplicate=true --config retention.ms=-1 "
                 "--partitions 1 --wait")
    _write_chosen_redrive(cluster)
    _write_finished_job(cluster)
    write_standby(cluster, source)
    run(cluster, "remote upload")
    return manifest


def write_groups(cluster: TestCluster) -> None:
    """Group:cashiers owns the dead letters of a queue, and its caller's Group:temps is stored with it.

    This needs `configure`."""
    run(cluster, "acl add Group:cashiers --operation all --topic cash --group cash --prefixed")
    run(cluster, "acl add Group:temps --deny --operation write --topic cash-cards")
    for queue in ("cash-dead", "cash-cards"):
        eventually("a cashier may create a queue", lambda queue=queue: _as_member(
            cluster, ["cashiers"], "CreateQueue", QueueName=queue).status == 200, PATIENCE_S)
    eventually("the Deny applies", lambda: not _may_send_cards(cluster, ["cashiers", "temps"]), PATIENCE_S)
    _as_member(cluster, ["cashiers", "temps"], "CreateQueue", QueueName="cash-bills",
               Attributes=_policy("cash-dead")).ok()


def switch_and_return(cluster: TestCluster, source: TestCluster) -> None:
    """The return keeps the copy of north.former, and renames the primary's north.withdrawn. Then erin is deleted."""
    run(cluster, "mirror update north --no-source-registry")
    run(cluster, "mirror promote north --wait")
    run(cluster, "topic delete north.withdrawn --yes --wait")
    cluster.flotilla("mirror", "return", "north", "--to", source.controller_addresses, "--force", "--yes",
                     "--tails", source.folder / "tails", "--timeout", "200s", seconds=220)
    eventually("the users are compared", lambda: run(cluster, "mirror status north --check"), PATIENCE_S, 1)
    run(source, "user delete erin")
    _await_left_over_user(cluster)
    run(cluster, "mirror pause north")
    mirrors.wait_topic(cluster, "north", "north.orders", state="paused")


def write_times(cluster: TestCluster) -> dict[str, Any]:
    """Returns the facts that the checks with a set clock compare with."""
    eventually("the wait is long enough for a checkpoint and for each file `arrivals`",
               lambda: _wait_of(cluster, "nightly")["waited_ms"] > 45000, PATIENCE_S, 1)
    assert post_receipt(cluster)["offset"] == 0
    points = _history(cluster)
    assert all(_peaks(points).values()), points
    return {
        "sent_ms": _ask(cluster, "consume tasks-receipts")["timestamp_ms"],
        "produced_ms": _ask(cluster, "consume readings")["timestamp_ms"],
        "history": {"until_ms": points[-1]["time"], **_peaks(points)},
    }


# ---- reading ----


def _peaks(points: list[dict[str, Any]]) -> dict[str, Any]:
    return {"slowest_write_ms": max(point.get("slowest_write_ms", 0) for point in points),
            "has_rejections": any(point["rejections"] for point in points)}


def _redrive(cluster: TestCluster) -> list[list[Any]]:
    task = _ask(cluster, f"queue describe {THIRD}")["last_redrive"]
    return columns([task] if task else [], "status moved")


def _may_send_cards(cluster: TestCluster, groups: list[str]) -> bool:
    response = _as_member(cluster, groups, "SendMessage", QueueUrl="cash-cards", MessageBody="card")
    assert response.status == 200 or "AccessDenied" in response.text, response
    return response.status == 200


def _own_settings(cluster: TestCluster, topic: str, *names: str) -> dict[str, str]:
    return {row["name"]: row["value"] for row in _ask(cluster, f"topic config {topic}") if row["name"] in names}


def observe_bucket(cluster: TestCluster) -> dict[str, Any]:
    """What a cluster that is restored from the bucket has too."""
    settings = {row["name"]: row["value"] for row in _ask(cluster, "group config nightly")}
    acls = columns(_ask(cluster, "acl list"), "principal permission operation resource_name")
    return {
        "lag_limit": settings["flotilla.lag.limit.ms"],
        "period": _own_settings(cluster, TIMED, "flotilla.queue.period.ms", "flotilla.queue.retention"),
        "is_fifo": _ask(cluster, f"queue describe {ORDERED}")["is_fifo"],
        "group_acls": [acl for acl in acls if acl[0].startswith("Group:")],
        "scans": run(cluster, "consume scans"),
    }


def observe(cluster: TestCluster) -> dict[str, Any]:
    return {
        **observe_bucket(cluster),
        "fifo": _sqs(cluster, "GetQueueAttributes", ORDERED, AttributeNames=list(FIFO_ATTRIBUTES))["Attributes"],
        "fifo_pending": _pending(cluster, f"{ORDERED}.sqs"),
        "timed": _sqs(cluster, "GetQueueAttributes", TIMED, AttributeNames=["MessageRetentionPeriod"])["Attributes"],
        "chosen_redrive": _redrive(cluster),
        "renamed_copies": renamed_copies(cluster),
    }


def assert_finished_job_is_restored(cluster: TestCluster) -> None:
    run(cluster, "produce scans", "new\n")
    assert run(cluster, "consume scans --share scanners --follow --count 2") == ["locked", "new"]


def _resume_fifo_queue(cluster: TestCluster, manifest: dict[str, Any]) -> None:
    sent = {message[0]: message for message in manifest["fifo_messages"]}
    assert _receive_ordered(cluster) == [sent["b1"], sent["b2"]], "the lease of a2 holds back its group"
    _sqs(cluster, "DeleteMessage", ORDERED, ReceiptHandle=manifest["fifo_handle"])
    assert _receive_ordered(cluster) == [sent["a3"], sent["a4"]]
    assert int(_send_ordered(cluster, "c1")[2]) > int(sent["b2"][2])


def _resume_chosen_redrive(cluster: TestCluster) -> None:
    run(cluster, f"topic config {SECOND} --unset retention.bytes")
    eventually("the task has moved one", lambda: _redrive(cluster) == [["completed", 1]], PATIENCE_S)
    assert _receive(cluster, THIRD)["Body"] == "left"
    run(cluster, f"queue redrive {FIRST} --yes")
    assert _receive(cluster, FIRST)["Body"] == "chosen", "the dead letter remembers its first queue"


def _resume_groups(cluster: TestCluster) -> None:
    assert [_may_send_cards(cluster, groups) for groups in (["cashiers"], ["cashiers", "temps"], [])] == [
        True, False, False]

    def receive(queue: str) -> Any:
        return _as_member(cluster, ["cashiers"], "ReceiveMessage", QueueUrl=queue, VisibilityTimeout=0,
                          WaitTimeSeconds=1).ok().get("Messages")

    def is_copy_denied() -> bool:
        receive("cash-bills")
        return any('principal="Group:temps"' in line and "api=dead_letters" in line
                   for broker in cluster.brokers() for _, _, line in cluster.log_lines(broker.name))

    deny = "Group:temps --deny --operation write --topic cash-dead"
    run(cluster, f"acl add {deny}")
    assert "Deny Group:temps Write" in cluster.flotilla("acl", "paths", *PATIENCE)
    _as_member(cluster, ["cashiers"], "SendMessage", QueueUrl="cash-bills", MessageBody="bill").ok()
    eventually("the Deny of the owner's caller stops the dead letter", is_copy_denied, PATIENCE_S)
    run(cluster, f"acl delete {deny} --yes")
    assert eventually("the dead letter arrives", lambda: receive("cash-dead"), PATIENCE_S)[0]["Body"] == "bill"


def resume(cluster: TestCluster, manifest: dict[str, Any]) -> None:
    _resume_fifo_queue(cluster, manifest)
    _resume_chosen_redrive(cluster)
    _resume_groups(cluster)


def _follow(cluster: TestCluster, source: TestCluster) -> None:
    run(cluster, f"mirror update north --source {source.bootstrap} --yes")
    run(cluster, "mirror resume north")


def _is_arrival(wait: dict[str, Any], manifest: dict[str, Any]) -> bool:
    """Without the stored time, the wait would count from the start of the servers, which is after sent_ms."""
    reply_delay_ms = 60000  # a slow reply of the leader makes a record look older
    return bool(manifest["produced_ms"] - reply_delay_ms < wait["since_ms"] < manifest["sent_ms"])


def _assert_arrival(cluster: TestCluster, group: str, manifest: dict[str, Any]) -> Any:
    wait = _wait_of(cluster, group)
    assert _is_arrival(wait, manifest), wait
    return wait


def assert_recent(cluster: TestCluster, source: TestCluster, manifest: dict[str, Any]) -> None:
    """The clocks started at sent_ms."""
    assert post_receipt(cluster) == {"partition": 0, "offset": 0, "duplicate": True}

    run(cluster, "group reset newcomers readings --to beginning")  # no checkpoint has this group
    _assert_arrival(cluster, "newcomers", manifest)
    wait = _assert_arrival(cluster, "nightly", manifest)
    assert (wait["limit_ms"], wait["is_over_limit"]) == (25 * 3600 * 1000, False)

    history = manifest["history"]
    assert _peaks(_history(cluster, history["until_ms"])).items() <= history.items()
    assert run(cluster, f"consume {TIMED}") == ["expiring"]

    _follow(cluster, source)
    _await_left_over_user(cluster)
    assert renamed_copies(source) == {"north.withdrawn": ["old withdrawn"]}
    _create_at_source(source, "north.former", "new")
    mirrors.wait_copied(source, cluster, "north.former")
    assert renamed_copies(cluster) == {"north.again": ["old again"], "north.former": ["old former"]}


def assert_aged(cluster: TestCluster, source: TestCluster, manifest: dict[str, Any]) -> None:
    """The clocks started eight days after sent_ms."""
    assert post_receipt(cluster)["offset"] == 1, "the id has expired"
    assert _assert_arrival(cluster, "nightly", manifest)["is_over_limit"]
    eventually("the period has ended", lambda: not run(cluster, f"consume {TIMED}"), PATIENCE_S, 1)
    _follow(cluster, source)
    kept = {"north.again": ["old again"], "north.former": ["old former"]}
    eventually("the release's copies are renamed, and stay", lambda: renamed_copies(cluster) == kept, PATIENCE_S, 1)


def assert_checkpoint_is_read(cluster: TestCluster, manifest: dict[str, Any]) -> None:
    """The clocks started at sent_ms, and the brokers have lost their files `arrivals`."""
    eventually("the coordinator has loaded the checkpoint",
               lambda: _is_arrival(_wait_of(cluster, "nightly"), manifest), PATIENCE_S, 1)
    run(cluster, "group reset newcomers readings --to beginning")
    assert _wait_of(cluster, "newcomers")["since_ms"] >= manifest["sent_ms"], "only the checkpoint has the time"
