"""Topics, partitions and the whole cluster."""

import json
import tarfile
from collections.abc import Sequence

from wire import recent_batch

from suite import topics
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
    names_in,
    new_names,
    reads,
    topped_up,
    wait_until,
)

TOPIC_RESOURCE = 2
RETENTION = {"name": "retention.ms", "value": "12345678"}
OTHER_PARTITIONS = 100  # in each topic beside the described one
NARROW = topped_up(lambda site, names: site.create_topics(names, replicas=1))


def create_named(trial: Trial) -> None:
    trial.site.create_topics(trial.names, replicas=1)


def creates(action: Action) -> Side:
    return changes(action, listed_by(Site.metadata))


def are_gone(trial: Trial) -> bool:
    return not set(trial.names) & names_in(trial.site.metadata())


def deletes(action: Action) -> Side:
    """The time runs until the names can be used again, because DeleteTopics responds before the work is done."""
    def delete_and_wait(trial: Trial) -> None:
        action(trial)
        again = [{"name": name, "num_partitions": 1, "replication_factor": 1} for name in trial.names]
        wait_until("the names are free", lambda: trial.site.ask("CreateTopics", 4, topics=again, validate_only=True))

    return changes(delete_and_wait, are_gone, lambda t: t.site.create_topics(t.names))


def resources(trial: Trial, **fields: object) -> list[topics.Message]:
    return [{"type": TOPIC_RESOURCE, "name": name, **fields} for name in trial.names]


def configures(action: Action) -> Side:
    def is_configured(trial: Trial) -> bool:
        response = trial.site.ask("DescribeConfigs", 4, resources=resources(trial, keys=[RETENTION["name"]]))
        return [row["configs"][0]["value"] for row in response["results"]] == [RETENTION["value"]] * trial.size

    return changes(action, is_configured, create_named)


def grows(action: Action) -> Side:
    def grow_and_wait(trial: Trial) -> None:
        action(trial)
        wait_until("the new partitions serve", lambda: len(trial.site.offsets([trial.name])) == trial.size + 1)

    return changes(grow_and_wait, lambda t: t.site.count_records(t.name) == 0, lambda t: t.site.create_topics([t.name]))


def wide_topic(trial: Trial) -> list[str]:
    """As many partitions as the size, with one record each."""
    trial.site.create_topics([trial.name], trial.size, replicas=1)
    trial.site.ask_leaders([trial.name], "Produce", 7, {"records": recent_batch()}, acks=-1, timeout_ms=TIMEOUT_MS)
    return [trial.name]


def trims(action: Action) -> Side:
    return changes(action, lambda t: t.site.count_records(t.name, topics.EARLIEST) == t.size, wide_topic)


def expect_row_for_each(trial: Trial, rows: object) -> None:
    assert isinstance(rows, list)
    expect("number of rows", len(rows), trial.size)


