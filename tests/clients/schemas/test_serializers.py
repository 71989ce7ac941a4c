"""Real serializers use the built-in registry. Their records then pass validation, and the CLI decodes them."""

import json
from collections import defaultdict
from collections.abc import Iterator

import pytest
from cluster import TestCluster
from programs import run
from schema_tools import HERE, node, python
from servers.builtin_registry import registry_of, with_registry
from servers.schema_registry import produce

PROGRAMS = {
    "python": lambda: [python(), "serializers.py"],
    "go": lambda: ["go", "run", "serializers.go"],
    "node": lambda: node("serializers.js"),
}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[TestCluster]:
    with with_registry(TestCluster(tmp_path_factory.mktemp("cluster"), controllers=1, brokers=1)) as started:
        yield started


@pytest.mark.parametrize(("language", "topic_count"), [("python", 4), ("go", 2), ("node", 5)])
def test_serializers_need_only_the_address(cluster: TestCluster, language: str, topic_count: int) -> None:
    records, values = defaultdict(list), defaultdict(list)
    for row in map(json.loads, run(*PROGRAMS[language](), registry_of(cluster).url, cwd=HERE).splitlines()):
        headers = [(name, bytes.fromhex(content)) for name, content in row.get("headers", [])]
        records[row["topic"]].append({"value": bytes.fromhex(row["hex"]), "headers": headers})
        values[row["topic"]].append(row["value"])
    assert len(records) == topic_count
    for topic, expected in values.items():
        cluster.flotilla("topic", "create", topic, "--config", "flotilla.value.schema.validation=true", "--wait")
        produce({"bootstrap.servers": cluster.bootstrap}, topic, records[topic])
        rows = map(json.loads, cluster.flotilla("consume", topic, "--decode", "-o", "json").splitlines())
        assert [row.get("value_error") or row["value_decoded"] for row in rows] == expected
        assert len(cluster.ask("schema", "list", f"{topic}-value")) == 1
