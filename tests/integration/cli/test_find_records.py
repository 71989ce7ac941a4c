"""Searching for records with flotilla consume and with the console's API."""

import json
import random
import shlex
import struct
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from cluster import HOST, TestCluster, eventually
from manual.doc_pages import code_blocks
from servers.secure_cluster import SecureCluster
from txn_wire import RawProducer, find_coordinator
from web.console_client import ConsoleClient
from web.record_search import fill_topic, search, steps

BASE_MS = 1_767_225_600_000  # 2026-01-01T00:00:00Z
UUID = uuid.UUID("123e4567-e89b-42d3-a456-426614174000")
PASSWORD = "a long password"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    settings = ["broker:offsets.topic.num.partitions=1", "broker:transaction.state.log.num.partitions=1"]
    with TestCluster(tmp_path_factory.mktemp("find") / "cluster", 1, 1, settings) as started:
        started.wait_settled()
        fill_topic(started, "orders", partitions=3, records=[
            {"key": f"order-{i}", "value": json.dumps({"n": i, "state": "Failed" if i % 100 == 7 else "paid"}),
             "headers": {"trace": f"t{i}"}, "partition": i % 3, "timestamp": BASE_MS + i * 1000} for i in range(300)])
        yield started


@pytest.fixture(scope="module")
def console(cluster):
    return ConsoleClient.with_token(cluster["controller1"])


def numbers(values):
    return sorted(json.loads(value)["n"] for value in values)


def places(records):
    return [(record["partition"], record["offset"]) for record in records]


@pytest.mark.parametrize(("conditions", "options", "expected"), [
    ({"grep": "Failed"}, {}, [7, 107, 207]),
    ({"grep": "failed"}, {}, []),
    ({"grep": "failed"}, {"ignore-case": True}, [7, 107, 207]),
    ({"grep-regex": '"n": 2.9,'}, {"partition": 2}, [209, 239, 269, 299]),
    ({"grep-key": "order-20"}, {}, [20]),
    ({"grep-key-regex": "-29[89]$"}, {}, [298, 299]),
    ({"grep-any": "t142"}, {}, [142]),
    ({"grep-any-regex": "^(order-1|t2)$|: 3,"}, {}, [1, 2, 3]),
    ({"grep-header": "trace=t42"}, {}, [42]),
    ({"grep-field": "n>100", "grep": "Failed"}, {}, [107, 207]),
    ({"grep": "Failed"}, {"from": "2026-01-01T00:01:47Z", "until": "2026-01-01T00:03:27Z"}, [107]),
    ({}, {"from": "10", "until": "12"}, [30, 31, 32, 33, 34, 35]),
    ({}, {"until": f"@{BASE_MS + 2000}"}, [0, 1]),
    ({}, {"from": "-1", "until": "5000"}, [297, 298, 299]),
])
def test_cli_and_console_find_the_same_records(cluster, console, conditions, options, expected):
    words = [f"--{name}" if value is True else f"--{name}={value}" for name, value in (conditions | options).items()]
    assert numbers(cluster.flotilla("consume", "orders", *words).splitlines()) == expected
    parameters = {name.replace("-", "_"): value for name, value in options.items()}
    for newest in (False, True):
        found = search(console, topic="orders", filter=conditions, newest=newest, **parameters)
        assert numbers(record["value"] for record in found) == expected


def test_key_is_found_in_any_partition_as_it_is_typed(cluster, console):
    keys = [b"4711", struct.pack(">i", 4711), struct.pack(">q", 4711), UUID.bytes, str(UUID).encode(), b"47110"]
    fill_topic(cluster, "keyed", [{"key": key, "value": str(i), "partition": i} for i, key in enumerate(keys)], 6)
    for typed, expected in (("4711", ["0", "1", "2"]), (str(UUID).upper(), ["3", "4"])):
        assert sorted(cluster.flotilla("consume", "keyed", "--grep-key", typed).split()) == expected
        assert sorted(r["value"] for r in search(console, topic="keyed", filter={"grep-key": typed})) == expected


def test_cli_counts_matches_and_says_when_there_is_none(cluster):
    assert len(cluster.flotilla("consume", "orders", "--grep", "Failed", "--count", 2).splitlines()) == 2
    done = cluster.run("consume", "orders", "--grep", "absent")
    assert (done.returncode, done.stdout) == (0, "")
    assert "no record matches; searched 300" in done.stderr
    doubtful = cluster.run("consume", "orders", "--grep-field", "n=1", "--value-format", "int64")
    assert "300 records could not be decoded: int64 needs 8 bytes" in doubtful.stderr


