"""--check-config finds the settings that would stop a start."""

import os
import subprocess

import pytest
from cluster import build_bin


def check(directory, role, *settings, launcher=()):
    options = [word for setting in settings for word in ("--set", setting)]
    return subprocess.run([*launcher, build_bin() / f"flotilla-{role}", *options, "--check-config"], cwd=directory,
                          env={}, capture_output=True, text=True, check=False)


@pytest.mark.parametrize("role", ["broker", "controller"])
@pytest.mark.parametrize(("setting", "message"), [
    ("audit_file=missing/audit.log", "missing/ was not found"), ("audit_file=pipe", "must be a regular file"),
    ("data=pipe/data", "is not a directory"), ("data=" + "long/" * 48, "data"),
    ("data=.", "no identity file"), ("data=dangling", "is not a directory"), ("audit_file=loop", "regular file"),
    ("audit_file=flotilla-data", "regular file"), ("audit_file=" + "x" * 256, "audit_file"),
])
def test_an_unusable_path_is_named(role, setting, message, tmp_path):
    os.mkfifo(tmp_path / "pipe")
    (tmp_path / "dangling").symlink_to("unmounted/data")
    (tmp_path / "loop").symlink_to("loop")
    done = check(tmp_path, role, setting)
    assert done.returncode != 0 and message in done.stderr


@pytest.mark.parametrize("path", ["new/audit.log", "./new//data/audit.log", "{}/new/audit.log", "/dev/null"])
def test_an_audit_file_that_a_start_can_open_passes_and_nothing_is_created(path, tmp_path):
    assert check(tmp_path, "broker", "data=new/data", f"audit_file={path.format(tmp_path)}").returncode == 0
    assert list(tmp_path.iterdir()) == []


def test_a_data_directory_passes_only_for_its_own_node_also_while_that_runs(shared_cluster, tmp_path):
    data = f"data={shared_cluster.nodes['broker1'].data}"
    assert check(tmp_path, "broker", data, "node_id=1").returncode == 0
    for done in (check(tmp_path, "broker", data, "node_id=2"), check(tmp_path, "controller", data)):
        assert done.returncode == 1 and "belongs to broker 1" in done.stderr


def test_an_address_of_another_machine_causes_a_warning(tmp_path):
    assert "cannot listen on 192.0.2.7" in check(tmp_path, "broker", "insecure=true", "http=192.0.2.7:9644").stderr


@pytest.mark.parametrize("option", ["data", "audit_file"])
def test_a_path_that_this_user_cannot_write_causes_a_warning(option, tmp_path):
    (tmp_path / "locked").mkdir(0o555)
    launcher = ["setpriv", "--bounding-set=-dac_override", "--inh-caps=-all"] if os.geteuid() == 0 else []
    done = check(tmp_path, "broker", f"{option}=locked/new", launcher=launcher)
    assert done.returncode == 0 and "cannot write to locked/new" in done.stderr
