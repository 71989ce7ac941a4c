"""`flotilla user key`, and what backups, restores and mirrors do with the keys. See also test_signatures.py."""

import gzip
import os
import subprocess

import pytest
from cluster import build_bin, eventually
from servers.buckets import FakeStore
from servers.mirrors import PATIENCE, SMALL, fill
from test_backup import run_controller
from test_cluster_restore import TIERED, await_backup, key_file, start
from test_manual import lose_disks


def create_user(cluster, user):
    cluster.flotilla("user", "create", user, "--if-not-exists", stdin="a long password\n")


def create_key(cluster, user):
    create_user(cluster, user)
    key = cluster.ask("user", "key", "create", user)
    return key["access_key_id"], key["secret_access_key"]


def key_ids(cluster, *user):
    return {row["access_key_id"] for row in cluster.ask("user", "key", "list", *user)}


def test_keys_are_created_listed_and_deleted_and_leave_no_secret_behind(start_cluster, tmp_path):
    audit = tmp_path / "audit.log"
    cluster = start_cluster(settings=[f"controllers:audit_file={audit}", "log_level=debug"])
    (first, secret), (second, other_secret) = create_key(cluster, "ann"), create_key(cluster, "bob")
    assert (key_ids(cluster), key_ids(cluster, "bob")) == ({first, second}, {second})
    shown = ""
    for words, stdin, status, message in (
        (("create", "eve"), "", 4, "does not exist"),
        (("list", "eve"), "", 4, "does not exist"),
        (("create", "ann", "--id", first), other_secret, 1, "does not belong to this id"),
        (("create", "ann", "--id", first), "", 2, "cannot read the key's secret"),
        (("create", "bob", "--id", first), secret, 1, "Another user"),
        (("create", "ann", "--id", first), f"{secret}\r\n", 0, first),
        (("delete", secret), "", 2, "begins with FK"),
        (("delete", first, "--dry-run"), "", 0, "of user ann"),
        (("delete", first), "", 0, "deleted"),
        (("delete", first), "", 4, "does not exist"),
        (("delete", first, "--if-exists"), "", 0, "does not exist"),
        (("list",), "", 0, second),
    ):
        done = cluster.run("user", "key", *words, stdin=stdin)
        assert (done.returncode, message in done.stdout + done.stderr) == (status, True), done
        shown += done.stdout + done.stderr

    eventually("the changes are audited",
               lambda: all(f"{verb} access key {first}" in audit.read_text() for verb in ("create", "delete")))
    cluster.flotilla("debug", "bundle", tmp_path / "bundle.tar.gz")
    cluster.flotilla("cluster", "backup", tmp_path / "backup")
    files = [audit, tmp_path / "backup", *(node.log for node in cluster.nodes.values())]
    for content in (shown.encode(), gzip.decompress((tmp_path / "bundle.tar.gz").read_bytes()),
                    *(file.read_bytes() for file in files)):
        for hidden in (secret.encode(), other_secret.encode()):
            assert hidden not in content
            assert hidden.hex().encode() not in content


@pytest.mark.parametrize("source", ["current backup", "older backup", "brokers"])
def test_restored_controllers_take_the_keys_from_the_brokers(start_cluster, tmp_path, source):
    cluster = start_cluster()
    controller, broker = cluster["controller1"], cluster["broker1"]
    key_id, _ = create_key(cluster, "ann")
    cluster.flotilla("cluster", "backup", tmp_path / "backup")
    if source == "older backup":
        cluster.flotilla("user", "key", "delete", key_id)
        create_key(cluster, "bob")
    keys = cluster.ask("user", "key", "list")
    lose_disks(controller)
    done = run_controller(controller, *(("--restore-from-brokers", f"1@{broker.address('control')}")
                                        if source == "brokers" else ("--restore", tmp_path / "backup")))
    assert (done.returncode, "Warning" in done.stdout) == (0, False), done
    controller.start()
    controller.wait_ready()
    assert cluster.ask("user", "key", "list") == keys


