"""`flotilla produce` and `consume` keep a request outstanding at every leader, and name many partitions in it."""

import collections
import contextlib
import itertools
import signal
import subprocess
import threading
import time

import pytest
from cluster import TestCluster, eventually
from servers.kafka_proxy import KafkaProxy

PLACES = ["--place", "1,2,3", "--place", "2,3,1", "--place", "3,1,2"]
NAMES = (f"leaders-{n}" for n in itertools.count())
PATIENCE_S = 120
INVALID_RECORD = 87


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = ["brokers:offsets.topic.num.partitions=1", "brokers:group.initial.rebalance.delay.ms=0"]
    with TestCluster(tmp_path_factory.mktemp("leaders") / "cluster", 1, 3, settings=settings) as c:
        yield c


class Proxies(dict):
    """A proxy in front of each broker, by node id."""

    def __init__(self, cluster, stack):
        addresses = enumerate(cluster.bootstrap.split(","), 1)
        super().__init__({node_id: stack.enter_context(KafkaProxy(address)) for node_id, address in addresses})
        self.cluster, self.released = cluster, threading.Event()
        stack.callback(self.released.set)
        self.edit("Metadata", lambda _, response: self.advertise(response["brokers"]))
        self.edit("FindCoordinator", lambda _, response: self.advertise(response["coordinators"]))

    def advertise(self, nodes):
        for node in nodes:
            if node["node_id"] in self:
                node["port"] = self[node["node_id"]].server_address[1]

    def edit(self, api, edit, nodes=(1, 2, 3)):
        for node_id in nodes:
            self[node_id].edits[api] = edit

    def withhold(self, api, nodes):
        self.edit(api, lambda *_: self.released.wait(PATIENCE_S), nodes)

    def counts(self):
        return collections.Counter(api for proxy in self.values() for api in proxy.requests)

    def forget(self):
        for proxy in self.values():
            proxy.requests.clear()

    def run(self, *words, **more):
        return self.cluster.run(*words, "--bootstrap", self[1].bootstrap, **more)

    def lines(self, *words):
        return self.cluster.flotilla(*words, "--bootstrap", self[1].bootstrap).split()


@pytest.fixture
def proxies(cluster):
    with contextlib.ExitStack() as stack:
        yield Proxies(cluster, stack)


@contextlib.contextmanager
def running(cluster, bootstrap, *words, **streams):
    command = [cluster.binary("flotilla"), *map(str, words), "--bootstrap", bootstrap]
    with subprocess.Popen(command, **streams) as process:
        try:
            yield process
        finally:
            process.kill()


def leaders_of(cluster, topic):
    return [p["leader"] for p in cluster.topic(topic)["partitions"]]


def spread_topic(cluster, rounds=1):
    """Partition N is led by broker N % 3 + 1."""
    name = next(NAMES)
    cluster.flotilla("topic", "create", name, *PLACES * rounds, "--wait")
    eventually("the preferred leaders", lambda: leaders_of(cluster, name) == [1, 2, 3] * rounds, PATIENCE_S)
    return name


def queue(cluster):
    name = spread_topic(cluster)
    cluster.flotilla("group", "reset", name, name, "--share")
    return name


def write(cluster, topic, partition, values):
    cluster.flotilla("produce", topic, "--partition", partition, stdin="".join(f"{value}\n" for value in values))


def keyed_lines(numbers):
    return "".join(f"k{n % 97}:{n}\n" for n in numbers)


def by_key(lines):
    return sorted(lines, key=lambda line: line.partition(":")[0])


def note_deliveries(proxies):
    """The delivery count of each record that a broker hands out from now on."""
    deliveries = []

    def note(_, response):
        ranges = [r for t in response["topics"] for p in t["partitions"] for r in p["acquired"]]
        deliveries.extend(r["delivery_count"] for r in ranges for _ in range(r["first_offset"], r["last_offset"] + 1))

    proxies.edit("ShareFetch", note)
    return deliveries


