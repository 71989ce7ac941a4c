"""Compares the encoders with Apache Avro, Google's Protobuf and jsonschema, on random values.

The tests speak to the schema helper directly, so that a schema costs no process and no topic.
"""

import datetime
import decimal
import io
import json
import math
import os
import socket
import struct
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from random import Random
from typing import Any

import pytest
from cluster import build_bin

ROUNDS = int(os.environ.get("ENCODE_ROUNDS", "300"))
# As in controller/decode/helper_protocol.h.
LOAD_AVRO, LOAD_PROTOBUF, DECODE, ENCODE, LOAD_JSON = 1, 2, 3, 6, 7
EMPTY_FIELD = bytes(4)


class Helper:
    def __init__(self, connection: socket.socket) -> None:
        self.connection = connection

    def ask(self, request: int, body: bytes) -> tuple[bool, bytes]:
        self.connection.sendall(struct.pack(">IIBI", len(body) + 9, len(body) + 5, request, 0) + body)
        size = int.from_bytes(self.connection.recv(4, socket.MSG_WAITALL), "big")
        response = self.connection.recv(size, socket.MSG_WAITALL)[4:]
        return response[0] == 0, response[1:]

    def call(self, request: int, body: bytes) -> bytes:
        is_done, result = self.ask(request, body)
        assert is_done, (result, body)
        return result

    def load(self, request: int, schema: str) -> None:
        self.call(request, EMPTY_FIELD + struct.pack(">I", len(schema)) + schema.encode("ascii"))

    def decode(self, payload: bytes) -> bytes:
        return self.call(DECODE, payload).split(b"\n")[0]

    def encode(self, text: bytes) -> bytes:
        return self.call(ENCODE, EMPTY_FIELD + text)[4:]


@pytest.fixture
def helper() -> Iterator[Helper]:
    ours, theirs = socket.socketpair()
    with subprocess.Popen([build_bin() / "flotilla-schema-helper", "--protocol=4"], stdin=theirs), ours:
        theirs.close()
        yield Helper(ours)


def integer(rng: Random, bits: int, is_signed: bool = True) -> int:
    low = -(1 << bits - 1) if is_signed else 0
    return rng.choice([low, low + (1 << bits) - 1, 0, (low + rng.getrandbits(bits)) >> rng.randrange(bits)])


def real(rng: Random, code: str) -> float:
    (value,) = struct.unpack(code, rng.randbytes(struct.calcsize(code)))
    return math.nan if math.isnan(value) else rng.choice([value, value, value, math.nan, -math.inf, -0.0, 3.0])


def text(rng: Random) -> str:
    return rng.choice(["NaN", "12", "0xAB", "int", "".join(rng.choices('a\0\n"\\é\u2028😀', k=rng.randrange(5)))])


# ---- Avro ----

Maker = tuple[Any, Callable[[], Any]]  # a schema, and a function that draws one of its values


def avro_scalar(rng: Random, name: str, has_logical: bool) -> Maker:
    def moment() -> datetime.datetime:
        return datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC) + datetime.timedelta(microseconds=integer(rng, 56))

    money = {"logicalType": "decimal", "precision": 20, "scale": 3}
    plain = [
        ("null", lambda: None), ("boolean", lambda: rng.random() < 0.5), ("string", lambda: text(rng)),
        ("int", lambda: integer(rng, 32)), ("long", lambda: integer(rng, 64)), ("float", lambda: real(rng, "f")),
        ("double", lambda: real(rng, "d")), ("bytes", lambda: rng.randbytes(rng.randrange(4))),
        ({"type": "fixed", "name": name, "size": 2}, lambda: rng.randbytes(2)),
        ({"type": "enum", "name": name, "symbols": ["A", "NaN"]}, lambda: rng.choice(["A", "NaN"])),
    ]
    logical = [
        ({"type": "int", "logicalType": "date"}, lambda: moment().date()),
        ({"type": "long", "logicalType": "time-micros"}, lambda: moment().time()),
        ({"type": "long", "logicalType": "timestamp-micros"}, moment),
        ({"type": "long", "logicalType": "timestamp-millis"}, moment),
        *((base | money, lambda: decimal.Decimal(integer(rng, 64) | 1).scaleb(-3))
          for base in ({"type": "bytes"}, {"type": "fixed", "name": name, "size": 10})),
    ]
    return rng.choice(plain + logical if has_logical else plain)


