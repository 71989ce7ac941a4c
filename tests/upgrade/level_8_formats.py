"""Finds each format of feature level 8 in the files of a stopped cluster.

Many of them are written only under a condition that no command shows, and a reader falls back on other data without
them. A recording that lacks one would therefore pass its tests and protect nothing.
"""

import contextlib
import json
import re
import sqlite3
import struct
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import wire
from cluster import ROOT
from level_3_data import OBJECTS_FILE

# proto/internal_batch.h and broker/partition/partition_extension.h
INTERNAL_MAGIC = 0x7F
ENTRY_TYPES = {4: "command", 5: "log_start", 9: "share", 10: "forward", 11: "staging", 12: "mirror"}
SECTIONS = {1: "share", 2: "forward", 3: "staging", 4: "mirror", 6: "arrivals", 7: "dedup", 8: "gap"}
REDRIVE_FORMAT, FEED_FORMAT, KEYS_FORMAT = 128, 160, 192
START_KEYS = {10001: "group_start", 10002: "topic_start", 10003: "partition_start"}

# A name is the place, followed by the path of a field that is neither zero nor empty.
EXPECTED = """
    command.found.authorization command.finish_delete.deleted_ms command.undelete_topic
    command.update_mirror.user_stamps.is_copy command.update_mirror.source_options command.update_mirror.user_key_ids
    command.steer_mirror.is_emptied command.restore_topic.plan.progress_since_ms
    command.delete_topic.staging_ids command.delete_topic.queue_group
    command.restore_topic.staging command.restore_topic.queue_group
    table.standby_stamps row.authorization row._authorization.options row._authorization.in.force
    row._authorization.gap.since.ms row._files.log.retention.ms row._files.tiering row._copied.tiering
    row._kept.flotilla.queue.group row._kept.loss.0 row._kept.loss.3 row.flotilla.fenced.by
    subscription.from subscription.stable subscription.until subscription.owner subscription.topic_arn
    log.arrivals log.gap log.keys log.feed_intent log.redrive_original log.staging.endings log.mirror.behind
    log.share.changes.is_skip log.share.changes.keeps_history log.share.changes.is_dismissal
    state.arrivals state.gap state.dedup state.keys state.feed_intent state.staging.pages_max
    state.mirror.source_end_offset state.share.history state.share.groups.skipped_offset state.share.groups.dismissed
    coordinator.group_start coordinator.topic_start coordinator.partition_start coordinator.awaited
    bucket.arrival bucket.gap
"""


class StoredSchema(wire.Api):
    def _read_struct(self, reader: wire.Reader, struct_: Any, version: int) -> Any:
        """A struct from another schema has that schema's version."""
        if struct_.schema in (None, self.schema):
            return super()._read_struct(reader, struct_, version)
        return StoredSchema(struct_.schema)._read_struct(reader, struct_, struct_.schema.versions.hi)


class Decoder:
    """Reads the structs of proto/schema, each from the position of a wire.Reader."""

    def __init__(self) -> None:
        self._schemas = [wire.generate.parse_schema(str(path)) for path in (ROOT / "proto/schema").rglob("*.schema")]
        wire.generate.resolve(self._schemas)

    def __call__(self, name: str, reader: wire.Reader, version: int = 0) -> dict[str, Any]:
        schema = next(schema for schema in self._schemas if name in schema.scope)
        return dict(StoredSchema(schema)._read_struct(reader, schema.scope[name], version))


def _paths(prefix: str, value: Any) -> Iterator[str]:
    if value:
        yield prefix
    if isinstance(value, list):
        for item in value:
            yield from _paths(prefix, item)
    elif isinstance(value, dict):
        for key, inner in value.items():
            yield from _paths(f"{prefix}.{key}", inner)


def _member(prefix: str, union: dict[str, Any]) -> Iterator[str]:
    return _paths(f"{prefix}.{union['kind']}", union)


def _intent(decode: Decoder, place: str, context: bytes) -> Iterator[str]:
    if context[:1] == bytes([FEED_FORMAT]):
        yield f"{place}.feed_intent"
    elif context[:1] == bytes([REDRIVE_FORMAT]):
        decode("redrive_intent", reader := wire.Reader(context))
        with contextlib.suppress(wire.WireError):
            yield from _paths(f"{place}.redrive_original", decode("redrive_original", reader))


