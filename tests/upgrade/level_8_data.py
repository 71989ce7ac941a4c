"""The data that needs feature level 8: subscriptions, SNS topics, the history of share groups, the starts of consumer
groups, arrival times, the endings of half messages, gaps, fences, copied users, and copies that can be undeleted.

The data of the earlier levels brings the authorization mode, the defaults of the brokers' files, the tables of
deduplication ids, and the times of deletions. level_8_formats.py finds each format in the recorded files.

A recording does not hold what only a recovery or a restore writes: `retention.paused`, the plan of a cluster's restore,
the purges that it takes over, and the count of a topic's restores in place. It has no note of a deleted topic's
unuploaded offsets or of a subscription's trimmed or unreadable records, and no intent with a delay. The original of a
dead letter is only in a log, because its intent closes before a checkpoint.

`write` stores it, `observe` reads it without changing it, and `resume` finishes the work that `write` left open.
The checks whose result depends on the time need servers whose clock is set relative to the manifest's `sent_ms`.
"""

import json
import subprocess
import urllib.parse
from typing import Any
from xml.etree import ElementTree

import workload
from cluster import HOST, TestCluster, eventually
from level_2_data import PASSWORD, PATIENCE, columns, run, sasl_address
from level_3_data import PATIENCE_S
from level_6_data import _ask, _await_counts, _create, _policy, _receive, _sqs
from level_7_data import DAY_MS, _as_member, _create_at_source, _own_settings, renamed_copies
from servers import mirrors
from servers.http_api import http_api_of
from servers.sns_clients import policy_for, queue_arn, topic_arn
from wire import record_batch

# The names begin with "tasks", because level_5_data.py allows alice to use those.
FED, AUDITED, LETTERS, NEWS = (f"tasks-{name}" for name in ("fed", "audited", "letters.fifo", "news.fifo"))
ERASED, REVIVED = "tasks-erased", "tasks-revived"
GAP_OFFSETS = 10_000_000  # the smallest gap
MANY_GROUPS = [f"department-{number:03}" for number in range(60)]  # more than the 700 bytes of level 7


def configure_source(source: TestCluster, cluster: TestCluster) -> None:
    """A standby must not be laxer than its source, and copies users only over TLS. Takes a source that has not started.

    This needs level_7_data.configure for the cluster."""
    (cluster.folder / "common.yaml").copy_into(source.folder)
    certificate, key = source.folder / "cert.pem", source.folder / "key.pem"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-noenc", "-days", "36500", "-subj", "/CN=source",
                    "-addext", f"subjectAltName=IP:{HOST}", "-out", certificate, "-keyout", key],
                   check=True, capture_output=True)
    listener = (f"bind={sasl_address(source, 1)}", f"tls.cert={certificate}", f"tls.key={key}",
                "authentication=SCRAM-SHA-256,OAUTHBEARER")
    source.change(settings=[*source.settings, "super_users=User:ANONYMOUS",
                            *(f"broker1:listeners.tls.{setting}" for setting in listener)])


def _over_tls(source: TestCluster) -> str:
    password_file = source.folder / "password"
    password_file.touch(0o600)
    password_file.write_text(PASSWORD)
    return (f"{sasl_address(source, 1)} --source-ca {source.folder / 'cert.pem'} --source-user copier "
            f"--source-password-file {password_file} --source-mechanism SCRAM-SHA-256")


def sns_response(cluster: TestCluster, action: str, parameters: dict[str, str]) -> tuple[int, ElementTree.Element]:
    """Logs in with a password, because a signature would not match the clock of the recorded servers."""
    api = http_api_of(cluster).as_user("alice", PASSWORD)
    api = api.with_header("Content-Type", "application/x-www-form-urlencoded")
    body = urllib.parse.urlencode({"Action": action, "Version": "2010-03-31", **parameters}).encode()
    response = eventually(f"{action} has a final result",
                          lambda: (response := api.request("POST", "/", body)).status < 500 and response, PATIENCE_S)
    return response.status, ElementTree.fromstring(response.text)