def avro_type(rng: Random, kind: str, depth: int, has_wide_unions: bool) -> Maker:
    def inner(*more_kinds: str) -> Maker:
        kinds = ["scalar", "scalar", "record", "array", "map", *more_kinds] if depth > 0 else ["scalar"]
        return avro_type(rng, rng.choice(kinds), depth - 1, has_wide_unions)

    name = f"n.T{rng.getrandbits(48)}"
    if kind == "scalar":
        return avro_scalar(rng, name, not has_wide_unions)
    if kind == "record":
        fields = {f"f{i}": inner("union", "union") for i in range(rng.randrange(1, 5))}
        return ({"type": "record", "name": name, "fields": [{"name": n, "type": t} for n, (t, _) in fields.items()]},
                lambda: {n: draw() for n, (_, draw) in fields.items()})
    if kind == "union":
        drawn = [inner() for _ in range(5)] if has_wide_unions else [("null", lambda: None), inner()]
        branches = list({t if isinstance(t, str) else t.get("name", t["type"]): (t, d) for t, d in drawn}.values())
        return [t for t, _ in branches], lambda: rng.choice(branches)[1]()
    items, draw = inner("union")
    if kind == "array":
        return {"type": "array", "items": items}, lambda: [draw() for _ in range(rng.randrange(3))]
    return {"type": "map", "values": items}, lambda: {text(rng): draw() for _ in range(rng.randrange(3))}


@pytest.mark.parametrize("has_wide_unions", [False, True])
def test_what_apache_avro_wrote_is_encoded_again(helper: Helper, has_wide_unions: bool) -> None:
    """The bytes are the same, unless two branches of a union can have the same JSON."""
    import avro.errors
    import avro.io
    import avro.schema

    unwritten = 0
    for seed in range(ROUNDS):
        schema, draw = avro_type(Random(seed), "record", 3, has_wide_unions)
        parsed, written = avro.schema.parse(json.dumps(schema)), io.BytesIO()
        try:
            avro.io.DatumWriter(parsed).write(draw(), avro.io.BinaryEncoder(written))
        except (OverflowError, avro.errors.AvroTypeException):  # the library chose the wrong branch of a union
            unwritten += 1
            assert has_wide_unions and unwritten < ROUNDS / 2
            continue
        helper.load(LOAD_AVRO, json.dumps(schema))
        shown = helper.decode(written.getvalue())
        encoded = helper.encode(shown)
        assert helper.decode(encoded) == shown, seed
        assert has_wide_unions or encoded == written.getvalue(), (seed, shown)


# ---- Protobuf ----

SCALARS: dict[str, Callable[[Random], Any]] = {
    **{f"{kind}{bits}": lambda rng, bits=bits, kind=kind: integer(rng, bits, kind not in ("uint", "fixed"))
       for kind in ("int", "sint", "sfixed", "uint", "fixed") for bits in (32, 64)},
    "float": lambda rng: real(rng, "f"), "double": lambda rng: real(rng, "d"), "bool": lambda rng: rng.random() < 0.5,
    "string": text, "bytes": lambda rng: rng.randbytes(rng.randrange(5)), "State": lambda rng: rng.randrange(3),
}
FIELDS = [
    *(field for kind in SCALARS for field in (f"{kind} one_{kind}", f"optional {kind} maybe_{kind}",
                                              f"repeated {kind} many_{kind}", f"map<sint64, {kind}> map_{kind}")),
    "M inner", *(f"google.protobuf.{kind} {kind.lower()}" for kind in ("Timestamp", "Duration", "Struct", "Any")),
]
PROTO = ('syntax = "proto3";'
         + "".join(f'import "google/protobuf/{name}.proto";' for name in ("timestamp", "duration", "struct", "any"))
         + "enum State { NEW = 0; PAID = 1; } message M {"
         + "".join(f"{field} = {number};" for number, field in enumerate(FIELDS, 1)) + "}")


def fill_message(rng: Random, message: Any, depth: int) -> Any:
    for kind, draw in rng.sample(sorted(SCALARS.items()), 3):
        setattr(message, rng.choice(["one_", "maybe_"]) + kind, draw(rng))
        getattr(message, f"many_{kind}").extend([draw(rng) for _ in range(rng.randrange(3))])
        getattr(message, f"map_{kind}").update({integer(rng, 64): draw(rng) for _ in range(rng.randrange(3))})
    if depth > 0:
        message.timestamp.FromNanoseconds(integer(rng, 64))
        message.duration.FromNanoseconds(integer(rng, 64))
        message.struct.update({"k": [None, rng.random(), text(rng), {"t": True}]})
        message.any.Pack(fill_message(rng, type(message)(), 0), deterministic=True)
        fill_message(rng, message.inner, depth - 1)
    return message


