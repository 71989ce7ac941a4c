"""A rolling upgrade of a cluster below the previous release's level stops before it changes anything."""

import subprocess

import pytest
import release_data
from cluster import TestCluster, build_bin, eventually
from hosts.chart import has_helm, render, run
from release import PREVIOUS_LEVEL, V0_1, V0_6, binaries

pytestmark = pytest.mark.full

ADVICE, PATIENCE_S = "stop every node before you start the new programs", 120


def check_config(node):
    _, *arguments = node.command()
    return subprocess.run([build_bin() / f"flotilla-{node.role}", *arguments, "--check-config"], text=True,
                          cwd=node.cluster.folder, env=node.environment(), capture_output=True, check=False)


def contents(node, release):
    """Leaves out the files that each start of the release writes too."""
    rewritten = ["identity", "hard-state", "peers", "reserve", "console-url"]
    rewritten += ["history"] if release.feature_level >= 6 else []
    return {path: path.read_bytes() for path in node.data.rglob("*") if path.is_file() and path.stem not in rewritten}


def check_changes(cluster):
    job = render(controller={"replicas": 1})["Job/my-log-check-changes"]
    *shell, script = job["spec"]["template"]["spec"]["containers"][0]["command"]
    services = {f"MY_LOG_{name}_SERVICE_HOST": "127.0.0.1" for name in ("CONTROLLER_1", "BROKER_1")}
    return run(*shell, script.replace("$$", "$"), FLOTILLA_CONTROLLERS=cluster.controller_addresses, **services)


@pytest.mark.parametrize("release", [V0_1, V0_6], ids=str)
def test_a_new_program_exits_and_the_old_one_starts_again_until_the_cluster_is_finalized(tmp_path, release):
    observed = release_data.manifest_of(release)["observed"]
    with release_data.restore(tmp_path / "cluster", release, binaries=binaries()) as cluster:
        cluster.wait_settled(PATIENCE_S)
        nodes = cluster["controller1"], cluster["broker1"]
        for node in nodes:
            done = check_config(node)
            assert done.returncode == 1 and f"level {release.feature_level}," in done.stderr and ADVICE in done.stderr

            node.stop()
            assert check_config(node).returncode == 0
            before = contents(node, release)
            cluster.change(binaries=build_bin())
            node.start()
            assert node.child.wait(PATIENCE_S) != 0 and ADVICE in node.log_tail(1)
            after = contents(node, release)
            assert [path for path in before | after if before.get(path, b"") != after.get(path, b"")] == []

            cluster.change(binaries=binaries())
            node.start()
            node.wait_ready(PATIENCE_S)
            cluster.wait_settled(PATIENCE_S)
        assert release_data.observe(cluster, release) == observed

        cluster.change(binaries=build_bin())
        if has_helm():
            done = check_changes(cluster)
            assert done.returncode == 1 and f"feature level {release.feature_level}" in done.stderr
        status = eventually("finalized", lambda: cluster.ask("cluster", "upgrade", "--finalize"), PATIENCE_S)
        assert status["feature_level"] == PREVIOUS_LEVEL
        assert not has_helm() or check_changes(cluster).returncode == 0
        for node in nodes:
            eventually(f"{node.name} passes", lambda node=node: check_config(node).returncode == 0, PATIENCE_S)
            node.stop()
            node.start()
            node.wait_ready(PATIENCE_S)


def test_an_empty_new_controller_joins_an_old_cluster_only_once_that_is_finalized(tmp_path):
    cluster = TestCluster(tmp_path / "cluster", controllers=3, brokers=3, binaries=binaries())
    subprocess.run(["tar", "-xJf", V0_1.fixtures / "data.tar.xz", "-C", cluster.folder], check=True)
    old, new = [cluster[name] for name in ("controller1", "broker1", "broker2", "broker3")], cluster["controller2"]
    try:
        for node in old:
            node.start()
        for node in old:
            node.wait_ready(PATIENCE_S)
        cluster.change(binaries=build_bin())
        new.start()
        cluster.change(binaries=binaries())
        add = ("controller", "add", f"2@{new.address('control')}")
        eventually("added", lambda: cluster.run(*add).returncode == 0)
        eventually("the reason", lambda: "feature level is too low" in new.not_ready(), PATIENCE_S)
        cluster.flotilla("topic", "create", "with-a-quorum", "--wait")
        cluster.flotilla("controller", "remove", 2, "--yes")
        eventually("finalized", lambda: cluster.ask("cluster", "upgrade", "--finalize"), PATIENCE_S)
        eventually("added again", lambda: cluster.run(*add).returncode == 0)
        new.wait_ready(PATIENCE_S)
    finally:
        cluster.down(seconds=5)
