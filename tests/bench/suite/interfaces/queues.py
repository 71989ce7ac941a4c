"""SQS queues, share groups, dead letters and delayed messages."""

import itertools
import json
from collections.abc import Callable, Sequence
from typing import Any

from suite import topics
from suite.interfaces.metadata import are_gone
from suite.interfaces.records import (
    KCAT_READS,
    KCAT_WRITES,
    cli_write,
    expect_values,
    finds,
    kcat_write,
    new_topic,
    raw_write,
    values,
    writes,
)
from suite.interfaces.site import TIMEOUT_MS, Site
from suite.interfaces.trial import (
    Action,
    Feature,
    Side,
    Trial,
    changes,
    each,
    expect,
    listed_by,
    lists,
    reads,
    topped_up,
    wait_until,
)

BATCH = 10  # SQS's limit
FIFO_GROUPS = 20
ACCEPT = 1
ARN = "arn:aws:sqs:us-east-1:000000000000:"


def create_queue(site: Site, name: str) -> None:
    attributes = {"FifoQueue": "true", "ContentBasedDeduplication": "true"} if name.endswith(".fifo") else {}
    site.sqs("CreateQueue", QueueName=name, Attributes=attributes)


def new_queue(trial: Trial) -> None:
    create_queue(trial.site, trial.name)


def new_fifo_queue(trial: Trial) -> None:
    trial.name += ".fifo"
    new_queue(trial)


def send(trial: Trial) -> None:
    for batch in itertools.batched(enumerate(values(trial)), BATCH, strict=False):
        trial.site.sqs("SendMessageBatch", QueueUrl=trial.name, Entries=[
            {"Id": str(number), "MessageBody": value.decode()}
            | ({"MessageGroupId": str(number % FIFO_GROUPS)} if trial.name.endswith(".fifo") else {})
            for number, value in batch])


def full_queue(trial: Trial) -> list[str]:
    new_queue(trial)
    kcat_write(trial, trial.name)
    return [trial.name]


def count_waiting(site: Site, queue: str) -> int:
    names = ["ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible"]
    return sum(map(int, site.sqs("GetQueueAttributes", QueueUrl=queue, AttributeNames=names)["Attributes"].values()))


def is_empty(trial: Trial) -> bool:
    return count_waiting(trial.site, trial.name) == 0


def sqs_work(trial: Trial) -> None:
    found: list[bytes] = []
    while len(found) < trial.size:
        messages = trial.site.sqs("ReceiveMessage", QueueUrl=trial.name, MaxNumberOfMessages=BATCH,
                                  WaitTimeSeconds=20)["Messages"]
        trial.site.sqs("DeleteMessageBatch", QueueUrl=trial.name, Entries=[
            {"Id": str(number), "ReceiptHandle": message["ReceiptHandle"]} for number, message in enumerate(messages)])
        found += [message["Body"].encode() for message in messages]
    expect_values(trial, found)


def raw_work(trial: Trial) -> None:
    """One ShareFetch for each batch, which also acknowledges the previous one."""
    leader = topics.leader_address(trial.site.bootstrap, trial.name)
    topic_id = trial.site.metadata([trial.name])["topics"][0]["topic_id"]
    acquired: list[topics.Message] = []
    finished, epochs = 0, itertools.count()
    while finished < trial.size:
        accepted = [{"first_offset": row["first_offset"], "last_offset": row["last_offset"], "types": [ACCEPT]}
                    for row in acquired]
        finished += sum(row["last_offset"] - row["first_offset"] + 1 for row in acquired)
        partition = {"index": 0, "acknowledgements": accepted}
        response = trial.site.ask_at(
            leader, "ShareFetch", 2, group_id=f"{trial.name}.sqs", member_id=trial.name, session_epoch=next(epochs),
            max_wait_ms=TIMEOUT_MS * (finished < trial.size), min_bytes=1, max_bytes=1 << 20, max_records=BATCH,
            batch_size=BATCH, topics=[{"topic_id": topic_id, "partitions": [partition]}])
        acquired = [row for topic in response["topics"] for part in topic["partitions"] for row in part["acquired"]]


