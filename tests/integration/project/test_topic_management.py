"""examples/topic_management, and the log lines with which Raft groups start and stop.

Each line must be in the right process's log, in order, once per partition and replica, and with the ids that
`topic describe` and the directories on disk have."""

import contextlib
import subprocess

import group_lines
from cluster import ClusterError, eventually


def log_lengths(cluster):
    return {name: len(list(cluster.log_lines(name))) for name in cluster.nodes}


def logs_between(cluster, first, end=None):
    end = end or log_lengths(cluster)
    return {name: [(time, text) for time, level, text in list(cluster.log_lines(name))[first[name]:end[name]] if level]
            for name in cluster.nodes}


def run_example(cluster, *words):
    command = [cluster.binary("topic_management"), "--controllers", cluster.controller_addresses, *words]
    return subprocess.check_output(command, text=True, timeout=60)


def directories_of(topic, broker):
    return {f"{topic['topic_id']}-{partition['partition']}-{replica['replica_id']}"
            for partition in topic["partitions"] for replica in partition["replicas"]
            if replica["broker"] == broker.number}


def test_the_example_creates_and_deletes_a_topic_and_each_step_is_logged_once(start_cluster):
    cluster = start_cluster(3, 3)
    addresses = {node.name: node.address("control") for node in cluster.nodes.values()}
    leaders = {}

    def wait_for_lines(kind, first):
        leaders[kind] = cluster.leading_controller().name
        with contextlib.suppress(ClusterError):  # The final check names what is missing.
            eventually(f"all lines of the {kind}", lambda: not group_lines.check(
                kind, topic, logs_between(cluster, first), leaders[kind], addresses))

    before_start = log_lengths(cluster)
    output = run_example(cluster, "test-topic", "create", "list", "describe")
    topic = cluster.topic("test-topic")
    assert [len(partition["replicas"]) for partition in topic["partitions"]] == [3, 3, 3]
    assert topic["topic_id"] in output and "topic test-topic" in output
    assert [partition["raft_group"] for partition in topic["partitions"]] == [1001, 1002, 1003]
    for partition in topic["partitions"]:
        assert f"raft group {partition['raft_group']}, leader" in output
    cluster.wait_settled()
    wait_for_lines("start", before_start)
    for broker in cluster.brokers():
        assert set(cluster.replica_folders(broker.name)) == directories_of(topic, broker)

    before_stop = log_lengths(cluster)
    run_example(cluster, "test-topic", "delete")
    eventually("the topic is gone", lambda: not cluster.ask("topic", "list"))
    wait_for_lines("stop", before_stop)
    eventually("no directory is left", lambda: not any(cluster.replica_folders(b.name) for b in cluster.brokers()))

    # Once the processes have exited, no surplus line can still arrive.
    assert cluster.down() == []
    logs = {"start": logs_between(cluster, before_start, before_stop), "stop": logs_between(cluster, before_stop)}
    for kind, lines in logs.items():
        assert not group_lines.check(kind, topic, lines, leaders[kind], addresses)
        assert not group_lines.check_itself(kind, topic, lines, leaders[kind], addresses)
    start_phrases = ("Starting Raft groups", "StartPartitionRaftGroup", "Successfully started")
    assert not [text for lines in logs["stop"].values() for _, text in lines if any(p in text for p in start_phrases)]


def test_a_start_on_a_paused_broker_is_logged_as_done_only_after_it_resumes(start_cluster):
    cluster = start_cluster(3, 3)
    cluster.wait_settled()
    leader, paused = cluster.leading_controller(), cluster["broker3"]

    def count(node, line):
        return [text for _, _, text in cluster.log_lines(node.name)].count(line)

    paused.pause()
    try:
        cluster.flotilla("topic", "create", "hangs", "--partitions", 1, "--replication", 3)
        group = cluster.topic("hangs")["partitions"][0]["raft_group"]
        sent = f"Sending StartPartitionRaftGroup request to {paused.address('control')} for group {group} (join=false)"
        done = f"Successfully started Raft group {group} for partition hangs-0 (join=false)"
        assert count(leader, sent) == 1
        assert count(leader, done) == 2
        assert count(paused, done) == 0
    finally:
        paused.resume()
    eventually("the broker starts the group", lambda: count(paused, done))
    eventually("the leader logs it", lambda: count(leader, done) == 3)
    cluster.wait_settled()
    cluster.flotilla("topic", "delete", "hangs", "--wait")
