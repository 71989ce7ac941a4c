"""Uses confluent-kafka's serializers with the registry at argv[1]. test_serializers.py reads the output."""

import json
import sys
from typing import Any

from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
    SchemaRegistryError,
    header_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.longrunning.operations_proto_pb2 import Operation
from google.protobuf.json_format import MessageToDict
from google.rpc.error_details_pb2 import BadRequest

ORDER = {"id": 7, "item": {"name": "green tea"}}
CLIENT = SchemaRegistryClient({"url": sys.argv[1]})


def round_trip(topic: str, serializer: Any, deserializer: Any, value: Any) -> None:
    context = SerializationContext(topic, MessageField.VALUE, [])
    CLIENT.clear_caches()
    data = serializer(value, context)
    CLIENT.clear_caches()
    assert deserializer(data, context) == value
    headers = [(name, content.hex()) for name, content in context.headers]
    shown = value if isinstance(value, dict) else MessageToDict(value, always_print_fields_with_no_presence=True)
    print(json.dumps({"topic": topic, "hex": data.hex(), "headers": headers, "value": shown}))


def with_reference(kind: str, schema: dict[str, Any], name: str, referenced: dict[str, Any]) -> Schema:
    CLIENT.register_schema(f"python/{name}", Schema(json.dumps(referenced), kind))
    return Schema(json.dumps(schema), kind, [SchemaReference(name, f"python/{name}", 1)])


def main() -> None:
    item = {"type": "record", "name": "Item", "fields": [{"name": "name", "type": "string"}]}
    order = {
        "type": "record",
        "name": "Order",
        "fields": [{"name": "id", "type": "int"}, {"name": "item", "type": "Item"}],
    }
    avro = with_reference("AVRO", order, "Item", item)
    document = with_reference(
        "JSON", {"title": "Order", "properties": {"item": {"$ref": "item.json"}}}, "item.json", {"required": ["name"]}
    )
    messages = {
        "python-imports": Operation(name="a", done=True, error={"code": 3, "message": "b"}),
        "python-nested": BadRequest.FieldViolation(field="a", description="b"),
    }
    look_up = {"auto.register.schemas": False}
    for conf in (
        {},
        look_up,
        look_up | {"use.latest.version": True},
        {"schema.id.serializer": header_schema_id_serializer},
        {"normalize.schemas": True},
    ):
        round_trip("python-avro", AvroSerializer(CLIENT, avro, conf=conf), AvroDeserializer(CLIENT), ORDER)
        round_trip(
            "python-json",
            JSONSerializer(document, CLIENT, conf=conf),
            JSONDeserializer(None, schema_registry_client=CLIENT),
            ORDER,
        )
        for topic, message in messages.items():
            if message.DESCRIPTOR.containing_type and "use.latest.version" in conf:
                continue  # The library then looks only for top-level messages.
            round_trip(
                topic,
                ProtobufSerializer(type(message), CLIENT, conf),
                ProtobufDeserializer(type(message), {}, CLIENT),
                message,
            )
    try:
        CLIENT.register_schema("python-avro-value", Schema('"int"', "AVRO"))
    except SchemaRegistryError as error:
        if error.http_status_code == 409:
            return
    sys.exit("an incompatible schema did not get status 409")


if __name__ == "__main__":
    main()
