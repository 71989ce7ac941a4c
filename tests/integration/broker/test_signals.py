"""How the servers react to signals."""

import signal

import pytest


@pytest.mark.parametrize("name", ["controller1", "broker1"])
def test_sighup_reloads_and_the_process_keeps_running(shared_cluster, name):
    shared_cluster[name].signal(signal.SIGHUP)
    shared_cluster.wait_line(name, "configuration reloaded", 60)
    assert shared_cluster[name].state() == "running"
