"""Staging topics of version 0.2.0 have no owner and keep delivering. The rule for producers needs feature level 3."""

import level_2_data
import release_data
from cluster import eventually
from release import V0_2


def test_acl_paths_names_the_producers_that_finalizing_will_refuse(tmp_path):
    with release_data.restore(tmp_path / "cluster", V0_2) as cluster:
        password_file = tmp_path / "password"
        password_file.touch(0o600)
        password_file.write_text(level_2_data.PASSWORD)
        as_alice = ("-b", level_2_data.sasl_address(cluster, 1), "--user", "alice", "--password-file", password_file)

        def stages(value):
            return cluster.run("produce", "mail.later", *as_alice, stdin=f"{value}\n").returncode == 0

        def delivery():
            (path,) = [path for path in cluster.ask("acl", "paths") if path["kind"] == "delivery"]
            return path["owner"], path["refused_producers"]

        deny = ("alice", "--deny", "--operation", "write", "--topic", "mail")
        cluster.wait_settled()
        cluster.flotilla("acl", "add", "alice", "--producer", "--topic", "mail.later")
        cluster.flotilla("acl", "add", *deny)
        cluster.flotilla("topic", "config", "mail.later", "--set", "flotilla.deliver.to=mail")
        assert delivery() == (None, ["User:alice"])
        assert stages("before")

        eventually("the upgrade is finalized", lambda: cluster.ask("cluster", "upgrade", "--finalize"), 90)
        eventually("the Deny holds", lambda: not stages("while finalizing"))
        cluster.flotilla("acl", "delete", *deny, "--yes")
        assert delivery() == (None, [])
        eventually("a message is staged", lambda: stages("after"))
        eventually("both arrive", lambda: {"before", "after"} <= set(cluster.flotilla("consume", "mail").split()), 60)