def _sns(cluster: TestCluster, action: str, attributes: dict[str, str] | None = None, **parameters: str) -> Any:
    for number, (key, value) in enumerate((attributes or {}).items(), 1):
        parameters |= {f"Attributes.entry.{number}.key": key, f"Attributes.entry.{number}.value": value}
    status, document = sns_response(cluster, action, parameters)
    assert status == 200, ElementTree.tostring(document)
    return document


def _publish(cluster: TestCluster, message: str) -> None:
    _sns(cluster, "Publish", TopicArn=topic_arn(NEWS), Message=message, MessageGroupId=message)


def _create_topics(cluster: TestCluster, topics_and_options: str) -> None:
    run(cluster, f"topic create {topics_and_options} --partitions 1 --config retention.ms=-1 --wait")


def _events(number: int) -> str:
    return "".join(json.dumps({"kind": kind, "number": number}) + "\n" for kind in ("due", "paid"))


def _offsets_and_values(cluster: TestCluster, topic: str) -> list[list[Any]]:
    return columns([json.loads(line) for line in run(cluster, f"consume {topic} -o json")], "offset value")


def _has_problem(cluster: TestCluster, code: str, subject: str) -> bool:
    return any(problem["code"] == code and subject in problem["message"]
               for problem in cluster.cluster_status()["problems"])


def _work(cluster: TestCluster, topic: str, group: str, count: int) -> list[str]:
    return run(cluster, f"consume {topic} --share {group} --follow --count {count}")


# ---- writing ----


def _write_subscriptions(cluster: TestCluster) -> None:
    """FED is full, so its intents stay open, and it needs its earlier periods. `ledger` has an open transaction."""
    _create_topics(cluster, "events ended lost")
    for queue in (FED, AUDITED):
        _create(cluster, queue)
    _sqs(cluster, "SendMessage", FED, MessageBody="filler")
    run(cluster, f"topic config {FED} --set retention.bytes=1")
    eventually("the queue is full", lambda: _has_problem(cluster, "queue_full", FED), PATIENCE_S, 0.5)
    for number, kind in enumerate(("due", "paid")):
        run(cluster, f'queue subscribe {FED} events --filter-on body --filter {{"kind":["{kind}"]}}')
        run(cluster, "produce events", _events(number))
    for topic in ("ended", "lost"):
        run(cluster, f"queue subscribe {FED} {topic}")
        run(cluster, f"produce {topic}", f"before {topic}\n")
    run(cluster, f"queue unsubscribe {FED} ended --yes")
    run(cluster, "produce ended", "afterwards\n")
    run(cluster, "remote upload")
    run(cluster, "topic delete lost --yes --wait")
    run(cluster, f"queue subscribe {AUDITED} ledger")


def _write_sns_topic(cluster: TestCluster) -> None:
    _create(cluster, LETTERS, Attributes={"FifoQueue": "true", "Policy": policy_for(LETTERS, NEWS)})
    _sns(cluster, "CreateTopic", {"FifoTopic": "true", "ContentBasedDeduplication": "true", "DisplayName": "News"},
         Name=NEWS, **{"Tags.member.1.Key": "team", "Tags.member.1.Value": "press"})
    _sns(cluster, "Subscribe", TopicArn=topic_arn(NEWS), Protocol="sqs", Endpoint=queue_arn(LETTERS))
    _publish(cluster, "old")
    _await_counts(cluster, LETTERS, waiting=1)


