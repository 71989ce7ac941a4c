"""flotilla schema, against the built-in registry."""

import json
from pathlib import Path
from typing import Any

import pytest
from cluster import TestCluster

ID = {"name": "id", "type": "long"}
NOTE = {"name": "note", "type": "string"}


def avro_file(path: Path, *fields: dict[str, Any]) -> Path:
    path.write_text(json.dumps({"type": "record", "name": "Order", "fields": fields}, indent=2))
    return path


def check(cluster: TestCluster, *words: str | Path) -> tuple[int, list[str]]:
    done = cluster.run("schema", "check", *words, "-o", "json")
    return done.returncode, [row["result"] for row in json.loads(done.stdout)]


def versions(cluster: TestCluster, *words: str) -> list[int]:
    return [row["version"] for row in cluster.ask("schema", "list", *words)]


def test_shown_schema_registers_as_the_same_version(shared_cluster: TestCluster, tmp_path: Path) -> None:
    cluster, subject, file = shared_cluster, "a/b ü?&%", tmp_path / "shown.proto"
    text = 'syntax = "proto3";\n// Größe\nmessage M {\n\tint32 a = 1;\n}\n'
    file.write_text(text, encoding="utf-16")
    first = cluster.ask("schema", "register", file, "--subject", subject)
    assert cluster.ask("schema", "register", file, "--subject", subject + "2")["id"] == first["id"]
    assert (
        cluster.flotilla("schema", "show", subject) == cluster.flotilla("schema", "show", "--id", first["id"]) == text
    )
    file.write_text(text)
    assert cluster.ask("schema", "register", file, "--subject", subject) == first
    assert cluster.ask("schema", "list", subject) == [first]
    assert first in cluster.ask("schema", "list")


def test_check_gives_each_verdict_and_registers_nothing(shared_cluster: TestCluster, tmp_path: Path) -> None:
    cluster, file = shared_cluster, avro_file(tmp_path / "checked-value.avsc", ID)
    invalid = avro_file(tmp_path / "other-key.avsc", ID, ID)
    assert check(cluster, file) == (4, ["no_subject"])
    assert check(cluster, file, "--allow-new") == (0, ["new"])
    cluster.flotilla("schema", "register", file)
    assert check(cluster, invalid, file, "--allow-new") == (1, ["invalid", "registered"])
    assert check(cluster, avro_file(file, ID, NOTE | {"default": ""})) == (0, ["compatible"])
    assert check(cluster, avro_file(file, ID, NOTE)) == (1, ["incompatible"])
    for command in ("check", "register"):
        done = cluster.run("schema", command, file)
        assert done.returncode == 1 and "READER_FIELD_MISSING_DEFAULT_VALUE at Order.note" in done.stdout + done.stderr
    cluster.flotilla("schema", "config", "checked-value", "--compatibility", "NONE")
    assert check(cluster, file) == (0, ["unchecked"])
    assert versions(cluster, "checked-value") == [1]


def test_check_fails_a_revert_that_cannot_read_the_latest_version(shared_cluster: TestCluster, tmp_path: Path) -> None:
    cluster, file = shared_cluster, tmp_path / "reverted-value.avsc"
    history = [ID | {"type": "int"}, ID, ID | {"doc": "the latest"}]
    for field in history:
        cluster.flotilla("schema", "register", avro_file(file, field))
    assert check(cluster, avro_file(file, history[0])) == (1, ["superseded"])
    assert check(cluster, avro_file(file, history[1])) == (0, ["registered"])
    cluster.flotilla("schema", "config", "reverted-value", "--compatibility", "FULL_TRANSITIVE")
    assert check(cluster, avro_file(file, history[2])) == (0, ["registered"])


def test_check_goes_on_after_a_file_that_cannot_be_read(shared_cluster: TestCluster, tmp_path: Path) -> None:
    files = avro_file(tmp_path / "a-key.avsc"), tmp_path / "b-key.avsc", avro_file(tmp_path / "c-key.avsc", ID, ID)
    assert check(shared_cluster, *files, "--allow-new") == (2, ["new", "invalid"])


def test_check_compares_the_referenced_versions(shared_cluster: TestCluster, tmp_path: Path) -> None:
    cluster, part, whole = shared_cluster, tmp_path / "part.json", tmp_path / "whole-value.json"
    for kind in ("integer", "number"):
        part.write_text(json.dumps({"type": kind}))
        cluster.flotilla("schema", "register", part, "--subject", "part")
    whole.write_text('{"items": {"$ref": "part.json"}}')
    assert check(cluster, whole) == (1, ["invalid"])
    cluster.flotilla("schema", "register", whole, "--reference", "part.json=part")
    assert cluster.ask("schema", "show", "whole-value")["references"][0]["version"] == 2
    assert check(cluster, whole, "--reference", "part.json=part:1") == (1, ["incompatible"])
    assert cluster.run("schema", "delete", "part").returncode == 1


