"""flotilla-controller --restore in a secured cluster, and the cases in which it must stop."""

import pytest
from cluster import eventually
from servers.secure_cluster import SecureCluster
from test_backup import RECORDS, restore, run_controller
from test_manual import lose_disks


def test_a_backup_without_brokers_is_restored_only_with_force(start_cluster, tmp_path):
    cluster = start_cluster(1, 0)
    (controller,), backup = cluster.controllers(), tmp_path / "backup"
    cluster.flotilla("cluster", "backup", str(backup))
    lose_disks(controller)
    done = restore(controller, backup)
    assert (done.returncode, "the backup lists no broker" in done.stderr) == (1, True), done.stdout
    assert restore(controller, backup, "--force").returncode == 0


@pytest.mark.full
def test_a_running_controller_that_joined_after_the_backup_stops_the_restore(start_cluster, tmp_path):
    cluster = start_cluster(3, 1)
    (first, second, late), backup = cluster.controllers(), tmp_path / "backup"
    cluster.wait_settled()
    cluster.flotilla("controller", "remove", "3")
    eventually("controller 3 has left", lambda: len(cluster.ask("controller", "list")) == 2, 120)
    lose_disks(late)
    cluster.flotilla("cluster", "backup", str(backup))
    late.start()
    cluster.flotilla("controller", "add", f"3@{late.address('control')}", "--wait")
    cluster.flotilla("topic", "create", "later", "--wait")
    cluster.flotilla("produce", "later", stdin=RECORDS)  # so the broker knows of controller 3
    lose_disks(first, second)
    done = restore(first, backup, "--set", f"controllers=1@{first.address('control')}")
    assert (done.returncode, "controller 3 at" in done.stderr) == (1, True), done.stdout + done.stderr


@pytest.mark.full
@pytest.mark.parametrize("has_backup", [True, False])
def test_a_restore_over_tls_keeps_later_topics_users_and_acls(tmp_path, has_backup):
    with SecureCluster(tmp_path / "cluster") as cluster:
        (controller,), backup = cluster.controllers(), tmp_path / "backup"
        cluster.wait_settled()
        cluster.flotilla("user", "create", "gone", stdin="a long password\n")
        cluster.flotilla("cluster", "backup", str(backup))
        cluster.flotilla("user", "delete", "gone")
        cluster.flotilla("user", "create", "alice", stdin="a long password\n")
        cluster.flotilla("acl", "add", "alice", "--operation", "read", "--topic", "later")
        cluster.flotilla("topic", "create", "later", "--wait")
        cluster.flotilla("produce", "later", stdin=RECORDS)
        lose_disks(controller)

        broker = f"1@{cluster['broker1'].address('control')}"
        source = ("--restore", backup) if has_backup else ("--restore-from-brokers", broker)
        done = run_controller(controller, *source)
        assert (done.returncode, "1 of 1 brokers responded" in done.stdout) == (0, True), done.stderr
        controller.start()
        eventually("the broker reconnects", lambda: cluster.run("cluster", "status", "--check").returncode == 0, 120)
        users = cluster.flotilla("user", "list")
        assert ("alice" in users, "gone" in users) == (True, False)
        assert "User:alice" in cluster.flotilla("acl", "list")
        assert cluster.flotilla("consume", "later") == RECORDS
