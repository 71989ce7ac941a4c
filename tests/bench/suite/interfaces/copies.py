"""Mirrors and the bucket."""

import json

from cluster import TestCluster
from servers.mirrors import AUDITING

from suite.interfaces.records import KCAT_READS, KCAT_WRITES, SPREAD, expect_stored, kcat_write, lines
from suite.interfaces.trial import Feature, Shape, Trial, changes, expect

TIERED = {"remote.storage.enable": "true"}
RECORDS = Shape(partitions=3, keys=SPREAD.keys, note_bytes=400)


def filled_source(trial: Trial) -> str:
    """Starts another cluster, whose CPU time does not count, and returns its address."""
    site = trial.site
    source = site.start(TestCluster(site.folder / trial.name, 1, 1, AUDITING, site.system.binaries))
    source.flotilla("topic", "create", trial.name, "--partitions", trial.shape.partitions, "--wait")
    source.flotilla("produce", trial.name, "--key", "=", stdin=lines(trial.records).decode())
    return str(source.bootstrap)


def mirror(trial: Trial, source: str) -> None:
    trial.site.cli("mirror create --wait", trial.name, source, "--topic", trial.name)


def mirrors(trial: Trial) -> None:
    source = filled_source(trial)
    with trial.timed():
        mirror(trial, source)
    expect_stored(trial, trial.name)


def mirrored(trial: Trial) -> list[str]:
    mirror(trial, filled_source(trial))
    return [trial.name]


def verifies_mirror(trial: Trial) -> None:
    with trial.timed():
        report = trial.site.cli("mirror verify -o json", trial.subject)  # It fails if it finds a difference.
    expect("mention of the topic", trial.subject in str(report), True)


def tiered_topic(trial: Trial) -> None:
    trial.site.create_topics([trial.name], trial.shape.partitions, configs=TIERED)
    kcat_write(trial, trial.name)


def uploaded(trial: Trial) -> list[str]:
    tiered_topic(trial)
    trial.site.cli("remote upload")
    return [trial.name]


def is_uploaded(trial: Trial) -> bool:
    [status] = json.loads(trial.site.cli("remote status -o json", trial.name))["topics"]
    return bool(status["remote_bytes"] >= sum(len(record.value) for record in trial.records))


def restores(trial: Trial) -> None:
    with trial.timed():
        trial.site.cli("topic restore --yes", trial.subject, "--as", trial.name)
    expect_stored(trial, trial.name)


FEATURES = (
    Feature("mirror", 3000, "records", {"kcat": KCAT_WRITES, "cli": mirrors}, RECORDS),
    Feature("verify-mirror", 3000, "records", {"kcat": KCAT_READS, "cli": verifies_mirror}, RECORDS, mirrored),
    Feature("upload", 3000, "records", shape=RECORDS, has_bucket=True, sides={
        "kcat": KCAT_WRITES, "cli": changes(lambda t: t.site.cli("remote upload"), is_uploaded, tiered_topic)}),
    Feature("restore-topic", 3000, "records", {"kcat": KCAT_WRITES, "cli": restores}, RECORDS, uploaded,
            has_bucket=True),
)