def test_permanent_deletion_needs_a_soft_one_and_a_confirmation(shared_cluster: TestCluster, tmp_path: Path) -> None:
    cluster, file = shared_cluster, tmp_path / "gone-value.avsc"
    first = cluster.ask("schema", "register", avro_file(file, ID | {"doc": "gone"}))
    cluster.flotilla("schema", "register", avro_file(file))
    delete = ("schema", "delete", "gone-value", "1")
    assert cluster.run(*delete, "--permanent", "--yes", "--if-exists").returncode == 1
    assert cluster.ask(*delete)["versions"] == [1]
    assert (versions(cluster, "gone-value"), versions(cluster, "gone-value", "--deleted")) == ([2], [1, 2])
    assert [cluster.run(*delete, *more).returncode for more in ([], ["--if-exists"], ["--permanent"])] == [4, 0, 2]
    assert "gone" in cluster.flotilla("schema", "show", "--id", first["id"])
    cluster.flotilla(*delete, "--permanent", "--yes")
    assert cluster.run("schema", "show", "--id", first["id"]).returncode == 4
    assert cluster.ask("schema", "delete", "gone-value")["versions"] == [2]
    assert cluster.run("schema", "list", "gone-value").returncode == 4


def test_config_sets_and_lifts_a_read_only_mode_together_with_a_level(shared_cluster: TestCluster) -> None:
    def config(*words: str) -> list[Any]:
        return list(shared_cluster.ask("schema", "config", *words).values())

    assert config("set", "--mode", "READONLY", "--compatibility", "FULL") == ["set", "FULL", False, "READONLY"]
    assert config() == config("--global", "--reset") == [None, "BACKWARD_TRANSITIVE", False, "READWRITE"]
    assert config("set", "--mode", "READWRITE", "--normalize", "true") == ["set", "FULL", True, "READWRITE"]
    assert config("set", "--reset") == config("set", "--reset") == ["set", "BACKWARD_TRANSITIVE", False, "READWRITE"]


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        (["config", "--compatibility", "NONE"], "--global"),
        (["config", "", "--compatibility", "NONE"], "empty"),
        (["delete", "orders-value", ""], "invalid version"),
        (["delete", "orders-value", "latest"], "by its number"),
        (["register", "order.avsc"], "--subject"),
        (["check", "orders-value.txt"], "--type"),
        (["check", "missing-value.avsc"], "missing-value.avsc"),
    ],
)
def test_a_slip_is_a_usage_error(shared_cluster: TestCluster, words: list[str], reason: str) -> None:
    done = shared_cluster.run("schema", *words)
    assert done.returncode == 2 and reason in done.stderr


@pytest.mark.parametrize(
    ("extension", "text", "reason"),
    [
        ("avsc", '{"type":"array","items":' * 200 + '"int"' + "}" * 200, "deeper than 100"),
        ("json", '{"not":' * 200 + "{}" + "}" * 200, "deeper than 100"),
        ("proto", "message M {" * 200 + "}" * 200, "deeper than 100"),
        ("proto", f"message {'M' * 200_000} {{" + "".join(f"message N{i} {{}}" for i in range(9000)) + "}", "limit of"),
    ],
    ids=["avro", "json", "protobuf", "memory"],
)
def test_a_schema_beyond_a_limit_does_not_affect_the_next(
    shared_cluster: TestCluster, tmp_path: Path, extension: str, text: str, reason: str
) -> None:
    file = tmp_path / f"large-value.{extension}"
    file.write_text(text)
    done = shared_cluster.run("schema", "check", file, avro_file(tmp_path / "small-value.avsc"), "--allow-new")
    assert done.returncode == 1 and reason in done.stdout and "valid as the first version of small-value" in done.stdout


def test_results_are_whole_lines_and_an_extension_has_any_case(shared_cluster: TestCluster, tmp_path: Path) -> None:
    delete = ["delete", "line-key", "--if-exists"]
    for words in (["register", avro_file(tmp_path / "line-key.AVSC")], delete, delete):
        assert shared_cluster.flotilla("schema", *words).endswith(".\n")


@pytest.mark.full
@pytest.mark.parametrize(("keyword", "count"), [("enum", 30_000), ("oneOf", 800)])
def test_a_long_enumeration_is_compared_within_the_limits(
    shared_cluster: TestCluster, tmp_path: Path, keyword: str, count: int
) -> None:
    file = tmp_path / f"{keyword}-value.json"
    values = [f"v{i}" if keyword == "enum" else {"const": f"v{i}"} for i in range(count)]
    file.write_text(json.dumps({keyword: values[1:]}))
    shared_cluster.flotilla("schema", "register", file)
    for changed, result in ((values, (0, ["compatible"])), (values[2:], (1, ["incompatible"]))):
        file.write_text(json.dumps({keyword: changed}))
        assert check(shared_cluster, file) == result
