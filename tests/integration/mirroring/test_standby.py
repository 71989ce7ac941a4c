"""What the commands say about groups that use the wrong cluster."""

import re
from collections.abc import Callable
from contextlib import closing

import pytest
from cluster import TestCluster, eventually
from confluent_kafka import Consumer, KafkaException, TopicPartition
from servers.mirrors import PATIENCE, SMALL, GroupMember, fill, start_migration


@pytest.mark.full
def test_a_drill_fails_the_check_until_the_group_is_copied_again(start_cluster: Callable[..., TestCluster]) -> None:
    source, standby = start_cluster(settings=SMALL), start_cluster(settings=SMALL)
    fill(source, "orders", 100)
    source.flotilla("group", "reset", "billing", "orders", "--to", 10)
    start_migration(standby, "east", source)
    standby.flotilla("consume", "orders", "--group", "billing", "--count", 1)
    source.flotilla("group", "reset", "billing", "orders", "--to", 90)
    eventually("the check names the remedy",
               lambda: "mirror resume --group" in standby.run("mirror", "status", "east", "--check").stderr, 120)
    assert "no group that matches" in standby.run("mirror", "resume", "east", "--group", "biling").stderr

    standby.flotilla("mirror", "resume", "east", "--group", "billing", *PATIENCE)
    status = standby.flotilla("mirror", "status", "east", "--check")
    assert re.search(r"would bring back records \d+ s old.*, offsets \d+ s old, metadata \d+ s old", status)
    series = 'mirror_failover_age_seconds{mirror="east",part="offsets"}'
    eventually("the metrics show the age of the offsets", lambda: series in standby.metrics("controller1"))
    standby.flotilla("mirror", "failover", "east")
    assert len(standby.flotilla("consume", "orders", "--group", "billing").splitlines()) == 10


@pytest.mark.full
def test_a_forgotten_consumer_fails_the_check_but_not_the_migration(start_cluster: Callable[..., TestCluster]) -> None:
    source, target = start_cluster(settings=SMALL), start_cluster(settings=SMALL)
    fill(source, "orders")
    with GroupMember(source.bootstrap, "billing", "orders", []) as consumer:
        eventually("the consumer runs", lambda: consumer.count > 0, 120)
        target.flotilla("migrate", source.bootstrap, "--yes", *PATIENCE)
        eventually("the check names the group",
                   lambda: "group billing" in target.run("mirror", "status", "migration", "--check").stderr, 120)
    eventually("the check passes", lambda: target.run("mirror", "status", "migration", "--check").returncode == 0, 120)


@pytest.mark.full
@pytest.mark.parametrize("command", ["failover east", "delete east --keep-topics"])
def test_the_end_of_the_copying_warns_of_a_drill(start_cluster: Callable[..., TestCluster], command: str) -> None:
    source, standby = start_cluster(settings=SMALL), start_cluster(settings=SMALL)
    fill(source, "orders", 100)
    for group in ("billing", "shipping"):
        source.flotilla("group", "reset", group, "orders", "--to", 10)
    start_migration(standby, "east", source)
    standby.flotilla("consume", "orders", "--group", "billing")
    source.flotilla("group", "reset", "billing", "orders", "--to", 20)
    eventually("it is found", lambda: "billing" in standby.run("mirror", "status", "east", "--check").stderr, 120)
    source["broker1"].kill()
    done = standby.run("mirror", *command.split())
    assert (done.returncode, re.findall(r"group (\w+) .*group_diverged", done.stderr)) == (0, ["billing"]), done.stderr
    assert "shipping" not in done.stderr


@pytest.mark.full
@pytest.mark.parametrize("is_standby", [True, False])
def test_a_promotion_undoes_or_names_a_drill(start_cluster: Callable[..., TestCluster], is_standby: bool) -> None:
    source, copy = start_cluster(settings=SMALL), start_cluster(settings=SMALL)
    fill(source, "orders", 100)
    source.flotilla("group", "reset", "nightly", "orders", "--to", 10)
    if is_standby:
        copy.flotilla("mirror", "create", "east", source.bootstrap, "--wait", *PATIENCE)
    else:
        start_migration(copy, "east", source)
    assert len(copy.flotilla("consume", "orders", "--group", "nightly").splitlines()) == 90
    copy.flotilla("mirror", "verify", "east", *PATIENCE)
    done = copy.run("mirror", "promote", "east", "--wait", *PATIENCE)
    assert (done.returncode, "group nightly" in done.stderr) == (0, not is_standby), done.stderr
    assert len(copy.flotilla("consume", "orders", "--group", "nightly").splitlines()) == (90 if is_standby else 0)
    assert ("was switched to" in source.run("produce", "orders", stdin="late\n").stderr) == is_standby