def _entry(decode: Decoder, kind: str, payload: bytes) -> Iterator[str]:
    reader = wire.Reader(payload)
    if kind == "command":
        yield from _member("command", decode("metadata_entry", reader, 1)["command"])
    elif kind == "log_start" and len(payload) >= 24:
        yield "log.arrivals" if len(payload) > 24 else "log.gap"
    elif kind == "share" and payload[0] == KEYS_FORMAT:
        yield "log.keys"
    elif kind == "share" and payload[0] == 3:
        yield from _paths("log.share", decode("share_entry", reader, 3))
    elif kind == "forward" and (entry := decode("forward_entry", reader))["kind"] == "open":
        yield from _intent(decode, "log", entry["intent"]["context"])
    elif kind in ("staging", "mirror"):
        yield from _member(f"log.{kind}", decode(f"{kind}_entry", reader))


def _segment(decode: Decoder, data: bytes) -> Iterator[str]:
    for batch in wire.batches(data):
        body = data[batch["position"] + wire.BATCH.size : batch["position"] + 12 + batch["length"]]
        if batch["magic"] == INTERNAL_MAGIC and batch["attributes"] in ENTRY_TYPES:
            yield from _entry(decode, ENTRY_TYPES[batch["attributes"]], body)
        elif b"growers" in body:
            yield from (f"coordinator.{name}" for key, name in START_KEYS.items()
                        if struct.pack(">hh", key, 7) + b"growers" in body)
        elif b"skippers" in body and wire.uvarint(10030) + bytes([9, 2]) in body:  # the tag, with one hash
            yield "coordinator.awaited"


def _section(decode: Decoder, kind: str, data: bytes) -> Iterator[str]:
    yield f"state.{kind}"
    reader = wire.Reader(data)
    if kind == "share" and data[:1] == bytes([KEYS_FORMAT]):
        yield "state.keys"
    elif kind == "share" and data[:1] == bytes([3]):
        yield from _paths("state.share", decode("share_snapshot", reader, 3))
    elif kind == "forward":
        for intent in decode("forward_snapshot", reader)["intents"]:
            yield from _intent(decode, "state", intent["context"])
    elif kind == "mirror":
        yield from _paths("state.mirror", decode("mirror_state", reader))
    elif kind == "staging":
        with contextlib.suppress(wire.WireError):
            parts = [decode(f"staging_{part}", reader) for part in ("snapshot", "rules", "copying", "endings")]
            yield from _paths("state.staging", parts[-1])


def _state_file(decode: Decoder, data: bytes) -> Iterator[str]:
    """broker/partition/partition_state.c has the layout."""
    reader = wire.Reader(data)
    if reader.take(31)[4:6] != struct.pack(">h", 3):
        return
    reader.take(reader.scalar(">I") + 4)
    for _ in range(reader.scalar(">H")):
        tag, section = reader.scalar(">H"), reader.take(reader.scalar(">I"))
        if tag in SECTIONS and section:
            yield from _section(decode, SECTIONS[tag], section)


def _database(path: Path) -> Iterator[str]:
    """It reads a copy, because SQLite would otherwise move the write-ahead log into the recorded file."""
    with tempfile.TemporaryDirectory() as directory:
        for file in path.parent.glob(f"{path.name}*"):
            file.copy_into(directory)
        with contextlib.closing(sqlite3.connect(Path(directory, path.name))) as database:
            yield from _paths("table.standby_stamps", database.execute("SELECT * FROM standby_stamps").fetchone())
            query = "SELECT name, value FROM topic_configs UNION SELECT name, value FROM cluster_configs"
            for name, value in database.execute(query):
                yield f"row.{loss[0]}" if (loss := re.match(r"_kept\.loss\.\d", name)) else f"row.{name}"
                if name == "flotilla.queue.subscriptions":
                    yield from (f"subscription.{key}" for key in re.findall(r"[?&](\w+)=", value))


def stored_formats(folder: Path) -> set[str]:
    decode, found = Decoder(), set()
    for path in folder.glob("**/data/**/*"):
        if path.suffix == ".log" and path.stem[0].isdigit():
            found.update(_segment(decode, path.read_bytes()))
        elif path.name.startswith("state-"):
            found.update(_state_file(decode, path.read_bytes()))
        elif path.name == "metadata.db":
            found.update(_database(path))
    keys = "\n".join(json.loads((folder / OBJECTS_FILE).read_text()))
    patterns = {"bucket.arrival": r"/\d+-\d+(-\w+){4}$", "bucket.gap": r"/gap-\d+$"}
    return found | {name for name, pattern in patterns.items() if re.search(pattern, keys, re.M)}


def assert_all_stored(folder: Path) -> None:
    found = stored_formats(folder)
    missing = [name for name in EXPECTED.split() if name not in found]
    assert not missing, f"the recording lacks {missing}"
