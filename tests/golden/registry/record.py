#!/usr/bin/env python3
"""Writes recording.json: the schemas that real serializers registered, and the records that they wrote.

It needs more than Debian has, so the tests read its output instead of running it:

    pip install 'confluent-kafka[avro,json,protobuf]' avro grpcio-tools msgpack
    PYTHONPATH=tests/lib python3 tests/golden/registry/record.py
"""

import importlib
import importlib.metadata
import io
import json
import sys
import sysconfig
import tempfile
import uuid
from datetime import UTC, date, datetime, time
from decimal import Decimal
from pathlib import Path
from typing import Any

import avro.io
import avro.schema
import msgpack
from confluent_kafka import serialization
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from google.protobuf import json_format
from grpc_tools import protoc
from servers.schema_registry import RECORDING, SchemaRegistry, framed

HERE = Path(__file__).resolve().parent
TOPIC_NAMES = {"subject.name.strategy.type": "TOPIC"}
IN_HEADER = {**TOPIC_NAMES, "schema.id.serializer": header_schema_id_serializer}
WHEN = datetime(2026, 1, 31, 12, 0, 0, 250000, UTC)
ID = "123e4567-e89b-12d3-a456-426614174000"
records: dict[str, Any] = {}


def logical(kind: str, name: str, /, **more: Any) -> dict[str, Any]:
    return {"type": kind, "logicalType": name, **more}


