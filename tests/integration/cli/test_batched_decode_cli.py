"""Keys and values share their round trips to the schema helper, and still succeed or fail alone."""

import json
import os
import random
import shlex
import shutil
import signal
import subprocess
import sys
import uuid

import pytest
from cluster import build_bin
from servers import helper_relay
from servers.schema_registry import SchemaRegistry, framed
from web.record_search import fill_topic

HELPER = "flotilla-schema-helper"
CRASHED = f"{HELPER} was ended by signal {signal.SIGUSR1:d}"
COUNT = 1000
FEW = 40  # round trips for COUNT values. Batches double up to 256 calls, and a stalled helper ends one early.


class Rig:
    """A copy of the CLI whose helper is the relay, and a registry with two schemas for the same JSON."""

    def __init__(self, cluster, registry, folder):
        self.cluster, self.registry, self.log = cluster, registry, folder / "round-trips"
        self.program = shutil.copy(build_bin() / "flotilla", folder)
        command = shlex.join(map(str, [sys.executable, "-I", helper_relay.__file__, self.log, build_bin() / HELPER]))
        (folder / HELPER).write_text(f'#!/bin/sh\nexec {command} "$1"\n')
        (folder / HELPER).chmod(0o755)
        self.avro_id = registry.add(
            "avro", {"type": "record", "name": "A", "fields": [{"name": "s", "type": "string"}]}
        )
        self.protobuf_id = registry.add("protobuf", 'syntax = "proto3"; message P { string s = 1; }', "PROTOBUF")

    def avro(self, text):
        return framed(self.avro_id, bytes([2 * len(text.encode())]) + text.encode())

    def protobuf(self, text):
        return framed(self.protobuf_id, b"\0\n" + bytes([len(text.encode())]) + text.encode())

    def topic(self, records=(), settings=None):
        name = f"batched-{uuid.uuid4().hex}"
        fill_topic(self.cluster, name, [r if isinstance(r, dict) else {"value": r} for r in records], settings=settings)
        return name

    def run(self, *words, stdin="", status=0):
        self.log.write_text("")
        done = subprocess.run(
            [self.program, *words, "-c", self.cluster.controller_addresses],
            input=stdin.encode(),
            capture_output=True,
            timeout=300,
            check=False,
            env={**os.environ, "FLOTILLA_REGISTRY": self.registry.url},
        )
        assert done.returncode == status, done.stderr
        return done

    def decode(self, name, *options):
        return [
            json.loads(line)
            for line in self.run("consume", name, "--decode", "-o", "json", *options).stdout.splitlines()
        ]

    def values(self, name, *options):
        return [row.get("value_error") or row.get("value_decoded") for row in self.decode(name, *options)]

    def round_trips(self):
        """The numbers of calls and of results, for each round trip of the last command."""
        return [tuple(map(int, line.split())) for line in self.log.read_text().splitlines()]


@pytest.fixture
def rig(shared_cluster, tmp_path):
    with SchemaRegistry() as registry:
        yield Rig(shared_cluster, registry, tmp_path)


def lines_of(values):
    return "".join(json.dumps(value) + "\n" for value in values)


@pytest.mark.parametrize(
    "settings", [{}, {"batch.num.messages": 1}, {"batch.num.messages": 3, "compression.type": "lz4"}]
)
def test_mixed_records_take_few_round_trips_and_each_gets_its_own_result(rig, settings):
    chance, records, expected = random.Random(1), [], []
    for i in range(COUNT):
        text, key = f"{i}" + "".join(chance.choices('a\0\n"\\é😀', k=chance.randrange(9))), f"k{i // 3}"
        value, shown = chance.choice(
            [
                (rig.avro(text), {"s": text}),
                (rig.protobuf(text), {"s": text}),
                (rig.avro("same"), {"s": "same"}),
                (None, None),
                (b"plain text", "plain text"),
                (
                    rig.avro(text) + bytes(2 + i % 5),
                    f"schema {rig.avro_id}: the record does not fit it: {2 + i % 5} bytes are left over",
                ),
            ]
        )
        if value is not None and len(value) in (8, 16):  # the size of an integer or a UUID
            value, shown = None, None
        records.append({"key": rig.avro(key), "value": value})
        expected.append(({"s": key}, shown))
    rows = rig.decode(rig.topic(records, settings))
    assert [(row["key_decoded"], row.get("value_error") or row.get("value_decoded")) for row in rows] == expected
    assert len(rig.round_trips()) <= 2 * FEW