def one_among_many(trial: Trial) -> Sequence[str]:
    """One small topic, and others until the cluster has about as many partitions as the size."""
    names = new_names(1 + trial.size // OTHER_PARTITIONS - len(trial.prepared))
    for name in names:
        trial.site.create_topics([name], OTHER_PARTITIONS if trial.prepared or name != names[0] else 1, replicas=1)
    return [*trial.prepared, *names]


def describes_one(action: Action) -> Side:
    return reads(lambda t: [action(t) for _ in range(4)],
                 lambda t, result: expect("topics", names_in(result), {t.subject}))


def expect_brokers(trial: Trial, status: object) -> None:
    assert isinstance(status, dict)
    expect("number of brokers", len(status["brokers"]), len(trial.site.brokers))


def backup(trial: Trial) -> bytes:
    trial.site.cli("cluster backup --force", trial.name)
    return (trial.site.folder / trial.name).read_bytes()


def bundle(trial: Trial) -> list[bytes]:
    path = trial.site.folder / f"{new_names(1)[0]}.tar.gz"
    trial.site.cli("debug bundle", path)
    with tarfile.open(path) as archive:
        return [file.read() for member in archive if (file := archive.extractfile(member))]


def partitions_of(trial: Trial) -> list[topics.Message]:
    return list(trial.site.metadata([trial.name])["topics"][0]["partitions"])


def is_replicated(trial: Trial) -> bool:
    return all(len(partition["isr_nodes"]) == topics.REPLICAS for partition in partitions_of(trial))


def reassign(trial: Trial) -> None:
    rows = [{"index": row["index"], "replicas": [(row["leader_id"] + step) % 3 + 1 for step in (2, 3, 4)]}
            for row in partitions_of(trial)]
    trial.site.ask("AlterPartitionReassignments", 0, timeout_ms=TIMEOUT_MS,
                   topics=[{"name": trial.name, "partitions": rows}])
    wait_until("the new replicas are in sync", lambda: is_replicated(trial))


FEATURES = (
    Feature("create-topics", 4, "topics", {
        "kafka": creates(lambda t: t.site.create_topics(t.names)),
        "cli": creates(lambda t: t.site.cli("topic create --wait", *t.names))}),
    Feature("create-topics-singly", 2, "topics", {
        "kafka-unreplicated": creates(each(lambda site, name: site.request_topics([name], replicas=1))),
        "kafka": creates(each(lambda site, name: site.request_topics([name]))),
        "console": creates(each(lambda site, name: site.call("topic/create", name)))}),
    Feature("delete-topics", 4, "topics", {
        "kafka": deletes(lambda t: t.site.ask("DeleteTopics", 4, timeout_ms=TIMEOUT_MS, topic_names=t.names)),
        "cli": deletes(lambda t: t.site.cli("topic delete --wait --yes", *t.names)),
        "console": deletes(each(lambda site, name: site.call("topic/delete", name)))}),
    Feature("configure-topics", 10, "topics", {
        "kafka": configures(lambda t: t.site.ask("IncrementalAlterConfigs", 1,
                                                 resources=resources(t, configs=[RETENTION]))),
        "cli": configures(lambda t: t.site.cli("topic config --yes --set {name}={value}".format(**RETENTION),
                                               *t.names))}),
    Feature("grow-topic", 5, "partitions", {
        "kafka": grows(lambda t: t.site.ask("CreatePartitions", 3, timeout_ms=TIMEOUT_MS,
                                            topics=[{"name": t.name, "count": t.size + 1, "assignments": None}])),
        "cli": grows(lambda t: t.site.cli("topic grow --yes", t.name, t.size + 1)),
        "console": grows(lambda t: t.site.call("topic/grow", t.name, t.size + 1))}),
    Feature("trim-topic", 10, "partitions", {
        "kafka": trims(lambda t: t.site.ask_leaders([t.name], "DeleteRecords", 1, {"offset": topics.LATEST},
                                                    timeout_ms=TIMEOUT_MS)),
        "cli": trims(lambda t: t.site.cli("topic trim --to end --yes", t.name)),
        "console": trims(lambda t: t.site.call("topic/trim", t.name, options={"to": "end"}))}),
    Feature("add-replicas", 2, "partitions", {
        "kafka": changes(reassign, is_replicated, wide_topic),
        "cli": changes(lambda t: t.site.cli("topic replication --yes --wait", t.name, topics.REPLICAS), is_replicated,
                       wide_topic)}),
    Feature("list-topics", 25, "topics", prepare=NARROW, sides={
        "kafka": lists(lambda t: (t.site.metadata(), t.site.ask_all("DescribeLogDirs", 4))),
        "cli": lists(lambda t: t.site.cli("topic list")),
        "cli-describe": lists(lambda t: t.site.cli("topic describe")),
        "cli-disk": lists(lambda t: t.site.cli("cluster disk")),
        "cli-status": reads(lambda t: json.loads(t.site.cli("cluster status -o json")), expect_brokers),
        "rest": lists(lambda t: t.site.rest("GET", "/topics")),
        "console": lists(lambda t: t.site.call("topic/list")),
        "console-stats": lists(lambda t: t.site.call("stats")),
        "console-status": reads(lambda t: t.site.call("cluster"), expect_brokers)}),
    Feature("list-offsets", 25, "topics", prepare=NARROW, sides={
        "kafka": lists(lambda t: t.site.offsets(t.prepared)),
        "cli": lists(lambda t: t.site.cli("topic offsets --regex name.*"))}),
    Feature("collect-settings", 10, "topics", prepare=NARROW, sides={
        "kafka": lists(lambda t: t.site.ask("DescribeConfigs", 4, resources=[
            {"type": TOPIC_RESOURCE, "name": name} for name in t.prepared])),
        "cli-backup": lists(backup),
        "cli-bundle": lists(bundle)}),
    Feature("describe-wide", 30, "partitions", prepare=wide_topic, sides={
        "kafka": reads(lambda t: t.site.offsets(t.prepared), expect_row_for_each),
        "cli": reads(lambda t: json.loads(t.site.cli("topic describe -o json", t.subject))["topics"][0]["partitions"],
                     expect_row_for_each),
        "cli-offsets": reads(lambda t: json.loads(t.site.cli("topic offsets -o json", t.subject)), expect_row_for_each),
        "console": lists(lambda t: t.site.call("topic/partitions", topic=t.subject))}),
    Feature("describe-one", 200, "partitions", prepare=one_among_many, sides={
        "kafka": describes_one(lambda t: t.site.metadata([t.subject])),
        "cli": describes_one(lambda t: t.site.cli("topic describe", t.subject)),
        "console": describes_one(lambda t: t.site.call("topic/partitions", topic=t.subject))}),
)
