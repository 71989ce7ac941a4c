"""The data that needs feature level 4: schemas, a validated topic, a mirror's new options, and restorable topics.

The bucket's new objects come with level_3_data.py. `write` stores the rest, `observe` reads it without changing it,
and `resume` finishes the work that `write` left open.
"""

import json
from typing import Any

from cluster import TestCluster
from level_2_data import PATIENCE, columns, run
from level_3_data import TIERED
from servers import mirrors
from servers.builtin_registry import record, reference, registry_of

INVOICE = record("Invoice", total="Money")
RETIRED = record("Retired")


# ---- writing ----


def _write_schemas(cluster: TestCluster) -> int:
    """Returns the highest id, whose schema is erased."""
    registry, money = registry_of(cluster), [reference("Money", "money")]
    registry.register("money", record("Money", cents="long"))
    registry.register("invoices-value", INVOICE, references=money)
    registry.register("invoices-value", record("Invoice", "note", total="Money"), references=money)
    registry.ok("DELETE", "/subjects/invoices-value/versions/2")
    registry.register("clicks-value", 'syntax = "proto3"; message Click { string page = 1; }', schemaType="PROTOBUF")
    registry.register("notes-value", json.dumps({"type": "object"}), schemaType="JSON")
    registry.ok("PUT", "/config", {"compatibility": "FULL"})
    registry.ok("PUT", "/config/invoices-value", {"compatibility": "FULL_TRANSITIVE", "normalize": True})
    registry.ok("PUT", "/mode/money", {"mode": "READONLY"})
    retired_id = registry.register("retired", RETIRED)
    registry.ok("DELETE", "/subjects/retired")
    registry.ok("DELETE", "/subjects/retired?permanent=true")
    return retired_id


def _write_mirror(cluster: TestCluster, source: TestCluster) -> None:
    for topic in ("narrow.kept", "narrow.excluded"):
        mirrors.fill(source, topic, 3, "--config", "retention.ms=-1")
    run(cluster, f"mirror create narrow {source.bootstrap} --topic narrow* --group narrow* --no-acls --no-quotas "
                 "--exclude-topic narrow.excluded --exclude-group narrow.readers --replication 1 --wait")
    run(cluster, "mirror pause narrow")
    mirrors.wait_topic(cluster, "narrow", "narrow.kept", state="paused")


def write(cluster: TestCluster, source: TestCluster) -> dict[str, Any]:
    retired_id = _write_schemas(cluster)
    _write_mirror(cluster, source)
    run(cluster, f"topic create invoices {TIERED} --config flotilla.value.schema.validation=true")
    run(cluster, "produce invoices --encode", '{"total": {"cents": 250}}\n')
    run(cluster, f"topic create regretted {TIERED}")
    run(cluster, "produce regretted", "still needed\n")
    run(cluster, "remote upload")
    run(cluster, "topic restore regretted --as duplicate --yes")
    run(cluster, "topic delete regretted --yes --wait")
    return {"retired_schema_id": retired_id}


# ---- reading ----


def observe_bucket(cluster: TestCluster) -> dict[str, Any]:
    """What a cluster that is restored from the bucket has too."""
    registry = registry_of(cluster)
    versions = [{"references": []} | version for version in registry.get("/schemas?deleted=true")]
    return {
        "schemas": columns(versions, "subject version id guid schema references"),
        "live_versions": columns(registry.get("/schemas"), "subject version"),
        "compatibility": registry.get("/config")["compatibilityLevel"],
        "subject_settings": columns([registry.get("/config/invoices-value")], "compatibilityLevel normalize"),
        "subject_mode": registry.get("/mode/money")["mode"],
        "invoices": run(cluster, "consume invoices --decode"),
        "duplicate": run(cluster, "consume duplicate"),
    }


def observe(cluster: TestCluster) -> dict[str, Any]:
    mirror = cluster.ask("mirror", "status", "narrow", *PATIENCE)
    options = columns([mirror | mirror["selection"]], "replication_factor topic_excludes group_excludes")
    return {**observe_bucket(cluster), "mirror_options": options}


def resume(cluster: TestCluster, manifest: dict[str, Any]) -> None:
    registry = registry_of(cluster)
    known = {"schema": INVOICE, "references": [reference("Money", "money")]}
    assert registry.ok("POST", "/subjects/invoices-value", known)["version"] == 1, "the stored hashes still match"
    assert registry.register("new", record("New")) > manifest["retired_schema_id"]
    assert "schema" in cluster.run("produce", "invoices", stdin="plain text\n").stderr
    run(cluster, "produce invoices --encode", '{"total": {"cents": 1}}\n')

    run(cluster, "topic restore regretted --yes")
    assert run(cluster, "consume regretted") == ["still needed"]
