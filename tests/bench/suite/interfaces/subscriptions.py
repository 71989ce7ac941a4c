"""Subscriptions of queues to topics."""

from collections.abc import Callable, Sequence

from suite.interfaces.queues import create_queue, create_queues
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
        "kcat-direct": KCAT_WRITES, "kcat": feeds(), "kcat-filtered": feeds("--filter", MATCHES)}),
    Feature("subscribe", 2, "queues", {
        "cli": subscribes(cli_subscribe),
        "console": subscribes(lambda site, queue: site.call("queue/subscribe", queue, SOURCE,
                                                            options={"filter": MATCHES}))}),
    Feature("list-subscriptions", 3, "queues", prepare=topped_up(create_subscribers), sides={
        "kafka": lists(lambda t: t.site.ask("DescribeConfigs", 4, resources=[
            {"type": 2, "name": queue, "keys": [SETTING]} for queue in t.prepared])),
        "cli": lists(lambda t: shows_subscribers(t.site)),
        "console": lists(lambda t: t.site.call("queue/subscriptions", options={"topic": SOURCE}))}),
)