def test_follow_reads_one_leader_while_the_others_have_not_responded(cluster, proxies):
    topic, values = spread_topic(cluster), [f"{n:01000}" for n in range(4000)]
    write(cluster, topic, 0, values)
    proxies.withhold("Fetch", (2, 3))
    assert proxies.lines("consume", topic, "--follow", "--count", len(values)) == values
    assert proxies[1].requests.count("Fetch") > 2
    assert proxies[2].requests.count("Fetch") <= 1 and proxies[3].requests.count("Fetch") <= 1


def test_share_member_reads_one_leader_while_the_others_have_not_responded(cluster, proxies, tmp_path):
    topic, values, output = queue(cluster), [str(n) for n in range(3000)], tmp_path / "output"
    write(cluster, topic, 0, values)
    proxies.withhold("ShareFetch", (2, 3))
    with output.open("w") as file, running(cluster, proxies[1].bootstrap, "consume", topic, "--share", topic,
                                           "--follow", stdout=file) as process:
        eventually("all jobs", lambda: output.read_text().split() == values, PATIENCE_S)
        assert proxies[2].requests.count("ShareFetch") <= 1 and proxies[3].requests.count("ShareFetch") <= 1
        proxies.released.set()
        process.send_signal(signal.SIGINT)
        process.wait(PATIENCE_S)
    assert cluster.flotilla("consume", topic, "--share", topic) == ""


@pytest.mark.parametrize("count", [2, 700])
def test_share_member_acquires_no_more_than_its_count(cluster, proxies, tmp_path, count):
    topic, output = queue(cluster), tmp_path / "output"
    for partition in range(3):
        write(cluster, topic, partition, range(600))
    deliveries = note_deliveries(proxies)
    with output.open("w") as file, running(cluster, proxies[1].bootstrap, "consume", topic, "--share", topic, "--count",
                                           count, stdout=file) as process:
        assert process.wait(PATIENCE_S) == 0
    assert len(output.read_text().split()) == len(deliveries) == count


def test_share_member_prints_the_job_that_it_acquires_after_a_signal(cluster, proxies, tmp_path):
    topic, output, acquired = queue(cluster), tmp_path / "output", threading.Event()

    def withhold_jobs(_, response):
        if any(p["acquired"] for t in response["topics"] for p in t["partitions"]):
            acquired.set()
            proxies.released.wait(PATIENCE_S)

    write(cluster, topic, 1, ["late"])
    proxies.edit("ShareFetch", withhold_jobs)
    with output.open("w") as file, running(cluster, proxies[1].bootstrap, "consume", topic, "--share", topic,
                                           "--follow", stdout=file) as process:
        assert acquired.wait(PATIENCE_S)
        process.send_signal(signal.SIGINT)
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(1)  # a member that does not wait for the job leaves meanwhile
        proxies.released.set()
        process.wait(PATIENCE_S)
    assert output.read_text() == "late\n"
    assert cluster.flotilla("consume", topic, "--share", topic) == ""


def test_share_member_keeps_the_locks_of_all_leaders_while_its_reader_is_busy(cluster, proxies):
    topic = queue(cluster)
    cluster.flotilla("group", "config", topic, "--set", "share.record.lock.duration.ms=3000")
    write(cluster, topic, 0, range(50))
    deliveries = note_deliveries(proxies)
    with running(cluster, proxies[1].bootstrap, "consume", topic, "--share", topic, "--follow", stdout=subprocess.PIPE,
                 stderr=subprocess.PIPE, bufsize=0) as process:
        assert [int(process.stdout.readline()) for _ in range(50)] == list(range(50))
        proxies.forget()
        eventually("long polls", lambda: all(p.requests.count("ShareFetch") > 2 for p in proxies.values()), PATIENCE_S)
        cluster.flotilla("produce", topic, "--input", "json", "--keep-partitions",
                         stdin="".join(f'{{"topic": "{topic}", "partition": {n}, "value": "{n}"}}\n' for n in range(3)))
        proxies.forget()
        eventually("each leader that has handed out its job gets renewals beyond the lock duration",
                   lambda: 0 < sum(p.requests.count("ShareAcknowledge") > 4 for p in proxies.values())
                   == len(deliveries) - 50, 60)
        assert sorted(int(process.stdout.readline()) for _ in range(3)) == [0, 1, 2]
        process.send_signal(signal.SIGINT)
        assert process.communicate(timeout=PATIENCE_S) == (b"", b"")
    assert deliveries == [1] * 53


