"""Subscriptions of queues to topics."""

import json
from collections.abc import Callable, Sequence

from suite.interfaces.queues import ARN, BATCH, create_queue, create_queues
from suite.interfaces.records import KCAT_WRITES, expect_values, kcat_write, new_topic
from suite.interfaces.site import Site
from suite.interfaces.trial import Feature, Side, Trial, changes, each, listed_by, lists, topped_up, wait_until

SOURCE = "subscribed"
SETTING = "flotilla.queue.subscriptions"
MATCHES = '{"kind": ["job"]}'


def feeds(*options: str) -> Side:
    def side(trial: Trial) -> None:
        queue = f"{trial.name}-queue"
        new_topic(trial)
        create_queue(trial.site, queue)
        trial.site.cli("queue subscribe", queue, trial.name, *options)
        with trial.timed():
            kcat_write(trial, trial.name, "-H kind=job")
            wait_until("all are forwarded", lambda: trial.site.count_records(queue) >= trial.size)
        expect_values(trial, trial.site.kcat("-C -t", queue, "-c", trial.size).splitlines())

    return side


def sns_topic(site: Site, name: str) -> dict[str, str]:
    site.sns("CreateTopic", {"Name": name})
    return {"TopicArn": ARN.replace(":sqs:", ":sns:") + name}


def sns_subscribe(site: Site, topic: dict[str, str], queue: str) -> None:
    site.sns("Subscribe", topic | {"Protocol": "sqs", "Endpoint": ARN + queue})


def sns_feeds(trial: Trial) -> None:
    topic = sns_topic(trial.site, trial.name)
    create_queue(trial.site, trial.name)
    sns_subscribe(trial.site, topic, trial.name)
    with trial.timed():
        for first in range(0, trial.size, BATCH):
            trial.site.sns("PublishBatch", topic | {
                f"PublishBatchRequestEntries.member.{number - first + 1}.{name}": text
                for number in range(first, min(first + BATCH, trial.size))
                for name, text in (("Id", str(number)), ("Message", f"{number:0100}"))})
        wait_until("all are forwarded", lambda: trial.site.count_records(trial.name) >= trial.size)
    envelopes = trial.site.kcat("-C -t", trial.name, "-c", trial.size).splitlines()
    assert [int(json.loads(envelope)["Message"]) for envelope in envelopes] == list(range(trial.size))


def create_ends(site: Site, queues: Sequence[str]) -> None:
    site.cli("topic create --if-not-exists --partitions 1 --wait", SOURCE)
    create_queues(site, queues)


def cli_subscribe(site: Site, queue: str) -> None:
    site.cli("queue subscribe", queue, SOURCE, "--filter", MATCHES)


def create_subscribers(site: Site, queues: Sequence[str]) -> None:
    create_ends(site, queues)
    for queue in queues:
        cli_subscribe(site, queue)


def shows_subscribers(site: Site) -> object:
    return site.cli("queue subscriptions --topic", SOURCE)


def subscribes(step: Callable[[Site, str], object]) -> Side:
    return changes(each(step), listed_by(shows_subscribers), lambda t: create_ends(t.site, t.names))


FEATURES = (
    Feature("fan-out", 2000, "records", {
        "kcat-direct": KCAT_WRITES, "kcat": feeds(), "kcat-filtered": feeds("--filter", MATCHES),
        "sns": sns_feeds}),
    Feature("subscribe", 2, "queues", {
        "cli": subscribes(cli_subscribe),
        "sns": changes(each(lambda site, queue: sns_subscribe(site, sns_topic(site, SOURCE), queue)),
                       listed_by(lambda site: site.cli("queue subscriptions --topic", f"{SOURCE}.sns")),
                       lambda t: create_queues(t.site, t.names)),
        "console": subscribes(lambda site, queue: site.call("queue/subscribe", queue, SOURCE,
                                                            options={"filter": MATCHES}))}),
    Feature("list-subscriptions", 3, "queues", prepare=topped_up(create_subscribers), sides={
        "kafka": lists(lambda t: t.site.ask("DescribeConfigs", 4, resources=[
            {"type": 2, "name": queue, "keys": [SETTING]} for queue in t.prepared])),
        "cli": lists(lambda t: shows_subscribers(t.site)),
        "console": lists(lambda t: t.site.call("queue/subscriptions", options={"topic": SOURCE}))}),
)
