"""Commands that write a file must not destroy what is there, and must write through symbolic links."""

import os
import subprocess
import tarfile

from cluster import build_bin


def flotilla(*words, **more):
    return subprocess.run([build_bin() / "flotilla", *words], capture_output=True, check=False, **more)


def test_a_backup_replaces_only_an_earlier_backup_of_the_same_cluster(shared_cluster, start_cluster, tmp_path):
    backup = tmp_path / "backup"
    backup.touch()
    shared_cluster.flotilla("cluster", "backup", backup)
    first = backup.read_bytes()
    shared_cluster.flotilla("topic", "create", "later")
    shared_cluster.flotilla("cluster", "backup", backup)
    good = backup.read_bytes()
    assert good != first

    other = start_cluster(1, 0)
    done = other.run("cluster", "backup", backup)
    assert (done.returncode, "it is a backup of cluster" in done.stderr, backup.read_bytes()) == (1, True, good)
    other.flotilla("cluster", "backup", backup, "--force")
    assert backup.read_bytes() != good


def test_a_backup_replaces_a_truncated_one_but_no_other_file(shared_cluster, tmp_path):
    backup, notes = tmp_path / "backup", tmp_path / "notes"
    shared_cluster.flotilla("cluster", "backup", backup)
    os.truncate(backup, 100)
    shared_cluster.flotilla("cluster", "backup", backup)
    assert backup.stat().st_size > 100
    notes.write_text("not to be lost")
    assert "it is not a backup" in shared_cluster.run("cluster", "backup", notes).stderr
    assert notes.read_text() == "not to be lost"


def test_a_backup_is_written_where_a_chain_of_links_points(shared_cluster, tmp_path):
    (tmp_path / "disk").mkdir()
    (tmp_path / "first").symlink_to(tmp_path / "disk/second")
    (tmp_path / "disk/second").symlink_to("backup")
    (tmp_path / "loop").symlink_to("loop")
    for _target_is_missing_and_then_exists in range(2):
        shared_cluster.flotilla("cluster", "backup", tmp_path / "first")
        assert (tmp_path / "first").is_symlink()
        assert (tmp_path / "disk/backup").stat().st_size > 0
    assert "symbolic links" in shared_cluster.run("cluster", "backup", tmp_path / "loop").stderr


def test_a_dash_sends_a_backup_or_a_bundle_to_standard_output(shared_cluster, tmp_path):
    at = ("--controllers", shared_cluster.controller_addresses)
    piped = flotilla("cluster", "backup", "-", *at, cwd=tmp_path).stdout
    bundle = flotilla("debug", "bundle", "-", *at, cwd=tmp_path).stdout
    assert not list(tmp_path.iterdir())
    shared_cluster.flotilla("cluster", "backup", tmp_path / "backup")
    written = (tmp_path / "backup").read_bytes()
    assert (piped[:8], len(piped)) == (written[:8], len(written))
    (tmp_path / "bundle").write_bytes(bundle)
    with tarfile.open(tmp_path / "bundle") as archive:
        assert any(name.endswith("status.txt") for name in archive.getnames())
    assert flotilla("cluster", "backup", "-", "-o", "json", *at).returncode == 2


def replace_with_link(path, target):
    path.rename(target)
    path.symlink_to(target)
    return target.read_bytes()


def test_profiles_are_saved_through_a_link(tmp_path):
    environment = {**os.environ, "XDG_CONFIG_HOME": str(tmp_path / "config")}
    assert flotilla("profile", "create", "one", "--controllers", "127.0.0.1:1", env=environment).returncode == 0
    (path,) = (found for found in (tmp_path / "config").rglob("*") if found.is_file())
    replace_with_link(path, tmp_path / "dotfile")
    assert flotilla("profile", "create", "two", "--controllers", "127.0.0.1:1", env=environment).returncode == 0
    assert (path.is_symlink(), '"two"' in (tmp_path / "dotfile").read_text()) == (True, True)


def test_a_renewed_certificate_and_key_are_written_through_links(tmp_path):
    certs = tmp_path / "certs"
    assert flotilla("cert", "init", certs, "--broker", "1=localhost").returncode == 0
    old = {name: replace_with_link(certs / "broker-1" / name, tmp_path / name) for name in ("cert.pem", "key.pem")}
    done = flotilla("cert", "issue", certs, "--broker", "1=localhost", "--renew")
    assert done.returncode == 0, done.stderr
    for name, content in old.items():
        assert (certs / "broker-1" / name).is_symlink()
        assert (tmp_path / name).read_bytes() != content
