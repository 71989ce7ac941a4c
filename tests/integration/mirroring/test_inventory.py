"""What the check, the verification and the switches make of a mirror's inventory."""

import re
import shlex

import pytest
from cluster import ACCEPTS_ACLS, TestCluster, eventually
from confluent_kafka import Producer
from servers.builtin_registry import record, registry_of, with_registry
from servers.mirrors import PATIENCE, SMALL, fill, records, start_migration, topic_status, wait_copied, wait_topic

pytestmark = pytest.mark.full


@pytest.fixture
def source(start_cluster):
    cluster = start_cluster(settings=[*SMALL, ACCEPTS_ACLS])
    for topic in ("orders", "scratch"):
        fill(cluster, topic)
    cluster.flotilla("acl", "add", "ann", "--operation", "read", "--topic", "orders", "--topic", "scratch")
    return cluster


@pytest.fixture
def standby(start_cluster, source):
    cluster = start_cluster(settings=SMALL)
    cluster.flotilla("mirror", "create", "east", source.bootstrap, "--standby", "--wait", *PATIENCE)
    cluster.flotilla("mirror", "status", "east", "--check")
    return cluster


def check(standby, *options):
    return standby.run("mirror", "status", "east", "--check", *options)


def follow_advice(standby, words):
    eventually(f"the check says {words}", lambda: words in check(standby).stderr, 120)
    standby.flotilla(*shlex.split(check(standby).stderr.split("run: flotilla ")[1]), stdin="a long password\n")
    eventually("the check passes", lambda: check(standby).returncode == 0, 120)


def test_a_deleted_topic_with_its_acl_stops_no_check_and_no_promotion(source, standby):
    source.flotilla("topic", "delete", "scratch", "--wait")
    source.flotilla("acl", "delete", "ann", "--operation", "read", "--topic", "scratch")
    standby.flotilla("mirror", "verify", "east", *PATIENCE)
    assert re.search(r"scratch +deleted", standby.flotilla("mirror", "status", "east", "--check"))
    eventually("no metric of a mirror has the topic",
               lambda: not re.search("mirror_(lag|.*blocked).*scratch", "\n".join(standby.metrics("broker1"))))
    standby.flotilla("mirror", "promote", "east", "--wait", *PATIENCE)
    standby.flotilla("mirror", "verify", "east")
    standby.flotilla("topic", "undelete", "scratch")
    eventually("the topic is back", lambda: len(records(standby, "scratch")) == 10, 120)


def test_the_advice_for_a_recreated_topic_and_a_missing_user_is_accepted(start_cluster, source):
    standby = start_cluster(settings=SMALL)
    start_migration(standby, "east", source)  # a standby would copy the new topic by itself
    source.flotilla("topic", "delete", "scratch", "--wait")
    fill(source, "scratch", 3)
    eventually("it is noticed", lambda: "created again" in check(standby).stderr, 120)
    for option in ("--dry-run", "--wait", "--force"):
        assert "no promotion was started" in standby.run("mirror", "promote", "east", option).stderr
    assert "not fully copied: topic scratch" in standby.run("mirror", "failover", "east", "--dry-run").stderr
    follow_advice(standby, "created again")
    wait_copied(source, standby, "scratch")
    source.flotilla("user", "create", "--", "--yes", stdin="a long password\n")
    follow_advice(standby, "cannot log in here")


