"""Commands whose reader has left, or that cannot see every group."""

import os
import signal
import subprocess

from cluster import eventually
from wire import Connection


def exit_status_without_reader(cluster, *words):
    reading, writing = os.pipe()
    os.close(reading)
    with open(writing, "wb") as closed:
        done = subprocess.run([cluster.binary("flotilla"), *words, "--controllers", cluster.controller_addresses],
                              stdout=closed, stderr=subprocess.PIPE, text=True, timeout=120, check=False)
    assert "standard output" not in done.stderr
    return done.returncode


def test_wait_reports_the_change_although_its_reader_has_left(shared_cluster):
    assert exit_status_without_reader(shared_cluster, "topic", "create", "piped", "--wait") == 0
    assert exit_status_without_reader(shared_cluster, "topic", "grow", "piped", "9", "--wait") == 0
    assert len(shared_cluster.topic("piped")["partitions"]) == 9
    assert exit_status_without_reader(shared_cluster, "topic", "delete", "piped", "--wait") == 0
    assert exit_status_without_reader(shared_cluster, "broker", "list") == 1


def test_a_deletion_stops_waiting_once_the_topic_is_created_again(start_cluster):
    cluster = start_cluster(controllers=1, brokers=2)
    cluster.flotilla("topic", "create", "again", "--place", 2, "--wait")
    cluster.nodes["broker2"].stop()
    command = [cluster.binary("flotilla"), "topic", "delete", "again", "--yes", "--wait", "--timeout", "1m",
               "--controllers", cluster.controller_addresses]
    with subprocess.Popen(command) as deletion:
        eventually("the deletion has begun",
                   lambda: "delet" in cluster.run("topic", "create", "again", "--place", 1, "--timeout", "2s").stderr)
        assert deletion.poll() is None
        deletion.send_signal(signal.SIGSTOP)
        try:
            cluster.nodes["broker2"].start()
            eventually("the name is free", lambda: not cluster.run("topic", "create", "again", "--place", 1).returncode)
        finally:
            deletion.send_signal(signal.SIGCONT)
    assert deletion.returncode == 0


def test_grow_warns_if_a_coordinator_partition_has_no_leader(start_cluster):
    cluster = start_cluster(controllers=1, brokers=3, settings=["controller:broker.session.timeout.ms=2000"])
    cluster.flotilla("topic", "create", "input", "--place", 1, "--wait")
    cluster.flotilla("produce", "input", stdin="record\n")
    cluster.flotilla("consume", "input", "--group", "readers")
    grow = ("topic", "grow", "input", 2, "--dry-run")
    # The consumer needed only one coordinator partition, so the others may still be starting.
    eventually("grow can check every group", lambda: "could not check" not in cluster.run(*grow).stderr)

    def listed_brokers():
        with Connection(cluster["broker1"].address("kafka")) as connection:
            return len(connection.ask("Metadata", 12, topics=[])["brokers"])

    cluster["broker2"].kill()
    cluster["broker3"].kill()
    eventually("the dead brokers are offline", lambda: listed_brokers() == 1)
    eventually("grow warns", lambda: "could not check whether a streams group" in cluster.run(*grow).stderr)