def test_mistakes_are_rejected_with_their_cause(cluster, console):
    for words, cause in [
        (["--grep-regex", "(a"], "missing )"), (["-i"], "needs a --grep"),
        (["--grep", "a", "--group", "g"], "would lose"), (["--grep", "a", "--share", "g"], "would lose"),
        (["--from", "-1h", "--until", "-2h"], "before --from"), (["--until", "tomorrow"], "invalid --until"),
        (["--grep=a"] * 17, "at most 16"),
    ]:
        done = cluster.run("consume", "orders", *words)
        assert (done.returncode, cause in done.stderr) == (2, True), done.stderr
    for parameters, cause in [
        ({"filter": {"grep-regex": "(a"}}, "missing )"), ({"filter": {"grep": 1}}, "no string"),
        ({"key_format": "xml"}, "no format 'xml'"), ({"from": "9", "until": "8"}, "before its start"),
        ({"ranges": [[3, 0, 1, 0]]}, "do not fit"), ({"ranges": [[0, 0, 1, 0]] * 2}, "do not fit"),
        ({"ranges": [[0, 0, 1, 0]] * 251}, "at most 250"),
    ]:
        reply = console.post("record/read", {"topic": "orders", **parameters})
        assert (reply.status, cause in reply.json()["error"]) == (400, True), reply.text
    beyond_the_log = [[0, -5, 2**63 - 1, 2**63 - 1]]
    assert len(console.call("record/read", topic="orders", count=500, ranges=beyond_the_log)["records"]) == 100


def test_group_commits_only_up_to_until(cluster):
    words = ["consume", "orders", "--group", "stepwise", "--timeout", "2m", "--until"]
    assert numbers(cluster.flotilla(*words, 1).splitlines()) == [0, 1, 2]
    assert numbers(cluster.flotilla(*words, 2).splitlines()) == [3, 4, 5]


def test_follow_ends_at_a_time_also_in_idle_partitions(cluster):
    until_ms = int(time.time() * 1000) + 500
    assert len(cluster.flotilla("consume", "orders", "--follow", "--until", f"@{until_ms}").splitlines()) == 300
    assert time.time() * 1000 >= until_ms


def test_decode_prints_text_and_warns_of_what_it_cannot_decode(cluster):
    big = b'{"id": 12345678901234567890}'
    fill_topic(cluster, "typed", [{"key": struct.pack(">q", 299), "value": b"\x81\xa1n\x07"}, {"value": big}])
    printed = cluster.flotilla("consume", "typed", "--decode", "--key", "=")
    assert printed == '299={"n":7}\n={"id":12345678901234567890}\n'
    first, second = map(json.loads, cluster.flotilla("consume", "typed", "--decode", "-o", "json").splitlines())
    assert {"key_format": "int64", "key_decoded": 299, "value_format": "msgpack", "value_decoded": {"n": 7},
            "value_base64": "gaFuBw=="}.items() <= first.items()
    assert (second["key"], second["value_decoded"]) == (None, {"id": 12345678901234567890})
    done = cluster.run("consume", "typed", "--key-format", "int32", "--format", "%k\\n", "--count", 1)
    assert done.stdout == "000000000000012b\n"
    assert "typed-0, at offset 0: cannot decode the key: int32 needs 4 bytes" in done.stderr
    assert "needs 4 bytes" in cluster.ask("consume", "typed", "--key-format", "int32", "--count", 1)["key_error"]


def test_decoded_json_keeps_only_the_escapes_that_it_needs(cluster):
    fill_topic(cluster, "escaped", [{"value": rb'["M\u00fc \ud83d\ude00 \/ \u0022\u005c \n\u009b\u202e\ud800"]'}])
    assert cluster.flotilla("consume", "escaped", "--decode") == r'["Mü 😀 / \"\\ \n\u009b\u202e\ud800"]' + "\n"


def test_steps_count_each_unreadable_record_once(cluster, console):
    fill_topic(cluster, "mixed", [{"value": "x" if i % 5 == 0 else b"\xff\0\xfe", "partition": i % 2}
                                  for i in range(100)], partitions=2)
    for newest in (False, True):
        pages = steps(console, topic="mixed", filter={"grep": "x"}, newest=newest, count=3)
        assert sum(page["undecoded_records"] for page in pages) == 80