def cli_work(trial: Trial, options: str = "") -> None:
    expect_values(trial, trial.site.cli(f"consume {options}", trial.name, "--share", f"{trial.name}.sqs", "--count",
                                        trial.size).splitlines())


def works(action: Action, create: Action = new_queue) -> Side:
    def fill(trial: Trial) -> None:
        create(trial)
        send(trial)

    return changes(action, is_empty, fill)


def dead_letters(trial: Trial) -> list[str]:
    """The second name is that of the queue, and the first that of its dead-letter queue."""
    dead = f"{trial.name}-dead"
    trial.site.cli("queue create", trial.name, "--dead-letters", dead)
    kcat_write(trial, trial.name)
    cli_work(trial, "--ack reject")
    wait_until("all dead letters are written", lambda: count_waiting(trial.site, dead) == trial.size)
    return [dead, trial.name]


def is_redriven(trial: Trial) -> bool:
    return count_waiting(trial.site, trial.name) == trial.size


def sqs_redrive(trial: Trial) -> None:
    source = f"{ARN}{trial.name}-dead"
    trial.site.sqs("StartMessageMoveTask", SourceArn=source)
    wait_until("the redrive ends", lambda: trial.site.sqs(
        "ListMessageMoveTasks", SourceArn=source)["Results"][0]["Status"] == "COMPLETED")


def pages(page: Callable[[Trial, dict[str, str]], Any], member: str) -> Side:
    """`page` gets the options that continue a listing."""
    def read(trial: Trial) -> list[bytes]:
        found: list[bytes] = []
        options = {"count": str(trial.size)}
        while options.get("start", "") is not None:
            result = page(trial, options)
            found += [message["value"].encode() for message in result[member]]
            options |= {"start": result["next"]}
        return found

    return finds(read)


def cli_json(site: Site, words: str, options: dict[str, str]) -> Any:
    return json.loads(site.cli(f"{words} -o json", *(f"--{name}={value}" for name, value in options.items())))


def staging_topic(trial: Trial) -> str:
    new_topic(trial)
    trial.site.cli("topic create --wait", f"{trial.name}-later", "--deliver-to", trial.name)
    return f"{trial.name}-later"


def delivers(write: Callable[[Trial, str], None]) -> Side:
    def side(trial: Trial) -> None:
        staging = staging_topic(trial)
        with trial.timed():
            write(trial, staging)
            wait_until("all are delivered", lambda: trial.site.count_records(trial.name) >= trial.size)
        expect_values(trial, trial.site.kcat("-C -t", trial.name, "-c", trial.size).splitlines())

    return side


def pending(trial: Trial) -> list[str]:
    staging = staging_topic(trial)
    cli_write(trial, staging, "--delay 1h --fixed-key all")
    return [staging]


def count_pending(site: Site, staging: str) -> int:
    return int(json.loads(site.cli("staged list --count 1 -o json", staging))["delayed"])


def expect_pending(trial: Trial, page: object) -> None:
    assert isinstance(page, dict)
    expect("number of messages", len(page["messages"]), trial.size)


def shows_queues(site: Site) -> object:
    return site.sqs("ListQueues")


def create_queues(site: Site, names: Sequence[str]) -> None:
    for name in names:
        create_queue(site, name)


def deletes(step: Callable[[Site, str], object]) -> Side:
    return changes(each(step), are_gone, each(create_queue))


