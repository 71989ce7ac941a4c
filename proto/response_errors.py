"""Writes the functions of response.h for generate.py."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from generate import Field, Range, Schema, Struct

CODE = "error_code"
MESSAGES = ("error_message", "error")


def indented(lines: list[str]) -> list[str]:
    return ["    " + line for line in lines]


def item_arrays(struct: Struct) -> list[Field]:
    return [field for field in struct.fields if field.is_array and hasattr(field.type, "fields")]


def has_code(struct: Struct) -> bool:
    return any(field.name == CODE for field in struct.fields)


def visits(struct: Struct, prefix: str, versions: Range, depth: int = 0) -> list[str]:
    lines = []
    for field in struct.fields:
        value, i = prefix + field.name, f"i{depth}"
        conditions = [test] if (test := field.versions.test(versions)) else []
        if field.name == CODE or field.counted:
            lines.append(f"if ({' && '.join([*conditions, f'{value} != 0'])}) visit(arg, {value});")
        elif field in item_arrays(struct) and (
                inner := visits(field.type, f"{value}.at[{i}].", field.versions, depth + 1)):
            bound = " && ".join([*conditions, f"{i} < {value}.n"])
            lines += [f"for (uint32_t {i} = 0; {bound}; {i}++) {{", *indented(inner), "}"]
    return lines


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


def source(responses: list[tuple[Schema, Struct]]) -> list[str]:
    def switch(qualifier: str, bodies: list[list[str]]) -> list[str]:
        lines = ["switch (api_key) {"]
        for (schema, struct), body in zip(responses, bodies, strict=True):
            if body:
                declaration = f"{qualifier}struct {struct.cname} *x = response;"
                lines += [f"case {schema.key}: {{", *indented([declaration, *body, "break;"]), "}"]
        return indented([*lines, "}"])

    headers = ["common/base/assert.h", "proto/kafka_error.h", *(f"proto/gen/{s.stem}.h" for s, _ in responses)]
    return [
        "/* The error codes of the responses. Generated from proto/schema. */",
        '#include "proto/response.h"', "", *(f'#include "{header}"' for header in sorted(headers)), "",
        "void response_each_error(int16_t api_key, int16_t version, const void *response,",
        "                         void (*visit)(void *arg, int16_t code), void *arg)",
        "{", *switch("const ", [visits(struct, "x->", schema.versions) for schema, struct in responses]), "}", "",
        "int16_t response_code(int16_t api_key, const void *response, uint32_t items_max)",
        "{", *switch("const ", [first_code(struct, "x->") for _, struct in responses]),
        "    return KAFKA_INVALID_REQUEST;", "}", "",
        "void response_fail(int16_t api_key, void *response, int16_t code, const char *message)",
        "{", *switch("", [failure(struct) for _, struct in responses]),
        '    ASSERT(!"the response has no error code of its own");', "}",
    ]