def _write_share_history(cluster: TestCluster) -> None:
    """A deleted group has finished the first chore. Another has dismissed two, and a third has skipped all."""
    _create_topics(cluster, "chores --config flotilla.silence.limit.ms=36500d")
    run(cluster, "produce chores", "first\nsecond\nthird\n")
    run(cluster, "group config skippers --set share.auto.offset.reset=latest")

    def has_state() -> bool:
        workload.ask_ok(cluster, "ShareGroupHeartbeat", 1, group_id="skippers", member_id="skipper", member_epoch=0,
                        subscribed_topic_names=["chores"])
        return columns(_ask(cluster, "group describe skippers")["partitions"], "committed") == [[3]]

    eventually("the group has started at the end", has_state, PATIENCE_S, 1)
    run(cluster, "group reset veterans chores --share --to 1")
    run(cluster, "group delete veterans --yes")
    run(cluster, "group reset browsers chores --share --to beginning")
    assert _work(cluster, "chores", "browsers", 2) == ["first", "second"]


def _write_awaited_topic(cluster: TestCluster) -> None:
    workload.ask_ok(cluster, "ShareGroupHeartbeat", 1, group_id="skippers", member_id="skipper", member_epoch=0,
                    subscribed_topic_names=["chores", "awaited"])
    workload.ask_ok(cluster, "ShareGroupHeartbeat", 1, group_id="skippers", member_id="skipper", member_epoch=-1)
    run(cluster, "group config skippers --unset share.auto.offset.reset")


def _write_bare_dead_letter(cluster: TestCluster) -> None:
    """A dead letter without a copy is redriven."""
    _create_topics(cluster, "bare dlq.bare")
    run(cluster, "group config rejecters --dead-letters dlq.bare --set errors.deadletterqueue.copy.record.enable=false")
    run(cluster, "group reset rejecters bare --share --to beginning")
    run(cluster, "produce bare", "original\n")
    run(cluster, "consume bare --share rejecters --follow --count 1 --ack reject")
    run(cluster, "consume dlq.bare --follow --count 1")
    run(cluster, "queue redrive rejecters --yes")


def _write_key_hashes(cluster: TestCluster) -> None:
    """The leader writes them a second after the first delivery. a1 waits for its retry, and holds back its key."""
    _create_topics(cluster, "keyed")
    run(cluster, "group config sorters --set share.ordering=key --set share.retry.backoff.ms=1d "
                 "--set share.retry.backoff.max.ms=1d")
    run(cluster, "group reset sorters keyed --share --to beginning")
    run(cluster, "produce keyed --key =", "a=a1\na=a2\n")
    run(cluster, "consume keyed --share sorters --follow --count 1 --ack release")


def _write_group_starts(cluster: TestCluster) -> None:
    """Partition 1 was empty at the group's first commit, and partition 2 is newer."""
    run(cluster, "topic create grown --partitions 2 --config retention.ms=-1 --wait")
    run(cluster, "produce grown --partition 0", "read\n")
    workload.commit(cluster, {"group": "growers", "member_id": "", "epoch": -1}, "grown", [1])
    eventually("the empty partition has a start", lambda: _starts(cluster, [1]) == [0], PATIENCE_S)
    run(cluster, "topic grow grown 3 --yes --wait")
    for partition in (1, 2):
        run(cluster, f"produce grown --partition {partition}", "unread\n")
    assert _starts(cluster, [1, 2]) == [0, 0]
    run(cluster, "group config grow* --lag-limit 36500d")


def _assert_whole(cluster: TestCluster, queue: str) -> None:
    _await_counts(cluster, queue, delayed=1)
    assert AUDITED in _sqs(cluster, "GetQueueAttributes", queue, AttributeNames=["All"])["Attributes"]["RedrivePolicy"]


def _write_deleted_queues(cluster: TestCluster) -> None:
    """Both had a delayed message and a redrive policy. One has been restored."""
    for queue in (ERASED, REVIVED):
        _create(cluster, queue, Attributes=_policy(AUDITED))
        _sqs(cluster, "SendMessage", queue, MessageBody="delayed", DelaySeconds=900)
        run(cluster, f"queue delete {queue} --yes")
    eventually("the queue is restored", lambda: run(cluster, f"topic restore {REVIVED} --yes"), PATIENCE_S, 1)
    _assert_whole(cluster, REVIVED)


