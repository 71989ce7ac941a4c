"""`flotilla consume` in a group finishes only the records that the reader of its output has taken."""

import itertools
import os
import signal
import socket
import subprocess

import pytest
from cluster import TestCluster, build_bin, eventually

JOBS = [str(n) for n in range(10_100)]
NAMES = (f"readers-{n}" for n in itertools.count())
each_kind = pytest.mark.parametrize("kind", ["share", "group"])


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = ["brokers:offsets.topic.num.partitions=1", "brokers:group.initial.rebalance.delay.ms=0"]
    with TestCluster(tmp_path_factory.mktemp("readers") / "cluster", 1, 1, settings=settings) as c:
        for topic, values in ("jobs", JOBS), ("large", [letter * 200_000 for letter in "abc"]):
            c.flotilla("topic", "create", topic, "--partitions", 1, "--wait")
            c.flotilla("produce", topic, stdin="".join(value + "\n" for value in values))
        yield c


class Group:
    def __init__(self, cluster, kind, topic="jobs"):
        self.cluster, self.name = cluster, next(NAMES)
        cluster.flotilla("group", "reset", self.name, topic, *(["--share"] if kind == "share" else []))
        self.words = ["consume", topic, f"--{kind}", self.name]
        self.command = [os.path.join(build_bin(), "flotilla"), *self.words, "--bootstrap", cluster.bootstrap]

    def pipe_to(self, script):
        done = subprocess.run(["bash", "-c", f'"$@" | {script}; exit ${{PIPESTATUS[0]}}', "-", *self.command],
                              capture_output=True, text=True, check=True)
        assert done.stderr == ""
        return done.stdout.split()

    def rest(self):
        return self.cluster.flotilla(*self.words).split()


@each_kind
@pytest.mark.parametrize("wanted", [1, 10, 10_050])
def test_head_finishes_only_the_records_that_it_shows(cluster, kind, wanted):
    group = Group(cluster, kind)
    assert group.pipe_to(f"head -{wanted}") == JOBS[:wanted]
    assert sorted(group.rest(), key=int) == JOBS[wanted:]


@each_kind
def test_slow_script_that_fails_finishes_only_what_it_has_read(cluster, kind):
    group = Group(cluster, kind)
    assert group.pipe_to("(read job; echo $job; sleep 3; exit 1)") == JOBS[:1]
    assert sorted(group.rest(), key=int) == JOBS[1:]


@each_kind
def test_record_that_was_read_in_part_is_not_finished(cluster, kind):
    group = Group(cluster, kind, "large")
    assert group.pipe_to("(head -1; head -c 100000 > /dev/null)") == ["a" * 200_000]
    assert group.rest() == ["b" * 200_000, "c" * 200_000]


@each_kind
def test_reader_of_a_unix_socket_is_followed_too(cluster, kind):
    group = Group(cluster, kind)
    ours, theirs = socket.socketpair()
    with theirs, subprocess.Popen(group.command, stdout=theirs) as process, ours:
        assert ours.recv(2) == b"0\n"
        assert ours.recv(1, socket.MSG_PEEK) == b"1"
    assert process.returncode == 0
    assert sorted(group.rest(), key=int) == JOBS[1:]


@each_kind
def test_copy_into_produce_finishes_only_what_the_target_has_acknowledged(cluster, kind):
    group = Group(cluster, kind)
    cluster.flotilla("topic", "create", group.name, "--partitions", 1, "--config", "cleanup.policy=compact", "--wait")
    produce = [group.command[0], "produce", group.name, "--bootstrap", cluster.bootstrap]

    def copy():
        with subprocess.Popen(group.command, stdout=subprocess.PIPE) as consume:
            return subprocess.run(produce, stdin=consume.stdout, capture_output=True, check=False).returncode

    assert copy() != 0  # the records lack keys
    cluster.flotilla("topic", "config", group.name, "--set", "cleanup.policy=delete", "--yes")
    assert copy() == 0
    assert sorted(cluster.flotilla("consume", group.name).split(), key=int) == JOBS
    assert group.rest() == []


def test_closed_output_finishes_nothing(cluster):
    group = Group(cluster, "group")
    done = subprocess.run(["sh", "-c", '"$@" >&-', "-", *group.command], capture_output=True, text=True, check=False)
    assert done.returncode == 2 and "standard output is closed" in done.stderr
    assert group.rest() == JOBS


def test_reader_that_leaves_after_the_timeout_is_no_stall_of_the_cluster(cluster):
    group = Group(cluster, "group")
    group.command += ["--timeout", "5s"]
    assert group.pipe_to("sleep 8") == []


def test_share_member_keeps_its_locks_while_the_reader_is_busy(cluster):
    group = Group(cluster, "share")
    cluster.flotilla("group", "config", group.name, "--set", "share.record.lock.duration.ms=3000")
    assert group.pipe_to("(head -3; sleep 7; cat)") == JOBS
    assert group.rest() == []


def test_consumer_commits_and_can_be_interrupted_while_the_reader_is_busy(cluster):
    group = Group(cluster, "group")
    with subprocess.Popen(group.command, stdout=subprocess.PIPE, bufsize=0) as process:
        assert [process.stdout.readline() for _ in range(5)] == [f"{n}\n".encode() for n in range(5)]
        eventually("a commit", lambda: cluster.ask("group", "describe", group.name)["partitions"][0]["committed"] == 5)
        process.send_signal(signal.SIGTERM)
        process.wait(120)
    assert group.rest() == JOBS[5:]