def test_an_open_transaction_fails_the_age_and_its_promotion_leaves_nothing_armed(source, standby):
    producer = Producer({"bootstrap.servers": source.bootstrap, "transactional.id": "hanging",
                         "transaction.timeout.ms": 600_000})
    producer.init_transactions(120)
    producer.begin_transaction()
    producer.produce("scratch", "undecided")
    assert producer.flush(120) == 0
    for expected in ({"state": "mirroring"}, {"is_held": True}):
        done = standby.run("mirror", "promote", "east", "--wait", "--timeout", "8s")
        assert expected.items() <= topic_status(standby, "east", "orders").items(), done.stderr
        assert (done.returncode, "was cancelled" in done.stderr) == (3, True), done.stderr
        standby.flotilla("mirror", "promote", "east", "--hold")
    standby.flotilla("mirror", "promote", "east", "--cancel")
    eventually("the age is exceeded", lambda: "open transaction" in check(standby, "--max-age", "15s").stderr, 120)
    assert standby.ask("mirror", "failover", "east", "--dry-run")["records_age_ms"] > 15_000
    standby.flotilla("mirror", "update", "east", "--exclude-topic", "scratch")
    eventually("the check passes", lambda: check(standby, "--max-age", "15s").returncode == 0, 120)


def test_dry_runs_and_a_promotion_without_the_source_change_nothing(source, standby):
    for words in ("promote", "promote --hold", "promote --group g", "failover", "resume", "delete --delete-topics",
                  "update --exclude-topic orders"):
        assert standby.ask("mirror", *words.split(), "east", "--dry-run")["is_dry_run"]
    for words in ("delete", "resume --recopy", "update --exclude-topic ord*"):
        assert standby.run("mirror", *words.split(), "east", "--dry-run").returncode != 0
    source["broker1"].kill()
    eventually("the loss is noticed", lambda: standby.ask("mirror", "status", "east")["reason"], 120)
    assert "flotilla mirror failover east" in standby.run("mirror", "promote", "east").stderr
    wait_topic(standby, "east", "orders", state="mirroring")
    assert re.search(r"records \d+ s old.*offsets \d+ s old", standby.run("mirror", "failover", "east").stderr)


def test_schemas_that_nobody_has_excluded_fail_the_check_and_stop_a_return(source, standby, tmp_path):
    def register(cluster):
        (tmp_path / "orders-value.avsc").write_text('"string"')
        cluster.flotilla("schema", "register", tmp_path / "orders-value.avsc")

    register(source)
    eventually("the check names the subject", lambda: "orders-value" in check(standby).stderr, 120)
    assert "orders-value" in standby.run("mirror", "verify", "east", "--catch-up", "1s").stdout
    standby.flotilla("mirror", "update", "east", "--no-source-registry")
    eventually("the check passes", lambda: check(standby).returncode == 0, 120)

    standby.flotilla("mirror", "update", "east", "--exclude-topic", "")
    standby.flotilla("mirror", "failover", "east")
    register(standby)
    done = standby.run("mirror", "return", "east", "--to", source.controller_addresses, "--dry-run")
    assert done.returncode == 1 and "--source-registry" in done.stdout


def test_a_subject_named_after_a_type_comes_along_or_is_excluded_by_name(tmp_path):
    east, west = (with_registry(TestCluster(tmp_path / name, 1, 1, SMALL)) for name in ("east", "west"))
    with east, west:
        fill(east, "orders")
        registry_of(east).register("shop.Order", record("Order"))
        registry_of(east).register("logs-value", record("Line"))
        west.flotilla("mirror", "create", "east", east.bootstrap, "--topic", "orders")
        eventually("the check names the subject", lambda: "shop.Order" in check(west).stderr, 120)
        assert "--exclude-topic" in check(west).stderr
        west.flotilla("mirror", "update", "east", "--exclude-topic", "shop.Order")
        eventually("the check passes", lambda: check(west).returncode == 0, 120)

        west.flotilla("mirror", "update", "east", "--exclude-topic", "", "--source-registry", registry_of(east).url)
        path = "/subjects/shop.Order/versions/1"
        eventually("the schema is copied", lambda: west.run("schema", "show", "shop.Order").returncode == 0, 120)
        assert registry_of(west).get(path) == registry_of(east).get(path)


def test_a_failover_by_name_says_that_the_groups_still_wait_for_the_source(start_cluster, source):
    target = start_cluster(settings=SMALL)
    start_migration(target, "east", source)
    done = target.run("mirror", "failover", "east", "orders", "scratch")
    assert done.returncode == 0 and "flotilla mirror failover east`" in done.stderr