def write(cluster: TestCluster) -> None:
    _write_subscriptions(cluster)
    _write_deleted_queues(cluster)
    _write_sns_topic(cluster)
    _write_share_history(cluster)
    _write_awaited_topic(cluster)
    _write_bare_dead_letter(cluster)
    _write_key_hashes(cluster)
    _write_group_starts(cluster)

    _create_topics(cluster, "notes notes.checks")
    _create_topics(cluster, "notes.later --deliver-to notes --check-topic notes.checks --config flotilla.check.max=-1")
    run(cluster, "produce notes.later --half senders", "canceled\n")
    run(cluster, "staged cancel notes.later 0-0")

    run(cluster, f"topic create backfill --partitions 1 --config retention.ms={4 * DAY_MS} --wait")
    assert workload.produce(cluster, "backfill", record_batch([b"backdated"]))["error_code"] == 0


def write_many_groups(cluster: TestCluster) -> None:
    """This needs level_7_data.write_groups."""
    _as_member(cluster, ["cashiers", *MANY_GROUPS], "CreateQueue", QueueName="cash-coins",
               Attributes=_policy("cash-dead")).ok()


def expire_job(cluster: TestCluster) -> None:
    """This needs frequent retention checks."""
    _create_topics(cluster, "perishable")
    run(cluster, "group reset latecomers perishable --share --to beginning")
    run(cluster, "produce perishable", "expired\n")
    run(cluster, "topic config perishable --set retention.ms=1s --yes")
    eventually("the job has expired", lambda: _has_problem(cluster, "queue_records_expired", "group latecomers"),
               PATIENCE_S, 1)


def _create_standby(cluster: TestCluster, name: str, source_and_options: str) -> None:
    run(cluster, f"mirror create {name} {source_and_options} --topic {name}* --group {name}* --no-quotas --wait")


def _write_gap_at_source(cluster: TestCluster, source: TestCluster) -> None:
    """The mirror of south.far then begins far behind its source, without as many records."""
    _create_at_source(cluster, "south.far", "near")
    run(source, f"mirror create far {cluster.bootstrap} --topic south.far --group none --no-acls --no-quotas --wait")
    mirrors.wait_copied(cluster, source, "south.far")
    run(source, "mirror failover far --yes")
    run(source, "mirror delete far --yes")
    run(source, "produce south.far", "far\n")
    run(cluster, "topic delete south.far --yes --wait")


def _write_standby(cluster: TestCluster, source: TestCluster) -> None:
    """It has copied frank with his key. The source has deleted a topic, which is undeleted here, and a queue."""
    _write_gap_at_source(cluster, source)
    for user in ("copier", "frank"):
        run(source, f"user create {user}", PASSWORD)
    run(source, "acl add copier --operation all --cluster")
    run(source, "acl add copier --operation all --topic south --group south --prefixed")
    run(source, "user key create frank")
    _create_at_source(source, "south.back", "undeleted")
    run(source, "queue create south-jobs")
    run(source, "produce south-jobs", "kept\n")
    _create_standby(cluster, "south", f"{_over_tls(source)} --exclude-user carol,copier,erin")
    for topic in ("south.far", "south.back", "south-jobs"):
        mirrors.wait_copied(source, cluster, topic)
    eventually("the key is copied", lambda: _keys_of_frank(cluster) == _keys_of_frank(source), PATIENCE_S, 1)
    run(source, "topic delete south.back --yes --wait")
    eventually("the copy is undeleted", lambda: run(cluster, "topic undelete south.back"), PATIENCE_S, 1)
    run(source, "queue delete south-jobs --yes")
    eventually("the queue is renamed", lambda: renamed_copies(cluster, "south-jobs"), PATIENCE_S, 1)
    run(cluster, "mirror pause south")
    mirrors.wait_topic(cluster, "south", "south.far", state="paused")


