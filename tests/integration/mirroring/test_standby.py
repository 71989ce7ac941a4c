"""The steps of docs/operations/disaster-recovery.md that follow a drill and a return."""

import re
from collections.abc import Callable

import pytest
from cluster import TestCluster, eventually
from servers.mirrors import PATIENCE, SMALL, fill, wait_copied


@pytest.mark.full
def test_a_drill_fails_the_check_until_the_group_is_copied_again(start_cluster: Callable[..., TestCluster]) -> None:
    source, standby = start_cluster(settings=SMALL), start_cluster(settings=SMALL)
    fill(source, "orders", 100)
    source.flotilla("group", "reset", "billing", "orders", "--to", 10)
    standby.flotilla("mirror", "create", "east", source.bootstrap, "--wait", *PATIENCE)
    standby.flotilla("consume", "orders", "--group", "billing", "--count", 1)
    source.flotilla("group", "reset", "billing", "orders", "--to", 90)
    eventually("the check names the remedy",
               lambda: "mirror resume --group" in standby.run("mirror", "status", "east", "--check").stderr, 120)
    assert "no group that matches" in standby.run("mirror", "resume", "east", "--group", "biling").stderr

    standby.flotilla("mirror", "resume", "east", "--group", "billing", *PATIENCE)
    status = standby.flotilla("mirror", "status", "east", "--check")
    assert re.search(r"would bring back records \d+ s old.*, offsets \d+ s old, metadata \d+ s old", status)
    assert 'mirror_failover_age_seconds{mirror="east",part="offsets"}' in standby.metrics("controller1")
    standby.flotilla("mirror", "failover", "east")
    assert len(standby.flotilla("consume", "orders", "--group", "billing").splitlines()) == 10


@pytest.mark.full
def test_the_documented_return_ends_with_a_standby(start_cluster: Callable[..., TestCluster]) -> None:
    east, west = start_cluster(settings=SMALL), start_cluster(settings=SMALL)
    fill(east, "orders")
    west.flotilla("mirror", "create", "east", east.bootstrap, "--wait", *PATIENCE)
    west.flotilla("mirror", "failover", "east")
    west.flotilla("produce", "orders", stdin="west\n")
    east.flotilla("mirror", "create", "west", west.bootstrap, "--reverse", "--wait", *PATIENCE)
    east.flotilla("mirror", "promote", "west", "--wait", *PATIENCE)
    west.flotilla("mirror", "delete", "east")
    west.flotilla("mirror", "create", "east", east.bootstrap, "--reverse", "--wait", *PATIENCE)
    east.flotilla("mirror", "delete", "west")
    east.flotilla("produce", "orders", stdin="east\n")
    wait_copied(east, west, "orders")
    west.flotilla("mirror", "status", "east", "--check")