def test_a_search_takes_few_round_trips_and_decodes_little_that_it_does_not_need(rig):
    name = rig.topic(
        {"key": f"the key of a long series {i % 100:02}", "value": rig.protobuf(f"v{i}")} for i in range(COUNT)
    )
    assert rig.values(name, "--grep-field", "s=v777") == [{"s": "v777"}]
    assert len(rig.round_trips()) <= FEW
    assert rig.values(name, "--grep-key", "the key of a long series 07") == [
        {"s": f"v{i}"} for i in range(7, COUNT, 100)
    ]
    assert sum(calls for calls, _ in rig.round_trips()) <= 1 + 2 * COUNT // 100


def test_a_share_consumer_takes_few_round_trips(rig):
    name = rig.topic(rig.avro(f"v{i}") for i in range(100))
    rig.run("group", "reset", name, name, "--share", "--to", "beginning")
    assert rig.values(name, "--share", name, "--count", "100", "--follow") == [{"s": f"v{i}"} for i in range(100)]
    assert len(rig.round_trips()) <= FEW


@pytest.mark.parametrize("subject", ["avro", "protobuf"])
def test_encoding_takes_few_round_trips_and_stops_at_the_invalid_line(rig, subject):
    name, values = rig.topic(), [{"s": f"v{i}"} for i in range(COUNT)]
    done = rig.run(
        "produce", name, "--value-schema", subject, stdin=lines_of([*values, {"s": 1}, {"s": "after"}]), status=1
    )
    assert f"line {COUNT + 1}: cannot encode the value: schema ".encode() in done.stderr
    assert len(rig.round_trips()) <= FEW
    assert rig.values(name) == values


def test_json_lines_are_compared_and_encoded_in_few_round_trips(rig):
    name = rig.topic(rig.avro(f"v{i}") for i in range(COUNT))
    rows = rig.decode(name)
    for row in rows[::2]:
        row["value_decoded"]["s"] += " edited"
    rig.run("produce", name, "--input", "json", "--encode", stdin=lines_of(rows[::2] + rows[1::2]))
    assert len(rig.round_trips()) <= 2 * FEW
    assert rig.values(name, "--from", str(COUNT)) == [row["value_decoded"] for row in rows[::2] + rows[1::2]]


def test_a_value_that_crashes_the_helper_fails_alone_and_counts_once(rig):
    texts = ["CRASH!" if i in (50, 70) else f"v{i}" for i in range(100)]
    name = rig.topic(map(rig.avro, texts))
    assert rig.values(name) == [
        f"schema {rig.avro_id}: {CRASHED}" if text == "CRASH!" else {"s": text} for text in texts
    ]
    assert rig.values(name, "--count", "50") == [{"s": text} for text in texts[:50]]
    done = rig.run("produce", name, "--value-schema", "avro", stdin=lines_of({"s": text} for text in texts), status=1)
    assert (
        f"line 51: cannot encode the value: schema {rig.avro_id}: {CRASHED}; the 50 records before".encode()
        in done.stderr
    )


def test_a_result_from_before_a_crash_does_not_serve_the_next_schema_in_its_slot(rig):
    first, second = (framed(rig.registry.add(s, {"type": "enum", "name": "E", "symbols": [s]}), b"\0") for s in "AB")
    rows = rig.decode(rig.topic([{"key": first, "value": rig.avro("CRASH!")}, {"key": second}]))
    assert [row["key_decoded"] for row in rows] == ["A", "B"]


def test_a_value_that_exhausts_the_helpers_memory_fails_alone(rig):
    wide = "".join(f"int64 f{i} = {i};" for i in range(1, 5000))
    schema = rig.registry.add(
        "wide", f'syntax = "proto3"; message M {{ repeated W w = 1; }} message W {{ {wide} }}', "PROTOBUF"
    )
    rig.program = build_bin() / "flotilla"  # the relay would hide why the helper has ended
    good = [rig.avro(f"v{i}") for i in range(20)]
    values = rig.values(rig.topic([framed(schema, b"\0"), *good, framed(schema, b"\0" + b"\n\0" * 10_000), *good]))
    assert values.pop(21).startswith(f"schema {schema}: {HELPER} reached its limit of ")
    assert values == [{"w": []}, *[{"s": f"v{i}"} for i in range(20)] * 2]


def test_the_helper_ends_a_batch_whose_results_are_large(rig):
    schema = rig.registry.add(
        "nulls",
        {"type": "array", "items": {"type": "record", "name": "R", "fields": [{"name": "n" * 10_000, "type": "null"}]}},
    )
    counts = [40 + i % 20 for i in range(40)]  # each expands to 400 kB or more
    values = rig.values(rig.topic(framed(schema, bytes([2 * count, 0])) for count in counts))
    assert [len(value) for value in values] == counts
    assert max(results for _, results in rig.round_trips()) <= 3 < max(calls for calls, _ in rig.round_trips())
