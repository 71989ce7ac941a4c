"""A migrated topic behaves as it did at the source, also for tools that manage topics as code."""

import time

import pytest
from cluster import eventually
from servers.hosted_sources import HostedSource, offering
from servers.mirrors import PATIENCE, SMALL, fill, records, topic_status
from wire import Connection

DAY_MS = 86_400_000
TOPIC, OWN = 2, 1  # a resource type and a config source


def settings_of(cluster, topic):
    with Connection(cluster.bootstrap) as broker:
        response = broker.ask("DescribeConfigs", 4, resources=[{"type": TOPIC, "name": topic, "keys": None}])
    return {row["name"]: (row["value"], row["source"]) for row in response["results"][0]["configs"]}


def own_settings(cluster, topic):
    return {name: value for name, (value, source) in settings_of(cluster, topic).items() if source == OWN}


def test_a_topic_keeps_its_definition_and_the_defaults_of_the_source(start_cluster):
    source, target = start_cluster(settings=[*SMALL, "brokers:log.retention.ms=90d"]), start_cluster(settings=SMALL)
    definition = {"compression.type": "producer", "min.insync.replicas": "2"}
    fill(source, "ledger", 10, *(f"--config={name}={value}" for name, value in definition.items()))
    target.flotilla("migrate", source.bootstrap, "--no-promote", *PATIENCE)
    target.flotilla("mirror", "failover", "migration", "--yes")
    assert own_settings(target, "ledger") == definition

    with Connection(target.bootstrap) as broker:
        broker.ask("AlterConfigs", 1, resources=[{"type": TOPIC, "name": "ledger", "configs": []}])
    eventually("the definition is replaced", lambda: own_settings(target, "ledger") == {})
    assert settings_of(target, "ledger")["retention.ms"][0] == str(90 * DAY_MS)
    shown = {"name": "retention.ms", "value": str(90 * DAY_MS), "source": "inherited"}
    assert shown in target.ask("topic", "config", "ledger")


def test_a_default_of_the_groups_at_the_source_is_named(start_cluster):
    source = start_cluster(settings=[*SMALL, "brokers:group.consumer.session.timeout.ms=50000"])
    fill(source, "ledger")
    report = start_cluster(settings=SMALL).flotilla("migrate", source.bootstrap, "--dry-run", *PATIENCE)
    assert "consumer.session.timeout.ms=50000" in report


def backfill(source):
    source.flotilla("topic", "create", "backfill", "--wait")
    source.flotilla("produce", "backfill", "--format", "%d %v", stdin=f"{int(time.time() * 1000) - 30 * DAY_MS} old\n")


def test_a_recent_backfill_of_a_flotilla_is_migrated_without_consent(start_cluster):
    source, target = start_cluster(settings=SMALL), start_cluster(settings=SMALL)
    backfill(source)
    assert target.ask("migrate", source.bootstrap, "--yes", *PATIENCE)["is_promoted"]
    assert len(records(target, "backfill")) == 1


@pytest.fixture
def keeping_source(start_cluster):
    """It reports a retention of a week, and keeps a record that is a month old. Like Kafka, it tells no arrival
    times, because those need tagged fields."""
    def report_a_week(_request, response):
        for row in (row for result in response["results"] for row in result["configs"]):
            if row["name"] == "retention.ms":
                row["value"] = str(7 * DAY_MS)

    source = start_cluster(settings=[*SMALL, "brokers:log.retention.ms=-1"])
    fill(source, "fresh")
    backfill(source)
    without_tags = offering({"Fetch": 11, "ListOffsets": 5})
    with HostedSource(source.bootstrap, ApiVersions=without_tags, DescribeConfigs=report_a_week) as proxy:
        yield proxy


def test_records_that_only_the_source_would_keep_stop_every_promotion_without_consent(start_cluster, keeping_source):
    target = start_cluster(settings=[*SMALL, "brokers:log.retention.check.interval.ms=1s"])
    migrate = ("migrate", keeping_source.bootstrap, "--yes", *PATIENCE)
    for words in ((*migrate, "--dry-run"), (*migrate, "--force"), ("mirror", "promote", "migration", "--hold")):
        done = target.run(*words)
        lines = [line for line in (done.stdout + done.stderr).splitlines() if "--allow-expiry" in line]
        assert done.returncode == 1 and lines, done.stdout + done.stderr
        assert all("backfill" in line and "fresh" not in line for line in lines)
    status = topic_status(target, "migration", "backfill")
    assert (status["state"], status["expiring_offsets"], len(records(target, "backfill"))) == ("mirroring", 1, 1)

    target.flotilla("mirror", "promote", "migration", "--hold", "--allow-expiry")
    assert "backfill is writable, retention deletes" in target.run("mirror", "failover", "migration", "--yes").stderr


@pytest.mark.full
def test_with_consent_the_migration_ends_and_only_the_named_records_expire(start_cluster, keeping_source):
    target = start_cluster(settings=[*SMALL, "brokers:log.retention.check.interval.ms=1s"])
    assert target.ask("migrate", keeping_source.bootstrap, "--yes", "--allow-expiry", *PATIENCE)["is_promoted"]
    eventually("retention has run", lambda: records(target, "backfill") == [], 120)
    assert len(records(target, "fresh")) == 10
