"""Streams groups respond to scripted heartbeats as Apache Kafka did."""

import json

import pytest
from streams_answers import RECORDED, SCRIPTS, answers_of

KAFKA = {
    name: json.loads(answer) for name, answer in (line.split("\t") for line in RECORDED.read_text().splitlines()[1:])
}
# docs/reference/kafka-compatibility.md gives the reasons.
INTENDED = {
    "requests/unknown group": 25,
    "requests/unknown partition": 0,
    "topologies/repeated id": 130,
    "topologies/copartition index": 130,
    "topologies/changed with members": 131,
    "topologies/changed when empty": 0,
    "reconciliation/lost response": [[2, 0, 0]],
    "standbys/scale out": [[4, 0, 0], [0, 0, 2]],
    "shutdown/only the newcomer is left": False,
}


@pytest.mark.parametrize("script", SCRIPTS)
def test_answers_are_those_of_kafka(shared_cluster, script):
    expected = {name: answer for name, answer in (KAFKA | INTENDED).items() if name.startswith(f"{script.__name__}/")}
    assert answers_of(shared_cluster.bootstrap, script) == expected


def test_each_intended_difference_is_one():
    assert [name for name, answer in INTENDED.items() if KAFKA[name] == answer] == []
