"""flotilla apply, diff and export, with five ACLs for each topic."""

import itertools
from collections.abc import Sequence
from pathlib import Path

from suite.interfaces.access import ALLOW, LITERAL, READ, TOPIC, shows_acls
from suite.interfaces.metadata import RETENTION, TOPIC_RESOURCE
from suite.interfaces.site import Site
from suite.interfaces.trial import Action, Feature, Side, Trial, changes, expect, lists, names_in, reads, topped_up

READERS = [f"reader{number}" for number in range(5)]
ACLS_PER_REQUEST = 10_000
TOPICS_PER_REQUEST = 200


def write_file(trial: Trial, names: Sequence[str]) -> Path:
    path = trial.site.folder / f"{trial.name}.yaml"
    topics = (f"  {name}: {{replication: 1, config: {{{RETENTION['name']}: {RETENTION['value']}}}}}" for name in names)
    acls = (f"  - {{principal: {reader}, operation: [read], topic: [{name}]}}" for name in names for reader in READERS)
    path.write_text("\n".join(["topics:", *topics, "acls:", *acls, ""]))
    return path


def create_in_bulk(site: Site, names: Sequence[str]) -> None:
    site.request_topics(names, replicas=1, configs={RETENTION["name"]: RETENTION["value"]})
    for some in itertools.batched(itertools.product(names, READERS), ACLS_PER_REQUEST, strict=False):
        site.ask("CreateAcls", 3, creations=[
            {"resource_type": TOPIC, "resource_name": name, "pattern_type": LITERAL, "principal": f"User:{reader}",
             "host": "*", "operation": READ, "permission": ALLOW} for name, reader in some])


def is_created(trial: Trial) -> bool:
    return set(trial.names) <= names_in(trial.site.metadata()) & names_in(shows_acls(trial.site))


def creates(action: Action, prepare: Action = lambda _: None) -> Side:
    """It deletes its objects afterwards, so that every side and size begins with an empty cluster."""
    def side(trial: Trial) -> None:
        changes(action, is_created, prepare)(trial)
        trial.site.cli("topic delete --wait --yes", *trial.names)
        for reader in READERS:
            trial.site.cli("acl delete --all --yes", reader)

    return side


def read_in_bulk(trial: Trial) -> object:
    for some in itertools.batched(trial.prepared, TOPICS_PER_REQUEST, strict=False):
        trial.site.ask("DescribeConfigs", 4, resources=[{"type": TOPIC_RESOURCE, "name": name} for name in some])
    return trial.site.metadata(), shows_acls(trial.site)


def diffs(trial: Trial) -> None:
    path = write_file(trial, trial.prepared)
    reads(lambda t: t.site.cli("diff --check", path),
          lambda _, plan: expect("objects in the plan", names_in(plan), set()))(trial)


FEATURES = (
    Feature("apply-file", 200, "topics", {
        "kafka": creates(lambda t: create_in_bulk(t.site, t.names)),
        "cli": creates(lambda t: t.site.cli("apply", f"{t.name}.yaml"), lambda t: write_file(t, t.names))}),
    Feature("read-as-file", 200, "topics", prepare=topped_up(create_in_bulk), sides={
        "kafka": lists(read_in_bulk),
        "cli-diff": diffs,
        "cli-export": lists(lambda t: t.site.cli("export"))}),
)
