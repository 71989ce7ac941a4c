"""A standby's copies of topics that the primary has deleted."""

from pathlib import Path

import pytest
from cluster import ACCEPTS_ACLS, TestCluster, eventually
from servers.mirrors import PATIENCE, SMALL, fill, records, wait_copied
from servers.secure_cluster import SecureCluster

pytestmark = [pytest.mark.full, pytest.mark.independent]


def topics(cluster: TestCluster) -> list[str]:
    return [line.split()[0] for line in cluster.flotilla("topic", "list").splitlines()[1:] if line.strip()]


def test_a_recreated_topic_is_copied_and_its_old_records_are_only_for_administrators(tmp_path: Path) -> None:
    with TestCluster(tmp_path / "east", 1, 1, [*SMALL, ACCEPTS_ACLS]) as east, \
            SecureCluster(tmp_path / "west", settings=[*SMALL, "authorization=enforce"]) as west:
        fill(east, "orders")
        fill(east, "salaries")
        east.flotilla("acl", "add", "ann", "--operation", "read", "--topic", "salaries")
        east.flotilla("acl", "add", "bob", "--operation", "read", "--topic", "_", "--prefixed")
        west.flotilla("mirror", "create", "east", east.bootstrap, "--standby", "--wait", *PATIENCE)
        old = records(east, "salaries")

        east.flotilla("topic", "delete", "salaries", "--wait")
        fill(east, "salaries", 3)
        east.flotilla("group", "reset", "billing", "orders", "--to", 7)
        eventually("the new topic is copied", lambda: records(west, "salaries") == records(east, "salaries"), 120)
        west.flotilla("mirror", "verify", "east", *PATIENCE)
        (kept,) = (name for name in topics(west) if name.startswith("__deleted."))
        assert kept.endswith(".salaries") and records(west, kept) == old
        for user in ("ann", "bob"):
            denied = west.run("consume", kept, "--certs", west.issue_user(user))
            assert denied.returncode != 0 and denied.stdout == ""
        west.flotilla("topic", "undelete", "old-salaries", "--from", kept)
        eventually("the copy has its new name", lambda: records(west, "old-salaries") == old, 120)


def test_a_deleted_topic_stays_on_the_standby_through_a_return(tmp_path: Path) -> None:
    with TestCluster(tmp_path / "east", 1, 1, SMALL) as east, TestCluster(tmp_path / "west", 1, 1, SMALL) as west:
        fill(east, "orders")
        fill(east, "former")
        west.flotilla("mirror", "create", "east", east.bootstrap, "--standby", "--wait", *PATIENCE)
        east.flotilla("topic", "delete", "former", "--wait")
        west.flotilla("mirror", "promote", "east", "--wait", *PATIENCE, seconds=120)
        west.flotilla("mirror", "return", "east", "--to", east.controller_addresses,
                      "--tails", tmp_path / "tails", "--yes", *PATIENCE, seconds=300)
        assert "former" not in topics(east) + topics(west)
        assert [len(records(west, name)) for name in topics(west) if name.endswith(".former")] == [10]
        fill(east, "former", 3)
        wait_copied(east, west, "former")
        eventually("the check passes", lambda: west.flotilla("mirror", "status", "east", "--check"), 120, pause=1)