def write_mirrors(cluster: TestCluster, source: TestCluster) -> None:
    """The source has fenced moved.fenced, and lost both topics of `void`. moved.idle has a gap that is only planned."""
    _write_standby(cluster, source)
    topics = ("moved.fenced", "moved.idle", "moved.written", "void.a", "void.b")
    for topic in topics:
        _create_at_source(source, topic, "copied")
    run(source, "topic config moved.fenced --set remote.storage.enable=false")
    for mirror in ("moved", "void"):
        _create_standby(cluster, mirror, f"{source.bootstrap} --no-acls")
    for topic in topics:
        mirrors.wait_copied(source, cluster, topic)
    run(source, "topic delete void.a void.b --yes --wait")
    run(cluster, "mirror promote moved moved.fenced --force --yes --wait")
    run(cluster, "mirror failover moved --yes")
    run(cluster, "produce moved.written", "behind the gap\n")
    eventually("the mirror has paused itself", lambda: _is_emptied(cluster), PATIENCE_S, 1)
    run(cluster, "remote upload")


# ---- reading ----


def _starts(cluster: TestCluster, partitions: list[int]) -> list[int]:
    topics = [{"name": "grown", "partition_indexes": partitions}]
    response = workload.ask_ok(cluster, "OffsetFetch", 7, group_id="growers", topics=topics)
    return [partition["committed_offset"] for partition in response["topics"][0]["partitions"]]


def _keys_of_frank(cluster: TestCluster) -> list[str]:
    return [row["access_key_id"] for row in _ask(cluster, "user key list") if row["user"] == "frank"]


def _is_emptied(cluster: TestCluster) -> bool:
    return bool(_ask(cluster, "mirror status void")["reason"] == "source_deleted")


def observe_bucket(cluster: TestCluster) -> dict[str, Any]:
    """What a cluster that is restored from the bucket has too."""
    return {
        "subscriptions": columns(_ask(cluster, "queue subscriptions"), "queue topic filter filter_on delivery"),
        "sns_settings": _own_settings(cluster, f"{NEWS}.sns", "flotilla.queue.sns.created.ms",
                                      "flotilla.queue.sns.display.name", "flotilla.queue.sqs.tags"),
        "queue_policy": _own_settings(cluster, LETTERS, "flotilla.queue.sqs.policy"),
        "silence_limit": _own_settings(cluster, "chores", "flotilla.silence.limit.ms", "remote.storage.enable"),
        "check_limit": _own_settings(cluster, "notes.later", "flotilla.check.max"),
        "prefix_lag_limit": [row["value"] for row in _ask(cluster, "group config growers")
                             if row["name"] == "flotilla.lag.limit.ms"],
        "around_gaps": {topic: _offsets_and_values(cluster, topic) for topic in ("moved.written", "south.far")},
        "undeleted": run(cluster, "consume south.back"),
        "backfill": run(cluster, "consume backfill"),
    }


def observe(cluster: TestCluster) -> dict[str, Any]:
    return {
        **observe_bucket(cluster),
        "periods": _own_settings(cluster, FED, "flotilla.queue.subscriptions"),
        "authorization": [row["value"] for row in _ask(cluster, "cluster config") if row["name"] == "authorization"],
        "starts": _starts(cluster, [1, 2]),
        "renamed_queue": renamed_copies(cluster, "south"),
        "is_emptied": _is_emptied(cluster),
    }


def assert_backlogs_arrive(cluster: TestCluster) -> None:
    """Each record gets the filter of its period. This holds after a restore from the bucket too."""
    run(cluster, f"topic config {FED} --unset retention.bytes")
    run(cluster, "produce events", _events(2))
    expected = ["filler", "before ended", *(_events(n).splitlines()[kind] for n, kind in ((0, 0), (1, 1), (2, 1)))]
    assert sorted(run(cluster, f"consume {FED} --follow --count {len(expected)}")) == sorted(expected)


