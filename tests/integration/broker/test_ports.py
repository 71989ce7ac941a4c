"""Clusters that start at the same time must get different ports."""

import subprocess
import sys

from cluster import ROOT, free_ports, release_ports


def test_a_reserved_port_range_is_not_given_to_another_process():
    ours = free_ports()
    # The child starts its search where this process started.
    child = "import os, cluster; os.getpid = os.getppid; print(cluster.free_ports())"
    theirs = int(subprocess.check_output([sys.executable, "-B", "-c", child], cwd=ROOT / "tests/lib"))
    release_ports(ours)
    assert theirs != ours
