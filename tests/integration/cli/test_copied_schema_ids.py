"""Records that are copied between clusters, whose registries give one schema different ids."""

import json

import pytest
from cluster import TestCluster

FIELDS = {"refunds": ("order_id", "cents"), "logins": ("user_id", "attempts")}
REFUND = {"order_id": 1, "cents": 199}


def register(cluster, directory, topics):
    for topic in topics:
        path = directory / f"{topic}-value.avsc"
        path.write_text(json.dumps({"type": "record", "name": topic,
                                    "fields": [{"name": name, "type": "long"} for name in FIELDS[topic]]}))
        cluster.flotilla("schema", "register", path)
    cluster.flotilla("topic", "create", "refunds", "scratch", "--partitions", 1, "--wait")


@pytest.fixture(scope="module")
def clusters(tmp_path_factory):
    directory = tmp_path_factory.mktemp("copies")
    with TestCluster(directory / "source", 1, 1) as source, TestCluster(directory / "target", 1, 1) as target:
        register(source, directory, ["refunds", "logins"])
        register(target, directory, ["logins", "refunds"])
        source.flotilla("produce", "refunds", "--encode", stdin=json.dumps(REFUND))
        yield source, target


def exported(source, *options):
    return source.flotilla("consume", "refunds", "--count", 1, "-o", "json", *options)


def test_id_outside_the_targets_subject_is_refused_with_a_command_that_works(clusters):
    source, target = clusters
    for reading, writing in ([], []), (["--decode"], []), (["--decode"], ["--encode"]):
        done = target.run("produce", "refunds", "--input", "json", *writing, stdin=exported(source, *reading))
        assert done.returncode == 1
        assert "schema id 1 is not in subject refunds-value" in done.stderr
    assert target.flotilla("consume", "refunds") == ""

    consume, produce = (command.split()[1:] for command in done.stderr.split("run: ")[1].split(";")[0].split("|"))
    lines = source.flotilla(*[word.replace("SOURCE", "refunds") for word in consume], "--count", 1)
    target.flotilla(*produce, stdin=lines)
    assert json.loads(target.flotilla("consume", "refunds", "--decode")) == REFUND


def test_id_of_the_subject_and_topic_without_a_subject_take_the_bytes(clusters):
    source, _ = clusters
    for topic in "refunds", "scratch":
        source.flotilla("produce", topic, "--input", "json", stdin=exported(source))
        assert json.loads(source.flotilla("consume", topic, "--decode").splitlines()[-1]) == REFUND


def test_alias_admits_the_ids_of_its_target_and_no_others(clusters):
    source, target = clusters
    for cluster in clusters:
        cluster.flotilla("topic", "create", "aliased", "--partitions", 1, "--wait")
        cluster.flotilla("schema", "config", "aliased-value", "--alias", "refunds-value")
    source.flotilla("produce", "aliased", "--input", "json", "--encode", stdin=exported(source, "--decode"))
    assert json.loads(source.flotilla("consume", "aliased", "--decode")) == REFUND
    done = target.run("produce", "aliased", "--input", "json", stdin=exported(source))
    assert done.returncode == 1 and "schema id 1 is not in subject aliased-value" in done.stderr
