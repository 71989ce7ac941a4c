"""--check-config finds the settings that would stop a start."""

import os
import subprocess

import pytest
from cluster import build_bin


def check(directory, role, *settings):
    options = [word for setting in settings for word in ("--set", setting)]
    return subprocess.run([build_bin() / f"flotilla-{role}", *options, "--check-config"], cwd=directory, env={},
                          capture_output=True, text=True, check=False)


@pytest.mark.parametrize("role", ["broker", "controller"])
@pytest.mark.parametrize(("setting", "message"), [
    ("audit_file=missing/audit.log", "missing/ was not found"), ("audit_file=pipe", "must be a regular file"),
    ("data=pipe/data", "is not a directory"), ("data=" + "long/" * 48, "data"),
])
def test_an_unusable_path_is_named(role, setting, message, tmp_path):
    os.mkfifo(tmp_path / "pipe")
    done = check(tmp_path, role, setting)
    assert done.returncode != 0 and message in done.stderr


def test_an_audit_file_in_a_new_data_directory_passes_and_nothing_is_created(tmp_path):
    assert check(tmp_path, "broker", "data=new/data", "audit_file=new/audit.log").returncode == 0
    assert list(tmp_path.iterdir()) == []


def test_a_data_directory_passes_only_for_its_own_node_also_while_that_runs(shared_cluster, tmp_path):
    data = f"data={shared_cluster.nodes['broker1'].data}"
    assert check(tmp_path, "broker", data, "node_id=1").returncode == 0
    for done in (check(tmp_path, "broker", data, "node_id=2"), check(tmp_path, "controller", data)):
        assert done.returncode == 1 and "belongs to broker 1" in done.stderr


def test_an_address_of_another_machine_causes_a_warning(tmp_path):
    assert "cannot listen on 192.0.2.7" in check(tmp_path, "broker", "insecure=true", "http=192.0.2.7:9644").stderr
