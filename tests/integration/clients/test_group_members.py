"""Members of one consumer group (python3-kafka and kcat) join, leave and crash, and their coordinator is killed."""

import json
import re
import signal
import subprocess
import threading

import pytest
from cluster import ROOT, eventually
from wire import Connection

GROUP, TOPIC, PARTITIONS = "workers", "work", 4
ALL = set(range(PARTITIONS))
HEARTBEATS_WITHOUT_A_REBALANCE = 8


class Member:
    """A client that runs: the partitions it has now, what it has read, and how often it was assigned any."""

    def __init__(self, words):
        self.partitions, self.read, self.assignments, self.said = set(), [], 0, []
        self.process = subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.threads = [threading.Thread(target=self._listen, args=(stream,), daemon=True)
                        for stream in (self.process.stdout, self.process.stderr)]
        for thread in self.threads:
            thread.start()

    def _listen(self, stream):
        for line in stream:
            self.said.append(line)
            self.hear(line)

    def assign(self, partitions):
        self.partitions = set(partitions)
        self.assignments += 1

    def end(self, how=signal.SIGTERM):
        self.process.send_signal(how)
        self.process.wait(timeout=20)
        for thread in self.threads:
            thread.join()


class Python(Member):
    def __init__(self, bootstrap):
        super().__init__(["/usr/bin/python3", ROOT / "tests/clients/group_member.py", bootstrap, GROUP, TOPIC])

    def hear(self, line):
        try:
            event = json.loads(line)
        except ValueError:
            return  # its warnings
        if "assigned" in event:
            self.assign(event["assigned"])
        for partition, (first, last) in event.get("read", {}).items():
            self.read += [(int(partition), offset) for offset in range(first, last + 1)]


class Kcat(Member):
    def __init__(self, bootstrap):
        super().__init__(["kcat", "-b", bootstrap, "-X", "session.timeout.ms=10000", "-X", "heartbeat.interval.ms=500",
                          "-X", "auto.offset.reset=earliest", "-u", "-f", "%p %o\n", "-G", GROUP, TOPIC])

    def hear(self, line):
        if record := re.fullmatch(r"(\d+) (\d+)\n", line):
            self.read.append((int(record[1]), int(record[2])))
        elif "rebalanced" in line:
            self.assign([] if "revoked" in line else map(int, re.findall(r"\[(\d+)\]", line)))


class Writer:
    """Numbered records, spread over all partitions; every one of them must be read."""

    def __init__(self, bootstrap):
        self.bootstrap, self.written = bootstrap, 0

    def write(self, count):
        lines = "".join(f"{self.written + i}\n" for i in range(count))
        subprocess.run(["kcat", "-b", self.bootstrap, "-P", "-t", TOPIC, "-X", "partitioner=random"], input=lines,
                       text=True, capture_output=True, check=True, timeout=60)
        self.written += count

    def wait_read(self, members):
        eventually(f"all {self.written} records are read",
                   lambda: len({r for m in members for r in m.read}) == self.written)


def has(member, partitions):
    return lambda: member.partitions == partitions


def share(a, b):
    return lambda: len(a.partitions) == len(b.partitions) == PARTITIONS // 2 and a.partitions | b.partitions == ALL


def living(cluster):
    """The addresses of the brokers that run. kcat gives up when the first one that it asks refuses."""
    return [n.address("kafka") for name, n in cluster.nodes.items() if name.startswith("broker") and n.pid()]


def coordinator(cluster):
    """Its node, by name, as any living broker says."""
    def ask():
        with Connection(living(cluster)[0]) as c:
            answer = c.ask("FindCoordinator", 3, key=GROUP, key_type=0)
        return answer["error_code"] == 0 and f"broker{answer['node_id']}"
    return eventually("the consumer group has a coordinator", ask)


def wait_for_heartbeats(cluster):
    """A member would learn of a rebalance from the response to one of them."""
    def count():
        return sum(cluster.metrics(node.name).get('requests_total{api="Heartbeat"}', 0)
                   for node in cluster.brokers() if node.pid())

    before = count()
    eventually("the new coordinator serves heartbeats", lambda: count() >= before + HEARTBEATS_WITHOUT_A_REBALANCE, 60)


@pytest.fixture
def members():
    started = []
    yield started
    for member in started:
        if member.process.poll() is None:
            member.end(signal.SIGKILL)
        print("--- the end of a member's output\n" + "".join(member.said[-12:]))


@pytest.mark.ci
def test_each_record_is_read_once_while_members_and_the_coordinator_change(start_cluster, members):
    cluster = start_cluster(3, 3)
    cluster.flotilla("topic", "create", TOPIC, "--partitions", PARTITIONS, "--replication", 3, "--wait")
    writer = Writer(cluster.bootstrap)
    members.append(a := Python(cluster.bootstrap))
    eventually("the first member has all partitions", has(a, ALL))
    writer.write(400)
    writer.wait_read(members)

    members.append(b := Kcat(cluster.bootstrap))
    eventually("a second member has its half", share(a, b))
    writer.write(400)
    writer.wait_read(members)

    b.end()
    eventually("the first has all again after the second has left", has(a, ALL))
    writer.write(400)
    writer.wait_read(members)

    members.append(c := Python(cluster.bootstrap))
    eventually("a third member has its half", share(a, c))
    c.end(signal.SIGKILL)
    eventually("the first has all again after the third has died", has(a, ALL))

    first = coordinator(cluster)
    assignments = a.assignments
    cluster[first].kill()
    assert coordinator(cluster) != first
    writer.bootstrap = ",".join(living(cluster))
    writer.write(400)
    writer.wait_read(members)
    wait_for_heartbeats(cluster)
    assert a.assignments == assignments
    a.end()

    writer.write(400)
    line = f'consumer_group_lag{{consumer_group="{GROUP}",topic="{TOPIC}"}}'
    eventually("the metrics say how far behind the consumer group is",
               lambda: cluster.metrics(coordinator(cluster)).get(line) == 400, seconds=60)

    members.append(d := Kcat(writer.bootstrap))
    writer.wait_read(members)
    d.end()
    read = [record for member in members for record in member.read]
    assert len(read) == len(set(read))