@pytest.mark.full
def test_a_restore_that_reaches_no_broker_warns_of_the_missing_keys(start_cluster, tmp_path):
    cluster = start_cluster()
    create_key(cluster, "ann")
    cluster.flotilla("cluster", "backup", tmp_path / "backup")
    lose_disks(*cluster.nodes.values())
    done = run_controller(cluster["controller1"], "--restore", tmp_path / "backup", "--force")
    assert "Warning: the backup has no access keys" in done.stdout


@pytest.mark.full
@pytest.mark.parametrize("is_encrypted", [True, False])
def test_only_an_encrypted_backup_in_the_bucket_has_the_keys(tmp_path, is_encrypted):
    remote = {"backup_key_file": key_file(tmp_path / "key")} if is_encrypted else {}
    with FakeStore(tmp_path / "store") as store:
        with start(tmp_path / "lost", store, **remote) as lost:
            key_id, secret = create_key(lost, "ann")
            create_key(lost, "bob")
            lost.flotilla("topic", "create", "jobs", *TIERED, "--wait")
            await_backup(lost, store)
        assert not [name for name, content in store.objects.items() if secret.encode() in content]
        with start(tmp_path / "new", store, **remote) as new:
            own_id, _ = create_key(new, "bob")
            new.flotilla("cluster", "restore", "--yes")
            assert key_ids(new) == ({key_id, own_id} if is_encrypted else {own_id})


@pytest.mark.full
def test_a_key_that_only_one_side_of_a_mirror_has_fails_its_checks(start_cluster, tmp_path):
    def await_checks(remedy):
        def agrees():
            done = west.run("mirror", "status", "east", "--check")
            return done.returncode == 1 and remedy in done.stdout + done.stderr if remedy else done.returncode == 0

        eventually(f"the status advises '{remedy}'", agrees, 120, 1)
        done = west.run("mirror", "verify", "east")
        assert (done.returncode, "access key" in done.stdout) == (bool(remedy), bool(remedy)), done

    east, west = start_cluster(settings=SMALL), start_cluster(settings=SMALL)
    fill(east, "jobs")
    key_id, secret = create_key(east, "ann")
    create_user(west, "ann")
    west.flotilla("mirror", "create", "east", east.bootstrap, "--standby", "--wait", *PATIENCE)
    await_checks(f"user key create ann --id {key_id}")
    west.flotilla("user", "key", "create", "ann", "--id", key_id, stdin=secret)
    await_checks("")
    extra_id, _ = create_key(west, "ann")
    await_checks(f"user key delete {extra_id}")

    west.flotilla("mirror", "failover", "east")
    west.flotilla("user", "key", "delete", key_id)
    done = west.run("mirror", "return", "east", "--to", east.controller_addresses, "--tails", tmp_path, "--dry-run",
                    "--json")
    assert (done.returncode, f"has its access key {key_id}" in done.stdout) == (1, True), done


def test_no_secret_goes_to_a_controller_beyond_loopback_without_tls(tmp_path):
    """The controllers' addresses exist only in a network namespace of this test."""
    if subprocess.run(["unshare", "--net", "true"], check=False).returncode != 0:
        pytest.skip("a network namespace needs root")
    script = """
        ip link set lo up; ip address add 10.0.0.1/32 dev lo
        for at in 127.0.0.1:9093 10.0.0.1:9093; do
            flotilla-controller --set data=data-$at --set listen=$at --set controllers=1@$at --set insecure=true \\
                --set http=127.0.0.1:9094 2> log &
            export FLOTILLA_CONTROLLERS=$at
            echo a long password | flotilla user create ann --timeout 2m
            flotilla user key create ann && flotilla controller add 2@10.0.0.1:9095
            kill $!; wait
        done"""
    done = subprocess.run(["unshare", "--net", "bash", "-c", script], cwd=tmp_path, capture_output=True, text=True,
                          env={"PATH": f"{build_bin()}:{os.environ['PATH']}"}, check=False)
    assert done.stdout.count("AWS_SECRET_ACCESS_KEY=") == 1, done
    assert "to the new controller unencrypted" in done.stderr
    assert "is sent only over TLS or loopback" in done.stderr
