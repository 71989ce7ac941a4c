"""flotilla mirror return between secure clusters that have both changed their users."""

from pathlib import Path

import pytest
from cluster import TestCluster
from servers.mirrors import PATIENCE, SMALL, fill
from servers.secure_cluster import SecureCluster

pytestmark = pytest.mark.full

FIRST, OF_EAST, OF_WEST = "the first password", "the primary's password", "the standby's password"


def login(cluster: SecureCluster, user: str, password: str) -> Path:
    settings = cluster.rdkafka(**cluster.sasl(user, password))
    path = cluster.folder.parent / f"{cluster.folder.name}-{user}.properties"
    path.touch(0o600)
    path.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    return path


def working_passwords(cluster: SecureCluster, user: str) -> list[str]:
    return [password for password in (FIRST, OF_EAST, OF_WEST)
            if TestCluster.run(cluster, "topic", "list", "--command-config",
                               login(cluster, user, password)).returncode == 0]


def test_a_return_keeps_what_the_primary_revoked_before_the_standby_copied_it(tmp_path: Path,
                                                                              monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    grant = ("worker", "--operation", "read", "--topic", "orders")
    with SecureCluster(tmp_path / "east", settings=SMALL) as east, \
            SecureCluster(tmp_path / "west", settings=SMALL) as west:
        fill(east, "orders")
        for user in ("mirror", "billing", "leaver", "worker"):
            east.flotilla("user", "create", user, stdin=f"{FIRST}\n")
        revoked_key = east.ask("user", "key", "create", "worker")["access_key_id"]
        east.flotilla("acl", "add", *grant)
        east.flotilla("acl", "add", "mirror", "--operation", "all", "--topic", "*", "--group", "*", "--cluster")
        west.flotilla("mirror", "create", "east", "--source-config", login(east, "mirror", FIRST), "--standby",
                      "--wait", *PATIENCE)
        west.flotilla("mirror", "failover", "east")

        east.flotilla("user", "password", "billing", stdin=f"{OF_EAST}\n")
        east.flotilla("user", "delete", "leaver")
        east.flotilla("user", "key", "delete", revoked_key)
        east.flotilla("acl", "delete", *grant)
        for user in ("billing", "leaver", "worker"):
            west.flotilla("user", "password", user, stdin=f"{OF_WEST}\n")
        new_key = west.ask("user", "key", "create", "billing")["access_key_id"]
        east.flotilla("profile", "create", "home", "--controllers", east.controller_addresses, "--certs", east.admin)
        plan = str(west.ask("mirror", "return", "east", "--to", "home", "--tails", tmp_path / "tails", "--yes",
                            "--source-config", login(west, "mirror", FIRST), *PATIENCE, seconds=400)["findings"])

        for words in ("both clusters have set its password", "the primary has deleted it", "the primary has revoked it",
                      f"{revoked_key} does not return"):
            assert words in plan
        assert "key create" not in plan
        for cluster in (east, west):
            assert {user: working_passwords(cluster, user) for user in ("billing", "leaver", "worker")} == {
                "billing": [OF_EAST], "leaver": [], "worker": [OF_WEST]}
            keys = cluster.flotilla("user", "key", "list")
            assert (revoked_key in keys, new_key in keys) == (False, True)
            assert "User:worker" not in cluster.flotilla("acl", "list")
