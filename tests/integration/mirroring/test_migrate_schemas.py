"""flotilla migrate and flotilla mirror with --source-registry."""

import base64
import json
from collections.abc import Iterator
from pathlib import Path

import pytest
from cluster import ACCEPTS_ACLS, TestCluster
from servers.builtin_registry import record, registry_of, with_registry
from servers.identity_provider import write_certificate
from servers.mirrors import PATIENCE, SMALL
from servers.schema_registry import SchemaRegistry, framed, produce, recorded_records

VALIDATED = "flotilla.value.schema.validation=true"


@pytest.fixture
def registry() -> Iterator[SchemaRegistry]:
    with SchemaRegistry() as server:
        server.load_recording()
        yield server


@pytest.fixture
def clusters(tmp_path: Path) -> Iterator[list[TestCluster]]:
    east, west = (with_registry(TestCluster(tmp_path / name, 1, 1, SMALL)) for name in ("east", "west"))
    with east, west:
        yield [east, west]


def test_migration_brings_the_schemas_that_decode_its_records(
        clusters: list[TestCluster], registry: SchemaRegistry, tmp_path: Path) -> None:
    source, target = clusters
    records = [r for r in recorded_records().values() if r["format"] in ("avro", "protobuf", "json-schema")]
    source.flotilla("topic", "create", "orders", "--wait")
    produce({"bootstrap.servers": source.bootstrap}, "orders", records)
    broken_id = registry.add("legacy", "{not a schema")
    registry.authorization = "Basic " + base64.b64encode(b"mover:s3cret").decode()
    (tmp_path / "login").write_text("mover:s3cret\n")
    (tmp_path / "login").chmod(0o600)
    migrate = ("migrate", source.bootstrap, "--source-registry", registry.url, *PATIENCE)
    login = ("--source-registry-credentials", tmp_path / "login")

    refused = target.run(*migrate, "--dry-run")
    assert (refused.returncode, "HTTP status 401" in refused.stdout) == (1, True), refused
    result = target.ask(*migrate, *login, "--no-promote")
    assert result["checks"]["schema_versions"] == result["verification"]["compared"]["schemas"] == len(registry.schemas)
    status = target.flotilla("mirror", "status", "migration")
    assert f"id {broken_id} is kept for old records" in status and "s3cret" not in status
    assert registry_of(target).get(f"/schemas/ids/{broken_id}")["schema"] == "{not a schema"
    lines = target.flotilla("consume", "orders", "--decode", "--registry", registry_of(target).url, "-o", "json")
    rows = map(json.loads, lines.splitlines())
    assert [row.get("value_error") or row["value_decoded"] for row in rows] == [r["shown"] for r in records]
    assert "again" in target.run("mirror", "update", "migration", "--source-registry", registry.url).stderr

    registry.add("new", '"int"')
    assert target.ask("mirror", "verify", "migration")["compared"]["schemas"] == len(registry.schemas)
    registry.schemas[-1]["schema"] = '"long"'
    differing = target.run("mirror", "verify", "migration")
    assert (differing.returncode, "means another schema here" in differing.stdout) == (1, True), differing
    registry.overrides["/subjects"] = (200, b"<html>")
    assert "not compared 1" in target.run("mirror", "verify", "migration").stderr
    target.flotilla("mirror", "verify", "migration", "--skip", "schemas")
    target.flotilla("mirror", "update", "migration", "--no-source-registry")
    assert registry_of(target).register("own", '"double"') > len(registry.schemas) + 10_000


@pytest.mark.ci
def test_migration_keeps_an_alias_and_translates_the_validation(clusters: list[TestCluster]) -> None:
    source, target = clusters
    settings = ("value.schema.validation=true", "value.subject.name.strategy=RecordNameStrategy")
    source.flotilla("topic", "create", "events", "--wait", *(f"--config=confluent.{s}" for s in settings))
    schema_id = registry_of(source).register("Order", record("Order"))
    source.flotilla("schema", "config", "old-value", "--alias", "Order")
    target.flotilla("migrate", source.bootstrap, "--source-registry", registry_of(source).url, "--yes", *PATIENCE)
    assert registry_of(target).get("/subjects/old-value/versions/latest")["id"] == schema_id
    produce({"bootstrap.servers": target.bootstrap}, "events", [framed(schema_id, b"")])
    assert "RecordNameStrategy" in target.run("produce", "events", stdin="plain\n").stderr


