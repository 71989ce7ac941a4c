"""Writes the functions of response.h for generate.py."""

from __future__ import annotations

import pathlib
import re
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from generate import Field, Range, Schema, Struct

CODE = "error_code"
MESSAGES = ("error_message", "error")
# Kafka's names, where those of kafka_error.h are shorter.
FULL_NAMES = {"INVALID_TOPIC": "INVALID_TOPIC_EXCEPTION", "OUT_OF_ORDER_SEQUENCE": "OUT_OF_ORDER_SEQUENCE_NUMBER",
              "STORAGE_ERROR": "KAFKA_STORAGE_ERROR", "UNSUPPORTED_COMPRESSION": "UNSUPPORTED_COMPRESSION_TYPE"}
# From a field's name to the member of struct response_error, or of struct request_subject, that it fills.
TOPIC_FIELDS = {"name": "topic", "topic_id": "topic_id"}
SUBJECT_FIELDS = {"group_id": "group", "group_instance_id": "instance", "instance_id": "instance",
                  "transactional_id": "transactional_id"}


def indented(lines: list[str]) -> list[str]:
    return ["    " + line for line in lines]


def item_arrays(struct: Struct) -> list[Field]:
    return [field for field in struct.fields if field.is_array and hasattr(field.type, "fields")]


def has_code(struct: Struct) -> bool:
    return any(field.name == CODE for field in struct.fields)


def members(struct: Struct, prefix: str, wanted: dict[str, str]) -> dict[str, str]:
    return {wanted[field.name]: prefix + field.name for field in struct.fields
            if field.name in wanted and field.base in ("string", "uuid") and not field.is_array}


def initializer(values: dict[str, str]) -> str:
    return "{ " + ", ".join(f".{member} = {value}" for member, value in values.items()) + " }"


def visits(struct: Struct, prefix: str, versions: Range, scope: dict[str, str], depth: int = 0) -> list[str]:
    lines = []
    scope = scope | members(struct, prefix, {"group_id": "group"})
    for field in struct.fields:
        value, i = prefix + field.name, f"i{depth}"
        conditions = [test] if (test := field.versions.test(versions)) else []
        if field.name == CODE or field.counted:
            message = members(struct, prefix, {field.name.replace("_code", "_message"): "message"})
            error = {"code": value} | scope | message
            lines += [f"if ({' && '.join([*conditions, f'{value} != 0'])})",
                      f"    visit(arg, &(struct response_error){initializer(error)});"]
        elif field in item_arrays(struct):
            item = f"{value}.at[{i}]."
            is_topic = field.name == "topics" or struct.cname == "create_partitions_response"
            topic = members(field.type, item, TOPIC_FIELDS) if is_topic else {}
            if inner := visits(field.type, item, field.versions, scope | topic, depth + 1):
                bound = " && ".join([*conditions, f"{i} < {value}.n"])
                lines += [f"for (uint32_t {i} = 0; {bound}; {i}++) {{", *indented(inner), "}"]
    return lines


def subject(struct: Struct) -> list[str]:
    values = members(struct, "x->", SUBJECT_FIELDS)
    return [f"return (struct request_subject){initializer(values)};"] if values else []


def names() -> list[str]:
    header = pathlib.Path(__file__).with_name("kafka_error.h").read_text()
    return [f'case KAFKA_{name}: return "{FULL_NAMES.get(name, name)}";'
            for name in re.findall(r"KAFKA_(\w+) =", header)]


def first_code(struct: Struct, prefix: str) -> list[str]:
    if has_code(struct):
        return [f"return {prefix}{CODE};"]
    for field in item_arrays(struct):
        if inner := first_code(field.type, f"{prefix}{field.name}.at[0]."):
            return [f"if ({prefix}{field.name}.n == 0 || {prefix}{field.name}.n > items_max) break;", *inner]
    return []


def failure(struct: Struct) -> list[str]:
    texts = [f"x->{field.name} = slice_of_text(message);" for field in struct.fields if field.name in MESSAGES]
    return [f"x->{CODE} = code;", *texts, "return;"] if has_code(struct) else []


def source(messages: list[tuple[Schema, Struct]]) -> list[str]:
    of_kind = {kind: [(s, t) for s, t in messages if t.cname == s.prefix + kind] for kind in ("request", "response")}
    responses = of_kind["response"]

    def switch(qualifier: str, bodies: list[list[str]], kind: str = "response") -> list[str]:
        lines = ["switch (api_key) {"]
        for (schema, struct), body in zip(of_kind[kind], bodies, strict=True):
            if body:
                declaration = f"{qualifier}struct {struct.cname} *x = {kind};"
                lines += [f"case {schema.key}: {{", *indented([declaration, *body, "break;"]), "}"]
        return indented([*lines, "}"])

    headers = ["common/base/assert.h", "proto/kafka_error.h", *(f"proto/gen/{s.stem}.h" for s, _ in messages)]
    return [
        "/* The error codes of the responses. Generated from proto/schema. */",
        '#include "proto/response.h"', "", *(f'#include "{header}"' for header in sorted(set(headers))), "",
        "void response_each_error(int16_t api_key, int16_t version, const void *response,",
        "                         void (*visit)(void *arg, const struct response_error *e), void *arg)",
        "{", *switch("const ", [visits(struct, "x->", schema.versions, {}) for schema, struct in responses]), "}", "",
        "struct request_subject request_subject_of(int16_t api_key, const void *request)",
        "{", *switch("const ", [subject(struct) for _, struct in of_kind["request"]], "request"),
        "    return (struct request_subject){ 0 };", "}", "",
        "const char *response_code_name(int16_t code)",
        "{", *indented(["switch (code) {", *names(), "default: return NULL;", "}"]), "}", "",
        "int16_t response_code(int16_t api_key, const void *response, uint32_t items_max)",
        "{", *switch("const ", [first_code(struct, "x->") for _, struct in responses]),
        "    return KAFKA_INVALID_REQUEST;", "}", "",
        "void response_fail(int16_t api_key, void *response, int16_t code, const char *message)",
        "{", *switch("", [failure(struct) for _, struct in responses]),
        '    ASSERT(!"the response has no error code of its own");', "}",
    ]