def _restore_deleted_topic(cluster: TestCluster) -> None:
    done = cluster.run("topic", "restore", "lost", "--yes", *PATIENCE)
    assert done.returncode == 0 and f"queue subscribe {FED} lost" in done.stdout + done.stderr, done
    assert run(cluster, "consume lost") == ["before lost"]
    run(cluster, f"topic restore {ERASED} --yes")
    for queue in (ERASED, REVIVED):
        _assert_whole(cluster, queue)


def _resume_subscriptions(cluster: TestCluster) -> None:
    assert_backlogs_arrive(cluster)
    assert _receive(cluster, AUDITED)["Body"] == "open", "level_2_data.resume has committed it"
    _publish(cluster, "new")
    envelopes = [json.loads(_receive(cluster, LETTERS)["Body"]) for _ in range(2)]
    assert columns(envelopes, "Message TopicArn") == [["new", topic_arn(NEWS)], ["old", topic_arn(NEWS)]]


def _resume_share_groups(cluster: TestCluster) -> None:
    assert _work(cluster, "chores", "successors", 1) == ["second"], "only the deleted group has done a chore"

    _create_topics(cluster, "awaited")
    run(cluster, "produce awaited", "not skipped\n")
    run(cluster, "group reset others awaited --share --to end")
    assert _work(cluster, "awaited", "skippers", 1) == ["not skipped"]

    assert _work(cluster, "bare", "rejecters", 1) == ["original"]
    run(cluster, "produce keyed --key =", "a=a3\nb=b1\n")
    assert _work(cluster, "keyed", "sorters", 1) == ["b1"]


def resume(cluster: TestCluster) -> None:
    _resume_subscriptions(cluster)
    _resume_share_groups(cluster)
    _restore_deleted_topic(cluster)

    late = cluster.run("produce", "notes.later", "--header", "flotilla-commit=0-0", *PATIENCE, stdin="\n")
    assert late.returncode == 1 and "canceled" in late.stderr, late

    run(cluster, f"acl add Group:{MANY_GROUPS[-1]} --deny --operation write --topic cash-dead")
    assert f"Deny Group:{MANY_GROUPS[-1]} Write" in cluster.flotilla("acl", "paths", *PATIENCE)

    run(cluster, "produce moved.idle", "behind the gap\n")
    assert _offsets_and_values(cluster, "moved.idle")[1][0] > GAP_OFFSETS

    run(cluster, "topic undelete south-jobs")
    _await_counts(cluster, "south-jobs", waiting=1)


def _follow(cluster: TestCluster, source: TestCluster) -> None:
    run(cluster, f"mirror update south --source {_over_tls(source)} --yes")
    run(cluster, "mirror resume south")


def assert_recent(cluster: TestCluster, source: TestCluster) -> None:
    """The clocks started at sent_ms."""
    assert run(cluster, "consume backfill") == ["backdated"]
    eventually("the status lists the lost backlog and the expired job", lambda: all(
        _has_problem(cluster, "queue_records_expired", loser) for loser in (FED, "group latecomers")), PATIENCE_S, 1)

    assert "read-only" in source.run("produce", "moved.fenced", *PATIENCE, stdin="refused\n").stderr
    run(source, "user delete frank")
    _follow(cluster, source)
    eventually("the mirror deletes its copy of the user",
               lambda: ["frank"] not in columns(_ask(cluster, "user list"), "user"), PATIENCE_S, 1)


def assert_aged(cluster: TestCluster) -> None:
    """The clocks started eight days after sent_ms."""
    eventually("the record has aged from its stored arrival", lambda: not run(cluster, "consume backfill"),
               PATIENCE_S, 1)
    assert renamed_copies(cluster, "south"), "no copy expires while a source has lost its topics"
    run(cluster, "mirror failover void --yes")
    eventually("the renamed copies expire", lambda: not renamed_copies(cluster, ""), PATIENCE_S, 1)
