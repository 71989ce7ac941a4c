"""The options of docs/reference/sources.md, against mocks of the products that it describes."""

import re

import pytest
from cluster import TestCluster, eventually
from servers.hosted_sources import HostedSource, ScramLogin, denied, offering, plain_login
from servers.mirrors import PATIENCE, SMALL, fill, records

REDPANDA_VERSIONS = offering({"Metadata": 8, "Fetch": 11, "ListOffsets": 4, "OffsetFetch": 7, "FindCoordinator": 3,
                              "ListGroups": 4, "DescribeLogDirs": 2, "DescribeUserScramCredentials": -1})
CANARY, CANARY_GROUP = "__amazon_msk_canary", "amazon.msk.canary.group.broker-1"
DENY, ALLOW = 2, 3


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    with TestCluster(tmp_path_factory.mktemp("hosted") / "source", 1, 1, SMALL) as cluster:
        for topic, group in (("orders", "billing"), (CANARY, CANARY_GROUP)):
            fill(cluster, topic)
            cluster.flotilla("group", "reset", group, topic, "--to", 4, "--yes")
        cluster.flotilla("group", "reset", "billing", CANARY, "--to", 2, "--yes")
        yield cluster


@pytest.fixture
def target(start_cluster):
    return start_cluster(settings=SMALL)


def login(tmp_path, mechanism, password):
    (tmp_path / "password").touch(0o600)
    (tmp_path / "password").write_text(password)
    return ("--source-user", "mover", "--source-password-file", tmp_path / "password", "--source-mechanism", mechanism,
            "--source-insecure-cleartext-password")


def test_redpanda_is_copied_although_its_salts_are_long_and_its_permissions_unknown(source, target, tmp_path):
    with HostedSource(source.bootstrap, ScramLogin("secret", 130), True, ApiVersions=REDPANDA_VERSIONS) as redpanda:
        target.flotilla("migrate", redpanda.bootstrap, *login(tmp_path, "SCRAM-SHA-256", "secret"), "--skip", "users",
                        "--no-promote", *PATIENCE)
    assert records(target, "orders") == records(source, "orders")


def test_a_permission_that_redpanda_does_not_report_passes_no_check(source, target):
    def empty_directory(_request, response):
        response["results"][0]["topics"] = []

    with HostedSource(source.bootstrap, hides_operations=True, ApiVersions=REDPANDA_VERSIONS,
                      DescribeAcls=denied("resources"), DescribeLogDirs=empty_directory) as redpanda:
        done = target.run("migrate", redpanda.bootstrap, "--no-acls", "--skip", "users", "--no-promote", *PATIENCE)
        assert done.returncode == 1
        assert "unchecked (groups)" in done.stdout and "could stay behind unnoticed" in done.stdout
        check = ("mirror", "status", "migration", "--check")
        eventually("the check fails", lambda: "may hide some" in target.run(*check).stderr)
        target.flotilla("mirror", "update", "migration", "--group", "billing")
        eventually("the check passes", lambda: target.flotilla(*check), 120)


def test_a_source_with_acls_needs_authorization_here_and_its_users_are_checked_without_a_list(source, target):
    def one_acl(_request, response):
        response.update(error_code=0, resources=[{"type": 2, "name": "orders", "pattern_type": 3, "acls": [
            {"principal": "User:ann", "host": "*", "operation": 3, "permission": 3}]}])

    with HostedSource(source.bootstrap, ApiVersions=REDPANDA_VERSIONS, DescribeAcls=one_acl) as old:
        assert "authorization is off here" in target.run("mirror", "create", "m", old.bootstrap).stderr
        target.flotilla("cluster", "config", "set", "authorization", "audit")
        findings = target.ask("migrate", old.bootstrap, "--dry-run")["checks"]["findings"]
    assert ("users", "ann") in {(row["area"], row["subject"]) for row in findings}


@pytest.mark.full
def test_confluent_cloud_is_migrated_without_sizes_quotas_and_users(source, target, tmp_path):
    with HostedSource(source.bootstrap, plain_login("secret"), ApiVersions=offering({}),
                      DescribeLogDirs=denied("results"), DescribeClientQuotas=denied("entries"),
                      DescribeUserScramCredentials=denied("results")) as cloud:
        result = target.ask("migrate", cloud.bootstrap, *login(tmp_path, "PLAIN", "secret"), "--no-acls", "--no-quotas",
                            "--skip", "users", "--yes", *PATIENCE)
    assert (result["checks"]["disks"], result["is_promoted"]) == ("unknown", True)


def test_googles_key_file_serves_as_a_password(source, target, tmp_path):
    key_file = "k" * 3200
    with HostedSource(source.bootstrap, plain_login(key_file)) as google:
        target.flotilla("migrate", google.bootstrap, *login(tmp_path, "PLAIN", key_file), "--no-quotas",
                        "--skip", "users", "--no-promote", *PATIENCE)
    assert records(target, "orders") == records(source, "orders")


def test_the_canary_of_msk_stays_behind_unless_it_is_named(source, target):
    target.flotilla("migrate", source.bootstrap, "--no-promote", *PATIENCE)
    assert [row["topic"] for row in target.ask("mirror", "status", "migration")["topics"]] == ["orders"]
    assert CANARY_GROUP not in target.flotilla("group", "list")
    eventually("the check passes", lambda: target.flotilla("mirror", "status", "migration", "--check"), 120)
    named = target.ask("migrate", source.bootstrap, "--name", "other", "--topic", CANARY, "--dry-run")
    assert named["checks"]["topics"] == 1


