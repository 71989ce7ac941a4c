"""Pairs of random schemas that differ in a few places, as two versions do."""

import random
from collections.abc import Callable, Sequence
from typing import Any


class Choices:
    """Makes the choice that was recorded for a place, or a new one. Forgetting a choice changes the schema there."""

    def __init__(self, rng: random.Random) -> None:
        self.rng = rng
        self.made: dict[str, float] = {}

    def __call__(self, place: str, options: Sequence[Any]) -> Any:
        return options[int(self.made.setdefault(place, self.rng.random()) * len(options))]

    def subset(self, place: str, options: str) -> list[str]:
        return [option for option in options if self(f"{place}?{option}", (True, True, False))]


def pair(rng: random.Random, make: Callable[[Choices], Any]) -> list[Any]:
    choices = Choices(rng)
    first = second = make(choices)
    while second == first:
        for place in rng.choices(list(choices.made), k=rng.randint(1, 3)):
            choices.made.pop(place, None)
        second = make(choices)
    return [first, second]


# ---- Avro ----

PRIMITIVES = {
    "null": None,
    "boolean": True,
    "int": 1,
    "long": 1,
    "float": 1.5,
    "double": 1.5,
    "bytes": "",
    "string": "",
}
COMPLEX = ("record", "record", "record", "union", "union", "array", "map", "enum", "fixed")
NAMES = [space + name for space in ("x.", "y.") for name in "ABCD"]


def avro_label(schema: Any) -> str:
    if isinstance(schema, list):
        return "union"
    return schema if isinstance(schema, str) else schema.get("name", schema["type"])


def avro_field(pick: Choices, place: str, defined: set[str], depth: int) -> dict[str, Any]:
    schema = avro_type(pick, place, defined, depth)
    name = pick(place + ":case", (place[-1], place[-1].upper()))
    field = {"name": name, "type": schema, "aliases": pick(place + ":aliases", ([], [name.swapcase()]))}
    defaults = PRIMITIVES | {"array": [], "map": {}}
    label = avro_label(schema[0] if isinstance(schema, list) and schema else schema)
    return (
        field | {"default": defaults[label]} if label in defaults and pick(place + ":default", (True, False)) else field
    )


def avro_type(pick: Choices, place: str, defined: set[str], depth: int) -> Any:
    kind = pick(place, COMPLEX if depth == 0 else (*PRIMITIVES, *COMPLEX) if depth < 3 else list(PRIMITIVES))
    if kind in PRIMITIVES:
        return kind
    if kind in ("array", "map"):
        return {
            "type": kind,
            "items" if kind == "array" else "values": avro_type(pick, place + "/", defined, depth + 1),
        }
    if kind == "union":
        branches: dict[str, Any] = {}
        for step in pick.subset(place, "123"):
            names = set(defined)
            branch = avro_type(pick, place + step, names, depth + 1)
            if avro_label(branch) not in ("union", *branches):
                branches[avro_label(branch)] = branch
                defined |= names
        return list(branches.values())
    name = pick(place + ":name", NAMES)
    if name in defined:
        return name
    defined.add(name)
    named = {"type": kind, "name": name, "aliases": pick(place + ":also", ([], [], ["A", "B"], ["x.C", "y.D"]))}
    if kind == "fixed":
        return named | {"size": pick(place + ":size", (1, 2))}
    if kind == "enum":
        return named | {"symbols": ["S", *pick.subset(place, "TU")]} | pick(place + ":else", ({}, {"default": "S"}))
    return named | {
        "fields": [avro_field(pick, place + step, defined, depth + 1) for step in pick.subset(place, "abc")]
    }


def avro_schema(pick: Choices) -> Any:
    return avro_type(pick, "", set(), 0)


# ---- JSON Schema ----

SCALARS = (None, True, 0, 1, 2, 4, 1.5, "", "a", "ab")
VALUES: dict[str, Sequence[Any]] = {
    "type": ("null", "integer", "number", "string", "array", "object", ["string", "null"], ["object", "integer"]),
    "enum": ([1], [1, 2], [1, "a", None], ["a", "ab"], [True, {}]),
    "const": SCALARS,
    "required": ([], ["a"], ["b"], ["a", "b"]),
    "dependentRequired": ({"a": ["b"]}, {"a": []}, {"b": ["a"]}),
    "multipleOf": (1, 2, 4),
    "pattern": ("a", "b"),
    "uniqueItems": (True, False),
} | dict.fromkeys(
    (
        "minimum",
        "maximum",
        "exclusiveMinimum",
        "exclusiveMaximum",
        "minLength",
        "maxLength",
        "minItems",
        "maxItems",
        "minProperties",
        "maxProperties",
        "minContains",
    ),
    (0, 1, 2),
)
DRAFTS = ({}, {}, *({"$schema": f"http://json-schema.org/draft-0{number}/schema#"} for number in (6, 7)))
IN_PLACE = ("allOf", "anyOf", "oneOf", "not", "if", "then", "else", "dependentSchemas")
THEMES = (
    ("type", "enum", "const", "minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"),
    ("type", "type", "minLength", "maxLength", "pattern", "$ref"),
    ("type", "properties", "properties", "additionalProperties", "patternProperties", "required"),
    (
        "properties",
        "propertyNames",
        "dependentRequired",
        "dependentSchemas",
        "minProperties",
        "maxProperties",
        "unevaluatedProperties",
    ),
    ("items", "prefixItems", "contains", "minContains", "uniqueItems", "minItems", "maxItems", "unevaluatedItems"),
    ("type", "allOf", "anyOf", "oneOf", "oneOf", "$ref"),
    ("oneOf", "not", "if", "then", "else"),
)


def json_keyword(pick: Choices, place: str, keyword: str, depth: int, targets: Sequence[str]) -> Any:
    def inner(step: str) -> Any:
        # A cycle of references must descend into the document, or no validator would end.
        return json_subschema(
            pick, f"{place}/{step}", depth + 1, targets if keyword in IN_PLACE else ("#", "#/$defs/d")
        )

    if keyword in VALUES or keyword == "$ref":
        return pick(place, VALUES.get(keyword, targets))
    if keyword in ("properties", "patternProperties", "dependentSchemas"):
        return {name: inner(name) for name in pick.subset(place, "ab")}
    if keyword in ("allOf", "anyOf", "oneOf", "prefixItems"):
        return [inner(step) for step in pick.subset(place, "123") or "1"]
    return inner("")


def json_subschema(pick: Choices, place: str, depth: int, targets: Sequence[str]) -> Any:
    theme = pick(place, THEMES if depth == 0 else (*THEMES, True, False) if depth < 2 else (*THEMES[:2], False))
    if isinstance(theme, bool):
        return theme
    keywords = [pick(f"{place}:{slot}", theme) for slot in pick.subset(place, "123")]
    return {
        keyword: json_keyword(pick, f"{place}/{keyword}", keyword, depth, targets)
        for keyword in keywords
        if keyword != "$ref" or targets
    }


def json_schema(pick: Choices) -> dict[str, Any]:
    root = json_subschema(pick, "", 0, ["#/$defs/d"]) | pick("draft", DRAFTS)
    return root | {"$defs": {"d": json_subschema(pick, "d", 1, [])}} if "$defs" in str(root) else root


def json_document(rng: random.Random, depth: int = 0) -> Any:
    if rng.random() < depth * 0.7:
        return rng.choice(SCALARS)
    members = {
        name: json_document(rng, depth + 1) for name in rng.sample(("a", "b", "ab", "c"), rng.choice((0, 1, 1, 2, 3)))
    }
    return members if rng.random() < 0.7 else list(members.values())