def test_produce_sends_one_request_to_each_leader_at_once(cluster, proxies):
    topic, lines, barrier = spread_topic(cluster, 4), keyed_lines(range(400)), threading.Barrier(3)
    proxies.edit("Produce", lambda *_: barrier.wait(PATIENCE_S))
    assert proxies.run("produce", topic, "--key", ":", stdin=lines).returncode == 0
    assert proxies.counts()["Produce"] == 3
    assert by_key(proxies.lines("consume", topic, "--key", ":")) == by_key(lines.split())


def test_failed_produce_counts_a_batch_whose_response_was_lost(cluster, proxies):
    topic = spread_topic(cluster)

    def reject(request):
        return {"topics": [{"topic_id": request["topics"][0]["topic_id"],
                            "partitions": [{"index": 0, "error_code": INVALID_RECORD}]}]}

    def lose(*_):
        del proxies[2].edits["Produce"]
        raise OSError

    proxies[1].answers["Produce"] = reject
    proxies.edit("Produce", lose, (2,))
    done = proxies.run("produce", topic, "--key", ":", stdin=keyed_lines(range(100)))
    written = proxies.lines("consume", topic)
    assert done.returncode == 1 and f"{topic}-0: " in done.stderr
    assert 0 < len(written) < 100 and f"; {len(written)} records were written" in done.stderr


def written_numbers(cluster, topic):
    return sorted(int(value) for value in cluster.flotilla("consume", topic).split())


@pytest.mark.parametrize(("setting", "bad_line"), [
    ("cleanup.policy=compact", "keyless"),
    ("max.message.bytes=1048588", "k:" + "x" * 2_000_000),
    ("max.message.bytes=20000", "k:" + "x" * 30_000),
], ids=["keyless", "oversized", "above-a-lowered-limit"])
def test_produce_writes_exactly_the_lines_before_a_bad_one(cluster, setting, bad_line):
    topic = next(NAMES)
    cluster.flotilla("topic", "create", topic, "--partitions", 12, "--config", setting, "--wait")
    lines = [f"k{n}:{n}" for n in range(1, 60_000)]
    lines[30_000] = bad_line
    done = cluster.run("produce", topic, "--key", ":", stdin="\n".join(lines))
    assert done.returncode == 1 and f"line 30001: {topic}-" in done.stderr
    assert "30000 records were written: all before line 30001, and no others" in done.stderr
    assert written_numbers(cluster, topic) == list(range(1, 30_001))


def test_produce_writes_the_lines_before_one_that_only_the_broker_rejects_and_counts_the_later_ones(cluster):
    topic = next(NAMES)
    cluster.flotilla("topic", "create", topic, "--partitions", 12, "--config", "message.timestamp.after.max.ms=60000",
                     "--wait")
    lines = [f'{{"key": "k{n}", "value": "{n}"}}' for n in range(1, 1000)]
    lines[499] = '{"key": "k", "value": "500", "timestamp_ms": 9999999999999}'
    done = cluster.run("produce", topic, "--input", "json", stdin="\n".join(lines))
    numbers = written_numbers(cluster, topic)
    assert done.returncode == 1 and f"line 500: {topic}-" in done.stderr
    assert numbers[:499] == list(range(1, 500)) and numbers[499] > 500
    assert (f"{len(numbers)} records were written: all before line 500, and {len(numbers) - 499} of lines 500 to "
            f"{numbers[-1]};") in done.stderr