# Each row is a field's name and type, the value to write, and how it is to be shown.
AVRO_FIELDS: list[tuple[str, Any, Any, Any]] = [
    ("nothing", "null", None, None),
    ("flag", "boolean", True, True),
    ("small", "int", -2**31, -2**31),
    ("large", "long", 2**63 - 1, 2**63 - 1),
    ("narrow", "float", 0.1, 0.1),
    ("wide", "double", -1e300, -1e300),
    ("raw", "bytes", b"\0\xff", "0x00ff"),
    ("text", "string", 'grüß "you"\n', 'grüß "you"\n'),
    ("state", {"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]}, "PAID", "PAID"),
    ("before", ["null", "State"], "NEW", "NEW"),
    ("digest", {"type": "fixed", "name": "other.Digest", "size": 2}, b"ab", "0x6162"),
    ("counts", {"type": "map", "values": {"type": "array", "items": "int"}}, {"a": [1, 2], "b": []},
     {"a": [1, 2], "b": []}),
    ("chain", {"type": "record", "name": "Link", "fields": [{"name": "next", "type": ["null", "shop.Link"]}]},
     {"next": {"next": None}}, {"next": {"next": None}}),
    ("price", logical("bytes", "decimal", precision=40, scale=4), Decimal("-12345678901234567890.0050"),
     "-12345678901234567890.0050"),
    ("fee", logical("fixed", "decimal", name="Fee", size=4, precision=6, scale=3), Decimal("0.007"), "0.007"),
    ("id", logical("string", "uuid"), uuid.UUID(ID), ID),
    ("day", logical("int", "date"), date(1969, 12, 31), "1969-12-31"),
    ("clock", logical("int", "time-millis"), time(23, 59, 1, 5000), "23:59:01.005"),
    ("fine_clock", logical("long", "time-micros"), time(0, 0, 1, 5), "00:00:01.000005"),
    ("at", logical("long", "timestamp-millis"), WHEN, "2026-01-31T12:00:00.250Z"),
    ("fine_at", logical("long", "timestamp-micros"), WHEN.replace(year=1960), "1960-01-31T12:00:00.250000Z"),
]


def keep(name: str, kind: str, value: bytes, shown: Any, headers: Any = ()) -> None:
    records[name] = {"format": kind, "shown": shown, "value": value.hex(),
                     "headers": {key: data.hex() for key, data in headers}}


def serialize(name: str, kind: str, serializer: Any, value: Any, shown: Any) -> None:
    context = serialization.SerializationContext(name, serialization.MessageField.VALUE, [])
    keep(name, kind, serializer(value, context), shown, context.headers)


def record_avro(registry: SchemaRegistry, client: SchemaRegistryClient) -> None:
    text = json.dumps({"type": "record", "name": "Everything", "namespace": "shop",
                       "fields": [{"name": name, "type": kind} for name, kind, _, _ in AVRO_FIELDS]})
    value, shown = ({row[0]: row[column] for row in AVRO_FIELDS} for column in (2, 3))
    serialize("avro", "avro", AvroSerializer(client, text, conf=TOPIC_NAMES), value, shown)
    serialize("avro_header", "avro", AvroSerializer(client, '"string"', conf=IN_HEADER), "plain", "plain")
    serialize("avro_bytes", "avro", AvroSerializer(client, '"bytes"', conf=TOPIC_NAMES), b"\1\2", "0x0102")

    out = io.BytesIO()
    avro.io.DatumWriter(avro.schema.parse(text)).write({**value, "id": ID}, avro.io.BinaryEncoder(out))
    keep("apache_avro", "avro", framed(registry.versions("avro-value")[0]["id"], out.getvalue()), shown)

    def refer(name: str, field: str, kind: str, references: list[SchemaReference]) -> Schema:
        fields = [{"name": field, "type": kind}]
        return Schema(json.dumps({"type": "record", "name": name, "fields": fields}), "AVRO", references)

    client.register_schema("geo/city", refer("geo.City", "name", "string", []))
    address = refer("geo.Address", "city", "City", [SchemaReference("geo.City", "geo/city", 1)])
    client.register_schema("address", address)
    person = refer("Person", "home", "geo.Address", [SchemaReference("geo.Address", "address", 1)])
    home = {"home": {"city": {"name": "Oslo"}}}
    serialize("avro_references", "avro", AvroSerializer(client, person, conf=TOPIC_NAMES), home, home)


def record_protobuf(registry: SchemaRegistry, client: SchemaRegistryClient) -> None:
    with tempfile.TemporaryDirectory() as directory:
        includes = (HERE, Path(protoc.__file__).parent / "_proto", sysconfig.get_path("purelib"))
        assert protoc.main(["protoc", *(f"-I{path}" for path in includes), f"--python_out={directory}",
                            "customer.proto", "order.proto"]) == 0
        sys.path.insert(0, directory)
        shop = importlib.import_module("order_pb2")
    order = shop.Order(order_id=7, customer={"name": "Ada", "number": 2**64 - 1}, placed_at=WHEN, token=b"\xff",
                       total={"currency_code": "EUR", "units": 12}, counts={"a": -1}, weights=[0.5, 2])
    item = shop.Shipment.Parcel.Item(sku="A-1", is_fragile=True)
    for name, message, conf in (("protobuf", order, TOPIC_NAMES), ("protobuf_nested", item, TOPIC_NAMES),
                                ("protobuf_header", item, IN_HEADER), ("protobuf_empty", shop.Order(), TOPIC_NAMES)):
        shown = json_format.MessageToDict(message, always_print_fields_with_no_presence=True,
                                          preserving_proto_field_name=True)
        serialize(name, "protobuf", ProtobufSerializer(type(message), client, conf), message, shown)
    # The serializer registers descriptors in base64. Registries return text, so all but one are replaced.
    for schema in registry.schemas:
        if schema.get("schemaType") == "PROTOBUF" and schema["subject"] != "protobuf_header-value":
            source = schema["subject"] if schema["subject"].endswith(".proto") else "order.proto"
            schema["schema"] = (HERE / source).read_text()


def record_others(client: SchemaRegistryClient) -> None:
    text = json.dumps({"title": "Event", "type": "object", "properties": {"n": {"type": "integer"}}})
    event = {"n": 2**62 + 1, "tags": ["é"]}
    serialize("json", "json-schema", JSONSerializer(text, client, conf=TOPIC_NAMES), event, event)
    serialize("json_header", "json-schema", JSONSerializer(text, client, conf=IN_HEADER), event, event)
    serialize("integer", "int32", serialization.IntegerSerializer(), -42, -42)
    serialize("double", "float64", serialization.DoubleSerializer(), 19.99, 19.99)
    packed = {"n": [-2**63, 2**64 - 1, 1.5], "text": "x" * 40}
    keep("msgpack", "msgpack", msgpack.packb({**packed, "at": WHEN}, datetime=True),
         {**packed, "at": "2026-01-31T12:00:00.250000000Z"})


def main() -> None:
    with SchemaRegistry() as registry:
        client = SchemaRegistryClient({"url": registry.url})
        record_avro(registry, client)
        record_protobuf(registry, client)
        record_others(client)
    versions = {name: importlib.metadata.version(name) for name in ("confluent-kafka", "avro", "protobuf", "msgpack")}
    recording = {"written_by": versions, "schemas": registry.schemas, "records": records}
    RECORDING.write_text(json.dumps(recording, indent=1) + "\n")


if __name__ == "__main__":
    main()
