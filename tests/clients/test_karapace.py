"""Follows docs/operations/external-schema-registry.md with a real Karapace, which no Debian or PyPI package provides.

    KARAPACE=/path/to/karapace tests/lib/python -m pytest -c tests/pytest.ini tests/clients/test_karapace.py

The registry starts on a Flotilla cluster and moves to a second one. With SOURCE=HOST:PORT it starts on
that Kafka cluster instead, which must be empty.
"""

import contextlib
import json
import os
import subprocess
import urllib.request
from collections.abc import Callable
from pathlib import Path
from urllib.parse import quote

from cluster import TestCluster, eventually, free_ports
from confluent_kafka.admin import AdminClient, NewTopic
from servers.schema_registry import RECORDING, configure_controller, produce, recorded_records
from web.console_client import ConsoleClient

SCHEMAS = json.loads(RECORDING.read_text())["schemas"]


def call(url, body=None, method=None):
    request = urllib.request.Request(url, body and json.dumps(body).encode(), method=method,
                                     headers={"Content-Type": "application/vnd.schemaregistry.v1+json"})
    with urllib.request.urlopen(request, timeout=120) as response:
        return json.load(response)


@contextlib.contextmanager
def karapace(bootstrap, port, directory):
    def is_master():
        assert process.poll() is None, f"Karapace has exited; see {log.name}"
        with contextlib.suppress(OSError):
            return call(f"http://127.0.0.1:{port}/master_available")["master_available"]

    settings = {"KARAPACE_BOOTSTRAP_URI": bootstrap, "KARAPACE_PORT": str(port)}
    with (directory / "karapace.log").open("a") as log, subprocess.Popen(
            [os.environ["KARAPACE"]], env=os.environ | settings, cwd=directory, stdout=log, stderr=log) as process:
        try:
            eventually("Karapace has elected itself", is_master, seconds=240, pause=1)
            yield
        finally:
            process.terminate()


def register(url, subject, schema):
    # Karapace's routes take a subject as one segment of the decoded path.
    references = [{**r, "subject": r["subject"].replace("/", ".")} for r in schema.get("references", [])]
    body = {"schema": schema["schema"], "schemaType": schema.get("schemaType", "AVRO")}
    return call(f"{url}/subjects/{quote(subject.replace('/', '.'))}/versions",
                body | ({"references": references} if references else {}))["id"]


def with_ids(record, ids):
    """Replaces the recorded id or GUID. Karapace has no GUIDs, so a header gets the id too."""
    def replaced(data):
        size = 17 if data[0] == 1 else 5
        return b"\0" + ids[data[1:size]].to_bytes(4, "big") + data[size:]

    if record["headers"]:
        return {**record, "headers": [(name, replaced(value)) for name, value in record["headers"]]}
    return {**record, "value": replaced(record["value"])}


def assert_decoded(cluster, url, records):
    lines = cluster.flotilla("consume", "orders", "--decode", "--registry", url, "-o", "json").splitlines()
    assert [row.get("value_error") or row["value_decoded"] for row in map(json.loads, lines)] == \
           [record["shown"] for record in records]


def test_karapace_serves_the_decoder_and_keeps_its_ids_through_a_migration(tmp_path, start_cluster):
    port = free_ports()
    url = f"http://127.0.0.1:{port}"
    source = os.environ.get("SOURCE") or start_cluster().bootstrap
    target = TestCluster(tmp_path / "target", 1, 1)
    configure_controller(target["controller1"], url=url)
    with karapace(source, port, tmp_path):
        ids = {}
        for schema in SCHEMAS:
            new_id = register(url, schema["subject"], schema)
            ids[schema["id"].to_bytes(4, "big")] = ids[bytes.fromhex(schema["guid"].replace("-", ""))] = new_id
        records = [with_ids(record, ids) for record in recorded_records().values()
                   if record["format"] in ("avro", "protobuf", "json-schema")]
        admin = AdminClient({"bootstrap.servers": source})
        admin.create_topics([NewTopic("orders", 1, 1)])["orders"].result()
        produce({"bootstrap.servers": source}, "orders", records)
        subjects = call(f"{url}/subjects")

    with target:
        target.flotilla("migrate", source, "--name", "registry", "--topic", "_schemas", "--yes", seconds=300)
        with karapace(target.bootstrap, port, tmp_path):
            target.flotilla("migrate", source, "--exclude", "_schemas", "--yes", seconds=300)
            assert_decoded(target, url, records)
            console = ConsoleClient.with_token(target["controller1"])
            assert {subject["name"] for subject in console.call("schema/subjects")["subjects"]} == set(subjects)
            assert "message Shipment" in console.call("schema/version", subject="protobuf-value")["schema"]
            assert register(url, "new-value", {"schema": '"double"'}) == max(ids.values()) + 1


def test_source_registry_copies_karapace_into_the_built_in_registry(
        tmp_path: Path, start_cluster: Callable[..., TestCluster]) -> None:
    port, listen = free_ports(), f"127.0.0.1:{free_ports()}"
    old, new = f"http://127.0.0.1:{port}", f"http://{listen}"
    source = os.environ.get("SOURCE") or start_cluster().bootstrap
    target = start_cluster(settings=[f"controller:schema_registry.listen={listen}"])

    def listing(url: str, query: str) -> list[tuple]:
        rows = [call(f"{url}/subjects/{subject}/versions/{version}{query}")
                for subject in call(f"{url}/subjects{query}")
                for version in call(f"{url}/subjects/{subject}/versions{query}")]
        return sorted((r["subject"], r["version"], r["id"], r["schema"], r.get("references") or []) for r in rows)

    with karapace(source, port, tmp_path):
        ids = [register(old, schema["subject"], schema) for schema in SCHEMAS]
        register(old, "retired", {"schema": '"float"'})
        call(f"{old}/config/retired", {"compatibility": "NONE"}, "PUT")
        highest = register(old, "retired", {"schema": '{"type":"array","items":"int"}'})
        call(f"{old}/subjects/retired/versions/1", method="DELETE")
        register(old, "gone", {"schema": '"float"'})
        call(f"{old}/subjects/gone", method="DELETE")

        result = target.ask("migrate", source, "--source-registry", old, "--yes", seconds=300)
        assert result["verification"]["compared"]["schemas"] == len(listing(old, "?deleted=true"))
        assert [row for row in result["verification"]["findings"] if row["area"] == "schemas"] == []
        for query in ("", "?deleted=true"):
            assert listing(new, query) == listing(old, query)
        assert call(f"{new}/config/retired")["compatibilityLevel"] == "NONE"
        for schema, schema_id in zip(SCHEMAS, ids, strict=True):
            # From a descriptor, Karapace stores a text in which maps have become repeated messages.
            is_descriptor = schema.get("schemaType") == "PROTOBUF" and not schema["schema"].startswith("syntax")
            stored = {"schema": call(f"{old}/schemas/ids/{schema_id}")["schema"]} if is_descriptor else {}
            assert register(new, schema["subject"], schema | stored) == schema_id
        assert register(new, "new-value", {"schema": '"double"'}) == highest + 10_000
        late = register(old, "late-value", {"schema": '"boolean"'})
        assert f"id {late} is registered at the source" in target.run("mirror", "verify", "migration").stdout