def test_produce_that_times_out_counts_the_records_in_doubt(cluster, proxies):
    topic = spread_topic(cluster)

    def lose(*_):
        raise OSError

    proxies.edit("Produce", lose, (2,))
    done = proxies.run("produce", topic, "--key", ":", "--timeout", "2s", stdin=keyed_lines(range(1, 101)))
    lost = [int(value) for value in cluster.flotilla("consume", topic, "--partition", 1).split()]
    assert done.returncode == 3 and written_numbers(cluster, topic) == list(range(1, 101))
    assert f"{100 - len(lost)} records were written: all before line {lost[0]}," in done.stderr
    assert f"; {len(lost)} more of lines {lost[0]} to 100 may have been written" in done.stderr


def test_share_member_with_a_small_count_returns_to_an_idle_leader(cluster):
    topic = queue(cluster)
    write(cluster, topic, 0, range(500))
    with running(cluster, cluster.bootstrap, "consume", topic, "--share", topic, "--follow", "--count", 400,
                 stdout=subprocess.PIPE, bufsize=0) as process:
        for n, line in enumerate(process.stdout):
            if line == b"late\n":
                return
            if n == 100:
                write(cluster, topic, 1, ["late"])
            time.sleep(0.02)  # a slow worker
    pytest.fail("the job of partition 1 was not printed")


def test_idle_share_member_waits_longer_and_still_gets_each_leaders_job(cluster, proxies):
    topic, waits = queue(cluster), []
    proxies.edit("ShareFetch", lambda request, _: waits.append(request["max_wait_ms"]))
    with running(cluster, proxies[1].bootstrap, "consume", topic, "--share", topic, "--follow",
                 stdout=subprocess.PIPE, bufsize=0) as process:
        eventually("long waits", lambda: waits[-3:] == [250] * 3, 30)
        for partition in range(3):
            write(cluster, topic, partition, [partition])
            assert int(process.stdout.readline()) == partition


def test_topic_whose_first_batch_is_large_is_printed_as_when_it_is_read_alone(cluster):
    names = ["ahead-a", "ahead-b", "ahead-c"]
    cluster.flotilla("topic", "create", *names, "--place", 1, "--place", 1, "--config", "max.message.bytes=4000000",
                     "--wait")
    for name, partition in itertools.product(names, range(2)):
        padding = "x" * 2_000_000 if (name, partition) == ("ahead-b", 0) else ""
        write(cluster, name, partition, [f"{name}{padding}"])
    words = ["--format", "%t-%p\\n"]
    singly = "".join(cluster.flotilla("consume", name, *words) for name in names)
    assert cluster.flotilla("consume", *names, *words) == singly


def test_group_member_sends_heartbeats_while_it_awaits_a_response(cluster, proxies):
    topic = spread_topic(cluster)
    for partition in range(3):
        write(cluster, topic, partition, [partition])
    proxies.withhold("Fetch", (1, 2, 3))
    with running(cluster, proxies[1].bootstrap, "consume", topic, "--group", topic, stdout=subprocess.PIPE) as process:
        eventually("the requests", lambda: proxies.counts()["Fetch"] == 3, PATIENCE_S)
        proxies.forget()
        eventually("heartbeats", lambda: proxies.counts()["ConsumerGroupHeartbeat"] >= 2, PATIENCE_S)
        assert proxies.counts()["Fetch"] == 0
        proxies.released.set()
        assert process.communicate(timeout=PATIENCE_S)[0] == b"0\n1\n2\n"