def test_steps_yield_every_match_once_in_both_directions(cluster, console):
    dice = random.Random(1)
    partitions = dice.choices(range(4), weights=(50, 10, 1, 0), k=12000)
    values = [dice.choice("ab") if 5000 < i < 5200 or i % 97 == 0 else "-" for i in range(len(partitions))]
    settings = {"compression.type": "zstd", "batch.num.messages": 700}
    fill_topic(cluster, "uneven", partitions=4, settings=settings, records=[
        {"value": value, "partition": partition, "timestamp": BASE_MS + dice.randrange(1000)}
        for partition, value in zip(partitions, values, strict=True)])
    printed = cluster.flotilla("consume", "uneven", "--grep", "a", "-o", "json")
    expected = sorted(places(map(json.loads, printed.splitlines())))
    assert len(expected) == values.count("a")
    for newest in (False, True):
        for count in (7, 500):
            found = places(search(console, topic="uneven", filter={"grep": "a"}, newest=newest, count=count))
            assert sorted(found, key=lambda place: (place[0], place[1] * (-1 if newest else 1))) == sorted(
                found, key=lambda place: place[0]), "each partition is in order"
            assert sorted(found) == expected
    assert numbers(r["value"] for r in search(console, topic="orders", newest=True, count=70)) == list(range(300))


def test_search_goes_on_when_retention_overtakes_it(cluster, console):
    fill_topic(cluster, "trimmed", [{"value": "x"}] * 9)
    pages = steps(console, topic="trimmed", filter={"grep": "x"}, count=2)
    assert places(next(pages)["records"]) == [(0, 0), (0, 1)]
    cluster.flotilla("topic", "trim", "trimmed", "--to", 8)
    assert places(record for page in pages for record in page["records"]) == [(0, 8)]


def test_aborted_records_are_hidden_or_marked_and_open_transactions_hide_nothing(cluster, console):
    fill_topic(cluster, "ledger", [])
    cluster.flotilla("produce", "ledger", stdin="x plain\n")
    producer = RawProducer(cluster.bootstrap, "writer")
    find_coordinator(cluster.bootstrap, "writer")
    assert producer.init() == 0
    for value, commit in ((b"x aborted", False), (b"x committed", True)):
        assert (producer.produce("ledger", value), producer.end(commit)) == (0, 0)
    assert producer.produce("ledger", b"x open") == 0
    cluster.flotilla("produce", "ledger", stdin="x later\n")

    def found(**more):
        return [(r["value"], r.get("transaction")) for r in search(console, topic="ledger", **more)]

    everything = [("x plain", None), ("x aborted", "aborted"), ("x committed", None),
                  ("x open", "pending"), ("x later", None)]
    for conditions in ({}, {"grep": "x"}):
        assert found(filter=conditions, aborted=True) == everything
        assert found(filter=conditions, newest=True)[::-1] == everything[:1] + everything[2:]
    assert found(aborted=True, **{"from": "1", "until": "2"}) == [everything[1]]
    assert console.call("record/read", topic="ledger", filter={"grep": "aborted"})["hides_aborted"]
    done = cluster.run("consume", "ledger", "--grep", "x", "--timeout", "3s")
    assert (done.returncode, done.stdout) == (3, "x plain\nx committed\n")
    assert "ledger-0 has further records behind an open transaction at offset 5" in done.stderr
    for words in (["--until", "1"], ["--count", "1"], ["--isolation", "uncommitted"]):
        assert cluster.run("consume", "ledger", "--grep", "x", *words).stderr == ""


def test_last_records_are_counted_without_markers_and_aborted_records(cluster, console):
    fill_topic(cluster, "tail", [], partitions=2)
    cluster.flotilla("produce", "tail", "--partition", 0, stdin="a\nb\nc\nd\ne\nf\n")
    producer = RawProducer(cluster.bootstrap, "tailor")
    find_coordinator(cluster.bootstrap, "tailor")
    assert producer.init() == 0
    for value, commit in ((b"g", True), (b"X", False), (b"h", True)):
        assert (producer.produce("tail", value), producer.end(commit)) == (0, 0)

    def printed(*words):
        return "".join(cluster.flotilla("consume", "tail", *words).split())

    eventually("the last marker is written", lambda: printed() == "abcdefgh")
    for count in (1, 2, 3, 5, 8, 9):
        assert printed("--from", -count) == "abcdefgh"[-count:]
    assert printed("--from", -3, "--until", -1) == "fg"
    assert printed("--from", -2, "--isolation", "uncommitted") == "Xh"
    assert [record["value"] for record in search(console, topic="tail", **{"from": "-2"})] == ["g", "h"]
    cluster.flotilla("group", "reset", "tailing", "tail", "--to", -2)
    assert printed("--group", "tailing", "--timeout", "2m") == "gh"
    cluster.flotilla("topic", "trim", "tail", "--to", -3)
    assert printed() == "fgh"


def test_step_is_bounded_although_small_batches_expand_to_much_data(cluster, console):
    size = 4 << 20
    fill_topic(cluster, "large", [{"value": b"x" * size}] * 20, settings={"compression.type": "zstd"})
    for newest in (False, True):
        pages = list(steps(console, topic="large", filter={"grep": "x"}, newest=newest, count=500))
        assert sorted(record["offset"] for page in pages for record in page["records"]) == list(range(20))
        assert max(len(page["records"]) for page in pages) * size <= 16 << 20
        assert max(page["scanned_bytes"] for page in pages) < 20 * size
    (whole,) = console.call("record/read", topic="large", whole=True)["records"]
    assert (len(whole["value"]), whole["is_shortened"]) == (size, False)