FEATURES = (
    Feature("send-jobs", 200, "jobs", {
        "kafka": writes(lambda t: raw_write(t, BATCH)), "sqs": writes(send, new_queue),
        "sqs-fifo": writes(send, new_fifo_queue)}),
    Feature("work-jobs", 200, "jobs", {
        "kafka": works(raw_work), "sqs": works(sqs_work), "sqs-fifo": works(sqs_work, new_fifo_queue),
        "cli": works(cli_work)}),
    Feature("peek-jobs", 100, "jobs", prepare=full_queue, sides={
        "kcat": KCAT_READS,
        "cli": pages(lambda t, options: cli_json(t.site, f"queue peek {t.subject}", options), "messages"),
        "console": pages(lambda t, options: t.site.call("queue/peek", t.subject, options=options), "messages")}),
    Feature("purge-jobs", 2000, "jobs", {
        "kafka": changes(lambda t: t.site.ask_leaders([t.name], "DeleteRecords", 1, {"offset": topics.LATEST},
                                                      timeout_ms=TIMEOUT_MS), is_empty, full_queue),
        "sqs": changes(lambda t: t.site.sqs("PurgeQueue", QueueUrl=t.name), is_empty, full_queue),
        "cli": changes(lambda t: t.site.cli("queue purge --yes", t.name), is_empty, full_queue),
        "console": changes(lambda t: t.site.call("queue/purge", t.name), is_empty, full_queue)}),
    Feature("list-dead-letters", 100, "jobs", prepare=dead_letters, sides={
        "kcat": KCAT_READS,
        "cli": pages(lambda t, options: cli_json(t.site, f"dlq list {t.prepared[1]}.sqs", options), "records"),
        "console": pages(lambda t, options: t.site.call("dlq/list", f"{t.prepared[1]}.sqs", options=options),
                         "records")}),
    Feature("redrive", 500, "jobs", {
        "kcat": KCAT_WRITES,
        "sqs": changes(sqs_redrive, is_redriven, dead_letters),
        "cli": changes(lambda t: t.site.cli("queue redrive --yes", t.name), is_redriven, dead_letters)}),
    Feature("delay", 2000, "messages", {
        "kcat-direct": KCAT_WRITES,
        "kcat": delivers(lambda t, staging: kcat_write(t, staging, "-H flotilla-delay-ms=1")),
        "cli": delivers(lambda t, staging: cli_write(t, staging, "--delay 1ms"))}),
    Feature("list-delayed", 100, "messages", prepare=pending, sides={
        "kcat": reads(lambda t: t.site.kcat("-C -t", t.subject, "-c", t.size).splitlines(),
                      lambda t, found: expect("records", found, values(t))),
        "cli": reads(lambda t: cli_json(t.site, f"staged list {t.subject}", {"count": str(t.size)}), expect_pending),
        "console": reads(lambda t: t.site.call("staged/list", t.subject, options={"count": str(t.size)}),
                         expect_pending)}),
    Feature("cancel-delayed", 100, "messages", {
        "kcat": KCAT_WRITES,
        "cli": changes(lambda t: t.site.cli("staged cancel --key all", f"{t.name}-later"),
                       lambda t: count_pending(t.site, f"{t.name}-later") == 0, pending)}),
    Feature("create-queues", 2, "queues", {
        "kafka": changes(each(lambda site, name: site.request_topics([name, f"{name}-later"])),
                         listed_by(Site.metadata)),
        "sqs": changes(each(create_queue), listed_by(shows_queues)),
        "cli": changes(each(lambda site, name: site.cli("queue create", name)), listed_by(shows_queues)),
        "console": changes(each(lambda site, name: site.call("queue/create", name)), listed_by(shows_queues))}),
    Feature("delete-queues", 2, "queues", {
        "kafka": deletes(lambda site, name: site.ask("DeleteTopics", 4, timeout_ms=TIMEOUT_MS,
                                                     topic_names=[f"{name}.sqs-delayed", name])),
        "sqs": deletes(lambda site, name: site.sqs("DeleteQueue", QueueUrl=name)),
        "cli": deletes(lambda site, name: site.cli("queue delete --yes", name))}),
    Feature("list-queues", 3, "queues", prepare=topped_up(create_queues), sides={
        "kafka": lists(lambda t: (t.site.ask_all("ListGroups", 5), t.site.offsets(t.prepared))),
        "sqs": lists(lambda t: shows_queues(t.site)),
        "cli": lists(lambda t: t.site.cli("queue list")),
        "console": lists(lambda t: t.site.call("queue/list"))}),
)