@pytest.mark.full
def test_a_failover_ends_assigned_and_unknown_drills(start_cluster: Callable[..., TestCluster]) -> None:
    source, standby = start_cluster(settings=SMALL), start_cluster(settings=SMALL)
    fill(source, "orders", 100)
    source.flotilla("group", "reset", "billing", "orders", "--to", 10)
    standby.flotilla("mirror", "create", "east", source.bootstrap, "--standby", "--wait", *PATIENCE)
    standby.flotilla("consume", "orders", "--group", "unknown")
    eventually("the failover names the group",
               lambda: "group unknown has no offsets" in standby.run("mirror", "failover", "east", "-n").stderr, 120)
    standby.flotilla("mirror", "verify", "east", *PATIENCE)
    standby.flotilla("mirror", "status", "east", "--check")
    with closing(Consumer({"bootstrap.servers": standby.bootstrap, "group.id": "billing"})) as trial:
        trial.assign([TopicPartition("orders", 0)])
        assert len(trial.consume(90, 120)) == 90
        standby.flotilla("mirror", "failover", "east")
        with pytest.raises(KafkaException, match="UNKNOWN_MEMBER_ID"):
            trial.commit(offsets=[TopicPartition("orders", 0, 100)], asynchronous=False)
    for group, unread in (("billing", 90), ("unknown", 100)):
        assert len(standby.flotilla("consume", "orders", "--group", group).splitlines()) == unread


@pytest.mark.full
def test_a_standby_says_that_the_switch_ends_a_running_drill(start_cluster: Callable[..., TestCluster]) -> None:
    source, standby = start_cluster(settings=SMALL), start_cluster(settings=SMALL)
    fill(source, "orders", 100)
    source.flotilla("group", "reset", "billing", "orders", "--to", 10)
    standby.flotilla("mirror", "create", "east", source.bootstrap, "--standby", "--wait", *PATIENCE)
    with GroupMember(standby.bootstrap, "billing", "orders", []):
        eventually("the failover names the group",
                   lambda: "group billing runs here" in standby.run("mirror", "failover", "east", "-n").stderr, 120)
        assert "skip" not in standby.run("mirror", "failover", "east", "-n").stderr


@pytest.mark.full
def test_a_switch_names_a_staging_topic_that_the_source_has_deleted(start_cluster: Callable[..., TestCluster]) -> None:
    source, target = start_cluster(settings=SMALL), start_cluster(settings=SMALL)
    fill(source, "jobs")
    source.flotilla("topic", "create", "later", "--deliver-to", "jobs", "--wait")
    target.flotilla("migrate", source.bootstrap, "--name", "east", "--no-promote", *PATIENCE)  # a standby renames it
    source.flotilla("topic", "delete", "later", "--wait")
    for command in ("failover", "promote"):
        eventually(f"{command} warns",
                   lambda c=command: "topic delete later" in target.run("mirror", c, "east", "-n").stderr, 120)


@pytest.mark.full
def test_a_standby_explains_a_refused_trim_and_a_trial_share_group(start_cluster: Callable[..., TestCluster]) -> None:
    source, standby = start_cluster(settings=SMALL), start_cluster(settings=SMALL)
    fill(source, "jobs", 10, "--config", "flotilla.queue.retention=true")
    standby.flotilla("mirror", "create", "east", source.bootstrap, "--standby", "--wait", *PATIENCE)
    assert "a mirror's copy" in standby.run("topic", "trim", "jobs", "--to", 4).stderr
    standby.flotilla("consume", "jobs", "--share", "trial")
    eventually("the failover advises its deletion",
               lambda: "queue retention keeps" in standby.run("mirror", "failover", "east", "-n").stderr, 120)