def test_wide_topic_takes_far_fewer_fetches_than_it_has_partitions(cluster, console):
    def requests(api):
        return cluster.metrics("broker1")[f'requests_total{{api="{api}"}}']

    def fetches():
        """The broker caches its metrics, so this waits until they include a later request."""
        listings = requests("ListGroups")
        cluster.flotilla("group", "list", "--no-lag")
        eventually("the metrics are fresh", lambda: requests("ListGroups") > listings)
        return requests("Fetch")

    fill_topic(cluster, "wide", [{"value": b"x" * 140_000, "partition": i} for i in range(64)], partitions=64)
    before = fetches()
    assert "searched 64" in cluster.run("consume", "wide", "--grep", "y").stderr
    assert sum(page["scanned_bytes"] for page in steps(console, topic="wide", filter={"grep": "y"})) == 64 * 140_000
    assert 0 < fetches() - before < 64


def cpu_ticks(stat):
    return sum(map(int, Path(stat).read_text().rpartition(")")[2].split()[11:13]))


@pytest.mark.ci
def test_searches_run_beside_the_event_loop_and_leave_room_for_other_work(cluster, console):
    dice = random.Random(2)
    fill_topic(cluster, "noise", [{"value": "".join(dice.choices("ab", k=1000))} for _ in range(500)])
    costly = {"grep-regex": "a[ab]{200}c"}  # too many states for RE2's automaton
    pid, is_over = cluster["controller1"].pid(), []
    process, loop = f"/proc/{pid}/stat", f"/proc/{pid}/task/{pid}/stat"

    def keep_searching():
        while not is_over:
            assert console.post("record/read", {"topic": "noise", "filter": costly}).status in (200, 503, 504)

    process_before, loop_before = cpu_ticks(process), cpu_ticks(loop)
    with ThreadPoolExecutor(9) as pool:  # more than the console runs actions at once
        searches = [pool.submit(keep_searching) for _ in range(9)]
        try:
            eventually("a second of searching", lambda: cpu_ticks(process) - process_before > 100, 120)
            assert cpu_ticks(loop) - loop_before < (cpu_ticks(process) - process_before) / 4
            console.call("topic/create", args=["meanwhile"])
            console.call("record/produce", topic="meanwhile", value="x")
        finally:
            is_over.append(True)
    for future in searches:
        future.result()


def test_search_has_the_permissions_and_the_quota_of_the_user(tmp_path):
    with SecureCluster(tmp_path / "cluster") as cluster:
        cluster.wait_settled()
        cluster.flotilla("topic", "create", "limited", "--wait")
        cluster.flotilla("produce", "limited", stdin=("x" * 1000 + "\n") * 3000)
        cluster.flotilla("user", "create", "dave", stdin=PASSWORD + "\n")
        cluster.flotilla("quota", "set", "consumer_byte_rate=10", "--for-user", "dave")
        cluster.flotilla("acl", "add", "dave", "--operation", "describe", "--topic", "limited", "--host", HOST)
        dave = ConsoleClient(cluster["controller1"])
        assert dave.login(user="dave", password=PASSWORD).status == 200
        query = {"topic": "limited", "filter": {"grep": "absent"}}
        eventually("the Fetch is denied", lambda: "at offset 0" in dave.post("record/read", query).text, 120)
        assert dave.post("record/read", query).status == 422
        cluster.flotilla("acl", "add", "dave", "--operation", "read", "--topic", "limited")
        page = eventually("the Fetch is allowed", lambda: dave.post("record/read", query).json().get("result"), 120)
        assert page["throttle_ms"] > 0
        assert page["has_more"] and page["scanned_bytes"] < 2_000_000


def test_commands_of_the_manual_find_their_records(start_cluster):
    cluster = start_cluster()
    fill_topic(cluster, "orders", [
        {"value": "error 17", "timestamp": 1_769_862_600_000},  # 2026-01-31T12:30Z
        {"key": struct.pack(">q", 4711), "value": "by key"},
        {"value": "Timeout"},
        {"value": '{"total": 120}', "headers": {"source": "shop"}},
    ])
    (block,) = code_blocks("docs/operations/find-a-record.md", "sh")
    by_key, *others = (cluster.flotilla(*shlex.split(line)[1:]) for line in block.splitlines())
    assert json.loads(by_key)["key_decoded"] == 4711
    assert others == ["Timeout\n", '{"total": 120}\n', "error 17\n"]
