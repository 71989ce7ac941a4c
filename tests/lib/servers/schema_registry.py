"""A schema registry on loopback, with the part of Confluent's REST API that serializers and Flotilla use."""

import json
import ssl
import threading
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

from confluent_kafka import Producer

RECORDING = Path(__file__).resolve().parents[2] / "golden/registry/recording.json"
Schema = dict[str, Any]


def framed(schema_id: int, payload: bytes) -> bytes:
    return b"\0" + schema_id.to_bytes(4, "big") + payload


def recorded_records() -> dict[str, dict[str, Any]]:
    """What real serializers wrote, by name. The value and the headers are bytes, as a producer takes them."""
    return {name: {**record, "value": bytes.fromhex(record["value"]),
                   "headers": [(key, bytes.fromhex(value)) for key, value in record["headers"].items()]}
            for name, record in json.loads(RECORDING.read_text())["records"].items()}


def produce(settings: dict[str, Any], topic: str, records: list[Any]) -> None:
    """Writes values, or records as recorded_records returns them, to the first partition."""
    producer = Producer({**settings, "enable.idempotence": True})
    errors = []
    for record in records:
        value, headers = (record, []) if isinstance(record, bytes) else (record["value"], record["headers"])
        producer.produce(topic, value, partition=0, headers=headers, on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(120) == 0 and errors == [None] * len(records)


def configure_controller(node: Any, **options: Any) -> None:
    """Adds the schema_registry options to the file that the node gets when it starts."""
    text = node.configuration() + "".join(f"schema_registry.{key}: {value}\n" for key, value in options.items())
    node.configuration = lambda: text


class Handler(BaseHTTPRequestHandler):
    server: SchemaRegistry

    def do_GET(self) -> None:
        self.respond(None)

    def do_POST(self) -> None:
        self.respond(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))

    def respond(self, posted: Schema | None) -> None:
        path = urlsplit(self.path).path
        self.server.requests.append(path)
        if self.server.authorization not in (None, self.headers["Authorization"]):
            status, body = 401, b"{}"
        elif override := self.server.overrides.get(self.path) or self.server.overrides.get(path):
            status, body = override
        else:
            found = self.server.find([unquote(segment) for segment in path.split("/")[1:]], posted)
            status, body = (404, b'{"error_code":40403}') if found is None else (200, json.dumps(found).encode())
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: Any) -> None:
        pass


class SchemaRegistry(ThreadingHTTPServer):
    def __init__(self, certificate: tuple[Path, Path] | None = None) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"{'https' if certificate else 'http'}://127.0.0.1:{self.server_port}"
        self.schemas: list[Schema] = []
        self.requests: list[str] = []
        self.authorization: str | None = None  # the header that every request must have
        self.overrides: dict[str, tuple[int, bytes]] = {}  # the response for a path, with or without its query
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            self.socket = context.wrap_socket(self.socket, server_side=True)

    def __enter__(self) -> SchemaRegistry:
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def load_recording(self) -> None:
        self.schemas = json.loads(RECORDING.read_text())["schemas"]

    def add(self, subject: str, schema: Any, kind: str = "AVRO", references: list[Schema] | None = None) -> int:
        """Returns the id of the new version. A schema that is not a string is written as JSON."""
        schema_id = len(self.schemas) + 1
        self.schemas.append({
            "subject": subject, "version": len(self.versions(subject)) + 1, "id": schema_id,
            "guid": str(uuid.uuid5(uuid.NAMESPACE_OID, str(schema_id))),
            "schema": schema if isinstance(schema, str) else json.dumps(schema),
            **({"schemaType": kind} if kind != "AVRO" else {}), **({"references": references} if references else {})})
        return schema_id

    def versions(self, subject: str) -> list[Schema]:
        return [schema for schema in self.schemas if schema["subject"] == subject]

    def find(self, path: list[str], posted: Schema | None) -> Any:
        match path:
            case ["subjects", subject, *rest] if posted:
                same = [s for s in self.versions(subject) if s["schema"] == posted["schema"]]
                if not same and rest == ["versions"]:
                    self.add(subject, posted["schema"], posted.get("schemaType", "AVRO"), posted.get("references"))
                    same = self.schemas[-1:]
                return next(iter(same), None)
            case ["schemas", "ids" | "guids" as kind, name]:
                return next((s for s in self.schemas if str(s[kind[:-1]]) == name), None)
            case ["subjects"]:
                return sorted({schema["subject"] for schema in self.schemas})
            case ["subjects", subject, "versions"]:
                return [schema["version"] for schema in self.versions(subject)] or None
            case ["subjects", subject, "versions", version]:
                return next((s for s in reversed(self.versions(subject)) if version in ("latest", str(s["version"]))),
                            None)
        return None
