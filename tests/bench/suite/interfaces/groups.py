"""Consumer groups and transactions."""

import json
from collections.abc import Sequence

from cluster import eventually
from txn_wire import RawProducer, find_coordinator

from suite import topics
from suite.interfaces.metadata import expect_row_for_each, wide_topic
from suite.interfaces.records import PLACES, expect_values, raw_write, values, writes
from suite.interfaces.site import Site
from suite.interfaces.trial import Action, Feature, Side, Trial, changes, expect, lists, new_names, reads, topped_up

RETRY_S = 0.002


def commit(site: Site, group: str, topic: str, offsets: Sequence[topics.Message]) -> None:
    rows = [{"partition_index": row["index"], "committed_offset": row["offset"]} for row in offsets]
    site.ask_coordinator(group, "OffsetCommit", 7, group_id=group, generation_id_or_member_epoch=-1,
                         topics=[{"name": topic, "partitions": rows}])


def committed(site: Site, group: str) -> list[int]:
    response = site.ask_coordinator(group, "OffsetFetch", 5, group_id=group, topics=None)
    return [row["committed_offset"] for topic in response["topics"] for row in topic["partitions"]]


def resets(action: Action) -> Side:
    """The group of the trial's name moves from the start of the prepared topic to its end."""
    return changes(action, lambda t: committed(t.site, t.name) == [1] * t.size,
                   lambda t: commit(t.site, t.name, t.subject, t.site.offsets(t.prepared, topics.EARLIEST)))


def wide_group(trial: Trial) -> list[str]:
    [name] = wide_topic(trial)
    commit(trial.site, name, name, trial.site.offsets([name], topics.EARLIEST))
    return [name]


def create_groups(site: Site, names: Sequence[str]) -> None:
    [topic] = new_names(1)
    site.create_topics([topic], 3)
    offsets = site.offsets([topic])
    for name in names:
        commit(site, name, topic, offsets)


def raw_lags(site: Site) -> list[topics.Message]:
    """All groups with their committed offsets, and the ends of their topics."""
    groups: list[topics.Message] = []
    for address, listing in zip(site.brokers, site.ask_all("ListGroups", 5), strict=True):
        if asked := [{"group_id": group["group_id"], "topics": None} for group in listing["groups"]]:
            groups += site.ask_at(address, "OffsetFetch", 8, groups=asked)["groups"]
    return groups + site.offsets(list({topic["name"] for group in groups for topic in group["topics"]}))


def transactional_producer(site: Site, name: str) -> RawProducer:
    """It keeps its connection, as the floor does."""
    producer = RawProducer(find_coordinator(site.bootstrap, name), name)
    producer.ask = lambda api, version, **fields: eventually(f"{api} succeeds", lambda: site.ask_at(
        producer.address, api, version, transactional_id=name, **fields), topics.TIMEOUT_S, RETRY_S)
    expect("error of InitProducerId", producer.init(), 0)
    return producer


def commits_transactions(trial: Trial) -> None:
    producer = transactional_producer(trial.site, trial.name)
    # RawProducer has one address, so the coordinator must lead the partition.
    trial.site.cli("topic create --wait", trial.name, "--place", PLACES[trial.site.brokers.index(producer.address)])
    with trial.timed():
        errors = {(producer.produce(trial.name, value), producer.end(commit=True)) for value in values(trial)}
    expect("errors", errors, {(0, 0)})
    expect_values(trial, trial.site.kcat("-C -t", trial.name, "-c", trial.size).splitlines())


FEATURES = (
    Feature("reset-group", 30, "partitions", prepare=wide_topic, sides={
        "kafka": resets(lambda t: commit(t.site, t.name, t.subject, t.site.offsets(t.prepared))),
        "cli": resets(lambda t: t.site.cli("group reset --to end --yes", t.name, t.subject)),
        "console": resets(lambda t: t.site.call("group/reset", t.name, t.subject, options={"to": "end"}))}),
    Feature("describe-group", 30, "partitions", prepare=wide_group, sides={
        "kafka": reads(lambda t: list(zip(committed(t.site, t.subject), t.site.offsets(t.prepared), strict=True)),
                       expect_row_for_each),
        "cli": reads(lambda t: json.loads(t.site.cli("group describe -o json", t.subject))["partitions"],
                     expect_row_for_each),
        "console": reads(lambda t: t.site.call("group/describe", t.subject)["partitions"], expect_row_for_each)}),
    Feature("list-groups", 30, "groups", prepare=topped_up(create_groups), sides={
        "kafka": lists(lambda t: raw_lags(t.site)),
        "cli": lists(lambda t: t.site.cli("group list")),
        "console": lists(lambda t: t.site.call("group/list"))}),
    Feature("commit-transactions", 10, "transactions", {
        "kafka-plain": writes(lambda t: raw_write(t, 1)), "kafka": commits_transactions}),
    Feature("list-transactions", 30, "ids", sides={
        "kafka": lists(lambda t: t.site.ask_all("ListTransactions", 0)),
        "cli": lists(lambda t: t.site.cli("transaction list")),
        "console": lists(lambda t: t.site.call("transaction/list"))},
        prepare=topped_up(lambda site, names: [transactional_producer(site, name) for name in names])),
)