def test_many_topics_cost_no_more_requests_than_a_few(cluster, proxies):
    def requests(topics, *words):
        proxies.forget()
        lines = proxies.lines("consume", "--regex", "|".join(topics), *words)
        assert lines == [f"{topic}/{n}" for topic in topics for n in range(1 if "-1" in words else 0, 2)]
        return proxies.counts()

    names = [f"many-{n:02}" for n in range(12)]
    for n in range(3):
        cluster.flotilla("topic", "create", *names[n::3], "--place", n + 1, "--wait")
    for name in names:
        write(cluster, name, 0, [f"{name}/0", f"{name}/1"])
    for words in [], ["--from", "-1"], ["--grep", "many"], ["--until", "@9999999999999"]:
        # A stall of the machine makes the command repeat a request.
        eventually(f"equal counts with {words}", lambda w=words: requests(names, *w) == requests(names[:6], *w))
    proxies.forget()
    assert len(proxies.lines("consume", *names, "--group", "many")) == 24
    assert proxies.counts()["OffsetFetch"] < 6 and proxies.counts()["Metadata"] < 12
    assert proxies.lines("consume", *names, "--group", "many") == []
    proxies.forget()
    assert len(proxies.lines("consume", *names, "--follow", "--count", 24)) == 24
    assert proxies.counts()["Metadata"] < 6


def test_topics_are_printed_in_order_when_one_takes_several_fetches(cluster):
    sizes = {"order-a": 2, "order-b": 3000, "order-c": 0, "order-d": 2}
    cluster.flotilla("topic", "create", *sizes, "--place", 1, "--place", 2, "--wait")
    for (name, size), partition in itertools.product(sizes.items(), range(2)):
        write(cluster, name, partition, [f"{name}/{partition}/{n:01000}" for n in range(size)])
    singly = [line for name in sizes for line in cluster.flotilla("consume", name).split()]
    assert len(singly) == 2 * sum(sizes.values())
    assert cluster.flotilla("consume", *sizes).split() == singly


def test_produce_and_follow_are_exactly_once_and_in_order_when_a_leader_is_killed(cluster, proxies, tmp_path):
    topic, source, output = spread_topic(cluster, 4), tmp_path / "input", tmp_path / "output"
    lines, victim, produced = keyed_lines(range(600_000)), cluster["broker2"], itertools.count()
    source.write_text(lines)

    def kill_before_responding(*_):
        if next(produced) == 1:
            victim.kill()
            raise OSError

    proxies.edit("Produce", kill_before_responding, (2,))
    try:
        with output.open("w") as file, source.open() as stdin, running(
                cluster, cluster.bootstrap, "consume", topic, "--key", ":", "--follow", "--count", 600_000,
                "--timeout", "2m", stdout=file) as follower:
            with running(cluster, proxies[1].bootstrap, "produce", topic, "--key", ":", "--timeout", "2m", stdin=stdin,
                         stdout=subprocess.PIPE) as producer:
                assert producer.communicate(timeout=PATIENCE_S)[0].startswith(b"600000 records written")
            assert follower.wait(PATIENCE_S) == 0
        assert next(produced) > 1
        assert by_key(output.read_text().split()) == by_key(lines.split())
        assert cluster.flotilla("consume", topic, "--format", "%p\\n").count("\n") == 600_000
    finally:
        victim.start()
        victim.wait_ready()


def test_trim_sends_one_request_to_each_leader_and_repeats_only_what_failed(cluster, proxies):
    topic = spread_topic(cluster, 4)
    for partition in range(12):
        write(cluster, topic, partition, "ab")
    assert proxies.run("topic", "trim", topic, "--to", 1, "--yes").returncode == 0
    assert proxies.counts()["DeleteRecords"] == 3
    assert cluster.flotilla("consume", topic) == "b\n" * 12

    def refuse_partition_4(_, response):
        for row in response["topics"][0]["partitions"]:
            row["error_code"] = INVALID_RECORD if row["index"] == 4 else 0

    proxies.forget()
    proxies.edit("DeleteRecords", refuse_partition_4)
    done = proxies.run("topic", "trim", topic, "--to", "end", "--yes")
    assert done.returncode == 1 and f"cannot trim {topic}-4" in done.stderr
    assert [int(line.split()[1]) for line in done.stdout.splitlines()[1:]] == [0, 1, 2, 3, *range(5, 12)]
    assert proxies.counts()["DeleteRecords"] == 4
