"""The command is upgraded before the servers, so it must work with the previous release's."""

import subprocess

import pytest
from cluster import build_bin
from release import V0_7, binaries
from servers.sqs_cluster import SqsCluster

pytestmark = pytest.mark.full


def test_a_queue_gets_its_new_dead_letter_queue(tmp_path):
    with SqsCluster(tmp_path / "cluster", 1, 1, binaries=binaries(V0_7)) as cluster:
        subprocess.run([f"{build_bin()}/flotilla", "queue", "create", "jobs", "--dead-letters", "failed",
                        "--controllers", cluster.controller_addresses], env={}, check=True)
        assert cluster.ask("queue", "config", "jobs")["dead_letter_queue"] == "failed"