def test_a_long_list_of_bootstrap_addresses_is_accepted(source, target):
    assert target.ask("migrate", ",".join([source.bootstrap] * 40), "--dry-run")["checks"]["topics"] == 1


def test_event_hubs_is_refused_for_its_request_versions(source, target):
    with HostedSource(source.bootstrap, ApiVersions=offering({"Metadata": 5, "Fetch": 6})) as hubs:
        error = target.run("migrate", hubs.bootstrap, "--dry-run").stderr
    assert "Metadata only up to version 5" in error and "controller" not in error


def test_group_settings_that_the_source_cannot_list_are_copied_or_fail_the_check(start_cluster, target):
    def refuse_groups(_request, response):
        for result in response["results"]:
            if result["name"] == "hidden":
                result.update(error_code=42, configs=[])

    source = start_cluster(settings=SMALL)
    fill(source, "orders")
    for group in ("billing", "hidden"):
        source.flotilla("group", "reset", group, "orders", "--to", 4, "--yes")
    source.flotilla("group", "config", "billing", "--set", "share.record.lock.duration.ms=23456")
    with HostedSource(source.bootstrap, ApiVersions=offering({"ListConfigResources": 0}),
                      DescribeConfigs=refuse_groups) as kafka:
        target.flotilla("mirror", "create", "m", kafka.bootstrap)
        eventually("the setting is copied", lambda: "23456" in target.flotilla("group", "config", "billing"), 120)
        eventually("the check fails",
                   lambda: "group hidden" in target.run("mirror", "status", "m", "--check").stderr, 120)


def test_a_deny_for_a_group_or_a_role_stops_the_migration(source, target):
    def rules(_request, response):
        response.update(error_code=0, resources=[{"type": 2, "name": "orders", "pattern_type": 3, "acls": [
            {"principal": principal, "host": "*", "operation": 3, "permission": permission}
            for principal, permission in (("Group:contractors", DENY), ("RedpandaRole:interns", DENY),
                                          ("Group:staff", ALLOW))]}])

    with HostedSource(source.bootstrap, DescribeAcls=rules) as redpanda:
        dry_run = target.flotilla("migrate", redpanda.bootstrap, "--dry-run")
        assert all(name in dry_run for name in ("Group:contractors", "RedpandaRole:interns", "Group:staff"))
        done = target.run("migrate", redpanda.bootstrap, "--yes", *PATIENCE)
        assert done.returncode == 1 and re.search("difference.*Group:contractors", done.stdout)
        assert "acl_refused" in target.run("mirror", "status", "migration", "--check").stderr


def test_the_dry_run_names_group_defaults_that_differ_and_no_setting_that_is_copied(start_cluster, target):
    def other_default(_request, response):
        for result in response["results"]:
            for config in result["configs"]:
                if config["name"] in ("share.delivery.count.limit", "streams.num.standby.replicas"):
                    config["value"] = "3"

    source = start_cluster(settings=SMALL)
    fill(source, "jobs")
    source.flotilla("group", "reset", "workers", "jobs", "--share", "--to", 4, "--yes")
    source.flotilla("group", "config", "workers", "--set", "share.record.lock.duration.ms=23456")
    with HostedSource(source.bootstrap, DescribeConfigs=other_default) as kafka:
        dry_run = target.flotilla("migrate", kafka.bootstrap, "--dry-run")
    assert "share.delivery.count.limit" in dry_run
    assert "share.record.lock.duration.ms" not in dry_run and "streams." not in dry_run


def test_user_names_that_zookeeper_lists_percent_encoded_are_compared_by_their_real_names(start_cluster, target):
    def encode_listing(request, response):
        for result in [] if request["users"] else response["results"]:
            result["user"] = result["user"].replace("@", "%40")

    source = start_cluster(settings=SMALL)
    fill(source, "orders")
    for cluster in (source, target):
        for user in ("app@corp", "really%41"):
            cluster.flotilla("user", "create", user, stdin="a long password\n")
    with HostedSource(source.bootstrap, DescribeUserScramCredentials=encode_listing) as kafka:
        target.flotilla("migrate", kafka.bootstrap, "--no-promote", *PATIENCE)
        eventually("the check passes", lambda: target.flotilla("mirror", "status", "migration", "--check"), 120)


def test_a_source_that_is_no_flotilla_gets_none_of_flotillas_requests(source, target):
    class Kafka(HostedSource):
        def answered(self, request):
            api_keys.add(int.from_bytes(request[:2], "big"))
            return super().answered(request)

    def without_features(_request, response):
        response.update(supported_features=[], finalized_features=[])

    api_keys = set()
    with Kafka(source.bootstrap, ApiVersions=without_features) as kafka:
        target.flotilla("migrate", kafka.bootstrap, "--no-promote", *PATIENCE)
        eventually("the check passes", lambda: target.flotilla("mirror", "status", "migration", "--check"), 120)
    assert 0 < max(api_keys) < 1000


def test_a_standby_of_kafka_is_promoted_without_a_fence(source, target):
    def without_features(_request, response):
        response.update(supported_features=[], finalized_features=[])

    with HostedSource(source.bootstrap, ApiVersions=without_features) as kafka:
        target.flotilla("mirror", "create", "m", kafka.bootstrap, "--wait", *PATIENCE)
        target.flotilla("mirror", "promote", "m", "--yes", "--wait", *PATIENCE)
    assert "flotilla.fenced.by" not in source.flotilla("topic", "config", "orders")
    source.flotilla("produce", "orders", stdin="still writable\n")