def test_what_protobuf_wrote_is_encoded_again_from_our_json_and_from_its_own(helper: Helper, tmp_path: Path) -> None:
    # The default implementation writes the entries of a map in another order than libprotobuf.
    os.environ["PROTOCOL_BUFFERS_PYTHON_IMPLEMENTATION"] = "python"
    from google.protobuf import json_format

    (tmp_path / "m.proto").write_text(PROTO)
    subprocess.run(["protoc", "--python_out=.", "m.proto"], cwd=tmp_path, check=True, timeout=120)
    generated: dict[str, Any] = {}
    exec((tmp_path / "m_pb2.py").read_text(), generated)
    helper.load(LOAD_PROTOBUF, PROTO)
    for seed in range(ROUNDS):
        message = fill_message(Random(seed), generated["M"](), 1)
        written = b"\0" + message.SerializeToString(deterministic=True)
        assert helper.encode(helper.decode(written)) == written, seed
        assert helper.encode(json_format.MessageToJson(message).encode()) == written, seed


# ---- JSON Schema ----

def document(rng: Random, depth: int) -> Any:
    """There is no 0 or 1, which the library takes for false and true within an array."""
    kind = rng.randrange(3) if depth > 0 else 0
    if kind == 0:
        return rng.choice([None, True, 2, 2.0, 2.5, 3, -4, "", "a", "ab", "😀"])
    members = {name: document(rng, depth - 1) for name in rng.sample(["a", "b", "ab"], rng.randrange(4))}
    return members if kind == 1 else list(members.values())


def json_schema(rng: Random, depth: int, is_recent: bool) -> dict[str, Any]:
    def one() -> Any:
        return json_schema(rng, depth - 1, is_recent) if depth > 0 else rng.choice([{}, {"not": {}}])

    makers: dict[str, Callable[[], Any]] = {
        "type": lambda: rng.sample(["null", "boolean", "integer", "number", "string", "array", "object"], 4),
        "enum": lambda: [document(rng, 1) for _ in range(8)],
        "minimum maximum exclusiveMinimum exclusiveMaximum multipleOf": lambda: rng.choice([0.5, 2, 2.5]),
        "minLength maxLength minItems maxItems minProperties maxProperties": lambda: rng.randrange(3),
        "minContains maxContains": lambda: rng.randrange(1, 3),
        "pattern": lambda: rng.choice(["^a$", "b", "^(?!a)"]),
        "uniqueItems": lambda: True,
        "required": lambda: [rng.choice("ab")],
        "not if then else items contains propertyNames additionalProperties additionalItems": one,
        "allOf anyOf oneOf " + ("prefixItems" if is_recent else "items"): lambda: [one(), one()],
        "properties patternProperties dependentSchemas": lambda: {rng.choice("ab"): one()},
        "dependentRequired" if is_recent else "dependencies": lambda: {"a": ["b"]},
    }
    keywords = [(name, make) for names, make in makers.items() for name in names.split()]
    return {name: make() for name, make in rng.sample(keywords, rng.randrange(1, 7))}


@pytest.mark.parametrize("draft", ["Draft7Validator", "Draft202012Validator"])
def test_documents_are_accepted_exactly_if_jsonschema_accepts_them(helper: Helper, draft: str) -> None:
    import jsonschema

    validator, verdicts = getattr(jsonschema, draft), []
    for seed in range(ROUNDS):
        rng = Random(seed)
        schema, shared = (json_schema(rng, 2, draft != "Draft7Validator") for _ in range(2))
        schema |= {"$schema": validator.META_SCHEMA["$id"], "definitions": {"shared": shared}}
        schema.setdefault("properties", {})["ab"] = {"$ref": "#/definitions/shared", "type": "string"}
        helper.load(LOAD_JSON, json.dumps(schema))
        for value in (document(rng, 2) for _ in range(5)):
            is_valid, reason = helper.ask(ENCODE, EMPTY_FIELD + json.dumps(value).encode())
            assert is_valid == validator(schema).is_valid(value), (schema, value, reason)
            verdicts.append(is_valid)
    assert 0.2 < sum(verdicts) / len(verdicts) < 0.8
