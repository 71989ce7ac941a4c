"""A mirror meets a registry that is in use, or a source that shows only a part of its schemas."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest
from cluster import TestCluster
from servers.builtin_registry import record, reference, registry_of, with_registry
from servers.mirrors import PATIENCE, SMALL
from servers.schema_registry import SchemaRegistry


@pytest.fixture(scope="module")
def source(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    with TestCluster(tmp_path_factory.mktemp("source") / "cluster", 1, 1, SMALL) as cluster:
        cluster.flotilla("topic", "create", "orders", "--wait")
        yield cluster.bootstrap


@pytest.fixture
def target(tmp_path: Path) -> Iterator[TestCluster]:
    with with_registry(TestCluster(tmp_path / "target", 1, 1, SMALL)) as cluster:
        yield cluster


@pytest.fixture
def registry() -> Iterator[SchemaRegistry]:
    with SchemaRegistry() as server:
        yield server


def dry_run(target: TestCluster, source: str, registry: SchemaRegistry, status: int) -> str:
    done = target.run("migrate", source, "--source-registry", registry.url, "--dry-run", *PATIENCE)
    assert done.returncode == status, done
    return " ".join(done.stdout.split())


def create_mirror(target: TestCluster, source: str, registry: SchemaRegistry) -> None:
    target.flotilla("mirror", "create", "m", source, "--source-registry", registry.url, "--wait", *PATIENCE)


def test_mirror_without_a_registry_warns_of_the_ids_in_use(target, source):
    assert "wrong schema" not in target.flotilla("migrate", source, "--dry-run", *PATIENCE)
    registry_of(target).register("own-value", '"int"')
    assert "wrong schema" in target.flotilla("migrate", source, "--dry-run", *PATIENCE)
    assert "wrong schema" in target.run("mirror", "create", "m", source).stderr


def test_missing_reference_does_not_bind_to_an_older_local_schema(target, source, registry):
    registry_of(target).register("salaries", record("D", salary="int"))
    registry.add("orders-value", record("Order", d="D"), references=[reference("D", "salaries")])
    registry.schemas[0]["id"] = 7
    assert "version 1 of subject salaries, which cannot be copied" in dry_run(target, source, registry, 1)


@pytest.mark.ci
def test_missing_reference_does_not_bind_to_a_later_local_schema(target, source, registry):
    registry.add("orders-value", record("Order", d="D"), references=[reference("D", "detail")])
    create_mirror(target, source, registry)
    target.flotilla("mirror", "promote", "m", "--leave-source-writable", "--yes", "--wait", *PATIENCE)
    registry_of(target).register("detail", record("D", unrelated="int"))
    assert registry_of(target).get("/subjects/detail/versions") == [2]


@pytest.mark.ci
def test_verify_finds_a_subject_that_the_source_created_again_after_the_promotion(target, source, registry):
    registry.add("orders-value", '"int"')
    registry.schemas[0]["version"] = 3
    create_mirror(target, source, registry)
    target.flotilla("mirror", "promote", "m", "--leave-source-writable", "--yes", "--wait", *PATIENCE)
    registry.schemas[0] |= {"version": 1, "id": 6, "schema": '"string"'}
    assert "id 6 is registered at the source" in target.run("mirror", "verify", "m").stdout


def test_empty_registry_passes_no_check(target, source, registry):
    assert "lists no schemas" in dry_run(target, source, registry, 1)
    create_mirror(target, source, registry)
    assert "not compared 1" in target.run("mirror", "verify", "m").stderr


def test_what_the_source_fails_to_show_is_a_blocker(target, source, registry):
    registry.add("orders-value", '"int"')
    for path, response, finding in (
        ("/contexts", (500, b"{}"), "the contexts"),
        ("/mode/orders-value", (500, b"{}"), "the mode"),
        ("/subjects?deleted=true", (200, json.dumps(["orders-value", "gone/x"]).encode()), "subject gone/x"),
    ):
        registry.overrides = {path: response}
        assert finding in dry_run(target, source, registry, 1)


def test_dry_run_names_a_local_subject_whose_compatibility_level_would_change(target, source, registry):
    registry.add("orders-value", '"int"')
    registry.schemas[0]["id"] = 7
    registry.overrides["/config"] = (200, b'{"compatibilityLevel": "NONE"}')
    registry_of(target).register("own-value", '"long"')
    assert "global compatibility level NONE" in dry_run(target, source, registry, 0)
    registry_of(target).ok("PUT", "/config/own-value", {"compatibility": "FULL"})
    assert "global compatibility level" not in dry_run(target, source, registry, 0)


@pytest.mark.ci
def test_displaced_schema_stays_with_the_topic_of_its_subject(target, source, registry):
    old_id = registry.add("com.example.Order", '"int"')
    create_mirror(target, source, registry)
    registry.schemas = [{"subject": "com.example.Order", "version": 1, "id": 6, "schema": '"long"'}]
    target.flotilla("mirror", "promote", "m", "--leave-source-writable", "--yes", "--wait", *PATIENCE)
    [subject] = registry_of(target).get(f"/schemas/ids/{old_id}/subjects?deleted=true")
    assert subject.rpartition("-")[0] == "com.example.Order"
