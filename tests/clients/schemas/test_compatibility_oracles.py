"""Compares the compatibility checks with independent implementations. SCHEMA_SEED selects other pairs."""

import json
import os
import random
from collections import Counter
from collections.abc import Callable
from typing import Any

import pytest
from programs import run
from random_schemas import Choices, avro_schema, json_schema, pair
from schema_helper import AVRO, JSON, checker
from schema_tools import HERE, python
from servers.apache_kafka import jars


def random_pairs(make: Callable[[Choices], Any], count: int) -> list[tuple[str, ...]]:
    """Returns `count` different pairs, each in both orders."""
    rng = random.Random(os.environ.get("SCHEMA_SEED", "1"))
    pairs: dict[tuple[str, ...], None] = {}
    while len(pairs) < 2 * count:
        first, second = map(json.dumps, pair(rng, make))
        pairs[first, second] = pairs[second, first] = None
    return list(pairs)


def lines(pairs: list[tuple[str, ...]]) -> str:
    return "".join(f"{reader}\t{writer}\n" for reader, writer in pairs)


@pytest.mark.timeout(1200)
def test_avro_verdicts_agree_with_apache_avro() -> None:
    pairs = random_pairs(avro_schema, 100_000)
    verdicts = run(
        "java",
        "-XX:+UseSerialGC",
        "-XX:TieredStopAtLevel=1",
        "-cp",
        jars("avro"),
        HERE / "AvroOracle.java",
        input=lines(pairs),
    ).split()
    counts = Counter(verdicts)
    print(counts)
    with checker(AVRO) as problems:
        differences = [
            (verdict, *schemas)
            for schemas, verdict in zip(pairs, verdicts, strict=True)
            if verdict != ("INCOMPATIBLE" if problems(*schemas) else "COMPATIBLE")
        ]
    assert not differences, f"{len(differences)}, such as {min(differences, key=lambda found: len(str(found)))}"
    assert min(counts["COMPATIBLE"], counts["INCOMPATIBLE"]) > 30_000


def test_documents_of_a_json_schema_pass_every_compatible_one() -> None:
    with checker(JSON) as problems:
        compatible = [schemas for schemas in random_pairs(json_schema, 10_000) if not problems(*schemas)]
    result = json.loads(run(python(), "-B", HERE / "json_oracle.py", input=lines(compatible)))
    print(f"{len(compatible)} compatible pairs, {result['documents']} documents")
    assert not result["counterexamples"], str(result["counterexamples"][:3])
    assert len(compatible) > 5000 and result["documents"] > 100_000
