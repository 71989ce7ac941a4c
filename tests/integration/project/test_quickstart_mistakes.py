"""examples/quickstart and its helpers in unusual surroundings."""

import os
import socket
import subprocess
from pathlib import Path

import pytest
from cluster import HOST, ROOT, build_bin, free_ports, local_cluster

QUICKSTART = ROOT / "examples/quickstart"


def run(*words: object, cwd: Path = ROOT, status: int = 0, **variables: str) -> str:
    done = subprocess.run(list(map(str, words)), cwd=cwd, env=os.environ | variables, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    assert done.returncode == status, done.stdout
    assert "Traceback" not in done.stdout
    return done.stdout


def test_quickstart_uses_the_callers_paths_but_not_the_callers_cluster(tmp_path: Path) -> None:
    name = "a,b $x \N{SAILBOAT}\N{ROCKET}"
    variables = {"FLOTILLA_PROFILE": "production", "FLOTILLA_USER": "other", "XDG_CONFIG_HOME": str(tmp_path)}
    (tmp_path / "bin").symlink_to(build_bin())
    try:
        output = run(QUICKSTART, "--dir", name, "--binaries", "bin", "--port", free_ports(), cwd=tmp_path, **variables)
        (command,) = output.partition("Type this next:")[2].strip().splitlines()
        assert run("bash", "-ec", command, **variables).count("hello ") == 5
        assert "; quickstart-" not in output  # what topic create --wait reports about each partition
        run("bash", "-ec", output.partition("Stop all")[2].splitlines()[0], cwd=tmp_path)
        assert local_cluster.Cluster(tmp_path / name)["broker1"].state() == "stopped"
    finally:
        run(QUICKSTART, "--down", "--dir", name, cwd=tmp_path)


def test_command_after_a_secure_quickstart_ignores_the_current_profile(tmp_path: Path) -> None:
    variables = {"XDG_CONFIG_HOME": str(tmp_path)}
    run(build_bin() / "flotilla", "profile", "create", "other", "--use", "--controllers", f"{HOST}:1", **variables)
    try:
        output = run(QUICKSTART, "--secure", "--dir", tmp_path / "c", "--binaries", build_bin(), "--port", free_ports(),
                     **variables)
        records = run("bash", "-ec", output.partition("Type this next:")[2], **variables).splitlines()
        assert [record.split()[0] for record in records] == ["hello"] * 5
    finally:
        run(QUICKSTART, "--down", "--dir", tmp_path / "c")


@pytest.mark.parametrize("exists", [False, True])
def test_taken_port_starts_no_node_and_creates_no_cluster(tmp_path: Path, exists: bool) -> None:
    port = free_ports()
    if exists:
        local_cluster.Cluster.make(tmp_path, port=port, binaries=build_bin())
    try:
        with socket.create_server((HOST, port + 102)):
            output = run(QUICKSTART, "--dir", tmp_path, "--binaries", build_bin(), "--port", port, status=1)
        assert f"broker2 cannot listen on {HOST}:{port + 102}" in output
        assert "See the logs" not in output
        assert [path.name for path in tmp_path.iterdir()] == ["cluster.json"] * exists
    finally:
        run(QUICKSTART, "--down", "--dir", tmp_path)


def test_mistakes_are_named(tmp_path: Path) -> None:
    assert "--binaries DIR" in run("./quickstart", "--help", cwd=QUICKSTART.parent)
    assert "unknown option --prot" in run(QUICKSTART, "--prot", status=1)
    (tmp_path / "cluster.json").touch()
    assert "cluster.json is not valid" in run(QUICKSTART, "--down", "--dir", tmp_path, status=1)
    assert "Not a directory" in run(QUICKSTART, "--dir", tmp_path / "cluster.json/x", "--binaries", build_bin(),
                                    "--port", free_ports(), status=1)


def test_package_on_hold_counts_as_installed(tmp_path: Path) -> None:
    for name, script in {"dpkg-query": "echo 'hi  jq'", "apt-get": "exit 100", "sudo": "exit 1"}.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)
    assert run("tests/lib/deps", "--only", "jq", PATH=f"{tmp_path}:{os.environ['PATH']}") == ""


@pytest.mark.parametrize(("offered", "reason"), [("0.15.0-1", "no suite"), ("0.22.1-1", "could not be installed")])
def test_unavailable_libraft_is_explained(tmp_path: Path, offered: str, reason: str) -> None:
    """The second case is a backports suite that was withdrawn after apt had read its lists."""
    scripts = {"dpkg-query": "shift 3; for name; do [ $name = libraft-dev ] || echo ii $name; done",
               "apt-cache": f"echo 'libraft-dev | {offered} | suite'", "apt-get": "exit 100", "sudo": 'exec "$@"'}
    for name, script in scripts.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)
    output = run("tests/lib/deps", status=1, PATH=f"{tmp_path}:{os.environ['PATH']}")
    assert reason in output and "Debian trixie" in output
    assert ("withdrawn" in output) == ("bookworm" in Path("/etc/os-release").read_text())