@pytest.mark.full
def test_ids_and_validation_survive_a_failover_and_the_way_back(clusters: list[TestCluster]) -> None:
    east, west = clusters
    registry_of(east).ok("PUT", "/config", {"compatibility": "NONE"})
    east.flotilla("topic", "create", "orders", "--config", VALIDATED, "--wait")
    ids = {"int": registry_of(east).register("orders-value", '"int"')}
    west.flotilla("mirror", "create", "east", east.bootstrap, "--source-registry", registry_of(east).url, "--wait",
                  *PATIENCE)
    west.flotilla("mirror", "verify", "east")
    west.flotilla("mirror", "failover", "east", "--yes")
    ids["long"] = registry_of(east).register("orders-value", '"long"')
    ids["string"] = registry_of(west).register("orders-value", '"string"')
    produce({"bootstrap.servers": west.bootstrap}, "orders", [framed(ids["string"], b"\2x")])
    assert "subject orders-value" in west.run("produce", "orders", stdin="plain\n").stderr
    assert f"id {ids['long']} is registered at the source" in west.run("mirror", "verify", "east").stdout

    east.flotilla("mirror", "create", "west", west.bootstrap, "--source-registry", registry_of(west).url,
                  "--reverse", "--wait", *PATIENCE)
    east.flotilla("mirror", "promote", "west", "--yes", "--wait", *PATIENCE)
    assert registry_of(east).get("/subjects/orders-value/versions/2")["id"] == ids["string"]
    for avro_type, schema_id in ids.items():
        assert avro_type in registry_of(east).get(f"/schemas/ids/{schema_id}")["schema"]
    assert registry_of(east).register("orders-value", '"double"') > max(ids.values())


@pytest.mark.full
def test_large_registry_is_copied_over_https_with_a_token(clusters: list[TestCluster], tmp_path: Path) -> None:
    source, target = clusters
    (certificate, key), token = write_certificate(tmp_path), tmp_path / "token"
    token.write_text("Bearer abc")
    token.chmod(0o600)
    rows = [{"subject": f"team/{n % 10} ä", "version": n, "id": n, "schema": record(f"R{n}", "note")}
            for n in range(1, 2501)]
    with SchemaRegistry((certificate, key)) as server:
        server.authorization = "Bearer abc"
        server.overrides["/schemas"] = (200, json.dumps(rows).encode())
        create = ("mirror", "create", "m", source.bootstrap, "--source-registry", server.url,
                  "--source-registry-credentials", token, "--wait", *PATIENCE)
        assert "see --source-registry-ca" in target.run(*create).stderr
        assert target.ask(*create, "--source-registry-ca", certificate)["schemas"]["findings"] == []
    source.flotilla("mirror", "create", "back", target.bootstrap, "--source-registry", registry_of(target).url,
                    "--wait", *PATIENCE)
    copied = registry_of(source).get("/schemas")
    assert len(copied) == len(rows) and copied == registry_of(target).get("/schemas")


def test_dry_run_names_the_subjects_that_no_acl_covers(start_cluster, tmp_path: Path) -> None:
    source = start_cluster(brokers=1, settings=[ACCEPTS_ACLS])
    source.flotilla("topic", "create", "orders", "--wait")
    source.flotilla("acl", "add", "app", "--operation", "read", "--topic", "bank.", "--prefixed")
    enforcing = [*SMALL, "authorization=enforce", "super_users=User:ANONYMOUS"]
    with SchemaRegistry() as registry, TestCluster(tmp_path / "target", 1, 1, enforcing) as target:
        for n, subject in enumerate(("shop.Sale", "prod-db.Row", "bank.Loan", "orders-shop.Order", "gone-value")):
            registry.add(subject, record(f"R{n}"))
        shown = target.flotilla("migrate", source.bootstrap, "--source-registry", registry.url, "--dry-run")
    (line,) = (line for line in shown.splitlines() if "belongs to no topic" in line)
    assert set(line.split(": ")[1].split(", ")) == {"shop.Sale", "prod-db.Row"}
